package compare

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// recordingsWithHits returns a recording of one task with 1,000 prompt tokens for each hit ratio.
func recordingsWithHits(t *testing.T, kind string, hits ...float64) (list []*runs.Run) {
	for _, ratio := range hits {
		info := fmt.Sprintf(`"kind":%q,"traces":[{"digest":"%v","recording":true}]`, kind, ratio)
		summary := fmt.Sprintf(`"total_input_tokens":1000,%q:%v`, cacheHitRatioPath, ratio)
		list = append(list, runFromRows(t, info, summary, "status,arrival_ms,end_ms,input_tokens", fmt.Sprintf("completed,%v,1e6,1000", 1e5*ratio)))
	}
	return list
}

func TestEachVersionOfAnAgentIsGatedOnItsUncachedTokens(t *testing.T) {
	for _, kind := range []string{"live", "simulation"} {
		// The first new version leaves 8 % uncached, which is twice the 4 % of the base.
		base, versions := recordingsWithHits(t, kind, 0.96), recordingsWithHits(t, kind, 0.92, 0.99)

		results, err := Systems(base, versions, Options{Gates: []Gate{{uncachedTokensKey, 0.05}}})

		expect.NoError(t, err)
		if len(results) != 2 {
			t.Fatalf("%s: %d comparisons, want 2", kind, len(results))
		}
		expect.Says(t, kind, results[0].Regressions, "uncached_tokens is higher: +100.0 %")
		expect.Same(t, kind, len(results[1].Regressions)+len(results[1].Unchecked), 0)

		base, versions = recordingsWithHits(t, kind, 0.96, 0.95), recordingsWithHits(t, kind, 0.92, 0.99)
		results, err = Systems(base, versions, Options{})
		expect.NoError(t, err)
		expect.Same(t, "repetitions on both sides", len(results), 1)
	}
}

func TestBenchmarksOfOneLoadAreNamedAndOrderedByTheirLengths(t *testing.T) {
	side := func() (list []*runs.Run) {
		for _, tokens := range []int{16000, 1000} {
			summary := fmt.Sprintf(`"total_input_tokens":%d,"total_output_tokens":9,"accounting":{"offered":1,"completed":1}`, tokens)
			list = append(list, runFromRows(t, `"kind":"live","config":{"arrival":{"concurrency":8}}`, summary))
		}
		return list
	}

	results, err := Systems(side(), side(), Options{})

	expect.NoError(t, err)
	expect.Same(t, "first", results[0].Load, "concurrency 8, 1,000 in, 9 out")
	expect.Same(t, "second", results[1].Load, "concurrency 8, 16,000 in, 9 out")
}
