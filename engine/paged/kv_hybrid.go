package paged

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/latency/capacity"
)

// hybridCoordinator is the [coordinator] for a model with sliding-window or Mamba layers, "windows or states" for short (vLLM
// HybridKVCacheCoordinator; docs/design/hybrid.md). Each request has a block table for each KV cache group, and
// [kvcache.Groups] has the rules for these tables. hybrid translates the scheduler's requests into token positions for
// Groups. It tracks the tokens in flight, because a window or state may be released only behind tokens whose pass has
// completed. The interfaces in kv_coordinator.go describe the methods.
type hybridCoordinator struct {
	*cache
	groups *kvcache.Groups
	due    marks      // the next pass in which the tables of each decoding request change
	now    []*request // the decoding requests whose tables change in the pass being scheduled
	spare  []*tables  // of requests that have left, for reuse
}

// tables are the block tables of a request.
type tables struct {
	kvcache.Table
	hashes   []uint64 // storage for the next request, unless the pool retains it
	slot     int32
	due      int             // the next pass in which the tables change while it decodes, or -1
	inFlight []chunkInFlight // its latest chunks, oldest first
}

// chunkInFlight is the number of tokens that a request computes in a pass.
type chunkInFlight struct {
	pass int
	n    int32
}

// groupRules describes the KV cache groups of resolved settings.
func groupRules(s *engine.Settings, r *rules) kvcache.GroupRules {
	g := kvcache.GroupRules{
		WordSize: s.BlockSize, Retention: s.VLLM.RetentionInterval, Drafts: int(r.drafts), Lookahead: int(r.lookahead),
		MaxLen: int(r.maxModelLen), InFlight: r.depth * s.MaxNumBatchedTokens, DetachedCheckpoints: r.detachedCheckpoints,
	}
	for _, group := range s.Layout.Groups {
		g.Groups = append(g.Groups, kvcache.Group{BlockSize: group.BlockSize, Window: group.Window, State: group.Kind == capacity.State})
	}
	return g
}

func (h *hybridCoordinator) begin() {
	h.pool.At(h.pass)
	h.groups.Begin()
	h.now = h.now[:0]
}

func (h *hybridCoordinator) end()            { h.groups.End() }
func (h *hybridCoordinator) watchEvictions() { h.groups.Watch(h.log.evicted) }

func (*hybridCoordinator) onlyGrows() bool                                { return false }
func (*hybridCoordinator) share(*request, int32)                          {}
func (*hybridCoordinator) allocateRound([]outcome, int32) (took, ok bool) { return false, false }

// tablesOf returns the tables of a request, which it opens at the first call.
func (h *hybridCoordinator) tablesOf(q *request) *kvcache.Table {
	if q.tables != nil {
		return &q.tables.Table
	}
	if n := len(h.spare); n > 0 {
		q.tables = h.spare[n-1]
		h.spare = h.spare[:n-1]
	} else {
		q.tables = new(tables)
	}
	public := 0
	if h.caching {
		public = h.hasher.hashAllBlocks(q, h.groups.Retains())
	}
	h.groups.Open(&q.tables.Table, q.lease.Words, public, int(q.prompt), q.outputSeq != nil)
	return &q.tables.Table
}

// forget recycles the tables of a request that leaves the rank.
func (h *hybridCoordinator) forget(q *request) {
	if q.tables != nil {
		h.spare = append(h.spare, q.tables)
	}
}

func prefixOf(p kvcache.GroupHit) cacheHit {
	hit := kvcache.Hit{Blocks: p.Blocks, Idle: p.Idle, Growing: p.Growing}
	return cacheHit{Hit: hit, tokens: int32(p.Tokens), loose: p.Loose, statePending: p.Fresh}
}

func (h *hybridCoordinator) longestHit(q *request, limit int32) (cacheHit, int32) {
	tokens := h.usable(limit)
	return prefixOf(h.groups.Find(h.tablesOf(q), int(tokens))), tokens / h.blockSize
}

func (h *hybridCoordinator) lookUpFull(q *request, limit int32, _ int) cacheHit {
	return prefixOf(h.groups.FindFull(h.tablesOf(q), int(limit*h.blockSize)))
}

// keptByLoad keeps only the blocks of full attention. The load brings the windows and states for its own end.
func (h *hybridCoordinator) keptByLoad(q *request, hit cacheHit) cacheHit {
	return h.lookUpFull(q, hit.tokens/h.blockSize, h.pass)
}

func (h *hybridCoordinator) usable(n int32) int32 {
	tokens := n * h.blockSize
	return tokens - tokens%int32(h.groups.Unit())
}

func (h *hybridCoordinator) residentTokens(hashes []uint64, limit int) int {
	return h.groups.Resident(hashes, limit)
}

// chunk describes n tokens of a request after the computed ones.
func (q *request) chunk(computed, n int32) kvcache.Chunk {
	return kvcache.Chunk{Start: int(computed), End: int(computed) + int(n), Last: int(max(q.prompt, q.numTokens()-1))}
}

func (h *hybridCoordinator) blocksToAllocate(q *request, computed, n int32) int32 {
	return int32(h.groups.Demand(&q.tables.Table, q.chunk(computed, n)))
}

func (h *hybridCoordinator) wholeDemand(q *request, computed, _ int32) int32 {
	return int32(h.groups.WholeDemand(&q.tables.Table, q.chunk(computed, q.numTokens()-computed)))
}

func (h *hybridCoordinator) peakBlocks(tokens int32) int32 {
	return int32(min(h.groups.Most(int(tokens)), math.MaxInt32))
}

func (h *hybridCoordinator) decodingBlocks(prompt, tokens int) int {
	return h.groups.Decoding(prompt, tokens)
}
func (h *hybridCoordinator) steadyGrowth() (tokens, blocks int) { return h.groups.Steady() }

func (h *hybridCoordinator) receiving(from, to int32) int32 {
	return int32(h.groups.Receiving(int(from), int(to)))
}

// staysShort reports whether a waiting request that lacks short blocks will still lack some until a running request
// leaves. It assumes the best case: evictions lower the demand by all of hit.loose, and every running request returns
// all the window and state blocks that it can.
func (h *hybridCoordinator) staysShort(short int32, hit cacheHit) bool {
	short -= hit.loose
	for s := h.running.head; s != none && short > 0; s = h.requests[s].next {
		short -= int32(h.groups.Spare(&h.requests[s].tables.Table, h.depth-1))
	}
	return short > 0
}

// align shortens a chunk of n tokens so that recurrent states can be cached. It may leave nothing
// (vLLM _mamba_block_aligned_split).
func (h *hybridCoordinator) align(q *request, computed, n int32) int32 {
	if n == 0 || q.state == decoding {
		return n
	}
	widest := h.budget // the largest chunk that the settings allow
	if h.chunkCap > 0 {
		widest = min(widest, h.chunkCap)
	}
	return int32(h.groups.Cut(&q.tables.Table, q.chunk(computed, n), int(q.numTokens()), int(widest))) - computed
}

// completedTokens returns how many tokens of a request are computed at the start of pass p and not in flight. Passes
// from done on are in flight.
func (q *request) completedTokens(p, done int) int {
	n := int(q.computedAt(p))
	if q.state == decoding { // one token in each of its decode passes in flight
		n -= p - max(q.joinPass, done)
	}
	for _, f := range q.tables.inFlight {
		if f.pass >= done {
			n -= int(f.n)
		}
	}
	return n
}

// noteInFlight notes that a request computes n tokens in pass p.
func (h *hybridCoordinator) noteInFlight(q *request, p int, n int32) {
	t := q.tables
	t.inFlight = slices.DeleteFunc(t.inFlight, func(f chunkInFlight) bool { return f.pass < h.done })
	t.inFlight = append(t.inFlight, chunkInFlight{p, n})
}

func (h *hybridCoordinator) start(q *request) { q.tables.inFlight = q.tables.inFlight[:0] }

func (h *hybridCoordinator) allocateWithHit(q *request, hit cacheHit, n int32) {
	h.groups.Take(&q.tables.Table, int(hit.tokens))
	h.allocateSlots(q, hit.tokens, n)
}

func (h *hybridCoordinator) allocateSlots(q *request, computed, n int32) {
	if q.state == decoding {
		h.decode(q, h.pass)
	} else {
		h.groups.Grow(&q.tables.Table, q.chunk(computed, n))
	}
}

func (h *hybridCoordinator) reserve(q *request, _ cacheHit, from, to int32) {
	q.reserved = h.receiving(from, to)
	h.groups.Receive(&q.tables.Table, int(from), int(to))
}

func (h *hybridCoordinator) unreserve(q *request) { h.groups.Release(&q.tables.Table, 0, 0, false) }

func (h *hybridCoordinator) removeSkippedBlocks(q *request) {
	h.groups.Trim(&q.tables.Table, q.completedTokens(h.pass, h.done))
}

func (h *hybridCoordinator) free(q *request, why freeReason, heldAt, storedIn int) {
	done := h.done
	if why == finished { // none of a finished request's tokens counts as in flight
		done = heldAt
	}
	settled := q.completedTokens(h.pass, done) // computed, and not in flight
	hashable := math.MaxInt
	if h.tokensOnCompletion { // drafts may lie beyond the known tokens, and must not be cached
		hashable = int(h.hasher.hashableTokens(q))
	}
	h.registerGroups(q, settled, storedIn)
	h.groups.Release(&q.tables.Table, settled, hashable, why == finished)
}

// registerGroups caches the blocks among q's first n tokens at once, and queues their block events.
func (h *hybridCoordinator) registerGroups(q *request, n int, pass int) {
	t := &q.tables.Table
	hashable := math.MaxInt
	if h.tokensOnCompletion {
		n = min(n, int(q.numTokens()))
		hashable = int(h.hasher.hashableTokens(q))
	}
	h.groups.Register(t, n, hashable)
	for _, news := range h.groups.News() {
		kind := engine.Stored
		if news.Resumes {
			kind = engine.Resumable
		}
		h.log.queueEvent(kind, q, news.Lo, news.Hi, pass)
	}
}

func (h *hybridCoordinator) register(q *request, n int32, pass int) {
	h.registerGroups(q, int(n), pass)
}
func (h *hybridCoordinator) registerKnown(q *request, n int32, pass int) {
	h.registerGroups(q, int(n), pass)
}
func (*hybridCoordinator) registerPending(_, _ int) {}

func (h *hybridCoordinator) scheduled(q *request, n int32) {
	h.noteInFlight(q, h.pass, n)
	h.register(q, q.computed, h.pass)
}

func (h *hybridCoordinator) loaded(q *request) {
	t := &q.tables.Table
	at := int(q.computed)
	h.groups.Receive(t, at, at)
	h.groups.Register(t, at, at)
	q.reserved = int32(h.groups.Held(t))
}

// markJunction notes where a lower tier's hit in full attention ends, if the tier lacks the windows and states there.
// The request will cache them at that position, its junction (vLLM 0.35 _maybe_register_shared_prefix_junction).
func (h *hybridCoordinator) markJunction(q *request, lower engine.Lower) {
	if b, ok := lower.(engine.Brancher); ok {
		h.groups.Branch(&q.tables.Table, int(b.Unresumable()*h.blockSize))
	}
}

// completed caches the newest token of each decoding request that has missed a pass, and is therefore partial. That
// token was still in flight when the request last registered its blocks.
func (h *hybridCoordinator) completed(partials []int32) {
	if h.tokensOnCompletion {
		return
	}
	for _, s := range partials {
		if q := h.requests[s]; q.pastPrefill {
			h.registerGroups(q, q.completedTokens(h.pass, h.done), h.pass-1)
		}
	}
}
