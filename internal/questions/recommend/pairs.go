package recommend

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/questions/trial"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/tunable"
)

// The pools of a pair, by their place in a shape.
const (
	prefill = 0
	decode  = 1
)

const (
	// A stand-in is so much faster than a real pool, and has at least so many instances.
	standInSpeedup   = 1000
	standInInstances = 4
	// The walk from the floors runs so many pairs at each of so many costs.
	pairsAtACost = 4
	costsToWalk  = 6
)

// pairing sizes the pools of one family apart, and then together.
type pairing struct {
	*search
	limit  limit
	pairs  []*shape
	alone  [2][]*shape      // a shape for each part, beside a stand-in for the other pool
	partOf map[*shape]*part // of those
	floors [2]*outcome
}

// shares guesses the GPUs of each pool of a pair from those of a single pool.
func shares(gpus int) [2]int { return [2]int{prefill: gpus / 2, decode: gpus / 4} }

// poolSizes returns the GPUs of each pool of a pair.
func (c candidate) poolSizes() [2]int { return [2]int{c.poolGPUs(prefill), c.poolGPUs(decode)} }

// cheapestPair returns the cheapest pair that it finds, or nil. gpus is a guess of the size of each pool.
func (s *search) cheapestPair(ctx context.Context, pairs []*shape, l limit, gpus [2]int) (best *outcome, err error) {
	for _, own := range groupBy(pairs, func(h *shape) *family { return h.parts[prefill].family }) {
		p := &pairing{search: s, limit: l.below(best), partOf: map[*shape]*part{}}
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

func (p *pairing) find(ctx context.Context, gpus [2]int) (_ *outcome, err error) {
	p.isolate(decode)
	if p.floors[decode], err = p.apart().cheapest(ctx, p.alone[decode], p.limit, gpus[decode]); p.floors[decode] == nil || err != nil {
		return nil, err
	}
	p.isolate(prefill)
	room := p.limit
	if !p.traffic.fixedTasks { // else the stand-in has raised the load, and the decode pool may shrink again
		room = room.less(p.floors[decode].candidate)
		room.cost *= partRoom
	}
	if p.floors[prefill], err = p.apart().cheapest(ctx, p.alone[prefill], room, gpus[prefill]); p.floors[prefill] == nil || err != nil {
		return nil, err
	}
	return p.walk(ctx)
}

// apart returns the search in which a pool runs alone. Its size there is only a guess of that in a pair.
func (p *pairing) apart() *search { return cmp.Or(p.screen, p.search) }

// isolate lists the parts of one pool, each beside a stand-in.
func (p *pairing) isolate(pool int) {
	for _, pairs := range groupBy(p.pairs, func(h *shape) *part { return h.parts[pool] }) {
		own := pairs[0].parts[pool]
		h := &shape{index: len(p.alone[pool]), pools: []*run.Pool{own.pool}, scout: own.scout, otherRouter: own.otherRouter, aside: true}
		h.setup = sync.OnceValues(func() (*setup, error) { return p.beside(pairs, pool) })
		p.alone[pool] = append(p.alone[pool], h)
		p.partOf[h] = own
	}
}

// beside returns the setup in which one pool of some pairs has the rest of the fleet to itself. Its
// stand-in is the partner with the most room that goes with it, and takes no time.
//
// A prefill pool is judged without the bound on TPOT, and gets two tokens of each answer. If calls wait
// for earlier ones or for a slot, shorter answers would raise the load. They then stay, and its partner is twice
// the decode pool that was found.
func (p *pairing) beside(pairs []*shape, pool int) (u *setup, err error) {
	other := 1 - pool
	answers := pool == prefill && (p.traffic.waits || p.traffic.fixedTasks) && p.floors[decode] != nil
	room := func(h *shape) []int {
		partner := h.parts[other]
		isFloor := answers && partner == p.partOf[p.floors[decode].shape]
		return []int{rank(isFloor), rank(partner.scout), -partner.pool.Engine.DPSize, rank(partner.pool.GPUs() <= 8), partner.pool.Longest()}
	}
	pairs = slices.Clone(pairs)
	slices.SortStableFunc(pairs, func(a, b *shape) int { return slices.Compare(room(b), room(a)) })
	i := slices.IndexFunc(pairs, func(h *shape) bool {
		u, err = h.setup()
		return err == nil
	})
	if i < 0 {
		return nil, err
	}
	own, partner := int(pairs[i].pools[pool].GPUs()), int(pairs[i].pools[other].GPUs())
	isolated := &setup{sections: u.sections, counts: func(n []int) []int {
		counts := []int{n[0], n[0]}
		counts[other] = max(standInInstances, n[0]*own/partner) // its network cards must not hold the pool back
		if answers {
			counts[other] = (2*p.floors[decode].gpus() + partner - 1) / partner
		}
		return counts
	}}
	var assignments []keys.Assignment
	if !answers {
		assignments = append(assignments, set(tunable.In(u.sections[other], "latency.speedup"), standInSpeedup))
	}
	if pool == prefill && u.base.Written().SLA != nil {
		assignments = append(assignments, withoutTPOT(u.base)...)
	}
	if pool == prefill && !answers {
		isolated.answerTokens = 2
	}
	isolated.base, err = u.base.With(assignments...)
	return isolated, err
}

// withoutTPOT returns the assignments that lift the bounds on TPOT.
func withoutTPOT(b *config.Base) (list []keys.Assignment) {
	const neverMs = 1_000_000_000
	sla := b.Written().SLA
	if sla.ITLMs != nil {
		list = append(list, set("sla.itl_ms", neverMs))
	}
	for i, class := range sla.OwnTargets() {
		if sla.For(class.Name).ITLMs != nil {
			list = append(list, set("sla.classes."+strconv.Itoa(i)+".itl_ms", neverMs))
		}
	}
	return list
}

// walk goes upwards from the sum of the floors. At each cost it runs the pairs whose parts missed least,
// and descends from the best that passes. If the first costs have none, the last pair grows instead.
func (p *pairing) walk(ctx context.Context) (*outcome, error) {
	var last []candidate
	for _, divisions := range p.divisions() {
		list, err := p.likeliest(ctx, divisions)
		if err != nil {
			return nil, err
		}
		outcomes, err := each(ctx, p.Study, list, p.try)
		if err != nil {
			return nil, err
		}
		var best *outcome
		for _, o := range outcomes {
			best = better(best, o)
		}
		if best != nil {
			return p.resize(ctx, best.shape, best.candidate, p.limit)
		}
		if list != nil {
			last = list
		}
	}
	if last == nil {
		c, ok := p.join(p.floors[prefill], p.floors[decode])
		if !ok {
			return nil, nil
		}
		last = []candidate{c}
	}
	return p.resize(ctx, last[0].shape, last[0], p.limit)
}

// division is what each pool of a pair costs.
type division [2]float64

func (d division) total() float64 { return trial.Round(d[prefill] + d[decode]) }

// divisions returns the ways to divide each of the lowest costs at which both pools reach their floors.
func (p *pairing) divisions() [][]division {
	var costs [2][]float64
	for pool, shapes := range p.alone {
		for _, h := range shapes {
			unit := smallest(h).cost()
			first := int(math.Ceil(trial.Round(p.floors[pool].cost() / unit)))
			for n := range costsToWalk {
				costs[pool] = append(costs[pool], candidate{h, []int{first + n}}.cost())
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
func (p *pairing) mostCost() float64 {
	price := func(o *outcome) float64 { return o.cost() / float64(o.gpus()) }
	return trial.Round(float64(p.limit.gpus) * max(price(p.floors[prefill]), price(p.floors[decode])))
}

// likeliest returns the pairs of some divisions whose parts missed least when they ran alone.
func (p *pairing) likeliest(ctx context.Context, divisions []division) (list []candidate, err error) {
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
					all = append(all, rated{c, a.attainment() + b.attainment()})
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
func (p *pairing) passingAt(ctx context.Context, pool int, cost float64) ([]*outcome, error) {
	var list []candidate
	hasUsual := hasUsualRouter(p.alone[pool])
	for _, h := range p.alone[pool] {
		if c := (candidate{h, []int{int(math.Round(cost / smallest(h).cost()))}}); c.cost() == cost && !(hasUsual && c.isRedundant()) {
			list = append(list, c)
		}
	}
	outcomes, err := each(ctx, p.Study, list, p.apart().try)
	if err != nil {
		return nil, err
	}
	outcomes = slices.DeleteFunc(outcomes, func(o *outcome) bool { return !o.meets })
	if len(outcomes) == 0 {
		return nil, nil
	}
	slices.SortFunc(outcomes, inOrderOfMerit)
	return outcomes[:min(2, len(outcomes))], nil
}

// join returns the pair of two pools that ran alone, and whether they go together.
func (p *pairing) join(a, b *outcome) (candidate, bool) {
	parts := [2]*part{p.partOf[a.shape], p.partOf[b.shape]}
	i := slices.IndexFunc(p.pairs, func(h *shape) bool { return h.parts == parts })
	if i < 0 {
		return candidate{}, false
	}
	_, err := p.pairs[i].setup()
	return candidate{p.pairs[i], []int{a.counts[0], b.counts[0]}}, err == nil
}
