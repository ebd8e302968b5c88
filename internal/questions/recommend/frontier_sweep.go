package recommend

import (
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
)

const (
	// A sweep ends when doubling the concurrency multiplies the throughput by less than leastGain. The time
	// of a call must also grow by the factor crowding, or else the run has merely drawn other calls.
	leastGain = 1.1
	crowding  = 1.4
	mostSlots = 1 << 16
	// It also ends when a user gets fewer tokens a second than leastSpeed, and less than a quarter of the
	// speed of its first run.
	leastSpeed = 10

	// The sweep of a pool beside a stand-in starts at so many users, because a split for fewer cannot pay.
	leastSplitUsers = 8
)

// sweepUntil runs a concurrency sweep: one instance in each pool of a shape, with 1, 2, 4, … slots for each
// data-parallel rank. It ends when the throughput levels off or the users get too slow. enough, if set, gets the
// last two runs and may end it earlier.
func (f *frontier) sweepUntil(ctx context.Context, h *space.Shape, enough func(last, r *loadPoint) bool) (points []*loadPoint, err error) {
	var last *loadPoint
	first, slowest := h.Pools()[0].Engine.DPSize, 0.0
	if h.IsAuxiliary() && f.scope.Traffic.MultiStep {
		first = max(first, leastSplitUsers)
	}
	for slots := first; slots <= mostSlots; slots *= 2 {
		r, err := f.runAt(ctx, space.Smallest(h), slots, last)
		if err != nil {
			return nil, err
		}
		before, err := f.beforeCliff(ctx, bracket{last, r})
		if err != nil {
			return nil, err
		}
		points = append(append(points, before...), r)
		mayAllPause := last == nil && f.scope.Traffic.MultiStep // so few users may all have paused
		if r.Status != study.OK || r.tokensPerS == 0 && !mayAllPause {
			break
		}
		if r.tokensPerS == 0 {
			continue
		}
		saturated := last != nil && r.tokensPerS < leastGain*last.tokensPerS && r.callS() > crowding*last.callS()
		if last == nil {
			slowest = min(leastSpeed, r.speed()/4)
		}
		tooSlow := r.speed() < slowest && !h.IsAuxiliary()
		canAsk := last != nil && enough != nil
		if saturated || tooSlow || canAsk && enough(last, r) {
			break
		}
		last = r
	}
	return points, nil
}

// beforeCliff looks for the highest throughput between two runs, if that with more slots has less. This happens
// when the users' contexts no longer fit the cache. It bisects the step up to three times, and returns the new
// runs in the order of their slots. The bracket's first run may be nil.
func (f *frontier) beforeCliff(ctx context.Context, b bracket) (runs []*loadPoint, err error) {
	const bisections, level = 3, 0.97
	for range bisections {
		if b.fast == nil || b.slow.Status != study.OK || b.slow.tokensPerS >= b.fast.tokensPerS || b.slow.slots-b.fast.slots < 2 {
			break
		}
		r, err := f.runAt(ctx, b.fast.Candidate, (b.fast.slots+b.slow.slots)/2, b.fast)
		if err != nil {
			return nil, err
		}
		runs = append(runs, r)
		isPlateau := b.slow.tokensPerS > level*max(b.fast.tokensPerS, r.tokensPerS)
		if isPlateau {
			break
		}
		if r.tokensPerS > b.fast.tokensPerS {
			b.fast = r
		} else {
			b.slow = r
		}
	}
	slices.SortFunc(runs, func(a, b *loadPoint) int { return a.slots - b.slots })
	return runs, nil
}

// sweep runs a whole concurrency sweep.
func (f *frontier) sweep(ctx context.Context, h *space.Shape) ([]*loadPoint, error) {
	return f.sweepUntil(ctx, h, nil)
}

// sweepAll runs the concurrency sweeps of some shapes. Those with data-parallel ranks take longest, so they come
// last, and end once the others dominate them.
func (f *frontier) sweepAll(ctx context.Context, shapes []*space.Shape) ([][]*loadPoint, error) {
	hasRanks := func(h *space.Shape) bool { return h.Pools()[0].Engine.DPSize > 1 }
	first, err := search.Each(ctx, f.scope.Lab, lists.Filter(shapes, func(h *space.Shape) bool { return !hasRanks(h) }), f.sweep)
	if err != nil {
		return nil, err
	}
	known := paretoFront(slices.Concat(first...))
	rest, err := search.Each(ctx, f.scope.Lab, lists.Filter(shapes, hasRanks), func(ctx context.Context, h *space.Shape) ([]*loadPoint, error) {
		return f.sweepUntil(ctx, h, func(last, r *loadPoint) bool { return isDominated(last, r, known) })
	})
	return append(first, rest...), err
}

// isDominated reports whether a sweep cannot reach the Pareto front any more, because a known run is as fast at a
// third of the cost. Once doubling the slots loses a quarter of the speed, half of a token's time grows with the
// slots. More slots can then lower the cost of a token by about half at most.
func isDominated(last, r *loadPoint, known []*loadPoint) bool {
	const slowed, dearer = 0.75, 3
	return r.speed() < slowed*last.speed() && slices.ContainsFunc(known, func(other *loadPoint) bool {
		return other.speed() >= r.speed() && dearer*other.tokenCost() < r.tokenCost()
	})
}

// bracket holds two runs of a shape: one that is fast enough, and a busier one that is too slow.
type bracket struct{ fast, slow *loadPoint }

// at estimates the most slots with which a speed is kept, and what a token then costs. It takes the time of
// a token to grow in proportion to the slots.
func (b bracket) at(speed float64) (slots int, cost float64) {
	const reserve = 1.01
	from, to := b.fast.speed(), b.slow.speed()
	share := max(0, (1/(reserve*speed)-1/from)/(1/to-1/from))
	added := int(share * float64(b.slow.slots-b.fast.slots))
	reached := 1 / (1/from + float64(float64(added)/float64(b.slow.slots-b.fast.slots)*(1/to-1/from)))
	tokensPerS := b.fast.tokensPerS + float64((from-reached)/(from-to)*(b.slow.tokensPerS-b.fast.tokensPerS))
	return b.fast.slots + added, b.fast.Cost() / tokensPerS
}

// atRoundSpeeds runs the most promising layout just above each speed at which GPUs are compared. Without
// that, the cheapest GPU would be the one whose doubled concurrency happens to land nearest.
func (f *frontier) atRoundSpeeds(ctx context.Context, sweeps [][]*loadPoint) ([]*loadPoint, error) {
	known := paretoFront(slices.Concat(sweeps...))
	if known == nil {
		return nil, nil
	}
	speeds := study.RoundSpeeds(known[len(known)-1].speed())
	runs, err := search.Each(ctx, f.scope.Lab, speeds, func(ctx context.Context, speed float64) ([]*loadPoint, error) {
		cheapest := known[slices.IndexFunc(known, func(r *loadPoint) bool { return r.speed() >= speed })]
		if b, found := promising(sweeps, speed, cheapest.tokenCost()); found {
			return f.narrow(ctx, b, speed)
		}
		return nil, nil
	})
	return space.Distinct(slices.Concat(runs...), func(r *loadPoint) string { return r.Digest }), err
}

// promising returns the bracket that promises the cheapest token at a speed, if that is clearly below a cost.
func promising(sweeps [][]*loadPoint, speed, cost float64) (best bracket, found bool) {
	const clearly = 0.99
	cost *= clearly
	for _, points := range sweeps {
		for i := 1; i < len(points); i++ {
			b := bracket{points[i-1], points[i]}
			if !b.fast.hasSpeed() || !b.slow.hasSpeed() || b.fast.speed() < speed || b.slow.speed() >= speed {
				continue
			}
			if _, own := b.at(speed); own < cost {
				cost = own
				best = b
				found = true
			}
		}
	}
	return best, found
}

// narrow runs concurrencies within a bracket, until one keeps a speed with little to spare.
func (f *frontier) narrow(ctx context.Context, b bracket, speed float64) (runs []*loadPoint, err error) {
	const tries, near = 3, 1.04
	for range tries {
		slots, _ := b.at(speed)
		if slots == b.fast.slots {
			break
		}
		r, err := f.runAt(ctx, b.fast.Candidate, slots, b.fast)
		if err != nil {
			return nil, err
		}
		runs = append(runs, r)
		switch {
		case !r.hasSpeed(), r.speed() >= speed && r.speed() < near*speed:
			return runs, nil
		case r.speed() >= speed:
			b.fast = r
		default:
			b.slow = r
		}
	}
	return runs, nil
}
