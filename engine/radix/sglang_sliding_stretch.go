package radix

import "sort"

// slidingStretchLimit returns how many of the next passes, at most limit, only decode in a model with sliding windows,
// so that they can advance at once as a stretch. SGLang tries admission in every pass for such a model, so a stretch
// lasts only while the first waiting request is sure to be refused.
func (p *sglangPlanner) slidingStretchLimit(limit int) int {
	switch {
	case p.passes.inFlight() != p.depth-1: // windows are freed as results arrive, so their delay must be the usual one
		return 0
	case !p.batchIsFull: // stretchLimit has found admission closed for another reason
		return limit
	case len(p.waiting) == 0 || p.awaitsFreeSlots(): // the next pass clears batchIsFull, which a stretch cannot
		return 0
	case !p.retriesAdmission(): // no slot is free until a request ends
		return limit
	}
	// refusedFor and failAdmissions assume that every pass tries the same request, with the whole chunk budget
	// and no prefix that a load has locked.
	byArrival := !p.settings.Priorities && p.settings.SchedulePolicy == "fcfs"
	headStays := !p.sorter.policy.needsCache && (p.sorter.sorted || byArrival) // no sort reorders the queue
	sameAttempts := !p.mixed && p.intervalLeft <= 0 && p.waiting[0].claim.Held() == 0
	if !headStays || !sameAttempts {
		return 0
	}
	return p.refusedFor(p.waiting[0], limit)
}

// retriesAdmission reports whether each pass of a stretch tries to admit a request.
func (p *sglangPlanner) retriesAdmission() bool {
	return p.batchIsFull && len(p.running) < p.maxRunning
}

// refusedFor returns for how many of the next decode passes, at most limit, the waiting request q is sure not to fit.
// During those passes its hit can only shrink, and memory is freed only when running requests retire old windows.
//
// Each of the three tests assumes the best case for q, so it may end a stretch too early but never too late.
func (p *sglangPlanner) refusedFor(q *request, limit int) int {
	hit, locked := p.pool.ResumableLocked(q.claim.Content, q.seqLen()-1)
	output := min(max(q.outputsLeft(), 0), p.outputClip)

	// First, the window pool, as in [admission.windowLimit]. At best q keeps its hit, and the running requests retire
	// all the windows that they may.
	side := p.pool.Side()
	windows := side.Available()
	for _, o := range p.running {
		windows += max(0, side.Owned(&o.claim)-p.sliding.kept)
	}
	lacksWindows := p.sliding.need(q.seqLen()-hit, output, p.chunkSize) >= windows
	keepsChunk := p.sliding.need(q.seqLen(), output, p.chunkSize) < side.Size() // or else a shorter chunk may fit
	if lacksWindows && keepsChunk {
		return limit
	}

	// Second, the pages, as in [admission.fits] but without any output. Only the part of the hit that is already locked
	// is free of cost: the rest counts as available until q locks it. Decoding never adds to the available tokens.
	spare := p.pool.Available() - (q.seqLen() - locked + p.pageSize)
	if spare <= 0 {
		return limit
	}

	// Third, the pages with the running requests' expected outputs. That expectation falls with each pass, so if q is
	// refused in the last pass, it is refused in all. Otherwise try a stretch of half the length. The extra token
	// covers rounding, since admission sums in another order. A request with ignore_eos may face a different test.
	for ; limit > 0 && !q.IgnoreEOS; limit /= 2 {
		expected := 0
		for _, o := range p.running {
			expected += min(o.outputsLeft()-limit, p.outputClip)
		}
		if float64(float64(expected)*p.ratio.floor(limit)) > float64(spare-output+1) {
			return limit
		}
	}
	return 0
}

// failAdmissions has the side effects of n failed admissions between which nothing is evicted. They matter for the
// eviction order: each attempt looks up the first waiting request, and every recheckEvery-th marks the prefixes of the
// whole queue as used (a refresh). Refreshes after the second change nothing, so they are only counted.
func (p *sglangPlanner) failAdmissions(n int) {
	q := p.waiting[0]
	for refreshed := 0; n > 0; {
		if (p.sorter.refreshes+1)%recheckEvery == 1 { // the next sort refreshes
			refreshed++
		}
		p.sorter.sort(p.waiting)
		q.hit = p.pool.Match(q.claim.Content, q.seqLen()-1).Len()
		q.matchedLen = q.seqLen()
		same := n - 1 // the attempts that only repeat this one: all, or those before the next refresh
		if refreshed < 2 && p.sorter.refreshesPrefixes() {
			same = min(same, (recheckEvery-p.sorter.refreshes%recheckEvery)%recheckEvery)
		}
		p.sorter.refreshes += same
		n -= 1 + same
	}
}

// evictAhead performs the evictions of the next n decode passes. With sliding windows, an eviction from one pool
// changes the other, so each pass that evicts is carried out singly. The passes between those advance together.
func (p *sglangPlanner) evictAhead(n int) {
	if !p.sliding.enabled() {
		p.Rank.evictAhead(n)
		return
	}
	for done := 0; done < n; {
		withoutEviction := p.passesWithoutEviction(done, n-done)
		passes := max(1, withoutEviction)
		if p.retriesAdmission() {
			p.failAdmissions(passes)
		}
		p.cache.ahead = done // block events name the pass that evicts
		if withoutEviction == 0 {
			p.pool.MakeRoom(p.decodeGrowth(done + 1))
		}
		for _, q := range p.running {
			position := q.seqLen() - 1 + done
			p.sliding.retireThrough(q, position, position+passes-1)
		}
		p.pool.MakeRoom(p.pageSize * len(p.running))
		done += passes
		for _, q := range p.running {
			p.pool.Grow(&q.claim, q.kvLen+done)
		}
	}
	p.cache.ahead = 0
}

// passesWithoutEviction returns how many further passes of a stretch, at most limit, evict nothing even if no window is
// retired. done counts the passes of the stretch that are already carried out.
//
// In n passes a request demands at least n tokens. It demands at most 2·(pageSize − 1) more: its growth is
// rounded up to a page, and the last pass asks for a whole page (decodeDemand). So only that range is searched.
func (p *sglangPlanner) passesWithoutEviction(done, limit int) int {
	free := min(p.pool.Free(), p.pool.Side().Free())
	each := free / len(p.running)
	most := min(limit, each)
	least := max(0, min(most, each-2*(p.pageSize-1)))
	return least + sort.Search(most-least, func(i int) bool { return p.decodeDemand(done+least+i+1) > free })
}
