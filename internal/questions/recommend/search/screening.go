package search

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// A screening run stands for a large pool: a few of its instances serve their share of the traffic. For example,
// 60 instances of 2 GPUs run as 3 instances at --scale 0.05. Such runs only say which candidates are worth
// a run on the whole traffic.

const (
	// The part of a pool has at least so many instances and GPUs, and keeps so many calls and tasks of a log,
	// or so many users.
	leastPartInstances = 3
	leastPartGPUs      = 4
	leastPartCalls     = 2000
	leastPartTasks     = 100
	leastPartUsers     = 75
	// partRoom is the factor by which a screened pool may exceed its limit on cost. A few instances smooth
	// out bursts less well than many, so they need more than their share.
	partRoom = 1.1
	// runnersUp is the number of shapes beside the best that go on to the whole traffic.
	runnersUp = 2
)

// withScreening lets a search compare shapes in screening runs. There are none under --concurrency or for few
// users, because still fewer must be measured for longer, which saves no calls.
func (s *Search) withScreening() *Search {
	hasParts := !s.scope.Traffic.FixedTasks || s.users() > leastPartUsers
	if hasParts && s.takes(screeningRuns) {
		s.screening = s.search(view{traffic: s.traffic, isPart: true})
	}
	return s
}

// users returns the users of the load, or 0.
func (s *Search) users() float64 {
	a := &s.scope.Base.Written().Arrival
	return float64(*cmp.Or(a.Users, new(0))) * *cmp.Or(a.Scale, new(1.0))
}

// scaledDown returns the instances with which a candidate runs, and their share of all. The share is 1 unless this
// is a screening run of a single pool, and its part has at most two thirds of the instances.
func (s *Search) scaledDown(c space.Candidate) (counts []int, share float64) {
	if !s.isPart || len(c.Counts) > 1 {
		return c.Counts, 1
	}
	n := c.Counts[0]
	some := max(leastPartInstances, leastPartGPUs/int(c.Pools()[0].GPUs()))
	if users := s.users(); users > 0 {
		some = max(some, int(math.Ceil(leastPartUsers/users*float64(n))))
	} else if !s.scope.Traffic.Assumed {
		leastOfTraffic := max(leastPartCalls/s.scope.Traffic.Calls, leastPartTasks/s.scope.Traffic.Tasks)
		leastShare := min(1, float64(max(1, s.traffic.Every))*leastOfTraffic)
		some = max(some, int(math.Ceil(leastShare*float64(n))))
	}
	if 3*some > 2*n { // the part would save too little work
		return c.Counts, 1
	}
	return []int{some}, float64(some) / float64(n)
}

// cheapest returns the cheapest candidate of some shapes that it finds, or nil. With screening, only the best
// shape is sized on the whole traffic, and the runners-up get one trial there.
func (s *Search) cheapest(ctx context.Context, shapes []*space.Shape, l Limit, fromGPUs int) (_ *Outcome, err error) {
	first := cmp.Or(s.screening, s).newMinimizer(shapes)
	if err := first.run(ctx, shapes, l, fromGPUs); err != nil || s.screening == nil {
		return first.best, err
	}
	whole := s.newMinimizer(shapes)
	if first.best != nil {
		defer s.guess(whole.likelyAfter(nil, first.runnersUp(), l.Below(first.best))...)()
		whole.best, err = s.Resize(ctx, first.best.Shape, first.best.Candidate, l)
		if err != nil {
			return nil, err
		}
	}
	err = whole.improve(ctx, first.runnersUp(), l)
	return whole.best, err
}

// runnersUp returns the shapes that came nearest to passing, among those that cost no more than the best. A trial
// is aborted at one miss too many, so the nearest are those that got furthest through their calls.
func (m *minimizer) runnersUp() (list []*space.Shape) {
	if !m.search.takes(runnerUpTrials) {
		return nil
	}
	nearest := slices.SortedFunc(maps.Values(m.failed), nearestFirst)
	nearest = slices.DeleteFunc(nearest, func(o *Outcome) bool { return m.best != nil && o.Shape == m.best.Shape || costsMore(o, m.best) })
	for _, o := range nearest[:min(len(nearest), runnersUp)] {
		list = append(list, o.Shape)
	}
	return list
}

func nearestFirst(a, b *Outcome) int {
	return cmp.Or(cmp.Compare(progress(b), progress(a)), cmp.Compare(b.Attained(), a.Attained()), space.InGridOrder(a.Candidate, b.Candidate))
}

// progress returns how far a trial got, in calls of the whole fleet. o may be nil.
func progress(o *Outcome) float64 {
	if o == nil {
		return 0
	}
	return float64(o.Calls) / o.share
}
