package radix

// loadResult says what became of a request that looked for its prefix in the lower cache tiers.
type loadResult uint8

const (
	nothingToLoad loadResult = iota
	loadedInPass             // the pages are in the tree, and the request is still in the queue
	loadStarted              // the request has left the queue until [Rank.Loaded]
)

// loadBack extends the hit of an admissible request from the lower tiers (SGLang 1.0
// UnifiedRadixCache.init_load_back).
//
// HiCache copies from host memory layer by layer while the pass computes. Such pages therefore enter the
// tree at once, the request is matched again and joins this batch, and the lower tier lengthens the pass if
// the copy takes longer. Pages from farther away must arrive before the request is admitted.
func (a *admission) loadBack(q *request) loadResult {
	if a.windowsLeft() < a.sliding.kept { // no room for the sliding window that comes with a prefix
		return nothingToLoad
	}
	if a.restoreHistory(q) {
		return loadedInPass
	}
	found := a.reserveLoad(q, a.fx)
	if found == 0 {
		return nothingToLoad
	}
	if host, ok := a.lower.(overlapper); ok && host.LoadInPass() {
		a.cache.lockLoaded(q, found)
		return loadedInPass
	}
	a.awaitLoad(q)
	return loadStarted
}

// restoreHistory puts the prefix that a request had cached before the run (Request.History) into the tree, and reports
// whether it did. That happens only before the first admission, and only if the tree's own hit is shorter.
func (a *admission) restoreHistory(q *request) bool {
	hit := q.claim.Shared()
	tokens := min(int(q.History), q.promptLen-1) / a.pageSize * a.pageSize
	if tokens <= hit || q.loaded || q.wasAdmitted || a.pool.Disabled {
		return false
	}
	if !a.allocateReceived(q, tokens, statesOfLoad) {
		a.pool.Shrink(&q.claim) // give back whatever was allocated
		return false
	}
	a.cache.lockLoaded(q, tokens)
	a.cache.announce(q, hit, tokens, a.passes.scheduled)
	return true
}

// overlapper is an [engine.Lower] whose host memory can be read while a pass computes.
type overlapper interface {
	// LoadInPass makes the pass that is being scheduled load what Find has just found, if it can.
	LoadInPass() bool
}
