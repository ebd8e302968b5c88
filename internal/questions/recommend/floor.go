package recommend

import (
	"context"
	"slices"
)

const (
	// widest is the most shapes that are tried against the same bound. It must not depend on the cores.
	widest = 16
	// shapesAtASize is about the most that are tried before the GPUs double. A size that is too large costs
	// only a few trials.
	shapesAtASize = 6
)

// minimizer is a search for the cheapest candidate of some shapes. It takes fewer instances to be no better,
// which is nearly always so.
type minimizer struct {
	search *search
	best   *outcome
	// hasUsual: the shapes include those of the usual router, which stand for redundant candidates.
	hasUsual bool
	failed   map[*shape]*outcome // the last miss of each shape
}

func (s *search) newMinimizer(shapes []*shape) *minimizer {
	return &minimizer{search: s, hasUsual: hasUsualRouter(shapes), failed: map[*shape]*outcome{}}
}

// run doubles the GPUs, from a first guess, until a scout passes, and makes that as small as it can be.
// Every other shape then gets one trial just below the best cost. So does the shape in a gap, if the two
// beside it miss different bounds.
func (f *minimizer) run(ctx context.Context, shapes []*shape, l limit, fromGPUs int) error {
	initial := where(shapes, func(h *shape) bool { return h.initial })
	most := l.reach(shapes)
	for turn, gpus := 0, max(1, fromGPUs); f.best == nil && gpus < most; turn++ {
		size := limit{gpus, l.cost}
		fitting := where(initial, func(h *shape) bool { return size.admits(smallest(h)) })
		if err := f.improve(ctx, inTurn(fitting, turn), size); err != nil {
			return err
		}
		gpus *= 2
	}
	if err := f.improve(ctx, slices.Concat(initial, where(shapes, func(h *shape) bool { return !h.initial })), l); err != nil {
		return err
	}
	var between []*shape
	for _, g := range f.search.space.gaps {
		below, above := f.failed[g.below], f.failed[g.above]
		if below != nil && above != nil && below.MostlyTPOT != above.MostlyTPOT {
			between = append(between, g.between)
		}
	}
	return f.improve(ctx, between, l)
}

// mostFailed returns the most instances with which a shape of one pool has failed, or 0.
func (f *minimizer) mostFailed(h *shape) int {
	if o := f.failed[h]; o != nil && len(o.counts) == 1 {
		return o.counts[0]
	}
	return 0
}

// inTurn returns a few of some scouts, evenly spread, and others at the next turn.
func inTurn(initial []*shape, turn int) (some []*shape) {
	stride := (len(initial) + shapesAtASize - 1) / shapesAtASize
	for i, h := range initial {
		if i%stride == turn%stride {
			some = append(some, h)
		}
	}
	return some
}

// improve tries each shape at the largest size that would be cheaper, in rounds of 1, 2, 4, … shapes.
func (f *minimizer) improve(ctx context.Context, shapes []*shape, l limit) error {
	for width := 1; len(shapes) > 0; {
		var round []candidate
		for ; len(round) < width && len(shapes) > 0; shapes = shapes[1:] {
			round = append(round, f.largestCheaper(shapes[0], l)...)
		}
		outcomes, err := each(ctx, f.search.scope.lab, round, f.search.try)
		if err != nil {
			return err
		}
		before := f.best
		for _, o := range outcomes {
			if err := f.take(ctx, o, l); err != nil {
				return err
			}
		}
		width = min(2*width, widest)
		if f.best != before { // the next shapes may pass too, and a pass costs far more than a miss
			width = 1
		}
	}
	return nil
}

// largestCheaper returns the largest candidates of a shape that would be cheaper, and that may pass.
func (f *minimizer) largestCheaper(h *shape, l limit) []candidate {
	return slices.DeleteFunc(l.below(f.best).largest(h, f.best), func(c candidate) bool { return c.counts[0] <= f.mostFailed(h) || f.hasUsual && c.isRedundant() })
}

// take learns from an outcome, which an earlier one of its round may have overtaken.
func (f *minimizer) take(ctx context.Context, o *outcome, l limit) (err error) {
	if o.passed && !l.below(f.best).admits(o.candidate) {
		f.best = better(f.best, o)
		largest := f.largestCheaper(o.shape, l)
		if len(largest) == 0 {
			return nil
		}
		if o, err = f.search.try(ctx, largest[0]); err != nil {
			return err
		}
	}
	if !o.passed {
		f.failed[o.shape] = o
		return nil
	}
	z := f.search.newSizer(l)
	if len(o.counts) == 1 && f.failed[o.shape] != nil {
		z.failed = []*outcome{f.failed[o.shape]}
	}
	f.best, err = z.descend(ctx, o)
	if z.failed != nil {
		f.failed[o.shape] = z.failed[len(z.failed)-1]
	}
	return err
}
