package paged

import "slices"

// Speculation as vLLM does it (Scheduler.schedule and update_from_output, AsyncScheduler):
// drafts use the token budget, and a pass's tokens are known only when it completes.
// Passes after it are planned as if all drafts were accepted.

// wantedToVerify returns how many tokens a running request asks for.
func (r *Rank) wantedToVerify(s int32, st *step) int32 {
	q, d := r.requests[s], &r.spec.slots[s]
	if d.passes > 0 && q.outputs+d.passes >= d.call.MaxTokens { // it ends even if all drafts fail
		return 0
	}
	want := st.capped(q.known() + d.inFlight + d.offered - q.computed)
	if r.maxModelLen > 0 {
		want = min(want, r.maxModelLen-1-q.computed)
	}
	return max(0, want)
}

// padding returns the number of dummy drafts for a request admitted with one token left to compute.
// They keep a decode batch uniform and are never accepted.
func (r *Rank) padding(cached int32, st *step) int32 {
	running := st.chunks[:st.served]
	prefills := slices.ContainsFunc(running, func(k chunk) bool { return !r.requests[k.slot].pastPrefill })
	if prefills || len(running) == 0 && cached == 0 || r.maxModelLen > 0 && cached+r.drafts+2 > r.maxModelLen {
		return 0
	}
	return r.drafts
}

// await records that pass p, which has a chunk of the request, is in flight.
func (r *Rank) await(k *chunk, p int) {
	q, d := r.requests[k.slot], &r.spec.slots[k.slot]
	r.addPartial(k.slot)
	verified := min(k.drafts, d.offered) // excludes padding
	d.offered, d.lastPass = 0, p
	if q.pastPrefill = q.computed >= q.known()+d.inFlight; !q.pastPrefill {
		return
	}
	q.lastToken = p
	d.inFlight += 1 + k.drafts
	d.passes++
	d.offered = r.drafts
	r.inFlight.list = append(r.inFlight.list, outcome{pass: p, slot: k.slot, planned: 1 + k.drafts, drafts: verified})
}

// verify fills in the outcome of a pass that is complete. A request that was preempted
// meanwhile still gets its tokens.
func (r *Rank) verify(o *outcome) {
	q, d := r.requests[o.slot], &r.spec.slots[o.slot]
	r.emit(q, o)
	if q.state != partial {
		return
	}
	q.computed -= o.planned - o.burst
	d.inFlight -= o.planned
	d.passes--
	if r.registersOnUpdate {
		r.kv.registerKnown(q, q.known()-1, r.pass-1)
	}
	if r.spec.drafter != nil && r.depth == 1 {
		d.offered = r.spec.drafter.Drafts(&d.call, r.drafts)
	}
}

// skipStale sets the head of the queue aside for this step if it was preempted and one
// of its passes is still in flight.
func (r *Rank) skipStale(st *step) bool {
	s := r.waiting.head()
	if r.spec.slots[s].lastPass < r.done {
		return false
	}
	if d := &r.spec.slots[s]; !d.skipped {
		d.skipped = true
		r.spec.skipped++
	}
	st.skipped = append(st.skipped, r.waiting.pop())
	return true
}

// restart clears a request's speculation state when it is admitted or dropped.
func (sp *speculation) restart(s int32) {
	d := &sp.slots[s]
	if d.skipped {
		sp.skipped--
	}
	*d = drafting{call: d.call, lastPass: -1}
}
