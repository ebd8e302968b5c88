package search

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// finalist is a shape that has passed on the given traffic, at the cheapest size that has not failed on copies.
type finalist struct {
	*Outcome     // on the given traffic
	passed   int // stages
	// undersized reports that it has failed the next stage, and has not been sized again.
	undersized bool
	// preference is higher if headroom has put it before others of its cost.
	preference int
}

// addFinalist makes a finalist of a fleet that has passed so many stages, unless it was one before.
func (sel *Selection) addFinalist(o *Outcome, stages int) {
	if !sel.entered[o.Key()] {
		sel.entered[o.Key()] = true
		sel.finalists = append(sel.finalists, &finalist{Outcome: o, passed: stages})
	}
}

// leastCost returns a lower bound on what a finalist will cost. An undersized one needs at least one more
// instance.
func (k *finalist) leastCost() float64 {
	if !k.undersized {
		return k.Cost()
	}
	least := k.With(0, k.Counts[0]+1).Cost()
	for pool, n := range k.Counts {
		least = min(least, k.With(pool, n+1).Cost())
	}
	return least
}

// mostPromising returns the finalist with a property that may still cost least, or nil.
func mostPromising(finalists []*finalist, holds func(*Outcome) bool) (best *finalist) {
	for _, k := range finalists {
		if k.Outcome == nil || !holds(k.Outcome) {
			continue
		}
		if best == nil || morePromisingFirst(k, best) < 0 {
			best = k
		}
	}
	return best
}

func morePromisingFirst(a, b *finalist) int {
	return cmp.Or(cmp.Compare(a.leastCost(), b.leastCost()), b.preference-a.preference, simplerFirst(a.Outcome, b.Outcome))
}

// cheapestWith returns the best fleet with a property, as far as the fleets have been tested. It may be nil.
func (sel *Selection) cheapestWith(holds func(*Outcome) bool) *Outcome {
	standing := slices.DeleteFunc(slices.Clone(sel.finalists), func(k *finalist) bool { return k.undersized })
	if k := mostPromising(standing, holds); k != nil {
		return k.Outcome
	}
	return nil
}

// demand asks for the cheapest fleet with a property that passes so many stages.
type demand struct {
	holds  func(*Outcome) bool
	stages int
}

// canWin reports whether an outcome may become the answer.
func canWin(o *Outcome) bool { return !o.IsAdvisory() }

// settle tests finalists until each demand is met or has no finalist left. It always takes the most promising
// finalist of each demand one step further, so no fleet runs on many copies while a cheaper one may hold.
func (sel *Selection) settle(ctx context.Context, demands ...demand) error {
	for {
		var open []*finalist
		for _, d := range demands {
			k := mostPromising(sel.finalists, d.holds)
			unsettled := k != nil && (k.undersized || k.passed < d.stages)
			if unsettled && !slices.Contains(open, k) {
				open = append(open, k)
			}
		}
		if open == nil {
			return nil
		}
		advance := func(ctx context.Context, i int) error { return sel.advance(ctx, open[i]) }
		if err := sel.scope.Lab.Runner.Each(ctx, len(open), advance); err != nil {
			return err
		}
	}
}

// settleWinner is [Selection.settle] for the fleet that wins. The search has tried the other shapes only below the
// leader's cost. So when the first fleet of a cost fails, its neighbours are tried at that cost before it grows.
func (sel *Selection) settleWinner(ctx context.Context) error {
	for {
		k := mostPromising(sel.finalists, canWin)
		if k == nil || !k.undersized && k.passed >= len(sel.stages) {
			return nil
		}
		err := sel.advance(ctx, k)
		if err == nil && k.Outcome != nil && k.undersized && k.Cost() != sel.failedCost && sel.baseSearch.takes(equalNeighbours) {
			sel.failedCost = k.Cost()
			err = sel.enter(ctx, sel.baseSearch.neighbours(k.Outcome))
		}
		if err != nil {
			return err
		}
	}
}

// advance tests a finalist on its next stage, or sizes it again on the stage that it has failed. Its
// outcome becomes nil if no size holds.
func (sel *Selection) advance(ctx context.Context, k *finalist) error {
	stage := sel.stages[k.passed]
	if !k.undersized && sel.needsNoCopies(k.Outcome) {
		k.passed = len(sel.stages)
		return nil
	}
	if !k.undersized {
		for _, later := range sel.stages[k.passed+1:] {
			defer later.guess(k.Candidate)()
		}
		defer stage.guess(stage.newSizer(UpTo(sel.scope.MaxGPUs)).grown(k.Candidate, 1)...)()
		o, err := stage.Try(ctx, k.Candidate)
		if err != nil {
			return err
		}
		k.undersized = !o.Passed
		k.preference *= space.OneIf(o.Passed)
		k.passed += space.OneIf(o.Passed)
		return nil
	}
	like := k.Candidate
	if miss := stage.tried.get(like); k.Kind == space.PairedPools && miss != nil { // mostly only one pool is too small
		pool := miss.shortPool()
		like = like.With(pool, like.Counts[pool]+1)
	}
	o, err := stage.Resize(ctx, k.Shape, like, UpTo(sel.scope.MaxGPUs))
	if err != nil || o == nil {
		k.Outcome = nil
		return err
	}
	k.undersized = false
	k.passed++
	k.Outcome, err = sel.baseSearch.Try(ctx, o.Candidate)
	return err
}
