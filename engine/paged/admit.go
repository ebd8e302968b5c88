package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// admissible counts the requests that are ready for admission.
func (r *Rank) admissible() int {
	return r.waiting.len() + len(r.loads.ready) + len(r.handoffs.received)
}

// admit starts waiting requests in order until one does not fit. No request overtakes it
// (docs/design/schedulers.md 4).
func (r *Rank) admit(st *step, fx *engine.Effects) {
	st.served = len(st.chunks)
	if r.lower != nil {
		r.kv.catchUp(r.pass, afterAll) // register running requests' blocks before a new request looks them up
	}
	if r.window > 0 && !st.deferring {
		r.sortWindow()
	}
	for more := true; more && r.admissible() > 0 && r.running.n < r.maxRunning; {
		more = r.admitNext(st, fx)
	}
	for _, s := range slices.Backward(st.skipped) {
		r.waiting.restore(s)
	}
	if r.running.n == 0 && len(r.handoffs.received) > 0 { // it holds the blocks that the head waits for
		r.handoffs.unstalled = true
		r.admitReceived(r.handoffs.received[0], st, fx)
	}
}

// admitNext handles the next request. It returns false if admission ends for this step.
func (r *Rank) admitNext(st *step, fx *engine.Effects) bool {
	switch received := r.nextReceived(); {
	case st.left == 0 && !r.admitsAtZeroBudget:
		r.blocked = len(st.chunks) == 0
		return false
	case received != none:
		return r.admitReceived(received, st, fx)
	case len(r.loads.ready) > 0:
		return r.admitLoaded(st, fx)
	case r.reservesSingly && len(r.handoffs.pending) > 0:
		r.blocked = true
		return false
	case r.verifies && r.skipStale(st), r.refusesInPass && r.refuseHead(st):
		return true
	}
	return r.admitHead(st, fx)
}

// refuseHead rejects the head of the queue if it can never be served.
func (r *Rank) refuseHead(st *step) bool {
	s := r.waiting.head()
	q := r.requests[s]
	reason := r.unservable(q.prompt, q.limit)
	if reason != "" {
		r.takeWaiting()
		q.state = retired
		st.refused = append(st.refused, s)
	}
	return reason != ""
}

// admitHead tries to admit the head of the queue.
func (r *Rank) admitHead(st *step, fx *engine.Effects) bool {
	s := r.waiting.head()
	q := r.requests[s]
	hit, limit := r.kv.lookUp(q)
	if from := hit.tokens / r.blockSize; r.lower != nil && limit > from {
		n := r.lower.Find(q.row, q.lease.Words, from, min(limit, int32(len(q.lease.Words))))
		if r.kv.usable(from+n) > hit.tokens {
			return r.beginLoad(s, hit, from+n, st, fx)
		}
	}
	if r.dropsHitBlock && hit.Blocks > 0 && q.outputs < q.limit {
		hit = r.kv.lookUpFull(q, hit.Blocks-1, r.pass)
	}
	n, ok := r.firstChunk(q, hit.tokens, st)
	if !ok || hit.fresh {
		r.blocked = len(st.chunks) == 0 && !hit.Growing && !hit.fresh && !r.adaptive && r.lower == nil
		return false
	}
	if r.shortOf(q, hit, r.kv.newBlocks(q, hit.tokens, n), r.reserveWhole) > 0 {
		r.blocked = (r.reserveWhole || !r.adaptive && r.lower == nil && len(st.chunks) == 0) && r.staysShort(q, hit, st)
		return false
	}
	r.kv.admit(q, hit, n)
	r.takeWaiting()
	r.kv.emitUsed(q, hit.tokens/r.blockSize, hit.tokens/r.blockSize, fx)
	r.run(s, hit.tokens, n, st, fx)
	r.blocked = false
	return n > 0 || st.left > 0
}

// shortOf returns how many blocks are missing for the head of the queue to take its hit and fresh
// more.
func (r *Rank) shortOf(q *request, hit prefix, fresh int32, whole bool) int32 {
	return r.required(q, hit.tokens, hit.Blocks, fresh, whole) + hit.Idle + r.loads.owed - r.kv.available()
}

// staysShort reports whether the head of the queue, which does not fit, cannot fit before a running
// request leaves. With windows or states, running requests also return blocks.
func (r *Rank) staysShort(q *request, hit prefix, st *step) bool {
	if r.kv.hybrid == nil || hit.Growing {
		return !hit.Growing
	}
	return r.reserveWhole && len(st.chunks) == 0 && r.kv.stays(r.shortOf(q, hit, 0, true), hit)
}

// required returns how many blocks must be available to admit q, which has the given computed tokens
// and blocks, with fresh more. If whole is set, all its known tokens must fit.
func (r *Rank) required(q *request, computed, owned, fresh int32, whole bool) int32 {
	if r.reservesOutput {
		return r.kv.most(q.prompt+q.limit) + r.promised(r.pass+1) - owned
	}
	// Transfers and loads free their blocks only as time advances. Until then, a request that
	// preempts itself would loop through zero-duration passes.
	if q.thrashes && r.handoffs.incoming()+len(r.handoffs.held)+r.loads.n > 0 {
		fresh = max(fresh, r.kv.most(int32(r.peak(q.known(), min(1+r.drafts, q.limit-q.outputs))))-owned)
	}
	if whole {
		fresh = max(fresh, r.kv.wholeDemand(q, computed, owned))
	}
	if r.running.n > 0 {
		fresh += r.watermark
	}
	return fresh
}

// promised returns how many blocks the running and incoming requests may still allocate, starting
// at pass p.
func (r *Rank) promised(p int) (n int32) {
	add := func(q *request) { n += r.kv.blocks(q.prompt+q.limit) - r.kv.held(q, q.computedAt(p)) }
	for s := r.running.head; s != none; s = r.requests[s].next {
		add(r.requests[s])
	}
	for _, list := range [...][]int32{r.handoffs.receiving, r.handoffs.received} {
		for _, s := range list {
			add(r.requests[s])
		}
	}
	return n
}

// run admits a request and schedules n tokens after its cached ones. Its blocks are allocated.
func (r *Rank) run(s int32, cached, n int32, st *step, fx *engine.Effects) {
	q := r.requests[s]
	r.append(s)
	r.leaveSharedQueue(q)
	r.kv.start(q)
	if r.verifies {
		r.spec.restart(s)
	}
	admitted := engine.Event{Kind: engine.Admitted, Row: q.row, N: cached, Again: q.again}
	if q.pastPrefill = q.state == incoming; q.pastPrefill {
		admitted.N = 0 // a transfer is not a cache hit
	}
	fx.Add(admitted)
	q.state, q.computed, q.again = partial, cached, true
	r.compute(s, n, st)
	st.left -= n
}

// firstChunk returns how many tokens a request gets after its cached ones. It returns false if
// the request cannot be admitted in this step.
func (r *Rank) firstChunk(q *request, cached int32, st *step) (n int32, ok bool) {
	rest := q.known() - cached
	if st.deferring && rest > 1 {
		return 0, false
	}
	if r.verifies && rest == 1 {
		if rest += r.padding(cached, st); rest > st.left {
			return 0, false
		}
	}
	n = st.capped(rest)
	if !r.chunking {
		whole := n
		if !r.unchunkedWhole {
			whole = q.prompt - cached
		}
		if whole > st.left {
			return 0, false
		}
	}
	n = r.kv.align(q, cached, min(n, st.left))
	return n, n > 0 || rest == 0
}

// takeWaiting removes the head of the queue.
func (r *Rank) takeWaiting() {
	s := r.waiting.pop()
	r.backlog -= int64(r.requests[s].prompt)
}
