package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// A load from a lower cache tier has three steps. reserveLoad finds the blocks and allocates their pages, awaitLoad
// starts the transfer, and Loaded puts the pages into the tree. They stay locked there until the request is admitted.

var _ engine.Tiered = (*Rank)(nil)

// Attach implements [engine.Tiered].
func (r *Rank) Attach(l engine.Lower) {
	r.lower = l
	r.cache.reportsEvents = !r.pool.Disabled
	r.pool.Watch(func(c *kvcache.Content, from, to int) {
		// Pages that an outgoing hand-off holds enter the tree again at its release, so their eviction is not reported.
		// That does not hold with Mamba states, where the pages after the saved state never enter the tree.
		if !r.recurrent.enabled() {
			from = max(from, r.handoff.heldPrefix(c, to))
		}
		r.cache.noteEvicted(c, from, to)
	})
}

// Pack implements [engine.Packer].
func (r *Rank) Pack() { r.cache.packed = true }

// Look implements [engine.Tiered]: it flushes the block events.
func (r *Rank) Look(fx *engine.Effects) { r.cache.flush(fx) }

// statesOfLoad is how many recurrent states a load brings: the one at the end of its prefix.
const statesOfLoad = 1

// reserveLoad allocates the pages that the lower tiers have after an admissible request's locked prefix.
// It returns their end in tokens, or 0 if there is nothing to load.
func (r *Rank) reserveLoad(q *request, fx *engine.Effects) (found int) {
	hasTiers := r.cache.reportsEvents && r.lower != nil
	if !hasTiers || q.loaded {
		return 0
	}
	if q.cancelled { // it was retracted before its abort, and nobody would deliver its load
		return 0
	}
	hit := q.claim.Shared()
	hashes := r.cache.blockHashes(q)
	limit := min((q.seqLen()-1)/r.pageSize, r.cache.hashCount(hashes)) // the last token is always computed
	if hit/r.pageSize >= limit {
		return 0
	}
	found = hit + r.pageSize*int(r.lower.Find(q.Row, hashes, int32(hit/r.pageSize), int32(limit)))
	if found == hit {
		return 0
	}
	if !r.allocateReceived(q, found, statesOfLoad) {
		r.pool.Shrink(&q.claim) // give back whatever was allocated
		return 0
	}
	r.cache.emitUsed(q, hit, found, fx)
	return found
}

// awaitLoad starts the transfer of what reserveLoad has found. The request holds its pages but no slot.
func (r *Rank) awaitLoad(q *request) {
	r.requests.move(q, loading)
	r.lower.Begin(q.Row)
}

// Loaded implements [engine.Tiered]. The request keeps the loaded prefix locked and
// returns to the front of the queue.
func (r *Rank) Loaded(row int32, blocks int32) {
	q := r.requests.find(row)
	if r.sliding.enabled() { // the load may have ended early, so allocate again for the window before its true end
		r.pool.Shrink(&q.claim)
		r.allocateReceived(q, int(blocks)*r.pageSize, statesOfLoad)
	}
	r.cache.lockLoaded(q, int(blocks)*r.pageSize)
	r.requests.move(q, waiting)
	// The request goes behind those that have loaded before it, which are the ones that hold pages.
	at := 0
	for at < len(r.waiting) && r.waiting[at].claim.Held() > 0 {
		at++
	}
	r.waiting = slices.Insert(r.waiting, at, q)
	r.planner.wake()
}

// unlockLoaded releases the prefixes that waiting requests have loaded and locked. Together those can fill the pool, so
// that none of the requests can be admitted.
func (r *Rank) unlockLoaded() (unlocked bool) {
	for _, q := range r.waiting {
		if q.state == waiting && q.claim.Held() > 0 {
			r.free(q)
			unlocked = true
		}
	}
	return unlocked
}

// Secure implements [engine.Tiered]: all requests run, and would fit at their full lengths together.
func (r *Rank) Secure() bool {
	if r.requests.count[running] < len(r.requests.all) {
		return false
	}
	room, _ := r.capacity()
	for _, q := range r.requests.all {
		room -= r.pool.Up(q.promptLen + q.outputLen + r.sampler.lookahead())
	}
	return room >= 0
}
