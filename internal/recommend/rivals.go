package recommend

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/tunable"
)

// testAll confirms the cheapest fleet, and tests those that are shown beside it. Where the copies need
// more than the given traffic, the shapes were compared at the wrong size, so it searches them again.
// It returns the cheapest fleet that holds, or nil.
func (c *confirmation) testAll(ctx context.Context, winner *outcome) (*outcome, error) {
	if _, err := c.confirm(ctx); err != nil {
		return nil, err
	}
	for i, stage := range c.stages {
		if slices.ContainsFunc(stage.tried.candidates(), func(o *outcome) bool { return !o.meets }) {
			c.refuted = i + 1
		}
	}
	demands := []demand{{canWin, len(c.stages)}}
	for _, holds := range c.shownRivals() {
		demands = append(demands, demand{holds, c.rivalStages()})
	}
	for _, again := range []func(context.Context, *search, *outcome) error{c.searchCells, c.searchValues} {
		if err := c.settle(ctx, demands...); err != nil {
			return nil, err
		}
		if err := again(ctx, c.after(c.rivalStages()), winner); err != nil {
			return nil, err
		}
		c.enlistRivals()
	}
	err := c.settle(ctx, demands...)
	return c.cheapestWith(canWin), err
}

// costsMore reports whether an outcome costs more than another. nil costs more than any.
func costsMore(a, b *outcome) bool { return b != nil && (a == nil || a.cost() > b.cost()) }

// hasRisen reports whether the copies need a dearer fleet in a cell than the given traffic.
func (c *confirmation) hasRisen(at cell) bool {
	return costsMore(c.cheapestWith(inCell(at)), c.tried.best(inCell(at)))
}

// searchCells looks on some copies for cheaper fleets in each cell whose cost has risen. A split that was
// not found is sought again if the single pool's cost has risen, because that was its limit.
func (c *confirmation) searchCells(ctx context.Context, judge *search, winner *outcome) error {
	type job struct {
		shapes []*shape
		limit  limit
		like   *outcome
	}
	var jobs []job
	for _, shapes := range groupBy(c.likely(), func(h *shape) cell { return h.cell }) {
		at := shapes[0].cell
		single := cell{at.gpu, onePool}
		own, one := c.cheapestWith(inCell(at)), c.cheapestWith(inCell(single))
		switch l := upTo(c.MaxGPUs); {
		case own != nil && c.hasRisen(at):
			jobs = append(jobs, job{shapes, l.below(own), own})
		case own == nil && at.kind == pairedPools && (c.hasRisen(at) || c.hasRisen(single)):
			jobs = append(jobs, job{shapes, l.forSplits(one, shapes), cmp.Or(one, winner)})
		case own == nil && c.hasRisen(at):
			jobs = append(jobs, job{shapes, l, winner})
		}
	}
	_, err := each(ctx, c.Study, jobs, func(ctx context.Context, j job) (*outcome, error) { return judge.find(ctx, j.shapes, j.limit, j.like) })
	return err
}

// searchValues looks on some copies for the other values of the axes that are shown, if another shape has
// replaced the winner's. They were sought among the shapes that are like the winner.
func (c *confirmation) searchValues(ctx context.Context, judge *search, winner *outcome) error {
	best := c.cheapestWith(canWin)
	if best == nil || best.shape == winner.shape {
		return nil
	}
	w := widening{search: judge, best: best, single: c.cheapestWith(inCell(cell{best.gpu, onePool})), pins: c.pins(best)}
	var all []sought
	for _, v := range c.otherValues(best) {
		known := c.cheapestWith(c.withValue(v))
		if v.axis != tunable.GPU && c.isShown(v.axis) && costsMore(known, best) {
			all = append(all, sought{shapes: c.shapesWith(v), axis: v.axis, known: known, shown: true})
		}
	}
	return w.seekAll(ctx, all)
}

// enlistRivals makes contenders of the fleets that have passed the stages of rivals on the way.
func (c *confirmation) enlistRivals() {
	stages := c.rivalStages()
	for _, o := range c.after(stages).tried.cheapestSizes() {
		isListed := slices.ContainsFunc(c.contenders, func(k *contender) bool { return k.outcome != nil && k.key() == o.key() })
		if !isListed && !c.isRefuted(o) {
			c.contenders = append(c.contenders, &contender{outcome: c.tried.get(o.candidate), passed: stages})
		}
	}
}
