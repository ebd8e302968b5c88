package paged

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/token"
)

// manager decides which blocks a request finds, needs, takes and leaves in the cache. It is the
// counterpart of vLLM's KVCacheManager, and knows nothing of queues, budgets or preemption.
type manager struct {
	rules
	*roster // only read

	pool *kvcache.Pool
	need []int32 // need[r]: decoding requests that take a block in passes congruent to r modulo the block size
	log  blockLog

	growing  int // running requests whose generated blocks others may look up
	pendings []pending

	arena   []uint64 // for the words of future requests
	hashing token.Scratch
}

func newManager(s *engine.Settings, r rules, requests *roster) manager {
	return manager{
		rules: r, roster: requests, need: make([]int32, s.BlockSize),
		pool: kvcache.NewPool(s.NumGPUBlocks-int(r.nullBlocks), s.EnablePrefixCaching),
	}
}

func (m *manager) size() int32      { return m.pool.Size() }
func (m *manager) available() int32 { return m.pool.Available() }

// begin starts the scheduling of a pass.
func (m *manager) begin() { m.pool.At(m.pass) }

// lookUp returns a request's prefix cache hit and the largest usable hit, in blocks.
func (m *manager) lookUp(q *request) (hit kvcache.Hit, limit int32) {
	samples := q.outputs < q.limit
	limit = q.known() / m.blockSize
	if samples && !m.usesFullHit { // the last known token has to be computed
		limit = (q.known() - 1) / m.blockSize
	}
	if m.caching {
		m.nameBlocks(q, m.offloadBlocks(q))
	}
	return m.match(q.lease.Words, limit, m.pass), limit
}

// resident returns how many tokens of a prompt a request would find between passes.
func (m *manager) resident(prompt *token.Seq) int32 {
	hit := m.match(m.words(nil, nil, prompt), int32((prompt.Len()-1)/int(m.blockSize)), m.pass-1)
	return hit.Blocks * m.blockSize
}

// admit gives a waiting request its hit, and blocks for n tokens after it.
func (m *manager) admit(q *request, hit kvcache.Hit, n int32) {
	m.pool.Take(&q.lease, hit, m.blocks(m.withLookahead(hit.Blocks*m.blockSize+n))-hit.Blocks)
}

// start notes that a request runs.
func (m *manager) start(q *request) {
	q.registered = 0
	if q.lease.Grows {
		m.growing++
	}
}

// extend gives a running request the blocks for n tokens after the computed ones.
func (m *manager) extend(q *request, computed, n int32) { m.pool.Grow(m.newBlocks(q, computed, n)) }

// scheduled caches what a request computes in the next pass. Under the verifies rule it keeps its
// draft blocks even if the drafts are rejected.
func (m *manager) scheduled(q *request) {
	if m.verifies {
		q.reserved = m.held(q, m.withLookahead(q.computed))
		m.registerKnown(q, q.computed, m.pass)
	} else {
		m.register(q, q.computed, m.pass)
	}
}

// exit says why a request gives up its blocks.
type exit uint8

const (
	finished exit = iota
	cancelled
	preempted
)

// free releases the blocks that a request holds at the start of pass at. Its full blocks stay cached;
// those that were not registered yet count as stored in the given pass.
func (m *manager) free(q *request, why exit, at, pass int) {
	held, full := m.held(q, q.computedAt(at)), m.cacheableAt(q, at)/m.blockSize
	if why == preempted && m.caching { // cache its private blocks too, so that it can hit them when it resumes
		m.nameBlocks(q, full)
		m.pool.Register(&q.lease, full)
	}
	if q.outputSeq != nil && m.caching {
		m.register(q, full*m.blockSize, pass)
	}
	if q.lease.Grows {
		m.growing--
	}
	m.pool.Release(&q.lease, held, full)
}

// setAside gives a request that does not run yet its hit and further blocks, up to a total of n,
// which a load or a transfer will fill. giveUp undoes it.
func (m *manager) setAside(q *request, hit kvcache.Hit, n int32) {
	m.pool.Take(&q.lease, hit, n-hit.Blocks)
	q.reserved = n
}

func (m *manager) giveUp(q *request) { m.pool.Release(&q.lease, q.reserved, q.lease.Registered()) }

// register caches the full blocks among q's first n tokens. Generated blocks are included only if
// another request may look them up.
func (m *manager) register(q *request, n int32, pass int) {
	full := n / m.blockSize
	if q.outputSeq == nil {
		full = min(full, int32(len(q.lease.Words)))
	}
	from := q.lease.Registered()
	m.pool.Register(&q.lease, full)
	m.queueStored(q, from, full, pass)
}

// held returns how many blocks a running request holds when n of its tokens are
// computed.
func (m *manager) held(q *request, n int32) int32 {
	if int64(n) <= int64(q.reserved)*int64(m.blockSize) {
		return q.reserved
	}
	return m.blocks(n)
}

// newBlocks returns how many more blocks a request needs to compute n more tokens.
func (m *manager) newBlocks(q *request, computed, n int32) int32 {
	return m.held(q, m.withLookahead(computed+n)) - m.held(q, computed)
}

// blocks returns how many blocks n tokens need.
func (m *manager) blocks(n int32) int32 {
	return int32((uint32(n) + uint32(m.blockSize) - 1) / uint32(m.blockSize))
}

// withLookahead returns how many KV slots a request needs when n tokens are computed.
func (m *manager) withLookahead(n int32) int32 {
	if m.lookahead > 0 && m.maxModelLen > 0 {
		return min(n+m.lookahead, m.maxModelLen)
	}
	return n + m.lookahead
}

// registerKnown caches the blocks of up to n tokens, as far as their identity is known.
func (m *manager) registerKnown(q *request, n int32, pass int) {
	if n = min(n, m.nameable(q)); n-q.registered >= m.blockSize {
		q.registered = n - n%m.blockSize
		m.register(q, n, pass)
	}
}
