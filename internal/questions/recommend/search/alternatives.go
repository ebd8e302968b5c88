package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// sizeAlternatives sizes a fleet for each wanted group. Without a proof one of them may be cheaper than the best. It
// then takes the lead, and the step starts again. The result is the best fleet that holds, or nil.
func (sel *Selection) sizeAlternatives(ctx context.Context, wanted func(*alternativeSearch) []rivalGroup) (*Outcome, error) {
	for before := (*Outcome)(nil); ; {
		best, err := sel.cheapestHolding(ctx)
		if err != nil || best == nil {
			return best, err
		}
		if keptLead := before != nil && best.Key() == before.Key(); keptLead {
			return best, nil
		}
		before = best
		w := alternativeSearch{Selection: sel, best: best, held: sel.HeldValues(best)}
		w.single = sel.cheapestWith(func(o *Outcome) bool { return o.Kind == space.OnePool && canWin(o) })
		all := wanted(&w)
		sizeGroup := func(ctx context.Context, i int) error { return w.size(ctx, all[i]) }
		if err := sel.scope.Lab.Runner.Each(ctx, len(all), sizeGroup); err != nil {
			return nil, err
		}
	}
}

// ofOtherValues lists the values that the best fleet lacks and that still need a fleet. Every GPU type and kind of
// pools has been explored already.
func (w *alternativeSearch) ofOtherValues() (all []rivalGroup) {
	for _, v := range w.otherValues(w.best) {
		has := w.baseSearch.tried.best(func(o *Outcome) bool { return o.Has(v.axis, v.label) }) != nil
		anyFleetWillDo := v.axis == space.PoolsAxis || !w.isShown(v.axis)
		explored := v.axis == tunable.GPU || has && anyFleetWillDo
		if !explored {
			shapes := slices.Concat(w.space.ShapesWith(v.axis, v.label), w.space.Beside(w.best.Shape, v.axis, v.label))
			all = append(all, rivalGroup{shapes: shapes, axis: v.axis, shown: w.isShown(v.axis), asked: w.scope.IsOwnAxis(v.axis)})
		}
	}
	return all
}

// measured returns the group of the measured shapes, unless the best fleet is one.
func (w *alternativeSearch) measured() []rivalGroup {
	if w.best.IsMeasured() {
		return nil
	}
	unmeasuredPool := slices.ContainsFunc(w.space.Shapes(), func(h *space.Shape) bool { return h.Kind == space.OnePool && !h.IsMeasured() })
	return []rivalGroup{{shapes: lists.Filter(w.space.Shapes(), (*space.Shape).IsMeasured), shown: true, asked: unmeasuredPool}}
}

// muchMore is the factor on the best cost above which a fleet that is not on the first screen is sized roughly.
const muchMore = 1.25

// alternativeSearch sizes the fleets that are shown beside the best one.
type alternativeSearch struct {
	*Selection
	best, single *Outcome // the cheapest single pool may be nil
	held         space.Labels
}

// rivalGroup holds shapes of which the answer names the cheapest fleet, such as all those with one router.
type rivalGroup struct {
	shapes []*space.Shape
	axis   string // whose value they share, or ""
	shown  bool   // it has a row on the first screen, so its size must be exact
	asked  bool   // the user has asked for them, so all are searched
}

// size sizes the shape of a group that is most like the best fleet. If that never passes, it sizes the one that is
// most like the best single pool. It searches the other shapes too if the user asked for the group, or if no
// measured shape has passed.
func (w *alternativeSearch) size(ctx context.Context, want rivalGroup) (err error) {
	var o *Outcome
	l := UpTo(w.scope.MaxGPUs)
	for _, some := range [][]*space.Shape{want.shapes, space.OfKind(want.shapes, space.OnePool)} {
		if o != nil || some == nil {
			continue
		}
		like := w.best
		if w.single != nil && len(space.OfKind(some, space.OnePool)) == len(some) && like.Kind != space.OnePool {
			like = w.single
		}
		z := w.baseSearch.newSizer(l)
		if !want.shown {
			z.roughAbove = muchMore * w.best.Cost()
		}
		nearest := slices.MinFunc(some, func(a, b *space.Shape) int {
			return cmp.Compare(a.Differences(like.Shape), b.Differences(like.Shape))
		})
		o, err = z.from(ctx, nearest, like.Candidate)
		if err != nil {
			return err
		}
	}
	lacksMeasured := want.axis == "" && o == nil
	if !want.asked && !lacksMeasured {
		return nil
	}
	shapes := want.shapes
	narrowed := lists.Filter(shapes, func(h *space.Shape) bool { return w.scope.HasHeldValues(h, w.held, want.axis) })
	if w.scope.Axes == nil && narrowed != nil && o != nil { // only the user's own grid is searched whole
		shapes = narrowed
	}
	_, err = w.baseSearch.find(ctx, shapes, l.Below(o), cmp.Or(o, w.best))
	return err
}
