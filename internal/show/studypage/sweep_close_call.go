package studypage

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// doubtLeads returns a sentence on a leader's leads over its close rivals, or "" if the answer has doubted them all
// already. Each pair is named by the settings in which the two differ, and then by those that they share. figureName is
// "" if the sentence follows the one that names the figure.
func (v *SweepView) doubtLeads(answer *sweepAnswer, figureName string, leader *ranking.Trial, rivals []*ranking.Trial) string {
	var leads []string
	for _, rival := range rivals {
		axes := v.axesBetween(leader, rival)
		name := func(t *ranking.Trial) string { return nameInList(placeOf(v.Sweep, axes, t.Record)) }

		lead := "of " + name(leader) + " over " + name(rival)
		if where := v.sharedPlace(leader, rival).Where(); where != "" {
			lead += " (both " + where + ")"
		}
		if !slices.Contains(answer.doubtedLeads, lead) {
			leads = append(leads, lead)
			answer.doubtedLeads = append(answer.doubtedLeads, lead)
		}
	}

	var clause string
	switch len(leads) {
	case 0:
		return ""
	case 1:
		clause = "the lead " + leads[0] + " is within the prediction error"
	default:
		clause = "the leads " + page.ListOf(leads) + " are within the prediction error"
	}

	if figureName != "" {
		clause = "in " + figureName + ", " + clause
	}
	return human.Sentence(clause)
}

// axesBetween returns the axes on which the setups of two trials differ.
func (v *SweepView) axesBetween(a, b *ranking.Trial) []string {
	return lists.Filter(withoutSeed(withoutLoad(v.Sweep)), func(axis string) bool { return a.Record[axis] != b.Record[axis] })
}

// sharedPlace returns the place of two trials on the axes that the sweep varies, but on which the two agree.
func (v *SweepView) sharedPlace(a, b *ranking.Trial) study.Place {
	isShared := func(axis string) bool { return a.Record[axis] == b.Record[axis] }
	return placeOf(v.Sweep, lists.Filter(withoutSeed(namingAxes(v.Sweep, v.records)), isShared), a.Record)
}

// doubtSpeed returns a sentence on the close leads of the fastest trial, or "". leader may be nil.
func (v *SweepView) doubtSpeed(answer *sweepAnswer, leader *ranking.Trial) string {
	if leader == nil {
		return ""
	}
	return v.doubtLeads(answer, "", leader, v.ranking.Speed.CloseRivals(leader))
}

// doubtJobCosts returns a sentence on the close leads of the chosen trial in the cost of a job, or "".
func (v *SweepView) doubtJobCosts(answer *sweepAnswer, figureName string) string {
	cheapest := v.ranking.Chosen()
	return v.doubtLeads(answer, figureName, cheapest, v.ranking.Choice.JobCosts.CloseRivals(cheapest))
}

// doubtKnees adds the close leads of the setup with the highest load.
func (v *SweepView) doubtKnees(answer *sweepAnswer) {
	answer.addDetails(v.doubtLeads(answer, "", v.ranking.Knees[0].Trial, v.ranking.CloseKnees()))
}

// doubtKneeCosts adds the close leads of the setup whose tokens cost least at its highest load.
func (v *SweepView) doubtKneeCosts(answer *sweepAnswer) {
	answer.addDetails(v.doubtLeads(answer, "cost", v.ranking.KneeCosts.Leader(), v.ranking.CloseKneeCosts()))
}

// doubtTradeoff adds the close leads of the curves that cost least at some speed.
func (v *SweepView) doubtTradeoff(answer *sweepAnswer, t *tradeoff) {
	figure := ranking.ThroughputPerGPU
	if t.hasPrices {
		figure = ranking.TokenCost
	}

	// One sentence is enough, since a closer look needs the plot anyway.
	for _, speed := range t.comparedSpeeds() {
		_, best := t.leaderAt(t.curves, speed)
		var others []*ranking.Trial
		for i := range t.curves {
			p := t.cheapestAt(&t.curves[i], speed)
			if p != nil && !t.isNear(p, best) && !v.leadsByAnyAmount(best.trial, p.trial) { // those that are near count as equal
				others = append(others, p.trial)
			}
		}
		if others == nil {
			continue
		}

		if rivals := ranking.CloseRivalsIn(figure, best.trial, others); rivals != nil {
			name := "cost at " + human.Short(speed) + " tokens/s per user"
			answer.addDetails(v.doubtLeads(answer, name, best.trial, rivals))
			return
		}
	}
}

// leadsByAnyAmount reports whether a trial has a higher load than a rival, and its setup passes every listed load. It may
// then take far more.
func (v *SweepView) leadsByAnyAmount(leader, rival *ranking.Trial) bool {
	passesAllLoads := page.All(seriesOf(v.Sweep, v.ranking.Trials, leader), (*ranking.Trial).Passes)
	return v.Sweep.HasVerdicts() && passesAllLoads && leader.Value(ranking.Load) > rival.Value(ranking.Load)
}

// doubtChoice adds the close leads of the winner, in each figure that has put another setup out. The last figure comes
// first, since it has put out the nearest rivals, and another adds only the rivals that differ on other axes.
func (v *SweepView) doubtChoice(answer *sweepAnswer) {
	choice := v.ranking.Choice
	if choice == nil || v.ranking.VariesSeed {
		return
	}

	var doubtedAxes []string
	isOnNewAxis := func(rival *ranking.Trial) bool {
		return slices.ContainsFunc(v.axesBetween(choice.Winner, rival), func(axis string) bool { return !slices.Contains(doubtedAxes, axis) })
	}
	for _, d := range slices.Backward(choice.Decisions) {
		rivals := lists.Filter(choice.CloseLosers(v.Sweep, d.Figure), isOnNewAxis)
		for _, rival := range rivals {
			doubtedAxes = append(doubtedAxes, v.axesBetween(choice.Winner, rival)...)
		}
		answer.addDetails(v.doubtLeads(answer, nameCriterion(v.Sweep, d.Figure), choice.Winner, rivals))
	}
}
