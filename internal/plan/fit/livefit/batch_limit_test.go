package livefit

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// limitOpenRequests answers 429 beyond some open requests.
func limitOpenRequests(server http.Handler, maxOpen int32) http.Handler {
	var open atomic.Int32
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			time.Sleep(time.Microsecond) // the handlers of finished requests return
			defer open.Add(-1)
			if open.Add(1) > maxOpen {
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
		}
		server.ServeHTTP(w, r)
	})
}

func TestTheBatchLimitIsMeasuredOrBounded(t *testing.T) {
	slow.Skip(t)
	for name, c := range map[string]struct {
		limit, peak, fitted int
		admits              int32
		hidden, says        string
		busy                bool
	}{
		"by the first burst":  {limit: 3, admits: 64, fitted: 3, says: "measured: max_num_seqs 3."},
		"as large as a burst": {limit: 20, admits: 80, fitted: 20, says: "measured: max_num_seqs 20."},
		"above the peak":      {limit: 20, peak: 6, admits: 6, fitted: 1024, says: "at least 6,"},
		"above the gateway's": {limit: 99, admits: 70, fitted: 1024, says: "at least 70,"},
		"without gauges":      {limit: 3, peak: 8, admits: 8, hidden: "/metrics", fitted: 1024, says: "at least 3,"},
		"on a busy server":    {limit: 3, peak: 8, admits: 8, busy: true, fitted: 1024, says: "at least 3,"},
	} {
		synctest.Test(t, func(t *testing.T) {
			engine := simulatedServer(t, gpuSetting, modelSetting, "engine.max_model_len=400", fmt.Sprint("engine.max_num_seqs=", c.limit))
			s := newSite(t, limitOpenRequests(engine, c.admits))
			s.peak = c.peak
			s.hidden = c.hidden
			s.options.WhileBusy = true
			if c.busy {
				time.AfterFunc(600*time.Millisecond, func() { sendCompletion(t.Context(), engine, 1, 1) })
			}

			p, err := s.runProbe(t.Context(), gpuSetting)
			expect.NoError(t, err)
			sent := len(s.bodies)

			again, err := s.runProbe(t.Context(), gpuSetting)
			expect.NoError(t, err)
			reopened, err := Open(baseOf(t, gpuSetting), s.dir)
			expect.NoError(t, err)

			probes := []*Probe{p, again, reopened}
			if c.busy || c.hidden != "" { // the second command measures again
				probes = probes[:1]
			} else if len(s.bodies) > sent {
				t.Errorf("%s: measured twice", name)
			}

			for _, p := range probes {
				expect.Says(t, name, p.BatchLimit(), c.says)
				got := p.plan.Pools[0].Engine.MaxNumSeqs
				if got != c.fitted || heavyOf(p.Loads).Clients > got {
					t.Errorf("%s: a limit of %d for %v, want %d", name, got, p.Loads, c.fitted)
				}
			}
		})
	}
}

func TestALevelIsTheLimitOnlyIfOthersWaitForNothingElse(t *testing.T) {
	for name, c := range map[string]struct {
		rank    serverinfo.Rank
		growth  int
		tokens  int64
		isLimit bool
	}{
		"held back":            {rank: serverinfo.Rank{Running: 8, Waiting: 1, Usage: 0.8}, tokens: 8, isLimit: true},
		"no room for one more": {rank: serverinfo.Rank{Running: 8, Waiting: 1, Usage: 0.9}, tokens: 8},
		"none wait":            {rank: serverinfo.Rank{Running: 8}, tokens: 8},
		"none run":             {rank: serverinfo.Rank{Waiting: 8}, tokens: 8},
		"one long pass":        {rank: serverinfo.Rank{Running: 8, Waiting: 1}},
		"still admitting":      {rank: serverinfo.Rank{Running: 8, Waiting: 1}, tokens: 8, growth: 1},
	} {
		var seen []serverinfo.Activity
		for i := range int64(3) {
			c.rank.Running += c.growth
			seen = append(seen, serverinfo.Activity{Fullest: c.rank, Outputs: i * c.tokens})
		}

		if running, isLimit := peakRunning(seen); running != c.rank.Running || isLimit != c.isLimit {
			t.Errorf("%s: %d, %t", name, running, isLimit)
		}
	}
}

func TestTooManyRequestsNameTheFlag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, limitOpenRequests(simulatedServer(t, smallServer...), 3))

		_, err := s.runProbe(t.Context(), smallServer...)

		if text := fmt.Sprint(err); !strings.Contains(text, "status 429") || !strings.Contains(text, "--concurrency") {
			t.Error(err)
		}
	})
}
