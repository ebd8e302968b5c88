package radix

import "cmp"

// sharedChunk is a chunk of the unfinished prompt that leaves the budget to shorter prompts at first, and then takes
// what they have left. It is the first entry of the batch.
type sharedChunk struct {
	req           *request // nil if the chunk does not share the budget
	work          float64  // the rank of req before this chunk; see [queueSorter.agedWork]
	charge        chunkCharge
	numPassedOver int // waiting requests that may not join the chunk
}

// resumeChunked is [prefillAdder.addChunked] from SGLang 1.0.2 on. The rest of the prompt is always reserved. Under
// shortest-prefill-first, the prompt takes a single page until the waiting requests have been tried.
func (a *prefillAdder) resumeChunked() bool {
	req := a.chunkedReq
	hasSpareBudget := a.chunkSize != unlimited && a.chunkLeft >= 2*a.pageSize
	shares := a.sorter.policy.favorsShortPrefills && len(a.waiting) > 0 && hasSpareBudget

	budget := a.chunkLeft
	if shares {
		budget = a.pageSize
	}
	n := a.nextChunkLen(req, budget)
	if n <= 0 {
		return false
	}

	a.chunkedReq = nil
	rest := req.seqLen() - req.kvLen
	if !shares || n == rest {
		a.addChunk(req, n, true)
		return true
	}

	a.batch.addChunkEntry(req, n)
	a.shared = sharedChunk{req: req, work: a.sorter.agedWork(req, rest), charge: a.chargeChunk(req, n, true)}
	return true
}

// nextChunkLen returns the length of the unfinished prompt's next chunk, or 0 if it must wait. It may evict for it.
func (a *prefillAdder) nextChunkLen(req *request, budget int) int {
	limit := min(budget, a.chunkRoom())
	if limit <= 0 {
		return 0
	}

	toBranch := a.recurrentStates.branchCut(req, req.kvLen, limit)
	return a.evictFor(cmp.Or(toBranch, min(limit, req.seqLen()-req.kvLen)))
}

// mayShareChunk reports whether a waiting request ranks before the shared chunk, and fits the budget as a whole.
func (a *prefillAdder) mayShareChunk(req *request) bool {
	return a.overtakes(req, a.shared.req, a.shared.work) && a.pool.Up(req.uncachedLen()) <= a.chunkLeft
}

// growSharedChunk gives the shared chunk the budget that the waiting requests have left
// (PrefillAdder.expand_chunked_req).
func (a *prefillAdder) growSharedChunk() {
	req, entry := a.shared.req, &a.batch.entries[0]
	if a.chunkLeft > 0 {
		// Choose the length anew, as if the chunk were not in the batch. It never shrinks.
		a.applyCharge(a.shared.charge, -1)
		req.kvLen = int(entry.offset)
		n := max(int(entry.tokens), a.nextChunkLen(req, a.pool.Down(a.chunkLeft)))

		req.kvLen += n
		entry.tokens = int32(n)
		entry.isPartial = req.kvLen < req.seqLen()
		a.chunkedReq = nil
		a.chargeChunk(req, n, true)
	}
	a.batch.addChunkCost(entry)
}
