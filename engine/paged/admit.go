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
	if r.lower != nil && limit > hit.Blocks {
		if n := r.lower.Find(q.row, q.lease.Words, hit.Blocks, min(limit, int32(len(q.lease.Words)))); n > 0 {
			return r.beginLoad(s, hit, n, fx)
		}
	}
	if r.dropsHitBlock && hit.Blocks > 0 && q.outputs < q.limit {
		hit = r.kv.match(q.lease.Words, hit.Blocks-1, r.pass)
	}
	cached := hit.Blocks * r.blockSize
	n, ok := r.firstChunk(q, cached, st)
	if !ok {
		r.blocked = len(st.chunks) == 0 && !hit.Growing && !r.adaptive && r.lower == nil
		return false
	}
	blocks := r.kv.blocks(r.kv.withLookahead(cached + n))
	if r.required(q, blocks, r.reserveWhole)-hit.Blocks+hit.Idle+r.loads.owed > r.kv.available() {
		r.blocked = !hit.Growing && (r.reserveWhole || !r.adaptive && r.lower == nil && len(st.chunks) == 0)
		return false
	}
	r.kv.admit(q, hit, n)
	r.takeWaiting()
	r.kv.emitUsed(q, hit.Blocks, hit.Blocks, fx)
	r.run(s, cached, n, st, fx)
	r.blocked = false
	return n > 0 || st.left > 0
}

// required returns the number of blocks, free or already owned, needed to admit q with an
// allocation of the given size. If whole is set, all its known tokens must fit.
func (r *Rank) required(q *request, blocks int32, whole bool) int32 {
	if r.reservesOutput {
		return r.kv.blocks(q.prompt+q.limit) + r.promised(r.pass+1)
	}
	// Transfers and loads free their blocks only as time advances. Until then, a request that
	// preempts itself would loop through zero-duration passes.
	if q.thrashes && r.handoffs.incoming()+len(r.handoffs.held)+r.loads.n > 0 {
		blocks = max(blocks, r.kv.blocks(int32(r.peak(q.known(), min(1+r.drafts, q.limit-q.outputs)))))
	}
	if whole {
		blocks = max(blocks, r.kv.blocks(q.known()))
	}
	if r.running.n > 0 {
		blocks += r.watermark
	}
	return blocks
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
	n = min(n, st.left)
	return n, n > 0 || rest == 0
}

// takeWaiting removes the head of the queue.
func (r *Rank) takeWaiting() {
	s := r.waiting.pop()
	r.backlog -= int64(r.requests[s].prompt)
}
