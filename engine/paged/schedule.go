package paged

import "github.com/reprise-sim/reprise/engine"

// step is the working state of one Schedule call, which decides at most one pass.
type step struct {
	budgetLeft       int32 // tokens
	chunkCap         int32 // token cap per request; 0: none
	deferPrefills    bool  // no prefill runs in this pass
	preempted        bool
	decoded          int // scheduled decoding requests
	passedOver       int // running requests that the walk must skip after a preemption; see [Rank.passOver]
	lastTurn         int // in a pipeline, decoding requests of a later order wait for the next pass
	chunks           []chunk
	numRunningChunks int     // leading chunks that belong to already running requests
	wasted           []chunk // computed, but then preempted to make room for drafts
	spare            int32   // unused draft blocks
	refused          []int32 // slots of the requests that this pass rejects
	skipped          []int32 // taken off the queue for this step
	wants            []int32 // scratch space for serveAtOnce
}

// chunk is the work of a request outside the decode set: tokens [before, before+n).
type chunk struct {
	slot      int32
	n, before int32
	drafts    int32 // included in n under tokensOnCompletion, additional under tokensOnSchedule
}

// promptTokens returns the part of the chunk that lies in the prompt.
func (k *chunk) promptTokens(q *request) int32 { return max(0, min(k.n, q.prompt-k.before)) }

// Schedule implements [engine.Rank]: running requests first, then, if none was preempted, waiting
// ones (vLLM Scheduler.schedule; docs/design/schedulers.md 2 to 4).
func (r *Rank) Schedule(p *engine.Pass, fx *engine.Effects) engine.Decision {
	offCadence := r.ownCadence && r.pass%r.interval != 0 // prefill_schedule_interval, outside a group
	st := r.begin(p.Throttled || offCadence)
	st.deferPrefills = st.deferPrefills || p.HoldsPrompts
	if !r.serveAtOnce(st) { // budget or blocks may be short, so the order of the requests matters
		r.walk(st, fx)
	}
	if !st.preempted && r.admissible() > 0 {
		r.admit(st, fx)
		// The group holds prompts for this pass only, so that is no lasting refusal.
		r.waiting.blocked = r.waiting.blocked && !p.HoldsPrompts
	}
	r.kv.end()
	if !st.deferPrefills && !st.preempted {
		// Requests left waiting suspend the prefill cadence. Those that wait only for a pass in flight do not count.
		r.capacityBound = r.waiting.len()+len(r.handoffs.received) > r.spec.skipped
	}
	if r.tokensOnSchedule {
		r.reserveBursts(st, fx)
	}
	nothingToRun := st.decoded+len(st.chunks)+len(st.wasted)+len(st.refused) == 0
	if nothingToRun {
		if st.preempted {
			r.handoffs.reserveBetweenPasses(fx)
			return engine.Changed
		}
		return engine.Idle
	}
	r.batch.price(st, p)
	if r.batch.advance(st) { // a request has got its last token, which frees a slot and blocks
		r.waiting.blocked = false
	}
	return engine.Decided
}

// begin resets the step and works out its limits. throttled says that the prefill cadence wants no prefill now.
func (r *Rank) begin(throttled bool) *step {
	st := &r.step
	r.kv.begin()
	st.budgetLeft = r.budget
	st.chunkCap = 0
	st.preempted = false
	st.decoded = 0
	st.chunks = st.chunks[:0]
	st.wasted = st.wasted[:0]
	st.refused = st.refused[:0]
	st.skipped = st.skipped[:0]
	st.wants = st.wants[:0]
	if r.chunkCap > 0 && r.running.n+r.waiting.len() > 1 { // long_prefill_token_threshold spares a lone request
		st.chunkCap = r.chunkCap
		if r.adaptive {
			st.chunkCap = max(st.chunkCap, r.fairShare/int32(r.running.n+r.waiting.len()))
		}
	}
	if r.stages > 1 {
		r.batch.shareStages(st, r.waiting.promptTokens)
	}
	// Prefills wait only if something decodes and no backlog has suspended the cadence (vLLM defer_prefills).
	st.deferPrefills = throttled && !r.capacityBound && r.running.n > r.batch.prefilling()
	return st
}

// Pending implements [engine.Balanced]. It does not look for a cached prefix.
func (r *Rank) Pending() (prompt, decodes bool) {
	prefilling := r.batch.prefilling()
	prompt = prefilling > 0
	if !prompt && r.waiting.len() > 0 && r.running.n < r.maxRunning {
		prompt = r.required(r.requests[r.waiting.head()], 0, 0, 0, true) <= r.kv.available()
	}
	return prompt, r.running.n > prefilling
}

// capped applies long_prefill_token_threshold.
func (st *step) capped(n int32) int32 {
	if st.chunkCap > 0 {
		return min(n, st.chunkCap)
	}
	return n
}

// serveAtOnce is the fast path for running requests. If budget and blocks suffice for all of them,
// their order does not matter and it schedules them together. Otherwise it changes nothing and
// returns false.
func (r *Rank) serveAtOnce(st *step) bool {
	members := int32(r.decodes.n)
	var need, given int32 // blocks for all requests; tokens for the partial ones
	if members > 0 {
		need = r.kv.decodeDemand()
	}
	for _, s := range r.partials {
		q := r.requests[s]
		budgetAtTurn := st.budgetLeft - q.decodesAhead - given // the decodes and chunks ahead of it are served first
		want := r.kv.align(q, q.computed, max(0, min(r.batch.wanted(s, st), budgetAtTurn)))
		st.wants = append(st.wants, want)
		given += want
		need += r.kv.blocksToAllocate(q, q.computed, want)
	}
	if members+given > st.budgetLeft || need > r.kv.available() {
		return false
	}
	st.budgetLeft -= members + given
	st.decoded = int(members)
	r.kv.allocateForAll(need, r.partials, st.wants, r.computeInStep)
	return true
}
