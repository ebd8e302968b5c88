package search

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trial"
)

// fixedPasses are the settings of evenly spaced calls that take one pass of 200 ms.
var fixedPasses = []string{
	"latency={model: fixed, prefill_ms: 200, decode_ms: 0}", tunable.Router + "=round_robin",
	"trace={input: 8, output: 40, spread: 0}", "arrival.process=constant",
}

// assumedSpace returns the small layout on up to 32 GPUs, for the calls of fixedPasses.
func assumedSpace(t *testing.T, set ...string) *space.Space {
	t.Helper()
	return spaceOfSettings(t, smallLayout, fixedPasses, set...)
}

func spaceOfSettings(t *testing.T, axes sweep.Grid, common []string, set ...string) *space.Space {
	t.Helper()
	return spaceUpTo(t, 32, axes, slices.Concat(common, set))
}

func spaceUpTo(t *testing.T, maxGPUs int, axes sweep.Grid, set []string) *space.Space {
	t.Helper()
	base, err := config.LoadBase(config.Sources{Set: set})
	expect.NoError(t, err)
	builder := &sweep.TrialBuilder{Runner: trial.NewRunner(1, nil), Target: study.Target{Attain: 0.99}, Excerpts: true}
	expect.NoError(t, builder.Open(base, nil))

	scope, err := space.NewScope(builder, space.Constraints{Base: base, Axes: axes, MaxGPUs: maxGPUs})
	expect.NoError(t, err)
	sp, err := scope.List(t.Context(), nil)
	expect.NoError(t, err)
	return sp
}

func TestOnlyAClearIdleMissReplacesTheSearch(t *testing.T) {
	slow.Skip(t)
	for name, c := range map[string]struct {
		limitMs             int
		effort              Effort
		isSkipped, isProven bool
	}{
		"a clear miss":                 {limitMs: 150, isSkipped: true},
		"faster servers would pass":    {limitMs: 190},
		"a thorough search":            {limitMs: 150, effort: Effort{Thorough: true}},
		"the proof can try every size": {limitMs: 150, effort: Effort{MaxTrials: 30}, isProven: true},
	} {
		sel := NewSelection(assumedSpace(t, "arrival.rate=2", fmt.Sprint("sla.ttft_ms=", c.limitMs)), c.effort)
		var answer study.Recommendation

		_, err := sel.Run(t.Context(), 0, &answer)

		expect.NoError(t, err)
		expect.Equal(t, name+": the search is skipped", sel.explorer.idleMisses != nil, c.isSkipped)
		expect.Equal(t, name+": proven", answer.Search.Proven, c.isProven)
		expect.Equal(t, name+": GPUs of the closest fleet", answer.Closest.GPUs, 32)
		findings := fmt.Sprint(answer.Findings)
		expect.Says(t, name, findings, fmt.Sprintf("p99 TTFT is 200 ms (limit %d ms).", c.limitMs))
		expect.Says(t, name, findings, "The best result is with max_num_seqs 1. Relax the limit, or try more GPUs")
	}
}

func TestAnIdleMissNamesTheFastestLayoutUnderAnyLoad(t *testing.T) {
	slow.Skip(t)
	layoutWith := func(numGPUs, prefillMs int) keys.Value {
		return keys.Value{
			Label: fmt.Sprint("tp", numGPUs),
			Set:   []keys.Assignment{space.Assign(tunable.TensorParallel, numGPUs), space.Assign("latency.prefill_ms", prefillMs)},
		}
	}
	layouts := sweep.Grid{{Name: "layout", Values: []keys.Value{layoutWith(1, 400), layoutWith(2, 200), layoutWith(4, 300)}}}

	for name, load := range map[string]string{
		"one client":  "arrival={concurrency: 1, process: ''}",
		"two clients": "arrival={concurrency: 2, process: ''}",
		"a rate":      "arrival.rate=2",
	} {
		sel := NewSelection(spaceOfSettings(t, layouts, fixedPasses, load, "sla.ttft_ms=150"), Effort{})
		var answer study.Recommendation

		_, err := sel.Run(t.Context(), 0, &answer)

		expect.NoError(t, err)
		expect.Says(t, name, fmt.Sprint(answer.Findings), "p99 TTFT is 200 ms (limit 150 ms).")
		expect.Says(t, name, fmt.Sprint(answer.Findings), "The best result is with prefill_ms 200.")
	}
}

func TestTheClosestLayoutIsNotCalledTheBestIfAnotherDoesBetterWhenIdle(t *testing.T) {
	slow.Skip(t)
	// An idle TP4 meets the limit on TPOT, and an idle TP2 does not. Two instances of TP4 cannot keep up with the load.
	layoutWith := func(numGPUs int) keys.Value {
		return keys.Value{Label: fmt.Sprint("tp", numGPUs), Set: []keys.Assignment{space.Assign(tunable.TensorParallel, numGPUs)}}
	}
	sp := spaceUpTo(t, 8, sweep.Grid{{Name: "layout", Values: []keys.Value{layoutWith(2), layoutWith(4)}}}, []string{
		"latency={model_name: qwen3-32b, gpu: l40s}", "trace={input: 2000, output: 300}", "arrival.rate=2",
		"sla={ttft_ms: 1000, itl_ms: 30}",
	})
	var answer study.Recommendation

	_, err := NewSelection(sp, Effort{}).Run(t.Context(), 0, &answer)

	expect.NoError(t, err)
	expect.Says(t, "the finding", fmt.Sprint(answer.Findings),
		"on the layout that came closest, p99 TPOT*best result is on l40s TP2*does better on l40s TP4, where p99 TTFT")
	expect.Equal(t, "decodes too slowly", answer.DecodesTooSlowly, false)
}

func TestAnIdleMissOfOneClientCoversTheLargerTokenBudgets(t *testing.T) {
	slow.Skip(t)
	// A prompt takes four passes under the default budget of 2,048 tokens, and one under a budget of 8,192.
	longPrompts := []string{"latency={model_name: llama-3.1-8b, gpu: a100-sxm-80}", "trace={input: 8000, output: 4, spread: 0}"}
	sp := spaceOfSettings(t, nil, longPrompts, "arrival.concurrency=1", "sla.ttft_ms=10")
	var answer study.Recommendation

	_, err := NewSelection(sp, Effort{}).Run(t.Context(), 0, &answer)

	expect.NoError(t, err)
	expect.Says(t, "the finding", fmt.Sprint(answer.Findings), "with max_num_batched_tokens 8192.")
}

func TestAnIdleMissMustExceedChance(t *testing.T) {
	// Of 2,000 calls, 95 % allow 100 misses, whose standard deviation is 10. The border is 100 + 30 + 5.
	for name, c := range map[string]struct {
		numMisses float64
		isBeyond  bool
	}{
		"just below the border": {numMisses: 134},
		"just above it":         {numMisses: 136, isBeyond: true},
	} {
		o := outcomeAttaining(space.Candidate{}, 1-c.numMisses/2000)
		o.Calls = 2000
		o.attain = 0.95

		expect.Equal(t, name, missesBeyondChance(o), c.isBeyond)
	}
}
