package radix

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// prefillAdder is a prefill batch under construction, with its budgets (SGLang's PrefillAdder). Pages are allocated
// only when the batch is complete, so until then the budgets account for them. The embedded planner gives access to the
// [Rank] and the [versionRules].
//
// Every waiting request is admitted by addOne, and a new rule of admission goes into checkRoom. Only requests from a
// prefill pool bypass both ([Rank.admitPrebuilt]). A failed admission whose cause lasts until a running request leaves
// sets batchIsFull, which lets stretches ignore the queue. A failure for one pass must leave it unset, so that the next
// pass tries again.
type prefillAdder struct {
	*sglangPlanner
	batch *batch
	fx    *engine.Effects

	inputLeft, chunkLeft int     // what is left of max_prefill_tokens and of chunked_prefill_size
	reservedTokens       float64 // tokens for this pass and for the outputs that requests are expected to generate
	passTokens           int     // tokens for this pass
	reservedWindows      int     // tokens of the sliding-window pool for the requests of this pass
	victims              []*request
	completions          []completion // see fitsUncached
	numSkipped           int          // waiting requests whose adapter has no slot

	lockedWindows  int  // window tokens that the hit of the request under admission has taken from the evictable ones
	committedRoom  int  // free tokens that the chunks so far need; see evictFor
	evictionFailed bool // evictFor has found less than it looked for, and does not try again
	shared         sharedChunk
}

// planPrefill builds a prefill batch: the unfinished prompt first, then waiting requests in
// order until one does not fit (Scheduler.get_new_batch_prefill).
func (p *sglangPlanner) planPrefill(b *batch, fx *engine.Effects) {
	numStillSkipped := p.numStillSkipped()
	numCandidates := p.sorter.sort(p.waiting)
	if p.sorter.hasOpenWindow { // which the sort has ranked
		numStillSkipped = 0
	}

	numDecodes := 0
	if p.mixedChunk { // enable_mixed_chunk: each running request takes a token of the budgets
		numDecodes = len(p.running)
	}

	adder := &p.adder
	*adder = prefillAdder{
		sglangPlanner: p, batch: b, fx: fx, numSkipped: numStillSkipped,
		inputLeft: p.maxPrefillTokens - numDecodes, chunkLeft: p.chunkSize - numDecodes, passTokens: numDecodes,
	}
	for _, req := range p.running {
		adder.reservedTokens += p.expectedOutput(req)
	}
	adder.reservedTokens += float64(numDecodes)

	if p.chunkedReq != nil && !adder.addChunked() {
		p.rememberSkipped(numStillSkipped) // the sort may have moved the others
		return
	}

	numSeen := adder.addWaiting(numCandidates)
	if adder.shared.req != nil {
		adder.growSharedChunk()
	}

	// Requests that were admitted or began to load leave the queue, and the victims of priority preemption enter it.
	stillWaits := func(req *request) bool { return req.state == stateWaiting }
	p.waiting = dequeueBehind(p.waiting, numStillSkipped, numSeen, stillWaits)
	p.rememberSkipped(adder.numSkipped)
	for _, req := range adder.victims {
		p.enqueue(req)
	}

	if len(b.entries) > 0 {
		p.allocatePrefill(b, fx)
	}
}

// addWaiting tries the first numCandidates waiting requests until one ends admission, starting behind those that count
// as skipped already. It returns how many leading requests it may have touched.
func (a *prefillAdder) addWaiting(numCandidates int) (numSeen int) {
	for i := a.numSkipped; i < numCandidates; i++ {
		if !a.addOne(a.waiting[i]) {
			return i + 1
		}
	}
	if a.numSkipped == 0 || !a.sorter.hasOpenWindow {
		return numCandidates
	}

	nextWindow := a.sorter.rankNextWindow(a.waiting[numCandidates:])
	for _, req := range nextWindow {
		if !a.addOne(req) {
			break
		}
	}
	return numCandidates + len(nextWindow)
}

// expectedOutput returns the estimated remaining output tokens of a running request.
func (p *sglangPlanner) expectedOutput(req *request) float64 {
	tokens := float64(min(req.outputsLeft(), p.outputClip))
	if req.ignoresEOS {
		return tokens
	}
	return float64(tokens * p.newTokenRatio.current) // the new-token ratio: a stop token may end the output early
}

// reservedOutput returns the output tokens reserved for a request in the pass that admits it.
func (p *sglangPlanner) reservedOutput(req *request) int {
	if p.reservesOutputsLeft {
		return min(max(req.outputsLeft(), 0), p.outputClip)
	}
	return min(req.maxNewTokens, p.outputClip)
}

// availableAfterOutputs returns the tokens that stay available if all requests generate what is expected of them
// (PrefillAdder.rem_total_tokens).
func (a *prefillAdder) availableAfterOutputs() float64 {
	return float64(a.pool.Available()) - a.reservedTokens
}

// availableAfterPass returns the tokens that stay available after this pass (PrefillAdder.cur_rem_tokens).
func (a *prefillAdder) availableAfterPass() int { return a.pool.Available() - a.passTokens }

func (a *prefillAdder) outOfMemory() bool {
	return a.availableAfterOutputs() <= 0 || a.availableAfterPass() <= 0 || a.windowTokensLeft() <= 0
}

func (a *prefillAdder) outOfBudget() bool { return a.inputLeft <= 0 || a.chunkLeft <= 0 }

// addChunk puts n tokens of req into the batch and charges them to the budgets, with one spare page. isCut is true if
// the chunk was shortened although the budget allows more. Memory is then reserved for the rest of the request too.
func (a *prefillAdder) addChunk(req *request, n int, isCut bool) {
	a.batch.addChunk(req, n)
	a.chargeChunk(req, n, isCut)
}

// chunkCharge is what a chunk takes from the budgets of a [prefillAdder].
type chunkCharge struct{ tokens, reservedTokens, reservedWindows int }

// chargeChunk charges the latest n tokens of req to the budgets, as [prefillAdder.addChunk] describes.
func (a *prefillAdder) chargeChunk(req *request, n int, isCut bool) chunkCharge {
	rounded := a.pool.Up(n)
	output := a.reservedOutput(req)
	if req.kvLen < req.seqLen() { // the prompt stays unfinished, so its output is not reserved yet
		a.chunkedReq = req
		a.chunkUncached = true
		output = 0
	}

	charge := chunkCharge{
		tokens:          n,
		reservedTokens:  rounded + a.pageSize + output,
		reservedWindows: a.slidingWindows.tokensNeeded(rounded, output, a.chunkLeft),
	}
	if rest := req.seqLen() - req.kvLen; isCut && rest > 0 {
		charge.reservedTokens += a.pool.Up(rest) + a.reservedOutput(req)
		charge.reservedWindows += a.slidingWindows.tokensNeeded(rest, a.reservedOutput(req), a.chunkLeft)
	}

	a.applyCharge(charge, 1)
	return charge
}

// applyCharge takes a charge from the budgets if sign is 1, and gives it back if sign is -1.
func (a *prefillAdder) applyCharge(charge chunkCharge, sign int) {
	rounded := a.pool.Up(charge.tokens)
	a.reservedTokens += float64(sign * charge.reservedTokens)
	a.reservedWindows += sign * charge.reservedWindows
	a.committedRoom += sign * (charge.tokens + a.pageSize)
	a.passTokens += sign * (rounded + a.pageSize)
	a.inputLeft -= sign * rounded
	a.chunkLeft -= sign * rounded
}

// MeanTokensFreedAhead returns how much of a full rank's KV cache is empty on average, because admission evicts for a
// whole token budget at once (see [prefillAdder.evictFor]). Requests then fill that room up, so half of it is free.
func MeanTokensFreedAhead(s *engine.Settings, cacheTokens int) int {
	window, states := secondPool(s)
	if !versionByName[s.Rules].evictsAtAdmission || window > 0 || states > 0 {
		return 0
	}

	budget := chunkSizeOf(s)
	if budget == unlimited {
		budget = s.SGLang.MaxPrefillTokens
	}
	return min(budget, cacheTokens) / 2
}

// evictFor evicts for a chunk of n tokens, and returns how many tokens of it have free pages. So that one eviction
// serves the whole batch, it also makes room for the rest of the budget and for four spare pages.
//
// Before SGLang 1.0.2, and for hybrid models, only [sglangPlanner.allocatePrefill] evicts.
func (a *prefillAdder) evictFor(n int) int {
	if !a.evictsAtAdmission || a.pool.Disabled || a.pool.Side() != nil {
		return n
	}

	otherRoom := a.committedRoom + a.pageSize
	if a.pool.Free() < otherRoom+n && !a.evictionFailed {
		budget := a.chunkLeft
		if a.chunkSize == unlimited {
			budget = a.inputLeft
		}
		a.evictionFailed = !a.pool.MakeRoom(otherRoom + max(n, budget) + 4*a.pageSize)
	}

	if room := a.pool.Free() - otherRoom; room < n {
		return a.pool.Down(max(0, room))
	}
	return n
}

// addChunked adds the next chunk of the unfinished prompt, unless it has to wait
// (PrefillAdder.add_chunked_req).
func (a *prefillAdder) addChunked() bool {
	if a.sharesChunkBudget {
		return a.resumeChunked()
	}

	req := a.chunkedReq
	limit := a.chunkRoom()
	if limit <= 0 {
		if a.parksChunk || a.chunkLeft <= 0 { // SGLang 1.0 lets the prompt wait for memory
			return false
		}
		limit = a.chunkLeft // SGLang 0.5 goes on without the memory, and may crash; see allocatePrefill
	}

	forShorter := a.budgetForShorter()
	if forShorter > 0 {
		limit = min(limit, a.pool.Down(a.chunkLeft-forShorter))
	}

	a.chunkedReq = nil
	toBranch := a.recurrentStates.branchCut(req, req.kvLen, limit) // above 0: end there, to save a Mamba state
	overtaken := forShorter > 0 && a.reservesRest                  // SGLang 1.0 then reserves the rest of the prompt
	a.addChunk(req, cmp.Or(toBranch, min(limit, req.seqLen()-req.kvLen)), toBranch > 0 || overtaken)
	return true
}

// chunkRoom returns the most tokens that the budget and the memory leave for the unfinished prompt.
func (a *prefillAdder) chunkRoom() int {
	return min(a.chunkLeft, int(a.availableAfterOutputs()), a.windowTokensLeft()-a.pageSize)
}

// overtakes reports whether a waiting request ranks before the unfinished prompt under shortest-prefill-first.
func (a *prefillAdder) overtakes(req, chunked *request, chunkedWork float64) bool {
	order := cmp.Compare(a.sorter.priority(req), a.sorter.priority(chunked))
	return order < 0 || (order == 0 && a.sorter.agedWork(req, req.uncachedLen()) < chunkedWork)
}

// budgetForShorter returns how much of the chunk budget the unfinished prompt must leave to waiting requests that rank
// before it. That happens only under shortest-prefill-first, and the unfinished prompt keeps at least a page.
func (a *prefillAdder) budgetForShorter() (tokens int) {
	if !a.sorter.policy.favorsShortPrefills {
		return 0
	}

	chunked := a.chunkedReq
	chunkedWork := a.sorter.agedWork(chunked, chunked.seqLen()-chunked.kvLen)
	for _, req := range a.waiting {
		n := a.pool.Up(req.uncachedLen())
		if !a.overtakes(req, chunked, chunkedWork) || tokens+n > a.chunkLeft-a.pageSize {
			break
		}
		tokens += n
	}
	return tokens
}

// addOne tries to admit a waiting request, and returns true if the next one should be tried (PrefillAdder.add_one_req).
func (a *prefillAdder) addOne(req *request) bool {
	// If memory has run out as well as the budget, go on, so that the failed admission sets batchIsFull.
	if a.outOfBudget() && !a.outOfMemory() {
		return false
	}
	if !a.adapterSlots.Admits(req.adapterID) {
		a.skipForAdapter(req)
		return true
	}
	if a.shared.req != nil && !a.mayShareChunk(req) {
		a.shared.numPassedOver++
		return a.chunkLeft >= a.pageSize && a.shared.numPassedOver < maxSortedQueue
	}

	a.batchIsFull = a.batchIsFull || len(a.running)+len(a.batch.entries) >= a.maxRunning
	if a.batchIsFull && !(a.priorityPreemption && a.preemptFor(req)) {
		return false
	}

	// The match leaves out the last token, which is always computed.
	prefix := a.pool.Match(req.claim.Content, req.seqLen()-1)
	req.hitLen = prefix.Len()
	req.matchedLen = req.seqLen()
	pinned := req.claim.Held() > 0 // an earlier load from a lower tier has locked its prefix
	windowsBefore := a.windowTokensLeft()
	a.pool.Lock(&req.claim, prefix)
	if a.countsLockedWindow {
		a.lockedWindows = max(0, windowsBefore-a.windowTokensLeft())
	}

	chunkLen := 0
	isCut := false
	if limit, fits := a.checkRoom(req); fits {
		switch a.loadBack(req) { // a lower tier may have more of the prefix
		case loadStarted:
			return true
		case loadedInPass:
			return a.addOne(req) // again, with the longer hit
		}
		chunkLen, isCut = a.firstChunkLen(req, limit)
	}

	if chunkLen > 0 && a.evictFor(chunkLen) < chunkLen {
		chunkLen = 0
		a.batchIsFull = len(a.batch.entries)+len(a.running) > 0
	}

	if chunkLen <= 0 {
		// The request is not admitted. A loaded prefix stays locked, unless the new, longer lock takes memory that this
		// batch needs. availableAfterPass has charged a spare page per entry, which the batch can do without.
		batchFits := a.availableAfterPass()+a.pageSize*len(a.batch.entries) >= 0 && a.windowTokensLeft() >= 0
		if pinned && batchFits {
			a.pool.Shrink(&req.claim)
		} else {
			a.pool.Release(&req.claim)
		}
		return false
	}

	req.kvLen = req.hitLen
	a.admit(req, req.hitLen, a.fx)
	a.adapterSlots.Held.Add(req.adapterID)
	a.addChunk(req, chunkLen, isCut)
	a.batchIsFull = a.batchIsFull || a.outOfMemory()
	return !a.outOfMemory() && !a.outOfBudget()
}

// checkRoom tests whether the batch and the memory have room for a waiting request whose prefix is locked, and returns
// the maximum length of its first chunk. If memory is short, it updates batchIsFull. With Mamba layers, the request may
// take a state; see [prefillAdder.statesFit].
func (a *prefillAdder) checkRoom(req *request) (limit int, fits bool) {
	fits = !a.recurrentStates.enabled() || a.statesFit(req)
	limit = a.chunkLeft
	if len(a.batch.entries) >= optional.Or(a.settings.PrefillMaxRequests, unlimited) {
		return 0, false
	}

	// For a hybrid model, record where the tree has pages but no window or state.
	if a.pool.Side() != nil {
		a.recordBranch(req)
	}
	if a.slidingWindows.enabled() {
		limit = a.windowLimit(req)
		fits = limit > 0
	}

	if !fits || !a.fitsMemory(req) {
		a.batchIsFull = len(a.batch.entries)+len(a.running) > 0 // full only if some request can leave and free memory
		return 0, false
	}
	return limit, true
}

// firstChunkLen returns the length of a waiting request's first chunk, at most limit; 0 or less leaves the request
// waiting. isCut is true if the chunk ends early, at the branching point,
// where a Mamba state is saved for later requests.
func (a *prefillAdder) firstChunkLen(req *request, limit int) (n int, isCut bool) {
	uncached := req.seqLen() - req.hitLen
	toBranch := a.recurrentStates.branchCut(req, req.hitLen, limit)
	// Without chunking, max_prefill_tokens closes the batch, but never excludes its first request.
	exceedsMaxPrefill := a.chunkSize == unlimited && len(a.batch.entries) > 0 && a.pool.Up(uncached) >= a.inputLeft
	switch {
	case a.ignoresEOSUncached(req): // SGLang 0.5 does not round such a chunk to pages
		return min(uncached, limit), false
	case exceedsMaxPrefill:
		return 0, false
	case toBranch > 0 && a.chunkedReq == nil:
		return toBranch, true
	case a.pool.Up(uncached) <= limit:
		return uncached, false
	case a.chunkedReq != nil: // only one prompt may be unfinished
		return 0, false
	}
	return a.pool.Down(limit), false
}

// preemptFor retracts much less urgent requests if the memory reserved for their outputs makes room for req, and
// returns true if it did so (PrefillAdder.preempt_to_schedule). The number of req's uncached tokens comes from its
// previous prefix match, if it had one.
func (a *prefillAdder) preemptFor(req *request) bool {
	var victims []*request
	for _, v := range a.running {
		if a.sorter.priority(v)-a.sorter.priority(req) > a.settings.PreemptionThreshold {
			victims = append(victims, v)
		}
	}
	slices.SortFunc(victims, func(x, y *request) int { return a.sorter.byPriority(y, x) })

	need := float64(req.matchedLen-req.hitLen+a.reservedOutput(req)) - a.availableAfterOutputs()
	// lastVictim is the index of the last victim needed. It is -1 if all together are too few, and none is retracted.
	lastVictim := slices.IndexFunc(victims, func(v *request) bool {
		need -= a.expectedOutput(v)
		if a.countsVictimPages && !a.slidingWindows.enabled() {
			need -= float64(a.pool.Up(v.kvLen) - v.claim.Shared())
		}
		return need <= 0
	})

	numLeft := len(a.running)
	for _, v := range a.running {
		if slices.Contains(victims[:lastVictim+1], v) {
			numLeft--
			a.reservedTokens -= a.expectedOutput(v)
			a.retractAndMakeRoom(v, numLeft, a.fx)
			a.victims = append(a.victims, v)
		}
	}
	a.running = slices.DeleteFunc(a.running, hasStopped)
	return lastVictim >= 0
}

// allocatePrefill allocates the pages of a prefill batch (alloc_for_extend). With pages of several tokens
// SGLang first makes room for one more page per request.
func (p *sglangPlanner) allocatePrefill(b *batch, fx *engine.Effects) {
	if p.slidingWindows.enabled() && p.pool.Disabled {
		p.slidingWindows.retireUncached(b, p.depth, p.chunkSize)
	}
	if p.recurrentStates.enabled() {
		p.recurrentStates.startChunks(b)
	}

	room := int(b.cost.PrefillNew)
	if p.pageSize > 1 {
		room += p.pageSize * len(b.entries)
	}
	p.pool.MakeRoom(room)

	for i := range b.entries {
		entry := &b.entries[i]
		if !p.pool.Allocate(&entry.claim, entry.kvLen) {
			p.crashReason = fmt.Sprintf(
				"SGLang runs out of memory, because a prefill chunk of %d tokens finds room for %d. "+
					"Raise engine.num_gpu_blocks, lower engine.sglang.chunked_prefill_size, or set engine.rules to sglang-1.0.",
				entry.tokens, p.pool.Free())
			return
		}
		if !entry.isPartial {
			p.sampler.sample(b, entry, fx)
		}
	}

	if p.mixedChunk {
		p.mixWithRunning(b, fx)
		p.running = p.microBatches.putBack(p.running)
	}

	// The next plan merges these requests into the decode batch.
	for i := range b.entries {
		p.lastBatch = append(p.lastBatch, b.entries[i].request)
	}
	p.lastBatchTokens = int(b.cost.PrefillNew + b.cost.DecodeNew)
	p.sorter.tokenClock += p.lastBatchTokens // the waiting requests age by these tokens
}
