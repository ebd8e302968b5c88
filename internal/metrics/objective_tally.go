package metrics

import (
	"cmp"
	"maps"
	"slices"
)

// ObjectiveTally sums the costs of an SLO's objectives over any set of requests and gaps, such as a window of a run.
// Costs add up, so it checks any part of a run like the whole, and the order of the samples does not matter.
type ObjectiveTally struct {
	sla            *SLA // nil in the zero value, which counts nothing
	isByClass      bool
	hasPercentiles bool

	requestCostsByClass map[string][]objectiveCosts // the only key is "", unless classes have their own SLO
	gapCosts            []objectiveCosts
	maxOutputTokens     int32
}

// NewObjectiveTally returns a tally whose results have the values of means, but not of percentiles.
func NewObjectiveTally(sla *SLA) ObjectiveTally {
	return ObjectiveTally{sla: sla, isByClass: sla.OwnTargets() != nil}
}

// NewObjectiveTallyWithPercentiles returns a tally that also finds percentiles, which may be up to 0.1 % too high.
func NewObjectiveTallyWithPercentiles(sla *SLA) ObjectiveTally {
	t := NewObjectiveTally(sla)
	t.hasPercentiles = true
	return t
}

// newCosts starts the costs of either the objectives on gaps, or the other objectives of a class.
func (t *ObjectiveTally) newCosts(class string, ofGaps bool) []objectiveCosts {
	list := []objectiveCosts{}
	for _, o := range t.sla.ObjectivesFor(class) {
		if o.LimitsGaps() != ofGaps {
			continue
		}
		costs := objectiveCosts{Objective: o}
		if t.hasPercentiles && !o.IsMean() {
			costs.binsByKey = map[uint64]sampleBin{}
		}
		list = append(list, costs)
	}
	return list
}

func (t *ObjectiveTally) costsOfClass(class string) []objectiveCosts {
	if !t.isByClass {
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

// AddTimes counts a completed request. A latency that is NaN is no sample.
func (t *ObjectiveTally) AddTimes(class string, ttftMs, tpotMs, e2eMs float64, outputTokens int32) {
	t.AddWithCeiling(class, ttftMs, tpotMs, 0, e2eMs, outputTokens)
}

// AddWithCeiling is [ObjectiveTally.AddTimes] for a request whose TPOT may be as high as ceilingMs, if that is not 0.
func (t *ObjectiveTally) AddWithCeiling(class string, ttftMs, tpotMs, ceilingMs, e2eMs float64, outputTokens int32) {
	t.maxOutputTokens = max(t.maxOutputTokens, outputTokens)

	list := t.costsOfClass(class)
	for i := range list {
		costs := &list[i]
		costs.NumRequests++
		costs.MaxOutputTokens = max(costs.MaxOutputTokens, outputTokens)

		switch costs.Metric {
		case "ttft":
			costs.addSample(ttftMs)
		case "tpot":
			costs.addTPOT(tpotMs, ceilingMs)
		default:
			costs.addSample(e2eMs)
		}
	}
}

// AddUntimed notes which latencies of a replay's completed request could not be measured.
func (t *ObjectiveTally) AddUntimed(class string, ttftMs float64, lacksTPOT bool) {
	var untimed untimedCounts
	untimed.Add(ttftMs, lacksTPOT)

	list := t.costsOfClass(class)
	for i := range list {
		list[i].NumUntimed += untimed.Of(list[i].Objective)
	}
}

// AddLost counts n requests that were due, but not served.
func (t *ObjectiveTally) AddLost(class string, n int64) {
	if n == 0 {
		return
	}
	list := t.costsOfClass(class)
	for i := range list {
		list[i].NumRequests += n
		list[i].NumLost += n
	}
}

// AddOverdue counts n requests that are lost only because of their E2E limit; see [CutOffRule.IsOverdue].
func (t *ObjectiveTally) AddOverdue(class string, n int64) {
	if n == 0 {
		return
	}
	list := t.costsOfClass(class)
	for i := range list {
		if list[i].Metric == "e2e" {
			list[i].NumRequests += n
			list[i].NumLost += n
		}
	}
}

// AddLostWithTTFT counts a lost request for which [CutOffRule.KeepsTTFT] holds.
func (t *ObjectiveTally) AddLostWithTTFT(class string, ttftMs float64) {
	list := t.costsOfClass(class)
	for i := range list {
		costs := &list[i]
		costs.NumRequests++
		if costs.Metric != "ttft" {
			costs.NumLost++
		} else if !costs.IsMean() {
			costs.addSample(ttftMs)
		}
	}
}

// AddGaps counts each of the gaps weight times.
func (t *ObjectiveTally) AddGaps(gapsMs []float64, weight int64) {
	list := t.costsOfGaps()
	for i := range list {
		list[i].AddSamples(gapsMs, weight)
	}
}

// Merge adds the costs of a tally with the same SLA. t must not have percentiles.
func (t *ObjectiveTally) Merge(other *ObjectiveTally) {
	t.maxOutputTokens = max(t.maxOutputTokens, other.maxOutputTokens)
	mergeCosts(t.costsOfGaps(), other.gapCosts)
	for class, list := range other.requestCostsByClass {
		mergeCosts(t.costsOfClass(class), list)
	}
}

func mergeCosts(sums, parts []objectiveCosts) {
	for i := range parts {
		sum, part := &sums[i], &parts[i]
		if part.byCeiling != nil {
			sum.separateCeilings()
		}
		if sum.byCeiling != nil {
			sum.byCeiling.merge(&cmp.Or(part.byCeiling, part).costSamples)
		}

		sum.merge(&part.costSamples)
		sum.NumRequests += part.NumRequests
		sum.NumLost += part.NumLost
		sum.NumUntimed += part.NumUntimed
		sum.MaxOutputTokens = max(sum.MaxOutputTokens, part.MaxOutputTokens)
	}
}

// Results returns the results of the classes that had a request, and then those of the gaps.
func (t *ObjectiveTally) Results() (results ObjectiveResults) {
	for _, class := range slices.Sorted(maps.Keys(t.requestCostsByClass)) {
		for _, costs := range t.requestCostsByClass[class] {
			results = append(results, costs.finalResult(class))
		}
	}
	for _, costs := range t.costsOfGaps() {
		costs.MaxOutputTokens = t.maxOutputTokens
		results = append(results, costs.Result("", costs.valueMs()))
	}
	return results
}
