package recommend

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/metrics"
)

// space holds the shapes of a search, in the order of the axes.
type space struct {
	scope    *Scope
	axes     sweep.Grid // each name once, with the labels of all its values
	varied   []string   // the keys that the default axes and the levers set
	shapes   []*shape   // those that can win
	advisory []*shape
	excluded []*exclusion
	gaps     []gap
	today    labels // see [Scope.todaysLabels]
}

// Scope returns what the space was listed from.
func (sp *space) Scope() *Scope { return sp.scope }

// Axes returns each axis once, with the labels of all its values.
func (sp *space) Axes() sweep.Grid { return sp.axes }

// Shapes returns the shapes that can win.
func (sp *space) Shapes() []*shape { return sp.shapes }

// Gaps returns the shapes that lie between two neighbouring values of an engine axis.
func (sp *space) Gaps() []gap { return sp.gaps }

// likely returns the shapes that are explored. The proof and the alternatives try the others.
func (sp *space) likely() []*shape {
	return where(sp.shapes, func(h *shape) bool { return !h.byChance })
}

// initialShapes returns the few shapes that stand for all.
func (sp *space) initialShapes() []*shape {
	if list := where(sp.shapes, func(h *shape) bool { return h.initial }); list != nil {
		return list
	}
	return sp.shapes
}

// shapesWith returns the shapes that have a value of an axis. Advisory ones count only if there are no others.
func (sp *space) shapesWith(axis, label string) []*shape {
	has := func(h *shape) bool { return h.has(axis, label) }
	if list := where(sp.shapes, has); list != nil {
		return list
	}
	return where(sp.advisory, has)
}

// counterpart returns the shape that equals one of another space, or nil.
func (sp *space) counterpart(other *shape) *shape {
	for _, h := range slices.Concat(sp.shapes, sp.between()) {
		if h.cell == other.cell && maps.Equal(h.labels, other.labels) {
			return h
		}
	}
	return nil
}

// cells returns the cells of all shapes, including the excluded ones, in the order of the axes.
func (sp *space) cells() (list []cell) {
	all := slices.Clone(sp.excluded)
	for _, h := range sp.shapes {
		all = append(all, &exclusion{cell: h.cell, index: h.index})
	}
	slices.SortStableFunc(all, func(a, b *exclusion) int { return cmp.Compare(a.index, b.index) })
	for _, e := range all {
		if !slices.Contains(list, e.cell) {
			list = append(list, e.cell)
		}
	}
	return list
}

// varies reports whether the space sets a key.
func (sp *space) varies(key string) bool {
	return slices.ContainsFunc(sp.varied, func(own string) bool { return keys.Within(key, own) })
}

// findings names what the user gave and no shape uses, and what the times of the shapes only assume.
func (sp *space) findings() metrics.Findings {
	return slices.Concat(sp.contextFinding(), sp.uncorrected(), sp.idleLevers())
}

// uncorrected names the shapes of the search for which the correction is only assumed, or to which it
// does not apply, and repeats the doubts of its fit.
func (sp *space) uncorrected() (found metrics.Findings) {
	seen := map[*run.Pool]bool{}
	for _, h := range sp.shapes {
		for _, p := range h.pools {
			if !seen[p] {
				found.Join(p.CorrectionFindings()...)
			}
			seen[p] = true
		}
	}
	return found
}
