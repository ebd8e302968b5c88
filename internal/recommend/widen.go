package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/tunable"
)

// widen sizes fleets with each value that the leader lacks, and measured ones if it is not measured.
// Without a proof one of them may be better, and then it starts again from that one.
func (s *search) widen(ctx context.Context) (best *outcome, err error) {
	for leader := s.leader(); leader != nil && (best == nil || leader.key() != best.key()); leader = s.leader() {
		best = leader
		w := widening{search: s, best: best, pins: s.pins(best)}
		w.single = s.tried.best(func(o *outcome) bool { return o.kind == onePool && !o.advisory })
		var all []sought
		for _, v := range s.otherValues(best) {
			has := s.tried.best(func(o *outcome) bool { return o.has(v.axis, v.label) }) != nil
			explored := v.axis == tunable.GPU || has && (v.axis == poolsAxis || !s.isShown(v.axis))
			if !explored {
				all = append(all, sought{shapes: s.shapesWith(v), axis: v.axis, shown: s.isShown(v.axis), asked: s.isOwnAxis(v.axis)})
			}
		}
		if !best.measured {
			unmeasuredPool := slices.ContainsFunc(s.shapes, func(h *shape) bool { return h.kind == onePool && !h.measured })
			all = append(all, sought{shapes: where(s.shapes, func(h *shape) bool { return h.measured }), shown: true, asked: unmeasuredPool})
		}
		if err := w.seekAll(ctx, all); err != nil {
			return nil, err
		}
	}
	return best, nil
}

// muchMore is the factor on the cost of a fleet beyond which another is no longer close to it.
const muchMore = 1.25

// widening looks for the fleets that are shown beside the best one.
type widening struct {
	*search
	best, single *outcome // the cheapest single pool may be nil
	pins         labels
}

// sought holds shapes of which the cheapest fleet is wanted.
type sought struct {
	shapes []*shape
	axis   string   // whose value they share, or ""
	known  *outcome // the cheapest so far, or nil
	shown  bool     // else a rough size of one of them is enough
	asked  bool     // the user has asked for them, so all are searched
}

func (w *widening) seekAll(ctx context.Context, all []sought) error {
	return w.lab.Runner.Each(ctx, len(all), func(ctx context.Context, i int) error { return w.seek(ctx, all[i]) })
}

// seek sizes the shape that is most like the best fleet, and if that never passes, the one most like the
// best single pool. It also searches the other shapes if they were asked for, or if those two cost much more.
func (w *widening) seek(ctx context.Context, want sought) (err error) {
	var o *outcome
	l := upTo(w.MaxGPUs).below(want.known)
	for _, some := range [][]*shape{want.shapes, ofKind(want.shapes, onePool)} {
		if o != nil || some == nil {
			continue
		}
		like := w.best
		if w.single != nil && len(ofKind(some, onePool)) == len(some) && like.kind != onePool {
			like = w.single
		}
		z := w.newSizer(l)
		if !want.shown {
			z.roughAbove = muchMore * w.best.cost()
		}
		nearest := slices.MinFunc(some, func(a, b *shape) int { return cmp.Compare(differences(a, like), differences(b, like)) })
		if o, err = z.from(ctx, nearest, like.candidate); err != nil {
			return err
		}
	}
	o = cmp.Or(o, want.known)
	poor := o == nil || want.axis != "" && o.cost() > muchMore*w.best.cost()
	if !want.asked && !(want.shown && poor) {
		return nil
	}
	shapes := want.shapes
	if pinned := where(shapes, func(h *shape) bool { return w.hasPins(h, want.axis) }); w.Axes == nil && pinned != nil && o != nil {
		shapes = pinned
	}
	_, err = w.find(ctx, shapes, l.below(o), cmp.Or(o, w.best))
	return err
}

// hasPins reports whether a shape has the pinned router and engine's settings, except on an axis.
func (w *widening) hasPins(h *shape, except string) bool {
	hasRouter := except == tunable.Router || h.labels[tunable.Router] == w.pins[tunable.Router]
	return hasRouter && w.hasPinnedEngine(h, w.pins, except)
}

// differences counts the axes in which a shape differs from an outcome.
func differences(h *shape, o *outcome) (n int) {
	for axis, label := range o.labels {
		if !h.has(axis, label) {
			n++
		}
	}
	return n
}
