package search

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
)

func TestALimitBoundsGPUsAndCost(t *testing.T) {
	_, small, large := burstSelection(t, 1, "cluster.usd_per_gpu_hour=3")
	six := outcomeAttaining(small.WithCounts(6), 1)

	expect.Same(t, "GPUs", countsOf(slices.Collect(UpTo(6).All(large))), "[1][2][3]")
	expect.Same(t, "below a cost", countsOf(slices.Collect(UpTo(9).Below(six).All(large))), "[1][2]")
	expect.Same(t, "at a cost", countsOf(Limit{9, 18}.Largest(large, nil)), "[3]")
	expect.Same(t, "too small", countsOf(UpTo(1).Largest(large, nil)), "")
	expect.Same(t, "the GPUs that are left", countsOf(Limit{9, 99}.minus(six.Candidate).Largest(small, nil)), "[3]")
	expect.Same(t, "the cost that is left", countsOf(Limit{99, 24}.minus(six.Candidate).Largest(small, nil)), "[2]")
	shapes := []*space.Shape{small}
	expect.Same(t, "reach", []int{Limit{9, 18}.affordableGPUs(shapes), Limit{9, 17.9}.affordableGPUs(shapes), Limit{4, 18}.affordableGPUs(shapes)}, []int{6, 5, 4})
	expect.Same(t, "15 % below 23", countsOf(UpTo(32).clearlyBelow(outcomeAttaining(small.WithCounts(23), 1)).Largest(small, nil)), "[19]")
}

func TestAPairDividesALimitLikeAnotherOrInThreeWays(t *testing.T) {
	_, pair := pairShape(t)

	expect.Same(t, "all", countsOf(slices.Collect(UpTo(5).All(pair))), "[1 1][1 2][2 1][3 1]")

	// Of 17, prefill takes a half, a quarter or three quarters of 16, and decode the rest.
	expect.Same(t, "three ways", countsOf(UpTo(17).Largest(pair, nil)), "[8 4][4 6][12 2]")
	expect.Same(t, "as 6 GPUs to 2", countsOf(UpTo(17).Largest(pair, outcomeAttaining(pair.WithCounts(6, 1), 1))), "[12 2]")

	expect.Same(t, "one fewer", countsOf(withOneFewer(pair.WithCounts(1, 3))), "[1 2]")
	expect.Same(t, "a first guess", guessPoolGPUs(16), [2]int{8, 4})
}

func TestSplitsAreSoughtUpToOneAndAHalfTimesTheSinglePool(t *testing.T) {
	_, small, _ := burstSelection(t, 1, "cluster.usd_per_gpu_hour=3")
	_, pair := pairShape(t)
	pairs := []*space.Shape{pair}

	if cost := UpTo(32).forSplits(outcomeAttaining(small.WithCounts(5), 1), pairs).maxCost; cost < 8*3 || cost > 8*3+1e-6 {
		t.Errorf("a cost of %v, want that of 8 GPUs", cost)
	}

	_, unpriced, _ := burstSelection(t, 1)
	expect.Near(t, "at least the smallest pair", UpTo(32).forSplits(outcomeAttaining(unpriced.WithCounts(1), 1), pairs).maxCost, 3)
	expect.Same(t, "no single pool", UpTo(32).forSplits(nil, pairs), UpTo(32))
}

func TestTheCheaperOutcomeThatPassesIsBetter(t *testing.T) {
	_, small, large := burstSelection(t, 1)
	two, three, failed := outcomeAttaining(small.WithCounts(2), 1), outcomeAttaining(small.WithCounts(3), 1), outcomeAttaining(small.WithCounts(1), 0)
	for i, c := range [][3]*Outcome{{two, three, two}, {three, two, two}, {failed, three, three}, {three, failed, three}, {nil, two, two}, {failed, nil, nil}} {
		expect.Same(t, i, fleetIn(betterPassing(c[0], c[1])), fleetIn(c[2]))
	}

	equal := outcomeAttaining(large.WithCounts(1), 1)
	expect.Same(t, "costs more", fmt.Sprint(costsMore(three, two), costsMore(equal, two), costsMore(nil, two), costsMore(two, nil)), "true false true false")
	expect.Same(t, "changes", Changes(large, small), map[string]string{"layout": "large"})

	// At four calls a second of 1.5 s each, six are in flight.
	two.Summary = fmt.Appendf(nil, `{%q: 4, %q: 1500}`, summarykey.RequestThroughput, summarykey.MeanE2EMs)
	expect.Near(t, "in flight", two.InFlight(), 6)
	expect.Near(t, "not known", (&Outcome{Trial: &study.Trial{}}).Attained(), -1)
}

func TestFeaturesAreThoseThatTheSearchHasNotSet(t *testing.T) {
	pool := run.Pool{}
	pool.Engine.Speculative = &engine.Speculative{
		Method:     "mtp",
		NumTokens:  2,
		Acceptance: engine.AcceptanceRates{Rates: []float64{0.5, 0.5}},
	}
	pool.Engine.VLLM.Policy = "priority"
	pool.Latency = latency.Settings{Weights: "fp4", KVCache: "fp8"}
	plan := &run.Plan{Pools: []run.Pool{pool, pool}}

	expect.Same(t, "all", describeFeatures(plan, nil), []string{"2 MTP draft tokens accepted at 0.5", "weights in fp4", "an FP8 KV cache", "priority scheduling"})

	searched := study.Object{{Key: tunable.Drafts + ".method"}, {Key: "cluster.decode." + tunable.Weights}}
	expect.Same(t, "the others", describeFeatures(plan, searched), []string{"an FP8 KV cache", "priority scheduling"})

	plan = &run.Plan{Pools: []run.Pool{{Role: metrics.PrefillPool}}}
	expect.Same(t, "none", len(describeFeatures(plan, nil)), 0)

	plan.Transfer.GBps = new(7.0)
	expect.Same(t, "a link", describeFeatures(plan, nil), []string{"KV sent at 7 GB/s per instance"})
}
