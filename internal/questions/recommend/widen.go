package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/tunable"
)

// sizeAlternatives sizes fleets with each value that the best one lacks, and measured ones if it is not measured. Without
// a proof one of them may be better, and then it starts again from that one. It returns the best, or nil.
func (c *selection) sizeAlternatives(ctx context.Context) (*outcome, error) {
	for before := (*outcome)(nil); ; {
		best, err := c.cheapestHolding(ctx)
		if err != nil || best == nil || before != nil && best.key() == before.key() {
			return best, err
		}
		before = best
		w := alternativeSearch{search: c.given, best: best, held: c.heldValues(best)}
		w.single = c.cheapestWith(func(o *outcome) bool { return o.kind == onePool && canWin(o) })
		all := w.wanted()
		if err := c.scope.lab.Runner.Each(ctx, len(all), func(ctx context.Context, i int) error { return w.size(ctx, all[i]) }); err != nil {
			return nil, err
		}
	}
}

// wanted lists what has not been explored.
func (w *alternativeSearch) wanted() (all []rivalGroup) {
	for _, v := range w.search.otherValues(w.best) {
		has := w.search.tried.best(func(o *outcome) bool { return o.has(v.axis, v.label) }) != nil
		explored := v.axis == tunable.GPU || has && (v.axis == poolsAxis || !w.search.isShown(v.axis))
		if !explored {
			all = append(all, rivalGroup{shapes: w.search.space.shapesWith(v.axis, v.label), axis: v.axis, shown: w.search.isShown(v.axis), asked: w.search.scope.isOwnAxis(v.axis)})
		}
	}
	if !w.best.measured && !w.search.brief {
		unmeasuredPool := slices.ContainsFunc(w.search.space.shapes, func(h *shape) bool { return h.kind == onePool && !h.measured })
		all = append(all, rivalGroup{shapes: where(w.search.space.shapes, func(h *shape) bool { return h.measured }), shown: true, asked: unmeasuredPool})
	}
	return all
}

// muchMore is the factor on the cost of a fleet beyond which another is no longer close to it.
const muchMore = 1.25

// alternativeSearch looks for the fleets that are shown beside the best one.
type alternativeSearch struct {
	search       *search
	best, single *outcome // the cheapest single pool may be nil
	held         labels
}

// rivalGroup holds shapes of which the cheapest fleet is wanted.
type rivalGroup struct {
	shapes []*shape
	axis   string // whose value they share, or ""
	shown  bool   // else a rough size of one of them is enough
	asked  bool   // the user has asked for them, so all are searched
}

// size sizes the shape that is most like the best fleet, and if that never passes, the one most like the
// best single pool. It also searches the other shapes if they were asked for, or if no measured one has passed.
func (w *alternativeSearch) size(ctx context.Context, want rivalGroup) (err error) {
	var o *outcome
	l := upTo(w.search.scope.MaxGPUs)
	for _, some := range [][]*shape{want.shapes, ofKind(want.shapes, onePool)} {
		if o != nil || some == nil {
			continue
		}
		like := w.best
		if w.single != nil && len(ofKind(some, onePool)) == len(some) && like.kind != onePool {
			like = w.single
		}
		z := w.search.newSizer(l)
		if !want.shown {
			z.roughAbove = muchMore * w.best.cost()
		}
		nearest := slices.MinFunc(some, func(a, b *shape) int { return cmp.Compare(a.differences(like.shape), b.differences(like.shape)) })
		if o, err = z.from(ctx, nearest, like.candidate); err != nil {
			return err
		}
	}
	lacksMeasured := want.axis == "" && o == nil
	if !want.asked && !lacksMeasured {
		return nil
	}
	shapes := want.shapes
	if isHeld := where(shapes, func(h *shape) bool { return w.search.scope.hasHeldValues(h, w.held, want.axis) }); w.search.scope.Axes == nil && isHeld != nil && o != nil {
		shapes = isHeld
	}
	_, err = w.search.find(ctx, shapes, l.below(o), cmp.Or(o, w.best))
	return err
}
