package studypage

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// shift is a row that says how far an opposite moves an answer.
type shift struct{ label, text string }

func addShifts(t *page.Table, list []shift) {
	for _, s := range list {
		t.AddText(s.label, s.text)
	}
}

// sentences returns shifts for the opening of a page.
func sentences(list []shift) (texts []string) {
	for _, s := range list {
		texts = append(texts, human.Sentence(s.label+": "+s.text))
	}
	return texts
}

// withChanges continues the size of a fleet with the values in which it differs from the answer, or is "".
func withChanges(changes map[string]string) string {
	if len(changes) == 0 {
		return ""
	}
	axes := slices.Sorted(maps.Keys(changes))
	return " with " + pointLabel(axes, func(i int) string { return changes[axes[i]] })
}

// furthest returns the opposites that move an answer most in each direction; either may be nil. strain is greater
// for more GPUs or less load.
func furthest(all []study.Dependence, strain func(*study.Dependence) float64) (harder, easier *study.Dependence) {
	for i := range all {
		switch d := &all[i]; {
		case !d.Moves:
		case d.Harder && (harder == nil || strain(d) > strain(harder)):
			harder = d
		case !d.Harder && (easier == nil || strain(d) < strain(easier)):
			easier = d
		}
	}
	return harder, easier
}

// recommendationShifts returns at most two rows on the assumptions that decide a recommendation. That on a
// smaller fleet is a detail.
func recommendationShifts(r *study.Recommendation, inDetail bool) (list []shift) {
	if r.MaxLoad != nil || r.Maximized != "" && r.Best == nil {
		return loadShifts(r.DependsOn, []string{maximized(r)}, []study.Knee{{Meets: r.MaxLoad}})
	}
	harder, easier := furthest(r.DependsOn, func(d *study.Dependence) float64 { return *cmp.Or(d.GPUs, new(math.Inf(1))) })
	if harder != nil {
		needs := "another SLO or GPU, since no fleet that was tried meets it"
		if harder.GPUs != nil {
			needs = human.Plural(int(*harder.GPUs), "GPU") + withChanges(harder.Changes)
		}
		list = append(list, shift{"may need", needs + " " + harder.Text})
	}
	if inDetail && easier != nil && easier.GPUs != nil {
		list = append(list, shift{"may save", human.Plural(int(*easier.GPUs), "GPU") + withChanges(easier.Changes) + " would be enough " + easier.Text})
	}
	return list
}

// loadShifts returns at most two rows on the assumptions that decide some highest loads. The last axis is the load.
func loadShifts(all []study.Dependence, axes []string, knees []study.Knee) (list []shift) {
	kneeOf := func(d study.Dependence) int {
		return slices.IndexFunc(knees, func(k study.Knee) bool { return slices.Equal(k.Labels, d.Labels) })
	}
	all = slices.DeleteFunc(slices.Clone(all), func(d study.Dependence) bool { return kneeOf(d) < 0 || len(d.Labels) != len(axes)-1 })
	harder, easier := furthest(all, func(d *study.Dependence) float64 {
		return *cmp.Or(knees[kneeOf(*d)].Meets, new(math.SmallestNonzeroFloat32)) / *cmp.Or(d.Load, new(0.0))
	})
	for i, d := range []*study.Dependence{harder, easier} {
		if d == nil {
			continue
		}
		last := len(d.Labels)
		text := "to nearly nothing"
		if d.Load != nil {
			text = "to " + namedLoad(axes[last], *d.Load) + withChanges(d.Changes)
		}
		if len(knees) > 1 {
			text += " with " + pointLabel(axes[:last], func(i int) string { return d.Labels[i] })
		}
		list = append(list, shift{[]string{"may fall", "may rise"}[i], text + " " + d.Text})
	}
	return list
}
