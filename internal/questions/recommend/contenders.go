package recommend

import (
	"cmp"
	"context"
	"slices"
)

// finalist is a shape at the cheapest size that has not failed yet.
type finalist struct {
	*outcome     // on the given traffic
	passed   int // stages
	// undersized: it has failed the next stage, and has not been sized again.
	undersized bool
}

// addFinalist makes a contender of a fleet that has passed so many stages, unless it was one before.
func (c *selection) addFinalist(o *outcome, stages int) {
	if !c.entered[o.key()] {
		c.entered[o.key()] = true
		c.finalists = append(c.finalists, &finalist{outcome: o, passed: stages})
	}
}

// leastCost returns what a contender will cost at least.
func (k *finalist) leastCost() float64 {
	if !k.undersized {
		return k.cost()
	}
	least := k.with(0, k.counts[0]+1).cost()
	for pool, n := range k.counts {
		least = min(least, k.with(pool, n+1).cost())
	}
	return least
}

// mostPromising returns the most promising of some contenders with a property, or nil.
func mostPromising(finalists []*finalist, holds func(*outcome) bool) (best *finalist) {
	for _, k := range finalists {
		if k.outcome == nil || !holds(k.outcome) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(k.leastCost(), best.leastCost()), simplerFirst(k.outcome, best.outcome)) < 0 {
			best = k
		}
	}
	return best
}

// cheapestWith returns the best fleet with a property, as far as the fleets have been tested. It may be nil.
func (c *selection) cheapestWith(holds func(*outcome) bool) *outcome {
	standing := slices.DeleteFunc(slices.Clone(c.finalists), func(k *finalist) bool { return k.undersized })
	if k := mostPromising(standing, holds); k != nil {
		return k.outcome
	}
	return nil
}

// demand asks for the cheapest fleet with a property that passes so many stages.
type demand struct {
	holds  func(*outcome) bool
	stages int
}

func canWin(o *outcome) bool { return !o.advisory }

// settle meets some demands. It always takes the most promising contender of each one step further, so
// that no fleet runs on many copies while a cheaper one may hold.
func (c *selection) settle(ctx context.Context, demands ...demand) error {
	for {
		var open []*finalist
		for _, d := range demands {
			k := mostPromising(c.finalists, d.holds)
			unsettled := k != nil && (k.undersized || k.passed < d.stages)
			if unsettled && !slices.Contains(open, k) {
				open = append(open, k)
			}
		}
		if open == nil {
			return nil
		}
		if err := c.scope.lab.Runner.Each(ctx, len(open), func(ctx context.Context, i int) error { return c.advance(ctx, open[i]) }); err != nil {
			return err
		}
	}
}

// advance tests a contender on its next stage, or sizes it again on the stage that it has failed. Its
// outcome becomes nil if no size holds.
func (c *selection) advance(ctx context.Context, k *finalist) error {
	stage := c.stages[k.passed]
	if !k.undersized && c.needsNoCopies(k.outcome) {
		k.passed = len(c.stages)
		return nil
	}
	if !k.undersized {
		o, err := stage.try(ctx, k.candidate)
		if err != nil {
			return err
		}
		k.undersized = !o.passed
		k.passed += oneIf(o.passed)
		return nil
	}
	o, err := stage.resize(ctx, k.shape, k.candidate, upTo(c.scope.MaxGPUs))
	if err != nil || o == nil {
		k.outcome = nil
		return err
	}
	k.undersized = false
	k.passed++
	k.outcome, err = c.given.try(ctx, o.candidate)
	return err
}
