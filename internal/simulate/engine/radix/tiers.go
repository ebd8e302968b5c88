package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
)

// A load from a lower cache tier has three steps. reserveLoad finds the blocks and allocates their pages, awaitLoad
// starts the transfer, and Loaded puts the pages into the tree. They stay locked there until the request is admitted.

var _ engine.Tiered = (*Rank)(nil)

// Attach implements [engine.Tiered].
func (r *Rank) Attach(l engine.Lower) {
	r.lowerTiers = l
	r.cache.reportsEvents = !r.pool.Disabled
	r.pool.Watch(func(c *kvcache.Content, from, to int) {
		// Pages that an outgoing hand-off holds enter the tree again at its release, so their eviction is not reported.
		// That does not hold with Mamba states, where the pages after the saved state never enter the tree.
		if !r.recurrentStates.enabled() {
			from = max(from, r.handoffs.heldPrefixLen(c, to))
		}
		r.cache.recordEviction(c, from, to)
	})
}

// Pack implements [engine.Packer].
func (r *Rank) Pack() { r.cache.packsHashes = true }

// Look implements [engine.Tiered]: it flushes the block events.
func (r *Rank) Look(fx *engine.Effects) { r.cache.flush(fx) }

// statesPerLoad is how many recurrent states a load brings: the one at the end of its prefix.
const statesPerLoad = 1

// reserveLoad allocates the pages that the lower tiers have after an admissible request's locked prefix.
// It returns their end in tokens, or 0 if there is nothing to load. beforeAllocating, unless nil, gets that end first.
func (r *Rank) reserveLoad(req *request, beforeAllocating func(loadEnd int), fx *engine.Effects) (loadEnd int) {
	hasTiers := r.cache.reportsEvents && r.lowerTiers != nil
	if !hasTiers || req.hasLoaded {
		return 0
	}

	// A cancelled request gets here if it was retracted before its abort took effect. Nobody would deliver its load.
	if req.cancelled {
		return 0
	}

	hit := req.claim.Shared()
	hashes := r.cache.blockHashes(req)
	maxPages := min((req.seqLen()-1)/r.pageSize, r.cache.hashCount(hashes)) // the last token is always computed
	if hit/r.pageSize >= maxPages {
		return 0
	}
	loadEnd = hit + r.pageSize*int(r.lowerTiers.Find(req.row, hashes, int32(hit/r.pageSize), int32(maxPages)))
	if loadEnd == hit {
		return 0
	}

	if beforeAllocating != nil {
		beforeAllocating(loadEnd)
	}
	if !r.allocateReceived(req, loadEnd, statesPerLoad) {
		r.pool.Shrink(&req.claim) // give back whatever was allocated
		return 0
	}
	r.cache.emitUsed(req, hit, loadEnd, fx)
	return loadEnd
}

// awaitLoad starts the transfer of what reserveLoad has found. The request holds its pages but no slot.
func (r *Rank) awaitLoad(req *request) {
	r.requests.setState(req, stateLoading)
	r.lowerTiers.Begin(req.row)
}

// Loaded implements [engine.Tiered]. The request keeps the loaded prefix locked and
// returns to the front of the queue.
func (r *Rank) Loaded(row int32, blocks int32) {
	req := r.requests.find(row)
	if r.slidingWindows.enabled() { // the load may have ended early, so allocate again for the window before its true end
		r.pool.Shrink(&req.claim)
		r.allocateReceived(req, int(blocks)*r.pageSize, statesPerLoad)
	}
	r.cache.lockLoaded(req, int(blocks)*r.pageSize)
	r.requests.setState(req, stateWaiting)

	// The request goes behind the requests that have loaded before it, which are the ones that hold pages.
	index := 0
	for index < len(r.waiting) && r.waiting[index].claim.Held() > 0 {
		index++
	}
	r.waiting = slices.Insert(r.waiting, index, req)
	r.planner.wake()
}

// unlockLoaded releases the prefixes that waiting requests have loaded and locked. Together these prefixes can fill the
// pool, so that none of the requests can be admitted.
func (r *Rank) unlockLoaded() (unlocked bool) {
	for _, req := range r.waiting {
		if req.state == stateWaiting && req.claim.Held() > 0 {
			r.freePages(req)
			unlocked = true
		}
	}
	return unlocked
}

// Secure implements [engine.Tiered]: all requests run, and would fit at their full lengths together.
func (r *Rank) Secure() bool {
	if r.requests.countByState[stateRunning] < len(r.requests.live) {
		return false
	}

	room, _ := r.tokenCapacity()
	for _, req := range r.requests.live {
		room -= r.pool.Up(req.promptLen + req.outputLen + r.sampler.lookahead())
	}
	return room >= 0
}
