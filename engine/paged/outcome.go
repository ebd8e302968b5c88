package paged

import (
	"cmp"
	"slices"
)

// A pass is booked when it is scheduled, but its results may be reported only when it completes. So advance updates the
// requests at once, and leaves an outcome for each result that [Rank.Complete] will have to report.

// outcomes holds the reportable results of passes in flight, by pass and then in running order.
type outcomes struct {
	list []outcome
	// prompts are the prompt tokens that passes in flight compute.
	prompts []promptChunk
}

// outcome is a pass's result for one request. Plain decode steps have none.
type outcome struct {
	pass    int
	slot    int32
	order   int  // the request's place in the running list
	first   bool // its first token
	ends    bool // its last token
	refused bool // the scheduler rejects the request in this pass

	// The remaining fields are used only under speculation or in a pipeline, where there is no decode set.
	planned          int32 // maximum new tokens; 0 if the count is already known
	drafts, accepted int32
	burst            int32 // actual new tokens
}

// promptChunk is the n prompt tokens that a request computes in a pass.
type promptChunk struct {
	pass int
	slot int32
	n    int32
}

// advance commits the scheduled pass, as vLLM's _update_after_schedule does. It counts tokens, moves requests that
// finish their prefill to the decode set, and takes out those that get their last token. ended reports whether any
// request left the decode set in that way.
func (b *batch) advance(st *step) (ended bool) {
	p := b.pass
	b.pass++
	b.decodes.context += int64(b.decodes.n)
	from := len(b.inFlight.list)
	ended = b.endDecodes(p)
	for i := range st.chunks {
		b.advanceChunk(&st.chunks[i], p)
	}
	if st.spare > 0 { // blocks that were reserved for drafts and not used
		b.kv.pool.Shrink(st.spare)
	}
	if news := b.inFlight.list[from:]; len(news) > 1 && !b.oneByOne() { // restore the running order
		slices.SortFunc(news, func(a, b outcome) int { return cmp.Compare(a.order, b.order) })
	}
	for _, s := range st.refused {
		b.inFlight.list = append(b.inFlight.list, outcome{pass: p, slot: s, refused: true})
	}
	return ended
}

// endDecodes removes the requests that get their last token in pass p from the decode set, and
// reports whether there are any.
func (b *batch) endDecodes(p int) (ended bool) {
	for ; ; ended = true {
		last, ok := b.decodes.nextEnding()
		if !ok || last > p {
			return ended
		}
		e := b.decodes.ends.pop()
		b.leave(e.slot, p+1)
		b.requests[e.slot].state = finishing
		b.inFlight.list = append(b.inFlight.list, outcome{pass: p, slot: e.slot, order: e.order, ends: true})
	}
}

// advanceChunk decides what follows the chunk that a request got in pass p: a verification, a further chunk, its end, a
// burst, or plain decoding.
func (b *batch) advanceChunk(k *chunk, p int) {
	q := b.requests[k.slot]
	if n := k.promptTokens(q); n > 0 {
		b.inFlight.prompts = append(b.inFlight.prompts, promptChunk{p, k.slot, n})
	}
	switch {
	case b.tokensOnCompletion: // its tokens are drawn when the pass completes
		b.noteVerification(k, p)
	case q.computed < q.numTokens(): // its prefill goes on
		b.addPartial(k.slot)
	case q.outputs == q.maxOutputs: // no output requested
		b.removePartial(k.slot)
		if q.state == partial {
			q.state = finishing
		}
		b.inFlight.list = append(b.inFlight.list, outcome{pass: p, slot: k.slot, order: q.order, ends: true})
	case b.tokensOnSchedule: // its tokens are drawn now
		b.burst(k, p)
	default:
		b.beginRun(k.slot, p)
	}
}

// beginRun gives a request the token that its chunk samples in pass p. Unless that token is the last, the request joins
// the decode set. Its tokens from p on form a run, which a single Tokens event will report.
func (b *batch) beginRun(s int32, p int) {
	q := b.requests[s]
	b.removePartial(s)
	q.runFrom = p
	q.runBase = q.outputs
	q.outputs++
	q.lastToken = p
	o := outcome{pass: p, slot: s, order: q.order, first: q.outputs == 1, ends: q.outputs == q.maxOutputs}
	if o.ends {
		q.state = finishing
	} else {
		b.join(s, p)
	}
	if o.first || o.ends {
		b.inFlight.list = append(b.inFlight.list, o)
	}
}

// NextEffect implements [engine.Rank].
func (b *batch) NextEffect(first bool) (pass int, ok bool) {
	for i := range b.inFlight.list {
		o := &b.inFlight.list[i]
		mayEnd := o.ends || o.refused || o.planned > 0 // a pass whose tokens are not drawn yet may be the last
		if mayEnd || first && o.first {
			return o.pass, true
		}
	}
	return 0, false
}

// complete visits and removes the outcomes of the passes before done.
func (l *outcomes) complete(done int, visit func(*outcome)) {
	i := 0
	for ; i < len(l.list) && l.list[i].pass < done; i++ {
		visit(&l.list[i])
	}
	l.list = append(l.list[:0], l.list[i:]...)
	i = 0
	for i < len(l.prompts) && l.prompts[i].pass < done {
		i++
	}
	l.prompts = append(l.prompts[:0], l.prompts[i:]...)
}

// forget discards the outcomes of a request.
func (l *outcomes) forget(s int32) {
	for i := range l.list {
		if o := &l.list[i]; o.slot == s {
			*o = outcome{pass: o.pass, slot: none}
		}
	}
}

// chunkTokens counts the prompt tokens of in-flight passes, excluding preempted requests.
func (l *outcomes) chunkTokens(requests []*request) int64 {
	n := int64(0)
	for _, c := range l.prompts {
		if st := requests[c.slot].state; st != waiting && st != preemptedFinishing {
			n += int64(c.n)
		}
	}
	return n
}
