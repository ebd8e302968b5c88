package cluster

import (
	"fmt"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// handoffQueue is an instance's side of the hand-offs (P/D KV transfers) of its [Pair]: the events that the instance
// has to report, and the actions that the pair wants done when the current pass ends.
type handoffQueue struct {
	events    []engine.Event  // Held and Reserved events for the pair to collect
	deferred  []handoffAction // waiting for the end of a pass, ordered by rank
	reserving int             // requests that wait for blocks
}

// needsPolling reports whether the pair must poll the instance after each pass.
func (q *handoffQueue) needsPolling() bool { return q.reserving+len(q.deferred) > 0 }

// empty reports whether there is nothing for the pair to collect.
func (q *handoffQueue) empty() bool { return len(q.deferred)+len(q.events) == 0 }

// post queues an event for the pair.
func (q *handoffQueue) post(e *engine.Event) {
	if e.Kind == engine.Reserved {
		q.reserving--
	}
	q.events = append(q.events, *e)
}

// postpone keeps an action until the pass ends, behind the other actions for the same rank.
func (q *handoffQueue) postpone(a handoffAction) {
	at := sort.Search(len(q.deferred), func(i int) bool { return q.deferred[i].rank > a.rank })
	q.deferred = slices.Insert(q.deferred, at, a)
}

// takeDeferred moves the postponed actions to dst.
func (q *handoffQueue) takeDeferred(dst []handoffAction) []handoffAction {
	dst = append(dst, q.deferred...)
	q.deferred = q.deferred[:0]
	return dst
}

// Pool returns the role of the instance's pool.
func (in *Instance) Pool() metrics.Pool { return in.role }

// reserve allocates a prompt's blocks on a decode rank. A request that can never fit fails.
func (in *Instance) reserve(r *engine.Request, nowMs float64) {
	if in.AdvanceTo(nowMs) != nil { // the instance keeps the error
		return
	}
	destination := in.ranks[r.Rank].(engine.Destination)
	if reason := destination.Hopeless(r); reason != "" {
		in.end(r.Row, metrics.Failed, reason, nowMs)
		return
	}
	in.handoff.reserving++
	in.noteWaiting(r.Row, waitingPrompt{tokens: r.InputTokens})
	in.changeRank(r.Rank, nowMs, func(engine.Rank) { destination.Reserve(r, &in.effects) })
}

// changeRank calls do to change a rank outside of a pass, at nowMs, as a hand-off does when it reserves or frees
// blocks. The function do must report its effects to in.effects.
//
// Block events normally take their times from their passes, but the events of this change have no pass. So the earlier
// events are collected first, and all new ones are dated nowMs.
func (in *Instance) changeRank(rank int32, nowMs float64, do func(engine.Rank)) {
	in.tiers.collect(in)
	if len(in.blocks.outbox.events) > 0 { // KV events for the router's index
		in.tiers.events.receive(in, nowMs)
	}
	in.effects.Reset()
	do(in.ranks[rank])
	in.effects.MarkRank(0, int(rank))
	for i := range in.effects.Blocks {
		in.tiers.applyEvent(in, &in.effects.Blocks[i], nowMs)
	}
	in.effects.Blocks = in.effects.Blocks[:0]
	in.applyEffects(nowMs)
	in.tiers.collectSince(in, in.timeline.scheduled, nowMs)
	if len(in.blocks.outbox.events) > 0 && in.timeline.inFlight() == 0 { // no pass will end and send these KV events
		in.tiers.events.flush(in, nowMs)
	}
	in.plan.drop()
	in.timeline.wake(nowMs)
}

// applyHandoff records the milestones of a hand-off. Held means that a prefill instance has computed the prompt and
// keeps its blocks. Reserved means that a decode instance has allocated blocks for the prompt. The result is false for
// the tokens of a prefill instance, which the client never sees.
func (in *Instance) applyHandoff(e *engine.Event, h *metrics.Handoff, nowMs float64) bool {
	switch e.Kind {
	case engine.Admitted:
		h.Admit(in.role, nowMs, e.N)
	case engine.Preempted:
		if in.role == metrics.PrefillPool {
			h.PrefillPreemptions++
		}
	case engine.First, engine.Tokens, engine.Burst:
		return in.role == metrics.DecodePool
	case engine.Held:
		h.HeldMs = in.timeline.log.End(e.Pass)
		// A scaling policy needs to know whether the prefill had the instance to itself.
		h.PrefillAlone = in.life.hasScaler() && in.scaling.leavesAlone(in.hasCompany(e.Row), in.ledger.Row(e.Row).AdmitMs, h.HeldMs)
		in.notify(routing.FirstToken, engine.First, e.Row)
		in.handoff.post(e)
	case engine.Reserved:
		h.ReservedMs = nowMs
		in.handoff.post(e)
		in.plan.drop()
	}
	return true
}

// withPoolName adds the name of a prefill or decode pool to the reason for a request's end, unless it is a bare code.
func (in *Instance) withPoolName(reason string) string {
	if code, _ := metrics.Code(reason); in.role == metrics.Aggregated || code == reason {
		return reason
	}
	return fmt.Sprintf("%s in the %s pool", reason, in.role)
}
