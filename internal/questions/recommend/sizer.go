package recommend

import (
	"context"
	"math"

	"github.com/reprise-sim/reprise/internal/results/study"
)

// sizer finds the cheapest size of one shape. It takes a size to fail if one has failed that has as many
// instances in every pool.
type sizer struct {
	search *search
	limit  limit
	guess  []int // the instances that each pool is thought to need; nil if nothing is known
	failed []*outcome
	// roughAbove is the cost above which the result may have an eighth too many instances, and pools are
	// not traded for each other.
	roughAbove float64
}

func (s *search) newSizer(l limit) *sizer {
	return &sizer{search: s, limit: l, roughAbove: math.Inf(1)}
}

func (z *sizer) isRough(c candidate) bool { return c.cost() > z.roughAbove }

// resize finds the cheapest size of a shape, starting from that of another candidate. It returns nil if
// none meets the target.
func (s *search) resize(ctx context.Context, h *shape, like candidate, l limit) (*outcome, error) {
	return s.newSizer(l).from(ctx, h, like)
}

// from is [search.resize].
func (z *sizer) from(ctx context.Context, h *shape, like candidate) (*outcome, error) {
	c := smallest(h)
	if !z.limit.admits(c) {
		return nil, nil
	}
	for pool, p := range h.pools {
		gpus := like.numGPUs() / len(h.pools)
		if len(like.pools) == len(h.pools) {
			gpus = like.poolGPUs(pool)
		}
		c = c.with(pool, max(1, min(z.limit.most(c, pool), gpus/int(p.GPUs()))))
	}
	z.guess = c.counts
	next := []candidate{c}
	for step := 1; len(next) > 0; step *= 2 {
		for _, c := range next {
			o, err := z.test(ctx, c)
			if err != nil || o.Status == study.Refused { // for every size
				return nil, err
			}
			if o.passed {
				return z.descend(ctx, o)
			}
		}
		next = z.grown(next[0], step)
	}
	return nil, nil
}

// test tries a size, and remembers if it fails.
func (z *sizer) test(ctx context.Context, c candidate) (*outcome, error) {
	o, err := z.search.try(ctx, c)
	if err == nil && !o.passed {
		z.failed = append(z.failed, o)
	}
	return o, err
}

// fails returns the most instances with which one pool of a candidate is known to fail, or 0.
func (z *sizer) fails(c candidate, pool int) (n int) {
	for _, f := range z.failed {
		covers := true
		for other := range c.counts {
			covers = covers && (other == pool || f.counts[other] >= c.counts[other])
		}
		if covers {
			n = max(n, f.counts[pool])
		}
	}
	return n
}

// grown returns a candidate with some steps more in each pool, or nothing if it cannot grow. If the limit
// leaves too little for all pools, one result favours the first and another the last.
func (z *sizer) grown(c candidate, steps int) (list []candidate) {
	stepsToDouble := 16
	if z.isRough(c) {
		stepsToDouble = 4
	}
	last := len(c.counts) - 1
	for _, from := range []int{0, last} {
		more := c
		for i := range c.counts {
			pool := max(i-from, from-i)
			n := c.counts[pool]
			more = more.with(pool, min(z.limit.most(more, pool), n+steps*max(1, n/stepsToDouble)))
		}
		if inGridOrder(more, c) != 0 && (list == nil || inGridOrder(more, list[0]) != 0) {
			list = append(list, more)
		}
	}
	return list
}

// descend moves from a candidate that passes to cheaper neighbours, while they pass.
func (z *sizer) descend(ctx context.Context, o *outcome) (_ *outcome, err error) {
	for before := (*outcome)(nil); before == nil || o.cost() < before.cost(); {
		before = o
		for pool := range o.counts {
			if o, err = z.shrink(ctx, o, pool); err != nil {
				return nil, err
			}
		}
		if o, err = z.trade(ctx, o); err != nil {
			return nil, err
		}
		z.guess = o.counts
	}
	if z.search.onSized != nil && !o.auxiliary && !o.advisory {
		z.search.onSized(o)
	}
	return o, nil
}

// shrink takes instances from one pool while the candidate passes. It tries the guess first. Where the
// answer is near, it takes 1, 2, 4, … at a time; elsewhere it takes more, or bisects.
func (z *sizer) shrink(ctx context.Context, o *outcome, pool int) (*outcome, error) {
	const part = 8
	guess := 0
	if z.guess != nil {
		guess = z.guess[pool]
	}
	for step := 1; ; {
		n, fails, unit := o.counts[pool], z.fails(o.candidate, pool), 1
		if z.isRough(o.candidate) {
			unit = max(1, n/part)
		}
		if n-fails <= unit {
			return o, nil
		}
		next := (fails + n) / 2
		switch {
		case fails < guess && guess < n:
			next = guess
		case n <= guess || len(o.counts) == 1 && z.barelyPasses(o):
			next = max(next, n-step*unit)
			step *= 2
		case fails == 0:
			next = max(next, n-step*max(1, n/part))
			step *= 2
		}
		smaller, err := z.test(ctx, o.with(pool, next))
		if err != nil {
			return nil, err
		}
		if smaller.passed {
			o = smaller
		}
	}
}

// barelyPasses reports whether an outcome has used up half of the misses that the target allows.
func (z *sizer) barelyPasses(o *outcome) bool {
	return 1-o.attained() > (1-z.search.scope.lab.Target.Attain)/2
}

// trade gives one pool another instance, and takes just enough from another to save something. It returns
// the first such neighbour that passes, or else o.
func (z *sizer) trade(ctx context.Context, o *outcome) (*outcome, error) {
	if z.isRough(o.candidate) {
		return o, nil
	}
	l := upTo(max(z.search.scope.MaxGPUs, o.numGPUs())).below(o)
	for gains := range o.counts {
		for loses := range o.counts {
			c := o.with(gains, o.counts[gains]+1)
			c = c.with(loses, l.most(c, loses))
			if gains == loses || c.counts[loses] <= z.fails(c, loses) {
				continue
			}
			if other, err := z.test(ctx, c); err != nil || other.passed {
				return other, err
			}
		}
	}
	return o, nil
}
