package studypage

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// RowToRepeat returns the row for the configuration in a sweep's folder, and words for it and for the reason of its
// choice. If the seed varies, the row has the first. It is nil if no trial passes.
func (v *SweepView) RowToRepeat() (row *study.Row, name string) {
	s, choice := v.Sweep, v.ranking.Choice
	if choice == nil {
		return nil, ""
	}

	row = &s.Rows.Rows[choice.Trial.Index]
	if v.ranking.VariesSeed {
		row = withFirstSeed(s, row)
	}
	return row, v.nameChoice(withoutSeed(s.Axes))
}

// withFirstSeed returns the row that differs from another only in having the sweep's first seed. A search for the
// highest load may not have run it, and the result then has only the settings.
func withFirstSeed(s *study.Sweep, row *study.Row) *study.Row {
	isSeed := func(setting study.Member) bool { return setting.Key == study.SeedAxis }
	firstSettings := s.Rows.Rows[0].Settings
	settings := slices.Clone(row.Settings)
	seedIndex, firstSeedIndex := slices.IndexFunc(settings, isSeed), slices.IndexFunc(firstSettings, isSeed)
	if seedIndex < 0 || firstSeedIndex < 0 { // the axis names variants
		return row
	}
	settings[seedIndex] = firstSettings[firstSeedIndex]

	// The last such row is the longer run, if there is one.
	for i, other := range slices.Backward(s.Rows.Rows) {
		if reflect.DeepEqual(other.Settings, settings) {
			return &s.Rows.Rows[i]
		}
	}
	return &study.Row{Settings: settings, Trial: &study.Trial{}}
}

// nameChoice names the chosen trial on some axes, with the reason: "TP1 (chosen by throughput per GPU)". It returns ""
// if no trial passes.
func (v *SweepView) nameChoice(axes []string) string {
	s, choice := v.Sweep, v.ranking.Choice
	if choice == nil {
		return ""
	}

	var criteria []string
	for i, d := range choice.Decisions {
		criterion := nameCriterion(s, d.Figure)
		if d.Margin > 0 && (i < len(choice.Decisions)-1 || choice.IsTied) { // the winner may not lead in this figure
			criterion += fmt.Sprintf(" within %.0f %%", 100*d.Margin)
		}
		criteria = append(criteria, criterion)
	}
	if choice.MovedToPeak {
		isLoad := func(name string) bool { return name == nameCriterion(s, ranking.Load) }
		criteria = append(slices.DeleteFunc(criteria, isLoad), "peak throughput")
	}

	var reasons []string
	if len(criteria) > 0 {
		reasons = append(reasons, "chosen by "+strings.Join(criteria, ", then "))
	}
	if choice.FailsWithSomeSeed {
		reasons = append(reasons, "passes only with some seeds")
	}
	return cmp.Or(placeOf(s, axes, choice.Trial.Record).Name(), "this setup") + inParentheses(strings.Join(reasons, "; "))
}

func nameCriterion(s *study.Sweep, figure ranking.Figure) string {
	switch {
	case figure == ranking.Load && s.HasSLO():
		return "highest passing load"
	case figure == ranking.Load:
		return "highest sustainable load"
	case figure == ranking.Work:
		return "completed work"
	case figure == ranking.TokenCost:
		return "cost per token"
	case figure == ranking.UsedBudget && s.Target.SLA.HasObjectives():
		return "margin to the SLO"
	case figure == ranking.UsedBudget:
		return "attainment"
	}
	return figureOf(s, figure).name
}

// describeChoice says which trial is chosen, and by what. leader is the trial that the answer has put first so far, or
// nil. If that is another trial, the chosen one is always named. Otherwise the result is "" if it would say nothing new.
func (v *SweepView) describeChoice(leader *ranking.Trial) string {
	chosen, choice := v.ranking.Chosen(), v.ranking.Choice
	switch {
	case chosen == nil, v.ranking.VariesSeed:
		return ""
	case choice.IsDecidedBy(ranking.Work): // no other sentence says so
	case chosen.IsAtSamePoint(leader):
		return v.describeLoss()
	case leader == nil && (len(choice.Rivals) == 1 || !v.hasVisibleLead()):
		return v.describeLoss()
	}

	text := human.Join(" ", v.describeWinner(), v.describeLoss())
	if choice.MovedToPeak {
		s := v.Sweep
		text += fmt.Sprintf(" %s, %s has the highest throughput (%s).",
			human.Join(" ", "Of the loads that pass", v.placeOfSetup(chosen).Where()),
			placeOf(s, []string{s.LoadAxis()}, chosen.Record).Name(), throughputFigure.valueIn(chosen))
	}
	return text
}

// decisionsAtLoad returns the decisions among the setups at the winner's load.
func (v *SweepView) decisionsAtLoad() []ranking.Decision {
	return lists.Filter(v.ranking.Choice.Decisions, func(d ranking.Decision) bool { return d.Figure != ranking.Load })
}

// hasVisibleLead is false if the winner has tied, or has won by a figure that reads the same in a runner-up.
func (v *SweepView) hasVisibleLead() bool {
	choice, decisions := v.ranking.Choice, v.decisionsAtLoad()
	if choice.IsTied || len(decisions) == 0 {
		return false
	}

	last := decisions[len(decisions)-1].Figure
	if last.Column(v.Sweep) == "" {
		return true
	}
	figure := figureOf(v.Sweep, last)
	return page.All(choice.RunnersUp, func(rival *ranking.Trial) bool {
		return figure.valueIn(rival) != figure.valueIn(choice.Winner)
	})
}

// describeWinner says by what the winner beats the other setups at its load. The decisions before the last one become
// the group in which it leads: "Of the setups with the fewest GPUs (1), the mean TTFT is lowest on h100 (50.0 ms)."
func (v *SweepView) describeWinner() string {
	s, choice := v.Sweep, v.ranking.Choice
	winner, decisions := choice.Winner, v.decisionsAtLoad()
	switch byAgentX := v.ranking.AgentX.Figure; {
	case choice.IsDecidedBy(byAgentX): // at any load
		figure := figureOf(s, byAgentX)
		return fmt.Sprintf("Of the runs that pass, the %s is highest %s (%s).",
			figure.name, v.placeOfTrial(winner).Where(), figure.valueIn(winner))
	case len(choice.Rivals) == 1:
		return v.describeOnlyRival()
	}

	numInGroup := len(decisions)
	if !choice.IsTied {
		numInGroup--
	}
	var conditions []string
	for _, d := range decisions[:numInGroup] {
		conditions = append(conditions, v.describeCondition(d))
	}

	// The sentence names the trials among which it chooses, unless these are all.
	atLoad, group := "", ""
	if varies(v.records, s.LoadAxis()) {
		atLoad = placeOf(s, []string{s.LoadAxis()}, winner.Record).Where()
	}
	leader := v.ranking.Speed.Leader()
	isBelowLeader := leader != nil && leader.Value(ranking.Load) > winner.Value(ranking.Load)
	if !s.HasVerdicts() && isBelowLeader && !choice.ForgoesHigherLoad() {
		atLoad += ", the highest load that passes"
	}
	if len(choice.Rivals) < len(atLoadOf(v.ranking.Trials, winner)) && !s.IsSearched() {
		group = "of the " + v.nameRivals()
	}
	if len(conditions) > 0 {
		group = cmp.Or(group, "of the setups") + " with " + page.ListOf(conditions)
	}

	lead := "no setup does better than " + v.placeOfSetup(winner).Name()
	if !choice.IsTied {
		lead = v.describeLead(decisions[numInGroup].Figure, group != "")
	}
	return human.Sentence(human.Join(", ", atLoad, group, lead, v.describeCheaperJob()))
}

// describeOnlyRival names a winner beside which no setup passes at its load.
func (v *SweepView) describeOnlyRival() string {
	s, winner := v.Sweep, v.ranking.Choice.Winner
	result := quoteResult(s, winner)
	if !s.HasSLO() {
		result = inParentheses(figureOf(s, v.ranking.Speed.Figure).quote(winner))
	}

	if !varies(v.records, s.LoadAxis()) {
		return "The only setup that passes is " + v.placeOfTrial(winner).Name() + result + "."
	}

	opening := "The highest load that passes is"
	if v.ranking.Choice.ForgoesHigherLoad() {
		opening = "The choice is"
	}
	load := placeOf(s, []string{s.LoadAxis()}, winner.Record).Name()
	return human.Join(" ", opening, load, v.placeOfSetup(winner).Where()) + result + "."
}

// nameRivals words the setups that took part in the choice.
func (v *SweepView) nameRivals() string {
	failing := lists.Filter(v.ranking.Choice.Rivals, func(t *ranking.Trial) bool { return !t.Passes() })
	switch {
	case len(failing) == 0:
		return "setups that pass"
	case page.All(failing, (*ranking.Trial).ServedInFull):
		return "setups that pass or queue no longer than one that does"
	}
	return "setups that pass or nearly do"
}

// placeOfSetup returns the place of a trial on the axes that vary, other than the load.
func (v *SweepView) placeOfSetup(trial *ranking.Trial) study.Place {
	s := v.Sweep
	axes := lists.Filter(withoutLoad(s), func(axis string) bool { return varies(v.records, axis) })
	return placeOf(s, axes, trial.Record)
}

// describeCondition words what a decision asks of the setups that it keeps. It follows "with".
func (v *SweepView) describeCondition(d ranking.Decision) string {
	s := v.Sweep
	switch {
	case d.Figure == ranking.Work && v.keepsOnlyFullWork():
		return "every request served in full"
	case d.Figure == ranking.Work:
		return "the most tokens served, or nearly"
	case d.Figure == ranking.UsedBudget && s.Target.SLA.HasObjectives():
		return "a margin to the SLO near the largest"
	case d.Figure == ranking.UsedBudget:
		return "an attainment near the highest"
	case d.Margin > 0:
		article := "a"
		if d.Figure == ranking.Throughput {
			article = "an"
		}
		return fmt.Sprintf("%s %s within %.0f %% of the %s", article, nameCriterion(s, d.Figure), 100*d.Margin, superlativeOf(d.Figure))
	}

	figure := figureOf(s, d.Figure)
	value := inParentheses(figure.valueIn(v.ranking.Choice.Winner))
	switch d.Figure {
	case ranking.GPUs:
		return "the fewest GPUs" + value
	case ranking.JobCost:
		return "the lowest cost for the whole job" + value
	}
	return "the " + superlativeOf(d.Figure) + " " + figure.name + value
}

// keepsOnlyFullWork reports whether all rivals that lost work were put out for that.
func (v *SweepView) keepsOnlyFullWork() bool {
	return page.All(v.ranking.Choice.Rivals, func(t *ranking.Trial) bool { return t.ServedInFull() || t.Value(ranking.Work) == 0 })
}

// LostAmount says which part of the tokens is lost, such as "12.2 %" or "some".
func LostAmount(loss *ranking.Loss) string {
	const minShownShare = 0.001
	switch {
	case loss.Share >= minShownShare:
		return human.Percent(loss.Share)
	case loss.Share > 0:
		return "under " + human.Percent(minShownShare)
	}
	return "some"
}

// describeLoss returns a sentence on [ranking.Choice].Loss, or "".
func (v *SweepView) describeLoss() string {
	loss := v.ranking.Choice.Loss
	if loss == nil {
		return ""
	}

	losesTokens := "loses " + LostAmount(loss) + " of the tokens that " + nameInList(v.placeOfSetup(loss.Rival)) + " serves."

	switch place := v.placeOfSetup(loss.Trial); {
	case loss.Trial == v.ranking.Choice.Winner:
		return "The choice, " + nameInList(place) + ", " + losesTokens
	case v.ranking.Choice.ForgoesHigherLoad():
		return "A higher load passes " + place.Where() + ", but that setup " + losesTokens
	}

	cost, better := figureOf(v.Sweep, loss.Cost), "lower"
	if loss.Cost.HigherIsBetter() {
		better = "higher"
	}
	return fmt.Sprintf("The %s is %s %s (%s against %s), but that setup %s",
		cost.name, better, v.placeOfSetup(loss.Trial).Where(), cost.valueIn(loss.Trial), cost.valueIn(loss.Rival), losesTokens)
}

func superlativeOf(figure ranking.Figure) string {
	if figure.HigherIsBetter() {
		return "highest"
	}
	return "lowest"
}

// describeLead returns a clause on the figure by which the winner is alone in the lead. followsGroup says that the
// sentence has already spoken of setups.
func (v *SweepView) describeLead(by ranking.Figure, followsGroup bool) string {
	s, winner := v.Sweep, v.ranking.Choice.Winner
	place, noun := v.placeOfSetup(winner), "setup"
	if followsGroup {
		noun = "one"
	}

	switch {
	case by == ranking.Work && winner.ServedInFull():
		return "only " + nameInList(place) + " serves every request in full"
	case by == ranking.Work:
		return "the most tokens are served " + place.Where()
	case by == ranking.GPUs:
		gpus := winner.Value(by)
		return "the smallest " + noun + " is " + place.Name() + inParentheses(human.Short(gpus)+page.Plural(gpus, " GPU"))
	case by == ranking.HourlyCost, by == ranking.JobCost:
		return "the " + noun + " with " + v.describeCondition(ranking.Decision{Figure: by}) + " is " + place.Name()
	case by == ranking.UsedBudget && s.Target.SLA.HasObjectives():
		return "the margin to the SLO is largest " + place.Where()
	case by == ranking.UsedBudget:
		return "the attainment is highest " + place.Where() + inParentheses(human.Attainment(winner.Number("attainment")))
	}

	figure := figureOf(s, by)
	return fmt.Sprintf("the %s is %s %s (%s)", figure.name, superlativeOf(by), place.Where(), figure.valueIn(winner))
}

// describeCheaperJob returns a clause on the rival that completes a job for less than the winner, or "".
func (v *SweepView) describeCheaperJob() string {
	s, choice := v.Sweep, v.ranking.Choice
	cheapest := choice.JobCosts.Leader()
	if cheapest == nil || !hasJobCosts(s, v.records) || s.VariesTraffic() {
		return ""
	}

	cost := jobCostFigure.valueIn(cheapest)
	if cheapest.Value(ranking.JobCost) > choice.Winner.Value(ranking.JobCost) || cost == jobCostFigure.valueIn(choice.Winner) {
		return ""
	}
	return "but the whole job costs least " + v.placeOfTrial(cheapest).Where() + inParentheses(cost)
}
