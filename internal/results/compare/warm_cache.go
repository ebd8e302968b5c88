package compare

import (
	"math"
	"sort"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

// quickestFraction is the part of a log's requests that stands for those that hardly queued.
const quickestFraction = 0.1

// warnOfWarmCache warns if one side's TTFT is far lower than its TPOT suggests, and the sides are logs that do not all
// report cache hits. Even the quickest tenth of the requests may have queued, or shared a forward pass. Another order or
// batch size then shortens their TTFT, but only a cache also shortens the lowest TTFT and the time for each prompt.
func (c *comparison) warnOfWarmCache() {
	const suspectRatio = 0.5
	hits := c.summaryMeanBySide(cacheHitRatioPath)
	hitsKnown := !math.IsNaN(hits[0] + hits[1])
	if !c.Base.Log || !c.New.Log || hitsKnown {
		return
	}

	quantileBySide := func(valuesOf func(*comparedRun) []float64, quantile float64) [2]float64 {
		return c.meanBySide(func(r *comparedRun) float64 { return stats.Quantile(stats.Sorted(valuesOf(r)), quantile) })
	}
	tpotMs := quantileBySide(func(r *comparedRun) []float64 { return r.OfMeasured(TPOT.Column) }, quickestFraction)
	quickTTFTMs := quantileBySide((*comparedRun).shownTTFTsMs, quickestFraction)
	lowestTTFTMs := quantileBySide((*comparedRun).shownTTFTsMs, 0)
	lowestPerPromptMs := quantileBySide((*comparedRun).ttftsPerPromptMs, 0)

	// A faster server shortens TTFT and TPOT alike, while cache hits mainly shorten TTFT.
	for side, name := range sideNames {
		ratio := func(ms [2]float64) float64 { return ms[side] / ms[1-side] }
		if max(ratio(quickTTFTMs), ratio(lowestTTFTMs), ratio(lowestPerPromptMs)) < suspectRatio*min(1, ratio(tpotMs)) {
			c.Findings.Add("reuse_differs",
				"The quickest requests of the %s side had their first token in %s, against %s, which their TPOT does not explain. "+
					"If its prompts were cached, as when a benchmark is repeated, the server is not faster. Measure again with new prompts.",
				name, human.Duration(quickTTFTMs[side]), human.Duration(quickTTFTMs[1-side]))
		}
	}
}

// ttftsPerPromptMs divides each request's TTFT by the number of first tokens that came during it, its own included.
func (r *comparedRun) ttftsPerPromptMs() []float64 {
	firstTokensMs := r.FirstTokenTimesMs()
	sortedMs := stats.Sorted(firstTokensMs)
	numUntil := func(atMs float64) int {
		return sort.Search(len(sortedMs), func(i int) bool { return sortedMs[i] > atMs })
	}

	ttftsMs := r.shownTTFTsMs()
	for i, arrivalMs := range r.Requests.Numbers("arrival_ms") {
		ttftsMs[i] /= float64(max(1, numUntil(firstTokensMs[i])-numUntil(arrivalMs)))
	}
	return ttftsMs
}
