package search

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/trial"
)

const (
	// The walk from the minima runs so many pairs at each of so many costs.
	pairsAtACost = 4
	costsToWalk  = 6
)

// pairSearch finds the cheapest of some pairs whose parts can be combined freely. Trying each pair at each size
// would take too long, so it first sizes each pool alone, beside a stand-in for the other. That gives the minima,
// from whose sum it walks upwards with real pairs.
type pairSearch struct {
	search *Search
	limit  Limit
	pairs  []*space.Shape
	alone  [2][]*space.Shape // a shape for each part, beside a stand-in for the other pool
	minima [2]*Outcome
	guess  guesser
}

// shares guesses the GPUs of each pool of a pair from those of a single pool.
func shares(gpus int) [2]int { return [2]int{space.Prefill: gpus / 2, space.Decode: gpus / 4} }

// cheapestPair returns the cheapest pair that it finds, or nil. gpus is a guess of the size of each pool.
func (s *Search) cheapestPair(ctx context.Context, pairs []*space.Shape, l Limit, gpus [2]int, guess guesser) (best *Outcome, err error) {
	for _, own := range space.Combinable(pairs) {
		p := &pairSearch{search: s, limit: l.Below(best), guess: guess}
		p.pairs = lists.Filter(own, func(h *space.Shape) bool { return p.limit.admits(space.Smallest(h)) })
		if best != nil {
			gpus = best.PoolSizes()
		}
		o, err := p.find(ctx, gpus)
		if err != nil {
			return nil, err
		}
		best = better(best, o)
	}
	return best, nil
}

// find returns the cheapest pair that it finds, or nil. gpus is a guess of the size of each pool.
func (p *pairSearch) find(ctx context.Context, gpus [2]int) (_ *Outcome, err error) {
	p.alone[space.Decode] = p.search.scope.Isolate(p.pairs, space.Decode, nil)
	p.minima[space.Decode], err = p.search.apart().cheapest(ctx, p.alone[space.Decode], p.limit, gpus[space.Decode])
	if p.minima[space.Decode] == nil || err != nil {
		return nil, err
	}
	p.alone[space.Prefill] = p.search.scope.Isolate(p.pairs, space.Prefill, &p.minima[space.Decode].Candidate)
	room := p.limit
	if !p.search.scope.Traffic.FixedTasks { // with fixed tasks, the stand-in has raised the load, so the decode pool may still shrink
		room = room.less(p.minima[space.Decode].Candidate)
		room.cost *= partRoom
	}
	p.minima[space.Prefill], err = p.search.apart().cheapest(ctx, p.alone[space.Prefill], room, gpus[space.Prefill])
	if p.minima[space.Prefill] == nil || err != nil {
		return nil, err
	}
	return p.walk(ctx)
}

// apart returns the search in which a pool runs alone. Its size there is only a guess of that in a pair.
func (s *Search) apart() *Search { return cmp.Or(s.ofPools, s.screening, s) }

// walk goes upwards in cost from the sum of the two minima. At each cost it runs the pairs whose parts missed
// least when they ran alone, and it shrinks the best one that passes. If none passes at the first few costs, the
// last pair grows until it does.
func (p *pairSearch) walk(ctx context.Context) (*Outcome, error) {
	var last []space.Candidate
	for _, divisions := range p.divisions() {
		if !p.search.takes(pairWalk) {
			break
		}
		list, err := p.likeliest(ctx, divisions)
		if err != nil {
			return nil, err
		}
		outcomes, err := Each(ctx, p.search.scope.Lab, list, p.search.Try)
		if err != nil {
			return nil, err
		}
		var best *Outcome
		for _, o := range outcomes {
			best = better(best, o)
		}
		if best != nil {
			defer p.guess(best)()
			return p.search.Resize(ctx, best.Shape, best.Candidate, p.limit)
		}
		if list != nil {
			last = list
		}
	}
	if last == nil {
		c, ok := p.join(p.minima[space.Prefill], p.minima[space.Decode])
		if !ok {
			return nil, nil
		}
		last = []space.Candidate{c}
	}
	return p.search.Resize(ctx, last[0].Shape, last[0], p.limit)
}

// division is what each pool of a pair costs.
type division [2]float64

func (d division) total() float64 { return trial.Round(d[space.Prefill] + d[space.Decode]) }

// divisions returns the lowest few totals at which each pool costs at least its minimum, each with the ways to
// divide it between the pools.
func (p *pairSearch) divisions() [][]division {
	var costs [2][]float64
	for pool, shapes := range p.alone {
		for _, h := range shapes {
			unit := space.Smallest(h).Cost()
			first := int(math.Ceil(trial.Round(p.minima[pool].Cost() / unit)))
			for n := range costsToWalk {
				costs[pool] = append(costs[pool], h.WithCounts(first+n).Cost())
			}
		}
		costs[pool] = slices.Compact(slices.Sorted(slices.Values(costs[pool])))
	}
	var all []division
	for _, a := range costs[space.Prefill] {
		for _, b := range costs[space.Decode] {
			if d := (division{a, b}); d.total() <= p.limit.cost && d.total() <= p.mostCost() {
				all = append(all, d)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b division) int { return cmp.Compare(a.total(), b.total()) })
	groups := space.GroupBy(all, division.total)
	return groups[:min(len(groups), costsToWalk)]
}

// mostCost returns what the limit's GPUs cost at the higher price of the two minima.
func (p *pairSearch) mostCost() float64 {
	price := func(o *Outcome) float64 { return o.Cost() / float64(o.NumGPUs()) }
	return trial.Round(float64(p.limit.gpus) * max(price(p.minima[space.Prefill]), price(p.minima[space.Decode])))
}

// likeliest returns the pairs of some divisions whose parts missed least when they ran alone.
func (p *pairSearch) likeliest(ctx context.Context, divisions []division) (list []space.Candidate, err error) {
	type rated struct {
		space.Candidate
		attainment float64
	}
	var all []rated
	for _, d := range divisions {
		var passing [2][]*Outcome
		for pool := range passing {
			passing[pool], err = p.passingAt(ctx, pool, d[pool])
			if err != nil {
				return nil, err
			}
			if len(passing[pool]) == 0 {
				break
			}
		}
		for _, a := range passing[space.Prefill] {
			for _, b := range passing[space.Decode] {
				if c, ok := p.join(a, b); ok && p.limit.admits(c) {
					all = append(all, rated{c, a.Attained() + b.Attained()})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b rated) int { return cmp.Compare(b.attainment, a.attainment) })
	for _, r := range all[:min(len(all), pairsAtACost)] {
		list = append(list, r.Candidate)
	}
	return list, nil
}

// passingAt runs the parts of a pool that can have a cost exactly, and returns the two that miss least.
func (p *pairSearch) passingAt(ctx context.Context, pool int, cost float64) ([]*Outcome, error) {
	var list []space.Candidate
	hasUsual := space.HasUsualRouter(p.alone[pool])
	for _, h := range p.alone[pool] {
		if c := h.WithCounts(int(math.Round(cost / space.Smallest(h).Cost()))); c.Cost() == cost && !(hasUsual && c.IsRedundant()) {
			list = append(list, c)
		}
	}
	outcomes, err := Each(ctx, p.search.scope.Lab, list, p.search.apart().Try)
	if err != nil {
		return nil, err
	}
	outcomes = slices.DeleteFunc(outcomes, func(o *Outcome) bool { return !o.Passed })
	slices.SortFunc(outcomes, inOrderOfMerit)
	return outcomes[:min(2, len(outcomes))], nil
}

// join returns the pair of two pools that ran alone, and whether they go together.
func (p *pairSearch) join(a, b *Outcome) (space.Candidate, bool) {
	i := slices.IndexFunc(p.pairs, func(h *space.Shape) bool {
		return h.Part(space.Prefill) == a.Part(space.Prefill) && h.Part(space.Decode) == b.Part(space.Decode)
	})
	if i < 0 {
		return space.Candidate{}, false
	}
	c := p.pairs[i].WithCounts(a.Counts[0], b.Counts[0])
	return c, c.CanRun()
}
