package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// A request that hits in a lower cache tier leaves the queue. Until its load completes, it holds
// blocks but no running slot.

// loads tracks the requests in the loading and loaded states.
type loads struct {
	n     int     // requests in either state
	ready []int32 // finished loads, in order of completion
	// owed counts the blocks that these requests still need for their known tokens. Keeping them free
	// prevents a deadlock between loads.
	owed int32
}

var _ engine.Tiered = (*Rank)(nil)

// Attach implements [engine.Tiered].
func (r *Rank) Attach(l engine.Lower) {
	r.lower = l
	r.kv.watch(l != nil)
}

// beginLoad allocates the blocks to load after a hit, up to block found. Under every rule set, it
// returns false unless all known tokens fit.
func (r *Rank) beginLoad(s int32, hit prefix, found int32, st *step, fx *engine.Effects) bool {
	q := r.requests[s]
	whole, from, to, kept := r.loadBlocks(q), hit.tokens/r.blockSize, r.kv.usable(found), hit
	if r.kv.hybrid != nil { // the windows and states of the hit are of no use after the load
		kept = r.kv.lookUpFull(q, from, r.pass)
	}
	if r.shortOf(q, kept, whole-kept.Blocks, true) > 0 {
		r.blocked = r.reserveWhole && r.staysShort(q, hit, st) // otherwise it may fit once the tier evicts the hit
		return false
	}
	r.kv.setAside(q, kept, to, to)
	r.waiting.pop() // its prompt still counts as not computed
	r.leaveSharedQueue(q)
	q.state = loading
	r.loads.n++
	r.loads.owed += whole - q.reserved
	r.kv.emitUsed(q, from, found, fx)
	r.lower.Begin(q.row)
	return true
}

// loadBlocks returns how many blocks a loading request holds or is owed.
func (r *Rank) loadBlocks(q *request) int32 {
	if r.reservesOutput {
		return r.kv.most(q.prompt + q.limit)
	}
	return r.kv.most(int32(r.peak(q.known(), min(1, q.limit))))
}

// Loaded implements [engine.Tiered].
func (r *Rank) Loaded(row int32, blocks int32) {
	s := slices.IndexFunc(r.requests, func(q *request) bool { return q.state == loading && q.row == row })
	q := r.requests[s]
	q.state = loaded
	q.computed = r.kv.usable(blocks)
	r.loads.owed += q.reserved
	r.kv.loaded(q)
	r.loads.owed -= q.reserved
	r.loads.ready = append(r.loads.ready, int32(s))
	r.blocked = false
}

// admitLoaded tries to admit the first request that has loaded.
func (r *Rank) admitLoaded(st *step, fx *engine.Effects) bool {
	s := r.loads.ready[0]
	q := r.requests[s]
	n, ok := r.firstChunk(q, q.computed, st)
	if !ok {
		r.blocked = false
		return false
	}
	fresh := r.kv.newBlocks(q, q.computed, n)
	if r.required(q, q.computed, q.reserved, fresh, r.reserveWhole) > r.kv.available() {
		r.blocked = r.reserveWhole && r.kv.hybrid == nil
		return false
	}
	r.loads.ready = slices.Delete(r.loads.ready, 0, 1)
	r.loads.n--
	r.loads.owed -= r.loadBlocks(q) - q.reserved
	r.backlog -= int64(q.prompt)
	r.kv.extend(q, q.computed, n)
	r.run(s, q.computed, n, st, fx)
	return true
}

// cancelLoad undoes beginLoad.
func (r *Rank) cancelLoad(s int32) {
	q := r.requests[s]
	if q.state == loaded {
		i := slices.Index(r.loads.ready, s)
		r.loads.ready = slices.Delete(r.loads.ready, i, i+1)
	} else {
		r.lower.Forget(q.row)
	}
	r.loads.n--
	r.loads.owed -= r.loadBlocks(q) - q.reserved
	r.backlog -= int64(q.prompt)
	r.kv.giveUp(q)
}

// Secure implements [engine.Tiered].
func (r *Rank) Secure() bool {
	if r.waiting.len()+r.loads.n+r.handoffs.incoming()+len(r.handoffs.held) > 0 {
		return false
	}
	left := r.kv.size()
	for s := r.running.head; s != none && left >= 0; s = r.requests[s].next {
		q := r.requests[s]
		left -= r.kv.most(q.prompt + q.limit + int32(r.depth)*r.drafts + r.lookahead)
	}
	return left >= 0
}

// Look implements [engine.Tiered].
func (r *Rank) Look(fx *engine.Effects) { r.kv.report(fx) }
