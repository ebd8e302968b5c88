package radix

import "sort"

// steadySliding is [sglang.steady] for a model with windows. SGLang then tries admission in every
// pass, so a stretch lasts only while the first waiting request is sure to be refused.
func (p *sglang) steadySliding(limit int) int {
	switch {
	case p.pass-p.done != p.depth-1: // windows are freed as results arrive
		return 0
	case !p.full:
		return limit
	case len(p.waiting) == 0 || p.delayed():
		return 0
	case !p.retries():
		return limit
	case p.mixed || p.countdown > 0 || p.policy.needsCache || p.waiting[0].claim.Held() > 0:
		return 0
	case !p.queue.sorted && (p.settings.Priorities || p.settings.SchedulePolicy != "fcfs"):
		return 0
	}
	return p.refusedFor(p.waiting[0], limit)
}

// retries reports whether each pass of a stretch tries to admit a request.
func (p *sglang) retries() bool { return p.full && len(p.running) < p.maxRunning }

// refusedFor returns for how many of the next decode passes, at most limit, q is sure not to fit. Its
// hit can only shrink during them, and memory is freed only where windows are retired.
func (p *sglang) refusedFor(q *request, limit int) int {
	hit, locked := p.pool.ResumableLocked(q.claim.Content, q.known()-1)
	output, side := min(max(q.left(), 0), p.clip), p.pool.Side()
	windows := side.Available()
	for _, o := range p.running {
		windows += max(0, side.Owned(&o.claim)-p.sliding.kept)
	}
	if p.windowNeed(q.known()-hit, output, p.chunk) >= windows && p.windowNeed(q.known(), output, p.chunk) < side.Size() {
		return limit
	}
	spare := p.pool.Available() - (q.known() - locked + p.page)
	if spare <= 0 {
		return limit
	}
	for ; limit > 0 && !q.IgnoreEOS; limit /= 2 {
		owed := 0
		for _, o := range p.running {
			owed += min(o.left()-limit, p.clip)
		}
		if float64(float64(owed)*p.ratio.floor(limit)) > float64(spare-output+1) {
			return limit
		}
	}
	return 0
}

// retry has the effects of n failed admissions between which nothing is evicted. Each looks up the
// first waiting request, and some refresh the queue. Refreshes after the second change nothing.
func (p *sglang) retry(n int) {
	q := p.waiting[0]
	for refreshed := 0; n > 0; {
		if (p.queue.refreshes+1)%recheckEvery == 1 {
			refreshed++
		}
		p.sort()
		q.hit, q.lookedUp = p.pool.Match(q.claim.Content, q.known()-1).Len(), q.known()
		same := n - 1
		if refreshed < 2 && p.refreshes() {
			same = min(same, (recheckEvery-p.queue.refreshes%recheckEvery)%recheckEvery)
		}
		p.queue.refreshes += same
		n -= 1 + same
	}
}

// evictAhead is [Rank.evictAhead], except with windows. An eviction from either pool then changes the
// other, so each one happens in its own pass. The passes between allocate and retire at once.
func (p *sglang) evictAhead(n int) {
	if !p.slides() {
		p.Rank.evictAhead(n)
		return
	}
	for done := 0; done < n; {
		calm := p.calmPasses(done, n-done)
		passes := max(1, calm)
		if p.retries() {
			p.retry(passes)
		}
		p.tiers.ahead = done
		if calm == 0 {
			p.pool.MakeRoom(p.growth(done + 1))
		}
		for _, q := range p.running {
			position := q.known() - 1 + done
			p.retireThrough(q, position, position+passes-1)
		}
		p.pool.MakeRoom(p.page * len(p.running))
		done += passes
		for _, q := range p.running {
			p.pool.Grow(&q.claim, q.slots+done)
		}
	}
	p.tiers.ahead = 0
}

// calmPasses returns how many passes of a stretch, after those done and at most limit, evict nothing
// even if no window is retired.
func (p *sglang) calmPasses(done, limit int) int {
	free := min(p.pool.Free(), p.pool.Side().Free())
	each := free / len(p.running)
	most := min(limit, each)
	least := max(0, min(most, each-2*(p.page-1)))
	return least + sort.Search(most-least, func(i int) bool { return p.demand(done+least+i+1) > free })
}

// retireThrough has the effect of retireDecoding on q at each position from first to last.
func (r *Rank) retireThrough(q *request, first, last int) {
	s := r.sliding
	first = max(first, q.claim.Retired()+retireInterval+s.window)
	if first > last {
		return
	}
	r.retire(q, first, retireInterval)
	gap := max(retireInterval+s.window, r.page+s.kept)
	period := r.pool.Down(gap - s.kept)
	if next := q.claim.Retired() + gap; next <= last {
		r.retire(q, last-(last-next)%period, retireInterval)
	}
}
