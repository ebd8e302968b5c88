package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// When a request's last pass completes, finish takes the request off the running list, frees its blocks and reports its
// end. drop then frees its slot. A prefill for another pool (holdsKV) keeps its blocks and its slot until Release.

// Complete implements [engine.Rank] (vLLM Scheduler.update_from_output).
func (r *Rank) Complete(n int, fx *engine.Effects) {
	r.done += n
	r.inFlight.complete(r.done, func(o *outcome) { r.apply(o, fx) })
	r.kv.completed(r.partials)
	r.kv.log.emitStored(fx)
	r.handoffs.reservePending(fx)
}

// apply reports a pass's result for a request, and releases the request if it has ended.
func (r *Rank) apply(o *outcome, fx *engine.Effects) {
	if o.slot == none { // the request was cancelled or has ended; see outcomes.forget
		return
	}
	q := r.requests[o.slot]
	if o.refused {
		fx.Add(engine.Event{Kind: engine.Rejected, Row: q.row, Pass: o.pass, Reason: r.frontEnd.unservable(q.prompt, q.maxOutputs)})
		r.drop(o.slot)
		return
	}
	if o.planned > 0 { // tokensOnCompletion: the accepted tokens are drawn only now
		r.batch.verify(o)
	}
	if o.first {
		fx.Add(engine.Event{Kind: engine.First, Row: q.row, Pass: o.pass})
	}
	if o.burst > 0 {
		fx.Add(engine.Event{Kind: engine.Burst, Row: q.row, Pass: o.pass, N: o.burst, Drafted: o.drafts, Accepted: o.accepted})
	}
	if o.ends {
		r.finish(o.slot, o.pass, fx)
	}
}

// finish ends a request that got its last token in a pass.
func (r *Rank) finish(s int32, pass int, fx *engine.Effects) {
	q := r.requests[s]
	q.flushTokens(fx)
	r.waiting.blocked = false
	switch q.state {
	case waiting, preemptedFinishing: // it was preempted while its last token was in flight
		r.waiting.withdraw(s)
	case partial, finishing:
		r.kv.registerPending(r.pass-1, afterAll) // cache all decoded blocks before any are released
		r.removeFinished(s, pass)
	}
	if r.tokensOnCompletion { // passes scheduled beyond its end yield nothing
		r.inFlight.forget(s)
	}
	if q.holdsKV { // a prefill whose KV another pool will fetch
		fx.Add(engine.Event{Kind: engine.Held, Row: q.row, Pass: pass})
		return
	}
	fx.Add(engine.Event{Kind: engine.Finished, Row: q.row, Pass: pass})
	r.drop(s)
}

// removeFinished removes a finished request from the running list. It releases the blocks unless a hand-off
// needs them.
func (r *Rank) removeFinished(s int32, pass int) {
	q := r.requests[s]
	r.batch.removePartial(s)
	r.unlink(s)
	if q.holdsKV {
		q.state = holding
		r.kv.removeSkippedBlocks(q)
		r.handoffs.held = append(r.handoffs.held, s)
		return
	}
	r.release(q, finished, pass+1, pass)
	q.state = retired
}

// release frees the blocks that a request holds at the start of pass heldAt; see blockAllocation.free.
func (r *Rank) release(q *request, why freeReason, heldAt, storedIn int) {
	r.kv.free(q, why, heldAt, storedIn)
	r.waiting.blocked = false // with more free blocks, the head of the queue may fit
	r.handoffs.tried = false  // and so may a pending hand-off
}

// Release implements [engine.Source]. A request that is not done yet will end normally.
func (r *Rank) Release(row int32, _ *engine.Effects) {
	if s, ok := r.takeRow(&r.handoffs.held, row); ok {
		r.release(r.requests[s], finished, r.pass, r.done-1)
		r.drop(s)
	} else if s, ok := r.find(row); ok {
		r.requests[s].holdsKV = false
	}
}

// Cancel implements [engine.Rank] (vLLM Scheduler.finish_requests).
func (r *Rank) Cancel(row int32, fx *engine.Effects) bool {
	s, found := r.find(row)
	if !found {
		return false
	}
	q := r.requests[s]
	switch q.state {
	case waiting, preemptedFinishing:
		r.waiting.withdraw(s)
	case loading, loaded:
		r.loads.cancel(s)
		r.handoffs.tried = false
	case incoming:
		r.handoffs.cancel(q)
	case holding:
		r.takeRow(&r.handoffs.held, row)
		r.release(r.requests[s], finished, r.pass, r.done-1)
	case retired: // it holds nothing
	default: // it is running
		r.kv.registerPending(r.pass-1, afterAll)
		r.release(q, cancelled, r.pass, r.done-1)
		switch q.state {
		case decoding:
			r.batch.leave(s, r.pass)
		case partial:
			r.batch.removePartial(s)
		}
		r.unlink(s)
	}
	r.waiting.blocked = false
	q.flushTokens(fx)
	r.inFlight.forget(s)
	r.inFlight.prompts = slices.DeleteFunc(r.inFlight.prompts, func(c promptChunk) bool { return c.slot == s })
	r.drop(s)
	r.handoffs.reserveBetweenPasses(fx)
	return true
}

// drop frees the slot of a request that is no longer in any list.
func (r *Rank) drop(s int32) {
	if r.tokensOnCompletion {
		r.spec.restart(s)
	}
	r.handoffs.leaveSharedQueue(r.requests[s])
	r.kv.forget(r.requests[s])
	*r.requests[s] = request{}
	r.unused = append(r.unused, s)
}
