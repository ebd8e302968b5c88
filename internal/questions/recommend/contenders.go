package recommend

import (
	"cmp"
	"context"
	"slices"
)

// contender is a shape at the cheapest size that has not failed yet.
type contender struct {
	*outcome     // on the given traffic
	passed   int // stages
	// outgrown: it has failed the next stage, and has not been sized again.
	outgrown bool
}

// enlist makes a contender of a fleet that has passed so many stages, unless it was one before.
func (c *confirmation) enlist(o *outcome, stages int) {
	if !c.enlisted[o.key()] {
		c.enlisted[o.key()] = true
		c.contenders = append(c.contenders, &contender{outcome: o, passed: stages})
	}
}

// leastCost returns what a contender will cost at least.
func (k *contender) leastCost() float64 {
	if !k.outgrown {
		return k.cost()
	}
	least := k.with(0, k.counts[0]+1).cost()
	for pool, n := range k.counts {
		least = min(least, k.with(pool, n+1).cost())
	}
	return least
}

// front returns the most promising of some contenders with a property, or nil.
func front(contenders []*contender, holds func(*outcome) bool) (best *contender) {
	for _, k := range contenders {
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
func (c *confirmation) cheapestWith(holds func(*outcome) bool) *outcome {
	standing := slices.DeleteFunc(slices.Clone(c.contenders), func(k *contender) bool { return k.outgrown })
	if k := front(standing, holds); k != nil {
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
func (c *confirmation) settle(ctx context.Context, demands ...demand) error {
	for {
		var open []*contender
		for _, d := range demands {
			k := front(c.contenders, d.holds)
			unsettled := k != nil && (k.outgrown || k.passed < d.stages)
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
func (c *confirmation) advance(ctx context.Context, k *contender) error {
	stage := c.stages[k.passed]
	if !k.outgrown && c.needsNoCopies(k.outcome) {
		k.passed = len(c.stages)
		return nil
	}
	if !k.outgrown {
		o, err := stage.try(ctx, k.candidate)
		if err != nil {
			return err
		}
		k.outgrown = !o.meets
		k.passed += rank(o.meets)
		return nil
	}
	o, err := stage.resize(ctx, k.shape, k.candidate, upTo(c.scope.MaxGPUs))
	if err != nil || o == nil {
		k.outcome = nil
		return err
	}
	k.outgrown = false
	k.passed++
	k.outcome, err = c.given.try(ctx, o.candidate)
	return err
}
