package studypage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// setupsAnswer compares trials that form no series of loads.
func setupsAnswer(s *study.Sweep, records []study.Record) (answer sweepAnswer) {
	started := lists.Filter(records, hasStarted)
	passing := lists.Filter(started, meetsSLO)

	switch {
	case len(started) == 0:
		return sweepAnswer{headline: noStartAnswer}
	case len(passing) == 0 && (hasSLO(s) || (hasVerdicts(s) && varies(records, loadAxisOf(s)))):
		answer.headline = describeClosest(s, records)
	case hasSLO(s):
		answer.headline = describePassing(s, records, passing)
	default:
		answer = spreadAnswer(s, started)
	}

	if costs := describeJobCosts(s, records); costs != "" {
		answer = sweepAnswer{headline: costs, details: slices.Insert(answer.details, 0, answer.headline+".")}
	} else {
		answer.addDetails(describeChoice(s, records))
	}

	if variesSeed(records) && len(passing) > 0 {
		answer.addDetails("The seed varies, so the differences are partly chance.")
		if best, _ := bestTrial(s, records); best == nil {
			answer.addDetails("No setup " + wordsForTarget(s).meets + " with every seed.")
		}
	}
	if numOpen := len(lists.Filter(records, lacksVerdict)); hasSLO(s) && numOpen > 0 {
		answer.addDetails("There is no verdict on " + human.Counted(numOpen, trialNoun(s, records)) + ".")
	}
	return answer
}

// lacksVerdict is false for a refused trial, which cannot meet any target.
func lacksVerdict(r study.Record) bool {
	return r["status"] != string(study.Refused) && (r["meets"] == "" || !hasRun(r))
}

// trialNoun is "setup" if each trial has another, and else "run".
func trialNoun(s *study.Sweep, records []study.Record) string {
	if variesSeed(records) || varies(records, loadAxisOf(s)) {
		return "run"
	}
	return "setup"
}

// namingAxes returns the axes that tell trials apart, or all if none does.
func namingAxes(s *study.Sweep, records []study.Record) []string {
	if axes := lists.Filter(s.Axes, func(axis string) bool { return varies(records, axis) }); len(axes) > 0 {
		return axes
	}
	return s.Axes
}

// describePassing names the trials that meet the SLO, each with the figure that is nearest to its limit. Of many, it
// gives the range of that figure.
func describePassing(s *study.Sweep, records, passing []study.Record) string {
	const maxListed = 3
	axes := namingAxes(s, records)
	if len(records) == 1 {
		return human.Join(" ", "The SLO is met", placeOf(s, axes, passing[0]).Where()) + quoteResult(s, passing[0])
	}

	noun := trialNoun(s, records)
	text := fmt.Sprintf("%s of %s meet the SLO", human.Count(float64(len(passing))), human.Counted(len(records), noun))
	switch len(passing) {
	case 1:
		return fmt.Sprintf("1 of %s meets the SLO: %s%s",
			human.Counted(len(records), noun), placeOf(s, axes, passing[0]).Name(), quoteResult(s, passing[0]))
	case len(records):
		text = human.Capitalize(allOf(len(records), noun)) + " meet the SLO"
	}

	tightestTrial := slices.MaxFunc(passing, func(a, b study.Record) int {
		return cmp.Compare(tightestFigure(s, a).shareOfLimit(a), tightestFigure(s, b).shareOfLimit(b))
	})
	figure := tightestFigure(s, tightestTrial)
	if !page.All(passing, figure.isKnownIn) {
		figure = attainmentFigure(s, tightestTrial)
	}
	if len(passing) > maxListed || variesSeed(records) {
		return text + ", and their " + figure.name + " is " + valueRange(figure, passing)
	}

	names := []string{nameInList(placeOf(s, axes, passing[0])) + inParentheses(figure.quote(passing[0]))}
	for _, r := range passing[1:] {
		names = append(names, nameInList(placeOf(s, axes, r))+inParentheses(figure.valueIn(r)))
	}
	return text + ": " + page.ListOf(names)
}

// valueRange formats the lowest and the highest value of a figure, or only one if they read the same.
func valueRange(figure trialFigure, records []study.Record) string {
	low := figure.valueIn(slices.MinFunc(records, byColumn(figure.key)))
	high := figure.valueIn(slices.MaxFunc(records, byColumn(figure.key)))
	if low == high {
		return low
	}
	return low + " to " + high
}

// describeClosest says that no trial passes, and by which figure the closest one misses.
func describeClosest(s *study.Sweep, records []study.Record) string {
	axes := namingAxes(s, records)
	started := lists.Filter(records, hasStarted)
	missing := slices.DeleteFunc(slices.Clone(started), lacksVerdict)
	if len(missing) == 0 {
		first := started[0]
		return human.Join(" ", "The SLO cannot be judged", placeOf(s, axes, first).Where()) + quoteResult(s, first)
	}

	closest := slices.MinFunc(missing, func(a, b study.Record) int {
		return cmp.Or(
			cmp.Compare(b.Result().Rank(s.Target.Attain), a.Result().Rank(s.Target.Attain)),
			cmp.Compare(tightestFigure(s, a).shareOfLimit(a), tightestFigure(s, b).shareOfLimit(b)),
			compareResults(s, a, b),
		)
	})
	place, miss := placeOf(s, axes, closest), describeMiss(s, closest)
	if len(records) == 1 {
		return human.Join(": ", human.Join(" ", "The SLO is missed", place.Where()), miss)
	}

	subject := "No " + trialNoun(s, records)
	if slices.ContainsFunc(records, lacksVerdict) {
		subject += " with a verdict"
	}
	return human.Join(", where ", subject+" "+wordsForTarget(s).meets+": the closest is "+place.Name(), miss)
}

// rankedFigure returns the figure by which setups compare without an SLO: the end of a job, the throughput of a fixed
// number of clients, or else the mean TTFT.
func rankedFigure(s *study.Sweep) trialFigure {
	switch {
	case s.Job:
		return jobEndFigure
	case !hasVerdicts(s):
		return throughputFigure
	}
	return meanTTFTFigure
}

// extremesOf returns the best and the worst trial by a figure. records must not be empty.
func extremesOf(figure trialFigure, records []study.Record) (best, worst study.Record) {
	lowest, highest := slices.MinFunc(records, byColumn(figure.key)), slices.MaxFunc(records, byColumn(figure.key))
	if figure.key == throughputFigure.key {
		return highest, lowest
	}
	return lowest, highest
}

// spreadAnswer compares the trials of a sweep without an SLO.
func spreadAnswer(s *study.Sweep, started []study.Record) sweepAnswer {
	answer := sweepAnswer{headline: describeSpread(s, withFullWork(started))}
	answer.addDetails(describeLeftOut(s, started))
	return answer
}

// withFullWork leaves out the trials that lost requests or cut outputs short, unless all did. They had less work, and
// so win no ranking.
func withFullWork(started []study.Record) []study.Record {
	didFullWork := func(r study.Record) bool {
		failsByClipping := r["meets"] == "false" && r[clippedColumn] != ""
		return !failsByLosses(r) && !failsByClipping
	}

	if complete := lists.Filter(started, didFullWork); complete != nil {
		return complete
	}
	return started
}

// describeLeftOut counts the trials that [withFullWork] leaves out, or returns "".
func describeLeftOut(s *study.Sweep, started []study.Record) string {
	numLeftOut := len(started) - len(withFullWork(started))
	if numLeftOut == 0 {
		return ""
	}
	return "That leaves out " + human.Counted(numLeftOut, trialNoun(s, started)) + " that did not serve every request in full."
}

// describeSpread names the best and the worst trial of a sweep without an SLO.
func describeSpread(s *study.Sweep, started []study.Record) string {
	figure := rankedFigure(s)
	measured := lists.Filter(started, figure.isKnownIn)
	if len(measured) == 0 {
		return "No run completed a request"
	}

	best, worst := extremesOf(figure, measured)
	axes := namingAxes(s, started)
	describe := func(r study.Record) string {
		return placeOf(s, axes, r).Where() + inParentheses(figure.valueIn(r), describeFailure(s, r))
	}

	opening := figure.subject() + " is "
	if s.Job {
		opening = "The job takes "
	}

	switch {
	case len(measured) == 1:
		return human.Join(" ", opening+figure.valueIn(best), placeOf(s, axes, best).Where()) + inParentheses(describeFailure(s, best))
	case figure.valueIn(best) == figure.valueIn(worst):
		return opening + figure.valueIn(best) + " in " + allOf(len(measured), trialNoun(s, measured))
	case variesSeed(measured):
		return opening + valueRange(figure, measured) + " in these " + human.Counted(len(measured), "run")
	case s.Job:
		return "The job ends first " + describe(best) + " and last " + describe(worst)
	case figure.key == throughputFigure.key:
		return opening + "highest " + describe(best) + " and lowest " + describe(worst)
	}
	return opening + "lowest " + describe(best) + " and highest " + describe(worst)
}

// rivalsOfBest returns the best trial, and all that pass at its load. Both are nil if the seed varies.
func rivalsOfBest(s *study.Sweep, records []study.Record) (best study.Record, rivals []study.Record) {
	best, _ = bestTrial(s, records)
	if best == nil || variesSeed(records) {
		return nil, nil
	}

	// A search has a short and a longer run of one setup. The best stands for both.
	names := map[string]bool{recordName(s.Axes, best): true}
	rivals = []study.Record{best}
	for _, r := range slices.Backward(atLoadOf(s, withoutSuperseded(s, lists.Filter(records, meetsSLO)), best)) {
		if name := recordName(s.Axes, r); !names[name] {
			names[name] = true
			rivals = append(rivals, r)
		}
	}
	return best, rivals
}

// describeJobCosts compares the total costs of a job, if they rank several passing setups. Otherwise it returns "".
func describeJobCosts(s *study.Sweep, records []study.Record) string {
	best, rivals := rivalsOfBest(s, records)
	if len(rivals) < 2 || costColumn(s, records, rivals) != summarykey.USD || varies(records, loadAxisOf(s)) {
		return ""
	}

	axes := namingAxes(s, records)
	worst := slices.MaxFunc(rivals, byColumn(summarykey.USD))
	opening := "The whole job costs "
	if len(rivals) < len(records) {
		opening = "Among the setups that pass, the whole job costs "
	}

	if jobCostFigure.valueIn(best) == jobCostFigure.valueIn(worst) {
		return opening + jobCostFigure.valueIn(best) + " in each setup"
	}
	return fmt.Sprintf("%sleast %s (%s) and most %s (%s)", opening,
		placeOf(s, axes, best).Where(), jobCostFigure.valueIn(best),
		placeOf(s, axes, worst).Where(), jobCostFigure.valueIn(worst))
}

// describeChoice says by what the best trial wins over the others that pass at its load. It returns "" if it has no
// rival, or if the headline of a sweep without an SLO has named it already.
func describeChoice(s *study.Sweep, records []study.Record) string {
	best, rivals := rivalsOfBest(s, records)
	if len(rivals) < 2 {
		return ""
	}
	if leader, _ := extremesOf(rankedFigure(s), rivals); !hasSLO(s) && len(s.Knees) == 0 && maps.Equal(leader, best) {
		return ""
	}

	costKey := costColumn(s, records, rivals)
	equallyCheap := lists.Filter(rivals, func(r study.Record) bool { return r[costKey] == best[costKey] })
	cost := describeLowestCost(costKey, best)
	place := placeOf(s, lists.Filter(namingAxes(s, records), func(axis string) bool { return axis != loadAxisOf(s) }), best)

	// The sentence names the trials among which it chooses, unless these are all.
	atLoad, ofPassing := "", ""
	if varies(records, loadAxisOf(s)) {
		atLoad = placeOf(s, []string{loadAxisOf(s)}, best).Where()
	}
	if len(rivals) < len(atLoadOf(s, records, best)) && !isSearched(s) {
		ofPassing = "of the setups that pass"
	}

	lead := describeLead(s, best, equallyCheap, place)
	switch {
	case len(equallyCheap) == 1 && ofPassing != "":
		lead = describeCheapestSetup("one", costKey, best, place)
	case len(equallyCheap) == 1:
		lead = describeCheapestSetup("setup", costKey, best, place)
	case lead == "":
		return ""
	case len(equallyCheap) < len(rivals):
		ofPassing = cmp.Or(ofPassing, "of the setups") + " with " + cost
	}
	return human.Sentence(human.Join(", ", atLoad, ofPassing, lead, describeCheaperJob(s, records, best, rivals)))
}

// describeCheaperJob returns a clause on the rival that completes a job for less than the best trial, or "".
func describeCheaperJob(s *study.Sweep, records []study.Record, best study.Record, rivals []study.Record) string {
	if !hasJobCosts(s, records) || variesTraffic(s) || !page.All(rivals, jobCostFigure.isKnownIn) {
		return ""
	}

	cheapest := slices.MinFunc(rivals, byColumn(jobCostFigure.key))
	if jobCostFigure.valueIn(cheapest) == jobCostFigure.valueIn(best) {
		return ""
	}
	where := placeOf(s, namingAxes(s, records), cheapest).Where()
	return "but the whole job costs least " + where + inParentheses(jobCostFigure.valueIn(cheapest))
}

// describeCheapestSetup names the only setup that has the lowest cost, which is a price or else a number of GPUs.
func describeCheapestSetup(noun, costKey string, r study.Record, place study.Place) string {
	if costKey == summarykey.USD || costKey == hourlyCostColumn {
		return "the " + noun + " with " + describeLowestCost(costKey, r) + " is " + place.Name()
	}

	gpus := r.Number(costKey)
	return "the smallest " + noun + " is " + place.Name() + inParentheses(human.Short(gpus)+page.Plural(gpus, " GPU"))
}

// describeLowestCost words the lowest cost with its basis.
func describeLowestCost(costKey string, r study.Record) string {
	switch costKey {
	case summarykey.USD:
		return "the lowest cost for the whole job" + inParentheses(jobCostFigure.valueIn(r))
	case hourlyCostColumn:
		return "the lowest cost per hour" + inParentheses(page.Dollars(r.Number(costKey)))
	}
	return "the fewest GPUs" + inParentheses(human.Short(r.Number(costKey)))
}

// describeLead says in which result the best trial beats all others of the same cost, or returns "" if it ties.
func describeLead(s *study.Sweep, best study.Record, equallyCheap []study.Record, place study.Place) string {
	others := equallyCheap[1:] // the best is the first
	hasHighestScore := page.All(others, func(r study.Record) bool { return recordScore(r) < recordScore(best) })
	time := tieBreakFigure(s)
	isFastest := page.All(others, func(r study.Record) bool {
		return best.Number(time.key) < r.Number(time.key) && time.valueIn(best) != time.valueIn(r)
	})

	switch {
	case hasHighestScore && s.Target.SLA.HasObjectives():
		return "the margin to the SLO is largest " + place.Where()
	case hasHighestScore:
		return "the attainment is highest " + place.Where() + inParentheses(human.Attainment(best.Number("attainment")))
	case isFastest:
		return "the " + time.name + " is lowest " + place.Where() + inParentheses(time.valueIn(best))
	}
	return ""
}
