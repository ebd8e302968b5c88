package space

import (
	"slices"
	"strconv"
	"sync"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run"
)

// The pools of a pair, by their place in a shape.
const (
	Prefill = 0
	Decode  = 1
)

// A stand-in takes the place of one pool of a pair, so that the other can be sized alone. It is so much
// faster than a real pool, and has at least so many instances.
const (
	standInSpeedup   = 1000
	standInInstances = 4
)

// Isolate returns an auxiliary shape for each part that some pairs have in one pool. It runs beside a
// stand-in for the other pool. decodePool is the decode pool that was found alone, or nil.
func (s *Scope) Isolate(pairs []*Shape, pool int, decodePool *Candidate) (alone []*Shape) {
	for _, same := range GroupBy(pairs, func(h *Shape) *Part { return h.parts[pool] }) {
		own := same[0].parts[pool]
		h := &Shape{index: len(alone), pools: []*run.Pool{own.pool}, initial: own.initial, otherRouter: own.otherRouter, auxiliary: true}
		h.parts[pool] = own
		h.setup = sync.OnceValues(func() (*setup, error) { return s.beside(same, pool, decodePool) })
		alone = append(alone, h)
	}
	return alone
}

// beside returns the setup in which one pool of some pairs runs beside a stand-in for the other. The stand-in is
// the partner that is least likely to hold the pool back, and its passes take almost no time.
//
// A prefill pool is judged without the bound on TPOT, and its answers are cut to two tokens. But if calls wait for
// earlier ones or for a slot, quicker answers would raise the load. The answers then keep their lengths, and the
// partner has its real speed and twice the GPUs of decodePool.
func (s *Scope) beside(pairs []*Shape, pool int, decodePool *Candidate) (u *setup, err error) {
	other := 1 - pool
	callsWait := s.Traffic.MultiStep || s.Traffic.FixedTasks
	answers := pool == Prefill && callsWait && decodePool != nil
	room := func(h *Shape) []int {
		partner := h.parts[other]
		wasFound := answers && partner == decodePool.parts[Decode]
		return []int{
			OneIf(wasFound), OneIf(partner.initial), -partner.pool.Engine.DPSize,
			OneIf(partner.pool.GPUs() <= 8), partner.pool.Longest(),
		}
	}
	pairs = slices.Clone(pairs)
	slices.SortStableFunc(pairs, func(a, b *Shape) int { return slices.Compare(room(b), room(a)) })
	i := slices.IndexFunc(pairs, func(h *Shape) bool {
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
			counts[other] = (2*decodePool.NumGPUs() + partner - 1) / partner
		}
		return counts
	}}
	var assignments []keys.Assignment
	if !answers {
		assignments = append(assignments, Assign(tunable.In(u.sections[other], "latency.speedup"), standInSpeedup))
	}
	if pool == Prefill && u.base.Written().SLA != nil {
		assignments = append(assignments, withoutTPOT(u.base)...)
	}
	if pool == Prefill && !answers {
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
		list = append(list, Assign("sla.itl_ms", neverMs))
	}
	for i, class := range sla.OwnTargets() {
		if sla.For(class.Name).ITLMs != nil {
			list = append(list, Assign("sla.classes."+strconv.Itoa(i)+".itl_ms", neverMs))
		}
	}
	return list
}
