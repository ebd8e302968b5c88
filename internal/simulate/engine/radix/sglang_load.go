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
func (a *prefillAdder) loadBack(req *request) loadResult {
	if a.windowTokensLeft() < a.slidingWindows.keptTokens { // no room for the sliding window that comes with a prefix
		return nothingToLoad
	}
	if a.restoreHistory(req) {
		return loadedInPass
	}

	loadEnd := a.reserveLoad(req, func(loadEnd int) { a.evictForLoad(req, loadEnd) }, a.fx)
	if loadEnd == 0 {
		return nothingToLoad
	}

	if host, ok := a.lowerTiers.(inPassLoader); ok && host.LoadInPass() {
		a.cache.lockLoaded(req, loadEnd)
		return loadedInPass
	}
	a.awaitLoad(req)
	return loadStarted
}

// restoreHistory puts the prefix that a request had cached before the run (Request.History) into the tree, and returns
// true if it did so. That happens only before the first admission or load, and only if the hit in the tree is shorter
// and the pages fit.
func (a *prefillAdder) restoreHistory(req *request) bool {
	hit := req.claim.Shared()
	tokens := min(int(req.History), req.promptLen-1) / a.pageSize * a.pageSize
	if tokens <= hit || req.hasLoaded || req.wasAdmitted || a.pool.Disabled {
		return false
	}

	if !a.allocateReceived(req, tokens, statesPerLoad) {
		a.pool.Shrink(&req.claim) // give back whatever was allocated
		return false
	}

	a.cache.lockLoaded(req, tokens)
	a.cache.recordStored(req, hit, tokens, a.passes.numScheduled)
	return true
}

// inPassLoader is an [engine.Lower] whose host memory can be read while a pass computes.
type inPassLoader interface {
	// LoadInPass makes the pass that is being scheduled load what Find has just found, if it can.
	LoadInPass() bool
}

// evictForLoad is [prefillAdder.evictFor] for the pages of a load together with the chunk that follows them.
func (a *prefillAdder) evictForLoad(req *request, loadEnd int) {
	loadTokens := loadEnd - req.claim.Shared()
	a.committedRoom += loadTokens
	a.evictFor(min(req.seqLen()-loadEnd, a.chunkLeft))
	a.committedRoom -= loadTokens
}
