package study

import (
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// CutOff describes the calls that were within all limits when a timed run ended, but count as lost because they had
// outlasted every completed call. A run that is shorter than its longest calls has them on any fleet.
type CutOff struct {
	Calls int64   `json:"calls"`
	Share float64 `json:"share"` // of the measured calls
}

// FailsByEnd reports whether the trial misses its SLO only because of the calls in [Trial].CutOff.
func (t *Trial) FailsByEnd(target *Target) bool {
	return t.CutOff != nil && t.passesWithout(*t.CutOff, target)
}

// MayMissByChance reports whether the trial misses its SLO only because of the calls in [Trial].CutOff, and at most one
// other. A short run of a light load has so few requests that one long prompt can fail it on any fleet.
func (t *Trial) MayMissByChance(target *Target) bool {
	var excused CutOff
	if t.CutOff != nil {
		excused = *t.CutOff
	}

	numMeasured := t.Figure(summarykey.MeasuredCalls)
	excused.Calls++
	excused.Share += 1 / numMeasured
	return numMeasured > float64(excused.Calls) && t.passesWithout(excused, target)
}

// passesWithout reports whether the trial is too slow, but would pass if some of its misses were good calls.
func (t *Trial) passesWithout(excused CutOff, target *Target) bool {
	hasSLO := t.Attainment != nil || t.Objectives != nil
	if !hasSLO || t.Misses.Tasks > 0 || t.Verdict(target) != slo.TooSlow {
		return false
	}

	for _, result := range t.Objectives {
		if !result.Missed() {
			continue
		}
		if result.IsMean() || result.LimitsGaps() { // lost calls do not enter these
			return false
		}

		numExcused := excused.Calls
		if result.Metric == "ttft" && t.CutOff != nil { // those calls have met this limit
			numExcused -= t.CutOff.Calls
		}

		numOver := float64(result.MeanCost() * float64(result.Samples))
		if numOver-float64(numExcused) > result.Budget(result.Samples) {
			return false
		}
	}
	return target.Reaches(t.Deciding() + excused.Share)
}

// WarnOfCutOff returns a caution if the trial fails by its end. subject names the fleet or the load of the trial.
func (t *Trial) WarnOfCutOff(target *Target, subject string) (findings metrics.Findings) {
	if t.FailsByEnd(target) {
		findings.AddAtMost(metrics.Caution, notSteadyCode,
			"The run is too short for its longest requests, so %s may meet the SLO too. It misses only because of %s that had not ended in time. Let the run last longer.",
			subject, human.Counted(t.CutOff.Calls, "request"))
	}
	return findings
}
