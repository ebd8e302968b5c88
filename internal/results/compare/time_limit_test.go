package compare_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// twoClients simulates two clients on passes of 10 ms. Their 400 calls have 10 output tokens, but the one at
// the index long has 5,000, which outlast every run here.
func twoClients(t *testing.T, long int, set ...string) []*runs.Run {
	t.Helper()
	dir := t.TempDir()
	log := "timestamp_ms,input_tokens,output_tokens\n"
	for i := range 400 {
		output := 10
		if i == long {
			output = 5000
		}
		log += fmt.Sprintf("%d,8,%d\n", i, output)
	}
	path := filepath.Join(dir, "log.csv")
	expect.NoError(t, os.WriteFile(path, []byte(log), 0o666))

	out := filepath.Join(dir, "run")
	common := []string{"trace.path=" + path, "output.dir=" + out, "latency={model: fixed, prefill_ms: 10, decode_ms: 10}",
		"arrival.concurrency=2", "cluster.num_instances=2", "cluster.router.mode=least_loaded", "sla.ttft_ms=1000"}
	c, err := reprise.Load("", append(common, set...)...)
	expect.NoError(t, err)
	_, err = reprise.Simulate(t.Context(), c, nil)
	expect.NoError(t, err)

	r, err := runs.Open(out, compare.Columns)
	expect.NoError(t, err)
	return []*runs.Run{r}
}

func TestGatesJudgeTheServerAndNotTheTimeLimit(t *testing.T) {
	const (
		timed  = "arrival.profile={duration_s: 2,grace_s: 0}"
		capped = "limits.max_sim_time_ms=2000"
	)
	gates := []compare.Gate{{Key: "p99_e2e", Limit: 0.05}, {Key: "attainment", Limit: 0.001}}

	for _, c := range []struct {
		name          string
		long          int
		base, changed []string
		want          string // in the regressions; "" if the gates pass
	}{
		{name: "only the faster side reaches a long call", long: 60, base: []string{timed}, changed: []string{timed, "latency.speedup=2.2"}},
		{
			name:    "a side is 3 % slower",
			long:    -1,
			base:    []string{capped},
			changed: []string{capped, "latency.speedup=0.97"},
		},
		{
			name:    "a side is half as fast",
			long:    -1,
			base:    []string{capped},
			changed: []string{capped, "latency.speedup=0.5"},
			want:    "within the time limit",
		},
		{name: "only one side has the limit", long: -1, changed: []string{capped}, want: "lost or cut short"},
		{
			name:    "an instance hangs",
			long:    -1,
			base:    []string{timed},
			changed: []string{timed, "cluster.faults=[{at_ms: 1000, instance: 0, kind: hang}]"},
			want:    "lost or cut short",
		},
	} {
		changed := twoClients(t, c.long, c.changed...)
		if changed[0].Measured().Lost == 0 {
			t.Fatalf("%s: want a call that the limit cuts", c.name)
		}
		base := twoClients(t, c.long, c.base...)

		r, err := compare.Runs(base, changed, compare.Options{Gates: gates})

		expect.NoError(t, err)
		expect.Says(t, c.name+": regressions", strings.Join(r.Regressions, "; "), c.want)
		expect.Equal(t, c.name+": unchecked", r.Unchecked, nil)
	}
}

func TestAFasterServerDoesTheSameWorkInATimedClosedLoop(t *testing.T) {
	const timed = "arrival.profile={duration_s: 2}"
	base := twoClients(t, -1, timed)

	for change, isSameWork := range map[string]bool{
		"latency.decode_ms=5":     true,
		"engine.max_model_len=12": false, // it cannot serve the requests in full
		"arrival.profile=null":    false,
	} {
		changed := twoClients(t, -1, timed, change)

		r, err := compare.Runs(base, changed, compare.Options{SameWorkload: true})

		expect.NoError(t, err)
		expect.Equal(t, change+": equal numbers of requests", r.Base.Completed == r.New.Completed, false)
		expect.Equal(t, change, r.SameWork, isSameWork)
	}
}
