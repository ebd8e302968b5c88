package radix

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
)

// admission is a prefill batch under construction, with its budgets (SGLang's PrefillAdder). Pages are
// allocated only when the batch is complete, so until then the budgets stand in for them. Through the embedded planner
// it also reaches the [Rank] and the rules of SGLang's [version].
//
// Every waiting request is admitted by addOne, and a new rule of admission goes into room. Only requests
// from a prefill pool bypass both ([Rank.admitPrebuilt]). A refusal that holds until a running request
// leaves sets batchIsFull, which lets stretches ignore the queue. A refusal for one pass must leave it
// unset, so that the next pass tries again.
type admission struct {
	*sglangPlanner
	b  *batch
	fx *engine.Effects

	inputLeft, chunkLeft int     // what is left of max_prefill_tokens and of chunked_prefill_size
	reservedTokens       float64 // tokens for this pass and for the outputs that requests are expected to generate
	passTokens           int     // tokens for this pass
	reservedWindows      int     // tokens of the sliding-window pool for the requests of this pass
	preempted            []*request
	endings              []ending // see fitsUncached
}

// prefill builds a prefill batch: the unfinished prompt first, then waiting requests in
// order until one does not fit (Scheduler.get_new_batch_prefill).
func (p *sglangPlanner) prefill(b *batch, fx *engine.Effects) {
	candidates := p.sorter.sort(p.waiting)
	decodes := 0
	if p.mixed { // enable_mixed_chunk: each running request takes a token of the budgets
		decodes = len(p.running)
	}
	a := &p.admission
	*a = admission{
		sglangPlanner: p, b: b, fx: fx,
		inputLeft: p.maxPrefill - decodes, chunkLeft: p.chunkSize - decodes, passTokens: decodes,
	}
	for _, q := range p.running {
		a.reservedTokens += p.expectedOutput(q)
	}
	a.reservedTokens += float64(decodes)
	if p.chunked != nil && !a.addChunked() {
		return
	}
	seen := 0
	for more := true; more && seen < candidates; seen++ {
		more = a.addOne(p.waiting[seen])
	}
	p.waiting = dequeue(p.waiting, seen, func(q *request) bool { return q.state == waiting })
	for _, q := range a.preempted {
		p.enqueue(q)
	}
	if len(b.entries) > 0 {
		p.allocatePrefill(b, fx)
	}
}

// expectedOutput returns the estimated remaining output tokens of a running request.
func (p *sglangPlanner) expectedOutput(q *request) float64 {
	tokens := float64(min(q.outputsLeft(), p.outputClip))
	if q.IgnoreEOS {
		return tokens
	}
	return float64(tokens * p.ratio.now) // the new-token ratio: a stop token may end the output early
}

// reservedOutput returns the output tokens reserved for a request in the pass that admits it.
func (p *sglangPlanner) reservedOutput(q *request) int { return min(q.maxNew, p.outputClip) }

// remaining returns the tokens that stay available if all requests generate what is expected of them
// (PrefillAdder.rem_total_tokens).
func (a *admission) remaining() float64 { return float64(a.pool.Available()) - a.reservedTokens }

// current returns the tokens that stay available after this pass (PrefillAdder.cur_rem_tokens).
func (a *admission) current() int { return a.pool.Available() - a.passTokens }

func (a *admission) outOfMemory() bool {
	return a.remaining() <= 0 || a.current() <= 0 || a.windowsLeft() <= 0
}

func (a *admission) outOfBudget() bool { return a.inputLeft <= 0 || a.chunkLeft <= 0 }

// add puts n tokens of q into the batch and charges them to the budgets, with one spare page. cut says that the chunk
// was shortened although the budget allows more. Memory is then reserved for the rest of the request too.
func (a *admission) add(q *request, n int, cut bool) {
	a.b.addChunk(q, n)
	n = a.pool.Up(n)
	output := a.reservedOutput(q)
	if q.kvLen < q.seqLen() { // the prompt stays unfinished, so its output is not reserved yet
		a.chunked = q
		a.chunkUncached = true
		output = 0
	}
	a.reservedTokens += float64(n + a.pageSize + output)
	a.reservedWindows += a.sliding.need(n, output, a.chunkLeft)
	if rest := q.seqLen() - q.kvLen; cut && rest > 0 {
		a.reservedTokens += float64(a.pool.Up(rest) + a.reservedOutput(q))
		a.reservedWindows += a.sliding.need(rest, a.reservedOutput(q), a.chunkLeft)
	}
	a.passTokens += n + a.pageSize
	a.inputLeft -= n
	a.chunkLeft -= n
}

// addChunked adds the next chunk of the unfinished prompt, unless it has to wait
// (PrefillAdder.add_chunked_req).
func (a *admission) addChunked() bool {
	q := a.chunked
	limit := min(a.chunkLeft, int(a.remaining()), a.windowsLeft()-a.pageSize)
	if limit <= 0 {
		if a.parksChunk || a.chunkLeft <= 0 { // SGLang 1.0 lets the prompt wait for memory
			return false
		}
		limit = a.chunkLeft // SGLang 0.5 goes on without the memory, and may crash; see allocatePrefill
	}
	kept := a.roomForShorter()
	if kept > 0 {
		limit = min(limit, a.pool.Down(a.chunkLeft-kept))
	}
	a.chunked = nil
	cut := a.recurrent.branchCut(q, q.kvLen, limit) // above 0: end there, to save a Mamba state for others
	overtaken := kept > 0 && a.reservesRest         // SGLang 1.0 then reserves the rest of the prompt
	a.add(q, cmp.Or(cut, min(limit, q.seqLen()-q.kvLen)), cut > 0 || overtaken)
	return true
}

// roomForShorter returns how much of the chunk budget the unfinished prompt must leave to waiting requests that rank
// before it. That happens only under shortest-prefill-first, and the unfinished prompt keeps at least a page.
func (a *admission) roomForShorter() (tokens int) {
	if !a.sorter.policy.byWork {
		return 0
	}
	long := a.chunked
	rank := a.sorter.aged(long, long.seqLen()-long.kvLen)
	for _, q := range a.waiting {
		order := cmp.Compare(a.sorter.priority(q), a.sorter.priority(long))
		before := order < 0 || order == 0 && a.sorter.aged(q, q.uncachedLen()) < rank
		n := a.pool.Up(q.uncachedLen())
		if !before || tokens+n > a.chunkLeft-a.pageSize {
			break
		}
		tokens += n
	}
	return tokens
}

// addOne tries to admit a waiting request and reports whether to try the next one (PrefillAdder.add_one_req).
func (a *admission) addOne(q *request) bool {
	if a.outOfBudget() && !a.outOfMemory() { // if memory is out too, go on: a refusal for memory sets batchIsFull
		return false
	}
	a.batchIsFull = a.batchIsFull || len(a.running)+len(a.b.entries) >= a.maxRunning
	if a.batchIsFull && !(a.preempts && a.preemptFor(q)) {
		return false
	}
	prefix := a.pool.Match(q.claim.Content, q.seqLen()-1)
	q.hit = prefix.Len()
	q.matchedLen = q.seqLen()
	pinned := q.claim.Held() > 0 // an earlier load from a lower tier has locked its prefix
	a.pool.Lock(&q.claim, prefix)
	n := 0
	cut := false
	if limit, fits := a.room(q); fits {
		switch a.loadBack(q) { // a lower tier may have more of the prefix
		case loadStarted:
			return true
		case loadedInPass:
			return a.addOne(q) // again, with the longer hit
		}
		n, cut = a.firstChunk(q, limit)
	}
	if n <= 0 {
		// The request is refused. A loaded prefix stays locked, unless the new, longer lock takes memory that this
		// batch needs. current() has charged a spare page per entry, which the batch can do without.
		batchFits := a.current()+a.pageSize*len(a.b.entries) >= 0 && a.windowsLeft() >= 0
		if pinned && batchFits {
			a.pool.Shrink(&q.claim)
		} else {
			a.pool.Release(&q.claim)
		}
		return false
	}
	q.kvLen = q.hit
	a.admit(q, q.hit, a.fx)
	a.add(q, n, cut)
	a.batchIsFull = a.batchIsFull || a.outOfMemory()
	return !a.outOfMemory() && !a.outOfBudget()
}

// room reports whether the batch and the memory have room for a waiting request whose prefix is locked,
// and returns the most tokens that its first chunk may have.
func (a *admission) room(q *request) (limit int, fits bool) {
	fits = !a.recurrent.enabled() || a.statesFit(q)
	limit = a.chunkLeft
	if len(a.b.entries) >= optional.Or(a.settings.PrefillMaxRequests, unlimited) {
		return 0, false
	}
	if a.pool.Side() != nil { // a hybrid model: note where the tree has pages but no window or state
		a.noteBranch(q)
	}
	if a.sliding.enabled() {
		limit = a.windowLimit(q)
		fits = limit > 0
	}
	if !fits || !a.fits(q) {
		a.batchIsFull = len(a.b.entries)+len(a.running) > 0 // full only if some request can leave and free memory
		return 0, false
	}
	return limit, true
}

// firstChunk returns the length of a waiting request's first chunk, at most limit; 0 or less refuses the request. cut
// says that the chunk ends early, at the branching point, where a Mamba state is saved for later requests.
func (a *admission) firstChunk(q *request, limit int) (n int, cut bool) {
	rest := q.seqLen() - q.hit
	toBranch := a.recurrent.branchCut(q, q.hit, limit)
	// Without chunking, max_prefill_tokens closes the batch, but never refuses its first request.
	exceedsMaxPrefill := a.chunkSize == unlimited && len(a.b.entries) > 0 && a.pool.Up(rest) >= a.inputLeft
	switch {
	case a.ignoresEOSUncached(q): // SGLang 0.5 does not round such a chunk to pages
		return min(rest, limit), false
	case exceedsMaxPrefill:
		return 0, false
	case toBranch > 0 && a.chunked == nil:
		return toBranch, true
	case a.pool.Up(rest) <= limit:
		return rest, false
	case a.chunked != nil: // only one prompt may be unfinished
		return 0, false
	}
	return a.pool.Down(limit), false
}

// preemptFor retracts much less urgent requests if the output reserved for them makes room for q
// (PrefillAdder.preempt_to_schedule). q's uncached tokens are those of its previous prefix match, if it had one.
func (a *admission) preemptFor(q *request) bool {
	var victims []*request
	for _, v := range a.running {
		if a.sorter.priority(v)-a.sorter.priority(q) > a.settings.PreemptionThreshold {
			victims = append(victims, v)
		}
	}
	slices.SortFunc(victims, func(x, y *request) int { return a.sorter.byPriority(y, x) })
	need := float64(q.matchedLen-q.hit+a.reservedOutput(q)) - a.remaining()
	// enough is the index of the last victim needed. It is -1 if all together are too few, and none is retracted.
	enough := slices.IndexFunc(victims, func(v *request) bool {
		need -= a.expectedOutput(v)
		return need <= 0
	})
	rest := len(a.running)
	for _, v := range a.running {
		if slices.Contains(victims[:enough+1], v) {
			rest--
			a.reservedTokens -= a.expectedOutput(v)
			a.retractAndMakeRoom(v, rest, a.fx)
			a.preempted = append(a.preempted, v)
		}
	}
	a.running = slices.DeleteFunc(a.running, hasStopped)
	return enough >= 0
}

// allocatePrefill allocates the pages of a prefill batch (alloc_for_extend). With pages of several tokens
// SGLang first makes room for one more page per request.
func (p *sglangPlanner) allocatePrefill(b *batch, fx *engine.Effects) {
	if p.sliding.enabled() && p.pool.Disabled {
		p.sliding.retireUncached(b, p.depth, p.chunkSize)
	}
	if p.recurrent.enabled() {
		p.recurrent.startChunks(b)
	}
	room := int(b.cost.PrefillNew)
	if p.pageSize > 1 {
		room += p.pageSize * len(b.entries)
	}
	p.pool.MakeRoom(room)
	for i := range b.entries {
		entry := &b.entries[i]
		if !p.pool.Allocate(&entry.claim, entry.kvLen) {
			p.crash = fmt.Sprintf("SGLang runs out of memory, because a prefill chunk of %d tokens finds room for %d. "+
				"Raise engine.num_gpu_blocks, lower engine.sglang.chunked_prefill_size, or set engine.rules to sglang-1.0.",
				entry.tokens, p.pool.Free())
			return
		}
		if !entry.partial {
			p.sampler.sample(b, entry, fx)
		}
	}
	if p.mixed {
		p.mixWithRunning(b, fx)
		p.running = p.micro.putBack(p.running)
	}
	for i := range b.entries {
		p.lastBatch = append(p.lastBatch, b.entries[i].request)
	}
	p.lastBatchTokens = int(b.cost.PrefillNew + b.cost.DecodeNew)
	p.sorter.clock += p.lastBatchTokens // the waiting requests age by these tokens
}
