package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// A side question asks for the answer with one input changed. It sizes the answer's own shape, and then gives each
// other shape one trial just below that cost, because more instances do not shorten a forward pass, and a single
// instance can shrink only by its layout.

// otherShapes returns the single pools on a fleet's GPU type that a side question tries, the most similar first. These
// have the fleet's router or the likeliest one, and with onlyLayouts its engine settings too. The user's own grid is
// searched whole.
func (sel *Selection) otherShapes(fleet *Outcome, onlyLayouts bool) []*space.Shape {
	var single *space.Shape
	if fleet.Kind == space.OnePool {
		single = fleet.Shape
	}
	held := sel.scope.HeldValues(fleet.Shape, single)
	list := lists.Filter(space.OfKind(sel.space.Shapes(), space.OnePool), func(h *space.Shape) bool {
		switch {
		case h == fleet.Shape || h.GPU != fleet.GPU:
			return false
		case onlyLayouts && sel.scope.Axes == nil:
			return sel.scope.HasHeldValues(h, held, "")
		}
		return h.IsInitial() || h.Has(tunable.Router, held[tunable.Router])
	})
	slices.SortStableFunc(list, func(a, b *space.Shape) int {
		return cmp.Compare(a.Differences(fleet.Shape), b.Differences(fleet.Shape))
	})
	return list
}

// undercut returns the cheapest fleet within a limit among o, which may be nil, and the other shapes. size finds that of
// one shape from its largest candidate. A brief answer that has a fleet tries only other layouts.
func (sel *Selection) undercut(fleet, o *Outcome, l Limit, size func(space.Candidate, Limit) (*Outcome, error)) (*Outcome, error) {
	onlyLayouts := sel.Uses().isRough || sel.roughSides && o != nil
	for _, h := range sel.otherShapes(fleet, onlyLayouts) {
		below := l.Below(o)
		if o != nil && sel.Uses().isRough { // a smaller gain may be that of the rough sizes
			below = l.clearlyBelow(o)
		}
		for _, largest := range below.Largest(h, nil) {
			other, err := size(largest, below)
			if err != nil {
				return nil, err
			}
			o = better(o, other)
		}
	}
	return o, nil
}

// clearlyBelow narrows a limit to the candidates that undercut an outcome by more than [sweep.Tolerance].
func (l Limit) clearlyBelow(o *Outcome) Limit {
	const rounding = 1e-9
	l.cost = min(l.cost, o.Cost()/sweep.Tolerance-rounding)
	return l
}

// Changes returns the values of a shape, by their axes, that another lacks.
func Changes(h, other *space.Shape) (changes map[string]string) {
	changes = map[string]string{}
	for axis, label := range h.Labels() {
		if !other.Has(axis, label) {
			changes[axis] = label
		}
	}
	return changes
}

// SizeWith returns the cheapest fleet with a change to its servers, or nil. s and l are as for [Selection.Size].
// size guesses the result as a multiple of the best fleet. Above 1, the change cannot save GPUs.
func (sel *Selection) SizeWith(
	ctx context.Context, s *Search, best *Outcome, change func(*sweep.Point) []keys.Assignment, size float64, l Limit,
) (*Outcome, error) {
	changed := func(h *space.Shape) *space.Shape {
		b, _, err := space.Smallest(h).Configure()
		if err != nil {
			return h
		}
		p, err := sel.scope.Lab.Point(b)
		if err != nil { // its trial is refused too
			return h.AuxiliaryWith()
		}
		return h.AuxiliaryWith(change(p)...)
	}
	o, err := sel.Size(ctx, s, changed(best.Shape), best.Times(size), l)
	isImplausible := size < 1 && costsMore(o, best) // a part of a fleet may need more than its share
	if err == nil && isImplausible && s != sel.Uses().Checks {
		o, err = sel.Size(ctx, sel.Uses().Checks, changed(best.Shape), best.Candidate, l)
	}
	if err != nil {
		return nil, err
	}
	if size > 1 && !costsMore(o, best) { // whatever a short trace shows
		return sel.AtLeast(ctx, o, best)
	}
	return sel.undercut(best, o, l, func(c space.Candidate, l Limit) (*Outcome, error) {
		other, err := sel.Size(ctx, s, changed(c.Shape), c, l)
		if size > 1 && costsMore(best, other) { // it has passed by chance
			return nil, err
		}
		return other, err
	})
}

// OnAnyGPU returns the cheapest fleet of any GPU type with a change that cannot save GPUs, or nil. o is the result of
// [Selection.SizeWith] for the best fleet. A type that costs as much as that even without the change needs no trial.
func (sel *Selection) OnAnyGPU(
	ctx context.Context, best, o *Outcome, change func(*sweep.Point) []keys.Assignment, size float64, l Limit,
) (*Outcome, error) {
	for _, at := range sel.space.Cells() {
		rival := sel.cheapestWith(inCell(at))
		if at.GPU == best.GPU || !costsMore(o, rival) {
			continue
		}
		other, err := sel.SizeWith(ctx, sel.Uses().Checks, rival, change, size, l.Below(o))
		if err != nil {
			return nil, err
		}
		o = better(o, other)
	}
	return o, nil
}

// Moves tests the size of a fleet against an opposite. If that changes by more than [sweep.Tolerance], the new size is
// found to a tenth. If the fleet is no answer, any size within the limit moves the answer. Moves returns nil if the
// opposite cannot run.
func (sel *Selection) Moves(ctx context.Context, opposite *sweep.SensitivityCase, fleet *Outcome, isAnswer bool, l Limit) (*study.Dependence, error) {
	const firstGuess = 1.4
	s := sel.Under(opposite, fleet)
	d := opposite.Dependence()
	near := l.Largest(fleet.Shape, fleet)[0]
	if isAnswer {
		d.GPUs = fleet.GPUs
		near = tolerated(fleet.Candidate, d.Harder)
		if !d.Harder {
			l = l.clearlyBelow(fleet)
		}
	}
	var own *Outcome
	z := s.newTenthSizer(l)
	if d.Harder || l.admits(near) { // else it cannot shrink
		o, err := z.test(ctx, near)
		switch {
		case err != nil || o.Status == study.Refused:
			return nil, err
		case o.Passed && d.Harder:
			d.Trials = 1
			return d, nil
		case d.Harder:
			own, err = z.from(ctx, near.Shape, near.Times(firstGuess))
		case o.Passed:
			z.guess = near.Times(1 / firstGuess).Counts
			own, err = z.descend(ctx, o)
		}
		if err != nil {
			return nil, err
		}
	}
	o, err := sel.undercut(fleet, own, l, func(c space.Candidate, l Limit) (*Outcome, error) {
		return s.newTenthSizer(l).from(ctx, c.Shape, c)
	})
	d.Trials = s.trials()
	switch {
	case o == nil:
		d.Moves = d.Harder
	case !isAnswer:
		d.Moves = true
	default:
		d.Moves = (!d.Harder || o.Cost() > sweep.Tolerance*fleet.Cost()) && !isRounding(o.NumGPUs(), fleet.NumGPUs())
	}
	if d.Moves {
		d.GPUs = nil
	}
	if d.Moves && o != nil {
		d.GPUs = o.GPUs
		d.Changes = Changes(o.Shape, fleet.Shape)
	}
	return d, err
}

// isRounding reports whether two fleets differ by a single GPU, as the least change of the traffic can make them do.
// In the smallest fleets that GPU is a quarter or more, and counts.
func isRounding(gpus, others int) bool {
	const smallest = 4
	return max(gpus, others)-min(gpus, others) == 1 && min(gpus, others) > smallest
}

func (s *Search) newTenthSizer(l Limit) *sizer {
	z := s.newSizer(l)
	z.roughAbove = 0
	z.roughParts = 10
	return z
}

// tolerated returns the largest size within the tolerance above a candidate, or the largest beyond it below.
func tolerated(c space.Candidate, above bool) space.Candidate {
	const rounding = 1e-9
	for pool, n := range c.Counts {
		size := float64(n)/sweep.Tolerance - rounding
		if above {
			size = float64(float64(n)*sweep.Tolerance) + rounding
		}
		c = c.With(pool, max(1, int(size)))
	}
	return c
}

// LoadUnder is [sweep.Lab.LoadUnder] for the largest fleet of each layout. fleet has run at the load ran, which is
// the answer, unless that is 0.
func (sel *Selection) LoadUnder(
	ctx context.Context, opposite *sweep.SensitivityCase, fleet *Outcome, axis string, ran, answer float64,
) (*study.Dependence, error) {
	s := sel.Under(opposite, fleet)
	l := UpTo(sel.scope.MaxGPUs)
	left := []space.Candidate{fleet.Candidate}
	isNoLarger := func(c space.Candidate) bool { return c.Cost() <= fleet.Cost() }
	left = append(left, slices.DeleteFunc(l.Largest(fleet.Shape, fleet), isNoLarger)...)
	for _, h := range sel.otherShapes(fleet, true) {
		left = append(left, l.Largest(h, nil)...)
	}
	trials := 0
	d, err := sel.scope.Lab.LoadUnder(opposite, axis, answer, func(load float64) (first *study.Trial, err error) {
		for i, c := range left {
			b, _, err := c.Configure()
			if err != nil {
				continue
			}
			t, err := s.scaledOn(ctx, axis, b, load/ran)
			trials++
			if err != nil || t.Meets(&sel.scope.Lab.Target) {
				left = left[i:] // those that have failed here take no higher load
				return t, err
			}
			first = cmp.Or(first, t)
		}
		return first, nil
	})
	if d != nil {
		d.Trials = trials
		if d.Moves {
			d.Changes = Changes(left[0].Shape, fleet.Shape)
		}
	}
	return d, err
}
