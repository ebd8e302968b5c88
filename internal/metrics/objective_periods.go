package metrics

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
)

// objectivePeriods sums the costs of objectives in the parts of a run that findings compare with the whole: each
// quarter of an hour, and the time after a common start. It is nil in a run without objectives.
type objectivePeriods struct {
	sla             *SLA
	quartersByIndex map[float64]*ObjectiveTally
	afterStart      ObjectiveTally
	// Gaps may be collected before the requests that fix those parts, so they wait in short slots.
	gapsBySlotMs map[float64]*ObjectiveTally

	lastSlot               *ObjectiveTally // that of the last gap
	slotStartMs, slotEndMs float64
}

func newObjectivePeriods(sla *SLA) *objectivePeriods {
	if !sla.HasObjectives() {
		return nil
	}
	return &objectivePeriods{
		sla:             sla,
		quartersByIndex: map[float64]*ObjectiveTally{},
		afterStart:      NewObjectiveTally(sla),
		gapsBySlotMs:    map[float64]*ObjectiveTally{},
	}
}

func (p *objectivePeriods) tallyAt(tallies map[float64]*ObjectiveTally, key float64) *ObjectiveTally {
	if tallies[key] == nil {
		tallies[key] = new(NewObjectiveTally(p.sla))
	}
	return tallies[key]
}

// countInPeriods adds a measured request to the costs of its periods. The quarters must have counted it.
func (t *Tally) countInPeriods(r *Row) {
	p := t.periods
	if p == nil {
		return
	}
	addRowCosts(p.tallyAt(p.quartersByIndex, t.quarters.quarterIndex), r)
	if r.Status != Completed || r.ArrivalMs >= t.commonStart.allServedMs {
		addRowCosts(&p.afterStart, r)
	}
}

func addRowCosts(tally *ObjectiveTally, r *Row) {
	if r.Status == Completed {
		tally.AddWithCeiling(r.Class, r.TTFTMs(), r.TPOTMs(), r.TPOTCeilingMs, r.E2EMs(), r.OutputTokens)
	} else {
		tally.AddLost(r.Class, 1)
	}
}

// gapSlot returns the slot that holds a time: 0.1 s early in a run, where a common start ends, and later a minute.
func gapSlot(atMs float64) (startMs, endMs float64) {
	lengthMs := 100.0
	if atMs >= quarterMs {
		lengthMs = 60_000
	}
	startMs = float64(math.Floor(atMs/lengthMs) * lengthMs)
	return startMs, startMs + lengthMs
}

// addGaps is a visitor for [Gaps.Each].
func (p *objectivePeriods) addGaps(gapsMs, endsMs []float64, weight int64) {
	isInSlot := func(atMs float64) bool { return atMs >= p.slotStartMs && atMs < p.slotEndMs }
	for len(gapsMs) > 0 {
		if !isInSlot(endsMs[0]) {
			p.slotStartMs, p.slotEndMs = gapSlot(endsMs[0])
			p.lastSlot = p.tallyAt(p.gapsBySlotMs, p.slotStartMs)
		}

		n := 1
		for n < len(endsMs) && isInSlot(endsMs[n]) {
			n++
		}
		p.lastSlot.AddGaps(gapsMs[:n], weight)
		gapsMs, endsMs = gapsMs[n:], endsMs[n:]
	}
}

// addGapsToQuarters completes the quarters at the end of a run. p may be nil.
func (p *objectivePeriods) addGapsToQuarters(firstMs float64) {
	if p == nil {
		return
	}
	for slotMs, gaps := range p.gapsBySlotMs {
		if quarter := p.quartersByIndex[max(0, math.Floor((slotMs-firstMs)/quarterMs))]; quarter != nil {
			quarter.Merge(gaps)
		}
	}
}

// warnOfObjectivePeak adds a finding if the objectives hold in the whole run, but one is missed in a quarter of an hour
// whose samples cost clearly more.
func (t *Tally) warnOfObjectivePeak(s *Summary) {
	p, quarters := t.periods, &t.quarters
	if p == nil || len(p.quartersByIndex) < 2 || s.Objectives.Missed() || s.Findings.Has("peak_missed") {
		return
	}

	var worst *ObjectiveResult
	var worstPeriod Quarter
	maxRise := minQuarterDip - AttainmentTolerance
	for _, index := range slices.Sorted(maps.Keys(p.quartersByIndex)) {
		period, costs := quarters.wholeQuarter(index), p.quartersByIndex[index]
		if index == quarters.quarterIndex {
			period, costs = quarters.last, p.costsOfLast(quarters)
		}

		for _, r := range costs.Results() {
			overall := s.Objectives.Find(r)
			if overall == nil || !r.Missed() || r.Samples < minQuarterRequests {
				continue
			}
			if rise := r.MeanCost() - overall.MeanCost(); rise > maxRise {
				worst, maxRise = &r, rise
				worstPeriod = period
			}
		}
	}

	if worst != nil {
		s.Findings.Add("peak_missed", "In %s, %v, against %s in the whole run%s.",
			quarters.describe(&worstPeriod), worst, s.Objectives.Find(*worst).FormatValue(), windowAdvice.Tail())
	}
}

// costsOfLast returns the costs in the period of [quarterTracker.endLastQuarter].
func (p *objectivePeriods) costsOfLast(quarters *quarterTracker) *ObjectiveTally {
	costs := NewObjectiveTally(p.sla)
	costs.Merge(p.quartersByIndex[quarters.quarterIndex])
	if previous := p.quartersByIndex[quarters.quarterIndex-1]; previous != nil && quarters.lastIsJoined {
		costs.Merge(previous)
	}
	return &costs
}

// blameStartForObjectives adds a finding if the missed objectives would hold without the common start.
func (t *Tally) blameStartForObjectives(s *Summary, start *Start, remedy advice.Advice) {
	later := NewObjectiveTally(t.setup.SLA)
	later.Merge(&t.periods.afterStart)
	for slotMs, gaps := range t.periods.gapsBySlotMs {
		if slotMs > t.commonStart.endMs {
			later.Merge(gaps)
		}
	}

	// Later requests prove nothing about gaps if all of theirs share a slot with the start.
	tightest := optional.Or(later.Results().Tightest(), ObjectiveResult{})
	if tightest.Missed() || (tightest.BudgetUsed == nil && start.Attainment != nil) {
		return
	}

	outcome := "no request came later"
	if start.Attainment != nil {
		outcome = "the rest of the run is within the limit"
	}
	s.Findings.Add("common_start",
		"All clients started %s on empty caches, and with the %s of that first burst %v, while %s%s.",
		start.when(), human.Counted(start.Calls, "request"), s.Objectives.Tightest(), outcome, remedy.Tail())
}
