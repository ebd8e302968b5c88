package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
)

// targetAnswer says which systems meet their SLO. The answer has no headline if no system has an SLO. picksOne is set
// if all have the same SLO and there is one winner: the only system that meets it, or the clearly cheapest that does.
func (rep *Report) targetAnswer(systems []system) (answer page.Answer, picksOne bool) {
	withSLO := lists.Filter(systems, func(s system) bool { return s.runs[0].isJudged() })
	meetingSLO := lists.Filter(systems, func(s system) bool { return page.All(s.runs, (*run).meetsSLO) })
	if len(withSLO) == 0 {
		return answer, false
	}

	var targets, names []string
	for _, s := range withSLO {
		targets = page.AppendNew(targets, page.DescribeSLO(s.runs[0].Targets(), s.runs[0].target.Attain, "requests"))
	}
	for _, s := range meetingSLO {
		names = append(names, s.name)
	}

	var verdict string
	switch {
	case len(systems) == 1 && len(names) == 1:
		verdict = "The SLO is met in every run"
	case len(systems) == 1:
		verdict = "The SLO is missed in at least one run"
	case len(names) == 0:
		verdict = "No setup meets the SLO"
	case len(names) == 1 && len(withSLO) == len(systems):
		verdict = "Only " + names[0] + " meets the SLO"
	case len(names) == 1:
		verdict = names[0] + " meets the SLO"
	default:
		verdict = page.ListOf(names) + " meet the SLO"
	}

	cheapest := rep.describeCheapest(meetingSLO)
	if cheapest != "" {
		answer.Headline = verdict + ", and " + cheapest
	} else {
		answer.Headline = human.Join(": ", verdict, describeSLOFigures(withSLO, len(targets) == 1))
	}

	answer.Style = page.Good
	if len(names) == 0 {
		answer.Style = page.Bad
	}

	// The headline has stated an SLO that is a single objective, unless it names the costs instead.
	showsFigures := cheapest == "" && len(targets) == 1
	switch sla := withSLO[0].runs[0].Targets(); {
	case len(targets) > 1:
		answer.Reasons = []string{"The runs have different SLOs. Each must meet its own, without a growing queue."}
	case !showsFigures || !sla.OnlyObjectives() || len(worstObjectives(withSLO[0].runs)) > 1:
		answer.Reasons = []string{"The SLO is " + targets[0] + ", without a growing queue."}
	}
	if len(systems) <= maxCards {
		answer.Reasons = append(answer.Reasons, describeOtherMisses(withSLO, showsFigures)...)
	}

	allSameSLO := len(withSLO) == len(systems) && len(targets) == 1
	return answer, allSameSLO && (len(names) == 1 || cheapest != "")
}

// describeOtherMisses gives the causes of misses that the headline does not show. showsFigures says that it has those
// of [describeSLOFigures].
func describeOtherMisses(systems []system, showsFigures bool) (sentences []string) {
	for _, s := range systems {
		results := worstObjectives(s.runs)
		withOtherCause := slices.IndexFunc(s.runs, func(r *run) bool { return r.verdictReason() != "" })
		switch {
		case results.Missed() && !(showsFigures && isSameObjective(s.runs, systems)):
			tightest := results.Tightest()
			sentences = append(sentences, fmt.Sprintf("In %s, %v.", s.nameOfWorstRun(worstValueOf(tightest)), tightest))
		case withOtherCause >= 0:
			r := s.runs[withOtherCause]
			sentences = append(sentences, "In "+r.Name+", "+r.verdictReason()+".")
		}
	}
	return sentences
}

// worstValueOf returns a function that gives the worst value of an objective in some runs, or NaN.
func worstValueOf(o *metrics.ObjectiveResult) func([]*run) float64 {
	return func(group []*run) float64 {
		result := cmp.Or(worstObjectives(group).Find(*o), &metrics.ObjectiveResult{})
		return page.OrNaN(result.ValueMs)
	}
}

// decidingObjective returns the tightest objective of some systems. It returns nil if they have none, or if only their
// plain limits are missed.
func decidingObjective(systems []system) *metrics.ObjectiveResult {
	var all []*run
	for _, s := range systems {
		all = append(all, s.runs...)
	}

	results := worstObjectives(all)
	missesPlainLimits := func(r *run) bool { return r.attainment() < r.target.Attain }
	if !results.Missed() && slices.ContainsFunc(all, missesPlainLimits) {
		return nil
	}
	return results.Tightest()
}

// isSameObjective reports whether the tightest objective of some runs is the [decidingObjective] of all systems.
func isSameObjective(group []*run, systems []system) bool {
	tightest, deciding := worstObjectives(group).Tightest(), decidingObjective(systems)
	return tightest != nil && deciding != nil && tightest.Label() == deciding.Label()
}

// describeSLOFigures gives each system's value of the figure that decides its SLO, in its worst run. It returns "" if
// no figure applies to all.
func describeSLOFigures(systems []system, haveOneSLO bool) string {
	name := "attainment"
	limit := fmt.Sprintf(" (%.6g %% required)", 100*systems[0].runs[0].target.Attain)
	format := human.Attainment
	worstOf := func(group []*run) float64 {
		lowest := math.Inf(1)
		for _, r := range group {
			_, ofWeakestClass := r.weakestClass()
			if r.Targets().OwnTargets() == nil {
				ofWeakestClass = r.attainment()
			}
			lowest = min(lowest, ofWeakestClass)
		}
		return lowest
	}

	if !haveOneSLO {
		limit = ""
	} else if o := decidingObjective(systems); o != nil {
		name = o.Label()
		limit = " (limit " + human.Bound(o.LimitMs) + ")"
		format = human.Duration
		worstOf = worstValueOf(o)
	}

	var values []float64
	var perSystem []string
	for _, s := range systems {
		values = append(values, worstOf(s.runs))
		perSystem = append(perSystem, format(worstOf(s.runs))+" in "+s.nameOfWorstRun(worstOf))
	}

	switch {
	case slices.ContainsFunc(values, math.IsNaN):
		return ""
	case len(systems) == 1 && len(systems[0].runs) > 1:
		return name + " is " + format(values[0]) + " in the worst run" + limit
	case len(systems) > maxCards:
		return name + " is " + formatRange(format(slices.Min(values)), format(slices.Max(values))) + limit
	case slices.ContainsFunc(systems, func(s system) bool { return len(s.runs) > 1 }):
		return name + " is " + page.ListOf(perSystem) + ", the worst run of each setup" + limit
	}
	return name + " is " + page.ListOf(perSystem) + limit
}

// describeCheapest names the system whose hour or batch job costs clearly least, with its cost and the next lowest. It
// returns "" unless there are several, and all have a price, the same traffic and the same targets.
func (rep *Report) describeCheapest(systems []system) string {
	if len(systems) < 2 {
		return ""
	}

	costOfRun := func(r *run) float64 {
		if r.IsBatchJob() {
			return rep.usdOfRun(r)
		}
		return rep.usdPerGPUHour(r) * rep.meanGPUs(r)
	}
	cost := func(s system) float64 { return meanOf(s.runs, costOfRun) }

	first := systems[0].runs[0]
	comparable := func(s system) bool {
		return cost(s) > 0 && s.runs[0].Targets().String() == first.Targets().String()
	}
	sorted := slices.SortedStableFunc(slices.Values(systems), func(a, b system) int {
		return cmp.Compare(cost(a), cost(b))
	})
	if !sameTraffic(systems) || !page.All(systems, comparable) || cost(sorted[0]) > 0.995*cost(sorted[1]) {
		return ""
	}

	basis := " an hour"
	if first.IsBatchJob() {
		basis = " for the job"
	}
	text := sorted[0].nameForMean(costOfRun) + " costs least: " + page.Dollars(cost(sorted[0])) + basis +
		", against " + page.Dollars(cost(sorted[1])) + " for " + sorted[1].nameForMean(costOfRun)

	if isCloseCost(sorted[0].runs[0], sorted[1].runs[0], cost(sorted[1])/cost(sorted[0])) {
		text += withinPredictionError
	}
	return text
}

// isCloseCost reports whether the ratio between the costs of two simulations is within the prediction error. The price
// of a fixed fleet's hour is no prediction.
func isCloseCost(a, b *run, ratio float64) bool {
	isPredicted := a.IsBatchJob() || a.wasResized() || b.wasResized()
	if a.IsLive() || b.IsLive() || !isPredicted {
		return false
	}

	changesKey := func(key string) bool { return a.Setting(key).Raw != b.Setting(key).Raw }
	return compare.ModelErrorBetween(a.Deployments(), b.Deployments(), changesKey).Covers(compare.PredictedLead(ratio))
}
