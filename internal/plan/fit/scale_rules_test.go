package fit

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestListedRequestsAreComparedWithoutTheirOuterTenths(t *testing.T) {
	f := exactFit(nil)
	f.simulatedLoads[0].medians.TPOTMs = 5
	expect.Near(t, "a summary", f.logRatio(0, tpot), math.Log(2))

	tpotsMs := []float64{900, 1, 10, 10, 10, 10, 40, 40, 40, 40, 0}
	for _, ms := range tpotsMs {
		f.loads[0].Times = append(f.loads[0].Times, timesWith(1, ms))
	}
	f.simulatedLoads[0].times = []measurement.Times{timesWith(1, 5)}
	expect.Near(t, "a geometric mean of 20", f.logRatio(0, tpot), math.Log(4))

	f.loads[0].Times = []measurement.Times{timesWith(1, 900), timesWith(1, 10), timesWith(1, 9)}
	expect.Near(t, "the middle one of three", f.logRatio(0, tpot), math.Log(2))
}

func TestTheQueueOfAnOpenLoopDoesNotBendTheCurve(t *testing.T) {
	for i, c := range []struct {
		load    measurement.Load
		queueMs float64 // of a simulated TTFT of 1 s
		want    bool
	}{
		{load: measurement.Load{Medians: timesWith(601, 1)}, queueMs: 800, want: true},
		{load: measurement.Load{Medians: timesWith(600, 1)}, queueMs: 800, want: false},
		{load: measurement.Load{Rebuilt: true}, queueMs: 800, want: true},
		{load: measurement.Load{Rebuilt: true}, queueMs: 500, want: false},
		{
			load:    measurement.Load{Rebuilt: true, Pace: measurement.Pace{Concurrency: 1}},
			queueMs: 800,
			want:    false,
		},
	} {
		f := &fitter{
			loads:          []*measurement.Load{&c.load},
			simulatedLoads: []simulatedLoad{{medians: timesWith(1000, 1), queueMs: c.queueMs}},
		}
		expect.Same(t, i, f.inOpenQueue(0), c.want)
	}
}

func TestLoadsRepeatEachOtherIfTheirPaceAndTheirSimulationsDo(t *testing.T) {
	otherPace := &measurement.Load{Pace: measurement.Pace{Rate: 1}}
	f := &fitter{loads: []*measurement.Load{{}, {}, {}, {}, otherPace}}
	all := []simulatedLoad{
		{medians: timesWith(100, 10)},
		{medians: timesWith(124, 10.2)},
		{medians: timesWith(126, 10)},
		{medians: timesWith(100, 10.4)},
		{medians: timesWith(100, 10)},
	}

	for i := range all {
		expect.Same(t, i, f.isSameLoad(all, 0, i), i < 2)
	}
}

// shortLog returns the log of some groups of requests, which are a second apart, on simulated servers.
func shortLog(t *testing.T, together, input int, set []string) string {
	var requests []loggedRequest
	for i := range 4 * together {
		requests = append(requests, loggedRequest{
			atMs:   1000.5*float64(i/together) + 0.25*float64(i),
			input:  input + i,
			output: 12,
		})
	}

	simulateLog(t, logOf(t, requests), func(r *metrics.Row) {
		q := &requests[r.Line-2]
		q.ttftMs, q.e2eMs = r.TTFTMs(), r.E2EMs()
	}, set...)
	return logOf(t, requests, "ttft_ms", "latency_ms")
}

func TestShortAndLongPromptsTellTheirTermFromTheTimePerRequest(t *testing.T) {
	set := smallServer("latency.speedup=0.6666667", "latency.decode_speedup=1.5", "latency.request_us=40000")
	var logs []string
	for _, inputTokens := range []int{100, 2000, 4000, 6000} {
		logs = append(logs, shortLog(t, 1, inputTokens, set))
	}

	o := correctAll(t, smallServer(), logs...)

	got := o.Speed.Terms.Times(o.Speed.Factor)
	expectWithin(t, "the term of a pass", got.Base, 1, 0.05)
	expectWithin(t, "the term of prompts", got.Prompts, 1.5, 0.07)
	expectWithin(t, "µs per request", o.Card.Requests.RequestUs, 40_000, 0.15)
}

func TestAHeldOutReplayOnlyChecksTheFit(t *testing.T) {
	base := serversOf(t).baseConfig
	fitted := shortLog(t, 1, 1000, smallServer("latency.speedup=0.8", "latency.request_us=0"))

	_, err := PrepareReplays(base, Replays{Fitted: []Replay{{Dir: fitted}}, HeldOut: Replay{Dir: fitted}})
	expect.Says(t, "a copy", err, "are copies of each other")

	heldOut := shortLog(t, 1, 1001, smallServer("latency.speedup=0.4", "latency.request_us=0"))
	c, err := PrepareReplays(base, Replays{Fitted: []Replay{{Dir: fitted}}, HeldOut: Replay{Dir: heldOut}})
	expect.NoError(t, err)
	o, err := c.Solve(t.Context())
	expect.NoError(t, err)

	expect.Same(t, "factor", fmt.Sprintf("%.1f", o.Card.Weights[0]/1.25), "1.0")
	wantErrors := fmt.Sprintf("%.1v", regression.SumUp([]float64{-0.5, -0.5}))
	expect.Same(t, "twice as slow", fmt.Sprintf("%.1v", o.Card.Requests.HeldOut), wantErrors)

	// The fit is written all the same.
	expect.NoError(t, o.Refusal)
	expect.Says(t, "findings", textOf(o.Findings), "description_in_doubt With the best correction*still off by 50*at least that margin")
}

func TestAFitSaysWhichFigureItMakesOverTenPointsWorse(t *testing.T) {
	for afterRate, want := range map[float64]string{
		117: "",
		83:  "",
		149: "The fit makes the throughput of row worse: its prediction is +49 % off, and was +8 % off before.",
		81:  "The fit makes the throughput of row worse: its prediction is −19 % off, and was +8 % off before.",
	} {
		outcome := Outcome{
			Card:        &regression.Card{Requests: &regression.RequestCard{}},
			Loads:       []*measurement.Load{{Name: "dir/row"}},
			uncorrected: []Comparisons{{ThroughputName: {Measured: 100, Predicted: 108}}},
			Comparisons: []Comparisons{{ThroughputName: {Measured: 100, Predicted: afterRate}}},
		}

		expect.Equal(t, afterRate, strings.ReplaceAll(outcome.Opening(), ".0", ""), want)
	}

	check := &regression.PointCard{Data: "check"}
	check.Measured.TTFTMs = 100
	check.Before.TTFTMs, check.Predicted.TTFTMs = 100, 120
	outcome := Outcome{Card: &regression.Card{Requests: &regression.RequestCard{Check: check}}}
	expect.Says(t, "a latency of the held-out load", outcome.Opening(), "makes the TTFT of check worse")
}
