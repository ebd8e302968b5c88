package recommend

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"
)

// limit bounds the candidates of a search.
type limit struct {
	gpus int
	cost float64
}

func upTo(gpus int) limit { return limit{gpus, math.Inf(1)} }

// below narrows the limit to candidates that cost less than an outcome, which may be nil.
func (l limit) below(o *outcome) limit {
	if o != nil {
		l.cost = min(l.cost, math.Nextafter(o.cost(), 0))
	}
	return l
}

// less returns what a candidate leaves of the limit.
func (l limit) less(c candidate) limit {
	const rounding = 1e-10 // below that of costs
	gpus, cost := c.size()
	return limit{l.gpus - gpus, l.cost - cost + rounding}
}

func (l limit) admits(c candidate) bool {
	gpus, cost := c.size()
	return gpus <= l.gpus && cost <= l.cost
}

// most returns the most instances that one pool of a candidate can have; 0 if not even one is admitted.
func (l limit) most(c candidate, pool int) int {
	return sort.Search(max(0, l.gpus), func(n int) bool { return !l.admits(c.with(pool, n+1)) })
}

// all yields every candidate of a shape.
func (l limit) all(h *shape) iter.Seq[candidate] {
	var walk func(c candidate, pool int, yield func(candidate) bool) bool
	walk = func(c candidate, pool int, yield func(candidate) bool) bool {
		if pool == len(c.counts) {
			return yield(c)
		}
		for ; l.admits(c); c = c.with(pool, c.counts[pool]+1) {
			if !walk(c, pool+1, yield) {
				return false
			}
		}
		return true
	}
	return func(yield func(candidate) bool) { walk(smallest(h), 0, yield) }
}

// largest returns candidates of a shape that use up the limit. Several pools divide it as those of like
// do, which may be nil. Or else they get equal shares, or the last one a larger or a smaller one.
func (l limit) largest(h *shape, like *outcome) (list []candidate) {
	last := len(h.pools) - 1
	for _, weight := range []float64{1, 0.5, 1.5} {
		c := smallest(h)
		for pool := range last {
			share := weight / float64(len(h.pools))
			if like != nil && len(like.pools) == len(h.pools) {
				share = float64(like.poolGPUs(pool)) / float64(like.numGPUs())
			}
			alone := l.most(smallest(h), pool) + 1
			c = c.with(pool, max(1, min(l.most(c, pool), int(share*float64(alone)))))
		}
		c = c.with(last, l.most(c, last))
		if c.counts[last] > 0 && !slices.ContainsFunc(list, func(other candidate) bool { return inGridOrder(c, other) == 0 }) {
			list = append(list, c)
		}
	}
	return list
}

// reach returns the most GPUs that the limit leaves to any of some shapes.
func (l limit) reach(shapes []*shape) int {
	cheapest := math.Inf(1)
	for _, h := range shapes {
		for _, p := range h.pools {
			cheapest = min(cheapest, *cmp.Or(p.USDPerGPUHour, new(1.0)))
		}
	}
	const rounding = 1e-9
	if gpus := l.cost/cheapest + rounding; gpus < float64(l.gpus) {
		return int(gpus)
	}
	return l.gpus
}
