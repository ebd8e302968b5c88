package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/tunable"
)

// sizeAlternatives sizes fleets with each value that the best one lacks, and measured ones if it is not measured. Without
// a proof one of them may be better, and then it starts again from that one. It returns the best, or nil.
func (c *Selection) sizeAlternatives(ctx context.Context) (*Outcome, error) {
	for before := (*Outcome)(nil); ; {
		best, err := c.cheapestHolding(ctx)
		if err != nil || best == nil || before != nil && best.Key() == before.Key() {
			return best, err
		}
		before = best
		w := alternativeSearch{search: c.given, best: best, held: c.HeldValues(best)}
		w.single = c.cheapestWith(func(o *Outcome) bool { return o.Kind == space.OnePool && canWin(o) })
		all := w.wanted()
		if err := c.scope.Lab.Runner.Each(ctx, len(all), func(ctx context.Context, i int) error { return w.size(ctx, all[i]) }); err != nil {
			return nil, err
		}
	}
}

// wanted lists what has not been explored.
func (w *alternativeSearch) wanted() (all []rivalGroup) {
	for _, v := range w.search.otherValues(w.best) {
		has := w.search.tried.best(func(o *Outcome) bool { return o.Has(v.axis, v.label) }) != nil
		explored := v.axis == tunable.GPU || has && (v.axis == space.PoolsAxis || !w.search.isShown(v.axis))
		if !explored {
			all = append(all, rivalGroup{shapes: w.search.space.ShapesWith(v.axis, v.label), axis: v.axis, shown: w.search.isShown(v.axis), asked: w.search.scope.IsOwnAxis(v.axis)})
		}
	}
	if !w.best.IsMeasured() && !w.search.brief {
		unmeasuredPool := slices.ContainsFunc(w.search.space.Shapes(), func(h *space.Shape) bool { return h.Kind == space.OnePool && !h.IsMeasured() })
		all = append(all, rivalGroup{shapes: space.Where(w.search.space.Shapes(), func(h *space.Shape) bool { return h.IsMeasured() }), shown: true, asked: unmeasuredPool})
	}
	return all
}

// muchMore is the factor on the cost of a fleet beyond which another is no longer close to it.
const muchMore = 1.25

// alternativeSearch looks for the fleets that are shown beside the best one.
type alternativeSearch struct {
	search       *Search
	best, single *Outcome // the cheapest single pool may be nil
	held         space.Labels
}

// rivalGroup holds shapes of which the cheapest fleet is wanted.
type rivalGroup struct {
	shapes []*space.Shape
	axis   string // whose value they share, or ""
	shown  bool   // else a rough size of one of them is enough
	asked  bool   // the user has asked for them, so all are searched
}

// size sizes the shape that is most like the best fleet, and if that never passes, the one most like the
// best single pool. It also searches the other shapes if they were asked for, or if no measured one has passed.
func (w *alternativeSearch) size(ctx context.Context, want rivalGroup) (err error) {
	var o *Outcome
	l := UpTo(w.search.scope.MaxGPUs)
	for _, some := range [][]*space.Shape{want.shapes, space.OfKind(want.shapes, space.OnePool)} {
		if o != nil || some == nil {
			continue
		}
		like := w.best
		if w.single != nil && len(space.OfKind(some, space.OnePool)) == len(some) && like.Kind != space.OnePool {
			like = w.single
		}
		z := w.search.newSizer(l)
		if !want.shown {
			z.roughAbove = muchMore * w.best.Cost()
		}
		nearest := slices.MinFunc(some, func(a, b *space.Shape) int { return cmp.Compare(a.Differences(like.Shape), b.Differences(like.Shape)) })
		if o, err = z.from(ctx, nearest, like.Candidate); err != nil {
			return err
		}
	}
	lacksMeasured := want.axis == "" && o == nil
	if !want.asked && !lacksMeasured {
		return nil
	}
	shapes := want.shapes
	if isHeld := space.Where(shapes, func(h *space.Shape) bool { return w.search.scope.HasHeldValues(h, w.held, want.axis) }); w.search.scope.Axes == nil && isHeld != nil && o != nil {
		shapes = isHeld
	}
	_, err = w.search.find(ctx, shapes, l.Below(o), cmp.Or(o, w.best))
	return err
}
