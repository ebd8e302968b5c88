package studypage

import (
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// isCloseLead reports whether the ratio of a predicted figure between two fleets is within the prediction error.
func isCloseLead(a, b *study.Fleet, ratio float64) bool {
	system := func(f *study.Fleet) ranking.System { return ranking.System{Pools: f.Deployments, Settings: f.Settings} }
	return ranking.ModelErrorBetween(system(a), system(b)).Covers(compare.PredictedLead(ratio))
}

// doubtMaxLoad returns a sentence on the nearest fleet over which the best one leads in its highest load by less than
// the prediction error, or "".
func doubtMaxLoad(r *study.Recommendation) string {
	if r.Best == nil || r.MaxLoad == nil || isLowerBound(r) {
		return ""
	}

	var nearest *study.Comparison
	for i, c := range r.Comparisons {
		isClose := c.MaxLoad != nil && c.AtMaxLoad != nil && isCloseLead(r.Best, c.AtMaxLoad, *r.MaxLoad / *c.MaxLoad)
		if isClose && (nearest == nil || *c.MaxLoad > *nearest.MaxLoad) {
			nearest = &r.Comparisons[i]
		}
	}

	if nearest == nil {
		return ""
	}
	return "The lead over " + fleetSize(nearest.AtMaxLoad) + " (up to " + maximizedUnit(r).format(*nearest.MaxLoad) +
		") is within the prediction error."
}
