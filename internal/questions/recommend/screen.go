package recommend

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
)

// A screen is a search that compares shapes for another one. A pool of many instances runs there with a few
// of them, on that share of the traffic. Its results only say which candidates are worth a whole run.

const (
	// The part of a pool has at least so many instances and GPUs, and keeps so many calls and tasks of a log.
	leastPartInstances = 3
	leastPartGPUs      = 4
	leastPartCalls     = 2000
	leastPartTasks     = 100
	// partRoom is the factor on the cost that a pool may have there, because a part needs more than its share.
	partRoom = 1.1
	// runnersUp is the number of shapes beside the best that go on to the whole traffic.
	runnersUp = 2
)

// withScreening gives a search a screen, unless a fixed number of tasks is active: fewer are measured for longer.
func (s *search) withScreening() *search {
	if !s.scope.traffic.fixedTasks {
		s.screening = newSearch(s.space)
		s.screening.full = s
	}
	return s
}

// scaledDown returns the instances with which a candidate runs, and their share of all.
func (s *search) scaledDown(c candidate) (counts []int, share float64) {
	if s.full == nil || len(c.counts) > 1 {
		return c.counts, 1
	}
	n := c.counts[0]
	some := max(leastPartInstances, leastPartGPUs/int(c.pools[0].GPUs()))
	if !s.scope.traffic.assumed {
		leastShare := min(1, max(leastPartCalls/s.scope.traffic.calls, leastPartTasks/s.scope.traffic.tasks))
		some = max(some, int(math.Ceil(leastShare*float64(n))))
	}
	if 3*some > 2*n { // it would spare too little
		return c.counts, 1
	}
	return []int{some}, float64(some) / float64(n)
}

// cheapest returns the cheapest candidate of some shapes that it finds, or nil. With a screen, only the best
// shape and the runners-up run on the whole traffic.
func (s *search) cheapest(ctx context.Context, shapes []*shape, l limit, fromGPUs int) (_ *outcome, err error) {
	first := cmp.Or(s.screening, s).newMinimizer(shapes)
	if err := first.run(ctx, shapes, l, fromGPUs); err != nil || s.screening == nil {
		return first.best, err
	}
	whole := s.newMinimizer(shapes)
	if first.best != nil {
		if whole.best, err = s.resize(ctx, first.best.shape, first.best.candidate, l); err != nil {
			return nil, err
		}
	}
	err = whole.improve(ctx, first.runnersUp(), l)
	return whole.best, err
}

// runnersUp returns the shapes whose misses came latest, among those that cost no more than the best.
func (f *minimizer) runnersUp() (list []*shape) {
	reached := func(o *outcome) float64 { return float64(o.Calls) / o.share }
	nearest := slices.SortedFunc(maps.Values(f.failed), func(a, b *outcome) int {
		return cmp.Or(cmp.Compare(reached(b), reached(a)), cmp.Compare(b.attained(), a.attained()), inGridOrder(a.candidate, b.candidate))
	})
	nearest = slices.DeleteFunc(nearest, func(o *outcome) bool { return f.best != nil && o.shape == f.best.shape || costsMore(o, f.best) })
	for _, o := range nearest[:min(len(nearest), runnersUp)] {
		list = append(list, o.shape)
	}
	return list
}
