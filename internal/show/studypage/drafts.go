package studypage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// draftSeries holds the trials of a sweep that differ only in their number of draft tokens, in rising order of it.
type draftSeries struct {
	name   string // such as "concurrency 16"; "" if nothing else varies
	where  string // such as "at concurrency 16"
	trials []*ranking.Trial

	// isByE2E says that the mean E2E ranks the trials, and not the mean TPOT. It is the same in all series of a sweep.
	isByE2E bool
}

func draftsOf(t *ranking.Trial) float64 { return t.Number(tunable.DraftTokens) }

func meanTPOTMs(t *ranking.Trial) float64 { return t.Number(summarykey.MeanTPOTMs) }

// draftSeriesOf returns the series of a sweep that have several numbers of draft tokens. A search has none, because each
// number runs at other loads.
func draftSeriesOf(s *study.Sweep, trials []*ranking.Trial) (series []draftSeries) {
	if !slices.Contains(s.Axes, tunable.DraftTokens) || s.IsSearched() || variesSeed(recordsOfTrials(trials)) {
		return nil
	}

	otherAxes := lists.Filter(s.Axes, func(axis string) bool { return axis != tunable.DraftTokens })
	indexByName := map[string]int{}
	for _, t := range trials {
		if !hasRun(t.Record) || !(meanTPOTMs(t) > 0) || math.IsNaN(draftsOf(t)) {
			continue
		}

		place := placeOf(s, otherAxes, t.Record)
		name := place.Name()
		if _, isKnown := indexByName[name]; !isKnown {
			indexByName[name] = len(series)
			series = append(series, draftSeries{name: name, where: place.Where()})
		}
		series[indexByName[name]].trials = append(series[indexByName[name]].trials, t)
	}
	series = lists.Filter(series, func(one draftSeries) bool { return len(one.trials) > 1 })

	for _, one := range series {
		slices.SortStableFunc(one.trials, byColumn(tunable.DraftTokens))
	}
	isByE2E := slices.ContainsFunc(series, draftSeries.tpotMisleads)
	for i := range series {
		series[i].isByE2E = isByE2E
	}
	return series
}

// tpotMisleads reports whether the trial with the lowest mean TPOT does not end its answers first, or saves clearly
// less of their whole time than its TPOT suggests.
func (s draftSeries) tpotMisleads() bool {
	const maxOverstatement = 1.1
	e2eMs := func(t *ranking.Trial) float64 { return t.Value(ranking.MeanE2E) }
	fewest, fastest := s.trials[0], slices.MinFunc(s.trials, byColumn(summarykey.MeanTPOTMs))

	endsSooner := func(t *ranking.Trial) bool { return e2eMs(t) < e2eMs(fastest) }
	overstatesGain := meanTPOTMs(fewest)/meanTPOTMs(fastest) > maxOverstatement*e2eMs(fewest)/e2eMs(fastest)
	return slices.ContainsFunc(s.trials, endsSooner) || overstatesGain
}

// figure returns the time that ranks the trials.
func (s *draftSeries) figure() trialFigure {
	if s.isByE2E {
		return meanE2EFigure
	}
	return meanTPOTFigure
}

// fastest returns the trial with the lowest time, and its speedup over no drafts, which is NaN if that has not run.
func (s *draftSeries) fastest() (trial *ranking.Trial, speedup float64) {
	key := s.figure().key
	trial = slices.MinFunc(s.trials, byColumn(key))
	if draftsOf(s.trials[0]) != 0 {
		return trial, math.NaN()
	}
	return trial, s.trials[0].Number(key) / trial.Number(key)
}

func nameDrafts(t *ranking.Trial) string {
	if draftsOf(t) == 0 {
		return "no drafts"
	}
	return human.Counted(int(draftsOf(t)), "draft")
}

// maxNamedDraftSeries is the number of series that the headline names.
const maxNamedDraftSeries = 12

// draftsHeadline names the fastest number of each series with its gain, without a full stop.
func (v *SweepView) draftsHeadline(series []draftSeries) string {
	var parts []string
	explainsGain := true
	for _, one := range series[:min(len(series), maxNamedDraftSeries)] {
		trial, speedup := one.fastest()
		gain := ""
		if draftsOf(trial) > 0 && !math.IsNaN(speedup) {
			gain = fmt.Sprintf("%.2f ×", speedup)
			if explainsGain {
				gain += " as fast as none"
			}
			explainsGain = false
		}
		miss := ""
		if !hasStarted(trial.Record) {
			miss = "but its server " + study.WouldNotStart
		} else if trial.HasVerdict() && !trial.IsCandidate() {
			miss = "but it " + wordsForTarget(v.Sweep).misses
		}

		parts = append(parts, human.Join(" ", "with", nameDrafts(trial), one.where)+inParentheses(one.figure().valueIn(trial), gain, miss))
	}

	if more := len(series) - maxNamedDraftSeries; more > 0 {
		parts = append(parts, fmt.Sprintf("the table has %d more series", more))
	}
	return series[0].figure().subject() + " is lowest " + strings.Join(parts, "; ")
}

// describeStartOfDrafts gives the remedy for the first of the fastest trials whose server would not start, or "".
func describeStartOfDrafts(series []draftSeries) string {
	for _, one := range series {
		fastest, _ := one.fastest()
		for _, f := range fastest.Findings {
			if slo.FactsOfFindings(f).NoStart && f.Advice.Text != "" {
				return "To start it with " + nameDrafts(fastest) + ", " + human.LowerFirst(f.Advice.Text) + "."
			}
		}
	}
	return ""
}

// describeQueueOfDrafts explains the first series in which drafts lower the TPOT, and add much of that to the TTFT. It
// returns "" if there is none.
func describeQueueOfDrafts(series []draftSeries) string {
	const minShareOfE2E = 0.05
	for _, one := range series {
		fewest, drafted := one.trials[0], slices.MinFunc(one.trials, byColumn(summarykey.MeanTPOTMs))
		addedWaitMs := drafted.Value(ranking.MeanTTFT) - fewest.Value(ranking.MeanTTFT)
		if !one.isByE2E || !(addedWaitMs > minShareOfE2E*drafted.Value(ranking.MeanE2E)) {
			continue
		}

		text := fmt.Sprintf("%s, the mean TPOT falls from %s to %s, but the mean TTFT rises from %s to %s",
			human.Join(" ", "With", nameDrafts(drafted), one.where),
			meanTPOTFigure.valueIn(fewest), meanTPOTFigure.valueIn(drafted),
			meanTTFTFigure.valueIn(fewest), meanTTFTFigure.valueIn(drafted))
		if held := numCached(drafted); held < numCached(fewest) && held < drafted.NumInFlight() {
			text += fmt.Sprintf(", because the KV cache holds only %s requests instead of %s", human.Count(held), human.Count(numCached(fewest)))
		}
		return text + "."
	}
	return ""
}

// numCached returns how many requests of the mean length the KV cache of a trial's only pool holds, or NaN.
func numCached(t *ranking.Trial) float64 {
	if len(t.Deployments) != 1 || t.Deployments[0].Holds == nil {
		return math.NaN()
	}
	return float64(t.Deployments[0].Holds.Requests)
}

// doubtDrafts says what a sweep leaves open about whether drafts pay, or returns "".
func (v *SweepView) doubtDrafts(answer *sweepAnswer, series []draftSeries) (text string) {
	for _, one := range series {
		if draftsOf(one.trials[0]) != 0 {
			text = "Only a run with 0 drafts shows their gain."
			continue
		}

		key := one.figure().key
		leader, rival := slices.MinFunc(one.trials[1:], byColumn(key)), one.trials[0]
		if rival.Number(key) <= leader.Number(key) {
			leader, rival = rival, leader
		}
		if compare.DraftsError.Covers(compare.PredictedLead(rival.Number(key) / leader.Number(key))) {
			return v.doubtLeads(answer, "", leader, []*ranking.Trial{rival}) + " Measure a server with and without drafts."
		}
	}
	return text
}

// draftsPlot shows the speed of each series against the number of draft tokens, with a larger mark at the fastest.
func draftsPlot(series []draftSeries) page.Plot {
	plot := page.Plot{
		Key:   "drafts",
		Title: "output tokens per second for each user",
		X:     page.Axis{Label: "draft tokens", Unit: "count"},
		Y:     page.Axis{Unit: "number"},
		Help:  "The speed is the inverse of the mean TPOT.",
	}
	for i, one := range series {
		fastest, _ := one.fastest()
		line := page.Series{Name: cmp.Or(one.name, "the fleet"), Colour: i + 1}
		for _, trial := range one.trials {
			mark := page.Mark{At: [2]float64{draftsOf(trial), 1000 / meanTPOTMs(trial)}, Small: true}
			if draftsOf(trial) == draftsOf(fastest) {
				mark = page.Mark{At: mark.At, Name: "best"}
			}
			line.Line = append(line.Line, mark.At)
			line.Marks = append(line.Marks, mark)
		}
		plot.Series = append(plot.Series, line)
	}
	return plot
}

// describeDrafts says how many tokens a pass of a fleet yields and where that figure comes from, or "none" if the search
// has turned speculative decoding off. Otherwise it returns "".
func describeDrafts(f *study.Fleet) string {
	switch d := f.Drafts; {
	case slices.ContainsFunc(f.Settings, turnsDraftsOff):
		return "none"
	case d == nil:
		return ""
	case d.NumTokens == d.Measured.Drafts:
		return fmt.Sprintf("%v tokens a pass, as you measured with %s", d.Measured.Tokens, human.Counted(d.NumTokens, "draft"))
	default:
		return fmt.Sprintf("%.1f tokens a pass, estimated from your %v with %s",
			d.AcceptanceLength, d.Measured.Tokens, human.Counted(d.Measured.Drafts, "draft"))
	}
}

func turnsDraftsOff(setting study.Member) bool {
	return setting.Key == tunable.DraftTokens && string(setting.Value) == "0"
}
