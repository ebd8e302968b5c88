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
// batch size then shortens their TTFT, but only a cache also shortens it for the requests that waited for no slot, and
// for each prompt. No single request decides, because a cold run too may have a short or a cached prompt.
func (c *comparison) warnOfWarmCache() {
	const suspectRatio = 0.5
	hits := c.summaryMeanBySide(cacheHitRatioPath)
	hitsKnown := !math.IsNaN(hits[0] + hits[1])
	if !c.Base.Log || !c.New.Log || hitsKnown {
		return
	}

	quickestBySide := func(valuesOf func(*comparedRun) []float64) [2]float64 {
		return c.meanBySide(func(r *comparedRun) float64 { return quickestOf(valuesOf(r)) })
	}
	tpotMs := quickestBySide(func(r *comparedRun) []float64 { return r.OfMeasured(TPOT.Column) })
	quickTTFTMs := quickestBySide((*comparedRun).shownTTFTsMs)
	admittedTTFTMs := quickestBySide((*comparedRun).ttftsWithFreeSlotMs)
	perPromptMs := quickestBySide((*comparedRun).ttftsPerPromptMs)

	// A faster server shortens TTFT and TPOT alike, while cache hits mainly shorten TTFT.
	for side, name := range sideNames {
		ratio := func(ms [2]float64) float64 { return ms[side] / ms[1-side] }
		if max(ratio(quickTTFTMs), ratio(admittedTTFTMs), ratio(perPromptMs)) < suspectRatio*min(1, ratio(tpotMs)) {
			c.Findings.Add("reuse_differs",
				"The quickest requests of the %s side had their first token in %s, against %s, which their TPOT does not explain. "+
					"If its prompts were cached, as when a benchmark is repeated, the server is not faster. Measure again with new prompts.",
				name, human.Duration(quickTTFTMs[side]), human.Duration(quickTTFTMs[1-side]))
		}
	}
}

// quickestOf returns the quantile [quickestFraction] of some times, but never the lowest of several.
func quickestOf(timesMs []float64) float64 {
	sortedMs := stats.Sorted(timesMs)
	if len(sortedMs) < 2 {
		return stats.Quantile(sortedMs, 0)
	}
	return max(sortedMs[1], stats.Quantile(sortedMs, quickestFraction))
}

// ttftsWithFreeSlotMs returns each request's TTFT, or NaN if it may have waited for another request to end.
func (r *comparedRun) ttftsWithFreeSlotMs() []float64 {
	firstTokensMs := r.FirstTokenTimesMs()
	endsMs := stats.Sorted(r.Requests.Numbers("end_ms"))

	ttftsMs := r.shownTTFTsMs()
	for i, arrivalMs := range r.Requests.Numbers("arrival_ms") {
		if countBetween(endsMs, arrivalMs, firstTokensMs[i]) > 0 {
			ttftsMs[i] = math.NaN()
		}
	}
	return ttftsMs
}

// ttftsPerPromptMs divides each of [comparedRun.ttftsWithFreeSlotMs] by the number of first tokens that came during it,
// its own included.
func (r *comparedRun) ttftsPerPromptMs() []float64 {
	firstTokensMs := r.FirstTokenTimesMs()
	sortedMs := stats.Sorted(firstTokensMs)

	ttftsMs := r.ttftsWithFreeSlotMs()
	for i, arrivalMs := range r.Requests.Numbers("arrival_ms") {
		ttftsMs[i] /= float64(max(1, countBetween(sortedMs, arrivalMs, firstTokensMs[i])))
	}
	return ttftsMs
}

// countBetween counts the times after fromMs, up to and including toMs.
func countBetween(sortedMs []float64, fromMs, toMs float64) int {
	numUntil := func(atMs float64) int {
		return sort.Search(len(sortedMs), func(i int) bool { return sortedMs[i] > atMs })
	}
	return numUntil(toMs) - numUntil(fromMs)
}
