package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// walk serves the running requests one by one, in order, and preempts when blocks run out
// (docs/design/schedulers.md 2 and 3). serveAtOnce is the fast path for passes without a shortage.
func (r *Rank) walk(st *step, fx *engine.Effects) {
	r.walks++
	s := r.running.head
	for s != none && st.budgetLeft > 0 {
		q := r.requests[s]
		// align shortens a chunk only for a model with Mamba layers.
		want := r.kv.align(q, q.computedAt(r.pass), min(r.batch.wanted(s, st), st.budgetLeft))
		if want == 0 {
			s = q.next
			continue
		}
		if next, ok := r.makeRoom(s, want, st, fx); !ok { // the request has preempted itself
			s = r.passOver(next, st, fx)
			if r.selfEndsWalk { // vLLM then serves no further running request
				break
			}
			continue
		}
		s = r.passOver(r.serve(s, want, st), st, fx)
	}
	// The walk has not reached these requests, so they miss this pass.
	for ; s != none; s = r.requests[s].next {
		if r.requests[s].state == decoding {
			r.starve(s, fx)
		}
	}
}

// serve gives a request its tokens and returns the next one in the list.
func (r *Rank) serve(s int32, want int32, st *step) int32 {
	q := r.requests[s]
	q.servedInWalk = r.walks
	st.budgetLeft -= want
	r.kv.allocateSlots(q, q.computedAt(r.pass), want)
	if q.state == decoding {
		st.decoded++
	} else {
		r.batch.compute(s, want, st)
	}
	return q.next
}

// makeRoom preempts until s has blocks for want more tokens. If s itself is preempted, it returns
// false and the request that followed s.
func (r *Rank) makeRoom(s int32, want int32, st *step, fx *engine.Effects) (next int32, ok bool) {
	q := r.requests[s]
	r.kv.removeSkippedBlocks(q)
	newBlocks := r.kv.blocksToAllocate(q, q.computedAt(r.pass), want)
	for newBlocks > r.kv.available() {
		v := r.pickVictim()
		r.kv.registerPending(r.pass, q.order) // cache the blocks decoded so far, before the victim's are freed
		next = q.next
		r.preempt(v, st, fx)
		if v == s {
			return next, false
		}
		if r.victim == firstRunning { // AISimulate's fifo mode; see passOver
			st.passedOver++
		}
	}
	return none, true
}

// passOver reproduces a quirk of AISimulate's fifo preemption, which iterates by index and does not adjust the index
// when it removes an earlier request. Each such victim makes the walk skip one running request, starting at s. passOver
// returns the next request to serve.
func (r *Rank) passOver(s int32, st *step, fx *engine.Effects) int32 {
	for ; st.passedOver > 0; st.passedOver-- {
		if s == none {
			continue
		}
		next := r.requests[s].next
		if r.requests[s].state == decoding {
			r.starve(s, fx)
		}
		s = next
	}
	return s
}

// pickVictim returns the running request to preempt.
func (r *Rank) pickVictim() int32 {
	switch r.victim {
	case lastRunning:
		return r.running.tail
	case firstRunning:
		return r.running.head
	}
	worst := r.running.head
	for s := r.requests[worst].next; s != none; s = r.requests[s].next {
		p := r.requests[worst]
		q := r.requests[s]
		lessUrgent := q.priority > p.priority || q.priority == p.priority && q.arrival > p.arrival
		if lessUrgent {
			worst = s
		}
	}
	return worst
}

// preempt frees a running request's blocks and requeues it (vLLM Scheduler._preempt_request). The request keeps its
// output, including a token in flight, unless it is a prefill for another pool (holdsKV). Any work scheduled for it in
// this step is undone, but blocks that were already registered for that work stay cached.
func (r *Rank) preempt(s int32, st *step, fx *engine.Effects) {
	q := r.requests[s]
	st.preempted = true
	served := q.servedInWalk == r.walks // the current walk has already scheduled it
	heldAt := r.pass
	if served && q.state == decoding {
		st.budgetLeft++
		st.decoded--
		heldAt++ // release the block of this pass too: it is allocated, although the token is undone
	}
	r.release(q, preempted, heldAt, r.done-1)
	switch q.state {
	case decoding:
		r.batch.leave(s, r.pass)
	case partial:
		r.batch.removePartial(s)
		if served {
			i := slices.IndexFunc(st.chunks, func(k chunk) bool { return k.slot == s })
			st.budgetLeft += st.chunks[i].n
			st.chunks = slices.Delete(st.chunks, i, i+1)
		}
	}
	r.unlink(s)
	if q.holdsKV { // a token in flight is useless without the KV (vLLM 0.35 drop_stale_output)
		r.inFlight.forget(s)
		q.state = waiting
		q.outputs = 0
		q.runBase = 0
	}
	q.flushTokens(fx)
	if q.state == finishing {
		q.state = preemptedFinishing
	} else {
		q.state = waiting
	}
	q.computed = 0
	q.reserved = 0
	q.thrashes = r.running.n == 0 && q.preemptedAt == q.numTokens() // alone, and no token since the last time
	q.preemptedAt = q.numTokens()
	r.waiting.requeue(s)
	r.handoffs.requeue(s)
	fx.Add(engine.Event{Kind: engine.Preempted, Row: q.row})
}

// starve handles a decoding request that gets no token in this pass. The sums of the decode set assume a token in every
// pass, so the request moves to partials. It joins the set again with its next token.
func (r *Rank) starve(s int32, fx *engine.Effects) {
	q := r.requests[s]
	r.batch.leave(s, r.pass)
	q.flushTokens(fx)
	q.pastPrefill = true
	r.waiting.blocked = false
	r.batch.addPartial(s)
}
