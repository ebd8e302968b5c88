package paged

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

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
	order   int
	first   bool // its first token
	ends    bool // its last token
	refused bool

	// The remaining fields apply to individually scheduled requests; see speculation.
	planned          int32 // maximum new tokens; 0 if the count is already known
	drafts, accepted int32
	burst            int32 // actual new tokens
}

type promptChunk struct {
	pass int
	slot int32
	n    int32
}

// advance commits the scheduled pass. It counts tokens, moves requests that finished their prefill
// to decoding, and stops those that get their last token.
func (r *Rank) advance(st *step) {
	p := r.pass
	r.pass++
	r.dec.context += int64(r.dec.n)
	from := len(r.inFlight.list)
	r.endDecodes(p)
	for i := range st.chunks {
		r.advanceChunk(&st.chunks[i], p)
	}
	if st.spare > 0 {
		r.kv.pool.Shrink(st.spare)
	}
	if news := r.inFlight.list[from:]; len(news) > 1 && !r.oneByOne() {
		slices.SortFunc(news, func(a, b outcome) int { return cmp.Compare(a.order, b.order) })
	}
	for _, s := range st.refused {
		r.inFlight.list = append(r.inFlight.list, outcome{pass: p, slot: s, refused: true})
	}
}

// endDecodes removes the requests that get their last token in pass p from the decode set.
func (r *Rank) endDecodes(p int) {
	for {
		last, ok := r.dec.nextEnding()
		if !ok || last > p {
			return
		}
		e := r.dec.ends.pop()
		r.leave(e.slot, p+1)
		r.requests[e.slot].state = finishing
		r.inFlight.list = append(r.inFlight.list, outcome{pass: p, slot: e.slot, order: e.order, ends: true})
	}
}

// advanceChunk advances a request that got a chunk in pass p.
func (r *Rank) advanceChunk(k *chunk, p int) {
	q := r.requests[k.slot]
	if n := k.promptTokens(q); n > 0 {
		r.inFlight.prompts = append(r.inFlight.prompts, promptChunk{p, k.slot, n})
	}
	switch {
	case r.verifies:
		r.await(k, p)
	case q.computed < q.known():
		r.addPartial(k.slot)
	case q.outputs == q.limit: // no output requested
		if r.removePartial(k.slot); q.state == partial {
			q.state = finishing
		}
		r.inFlight.list = append(r.inFlight.list, outcome{pass: p, slot: k.slot, order: q.order, ends: true})
	case r.bursts:
		r.burst(k, p)
	default:
		r.beginRun(k.slot, p)
	}
}

// beginRun gives a request a token in pass p, and one in each pass after it.
func (r *Rank) beginRun(s int32, p int) {
	q := r.requests[s]
	r.removePartial(s)
	q.runFrom, q.runBase = p, q.outputs
	q.outputs++
	q.lastToken = p
	o := outcome{pass: p, slot: s, order: q.order, first: q.outputs == 1, ends: q.outputs == q.limit}
	if o.ends {
		q.state = finishing
	} else {
		r.join(s, p)
	}
	if o.first || o.ends {
		r.inFlight.list = append(r.inFlight.list, o)
	}
}

// Complete implements [engine.Rank].
func (r *Rank) Complete(n int, fx *engine.Effects) {
	r.done += n
	l := &r.inFlight
	i := 0
	for ; i < len(l.list) && l.list[i].pass < r.done; i++ {
		r.apply(&l.list[i], fx)
	}
	l.list = append(l.list[:0], l.list[i:]...)
	i = 0
	for i < len(l.prompts) && l.prompts[i].pass < r.done {
		i++
	}
	l.prompts = append(l.prompts[:0], l.prompts[i:]...)
	r.kv.completed(r.partials)
	r.kv.emitStored(fx)
	r.reservePending(fx)
}

// NextEffect implements [engine.Rank].
func (r *Rank) NextEffect(first bool) (pass int, ok bool) {
	for i := range r.inFlight.list {
		if o := &r.inFlight.list[i]; o.ends || o.refused || o.planned > 0 || first && o.first {
			return o.pass, true
		}
	}
	return 0, false
}

// apply reports a pass's result for a request, and releases the request if it has ended.
func (r *Rank) apply(o *outcome, fx *engine.Effects) {
	if o.slot == none {
		return
	}
	q := r.requests[o.slot]
	if o.refused {
		fx.Add(engine.Event{Kind: engine.Rejected, Row: q.row, Pass: o.pass, Reason: r.unservable(q.prompt, q.limit)})
		r.drop(o.slot)
		return
	}
	if o.planned > 0 {
		r.verify(o)
	}
	if o.first {
		fx.Add(engine.Event{Kind: engine.First, Row: q.row, Pass: o.pass})
	}
	if o.burst > 0 {
		fx.Add(engine.Event{Kind: engine.Burst, Row: q.row, Pass: o.pass, N: o.burst, Drafted: o.drafts, Accepted: o.accepted})
	}
	if o.ends {
		r.finish(o.slot, o.pass, fx)
	}
}

// finish ends a request that got its last token in a pass.
func (r *Rank) finish(s int32, pass int, fx *engine.Effects) {
	q := r.requests[s]
	r.closeRun(q, fx)
	r.blocked = false
	switch q.state {
	case waiting, preemptedFinishing:
		r.waiting.remove(s)
		r.backlog -= int64(q.prompt)
	case partial, finishing:
		r.kv.catchUp(r.pass-1, afterAll)
		r.vacate(s, pass)
	}
	if r.verifies { // passes scheduled beyond its end yield nothing
		r.inFlight.forget(s)
	}
	if q.hold {
		fx.Add(engine.Event{Kind: engine.Held, Row: q.row, Pass: pass})
		return
	}
	fx.Add(engine.Event{Kind: engine.Finished, Row: q.row, Pass: pass})
	r.drop(s)
}

// vacate removes a finished request from the running list. It releases the blocks unless a hand-off
// needs them.
func (r *Rank) vacate(s int32, pass int) {
	q := r.requests[s]
	r.removePartial(s)
	r.unlink(s)
	if q.hold {
		q.state = holding
		r.kv.trim(q)
		r.handoffs.held = append(r.handoffs.held, s)
		return
	}
	r.release(q, finished, pass+1, pass)
	q.state = retired
}

// release frees the blocks of a request; see [manager.free].
func (r *Rank) release(q *request, why exit, at, pass int) {
	r.kv.free(q, why, at, pass)
	r.blocked, r.handoffs.tried = false, false
}

// forget discards the outcomes of a request.
func (l *outcomes) forget(s int32) {
	for i := range l.list {
		if o := &l.list[i]; o.slot == s {
			*o = outcome{pass: o.pass, slot: none}
		}
	}
}

// Cancel implements [engine.Rank].
func (r *Rank) Cancel(row int32, fx *engine.Effects) bool {
	s, found := r.find(row)
	if !found {
		return false
	}
	q := r.requests[s]
	switch q.state {
	case waiting, preemptedFinishing:
		r.waiting.remove(s)
		r.backlog -= int64(q.prompt)
	case loading, loaded:
		r.cancelLoad(s)
		r.handoffs.tried = false
	case incoming:
		r.cancelIncoming(q)
	case holding:
		r.takeRow(&r.handoffs.held, row)
		r.releaseHeld(s)
	case retired:
	default:
		r.kv.catchUp(r.pass-1, afterAll)
		r.release(q, cancelled, r.pass, r.done-1)
		switch q.state {
		case decoding:
			r.leave(s, r.pass)
		case partial:
			r.removePartial(s)
		}
		r.unlink(s)
	}
	r.blocked = false
	r.closeRun(q, fx)
	r.inFlight.forget(s)
	r.inFlight.prompts = slices.DeleteFunc(r.inFlight.prompts, func(c promptChunk) bool { return c.slot == s })
	r.drop(s)
	r.reserveBetweenPasses(fx)
	return true
}

// Abandon implements [engine.Rank].
func (r *Rank) Abandon(fx *engine.Effects) {
	for s := r.running.head; s != none; s = r.requests[s].next {
		q := r.requests[s]
		q.outputs = q.outputsAt(r.pass)
		r.closeRun(q, fx)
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
