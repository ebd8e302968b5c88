package misses

import "github.com/reprise-sim/reprise/internal/metrics"

// cutOffCalls collects what decides which of the calls that a time limit has stopped are lost.
type cutOffCalls struct {
	calls   []metrics.CutOffCall
	slowest metrics.SlowestCalls
}

func (c *cutOffCalls) add(row *metrics.Row) {
	switch {
	case row.Status == metrics.Completed:
		c.slowest.Add(row.EndMs-row.ArrivalMs, row.TPOTMs())
	case row.Reason == metrics.TimeCap:
		c.calls = append(c.calls, row.AsCutOff())
	}
}

// restateCutOff corrects the summary's lost calls for the target. They were counted under the run's own SLO, whose E2E
// limit decides about some of the calls that the planned end has cut off. It also sets numLostByStop,
// numOverdueByClass and keptTTFTsMsByClass.
func (r *Run) restateCutOff(cutOff *cutOffCalls) {
	summary := &r.Summary
	var ownSLO *metrics.SLA
	if summary.Goodput != nil && !r.wasCountedByEnd {
		ownSLO = &summary.Goodput.SLA
	}
	stored := summary.CutOffRule(cutOff.slowest, ownSLO)
	restated := summary.CutOffRule(cutOff.slowest, r.Target)

	r.numOverdueByClass = map[string]int64{}
	r.keptTTFTsMsByClass = map[string][]float64{}
	for _, call := range cutOff.calls {
		hasPlannedEnd := call.EndMs >= stored.LoadEndMs // any other limit is a deadline, and loses every open call
		if !hasPlannedEnd || restated.Loses(call) {
			r.numLostByStop++
		}
		if hasPlannedEnd && restated.IsOverdue(call) {
			r.numOverdueByClass[call.Class]++
		}
		if hasPlannedEnd && restated.KeepsTTFT(call) {
			r.keptTTFTsMsByClass[call.Class] = append(r.keptTTFTsMsByClass[call.Class], call.TTFTMs())
		}

		switch {
		case !hasPlannedEnd || stored.Loses(call) == restated.Loses(call):
		case restated.Loses(call):
			r.addCutOff(call.Class, 1)
		default:
			r.addCutOff(call.Class, -1)
		}
	}
}

// addCutOff changes the number of lost calls in the whole run and in a class.
func (r *Run) addCutOff(class string, numCalls int64) {
	measurements := []*metrics.Measurement{&r.Summary.Measured}
	for i := range r.Summary.PerClass {
		if r.Summary.PerClass[i].Name == class {
			measurements = append(measurements, &r.Summary.PerClass[i].Measured)
		}
	}

	for _, m := range measurements {
		m.Calls += numCalls
		m.Lost += numCalls
		m.CutOff += numCalls
	}
}
