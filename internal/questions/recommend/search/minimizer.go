package search

import (
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

const (
	// widest is the most shapes that run side by side against the same bound. It must not depend on the
	// number of cores, or else the answer would.
	widest = 16
	// About so many initial shapes are tried before the GPUs double. Few suffice, because a size that is too
	// large costs only a few more trials.
	shapesAtASize = 6
)

// minimizer finds the cheapest candidate among shapes that are sized as a whole. It assumes that fewer instances
// are no better, which is nearly always so. One trial just below the best cost then rules a shape out.
type minimizer struct {
	search *Search
	best   *Outcome
	// hasUsual reports that the shapes include some with the usual router, so redundant candidates can be skipped.
	hasUsual bool
	failed   map[*space.Shape]*Outcome // the last miss of each shape
}

func (s *Search) newMinimizer(shapes []*space.Shape) *minimizer {
	return &minimizer{search: s, hasUsual: space.HasUsualRouter(shapes), failed: map[*space.Shape]*Outcome{}}
}

// run doubles the GPUs, from a first guess, until one of the initial shapes passes, and makes that fleet as small
// as it can be. Every other shape then gets one trial just below the best cost, and shrinks if it passes.
//
// Last come the gaps. If a shape mostly misses TTFT with a budget of 512 tokens and TPOT with 2,048, it may meet
// both with 1,024, so that budget gets such a trial too.
func (m *minimizer) run(ctx context.Context, shapes []*space.Shape, l Limit, fromGPUs int) error {
	initial := lists.Filter(shapes, (*space.Shape).IsInitial)
	most := l.reach(shapes)
	for turn, gpus := 0, max(1, fromGPUs); m.best == nil && gpus < most; turn++ {
		size := Limit{gpus, l.cost}
		fitting := lists.Filter(initial, func(h *space.Shape) bool { return size.admits(space.Smallest(h)) })
		if m.search.takes(fewAtASize) {
			fitting = inTurn(fitting, turn)
		}
		if err := m.improve(ctx, m.defaultsFirst(fitting), size); err != nil {
			return err
		}
		gpus *= 2
	}
	others := lists.Filter(shapes, func(h *space.Shape) bool { return !h.IsInitial() })
	if err := m.improve(ctx, slices.Concat(m.defaultsFirst(initial), others), l); err != nil {
		return err
	}
	var between []*space.Shape
	for _, g := range m.search.space.Gaps() {
		below, above := m.failed[g.Below], m.failed[g.Above]
		missOtherBounds := below != nil && above != nil && below.MostlyTPOT != above.MostlyTPOT
		if missOtherBounds && m.search.takes(budgetGaps) {
			between = append(between, g.Between)
		}
	}
	return m.improve(ctx, between, l)
}

// mostFailed returns the most instances with which a shape of one pool has failed, or 0.
func (m *minimizer) mostFailed(h *space.Shape) int {
	if o := m.failed[h]; o != nil && len(o.Counts) == 1 {
		return o.Counts[0]
	}
	return 0
}

// inTurn returns a few of some shapes, evenly spread over the list. The next turn gets others.
func inTurn(initial []*space.Shape, turn int) (some []*space.Shape) {
	stride := (len(initial) + shapesAtASize - 1) / shapesAtASize
	for i, h := range initial {
		if i%stride == turn%stride {
			some = append(some, h)
		}
	}
	return some
}

// defaultsFirst sorts shapes so that those with the engine's defaults, which win a tie, reach a cost before others.
func (m *minimizer) defaultsFirst(shapes []*space.Shape) []*space.Shape {
	if m.search.takes(defaultsLead) {
		slices.SortStableFunc(shapes, func(a, b *space.Shape) int { return a.Tuned() - b.Tuned() })
	}
	return shapes
}

// improve tries each shape at the largest size that would be cheaper than the best. It runs 1, 2, 4, … shapes side
// by side while they fail, and starts again with one when the best has changed.
func (m *minimizer) improve(ctx context.Context, shapes []*space.Shape, l Limit) error {
	for width := 1; len(shapes) > 0; {
		var round []space.Candidate
		for ; len(round) < width && len(shapes) > 0; shapes = shapes[1:] {
			round = append(round, m.largestCheaper(shapes[0], l)...)
		}
		withdraw := m.search.guess(m.likelyAfter(round, shapes, l)...)
		outcomes, err := Each(ctx, m.search.scope.Lab, round, m.search.Try)
		withdraw()
		if err != nil {
			return err
		}
		before := m.best
		for _, o := range outcomes {
			if err := m.take(ctx, o, l); err != nil {
				return err
			}
		}
		width = min(2*width, widest)
		if m.best != before { // the next shapes may pass too, and a pass costs far more than a miss
			width = 1
		}
	}
	return nil
}

// likelyAfter returns the candidates that follow a round: those of the next shapes, and smaller sizes of any that pass.
func (m *minimizer) likelyAfter(round []space.Candidate, next []*space.Shape, l Limit) (list []space.Candidate) {
	for _, h := range next[:min(len(next), widest)] {
		list = append(list, m.largestCheaper(h, l)...)
	}
	for _, c := range round {
		list = append(list, withOneFewer(c)...)
	}
	return list
}

// largestCheaper returns the largest candidates of a shape that would be cheaper, and that may pass.
func (m *minimizer) largestCheaper(h *space.Shape, l Limit) []space.Candidate {
	return slices.DeleteFunc(l.Below(m.best).Largest(h, m.best), func(c space.Candidate) bool {
		isTooSmall := c.Counts[0] <= m.mostFailed(h)
		return isTooSmall || m.hasUsual && c.IsRedundant()
	})
}

// take records a miss, or shrinks a candidate that has passed and makes it the best. Another shape of the same
// round may have lowered the best cost meanwhile. The candidate's shape is then tried again below that cost.
func (m *minimizer) take(ctx context.Context, o *Outcome, l Limit) (err error) {
	if o.Passed && !l.Below(m.best).admits(o.Candidate) {
		m.best = better(m.best, o)
		largest := m.largestCheaper(o.Shape, l)
		if len(largest) == 0 {
			return nil
		}
		o, err = m.search.Try(ctx, largest[0])
		if err != nil {
			return err
		}
	}
	if !o.Passed {
		m.failed[o.Shape] = o
		return nil
	}
	z := m.search.newSizer(l)
	if len(o.Counts) == 1 && m.failed[o.Shape] != nil {
		z.failed = []*Outcome{m.failed[o.Shape]}
	}
	m.best, err = z.descend(ctx, o)
	if z.failed != nil {
		m.failed[o.Shape] = z.failed[len(z.failed)-1]
	}
	return err
}
