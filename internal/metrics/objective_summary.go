package metrics

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics/column"
)

// fillObjectives checks the objectives on the samples of the summary's own distributions, so that a verdict turns
// exactly at their figures. The latencies and the classes of s must be set.
func (t *Tally) fillObjectives(s *Summary) (err error) {
	sla := t.setup.SLA
	add := func(o Objective, samples measuredSamples) {
		samples.hasCeilings = t.ceilings.Calls > 0
		result, scanErr := samples.check(o)
		s.Objectives = append(s.Objectives, result)
		err = cmp.Or(err, scanErr)
	}

	byClass := sla.OwnTargets() != nil && t.classes != nil
	for _, o := range sla.ObjectivesFor("") {
		if !byClass || o.LimitsGaps() {
			add(o, measuredSamples{counts: &t.inWindow, groups: t.buckets, latencies: &s.Latencies})
		}
	}

	for _, c := range s.PerClass {
		samples := measuredSamples{
			class:     c.Name,
			counts:    &t.classes[c.Name].windowTally,
			groups:    []*groupTally{t.classes[c.Name].samples},
			latencies: &Latencies{TTFT: c.TTFT, TPOT: c.TPOT, E2E: c.E2E},
		}
		for _, o := range sla.ObjectivesFor(c.Name) {
			if byClass && !o.LimitsGaps() && c.Measured.Calls > 0 {
				add(o, samples)
			}
		}
	}
	return err
}

// measuredSamples are the samples of a finished run, or of one of its classes.
type measuredSamples struct {
	class     string
	counts    *windowTally
	groups    []*groupTally
	latencies *Latencies

	hasCeilings bool
}

func (m measuredSamples) check(o Objective) (ObjectiveResult, error) {
	metric := requestMetricsByName[o.Metric]
	result, err := m.checkMetric(o, metric, m.latencies.of(o))
	if err != nil || o.Metric != "tpot" || !m.hasCeilings {
		return result, err
	}

	atMost, err := distributionAtMost(m.groups)
	if err != nil {
		return result, err
	}
	byCeiling, err := m.checkMetric(o, tpotAtMostMetric, &atMost)
	return result.withCeiling(byCeiling), err
}

// checkMetric judges an objective by the samples of a request metric, or by the gaps. d is their distribution.
func (m measuredSamples) checkMetric(o Objective, metric int, d *Distribution) (result ObjectiveResult, err error) {
	costs := objectiveCosts{Objective: o}
	numCompleted := m.counts.Calls - m.counts.Lost
	if numCompleted > 0 && m.counts.outputTokens <= numCompleted {
		costs.MaxOutputTokens = 1
	}

	var ofLostMs []float64
	if !o.LimitsGaps() {
		ofLostMs = m.counts.timesOfLostMs(metric)
		costs.NumLost = m.counts.numInfinitelySlow(metric)
		costs.NumRequests = numCompleted + int64(len(ofLostMs)) + costs.NumLost
		costs.NumUntimed = m.counts.untimed.Of(o)
	}

	var columns []*column.Column
	if ofLostMs != nil && !o.IsMean() {
		columns = append(columns, column.Of(ofLostMs))
		costs.AddSamples(ofLostMs, 1)
		d = nil
	}
	for _, g := range m.groups {
		samples := g.gaps
		if !o.LimitsGaps() {
			samples = g.columns[metric]
		}
		columns = append(columns, samples)
		if err := samples.Values(costs.AddSamples); err != nil {
			return result, err
		}
	}

	valueMs, err := exactValueMs(&costs, d, columns)
	return costs.Result(m.class, valueMs), err
}

// exactValueMs returns the statistic of the samples in the columns, or NaN. d is their distribution, which may be nil for
// a percentile of a request metric.
func exactValueMs(costs *objectiveCosts, d *Distribution, columns []*column.Column) (float64, error) {
	if costs.IsMean() {
		return d.Mean * Ratio(float64(d.N), float64(costs.NumTimed)), nil
	}
	if costs.Rank() >= costs.NumTimed {
		return math.NaN(), nil
	}

	rank := costs.Rank()
	if d != nil {
		rank += d.N - costs.NumTimed // the gaps of zero
		if ms, known := d.valuesByRank()[rank]; known {
			return ms, nil
		}
	}

	values, err := column.AtRanks([]int64{rank}, columns...)
	if err != nil {
		return 0, err
	}
	return values[0], nil
}

func (l *Latencies) of(o Objective) *Distribution {
	switch o.Metric {
	case "ttft":
		return &l.TTFT
	case "tpot":
		return &l.TPOT
	case "e2e":
		return &l.E2E
	}
	return &l.ITL
}

// valuesByRank returns the samples that the distribution knows, by their place in ascending order.
func (d *Distribution) valuesByRank() map[int64]float64 {
	values := map[int64]float64{}
	levels := slices.Concat([]float64{0}, PercentileLevels[:], []float64{100})
	for i, ms := range []float64{d.Min, d.Median, d.P75, d.P90, d.P95, d.P99, d.Max} {
		if ms > 0 {
			values[column.Rank(d.N, levels[i])] = ms
		}
	}
	return values
}

// Check judges an objective by stored distributions, whose samples are gone. numLost counts the lost requests. The
// stored percentiles only bracket the cost of a percentile, so BudgetUsed is its lower end, and is nil if the two ends
// give different verdicts.
func (l *Latencies) Check(o Objective, numLost int64) ObjectiveResult {
	d := l.of(o)
	costs := objectiveCosts{Objective: o, NumLost: numLost}
	costs.NumTimed = d.N
	if o.LimitsGaps() {
		costs.NumLost = 0
		costs.NumTimed = cmp.Or(max(0, l.Rate.N), d.N) // only gaps above 0 have a rate
	}

	unmeasured := ObjectiveResult{Objective: o}
	switch {
	case d.N <= 0, o.IsMean() && !(d.Mean > 0):
		return unmeasured
	case o.IsMean():
		return costs.Result("", d.Mean*Ratio(float64(d.N), float64(costs.NumTimed)))
	}

	valueMs, maxOver := math.NaN(), costs.NumTimed
	for rank, ms := range d.valuesByRank() {
		if ms > o.LimitMs {
			costs.NumOver = max(costs.NumOver, d.N-rank)
		} else {
			maxOver = min(maxOver, d.N-1-rank)
		}
		if rank == d.N-costs.NumTimed+costs.Rank() {
			valueMs = ms
		}
	}

	atBest := costs.Result("", valueMs)
	costs.NumOver = maxOver
	if costs.Result("", valueMs).Missed() != atBest.Missed() {
		return unmeasured
	}
	return atBest
}
