package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// Savings says what the levers that the user has not admitted would save, the cheapest fleet first. Each set of
// levers is added to those of the best fleet, and gets a short search without a proof. That search keeps the held
// values, and stays below the best fleet's cost if that fleet holds.
func (sel *Selection) Savings(ctx context.Context, best *Outcome, held space.Labels) ([]study.Saving, error) {
	l := UpTo(sel.scope.MaxGPUs)
	if !sel.nothingHolds {
		l = l.Below(best)
	}
	var has []string
	if best != nil {
		has = best.Levers()
	}
	sets := sel.scope.OpenLevers()
	found, err := Each(ctx, sel.scope.Lab, sets, func(ctx context.Context, added []string) (*Outcome, error) {
		if l.reach(sel.space.Shapes()) == 0 {
			return nil, nil
		}
		sp, err := sel.space.WithLevers(ctx, has, added, held, func(at space.Cell) bool { return sel.mayLead(at, best) })
		if err != nil {
			return nil, err
		}
		return sel.priceLevers(ctx, sp, l, best)
	})
	savings := []study.Saving{}
	for i, o := range found {
		if o != nil {
			savings = append(savings, study.Saving{Levers: sets[i], Fleet: FleetOf(sel.scope, o)})
		}
	}
	cost := func(s study.Saving) float64 { return *cmp.Or(s.Fleet.USDPerHour, &s.Fleet.GPUs) }
	slices.SortStableFunc(savings, func(a, b study.Saving) int { return cmp.Compare(cost(a), cost(b)) })
	return savings, err
}

// mayLead reports whether a lever may well make the fleets of a cell cheaper than the best, which may be
// nil. That is so unless they are known to cost three times as much.
func (sel *Selection) mayLead(at space.Cell, best *Outcome) bool {
	const farBehind = 3
	own := sel.cheapestWith(inCell(at))
	return best == nil || own == nil || own.Cost() < farBehind*best.Cost()
}

// priceLevers returns the cheapest fleet of a space that also passes the stages of the rivals, or nil. like is a
// similar fleet, or nil.
func (sel *Selection) priceLevers(ctx context.Context, sp *space.Space, l Limit, like *Outcome) (*Outcome, error) {
	given := New(sp).withScreening()
	first, err := given.find(ctx, sp.Shapes(), l, like)
	rivals := sel.Uses().Rivals
	if err != nil || first == nil || rivals == nil {
		return first, err
	}
	judge := given.on(rivals.traffic)
	o, err := judge.Resize(ctx, first.Shape, first.Candidate, l)
	if err == nil && costsMore(o, first) { // other shapes may do better at the size that the copies need
		var other *Outcome
		other, err = judge.find(ctx, sp.Shapes(), l.Below(o), cmp.Or(o, like, first))
		o = better(o, other)
	}
	if err != nil || o == nil {
		return nil, err
	}
	return given.Try(ctx, o.Candidate)
}

// HeldValues returns the values that a short search holds constant. best may be nil.
func (sel *Selection) HeldValues(best *Outcome) space.Labels {
	single := sel.baseSearch.tried.best(func(o *Outcome) bool { return o.Kind == space.OnePool && canWin(o) })
	return sel.scope.HeldValues(shapeOf(best), shapeOf(single))
}
