package studypage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/results/warming"
	"github.com/reprise-sim/reprise/internal/text/human"
)

const noStartAnswer = "There is no answer, because the servers " + study.WouldNotStart

// sweepAnswer is what a sweep opens with, on a screen, in Markdown and on a page.
type sweepAnswer struct {
	warning  string   // a sentence that voids the headline, and so precedes it
	headline string   // the answer with its figure, without a full stop
	details  []string // further sentences
	warming  []string // paragraphs on the setups that were still warming up
}

// String returns the first paragraph.
func (a *sweepAnswer) String() string {
	return human.Join(" ", a.warning, a.headline+".", strings.Join(a.details, " "))
}

// addDetails adds the sentences that are not empty.
func (a *sweepAnswer) addDetails(sentences ...string) {
	a.details = append(a.details, lists.Filter(sentences, func(sentence string) bool { return sentence != "" })...)
}

// answerOfSweep answers a sweep's question from what its folder stores: the records, the knees and the target.
func answerOfSweep(s *study.Sweep, records []study.Record) sweepAnswer {
	answer := answerOfGrid(s, records)
	if t := sweepTradeoff(s.Axes, records); t != nil && newAgentXSweep(s.Axes, records) == nil {
		if costs := t.sweepHeadline(s, records); costs != "" { // it may begin with a name, which keeps its case
			answer.addDetails(costs + ".")
		}
	}

	if headline, advice := specialHeadline(s, records); headline != "" {
		general := answer
		answer = sweepAnswer{headline: headline}
		answer.addDetails(advice)
		if hasSLO(s) {
			answer.addDetails(general.String())
		}
	}

	if hasVerdicts(s) {
		answer.addDetails(describeShortTrial(s), describeLuck(s), describeLackOfSlots(s))
	}
	answer.warming = describeWarming(s, records)
	if hasVerdicts(s) && missesByShortAnswers(s) {
		answer.warning = "Short answers count as misses, unless you add --force none."
	}
	return answer
}

// answerOfGrid chooses the answer by what varies.
func answerOfGrid(s *study.Sweep, records []study.Record) sweepAnswer {
	ran := lists.Filter(records, hasRun)
	variesLoad := loadAxisOf(s) != "" && varies(records, loadAxisOf(s))
	hasKnees := len(s.Knees) > 0 && len(s.Knees[0].Labels) == len(s.Axes)-1

	switch {
	case len(ran) == 0:
		return sweepAnswer{headline: "No run has a result"}
	case hasKnees && hasVerdicts(s) && (variesLoad || isSearched(s) || len(s.Knees) == 1):
		return kneesAnswer(s, records)
	case variesLoad && !hasVerdicts(s):
		return throughputAnswer(s, records)
	}
	return setupsAnswer(s, records)
}

// specialHeadline answers a sweep that has a figure of its own: that of the drafts, or of the scenario agentx. It
// returns "" for any other.
func specialHeadline(s *study.Sweep, records []study.Record) (headline, advice string) {
	if series := draftSeriesOf(s, records); len(series) > 0 {
		return draftsHeadline(s, series), draftsAdvice(series)
	}
	if agentX := newAgentXSweep(s.Axes, records); agentX != nil && !isSearched(s) {
		return agentX.headline(), ""
	}
	return "", ""
}

// throughputAnswer is for several numbers of clients without an SLO. It names the peak of the throughput, and what that
// costs in TPOT against the lowest load of the same setup.
func throughputAnswer(s *study.Sweep, records []study.Record) sweepAnswer {
	peak := peakTrial(s, records)
	if peak == nil || variesSeed(records) {
		return setupsAnswer(s, records)
	}

	started := lists.Filter(records, hasStarted)
	subject := "Output throughput"
	if fastest := fastestTrial(s, withFullWork(started)); lacksVerdict(fastest) && !lacksVerdict(peak) {
		subject = "Of the loads that were reached, output throughput"
	}

	loadAxis := loadAxisOf(s)
	tpot := latencyFigure(&s.Target, "tpot")
	headline := fmt.Sprintf("%s is highest %s%s: %s", subject,
		placeOf(s, namingAxes(s, records), peak).Where(), inParentheses(describeFailure(s, peak)), throughputFigure.valueIn(peak))
	if tpot.isKnownIn(peak) {
		headline += ", with a " + tpot.name + " of " + tpot.valueIn(peak)
		lowest := slices.MinFunc(seriesOf(s, lists.Filter(records, tpot.isKnownIn), peak), byColumn(loadAxis))
		if tpot.valueIn(lowest) != tpot.valueIn(peak) {
			headline += " (" + tpot.valueIn(lowest) + " " + placeOf(s, []string{loadAxis}, lowest).Where() + ")"
		}
	}

	answer := sweepAnswer{headline: headline}
	answer.addDetails(describeLeftOut(s, started))

	// The folder keeps the cheapest setup, which may not be the fastest.
	best, _ := bestTrial(s, records)
	if best["gpus"] != peak["gpus"] || best[hourlyCostColumn] != peak[hourlyCostColumn] {
		answer.addDetails(describeChoice(s, records))
	}
	return answer
}

// peakTrial is the [fastestTrial] among those with the full work that reached their load, or else among them all. On a
// plateau, it is the one at the lowest load.
func peakTrial(s *study.Sweep, records []study.Record) study.Record {
	complete := withFullWork(lists.Filter(records, hasStarted))
	candidates := lists.Filter(complete, func(r study.Record) bool { return !lacksVerdict(r) })
	if fastestTrial(s, candidates) == nil {
		candidates = complete
	}

	peak := fastestTrial(s, candidates)
	if peak == nil {
		return nil
	}
	plateau := lists.Filter(seriesOf(s, candidates, peak), func(r study.Record) bool {
		return throughputFigure.valueIn(r) == throughputFigure.valueIn(peak)
	})
	return slices.MinFunc(plateau, byColumn(loadAxisOf(s)))
}

// describeWarming says which setups were still warming up, if the sweep has several. Of a series of loads, the highest
// that passes counts, or all if none does.
func describeWarming(s *study.Sweep, records []study.Record) []string {
	setupAxes := lists.Filter(withoutSeed(s.Axes), func(axis string) bool { return loadAxes[axis] == "" })
	var names []string
	trialsByName := map[string][]study.Record{}
	for _, r := range lists.Filter(withoutSuperseded(s, records), hasStarted) {
		name := nameInList(placeOf(s, setupAxes, r))
		if trialsByName[name] == nil {
			names = append(names, name)
		}
		trialsByName[name] = append(trialsByName[name], r)
	}
	if len(names) < 2 {
		return nil
	}

	var setups []warming.Setup
	for _, name := range names {
		trials := trialsByName[name]
		if passing := lists.Filter(trials, meetsSLO); len(passing) > 0 && loadAxisOf(s) != "" {
			trials = atLoadOf(s, passing, slices.MaxFunc(passing, byColumn(loadAxisOf(s))))
		}

		setup := warming.Setup{Name: name}
		for _, r := range trials {
			signs := cmp.Or(r[summarykey.Warming], "null")
			setup.Summaries = append(setup.Summaries, fmt.Appendf(nil, "{%q:%s}", summarykey.Warming, signs))
		}
		setups = append(setups, setup)
	}
	return warming.Sentences(setups)
}

func hasRun(r study.Record) bool { return r["status"] == string(study.OK) }

// hasStarted reports whether a trial ran on servers that would start. The figures of any other are hypothetical.
func hasStarted(r study.Record) bool { return hasRun(r) && r["reason"] != study.WouldNotStart }

func varies(records []study.Record, column string) bool {
	return slices.ContainsFunc(records, func(r study.Record) bool { return r[column] != records[0][column] })
}

// byColumn orders trials by a rising number.
func byColumn(column string) func(a, b study.Record) int {
	return func(a, b study.Record) int { return cmp.Compare(a.Number(column), b.Number(column)) }
}

// seriesOf returns the trials that differ from one trial only in their load.
func seriesOf(s *study.Sweep, records []study.Record, trial study.Record) []study.Record {
	return lists.Filter(records, func(r study.Record) bool {
		return !slices.ContainsFunc(withoutLoad(s), func(axis string) bool { return r[axis] != trial[axis] })
	})
}

// atLoadOf returns the trials that have the load of one trial.
func atLoadOf(s *study.Sweep, records []study.Record, trial study.Record) []study.Record {
	loadAxis := loadAxisOf(s)
	return lists.Filter(records, func(r study.Record) bool { return r[loadAxis] == trial[loadAxis] })
}

func withoutLoad(s *study.Sweep) []string {
	return lists.Filter(s.Axes, func(axis string) bool { return axis != loadAxisOf(s) })
}

// placeOf returns the place of a trial on some of a sweep's axes.
func placeOf(s *study.Sweep, axes []string, r study.Record) study.Place {
	place := study.Place{Axes: axes, IsGenerated: s.Assumed != nil}
	for _, axis := range axes {
		place.Labels = append(place.Labels, r[axis])
	}
	return place
}

// placeOfSeries returns the place of a series on the leading axes.
func placeOfSeries(s *study.Sweep, labels []string) study.Place {
	return study.Place{Axes: s.Axes[:len(labels)], Labels: labels, IsGenerated: s.Assumed != nil}
}

// nameInList names a place without commas, for a sentence that lists several.
func nameInList(place study.Place) string { return strings.ReplaceAll(place.Name(), ", ", " + ") }

// inParentheses returns a suffix with the parts that are not empty, or "".
func inParentheses(parts ...string) string {
	if text := human.Join(", ", parts...); text != "" {
		return " (" + text + ")"
	}
	return ""
}
