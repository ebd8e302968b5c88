package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// batch keeps the books of the running requests: what each wants, has computed and has in flight. It carries out and
// describes the steps that the scheduler decides, and decides nothing itself.
//
// Between steps, a running request with work left is in the decode set or in partials. Members of the decode set all
// get one token per pass, so a pass updates only sums over them and visits none. join and leave move a request's own
// counts into those sums and out again. The requests in partials, such as prefills, are scheduled singly.
type batch struct {
	*rules
	*requestTable
	kv *manager

	partials []int32 // running requests outside the decode set, in order
	decodes  decodes
	step     step // being scheduled, or the last one
	inFlight outcomes
	spec     speculation
}

// join adds a running request to the decode set, starting at pass p+1. By then, all its known tokens except the newest
// are computed. q.computed and q.outputs then stand still, and later values follow from q.joinPass.
func (b *batch) join(s int32, p int) {
	q := b.requests[s]
	q.state = decoding
	q.joinPass = p + 1
	q.pastPrefill = false
	q.computed = q.numTokens() - 1
	b.decodes.n++
	b.decodes.context += int64(q.numTokens())  // the context that the latency model prices
	b.kv.join(s)                               // the KV manager allocates the set's blocks in bulk
	b.decodes.noteStart(s)                     // to find the longest member
	if int64(q.numTokens()) < b.pricedWindow { // it has yet to fill the latency model's sliding window
		b.decodes.short = append(b.decodes.short, mark{q.start(), q.order, s})
	}
	b.decodes.ends.push(mark{q.lastDecode(), q.order, s}) // to find the member that finishes first
	// A partial request gets only the budget that the decodes ahead of it leave, so it keeps their count.
	for _, t := range b.partials {
		if o := b.requests[t]; o.order > q.order {
			o.decodesAhead++
		}
	}
}

// leave undoes join: it removes a request from the decode set and brings the request's own counts up to the start of
// pass p. The sums must be as of that point too. The caller sets the new state, which voids the entries in the heaps.
func (b *batch) leave(s int32, p int) {
	q := b.requests[s]
	b.kv.leave(q, p)
	q.outputs = q.outputsAt(p)
	q.computed = q.computedAt(p)
	q.lastWasDecoded = p > q.joinPass // whether it has decoded at all since it joined
	q.lastToken = p - 1
	q.joinPass = p
	b.decodes.n--
	b.decodes.context -= int64(q.numTokens())
	b.decodes.short = slices.DeleteFunc(b.decodes.short, func(e mark) bool { return e.slot == s })
	for _, t := range b.partials {
		if o := b.requests[t]; o.order > q.order {
			o.decodesAhead--
		}
	}
}

// addPartial inserts a running request into partials and counts the decoding requests ahead of it.
func (b *batch) addPartial(s int32) {
	q := b.requests[s]
	if q.inPartials {
		return
	}
	q.state = partial
	q.inPartials = true
	i := len(b.partials)
	for i > 0 && b.requests[b.partials[i-1]].order > q.order {
		i--
	}
	b.partials = slices.Insert(b.partials, i, s)
	q.decodesAhead = int32(b.decodes.n) // start from all members, and subtract those behind it
	if b.decodes.n == 0 {
		return
	}
	for t := q.next; t != none; t = b.requests[t].next {
		if b.requests[t].state == decoding {
			q.decodesAhead--
		}
	}
}

// removePartial removes a request from partials, if present.
func (b *batch) removePartial(s int32) {
	if !b.requests[s].inPartials {
		return
	}
	b.requests[s].inPartials = false
	i := slices.Index(b.partials, s)
	b.partials = slices.Delete(b.partials, i, i+1)
}

// prefilling counts the running requests in prefill: those with known tokens left to compute or,
// under AISimulate's rules, with prompt tokens left.
func (b *batch) prefilling() int {
	n := 0
	for _, s := range b.partials {
		if b.inPrefill(b.requests[s]) {
			n++
		}
	}
	return n
}

func (b *batch) inPrefill(q *request) bool {
	if q.state != partial || q.pastPrefill {
		return false
	}
	return b.recomputeIsPrefill || q.computed < q.prompt // vLLM counts recomputed output as prefill too
}

// wanted returns the number of tokens that a running request would get from an unlimited budget.
func (b *batch) wanted(s int32, st *step) int32 {
	q := b.requests[s]
	switch q.state {
	case decoding:
		return 1
	case partial:
		if st.deferPrefills && b.inPrefill(q) {
			return 0
		}
		if b.tokensOnCompletion {
			return b.wantedToVerify(s, st)
		}
		return st.capped(q.numTokens() - q.computed)
	}
	return 0 // finishing: its last token is in flight
}

// compute schedules n tokens for a partial request whose blocks are allocated.
func (b *batch) compute(s int32, n int32, st *step) {
	q := b.requests[s]
	b.kv.registerPending(b.pass, q.order) // blocks that earlier requests have decoded enter the cache first
	st.chunks = append(st.chunks, chunk{slot: s, n: n, before: q.computed})
	q.computed += n
	q.lastWasDecoded = false
	if b.tokensOnCompletion { // under speculation or in a pipeline
		// Any tokens beyond the known ones and those in flight are drafts.
		st.chunks[len(st.chunks)-1].drafts = max(0, q.computed-q.numTokens()-b.spec.slots[s].inFlight)
	}
	b.kv.scheduled(q, n)
}

// OpenRuns implements [engine.Progressive].
func (b *batch) OpenRuns(visit func(row int32, from int, n int32)) {
	for s := b.running.head; s != none; s = b.requests[s].next {
		q := b.requests[s]
		if n := q.outputsAt(b.pass) - q.runBase; n > 0 {
			visit(q.row, q.runFrom, n)
		}
	}
}

// Abandon implements [engine.Rank].
func (b *batch) Abandon(fx *engine.Effects) {
	for s := b.running.head; s != none; s = b.requests[s].next {
		q := b.requests[s]
		q.outputs = q.outputsAt(b.pass)
		q.flushTokens(fx)
	}
}
