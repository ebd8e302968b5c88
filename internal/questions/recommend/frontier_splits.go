package recommend

import (
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/questions/recommend/search"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// match is a pair whose prefill pool keeps up with its decode pool, judged by the runs of each beside a stand-in.
type match struct {
	space.Candidate
	decoding    *loadPoint // one decode instance alone
	costPerCall float64    // hourly cost of both pools, divided by the calls per second
}

const (
	// mostDecoders is the most decode instances over which a match spreads the cost of its prefill pool.
	mostDecoders = 4
	// prefillLoad is the share of its highest rate at which a prefill pool is planned.
	prefillLoad = 0.9
	// A match with more decode instances is preferred only below this share of the cost of a smaller one.
	worthwhile = 0.9
)

// splits runs the pairs that promise to cost less than the single pools at their speed.
func (f *frontier) splits(ctx context.Context, pairs []*space.Shape, singles []*loadPoint) ([]*loadPoint, error) {
	var matches []match
	for _, own := range space.Combinable(pairs) {
		found, err := f.matches(ctx, own)
		if err != nil {
			return nil, err
		}
		matches = append(matches, found...)
	}
	matches = study.Pareto(matches, func(m match) (speed, cost float64) { return m.decoding.speed(), m.costPerCall })
	matches = slices.DeleteFunc(matches, func(m match) bool {
		return slices.ContainsFunc(singles, func(r *loadPoint) bool {
			return r.hasSpeed() && r.speed() >= m.decoding.speed() && r.Cost()/r.callsPerS <= m.costPerCall
		})
	})
	return search.Each(ctx, f.scope.Lab, matches, func(ctx context.Context, m match) (*loadPoint, error) {
		slots := m.Counts[space.Decode] * m.decoding.slots
		if !f.scope.Traffic.MultiStep { // some calls are in the prefill pool
			slots += min(slots/4, m.Counts[space.Prefill]*m.Pools()[space.Prefill].Engine.DPSize)
		}
		return f.runAt(ctx, m.Candidate, slots, m.decoding)
	})
}

// matches runs a concurrency sweep for each part of some pairs, beside a stand-in. It returns the cheapest match
// for each run of a decode part. A decode sweep ends when no prefill pool within --max-gpus could feed it, or when
// doubling its slots lowers the pair's cost by less than 10 %.
func (f *frontier) matches(ctx context.Context, pairs []*space.Shape) (list []match, err error) {
	prefills := f.scope.Isolate(pairs, space.Prefill, nil)
	sweeps, err := search.Each(ctx, f.scope.Lab, prefills, f.sweep)
	if err != nil {
		return nil, err
	}
	highest := map[*space.Part]float64{} // calls a second
	perGPU, prefillCost := 0.0, math.Inf(1)
	for i, h := range prefills {
		for _, r := range sweeps[i] {
			highest[h.Part(space.Prefill)] = max(highest[h.Part(space.Prefill)], r.callsPerS)
			perGPU = max(perGPU, r.callsPerS/float64(r.NumGPUs()))
			prefillCost = min(prefillCost, r.Cost()/(prefillLoad*r.callsPerS))
		}
	}
	decodes := f.scope.Isolate(pairs, space.Decode, nil)
	sweeps, err = search.Each(ctx, f.scope.Lab, decodes, func(ctx context.Context, h *space.Shape) ([]*loadPoint, error) {
		return f.sweepUntil(ctx, h, func(last, r *loadPoint) bool {
			unfed := r.callsPerS > perGPU*float64(f.scope.MaxGPUs-r.NumGPUs())
			gain := (prefillCost + last.Cost()/last.callsPerS) / (prefillCost + r.Cost()/r.callsPerS)
			return unfed || gain < leastGain && r.callsPerS > leastGain*last.callsPerS
		})
	})
	if err != nil {
		return nil, err
	}
	for _, r := range slices.Concat(sweeps...) {
		if !r.hasSpeed() {
			continue
		}
		partners := lists.Filter(pairs, func(h *space.Shape) bool {
			return h.Part(space.Decode) == r.Part(space.Decode) && highest[h.Part(space.Prefill)] > 0
		})
		if m, found := f.cheapestMatch(r, partners, highest); found {
			list = append(list, m)
		}
	}
	return list, nil
}

// cheapestMatch returns the pair with the lowest cost for a call whose decode instances each run as in r. highest
// has the most calls a second that one instance of each prefill part serves.
func (f *frontier) cheapestMatch(r *loadPoint, pairs []*space.Shape, highest map[*space.Part]float64) (best match, found bool) {
	for decoders := 1; decoders <= mostDecoders; decoders++ {
		callsPerS := float64(decoders) * r.callsPerS
		for _, h := range pairs {
			prefillers := math.Ceil(callsPerS / (prefillLoad * highest[h.Part(space.Prefill)]))
			c := h.WithCounts(int(min(prefillers, float64(f.scope.MaxGPUs))), decoders)
			m := match{c, r, c.Cost() / callsPerS}
			bound := best.costPerCall
			if found && decoders > best.Counts[space.Decode] {
				bound *= worthwhile
			}
			if c.NumGPUs() > f.scope.MaxGPUs || found && m.costPerCall >= bound {
				continue
			}
			if h.CanRun() {
				best = m
				found = true
			}
		}
	}
	return best, found
}
