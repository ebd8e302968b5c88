package run

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

func withLength(numDrafts int, length string) func(*Pool) {
	return func(p *Pool) {
		withSpeculation("eagle", numDrafts)(p)
		p.Engine.Speculative.AcceptanceLength = &length
	}
}

func callsAtOnce(n int, output int32) trace.Trace {
	var tasks []*trace.Task
	for i := range n {
		tasks = append(tasks, callAt(i, 0, 32, output))
	}
	return logOf(tasks...)
}

func TestALongRunHasTheGivenAcceptanceLength(t *testing.T) {
	for _, backend := range []string{"vllm", "sglang", "trtllm"} {
		for _, c := range []struct {
			numDrafts int
			length    string
			want      float64
		}{
			{numDrafts: 3, length: "3.39@3", want: 3.39},
			{numDrafts: 2, length: "1.4", want: 1.4},
			{numDrafts: 3, length: "1.5@1", want: 1 + 0.5 + 0.25 + 0.125},
		} {
			pool := rooflinePool(t, backend+" h100-sxm llama-3.1-8b 1", withLength(c.numDrafts, c.length))

			summary := mustSimulate(t, SingleBucketPlan(pool), callsAtOnce(20, 2000), Options{}).Summary

			if math.Abs(summary.AcceptanceLength/c.want-1) > 0.02 {
				t.Errorf("%s with %+v: %v", backend, c, summary.AcceptanceLength)
			}
		}
	}
}

func TestALengthHoldsForUpToTwoMoreDrafts(t *testing.T) {
	for numDrafts, want := range map[int]string{1: "", 5: "", 6: "assumed_acceptance caution*probably too high*at least 4"} {
		var findings metrics.Findings
		assumedAcceptanceFindings(SingleBucketPlan(fixedLatencyPool(t, 1, withLength(numDrafts, "3.39@3"))), &findings)

		expect.Says(t, numDrafts, textOf(findings), want)
	}
}

func TestDraftsMustFitTheGraphsOfVLLM(t *testing.T) {
	// Ten requests with three drafts each verify 40 tokens.
	for _, c := range []struct {
		backend     string
		graphTokens int
		want        string
	}{
		{backend: "vllm", graphTokens: 39, want: "caution*graph of 39 tokens*--max-cudagraph-capture-size*to 40"},
		{backend: "vllm", graphTokens: 40},
		{backend: "vllm", graphTokens: 0},
		{backend: "sglang", graphTokens: 39},
	} {
		withGraphs := func(p *Pool) { p.Latency.GraphTokens = &c.graphTokens }
		pool := rooflinePool(t, c.backend+" h100-sxm llama-3.1-8b 1", withLength(3, "2@3"), withGraphs)

		summary := mustSimulate(t, SingleBucketPlan(pool), callsAtOnce(10, 200), Options{}).Summary

		expect.Says(t, c, textOf(summary.Findings, DraftsExceedGraphs), c.want)
	}
}

func TestATenthOfTheVerifyingPassesMayExceedTheGraphs(t *testing.T) {
	pool := rooflinePool(t, llamaOnH100, withLength(3, "2@3"))
	for numLarge, want := range map[int]bool{10: false, 11: true} {
		counter := newVerificationCounter(&pool)
		counter.Passes(nil, &latency.Pass{DecodeSeqs: 128, DecodeNew: 512}, 0, make([]float64, 90))
		counter.Passes(nil, &latency.Pass{DecodeSeqs: 129, DecodeNew: 516}, 0, make([]float64, numLarge))
		counter.Passes(nil, &latency.Pass{PrefillSeqs: 1, PrefillNew: 600}, 0, make([]float64, 50))

		expect.Equal(t, numLarge, draftGraphFindings(&pool, []*verificationCounter{counter}) != nil, want)
	}
}
