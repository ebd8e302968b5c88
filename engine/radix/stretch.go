package radix

import (
	"sort"

	"github.com/reprise-sim/reprise/engine"
)

// Stretch implements [engine.Rank]. A stretch follows a pass that gave every running
// request a token, and lasts until one of them ends or pages run out.
func (r *Rank) Stretch(limit int, s *engine.Stretch) bool {
	n := len(r.running)
	allDecode := n > 0 && n == r.requests.count[running]
	if !allDecode || r.sampler.drafts > 0 || len(r.rejections.Events) > 0 {
		return false
	}
	if r.handoff.pending() || r.handoff.joins(r.maxRunning-n) {
		return false
	}
	*s = engine.Stretch{Continued: n, Peers: s.Peers[:0]}
	s.First.Window = r.pricedWindow
	toEnd := unlimited // passes until the first request ends
	for _, q := range r.running {
		if !q.continues(r.passes.scheduled) {
			return false
		}
		toEnd = min(toEnd, q.outputLen-q.outputsPlanned)
		s.First.AddDecode(int64(q.promptLen + q.outputsPlanned))
		// The cost of a pass grows evenly only until a request fills the latency model's sliding window.
		if missing := int(r.pricedWindow) - q.promptLen - q.outputsPlanned; missing > 0 {
			limit = min(limit, missing)
		}
	}
	limit = r.planner.stretchLimit(min(limit, toEnd))
	// End the stretch where pages run out. The search is needed only if the greatest possible growth does not fit.
	if _, room := r.capacity(); n*r.pool.Up(limit) > room {
		limit = sort.Search(limit, func(i int) bool { return r.decodeGrowth(i+1) > room })
	}
	s.First.Sampled = int64(n)
	s.First.PoolTokens = int64(r.pool.Size())
	s.Passes = limit
	s.Ends = limit == toEnd
	return limit > 0
}

// decodeGrowth returns the KV slots that the running requests need for n more tokens each.
func (r *Rank) decodeGrowth(n int) (tokens int) {
	for _, q := range r.running {
		tokens += r.pool.Missing(&q.claim, q.kvLen+n)
	}
	return tokens
}

// Skip implements [engine.Rank]: it commits n passes of the stretch, at the cost of one.
//
// It evicts what all n passes would, grows each request once, and queues a single batch that stands for them
// all. [Rank.Complete] may then take that batch in parts.
func (r *Rank) Skip(n int) {
	r.planner.evictAhead(n)
	b := r.newBatch(n)
	for _, q := range r.running {
		q.kvLen += n
		q.outputsPlanned += n
		q.runTo += n
		q.lastPass = b.to - 1
		r.pool.Grow(&q.claim, q.kvLen)
		// The entry describes the last pass, which samples the last planned token from the one before it.
		sampled := q.promptLen + q.outputsPlanned - 1
		b.entries = append(b.entries, batchEntry{request: q, before: int32(sampled - 1), tokens: 1, outputs: 1})
	}
	r.passes.push(b)
	r.ratio.decay(n)
	r.planner.afterPasses(n)
}

// evictAhead performs the evictions of the next n decode passes. The eviction order is fixed during a stretch, so one
// call of MakeRoom suffices. Only block events need the pass of each eviction, which the loop puts in cache.ahead.
func (r *Rank) evictAhead(n int) {
	all := r.planner.decodeDemand(n)
	for r.cache.reportsEvents && r.pool.Free() < all && r.pool.Evictable() > 0 {
		r.cache.ahead = sort.Search(n, func(i int) bool { return r.planner.decodeDemand(i+1) > r.pool.Free() })
		r.pool.MakeRoom(r.planner.decodeDemand(r.cache.ahead + 1))
	}
	r.cache.ahead = 0
	r.pool.MakeRoom(all)
}

// Quiet implements [engine.Rank]. An arrival always has an immediate effect: it may hit the queue
// limit, and it starts to age.
func (r *Rank) Quiet() bool { return false }
