package paged

import "github.com/reprise-sim/reprise/engine"

// unitaryCoordinator is the [coordinator] for a model whose layers are all full attention (vLLM UnitaryKVCacheCoordinator).
// A running request only takes blocks, and their number follows from its tokens, so it needs no block table.
// The request's lease covers the blocks that it has registered; its other blocks are only a count in the pool.
// The interfaces in kv_coordinator.go describe the methods.
type unitaryCoordinator struct {
	*cache
	demandByPass  []int32 // decoding requests that take a block, by pass number modulo the block size
	growing       int     // running requests whose generated blocks others may look up
	pendingBlocks []pendingBlock
}

func (u *unitaryCoordinator) begin()                             { u.pool.At(u.pass) }
func (u *unitaryCoordinator) watchEvictions()                    { u.pool.Watch(u.log.evicted) }
func (u *unitaryCoordinator) usable(n int32) int32               { return n * u.blockSize }
func (u *unitaryCoordinator) peakBlocks(tokens int32) int32      { return u.blocks(tokens) }
func (u *unitaryCoordinator) receiving(_, to int32) int32        { return u.blocks(to) }
func (u *unitaryCoordinator) steadyGrowth() (tokens, blocks int) { return int(u.blockSize), 1 }
func (*unitaryCoordinator) onlyGrows() bool                      { return true }

// These matter only with windows or states.
func (*unitaryCoordinator) end()                                         {}
func (*unitaryCoordinator) forget(*request)                              {}
func (*unitaryCoordinator) removeSkippedBlocks(*request)                 {}
func (*unitaryCoordinator) markJunction(*request, engine.Lower)          {}
func (*unitaryCoordinator) completed([]int32)                            {}
func (*unitaryCoordinator) align(_ *request, _, n int32) int32           { return n }
func (*unitaryCoordinator) keptByLoad(_ *request, hit cacheHit) cacheHit { return hit }

func (u *unitaryCoordinator) longestHit(q *request, limit int32) (cacheHit, int32) {
	return u.lookUpFull(q, limit, u.pass), limit
}

func (u *unitaryCoordinator) lookUpFull(q *request, limit int32, p int) cacheHit {
	if u.caching {
		u.hasher.hashBlocks(q, u.offloadBlocks(q)) // hash the known content, and unknown content only where needed
	}
	hit := u.match(q.lease.Words, limit, p)
	return cacheHit{Hit: hit, tokens: hit.Blocks * u.blockSize}
}

func (u *unitaryCoordinator) residentTokens(hashes []uint64, limit int) int {
	return int(u.match(hashes, int32(limit/int(u.blockSize)), u.pass-1).Blocks * u.blockSize)
}

func (u *unitaryCoordinator) blocksToAllocate(q *request, computed, n int32) int32 {
	return u.held(q, u.withLookahead(computed+n)) - u.held(q, computed)
}

func (u *unitaryCoordinator) wholeDemand(q *request, _, owned int32) int32 {
	return u.blocks(q.numTokens()) - owned
}

func (u *unitaryCoordinator) decodingBlocks(_, tokens int) int {
	return int(u.blocks(u.withLookahead(int32(tokens))))
}

func (u *unitaryCoordinator) start(q *request) {
	q.registered = 0
	if q.lease.Grows { // others may look up the blocks that it generates
		u.growing++
	}
}

func (u *unitaryCoordinator) allocateWithHit(q *request, hit cacheHit, n int32) {
	u.pool.Take(&q.lease, hit.Hit, u.blocksToAllocate(q, hit.tokens, n))
}

func (u *unitaryCoordinator) allocateSlots(q *request, computed, n int32) {
	u.pool.Grow(u.blocksToAllocate(q, computed, n))
}

func (u *unitaryCoordinator) allocateRound(list []outcome, n int32) (took, ok bool) {
	need := int32(0)
	for i := range list {
		if q := u.requests[list[i].slot]; u.outgrows(q, n) {
			need += u.blocksToAllocate(q, q.computed, n)
		}
	}
	u.pool.Grow(need)
	return need > 0, true
}

// share releases the blocks of a loading request and takes as many again, this time with its current hit.
func (u *unitaryCoordinator) share(q *request, blocks int32) {
	u.unreserve(q)
	hit := u.lookUpFull(q, blocks, u.pass-1)
	u.pool.Take(&q.lease, hit.Hit, q.reserved-hit.Blocks)
}

func (u *unitaryCoordinator) reserve(q *request, hit cacheHit, from, to int32) {
	q.reserved = u.receiving(from, to)
	u.pool.Take(&q.lease, hit.Hit, q.reserved-hit.Blocks)
}

func (u *unitaryCoordinator) unreserve(q *request) {
	u.pool.Release(&q.lease, q.reserved, q.lease.Registered())
}
func (u *unitaryCoordinator) loaded(q *request) { u.pool.Register(&q.lease, q.computed/u.blockSize) }

func (u *unitaryCoordinator) free(q *request, why freeReason, heldAt, storedIn int) {
	held := u.held(q, q.computedAt(heldAt))        // all its blocks
	full := u.cacheableAt(q, heldAt) / u.blockSize // those that stay in the cache
	if why == preempted && u.caching {             // cache its private blocks too, so that it can hit them when it resumes
		u.hasher.hashBlocks(q, full)
		u.pool.Register(&q.lease, full)
	}
	if q.outputSeq != nil && u.caching { // others may hit its output, so report those blocks
		u.register(q, full*u.blockSize, storedIn)
	}
	if q.lease.Grows {
		u.growing--
	}
	u.pool.Release(&q.lease, held, full)
}

func (u *unitaryCoordinator) register(q *request, n int32, pass int) {
	full := n / u.blockSize
	if q.outputSeq == nil { // nobody can look up its output, which therefore has no hashes
		full = min(full, int32(len(q.lease.Words)))
	}
	from := q.lease.Registered()
	u.pool.Register(&q.lease, full)
	u.log.queueEvent(engine.Stored, q, from, full, pass)
}

func (u *unitaryCoordinator) registerKnown(q *request, n int32, pass int) {
	n = min(n, u.hasher.hashableTokens(q))
	if n-q.registered >= u.blockSize { // at least one more block is full
		q.registered = n - n%u.blockSize
		u.register(q, n, pass)
	}
}

func (u *unitaryCoordinator) scheduled(q *request, _ int32) {
	if u.tokensOnCompletion { // it keeps its draft blocks even if the drafts are rejected
		q.reserved = u.held(q, u.withLookahead(q.computed))
		u.registerKnown(q, q.computed, u.pass)
	} else {
		u.register(q, q.computed, u.pass)
	}
}
