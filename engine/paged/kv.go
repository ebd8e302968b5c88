package paged

import (
	"math"
	"sort"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/token"
)

// manager decides which blocks a request finds, needs, takes and leaves in the cache. It is the
// counterpart of vLLM's KVCacheManager, and knows nothing of queues, budgets or preemption.
type manager struct {
	cache
	coordinator
	// registerStep is how many tokens a request must have beyond q.registered before registerKnown can cache another
	// block. It lets callers skip that call. It is 0 for a hybrid model, which is always asked.
	registerStep int32
	// owedToLoads counts the blocks that loading requests still need for their known tokens. Keeping them free
	// prevents a deadlock between loads (vLLM _inflight_prefill_reserved_blocks).
	owedToLoads int32
}

// cache is the pool with its hashes and events, on which either coordinator works.
type cache struct {
	rules
	*requestTable // only read

	pool   *kvcache.Pool
	hasher blockHasher
	log    blockLog
}

func newManager(s *engine.Settings, r rules, requests *requestTable) *manager {
	m := &manager{}
	m.cache = cache{rules: r, requestTable: requests, pool: kvcache.NewPool(s.NumGPUBlocks-int(r.nullBlocks), s.EnablePrefixCaching)}
	m.hasher = blockHasher{blockSize: r.blockSize, hashesNextToken: r.hashesNextToken}
	m.log = blockLog{pool: m.pool, passes: requests, blockSize: r.blockSize, caching: r.caching}
	if s.Layout.Grouped() {
		m.coordinator = &hybridCoordinator{cache: &m.cache, groups: kvcache.NewGroups(m.pool, groupRules(s, &r))}
	} else {
		m.coordinator = &unitaryCoordinator{cache: &m.cache, demandByPass: make([]int32, s.BlockSize)}
		m.registerStep = r.blockSize
	}
	return m
}

// Longest returns the tokens of the longest request for which one rank has the blocks.
func Longest(s *engine.Settings) int {
	m := newManager(s, rulesOf(s), nil)
	return sort.Search(math.MaxInt32, func(tokens int) bool { return m.peakBlocks(int32(tokens+1)) > m.size() })
}

// Holds returns how many decoding requests with a prompt fit into the KV cache of a rank, if each has computed
// so many tokens and they share none.
func Holds(s *engine.Settings, prompt, tokens int) int {
	m := newManager(s, rulesOf(s), nil)
	return int(m.size()) / m.decodingBlocks(prompt, tokens)
}

func (c *cache) size() int32      { return c.pool.Size() }
func (c *cache) available() int32 { return c.pool.Available() }

// poolTokens returns the capacity of the pool as the latency model sees it, including vLLM's null block.
func (c *cache) poolTokens() int64 { return int64(c.size()+c.nullBlocks) * int64(c.blockSize) }

// blocks returns how many blocks n tokens need.
func (c *cache) blocks(n int32) int32 {
	return int32((uint32(n) + uint32(c.blockSize) - 1) / uint32(c.blockSize))
}

// held returns how many blocks a running request holds when n of its tokens are computed: those that the tokens need,
// or q.reserved if it has set more aside for a load, a transfer or drafts.
func (c *cache) held(q *request, n int32) int32 {
	if int64(n) <= int64(q.reserved)*int64(c.blockSize) {
		return q.reserved
	}
	return c.blocks(n)
}

// withLookahead returns how many KV slots a request needs when n tokens are computed, with those of the draft model.
func (c *cache) withLookahead(n int32) int32 {
	if c.lookahead > 0 && c.maxModelLen > 0 {
		return min(n+c.lookahead, c.maxModelLen)
	}
	return n + c.lookahead
}

// outgrows reports whether n more tokens may need more blocks than q has reserved.
func (c *cache) outgrows(q *request, n int32) bool {
	return int64(q.computed)+int64(n+c.lookahead) > int64(q.reserved)*int64(c.blockSize)
}

// tokensBeforeShortage returns how many more tokens each of n running requests is sure to get blocks for. It divides
// the available blocks evenly, and keeps one in each KV cache group as a margin.
func (m *manager) tokensBeforeShortage(n int) int64 {
	tokens, groups := m.steadyGrowth()
	return int64(int(m.available())/(n*groups)-1) * int64(tokens)
}

// cacheHit is a cache hit. Its blocks are counted over all KV cache groups.
type cacheHit struct {
	kvcache.Hit
	tokens       int32
	loose        int32 // evictable blocks whose eviction can lower the request's demand
	statePending bool  // the pass being scheduled has yet to compute one of its recurrent states
}

// lookUp returns a request's prefix cache hit, and the largest usable hit in blocks of blockSize
// (vLLM KVCacheManager.get_computed_blocks).
func (m *manager) lookUp(q *request) (hit cacheHit, maxHitBlocks int32) {
	samples := q.outputs < q.maxOutputs
	maxHitBlocks = q.numTokens() / m.blockSize
	if samples && !m.usesFullHit { // the last token is computed for its logits, except in TensorRT-LLM
		maxHitBlocks = (q.numTokens() - 1) / m.blockSize
	}
	return m.longestHit(q, maxHitBlocks)
}

// resident returns how many tokens of a prompt a request would find between passes.
func (m *manager) resident(prompt *token.Seq) int {
	return m.residentTokens(m.hasher.blockHashes(nil, prompt), prompt.Len()-1)
}
