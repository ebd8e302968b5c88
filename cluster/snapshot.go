package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/cluster/internal/handoff"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
)

// profile describes the pool's instances, of which there must be one.
func (p *managedPool) profile() *fleet.Profile {
	in := p.live[0]
	return &fleet.Profile{
		Model: in.pricing.model, HostMs: in.timeline.passOverheadMs,
		Ranks: len(in.ranks), Stages: max(p.Stages, 1), Drafts: int64(p.Drafts),
		BatchTokens: int64(cmp.Or(p.BatchTokens, math.MaxInt32)),
		KVTokens:    int64(in.ranks[0].Load().BlocksTotal) * int64(in.blockSize),
	}
}

// takeSnapshot fills in what a scaling policy sees at a tick: the requests that have ended since the last one, and
// each of its pools at the end of this instant.
func (f *Fleet) takeSnapshot(s *scaler) {
	for _, in := range s.pools[0].bucket.service.Instances() {
		f.check(in.Finish(f.nowMs))
		in.life.pool.report(in)
	}
	s.snapshot.WindowMs = f.nowMs - s.snapshot.AtMs
	s.snapshot.AtMs = f.nowMs
	for i, p := range s.pools {
		seen := &s.snapshot.Pools[i]
		seen.Profile = p.gauge.Profile
		seen.Queued = p.Kept()
		seen.Instances = seen.Instances[:0]
		incoming := p.incoming()
		slowdown := 0.0 // the mean share by which faults lengthen the passes of the ready instances
		for _, in := range p.live {
			if in.life.state != fleet.Gone {
				seen.Instances = append(seen.Instances, p.snapshot(in, incoming[in.id]))
			}
			if in.life.state == fleet.Ready {
				slowdown += max(in.timeline.slowdown-1, 0) / float64(p.sizes[fleet.Ready])
			}
		}
		seen.Demand = p.gauge.Demand(&s.snapshot, seen, 1+slowdown)
	}
}

// incoming counts, by id of a decode instance, the requests that have their blocks there but not their prompt.
func (p *managedPool) incoming() map[int32]int {
	if p.role != metrics.DecodePool {
		return nil
	}
	counts := map[int32]int{}
	for _, h := range p.bucket.pair.handoffs {
		if h.inDecode && h.Reached(handoff.Reserved) && !h.Reached(handoff.Activated) {
			counts[h.row.Instance]++
		}
	}
	return counts
}

// scalingMeter collects what an instance shows to scaling policies, from one tick to the next. Each instance
// has its own, because instances may run in parallel.
type scalingMeter struct {
	traffic fleet.Traffic // the requests that have ended here
	busy    busyMeter
	pass    latency.Pass // the last that was scheduled
	leftMs  float64      // when an admitted request last left
}

// snapshot returns an instance's state for a policy and begins the next window.
func (p *managedPool) snapshot(in *Instance, incoming int) fleet.Instance {
	nowMs := p.fleet.nowMs
	l := in.Load(nowMs)
	s := fleet.Instance{
		ID: in.id, State: in.life.state, Waiting: l.Waiting, Running: l.Running,
		KVUsage: float64(l.BlocksUsed) / float64(max(l.BlocksTotal, 1)),
		Busy:    in.scaling.busy.read(&in.timeline, nowMs),
	}
	if in.timeline.inFlight() > 0 {
		s.Pass = in.scaling.pass
		s.Pass.Routed = nil // its storage is reused
	}
	inboundTokens := int64(l.PrefillTokens - in.rank.Load().PrefillTokens)
	if p.role == metrics.DecodePool {
		s.Incoming = min(incoming, l.Waiting)
		s.Reserved = max(l.Waiting-in.handoff.reserving, s.Incoming)
		s.ReservedTokens = in.waiting.reservedTokens + inboundTokens
	}
	s.WaitingTokens = in.waiting.tokens + inboundTokens - s.ReservedTokens
	return s
}

// recordEnd keeps a completed or refused request for the policies of the bucket. shared is as in leavesAlone.
func (m *scalingMeter) recordEnd(p *managedPool, r *metrics.Row, shared bool) {
	t := &m.traffic
	neverFit := r.Status == metrics.Failed && r.Admissions == 0
	if r.Status == metrics.Rejected || neverFit {
		t.Refused = t.Refused + 1
		t.RefusedTokens = t.RefusedTokens + int64(r.InputTokens)
	}
	if r.Status != metrics.Completed {
		if r.Admissions > 0 {
			m.leftMs = r.EndMs
		}
		return
	}
	admitMs := r.AdmitMs
	if r.Handoff != nil {
		admitMs = r.Handoff.DecodeAdmitMs
	}
	decoded := max(r.OutputTokens-1, 0)
	c := fleet.Completion{
		InputTokens: r.InputTokens, CachedTokens: r.CachedTokens, OutputTokens: r.OutputTokens,
		DecodeTokens: decoded, DecodePasses: decoded, TTFTMs: r.TTFTMs(), TPOTMs: r.TPOTMs(), E2EMs: r.E2EMs(), ArrivalMs: r.ArrivalMs,
	}
	if b := r.Bursts; b != nil {
		c.DecodeTokens = b.Verifications + b.Accepted
		c.DecodePasses = b.Verifications
	}
	p.measureDelays(r, &c, m.leavesAlone(shared, admitMs, r.EndMs))
	t.Completed = append(t.Completed, c)
}

// leavesAlone notes that a request has finished its work here, and reports whether it had the instance
// to itself since admitMs. shared is the result of [Instance.hasCompany].
func (m *scalingMeter) leavesAlone(shared bool, admitMs, nowMs float64) bool {
	noneLeftSince := m.leftMs <= admitMs
	m.leftMs = nowMs
	return !shared && noneLeftSince
}

// hasCompany reports whether another request runs beside one that is leaving. The engine no longer counts those
// that leave with it.
func (in *Instance) hasCompany(row int32) bool {
	leavesToo := func(e engine.Event) bool { return e.Row != row && (e.Kind == engine.Finished || e.Kind == engine.Held) }
	return in.rank.Load().Running > 0 || slices.ContainsFunc(in.effects.Events, leavesToo)
}

// measureDelays compares a request that completed in this pool with its time on idle instances. Prices
// are estimates, so a request that was alone counts as not slowed, whatever they say.
func (p *managedPool) measureDelays(r *metrics.Row, c *fleet.Completion, alone bool) {
	prefill := p
	prefillAlone := alone
	waitMs := r.RouterQueueMs
	if h := r.Handoff; h != nil {
		prefill = p.fleet.pools[p.index-1] // a decode pool follows its prefill pool
		prefillAlone = h.PrefillAlone
		// The wait for decode blocks belongs to the hand-off. RouterQueueMs covers both pools, so waitMs is capped by
		// the time that passed on the way to the prefill instance.
		reserveMs := h.ReservedMs - h.HeldMs
		if p.bucket.pair.DestinationFirst {
			reserveMs = h.ReservedMs - r.ArrivalMs
			waitMs = min(waitMs, r.SubmitMs-h.ReservedMs)
		} else {
			waitMs = min(waitMs, r.SubmitMs-r.ArrivalMs)
		}
		c.HandoffDelayMs = max(reserveMs, 0) + h.DecodeAdmitMs - h.ActivatedMs
	}
	c.PrefillDelayMs = waitMs + r.QueueMs()
	if !prefillAlone {
		c.PrefillDelayMs += beyond(r.PrefillMs(), prefill.gauge.Profile.PrefillMs(c))
	}
	if !alone {
		c.DecodeDelayMs = beyond(r.LastMs-r.FirstMs, p.gauge.Profile.DecodeMs(c))
	}
}

// beyond returns the part of a time that exceeds its price, or all of it if the model has no price.
func beyond(ms, priceMs float64) float64 {
	if math.IsNaN(priceMs) {
		return ms
	}
	return max(ms-priceMs, 0)
}

// report moves the completions of an instance into the windows of its bucket.
func (p *managedPool) report(in *Instance) {
	t := &in.scaling.traffic
	for _, w := range p.bucket.windows {
		w.Completed = append(w.Completed, t.Completed...)
		w.Refused = w.Refused + t.Refused
		w.RefusedTokens = w.RefusedTokens + t.RefusedTokens
	}
	*t = fleet.Traffic{Completed: t.Completed[:0]}
}
