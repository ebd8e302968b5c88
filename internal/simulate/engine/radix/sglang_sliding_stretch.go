package radix

import "sort"

// slidingStretchLimit returns how many of the next passes, at most limit, only decode in a model with sliding windows,
// so that they can advance at once as a stretch. SGLang tries admission in every pass for such a model, so a stretch
// lasts only while the first waiting request is sure not to fit.
func (p *sglangPlanner) slidingStretchLimit(limit int) int {
	switch {
	case p.passes.inFlight() != p.depth-1: // windows are freed as results arrive, so their delay must be the usual one
		return 0
	case !p.batchIsFull: // stretchLimit has found admission closed for another reason
		return limit
	case len(p.waiting) == 0 || p.lacksFreeSlots(): // the next pass clears batchIsFull, which a stretch cannot
		return 0
	case !p.retriesAdmission(): // no slot is free until a request ends
		return limit
	}

	// passesBlocked and failAdmissions assume that every pass tries the same request, with the whole chunk budget
	// and no prefix that a load has locked.
	byArrival := !p.settings.Priorities && p.settings.SchedulePolicy == "fcfs"
	headStays := !p.sorter.policy.needsCache && (p.sorter.isSorted || byArrival) // no sort reorders the queue
	sameAttempts := !p.mixedChunk && p.intervalLeft <= 0 && p.waiting[0].claim.Held() == 0
	if !headStays || !sameAttempts {
		return 0
	}
	return p.passesBlocked(p.waiting[0], limit)
}

// retriesAdmission reports whether each pass of a stretch tries to admit a request.
func (p *sglangPlanner) retriesAdmission() bool {
	return p.batchIsFull && len(p.running) < p.maxRunning
}

// passesBlocked returns for how many of the next decode passes, at most limit, the waiting request req is sure not to
// fit. During those passes its hit can only shrink, and memory is freed only when running requests retire old windows.
//
// Each of the three tests assumes the best case for req, so it may end a stretch too early but never too late.
func (p *sglangPlanner) passesBlocked(req *request, limit int) int {
	hit, locked := p.pool.ResumableLocked(req.claim.Content, req.seqLen()-1)
	output := min(max(req.outputsLeft(), 0), p.outputClip)

	// First, the window pool, as in [prefillAdder.windowLimit]. At best req keeps its hit, and the running requests
	// retire all the windows that they may.
	side := p.pool.Side()
	windowTokens := side.Available()
	for _, other := range p.running {
		windowTokens += max(0, side.Owned(&other.claim)-p.slidingWindows.keptTokens)
	}

	// If even an empty window pool is too small, admission shortens the chunk, which may then fit.
	lacksWindows := p.slidingWindows.tokensNeeded(req.seqLen()-hit, output, p.chunkSize) >= windowTokens
	emptyPool := side.Size()
	if p.countsLockedWindow { // at worst, req locks windows for its whole hit
		emptyPool -= hit
	}
	keepsChunk := p.slidingWindows.tokensNeeded(req.seqLen(), output, p.chunkSize) < emptyPool
	if lacksWindows && keepsChunk {
		return limit
	}

	// Second, the pages, as in [prefillAdder.fitsMemory] but without any output. Only the part of the hit that is
	// already locked is free of cost: the rest counts as available until req locks it. Decoding never adds to the
	// available tokens.
	spare := p.pool.Available() - (req.seqLen() - locked + p.pageSize)
	if spare <= 0 {
		return limit
	}

	// Third, the pages with the running requests' expected outputs. That expectation falls with each pass, so if req
	// does not fit in the last pass, it fits in none. Otherwise try a stretch of half the length. The extra token
	// covers rounding, since admission sums in another order. A request with ignore_eos may face a different test.
	for ; limit > 0 && !req.ignoresEOS; limit /= 2 {
		expected := 0
		for _, other := range p.running {
			expected += min(other.outputsLeft()-limit, p.outputClip)
		}
		if float64(float64(expected)*p.newTokenRatio.lowerBound(limit)) > float64(spare-output+1) {
			return limit
		}
	}
	return 0
}

// failAdmissions has the side effects of n failed admissions between which nothing is evicted. They matter for the
// eviction order: each attempt looks up the first waiting request, and every recheckInterval-th may mark waiting
// prefixes as used ([queueSorter.refreshPrefixes]).
// Refreshes after the second change nothing, so they are only counted.
func (p *sglangPlanner) failAdmissions(n int) {
	req := p.waiting[0]
	for refreshed := 0; n > 0; {
		if (p.sorter.numRefreshes+1)%recheckInterval == 1 { // the next sort refreshes
			refreshed++
		}
		p.sorter.sort(p.waiting)
		req.hitLen = p.pool.Match(req.claim.Content, req.seqLen()-1).Len()
		req.matchedLen = req.seqLen()

		repeats := n - 1 // the attempts that only repeat this one: all, or those before the next refresh
		if refreshed < 2 && p.sorter.refreshesPrefixes() {
			repeats = min(repeats, (recheckInterval-p.sorter.numRefreshes%recheckInterval)%recheckInterval)
		}
		p.sorter.numRefreshes += repeats
		n -= 1 + repeats
	}
}

// evictAhead performs the evictions of the next n decode passes. With sliding windows, an eviction from one pool
// changes the other, so each pass that evicts is carried out singly. The passes in between advance together.
func (p *sglangPlanner) evictAhead(n int) {
	if !p.slidingWindows.enabled() {
		p.Rank.evictAhead(n)
		return
	}

	for done := 0; done < n; {
		withoutEviction := p.passesWithoutEviction(done, n-done)
		passes := max(1, withoutEviction)
		if p.retriesAdmission() {
			p.failAdmissions(passes)
		}

		// Follow the order of a planned pass: evict for the growth, retire old windows,
		// free a page per request, and allocate.
		p.cache.passesAhead = done // block events name the pass that evicts
		if withoutEviction == 0 {
			p.pool.MakeRoom(p.decodeGrowth(done + 1))
		}
		for _, req := range p.running {
			position := req.seqLen() - 1 + done
			p.slidingWindows.retireThrough(req, position, position+passes-1)
		}
		p.pool.MakeRoom(p.pageSize * len(p.running))

		done += passes
		for _, req := range p.running {
			p.growPages(req, req.kvLen+done)
		}
	}
	p.cache.passesAhead = 0
}

// passesWithoutEviction returns how many further passes of a stretch, at most limit, evict nothing even if no window is
// retired. done counts the passes of the stretch that are already carried out.
//
// In n passes a request demands at least n tokens. It demands at most 2·(pageSize − 1) more: its growth is
// rounded up to a page, and the last pass asks for a whole page (decodeDemand). So only that range is searched.
func (p *sglangPlanner) passesWithoutEviction(done, limit int) int {
	free := min(p.pool.Free(), p.pool.Side().Free())
	freePerRequest := free / len(p.running)
	maxPasses := min(limit, freePerRequest)
	minPasses := max(0, min(maxPasses, freePerRequest-2*(p.pageSize-1)))
	return minPasses + sort.Search(maxPasses-minPasses, func(i int) bool {
		return p.decodeDemand(done+minPasses+i+1) > free
	})
}
