package compare

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/runs"
)

// Systems is like [Runs], but never averages runs of different systems. It compares each system among the new runs with
// each among the base runs. Logs record no settings, so they are grouped by load, and each load is compared with the
// same load on the other side.
func Systems(base, new []*runs.Run, o Options) (results []*Result, err error) {
	same := sameSystem
	if areVariants(base, new) {
		same = func(a, b *runs.Run) bool {
			return a.Digest() == b.Digest() && sameSystem(a, b)
		}
	} else if !slices.ContainsFunc(slices.Concat(base, new), func(r *runs.Run) bool { return !r.IsLog() }) {
		return compareByLoad(groupRuns(base, runs.SameLoad), groupRuns(new, runs.SameLoad), o)
	}

	newSystems := groupRuns(new, same)
	for _, a := range groupRuns(base, sameSystem) {
		for _, b := range newSystems {
			r, err := Runs(a, b, o)
			if err != nil {
				return nil, err
			}
			results = append(results, r)
		}
	}
	return results, nil
}

// areVariants reports whether all runs are of recordings, and the base side has a single recording. The new recordings
// are then compared one by one: their mean would allow no verdict on the agent,
// and might hide a worse version behind a better one.
func areVariants(base, new []*runs.Run) bool {
	isOther := func(r *runs.Run) bool { return r.Digest() != base[0].Digest() }
	isNoRecording := func(r *runs.Run) bool { return !(&comparedRun{Run: r}).traceInfo().Recording }
	return !slices.ContainsFunc(base, isOther) && !slices.ContainsFunc(slices.Concat(base, new), isNoRecording)
}

// ErrNoCommonLoad says that two sets of benchmarks cannot be compared.
var ErrNoCommonLoad = errors.New("the sides have no load in common")

// compareByLoad compares the loads that both sides have, the lightest first. The gates cannot pass if the new side
// lacks a load of the base side. If each side has just one load, the two are compared even if they differ.
func compareByLoad(base, new [][]*runs.Run, o Options) (results []*Result, err error) {
	baseArgument, newArgument := soleArgument(base, new), soleArgument(new, base)
	if len(base) == 1 && len(new) == 1 {
		r, err := Runs(base[0], new[0], o)
		if err != nil {
			return nil, err
		}
		r.Base.Argument, r.New.Argument = baseArgument, newArgument
		return []*Result{r}, nil
	}

	slices.SortStableFunc(base, func(a, b []*runs.Run) int { return compareLoads(a[0], b[0]) })
	allGroups := slices.Concat(base, new)
	var loads []*comparison
	var unmatched [][]*runs.Run
	for _, baseGroup := range base {
		i := slices.IndexFunc(new, func(b []*runs.Run) bool { return runs.SameLoad(baseGroup[0], b[0]) })
		if i < 0 {
			unmatched = append(unmatched, baseGroup)
			continue
		}

		c, err := newComparison(baseGroup, new[i], o)
		if err != nil {
			return nil, err
		}
		c.Load = loadLabel(baseGroup, allGroups)
		c.Base.Argument, c.New.Argument = baseArgument, newArgument
		new = slices.Delete(new, i, i+1)
		loads = append(loads, c)
		results = append(results, &c.Result)
	}

	if loads == nil {
		return nil, usererr.New("%w", ErrNoCommonLoad).
			Remedy("Compare benchmarks with the same rate, concurrency and lengths.").
			Remedy("The base side has %s.", listLoads(unmatched, allGroups)).
			Remedy("The new side has %s.", listLoads(new, allGroups))
	}

	// The first comparison reports the loads that only one side has. By now, new holds only its unmatched groups.
	first := loads[0]
	if oneSided := slices.Concat(unmatched, new); oneSided != nil {
		finding := metrics.NoEffect(listLoads(oneSided, allGroups),
			"the other side has no run with that load and those lengths")
		first.Findings.Join(finding)
		first.Warnings = append(first.Warnings, finding.Text)
	}
	if unmatched != nil {
		first.overlap.whyNoGatePasses = "the new side has no run like " + listLoads(unmatched, allGroups)
	}

	checkGates(loads...)
	return results, nil
}

// soleArgument returns the argument that all runs of a side come from, and none of the other side. Otherwise it
// returns "".
func soleArgument(side, other [][]*runs.Run) string {
	all := slices.Concat(side...)
	isOfArgument := func(r *runs.Run) bool { return r.Argument == all[0].Argument }
	isOfAnother := func(r *runs.Run) bool { return !isOfArgument(r) }
	if all == nil || slices.ContainsFunc(all, isOfAnother) || slices.ContainsFunc(slices.Concat(other...), isOfArgument) {
		return ""
	}
	return all[0].Argument
}

// compareLoads orders benchmarks by their load, and then by their tokens.
func compareLoads(a, b *runs.Run) int {
	inputA, outputA := a.MeanLengths()
	inputB, outputB := b.MeanLengths()
	return cmp.Or(a.Load().Compare(b.Load()), cmp.Compare(inputA+outputA, inputB+outputB))
}

// loadLabel names a group's load, and its mean lengths if those of any other group differ.
func loadLabel(group []*runs.Run, allGroups [][]*runs.Run) string {
	r := group[0]
	load := cmp.Or(r.Load().String(), "an unstated load")
	if !slices.ContainsFunc(allGroups, func(other []*runs.Run) bool { return runs.LengthsDiffer(r, other[0]) }) {
		return load
	}
	input, output := r.MeanLengths()
	return fmt.Sprintf("%s, %s in, %s out", load, human.Count(input), human.Count(output))
}

func listLoads(groups, allGroups [][]*runs.Run) string {
	var names []string
	for _, g := range groups {
		names = append(names, g[0].Name+" at "+loadLabel(g, allGroups))
	}
	return strings.Join(names, " or ")
}

// groupRuns groups runs in the order of their first appearance.
func groupRuns(runList []*runs.Run, same func(a, b *runs.Run) bool) (systems [][]*runs.Run) {
	for _, r := range runList {
		i := slices.IndexFunc(systems, func(s []*runs.Run) bool { return same(s[0], r) })
		if i < 0 {
			i, systems = len(systems), append(systems, nil)
		}
		systems[i] = append(systems[i], r)
	}
	return systems
}

// sameSystem reports whether two runs are repetitions, or differ only in seeds and in the version of
// Reprise. Repetitions may have other addresses, since a server can be restarted between them.
func sameSystem(a, b *runs.Run) bool {
	if a.IsRepetition() && b.IsRepetition() && filepath.Dir(a.Dir) == filepath.Dir(b.Dir) {
		return true
	}
	pair := &comparison{allRuns: []*comparedRun{{Run: a}, {Run: b, side: 1}}}
	return a.IsLive() == b.IsLive() &&
		!slices.ContainsFunc(pair.changedSettings(), func(d Difference) bool {
			return d.Base != d.New &&
				d.What != "reprise" &&
				!slices.Contains(sizedAtStart, d.What) &&
				!strings.HasSuffix(d.What, "seed")
		})
}
