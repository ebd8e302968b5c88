package paged

import "slices"

// Speculation as vLLM does it (Scheduler.schedule and update_from_output, AsyncScheduler):
// drafts use the token budget, and a pass's tokens are known only when it completes.
// Passes after it are planned as if all drafts were accepted.

// wantedToVerify returns how many tokens a running request asks for: its known tokens, those that its passes in flight
// may yield and its next drafts, less what is computed. d is the request's [drafting] state throughout this file.
func (b *batch) wantedToVerify(s int32, st *step) int32 {
	q := b.requests[s]
	d := &b.spec.slots[s]
	if d.passes > 0 && q.outputs+d.passes >= d.call.MaxTokens { // the passes in flight end it even if all drafts fail
		return 0
	}
	decodesInPipeline := b.stages > 1 && q.pastPrefill
	if decodesInPipeline && (d.passes > 0 || q.order > st.lastTurn) { // its token is in flight, or it is not its turn
		return 0
	}
	want := st.capped(q.numTokens() + d.inFlight + d.offered - q.computed)
	if b.maxModelLen > 0 {
		want = min(want, b.maxModelLen-1-q.computed)
	}
	return max(0, want)
}

// padding returns the number of dummy drafts for a request admitted with one token left to compute. They give it the
// same length as the other decodes, and are never accepted (vLLM pad_spec_decode). A pass with a prefill gets none.
func (b *batch) padding(cached int32, st *step) int32 {
	running := st.chunks[:st.numRunningChunks]
	prefills := slices.ContainsFunc(running, func(k chunk) bool { return !b.requests[k.slot].pastPrefill })
	firstOfBatch := len(running) == 0 && cached == 0
	tooLong := b.maxModelLen > 0 && cached+b.drafts+2 > b.maxModelLen
	if prefills || firstOfBatch || tooLong {
		return 0
	}
	return b.drafts
}

// noteVerification records that pass p, which has a chunk of the request, is in flight.
func (b *batch) noteVerification(k *chunk, p int) {
	q := b.requests[k.slot]
	d := &b.spec.slots[k.slot]
	b.addPartial(k.slot)
	verified := min(k.drafts, d.offered) // excludes padding
	d.offered = 0
	d.lastPass = p
	q.pastPrefill = q.computed >= q.numTokens()+d.inFlight
	if !q.pastPrefill { // the prefill goes on, so the pass yields no token
		return
	}
	q.lastToken = p
	d.inFlight += 1 + k.drafts
	d.passes++
	d.offered = b.drafts
	b.inFlight.list = append(b.inFlight.list, outcome{pass: p, slot: k.slot, planned: 1 + k.drafts, drafts: verified})
}

// verify fills in the outcome of a pass that is complete. A request that was preempted
// meanwhile still gets its tokens.
func (b *batch) verify(o *outcome) {
	q := b.requests[o.slot]
	d := &b.spec.slots[o.slot]
	b.spec.emit(q, o)
	if q.state != partial { // preempted, which has reset the counts below
		return
	}
	q.computed -= o.planned - o.burst // the rejected drafts
	d.inFlight -= o.planned
	d.passes--
	if b.registersOnUpdate { // cache the accepted tokens now, not when the next pass is scheduled
		b.kv.registerKnown(q, q.numTokens()-1, b.pass-1)
	}
	// A drafter can size its offer only if the request's next pass is not scheduled yet.
	if b.spec.drafter != nil && b.depth <= max(1, b.stages) {
		d.offered = b.spec.drafter.Drafts(&d.call, b.drafts)
	}
}

// skipsStale reports whether admission must skip a waiting request in this step, because it was preempted and one of
// its passes is still in flight. done counts the completed passes.
func (sp *speculation) skipsStale(s int32, done int) bool {
	d := &sp.slots[s]
	if d.lastPass < done {
		return false
	}
	if !d.skipped {
		d.skipped = true
		sp.skipped++
	}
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
