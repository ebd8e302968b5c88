package metrics

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/metrics/column"
)

// ObjectiveTally sums the costs of an SLO's objectives over any set of requests and gaps, such as a window of a run.
// The order of the samples does not affect its results.
type ObjectiveTally struct {
	SLA *SLA // it may be nil
	// Percentiles makes the results have the values of percentiles, which may be up to 0.1 % too high.
	Percentiles bool

	requestCostsByClass map[string][]objectiveCosts // the only key is "", unless classes have their own SLO
	gapCosts            []objectiveCosts
	hasLongAnswers      bool // some answer has a second token
}

// objectiveCosts holds the samples of one objective.
type objectiveCosts struct {
	Objective
	numTimed, numOver    int64    // the samples that have a time, and those of them above the limit
	sumMs                fixedSum // only for a mean
	numRequests, numLost int64    // both are 0 for gaps
	hasLongAnswers       bool
	binsByKey            map[uint64]sampleBin // nil unless the percentile's value is needed
}

// sampleBin counts samples that differ by under 0.1 %, and lie on one side of the limit.
type sampleBin struct {
	numSamples int64
	maxMs      float64
}

// newCosts starts the costs of either the objectives on gaps, or the other objectives of a class.
func (t *ObjectiveTally) newCosts(class string, ofGaps bool) []objectiveCosts {
	list := []objectiveCosts{}
	for _, o := range t.SLA.ObjectivesFor(class) {
		if o.LimitsGaps() != ofGaps {
			continue
		}
		costs := objectiveCosts{Objective: o}
		if t.Percentiles && !o.IsMean() {
			costs.binsByKey = map[uint64]sampleBin{}
		}
		list = append(list, costs)
	}
	return list
}

func (t *ObjectiveTally) costsOfClass(class string) []objectiveCosts {
	if t.SLA.OwnTargets() == nil {
		class = ""
	}
	if list := t.requestCostsByClass[class]; list != nil {
		return list
	}

	if t.requestCostsByClass == nil {
		t.requestCostsByClass = map[string][]objectiveCosts{}
	}
	t.requestCostsByClass[class] = t.newCosts(class, false)
	return t.requestCostsByClass[class]
}

func (t *ObjectiveTally) costsOfGaps() []objectiveCosts {
	if t.gapCosts == nil {
		t.gapCosts = t.newCosts("", true)
	}
	return t.gapCosts
}

// Add counts a request that has ended, as lost unless it completed.
func (t *ObjectiveTally) Add(r *Row) {
	if r.Status == Completed {
		t.AddTimes(r.Class, r.TTFTMs(), r.TPOTMs(), r.E2EMs(), r.OutputTokens)
	} else {
		t.AddLost(r.Class, 1)
	}
}

// AddTimes counts a completed request. A latency that is NaN is no sample.
func (t *ObjectiveTally) AddTimes(class string, ttftMs, tpotMs, e2eMs float64, outputTokens int32) {
	t.hasLongAnswers = t.hasLongAnswers || outputTokens > 1

	list := t.costsOfClass(class)
	for i := range list {
		costs := &list[i]
		costs.numRequests++
		costs.hasLongAnswers = costs.hasLongAnswers || outputTokens > 1

		ms := e2eMs
		switch costs.Metric {
		case "ttft":
			ms = ttftMs
		case "tpot":
			ms = tpotMs
		}
		if !math.IsNaN(ms) {
			costs.addSamples([]float64{max(0, ms)}, 1)
		}
	}
}

// AddLost counts n requests that were due, but not served.
func (t *ObjectiveTally) AddLost(class string, n int64) {
	if n == 0 {
		return
	}
	list := t.costsOfClass(class)
	for i := range list {
		list[i].numRequests += n
		list[i].numLost += n
	}
}

// AddGaps counts each of the gaps weight times.
func (t *ObjectiveTally) AddGaps(gapsMs []float64, weight int64) {
	list := t.costsOfGaps()
	for i := range list {
		list[i].addSamples(gapsMs, weight)
	}
}

// Merge adds the costs of a tally with the same SLA. t must not have Percentiles.
func (t *ObjectiveTally) Merge(other *ObjectiveTally) {
	t.hasLongAnswers = t.hasLongAnswers || other.hasLongAnswers
	mergeCosts(t.costsOfGaps(), other.gapCosts)
	for class, list := range other.requestCostsByClass {
		mergeCosts(t.costsOfClass(class), list)
	}
}

func mergeCosts(sums, parts []objectiveCosts) {
	for i := range parts {
		sum, part := &sums[i], &parts[i]
		sum.numTimed += part.numTimed
		sum.numOver += part.numOver
		sum.sumMs.integer += part.sumMs.integer
		sum.sumMs.fraction += part.sumMs.fraction
		sum.numRequests += part.numRequests
		sum.numLost += part.numLost
		sum.hasLongAnswers = sum.hasLongAnswers || part.hasLongAnswers
	}
}

// Results returns the results of the classes that had a request, and then those of the gaps.
func (t *ObjectiveTally) Results() (results ObjectiveResults) {
	for _, class := range slices.Sorted(maps.Keys(t.requestCostsByClass)) {
		for _, costs := range t.requestCostsByClass[class] {
			results = append(results, costs.result(class, costs.valueMs()))
		}
	}
	for _, costs := range t.costsOfGaps() {
		costs.hasLongAnswers = t.hasLongAnswers
		results = append(results, costs.result("", costs.valueMs()))
	}
	return results
}

// addSamples skips gaps of zero. Speculative decoding makes them in a simulation, while a client of a real server gets
// those tokens in one chunk, and so measures no gap.
func (c *objectiveCosts) addSamples(samplesMs []float64, weight int64) {
	const droppedBits = 42 // this leaves 10 bits of the mantissa
	skipsZero, isMean := c.LimitsGaps(), c.IsMean()
	for _, ms := range samplesMs {
		if skipsZero && ms <= 0 {
			continue
		}

		c.numTimed += weight
		side := uint64(0)
		if ms > c.LimitMs {
			c.numOver += weight
			side = 1
		}

		if isMean {
			c.sumMs.add(ms, weight)
		} else if c.binsByKey != nil {
			key := math.Float64bits(ms)>>droppedBits + side
			bin := c.binsByKey[key]
			c.binsByKey[key] = sampleBin{bin.numSamples + weight, max(bin.maxMs, ms)}
		}
	}
}

// rank returns the place of the percentile among the sorted samples. Lost requests come after all timed ones.
func (c *objectiveCosts) rank() int64 { return column.Rank(max(1, c.numTimed+c.numLost), c.Percent()) }

// valueMs returns the statistic, or NaN if the sums and the bins do not have it.
func (c *objectiveCosts) valueMs() float64 {
	if c.IsMean() {
		return ratio(c.sumMs.value(), float64(c.numTimed))
	}

	rank := c.rank()
	for _, key := range slices.Sorted(maps.Keys(c.binsByKey)) {
		rank -= c.binsByKey[key].numSamples
		if rank < 0 {
			return c.binsByKey[key].maxMs
		}
	}
	return math.NaN()
}

// result compares the costs with their budget. valueMs is the statistic, or NaN.
func (c *objectiveCosts) result(class string, valueMs float64) ObjectiveResult {
	r := ObjectiveResult{Objective: c.Objective, Class: class, ValueMs: optional.Finite(valueMs)}
	switch {
	case c.numTimed > 0 && c.IsMean():
		r.Samples = c.numTimed
		r.BudgetUsed = new(min(valueMs/c.LimitMs, math.MaxFloat64))
	case c.numTimed > 0:
		r.Samples = c.numTimed + c.numLost
		r.BudgetUsed = new(float64(c.numOver+c.numLost) / c.Budget(r.Samples))
	case float64(c.numLost) > c.Budget(c.numRequests): // the lost requests decide, whatever times the others had
		r.Samples = c.numRequests
		r.BudgetUsed = new(float64(c.numLost) / c.Budget(r.Samples))
	case c.LimitsDecoding() && !c.hasLongAnswers:
		r.BudgetUsed = new(0.0)
	}
	return r
}
