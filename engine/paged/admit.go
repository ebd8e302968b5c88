package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// Admission starts waiting requests with the budget and blocks that the running ones have left. Each refusal also sets
// waiting.blocked, which promises that the refusal will repeat until a running request leaves. Decode passes can then
// advance in bulk without looking at the queue. If the next pass might admit the request, blocked must be false.

// admissible counts the requests that are ready for admission.
func (r *Rank) admissible() int {
	return r.waiting.len() + len(r.loads.ready) + len(r.handoffs.received)
}

// admit starts waiting requests in order until one does not fit (the second loop of vLLM's Scheduler.schedule;
// docs/design/schedulers.md 4).
//
// A request comes by one of four ways: admitHead, admitWithHistory, admitLoaded or admitReceived. Each asks
// firstChunk and ends in startRunning, so a rule for all admissions belongs in those two.
func (r *Rank) admit(st *step, fx *engine.Effects) {
	st.numRunningChunks = len(st.chunks)
	if r.loads.lower != nil {
		r.kv.registerPending(r.pass, afterAll) // a lookup in a lower tier must see the running requests' blocks
	}
	if r.sortWindow > 0 && !st.deferPrefills { // cache_aware_admission_window
		r.waiting.sortByCachedPrefix(r.kv)
	}
	for more := true; more && r.admissible() > 0 && r.running.n < r.maxRunning; {
		more = r.admitNext(st, fx)
	}
	for _, s := range slices.Backward(st.skipped) { // return the requests that admitNext set aside
		r.waiting.restore(s)
	}
	// If nothing runs, a received prompt goes out of turn: it holds the blocks for which the head of the queue waits.
	if r.running.n == 0 && len(r.handoffs.received) > 0 {
		r.handoffs.unstalled = true
		r.admitReceived(r.handoffs.received[0], st, fx)
	}
}

// admitNext handles the next request: a prompt received from a prefill pool first, then a request that has loaded from
// a lower tier, then the head of the queue. It returns false if admission ends for this step.
func (r *Rank) admitNext(st *step, fx *engine.Effects) bool {
	switch received := r.handoffs.nextReceived(); {
	case st.budgetLeft == 0 && !r.admitsAtZeroBudget: // AISimulate's rules still admit requests that need no token
		r.waiting.blocked = st.onlyDecodes() // the same decodes will spend the whole budget again
		return false
	case received != none:
		return r.admitReceived(received, st, fx)
	case len(r.loads.ready) > 0:
		return r.admitLoaded(st, fx)
	case r.reservesSingly && len(r.handoffs.pending) > 0: // AISimulate: hand-offs without blocks hold up the queue
		r.waiting.blocked = true
		return false
	case r.tokensOnCompletion && r.spec.skipsStale(r.waiting.head(), r.done): // preempted, with a pass still in flight
		st.skipped = append(st.skipped, r.waiting.pop())
		return !r.reservesSingly // under AISimulate's rules, received prompts wait behind this request
	case r.refusesInPass && r.refuseHead(st): // AISimulate rejects in the scheduler, not in the front end
		return true
	}
	return r.admitHead(st, fx)
}

// refuseHead rejects the head of the queue if it can never be served.
func (r *Rank) refuseHead(st *step) bool {
	s := r.waiting.head()
	q := r.requests[s]
	reason := r.frontEnd.unservable(q.prompt, q.maxOutputs)
	if reason != "" {
		r.waiting.take()
		q.state = retired
		st.refused = append(st.refused, s)
	}
	return reason != ""
}

// admitHead tries to admit the head of the queue, or starts its load if a lower tier has more of its prefix than the
// pool. It reports whether admission goes on.
func (r *Rank) admitHead(st *step, fx *engine.Effects) bool {
	s := r.waiting.head()
	q := r.requests[s]
	hasHistory := q.history > 0 && r.caching && !q.admittedBefore // a part of its prompt was cached before the run
	if hasHistory && r.admitWithHistory(s, st, fx) {
		return true
	}
	hit, maxHitBlocks := r.kv.lookUp(q)
	if from := hit.tokens / r.blockSize; r.loads.lower != nil && maxHitBlocks > from {
		n := r.loads.lower.Find(q.row, q.lease.Words, from, min(maxHitBlocks, int32(len(q.lease.Words))))
		r.kv.markJunction(q, r.loads.lower) // matters only with sliding windows or Mamba states
		if r.kv.usable(from+n) > hit.tokens {
			return r.beginLoad(s, hit, from+n, st, fx)
		}
	}
	if r.dropsHitBlock && hit.Blocks > 0 && q.outputs < q.maxOutputs { // the draft model needs the last block recomputed
		hit = r.kv.lookUpFull(q, hit.Blocks-1, r.pass)
	}
	n, ok := r.firstChunk(q, hit.tokens, st)
	if !ok || hit.statePending {
		// The hit may differ in the next pass: it is Growing if a decoding request is extending that prefix, and
		// statePending if it needs a Mamba state that this pass has yet to compute.
		hitMayChange := hit.Growing || hit.statePending
		r.waiting.blocked = r.sameChunkNextPass(st) && !hitMayChange
		return false
	}
	if r.shortOf(q, hit, r.kv.blocksToAllocate(q, hit.tokens, n), r.reserveFullISL) > 0 {
		// The shortage lasts only if the demand stays the same. With scheduler_reserve_full_isl the demand is for all
		// known tokens. Otherwise it is for the first chunk, which may be shorter in the next pass.
		sameDemand := r.reserveFullISL || r.sameChunkNextPass(st)
		r.waiting.blocked = sameDemand && r.staysShort(q, hit, st)
		return false
	}
	r.kv.allocateWithHit(q, hit, n)
	r.waiting.take()
	r.kv.log.emitUsed(q, hit.tokens/r.blockSize, hit.tokens/r.blockSize, fx)
	r.startRunning(s, hit.tokens, n, st, fx)
	r.waiting.blocked = false
	return n > 0 || st.budgetLeft > 0 // a request that was admitted without any budget ends admission
}

// admitWithHistory admits a request whose first tokens were cached before the simulation began (Request.History), as if
// they had been loaded in no time. It returns false if the request does not fit, or the pool's own hit is as long.
func (r *Rank) admitWithHistory(s int32, st *step, fx *engine.Effects) bool {
	q := r.requests[s]
	cached := r.kv.usable(min(q.history, q.prompt-1) / r.blockSize)
	hit := r.kv.lookUpFull(q, cached/r.blockSize, r.pass)
	n, ok := r.firstChunk(q, cached, st)
	if !ok || hit.tokens >= cached || r.shortOf(q, hit, r.loads.blocksOf(q)-hit.Blocks, true) > 0 {
		return false
	}
	r.kv.reserve(q, hit, cached, cached)
	r.kv.register(q, cached, r.pass)
	r.kv.allocateSlots(q, cached, n)
	r.waiting.take()
	r.startRunning(s, cached, n, st, fx)
	r.waiting.blocked = false
	return true
}

// onlyDecodes reports whether the step has scheduled only the decode set so far. The next pass will then leave the same
// budget for admission.
func (st *step) onlyDecodes() bool { return len(st.chunks) == 0 }

// sameChunkNextPass reports whether the head of the queue, with the same hit in the pool, would get the
// same first chunk in the next pass. An adaptive cap changes with every arrival, and a lower tier can
// gain or lose blocks at any time.
func (r *Rank) sameChunkNextPass(st *step) bool {
	return st.onlyDecodes() && !r.adaptive && r.loads.lower == nil
}

// shortOf returns how many blocks are missing for q to take its hit and newBlocks more; 0 or less means that q fits.
// The hit's evictable (Idle) blocks count as demand, because available() includes them until q takes them. The blocks
// that are promised to loading requests are off limits. whole is as in [Rank.required].
func (r *Rank) shortOf(q *request, hit cacheHit, newBlocks int32, whole bool) int32 {
	return r.required(q, hit.tokens, hit.Blocks, newBlocks, whole) + hit.Idle + r.kv.owedToLoads - r.kv.available()
}

// staysShort reports whether the head of the queue, which does not fit, cannot fit before a running
// request leaves.
func (r *Rank) staysShort(q *request, hit cacheHit, st *step) bool {
	h, isHybrid := r.kv.coordinator.(*hybridCoordinator)
	switch {
	case hit.Growing: // a longer hit needs fewer blocks
		return false
	case !isHybrid: // running requests only take blocks
		return true
	}
	// With sliding windows or Mamba states, running requests also return blocks. How many is bounded only while all of
	// them decode.
	return r.reserveFullISL && st.onlyDecodes() && h.staysShort(r.shortOf(q, hit, 0, true), hit)
}

// required returns how many blocks must be available to admit q, which has the given computed tokens
// and blocks, with newBlocks more. If whole is set, all its known tokens must fit
// (full_sequence_must_fit and the watermark in vLLM's allocate_slots).
func (r *Rank) required(q *request, computed, owned, newBlocks int32, whole bool) int32 {
	if r.reservesOutput { // TensorRT-LLM's guaranteed_no_evict: all outputs must fit, the others' too
		return r.kv.peakBlocks(q.prompt+q.maxOutputs) + r.handoffs.promised(r.pass+1) - owned
	}
	// A request thrashes if it preempts itself again without a new token. Transfers and loads free their blocks only as
	// time advances, so it would loop through passes of zero duration. It must therefore have room for its next token.
	inTransit := r.handoffs.incoming()+len(r.handoffs.held)+r.loads.n > 0
	if q.thrashes && inTransit {
		forNextPass := r.peakTokens(q.numTokens(), min(1+r.drafts, q.maxOutputs-q.outputs))
		newBlocks = max(newBlocks, r.kv.peakBlocks(int32(forNextPass))-owned)
	}
	if whole {
		newBlocks = max(newBlocks, r.kv.wholeDemand(q, computed, owned))
	}
	if r.running.n > 0 {
		newBlocks += r.watermark
	}
	return newBlocks
}

// startRunning admits a request and schedules n tokens after its cached ones. Its blocks are allocated.
func (r *Rank) startRunning(s int32, cached, n int32, st *step, fx *engine.Effects) {
	q := r.requests[s]
	r.append(s)
	r.handoffs.leaveSharedQueue(q)
	r.kv.start(q)
	if r.tokensOnCompletion {
		r.spec.restart(s) // forget the drafts and passes of its previous admission
	}
	admitted := engine.Event{Kind: engine.Admitted, Row: q.row, N: cached, Again: q.admittedBefore}
	q.pastPrefill = q.state == incoming // another pool has computed its prompt
	if q.pastPrefill {
		admitted.N = 0 // a transfer is not a cache hit
	}
	fx.Add(admitted)
	q.state = partial
	q.computed = cached
	q.admittedBefore = true
	r.batch.compute(s, n, st)
	st.budgetLeft -= n
}

// firstChunk returns how many tokens a request gets after its cached ones. It returns false if
// the request cannot be admitted in this step.
func (r *Rank) firstChunk(q *request, cached int32, st *step) (n int32, ok bool) {
	rest := q.numTokens() - cached
	if st.deferPrefills && rest > 1 { // no prefill runs in this pass, but a single token counts as a decode
		return 0, false
	}
	if r.tokensOnCompletion && rest == 1 {
		rest += r.batch.padding(cached, st) // dummy drafts, so that it looks like the other decodes
		if rest > st.budgetLeft {
			return 0, false
		}
	}
	n = st.capped(rest)
	if !r.chunking { // without chunked prefill, the request must fit the budget in one piece
		whole := n
		if !r.unchunkedWhole { // AISimulate tests only the prompt; vLLM also the output that is recomputed
			whole = q.prompt - cached
		}
		if whole > st.budgetLeft {
			return 0, false
		}
	}
	n = r.kv.align(q, cached, min(n, st.budgetLeft)) // a chunk may have to end where a Mamba state is cached
	return n, n > 0 || rest == 0
}

// admitReceived tries to admit a received prompt, whose blocks are already allocated.
func (r *Rank) admitReceived(s int32, st *step, fx *engine.Effects) bool {
	q := r.requests[s]
	cached := q.prompt
	// vLLM recomputes the last token, since sampling needs its logits (_update_waiting_for_remote_kv).
	if !r.reservesSingly { // AISimulate's rules compute no prompt token here
		cached--
	}
	n, ok := r.firstChunk(q, cached, st)
	r.waiting.blocked = false
	if !ok {
		return false
	}
	r.takeRow(&r.handoffs.received, q.row)
	r.startRunning(s, cached, n, st, fx)
	return n > 0 || st.budgetLeft > 0
}

// beginLoad starts to load the blocks after the pool's hit, up to block found, from a lower tier. Under every rule set,
// it returns false unless all known tokens of the request fit.
func (r *Rank) beginLoad(s int32, hit cacheHit, found int32, st *step, fx *engine.Effects) bool {
	q := r.requests[s]
	whole := r.loads.blocksOf(q)
	from := hit.tokens / r.blockSize
	toToken := r.kv.usable(found)
	kept := r.kv.keptByLoad(q, hit)
	if r.shortOf(q, kept, whole-kept.Blocks, true) > 0 {
		// Without scheduler_reserve_full_isl, the first chunk alone may fit once the tier has evicted these blocks.
		r.waiting.blocked = r.reserveFullISL && r.staysShort(q, hit, st)
		return false
	}
	r.kv.reserve(q, kept, toToken, toToken) // it computes nothing while it loads
	r.handoffs.leaveSharedQueue(q)
	r.kv.log.emitUsed(q, from, found, fx)
	r.loads.begin()
	return true
}

// admitLoaded tries to admit the first request that has loaded.
func (r *Rank) admitLoaded(st *step, fx *engine.Effects) bool {
	s := r.loads.ready[0]
	q := r.requests[s]
	n, ok := r.firstChunk(q, q.computed, st)
	if !ok {
		r.waiting.blocked = false
		return false
	}
	newBlocks := r.kv.blocksToAllocate(q, q.computed, n)
	if r.required(q, q.computed, q.reserved, newBlocks, r.reserveFullISL) > r.kv.available() {
		// The refusal lasts if the demand is for all known tokens, and running requests return no blocks.
		r.waiting.blocked = r.reserveFullISL && r.kv.onlyGrows()
		return false
	}
	r.loads.remove(s)
	r.kv.allocateSlots(q, q.computed, n)
	r.startRunning(s, q.computed, n, st, fx)
	return true
}
