package compare

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// Systems is like [Runs], but never averages runs of different systems. It compares each system among
// the new runs with each among the base runs. Logs record no settings, so each of their loads is compared
// with the same load of the other side.
func Systems(base, new []*runs.Run, o Options) (results []*Result, err error) {
	same := sameSystem
	if areVariants(base, new) {
		same = func(a, b *runs.Run) bool { return a.Digest() == b.Digest() && sameSystem(a, b) }
	} else if !slices.ContainsFunc(slices.Concat(base, new), func(r *runs.Run) bool { return !r.IsLog() }) {
		return byLoad(grouped(base, runs.SameLoad), grouped(new, runs.SameLoad), o)
	}
	news := grouped(new, same)
	for _, a := range grouped(base, sameSystem) {
		for _, b := range news {
			r, err := Runs(a, b, o)
			if err != nil {
				return nil, err
			}
			results = append(results, r)
		}
	}
	return results, nil
}

// areVariants reports whether recordings are held against a single one. Their mean would then allow no verdict on
// the agent, and might hide a worse version of it behind a better one.
func areVariants(base, new []*runs.Run) bool {
	isOther := func(r *runs.Run) bool { return r.Digest() != base[0].Digest() }
	isNoRecording := func(r *runs.Run) bool { return !(&run{Run: r}).trace().Recording }
	return !slices.ContainsFunc(base, isOther) && !slices.ContainsFunc(slices.Concat(base, new), isNoRecording)
}

// ErrNoCommonLoad says that two sets of benchmarks cannot be compared.
var ErrNoCommonLoad = errors.New("the sides have no load in common")

// byLoad compares the loads that both sides have, the lightest first. No gate passes if the new side lacks one.
func byLoad(base, new [][]*runs.Run, o Options) (results []*Result, err error) {
	if len(base) == 1 && len(new) == 1 {
		r, err := Runs(base[0], new[0], o)
		return []*Result{r}, err
	}
	slices.SortStableFunc(base, func(a, b []*runs.Run) int { return compareLoads(a[0], b[0]) })
	all := slices.Concat(base, new)
	var loads []*comparison
	var unmatched [][]*runs.Run
	for _, a := range base {
		i := slices.IndexFunc(new, func(b []*runs.Run) bool { return runs.SameLoad(a[0], b[0]) })
		if i < 0 {
			unmatched = append(unmatched, a)
			continue
		}
		c, err := newComparison(a, new[i], o)
		if err != nil {
			return nil, err
		}
		c.Load = loadOf(a, all)
		new = slices.Delete(new, i, i+1)
		loads = append(loads, c)
		results = append(results, &c.Result)
	}
	if loads == nil {
		return nil, usererr.New("%w", ErrNoCommonLoad).
			Remedy("Compare benchmarks with the same rate, concurrency and lengths.").
			Remedy("The base side has %s.", listLoads(unmatched, all)).
			Remedy("The new side has %s.", listLoads(new, all))
	}
	first := loads[0]
	if alone := slices.Concat(unmatched, new); alone != nil {
		finding := metrics.NoEffect(listLoads(alone, all), "the other side has no run with that load and those lengths")
		first.Findings.Join(finding)
		first.Warnings = append(first.Warnings, finding.Text)
	}
	if unmatched != nil {
		first.shared.unlike = "the new side has no run like " + listLoads(unmatched, all)
	}
	checkGates(loads...)
	return results, nil
}

// compareLoads orders benchmarks by their load, and then by their tokens.
func compareLoads(a, b *runs.Run) int {
	inputA, outputA := a.MeanLengths()
	inputB, outputB := b.MeanLengths()
	return cmp.Or(a.Load().Compare(b.Load()), cmp.Compare(inputA+outputA, inputB+outputB))
}

// loadOf names a group's load, and its mean lengths if those of any other group differ.
func loadOf(group []*runs.Run, all [][]*runs.Run) string {
	r := group[0]
	load := cmp.Or(r.Load().String(), "an unstated load")
	if !slices.ContainsFunc(all, func(other []*runs.Run) bool { return runs.OtherLengths(r, other[0]) }) {
		return load
	}
	input, output := r.MeanLengths()
	return fmt.Sprintf("%s, %s in, %s out", load, human.Count(input), human.Count(output))
}

func listLoads(groups, all [][]*runs.Run) string {
	var names []string
	for _, g := range groups {
		names = append(names, g[0].Name+" at "+loadOf(g, all))
	}
	return strings.Join(names, " or ")
}

// grouped groups runs in the order of their first appearance.
func grouped(all []*runs.Run, same func(a, b *runs.Run) bool) (systems [][]*runs.Run) {
	for _, r := range all {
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
	pair := &comparison{all: []*run{{Run: a}, {Run: b, side: 1}}}
	return a.IsLive() == b.IsLive() && !slices.ContainsFunc(pair.changedSettings(), func(d Difference) bool {
		return d.Base != d.New && d.What != "reprise" && !slices.Contains(sizedAtStart, d.What) && !strings.HasSuffix(d.What, "seed")
	})
}
