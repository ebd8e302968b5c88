package trial

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// A target of 80 % allows two misses of ten calls. A call is ARRIVAL:TTFT if it has ended, and ARRIVAL if it waits.
func TestATrialIsAbortedOnceItsTargetIsOutOfReach(t *testing.T) {
	const whole, windowed, smooth = 0, 1, 2 // a window lasts from 500 to 1,000 ms
	for _, c := range []struct {
		kind  int
		nowMs float64
		calls string
		want  bool
	}{
		{whole, 999, "0:101 0:101 0:100", false},
		{whole, 999, "0:101 0:101 0:101", true},
		{whole, 150, "0:101 49 50", false},
		{whole, 151, "0:101 49 50", true},
		{windowed, 2000, "501:101 501:101 500:101 899:101 600", false},
		{windowed, 2000, "501:101 501:101 898:101", true},
		// A call that ends in the warm-up is not among the ten.
		{windowed, 2000, "0:1 501:101 501:101", true},
		{windowed, 2000, "499:1 501:101 501:101", false},
		// Half of the calls will be measured, so the warm-up may miss one.
		{smooth, 499, "0:101 450", false},
		{smooth, 499, "0:101 300", true},
		{smooth, 500, "0:101 300", false},
		{windowed, 499, "0:101 300", false},
	} {
		aborted := false
		b := newMissBudget(&Spec{Abort: true, Plan: &run.Plan{SLA: &metrics.SLA{TTFTMs: new(100.0), E2EMs: new(500.0)}}, Target: &study.Target{Attain: 0.8}}, func() { aborted = true })
		b.maxCalls, b.isWindowKnown, b.windowEndMs = 10, true, 1000
		b.allCallsMeasured, b.smoothArrivals = c.kind == whole, c.kind == smooth
		if !b.allCallsMeasured {
			b.windowStartMs = 500
		}

		var ledger metrics.Ledger
		for _, call := range strings.Fields(c.calls) {
			var arrivalMs, ttftMs float64
			fmt.Sscanf(call, "%g:%g", &arrivalMs, &ttftMs)
			if r := ledger.Row(ledger.Open(metrics.Label{}, arrivalMs, 1, 1)); ttftMs > 0 {
				r.Status, r.OutputTokens, r.Admissions = metrics.Completed, 1, 1
				r.FirstMs, r.LastMs, r.EndMs = arrivalMs+ttftMs, arrivalMs+ttftMs, arrivalMs+ttftMs
			}
		}

		b.abortIfExhausted(c.nowMs, &ledger)

		expect.Same(t, c, []bool{aborted, b.mostlyTPOT}, []bool{c.want, false})
	}
}

func TestUsersSendAtMostHalfAgainAsFastAsInTheirBusiestMinute(t *testing.T) {
	var p rateTracker
	p.observe(59_999, 600)
	expect.Same(t, "before a minute", p.maxCallsIn(1), math.Inf(1))

	// The busiest minute has 120 calls. Half as many again are 3 a second.
	p.observe(60_000, 60)
	p.observe(120_000, 180)
	p.observe(180_000, 190)
	expect.Near(t, "in ten seconds", p.maxCallsIn(10_000), 30)
	expect.Same(t, "after the end", p.maxCallsIn(-1), 0)
}

func TestARunnerRunsScoresAndStoresEachTrialOnce(t *testing.T) {
	// A prompt takes 100 ms and a decode 10, on each of two instances at $1.50 an hour.
	pool := run.FixedPool(2, engine.Defaults(), latency.Fixed{PrefillMs: 100, DecodeMs: 10})
	pool.USDPerGPUHour = new(1.5)
	expect.NoError(t, engine.Resolve(&pool.Engine))

	var calls []*trace.Task
	for i := range 20_000 {
		id := fmt.Sprint(i)
		calls = append(calls, &trace.Task{
			ID:        id,
			ReleaseMs: 1000 * float64(i),
			Nodes:     []trace.Node{{ID: id, InputTokens: 8, OutputTokens: 2, Extends: -1}},
		})
	}

	spec := func(digest string, n int, sla metrics.SLA) Spec {
		plan := run.SingleBucketPlan(pool)
		plan.SLA = &sla
		return Spec{
			Plan:   plan,
			Trace:  trace.Of(trace.Header{Depth: trace.Lengths}, calls[:n]...),
			Target: &study.Target{Attain: 0.99},
			Abort:  true,
			Digest: digest,
		}
	}

	// The second runner finds the trial of the first in the store.
	dir := t.TempDir()
	for reused := range 2 {
		r := NewRunner(4, &Store{Dir: dir})
		stop := r.LookAhead(t.Context())
		good := spec("good", 4, metrics.SLA{TTFTMs: new(200.0)})
		r.Guess(func(ctx context.Context) error {
			_, err := r.Run(ctx, good)
			return err
		})

		for range 2 {
			got, err := r.Run(t.Context(), good)
			expect.NoError(t, err)
			expect.Same(t, "trial", fmt.Sprintln(got.Status, *got.Attainment, got.SpanMs, *got.GPUs, *got.USDPerHour), fmt.Sprintln(study.OK, 1, 3000, 2, 3))
		}

		stop()
		expect.Same(t, "reused, all, calls", fmt.Sprint(r.Reused())+fmt.Sprint(" ", r.Calls()), fmt.Sprint(reused, 1, 4))
	}

	got, err := NewRunner(1, nil).Outcome(t.Context(), spec("slow", len(calls), metrics.SLA{ITLMs: new(5.0)}))
	expect.NoError(t, err)
	expect.Says(t, "a hopeless trial", fmt.Sprintln(got.Status == study.Aborted, got.MostlyTPOT, got.Reason), "true true more than 1 % ")

	changing := &run.Result{
		ClockMs: 7.2e6,
		Summary: &metrics.Summary{Scaling: &metrics.Scaling{FleetUse: metrics.FleetUse{Stopped: 1}}},
	}
	changing.Summary.Scaling.GPUHours, changing.Summary.Scaling.USD = 5, new(12.0)
	gpus, usd := runCost(nil, changing)
	expect.Same(t, "means over two hours", []float64{*gpus, *usd}, []float64{2.5, 6})
}
