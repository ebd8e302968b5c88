package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/study"
)

// savings prices the levers that the question does not admit, each by a short search below the cost of
// the best fleet if there is one that holds. They add to the levers of that fleet.
func (c *selection) savings(ctx context.Context, best *outcome, held labels) ([]study.Saving, error) {
	l := upTo(c.scope.MaxGPUs)
	if !c.nothingHolds {
		l = l.below(best)
	}
	var has []string
	if best != nil {
		has = best.levers
	}
	sets := c.scope.openLevers()
	found, err := each(ctx, c.scope.lab, sets, func(ctx context.Context, added []string) (*outcome, error) {
		if l.reach(c.space.shapes) == 0 {
			return nil, nil
		}
		sp, err := c.space.withLevers(ctx, has, added, held, func(at cell) bool { return c.mayLead(at, best) })
		if err != nil {
			return nil, err
		}
		return c.priceLevers(ctx, sp, l, best)
	})
	savings := []study.Saving{}
	for i, o := range found {
		if o != nil {
			savings = append(savings, study.Saving{Levers: sets[i], Fleet: fleetOf(c.scope, o)})
		}
	}
	cost := func(s study.Saving) float64 { return *cmp.Or(s.Fleet.USDPerHour, &s.Fleet.GPUs) }
	slices.SortStableFunc(savings, func(a, b study.Saving) int { return cmp.Compare(cost(a), cost(b)) })
	return savings, err
}

// mayLead reports whether a lever may well make the fleets of a cell cheaper than the best, which may be
// nil. That is so unless they are known to cost three times as much.
func (c *selection) mayLead(at cell, best *outcome) bool {
	const farBehind = 3
	own := c.cheapestWith(inCell(at))
	return best == nil || own == nil || own.cost() < farBehind*best.cost()
}

// priceLevers returns the cheapest fleet of a space that passes the stages of rivals. like may be nil.
func (c *selection) priceLevers(ctx context.Context, sp *space, l limit, like *outcome) (*outcome, error) {
	given := newSearch(sp).withScreening()
	first, err := given.find(ctx, sp.shapes, l, like)
	if err != nil || first == nil || c.rivalStages() == 0 {
		return first, err
	}
	judge := given.repeated(c.after(c.rivalStages()).repetition)
	o, err := judge.resize(ctx, first.shape, first.candidate, l)
	if err == nil && costsMore(o, first) { // other shapes may do better at the size that the copies need
		var other *outcome
		other, err = judge.find(ctx, sp.shapes, l.below(o), cmp.Or(o, like, first))
		o = better(o, other)
	}
	if err != nil || o == nil {
		return nil, err
	}
	return given.try(ctx, o.candidate)
}

// heldValues returns the values that a short search holds constant. best may be nil.
func (c *selection) heldValues(best *outcome) labels {
	single := c.given.tried.best(func(o *outcome) bool { return o.kind == onePool && canWin(o) })
	return c.scope.heldValues(shapeOf(best), shapeOf(single))
}
