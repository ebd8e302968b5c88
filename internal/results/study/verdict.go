package study

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/metrics"
)

// ApplyVerdict weighs the findings of a recommendation, and makes the best fleet the closest one if a
// void says that it is no answer. Such a fleet gets no margin, purchase or edit.
//
// A search calls it once its winner is confirmed, and a reader calls it on a stored result, which an
// older version may have written. A second call changes nothing.
func (r *Recommendation) ApplyVerdict() {
	var capped metrics.Findings
	for _, f := range r.Findings {
		capped.Join(f.AtMost(r.maxWeight(slo.FactsOfFindings(f))))
	}
	r.Findings = capped

	if r.Best == nil {
		return
	}
	if r.Findings.Of(metrics.Void) == nil {
		r.useSteadyPrices()
		return
	}

	closest := *r.Best
	closest.Meets = false
	voided := Recommendation{
		Schema:       r.Schema,
		Version:      r.Version,
		Target:       r.Target,
		Trace:        r.Trace,
		NotRead:      r.NotRead,
		Closest:      &closest,
		Baseline:     r.Baseline,
		Confirmation: r.Confirmation,
		Comparisons:  []Comparison{},
		CheaperIf:    []Saving{},
		Loads:        []Load{},
		Alternatives: []Alternative{},
		Sensitivity:  Sensitivity{Factor: r.Sensitivity.Factor},
		DependsOn:    r.DependsOn,
		Frontier:     r.Frontier,
		Search:       r.Search,
		Findings:     r.Findings,
	}
	voided.Search.Proven = false
	if r.Refuted() && r.CheaperIf != nil { // a lever can make a fleet hold, but cannot build up a load
		voided.CheaperIf = r.CheaperIf
	}
	*r = voided
}

// Refuted reports whether the winner has failed on the traffic repeated, and no other fleet holds.
func (r *Recommendation) Refuted() bool { return r.Confirmation != nil && !r.Confirmation.Holds }

// maxWeight returns the highest weight that a finding can have in this recommendation, given the facts that it states.
func (r *Recommendation) maxWeight(facts slo.Facts) metrics.Weight {
	switch {
	case facts.NoStart && r.Baseline != nil: // the search itself tries no such fleet
		return metrics.Caution
	case !facts.Unreached || r.Best == nil:
		return metrics.Void
	case r.Best.Load == nil || r.Best.Load.Reached: // so it concerns a higher load, such as the margin's
		return metrics.Caution
	case r.Confirmation != nil && r.Confirmation.LoadReached:
		return metrics.Note
	}
	return metrics.Void
}

// useSteadyPrices gives the best fleet the prices of a token while the traffic goes on, if those are
// clearly lower. On a short trace the fleet is nearly idle while its last calls end.
func (r *Recommendation) useSteadyPrices() {
	const maxPriceRatio = 0.97
	c := r.Confirmation
	hasPrices := c != nil && c.USDPerMillion != nil && r.Best.USDPerMillion != nil
	if hasPrices && *c.USDPerMillion < maxPriceRatio**r.Best.USDPerMillion {
		r.Best.USDPerMillion = c.USDPerMillion
		r.Best.USDPerMillionTokens = c.USDPerMillionTokens
	}
}

// WarnOfMixedCalibrations warns if some pools that are shown together have the calibrations of several engines.
func WarnOfMixedCalibrations(pools []metrics.Deployment) (findings metrics.Findings) {
	first := ""
	for _, d := range pools {
		first = cmp.Or(first, d.CalibratedAs)
		if d.CalibratedAs != "" && d.CalibratedAs != first {
			findings.Add("calibration",
				"Each engine's times are calibrated on other measurements, which may decide between them: "+
					"compare their schedulers alone with --set latency.calibration=off, and the real engines with reprise replay --against.")
		}
	}
	return findings
}
