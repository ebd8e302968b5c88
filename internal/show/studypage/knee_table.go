package studypage

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// isSearched reports whether a search chose the loads of a sweep.
func isSearched(s *study.Sweep) bool {
	return len(s.Knees) > 0 && s.Knees[0].Searched && len(s.Knees[0].Labels) == len(s.Axes)-1
}

// hasOneFleet reports whether all trials of a sweep ran on the fleet of the first.
func hasOneFleet(s *study.Sweep) bool {
	return page.All(s.Rows.Rows, func(r study.Row) bool {
		pools := r.Deployments()
		return pools == nil || slices.EqualFunc(pools, s.Deployments, isSamePool)
	})
}

// searchEffort returns the line that is shown in place of a search's table of trials.
func searchEffort(s *study.Sweep, records []study.Record) string {
	text := fmt.Sprint(len(records), ", listed by -v")
	heldLonger := slices.ContainsFunc(records, func(r study.Record) bool { return isLongerRun(r) && meetsSLO(r) })
	switch {
	case !heldLonger || s.Findings.Has("later_traffic"):
		return text
	case describeLogParts(s) != "":
		return text + "; the answer is for that part of the log"
	case measuresPartOfLog(s):
		return text + "; they measured only a part of the log"
	}
	return text + "; confirmed by a longer run"
}

// isSamePool compares two pools, ignoring the fields that are derived from their settings and their traffic.
func isSamePool(a, b metrics.Deployment) bool {
	a.Memory, a.Holds = b.Memory, b.Holds
	return a == b
}

// searchedKneeTable has a row for each series of a search: the highest load that meets the target, the lowest
// that misses it, and the metrics of the former.
func searchedKneeTable(s *study.Sweep, records []study.Record) page.Table {
	last := len(s.Axes) - 1
	axis := s.Axes[last]

	titleEnd := " that " + wordsForTarget(s).meets + ":"
	t := page.Table{Title: "The most users that meet the SLO:"}
	switch axis {
	case "arrival.concurrency", "arrival.rate":
		t.Title = "The highest " + study.ShortAxis(axis) + titleEnd
	case scaleAxis:
		t.Title = "The highest multiple of the traffic" + titleEnd
	}

	t.Title = human.Join(" ", describeShortTrial(s), t.Title)

	var kneeRecords []study.Record
	for _, k := range s.Knees {
		kneeRecords = append(kneeRecords, recordAt(s.Axes, records, k.Labels, k.Meets))
	}

	// Leave out the columns without a value at any knee, and the GPUs if all trials have the same number.
	columns := slices.DeleteFunc(trialColumns(s, kneeRecords), func(c trialColumn) bool {
		sameForAll := page.All(records, func(r study.Record) bool { return r[c.key] == records[0][c.key] })
		return !c.knownIn(kneeRecords) || (c.key == "gpus" && sameForAll)
	})

	t.Head = append(axisHeads(s.Axes[:last]), page.Cell{Text: study.ShortAxis(axis)}, page.Cell{Text: "fails at"})
	for _, c := range columns {
		t.Head = append(t.Head, page.Cell{Text: c.name})
	}

	for i, k := range s.Knees {
		var row []page.Cell
		for _, label := range k.Labels {
			row = append(row, page.Cell{Text: label, Style: page.Words})
		}

		meets, fails := "none", human.Missing
		if k.Meets != nil {
			meets = formatLoad(*k.Meets)
		}
		if k.Fails != nil {
			fails = formatLoad(*k.Fails)
		}
		if k.Unreached != nil {
			fails = "load not reached"
		}
		if k.WouldNotStart {
			fails = study.WouldNotStart
		}
		if k.Meets == nil && k.Fails == nil {
			meets = human.Missing
		}

		row = append(row, page.Cell{Text: meets}, page.Cell{Text: fails})
		for _, c := range columns {
			row = append(row, c.cell(kneeRecords[i]))
		}
		t.Add(row...)
	}
	if len(s.Knees) == 1 && s.Target.SLA.HasObjectives() {
		t.Note = describeKneeMiss(s, records, &s.Knees[0])
	}
	return t
}

// isOfSeries reports whether a trial's values on the leading axes equal labels.
func isOfSeries(r study.Record, axes, labels []string) bool {
	return slices.EqualFunc(axes[:len(labels)], labels, func(axis, label string) bool { return r[axis] == label })
}

// recordAt returns the last trial of a series at a load, which is the longer run if there was one. It returns nil if
// there is no such trial, or if load is nil.
func recordAt(axes []string, records []study.Record, labels []string, load *float64) study.Record {
	for _, r := range slices.Backward(records) {
		if isOfSeries(r, axes, labels) && load != nil && r.Number(axes[len(labels)]) == *load {
			return r
		}
	}
	return nil
}

// withoutSuperseded drops the trials of a search that met the SLO at a load above their series' confirmed knee.
func withoutSuperseded(s *study.Sweep, records []study.Record) []study.Record {
	if !isSearched(s) {
		return records
	}
	last := len(s.Axes) - 1
	kneeBySeries := map[string]float64{}
	for _, k := range s.Knees {
		if k.Meets != nil && len(k.Labels) == last {
			kneeBySeries[pointLabel(s.Axes[:last], func(i int) string { return k.Labels[i] })] = *k.Meets
		}
	}
	return slices.DeleteFunc(slices.Clone(records), func(r study.Record) bool {
		return r["meets"] == "true" && r.Number(s.Axes[last]) > kneeBySeries[trialLabel(s.Axes[:last], r)]
	})
}

// kneeHeadline names the highest and the lowest knee among the series of a search.
// It returns "" if no series meets the target.
func kneeHeadline(s *study.Sweep) string {
	knees := slices.DeleteFunc(slices.Clone(s.Knees), func(k study.Knee) bool { return k.Meets == nil })
	if len(knees) == 0 {
		return ""
	}
	describe := func(k study.Knee) string { return loadOfSeries(s, k.Labels, *k.Meets) }
	slices.SortStableFunc(knees, func(a, b study.Knee) int { return cmp.Compare(*a.Meets, *b.Meets) })
	text := human.Capitalize(wordsForTarget(s).isMet) + " up to " + describe(knees[len(knees)-1])
	if len(knees) > 1 {
		text += ", and up to " + describe(knees[0])
	}
	return text
}
