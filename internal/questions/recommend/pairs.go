package recommend

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/trial"
)

const (
	// The walk from the floors runs so many pairs at each of so many costs.
	pairsAtACost = 4
	costsToWalk  = 6
)

// pairSearch sizes the pools of one family apart, and then together.
type pairSearch struct {
	search *search
	limit  limit
	pairs  []*shape
	alone  [2][]*shape // a shape for each part, beside a stand-in for the other pool
	minima [2]*outcome
}

// shares guesses the GPUs of each pool of a pair from those of a single pool.
func shares(gpus int) [2]int { return [2]int{prefill: gpus / 2, decode: gpus / 4} }

// cheapestPair returns the cheapest pair that it finds, or nil. gpus is a guess of the size of each pool.
func (s *search) cheapestPair(ctx context.Context, pairs []*shape, l limit, gpus [2]int) (best *outcome, err error) {
	for _, own := range combinable(pairs) {
		p := &pairSearch{search: s, limit: l.below(best)}
		p.pairs = where(own, func(h *shape) bool { return p.limit.admits(smallest(h)) })
		if best != nil {
			gpus = best.poolSizes()
		}
		o, err := p.find(ctx, gpus)
		if err != nil {
			return nil, err
		}
		best = better(best, o)
	}
	return best, nil
}

func (p *pairSearch) find(ctx context.Context, gpus [2]int) (_ *outcome, err error) {
	p.alone[decode] = p.search.scope.isolate(p.pairs, decode, nil)
	if p.minima[decode], err = p.apart().cheapest(ctx, p.alone[decode], p.limit, gpus[decode]); p.minima[decode] == nil || err != nil {
		return nil, err
	}
	p.alone[prefill] = p.search.scope.isolate(p.pairs, prefill, &p.minima[decode].candidate)
	room := p.limit
	if !p.search.scope.traffic.fixedTasks { // else the stand-in has raised the load, and the decode pool may shrink again
		room = room.less(p.minima[decode].candidate)
		room.cost *= partRoom
	}
	if p.minima[prefill], err = p.apart().cheapest(ctx, p.alone[prefill], room, gpus[prefill]); p.minima[prefill] == nil || err != nil {
		return nil, err
	}
	return p.walk(ctx)
}

// apart returns the search in which a pool runs alone. Its size there is only a guess of that in a pair.
func (p *pairSearch) apart() *search { return cmp.Or(p.search.screening, p.search) }

// walk goes upwards from the sum of the floors. At each cost it runs the pairs whose parts missed least,
// and descends from the best that passes. If the first costs have none, the last pair grows instead.
func (p *pairSearch) walk(ctx context.Context) (*outcome, error) {
	var last []candidate
	for _, divisions := range p.divisions() {
		list, err := p.likeliest(ctx, divisions)
		if err != nil {
			return nil, err
		}
		outcomes, err := each(ctx, p.search.scope.lab, list, p.search.try)
		if err != nil {
			return nil, err
		}
		var best *outcome
		for _, o := range outcomes {
			best = better(best, o)
		}
		if best != nil {
			return p.search.resize(ctx, best.shape, best.candidate, p.limit)
		}
		if list != nil {
			last = list
		}
	}
	if last == nil {
		c, ok := p.join(p.minima[prefill], p.minima[decode])
		if !ok {
			return nil, nil
		}
		last = []candidate{c}
	}
	return p.search.resize(ctx, last[0].shape, last[0], p.limit)
}

// division is what each pool of a pair costs.
type division [2]float64

func (d division) total() float64 { return trial.Round(d[prefill] + d[decode]) }

// divisions returns the ways to divide each of the lowest costs at which both pools reach their floors.
func (p *pairSearch) divisions() [][]division {
	var costs [2][]float64
	for pool, shapes := range p.alone {
		for _, h := range shapes {
			unit := smallest(h).cost()
			first := int(math.Ceil(trial.Round(p.minima[pool].cost() / unit)))
			for n := range costsToWalk {
				costs[pool] = append(costs[pool], h.withCounts(first+n).cost())
			}
		}
		costs[pool] = slices.Compact(slices.Sorted(slices.Values(costs[pool])))
	}
	var all []division
	for _, a := range costs[prefill] {
		for _, b := range costs[decode] {
			if d := (division{a, b}); d.total() <= p.limit.cost && d.total() <= p.mostCost() {
				all = append(all, d)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b division) int { return cmp.Compare(a.total(), b.total()) })
	groups := groupBy(all, division.total)
	return groups[:min(len(groups), costsToWalk)]
}

// mostCost returns what the limit's GPUs cost at the higher price of the two floors.
func (p *pairSearch) mostCost() float64 {
	price := func(o *outcome) float64 { return o.cost() / float64(o.numGPUs()) }
	return trial.Round(float64(p.limit.gpus) * max(price(p.minima[prefill]), price(p.minima[decode])))
}

// likeliest returns the pairs of some divisions whose parts missed least when they ran alone.
func (p *pairSearch) likeliest(ctx context.Context, divisions []division) (list []candidate, err error) {
	type rated struct {
		candidate
		attainment float64
	}
	var all []rated
	for _, d := range divisions {
		var passing [2][]*outcome
		for pool := range passing {
			if passing[pool], err = p.passingAt(ctx, pool, d[pool]); err != nil {
				return nil, err
			}
			if passing[pool] == nil {
				break
			}
		}
		for _, a := range passing[prefill] {
			for _, b := range passing[decode] {
				if c, ok := p.join(a, b); ok && p.limit.admits(c) {
					all = append(all, rated{c, a.attained() + b.attained()})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b rated) int { return cmp.Compare(b.attainment, a.attainment) })
	for _, r := range all[:min(len(all), pairsAtACost)] {
		list = append(list, r.candidate)
	}
	return list, nil
}

// passingAt runs the parts of a pool that can have a cost exactly, and returns the two that miss least.
func (p *pairSearch) passingAt(ctx context.Context, pool int, cost float64) ([]*outcome, error) {
	var list []candidate
	hasUsual := hasUsualRouter(p.alone[pool])
	for _, h := range p.alone[pool] {
		if c := h.withCounts(int(math.Round(cost / smallest(h).cost()))); c.cost() == cost && !(hasUsual && c.isRedundant()) {
			list = append(list, c)
		}
	}
	outcomes, err := each(ctx, p.search.scope.lab, list, p.apart().try)
	if err != nil {
		return nil, err
	}
	outcomes = slices.DeleteFunc(outcomes, func(o *outcome) bool { return !o.passed })
	if len(outcomes) == 0 {
		return nil, nil
	}
	slices.SortFunc(outcomes, inOrderOfMerit)
	return outcomes[:min(2, len(outcomes))], nil
}

// join returns the pair of two pools that ran alone, and whether they go together.
func (p *pairSearch) join(a, b *outcome) (candidate, bool) {
	i := slices.IndexFunc(p.pairs, func(h *shape) bool { return h.Part(prefill) == a.Part(prefill) && h.Part(decode) == b.Part(decode) })
	if i < 0 {
		return candidate{}, false
	}
	c := p.pairs[i].withCounts(a.counts[0], b.counts[0])
	return c, c.canRun()
}
