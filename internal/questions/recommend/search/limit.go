package search

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
)

// Limit bounds the GPUs and the cost of the candidates that a step may try.
type Limit struct {
	gpus int
	cost float64
}

// UpTo returns the limit of so many GPUs at any cost.
func UpTo(gpus int) Limit { return Limit{gpus, math.Inf(1)} }

// Below narrows the limit to candidates that cost less than an outcome, which may be nil.
func (l Limit) Below(o *Outcome) Limit {
	if o != nil {
		l.cost = min(l.cost, math.Nextafter(o.Cost(), 0))
	}
	return l
}

// less returns what a candidate leaves of the limit.
func (l Limit) less(c space.Candidate) Limit {
	const rounding = 1e-10 // below that of costs
	gpus, cost := c.Size()
	return Limit{l.gpus - gpus, l.cost - cost + rounding}
}

func (l Limit) admits(c space.Candidate) bool {
	gpus, cost := c.Size()
	return gpus <= l.gpus && cost <= l.cost && !c.HasIdleInstances()
}

// most returns the most instances that one pool of a candidate can have; 0 if not even one is admitted.
func (l Limit) most(c space.Candidate, pool int) int {
	return sort.Search(max(0, l.gpus), func(n int) bool { return !l.admits(c.With(pool, n+1)) })
}

// All yields every candidate of a shape.
func (l Limit) All(h *space.Shape) iter.Seq[space.Candidate] {
	var walk func(c space.Candidate, pool int, yield func(space.Candidate) bool) bool
	walk = func(c space.Candidate, pool int, yield func(space.Candidate) bool) bool {
		if pool == len(c.Counts) {
			return yield(c)
		}
		for ; l.admits(c); c = c.With(pool, c.Counts[pool]+1) {
			if !walk(c, pool+1, yield) {
				return false
			}
		}
		return true
	}
	return func(yield func(space.Candidate) bool) { walk(space.Smallest(h), 0, yield) }
}

// Largest returns the candidates of a shape that use up the limit. A single pool has one. Several pools divide the
// GPUs as those of like do. If like is nil or has other pools, there are up to three divisions: equal shares, and
// a larger and a smaller share for the last pool.
func (l Limit) Largest(h *space.Shape, like *Outcome) (list []space.Candidate) {
	last := len(h.Pools()) - 1
	for _, weight := range []float64{1, 0.5, 1.5} {
		c := space.Smallest(h)
		for pool := range last {
			share := weight / float64(len(h.Pools()))
			if like != nil && len(like.Pools()) == len(h.Pools()) {
				share = float64(like.PoolGPUs(pool)) / float64(like.NumGPUs())
			}
			alone := l.most(space.Smallest(h), pool) + 1
			c = c.With(pool, max(1, min(l.most(c, pool), int(share*float64(alone)))))
		}
		c = c.With(last, l.most(c, last))
		if c.Counts[last] > 0 && !slices.ContainsFunc(list, func(other space.Candidate) bool { return space.InGridOrder(c, other) == 0 }) {
			list = append(list, c)
		}
	}
	return list
}

// reach returns the most GPUs that the limit leaves to any of some shapes.
func (l Limit) reach(shapes []*space.Shape) int {
	cheapest := math.Inf(1)
	for _, h := range shapes {
		for _, p := range h.Pools() {
			cheapest = min(cheapest, *cmp.Or(p.USDPerGPUHour, new(1.0)))
		}
	}
	const rounding = 1e-9
	if gpus := l.cost/cheapest + rounding; gpus < float64(l.gpus) {
		return int(gpus)
	}
	return l.gpus
}
