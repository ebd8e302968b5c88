package run

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/frommeans"
	"github.com/reprise-sim/reprise/metrics"
)

// onePerSecond returns the plan of a server that takes a second for each request, under an SLO that allows long waits.
func onePerSecond(t *testing.T) *Plan {
	p := SingleBucketPlan(fixedLatencyPool(t, 1, func(p *Pool) {
		p.Engine.MaxNumSeqs = 1
		p.Latency.PrefillMs = new(1000.0)
		p.Latency.DecodeMs = new(0.0)
	}))
	p.SLA = &metrics.SLA{TTFTMs: new(600e3)}
	return p
}

func TestARateLastsUpTo98PercentOfTheFullFleet(t *testing.T) {
	for _, c := range []struct {
		traffic   string
		rate      float64
		saturated bool
	}{
		{traffic: "log", rate: 0.5},
		{traffic: "log", rate: 0.97},
		{traffic: "log", rate: 0.99, saturated: true},
		{traffic: "log", rate: 1.03, saturated: true},
		{traffic: "drawn", rate: 0.97},
		{traffic: "drawn", rate: 0.99, saturated: true},
		{traffic: "assumed", rate: 0.97},
		{traffic: "assumed", rate: 0.99, saturated: true},
	} {
		p := onePerSecond(t)
		calls := logOf(evenCalls(100, 1000/c.rate)...)
		o := Options{Workers: 1, CapacityCheck: Never, Variation: Variation{Copies: 3}}
		if c.traffic != "log" {
			p.Arrival.Rate = &c.rate
		}
		if c.traffic == "assumed" {
			p.Assumed = &frommeans.Traffic{Input: 32, Output: 1}
			o.Variation = Variation{}
		}

		expect.Same(t, c, isSaturated(mustSimulate(t, p, calls, o).Summary), false)

		o.CapacityCheck = IfBusy
		s := mustSimulate(t, p, calls, o).Summary
		expect.Same(t, c, isSaturated(s), c.saturated)
		expect.Same(t, c, *s.Meets, !c.saturated)
	}
}

// One call of ten never ends.
func TestWorkThatIsPutOffLowersTheServedShare(t *testing.T) {
	for name, c := range map[string]struct {
		late requestSpan
		want float64
	}{
		"like the others":   {late: requestSpan{inputTokens: 1, outputTokens: 1}, want: 0.9},
		"a long prompt":     {late: requestSpan{inputTokens: 9, outputTokens: 1}, want: 0.5},
		"a long output":     {late: requestSpan{inputTokens: 1, outputTokens: 27}, want: 0.25},
		"in its own bucket": {late: requestSpan{bucket: 1, inputTokens: 1, outputTokens: 1}, want: 0},
	} {
		var calls []requestSpan
		for i := range 3000 {
			call := requestSpan{endMs: 2, inputTokens: 1, outputTokens: 1}
			if i%10 == 0 {
				call = c.late
				call.endMs = 9
			}
			call.arrivalMs = 1
			calls = append(calls, call)
		}

		share, arrivals := servedFraction(calls, 2, 0, 3)

		expect.Near(t, name, share, c.want)
		expect.Same(t, name, arrivals, 3000)
	}
}

func TestARateIsCheckedUnlessALimitEndsTheRun(t *testing.T) {
	for limit, saturated := range map[int]bool{99: false, 100: true, 1000: true} {
		p := onePerSecond(t)
		p.Arrival.Rate = new(1.01)
		p.Arrival.Process = "constant"
		p.Limits.Requests = &limit

		expect.Same(t, limit, isSaturated(mustSimulate(t, p, logOf(evenCalls(100, 1)...), Options{}).Summary), saturated)
	}
}

// The last of 400 requests ends after 400 s, and the window of an endless rate after 300 s.
func TestARunThatItsLimitEndsIsMeasuredToItsEnd(t *testing.T) {
	p := onePerSecond(t)
	p.Assumed = &frommeans.Traffic{Input: 32, Output: 1}
	p.Arrival.Rate = new(10.0)
	p.Limits.Requests = new(400)

	expect.Same(t, "measured", mustSimulate(t, p, logOf(evenCalls(1, 1)...), Options{}).Summary.Measured.Calls, 400)
}
