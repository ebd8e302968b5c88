package search

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
)

// The rows "if slower" and "no margin" name the fleet for servers of another speed. Users read them as answers, so these
// fleets get a wider search than those of the other rows.

// OtherSpeed is a side question whose servers have another speed than those of the best fleet.
type OtherSpeed struct {
	Slowdown float64                              // the factor on the predicted time of a forward pass
	Change   func(*sweep.Point) []keys.Assignment // gives servers that speed
	Limit    Limit
}

// minWideSaving is the factor by which a fleet must be cheaper to be worth the wider search. Given 22 GPUs, that search
// looks only for 20 or fewer.
const minWideSaving = 1.1

// SearchWider looks for a cheaper fleet at another speed among other layouts than those of best. cheapest is the fleet
// that [Settled.SizeWith] has found for that speed, or nil. It is returned unless another one costs less. st must run
// at the predicted speed.
func (st *Settled) SearchWider(ctx context.Context, speed OtherSpeed, best, cheapest *Outcome) (*Outcome, error) {
	// Slower servers cannot cost less than the best fleet.
	if speed.Slowdown > 1 && !costsMore(cheapest, best) {
		return cheapest, nil
	}

	cheapest, err := st.tryOtherDecodePools(ctx, speed, best, cheapest)
	if err != nil || st.keepsLayouts(speed, best, cheapest) {
		return cheapest, err
	}

	// To save a single GPU is not worth the search of all shapes.
	limit := speed.Limit.withWideSaving(cheapest)
	if cheapest != nil {
		const minSavedGPUs = 1.5
		gpus, cost := cheapest.Size()
		limit.maxCost = min(limit.maxCost, cost*(1-minSavedGPUs/float64(gpus)))
	}
	shapes := st.withoutSizedShapes(st.shapesThatMayFit(limit, speed.Slowdown, best), best)

	// A search of its own keeps these trials out of the results.
	wide := New(st.space).onTraffic(st.Uses().Checks.traffic).withSlowdown(speed.Slowdown).withScreening()
	found, err := wide.findAcrossCells(ctx, shapes, limit, cmp.Or(cheapest, best))
	if err != nil || found == nil {
		return cheapest, err
	}
	return st.cheaperAtSpeed(ctx, speed, found.Candidate, best, cheapest)
}

// keepsLayouts reports whether the search of all shapes is skipped, because it would take long. That needs a sparing answer.
//
// The fleet must also have the best fleet's shape, and a size that the speed explains. Otherwise a limit on latency decides,
// which another layout may meet far more cheaply. A slower fleet may exceed [minCostAt] by a quarter: if 14 GPUs win, servers
// that are 25 % slower need at least 17, so up to 21 are accepted.
func (st *Settled) keepsLayouts(speed OtherSpeed, best, cheapest *Outcome) bool {
	const maxCostFactor = 1.25
	if cheapest == nil || !st.isSparing() || len(Changes(cheapest.Shape, best.Shape)) > 0 {
		return false
	}

	if speed.Slowdown <= 1 {
		return best.Cost() <= grownBy(1+st.effort.Margin, cheapest.Candidate).Cost()
	}
	return cheapest.Cost() <= maxCostFactor*minCostAt(speed.Slowdown, best.Candidate)
}

// grownBy returns a candidate with each pool multiplied by a factor, and rounded up.
func grownBy(factor float64, c space.Candidate) space.Candidate {
	const rounding = 1e-9
	for pool, n := range c.Counts {
		c = c.With(pool, int(math.Ceil(float64(float64(n)*factor)-rounding)))
	}
	return c
}

// shapesThatMayFit returns the shapes whose cell may have a fleet within a limit after a slowdown. Each cell keeps the
// router of its best fleet, since the speed seldom changes which router wins.
func (st *Settled) shapesThatMayFit(limit Limit, slowdown float64, best *Outcome) (shapes []*space.Shape) {
	for _, cell := range st.space.Cells() {
		cellBest := cmp.Or(st.cheapestByCell[cell], best)
		if !st.mayLead(cell, best) || minCostAt(slowdown, cellBest.Candidate) > limit.maxCost {
			continue
		}

		router := cellBest.Labels()[tunable.Router]
		isKept := func(shape *space.Shape) bool { return shape.Cell == cell && shape.Has(tunable.Router, router) }
		cellShapes := lists.Filter(st.space.Shapes(), isKept)
		if cell.Kind == space.PairedPools && st.rulesOutPairs(cellShapes, limit, slowdown, best) {
			continue
		}
		shapes = append(shapes, cellShapes...)
	}
	return shapes
}

// withoutSizedShapes leaves out the single pools that [Settled.SizeWith] has already sized. A second search would
// repeat their trials, and one that passes only by chance would hide the other kinds of pools.
func (st *Settled) withoutSizedShapes(shapes []*space.Shape, best *Outcome) []*space.Shape {
	sizedShapes := append(st.otherShapes(best, st.isBrief), best.Shape)
	return lists.Filter(shapes, func(shape *space.Shape) bool {
		return shape.Kind != space.OnePool || !slices.Contains(sizedShapes, shape)
	})
}

// withWideSaving narrows a limit to the candidates that undercut an outcome, which may be nil, by [minWideSaving].
func (l Limit) withWideSaving(o *Outcome) Limit {
	if o != nil {
		l.maxCost = min(l.maxCost, o.Cost()/minWideSaving)
	}
	return l
}

// minCostAt estimates the least that a fleet costs after a slowdown, given the cheapest one before it. If 9 GPUs were
// needed, the work exceeded that of 8. Servers that are 25 % slower then need over 10, and so 11. Faster servers, such as
// those without the user's margin, have no such bound: they may meet a limit on latency in a much cheaper layout.
func minCostAt(slowdown float64, cheapest space.Candidate) float64 {
	if slowdown <= 1 {
		return 0
	}
	gpus, cost := cheapest.Size()
	minGPUs := int(float64(gpus-1)*slowdown) + 1
	return cost * float64(minGPUs) / float64(gpus)
}

// tryOtherDecodePools gives each other layout of a pair's decode pool one trial below the pair's cost, and sizes those
// that pass. Where TPOT decides, a decode pool needs another TP size rather than another number of instances.
func (st *Settled) tryOtherDecodePools(ctx context.Context, speed OtherSpeed, best, cheapest *Outcome) (*Outcome, error) {
	pair := cheapest
	if pair == nil || pair.Kind != space.PairedPools {
		return cheapest, nil
	}

	differsInDecode := func(shape *space.Shape) bool {
		return shape.Part(space.Prefill) == pair.Part(space.Prefill) && shape.Part(space.Decode) != pair.Part(space.Decode)
	}
	for _, shape := range lists.Filter(st.space.Shapes(), differsInDecode) {
		c := shape.WithCounts(cheapest.Counts...)
		numDecodeInstances := speed.Limit.withWideSaving(cheapest).maxInstances(c, space.Decode)
		if numDecodeInstances == 0 {
			continue
		}

		c = c.With(space.Decode, numDecodeInstances)
		o, err := st.Uses().Checks.Try(ctx, st.withChange(shape, speed.Change).WithCounts(c.Counts...))
		if err == nil && o.Passed {
			cheapest, err = st.cheaperAtSpeed(ctx, speed, c, best, cheapest)
		}
		if err != nil {
			return nil, err
		}
	}
	return cheapest, nil
}

// cheaperAtSpeed sizes the shape of a candidate that has passed, and returns the better of the result and cheapest.
func (st *Settled) cheaperAtSpeed(
	ctx context.Context, speed OtherSpeed, passed space.Candidate, best, cheapest *Outcome,
) (*Outcome, error) {
	shape := st.withChange(passed.Shape, speed.Change)
	o, err := st.Size(ctx, st.Uses().Checks, shape, passed, speed.Limit.Below(cheapest))
	if speed.Slowdown > 1 && costsMore(best, o) { // it has passed by chance
		return cheapest, err
	}
	return betterPassing(cheapest, o), err
}
