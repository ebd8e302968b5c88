package paged

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// Steady rounds are the fast path for decoding under speculation or in a pipeline (docs/design/schedulers.md 10). A
// round completes the oldest pass and schedules the same requests again, without the scheduler and without token
// events.
//
// inFlight.list has one outcome for each request and pass in flight. During rounds the list serves as a ring: the new
// pass overwrites the outcomes of the pass that has just completed. EndRounds sorts the list by pass again.

var _ engine.Repeater = (*Rank)(nil)

// rounds is the state of the steady rounds that are running.
type rounds struct {
	oldest int // index of the oldest pass's first outcome

	microBatches []microBatch // in the order of the outcomes
	turn         int          // index of the oldest pass's micro-batch
}

// SteadyRounds implements [engine.Repeater]. It counts the rounds in which no request can end or lack a block, even if
// all drafts are accepted.
func (r *Rank) SteadyRounds(work []latency.Pass) int {
	mayAdmit := r.admissible() > 0 && r.running.n < r.maxRunning
	if !r.oneByOne() || len(r.inFlight.prompts) > 0 || mayAdmit || r.queueMoves() { // oneByOne: there is no decode set
		return 0
	}
	if r.running.n+len(r.inFlight.list) == 0 {
		return engine.Resting
	}
	each := 1 + r.drafts // tokens of one request in one pass
	if !r.repeatable(each) {
		return 0
	}
	tokens, first := r.steadyTokens(each) // first: the requests of the oldest pass
	n := int(min(int64(tokens), r.kv.tokensBeforeShortage(r.running.n)) / int64(each))
	if n <= 0 {
		return 0
	}
	work[0] = latency.Pass{
		DecodeSeqs: int64(first), DecodeNew: int64(first) * int64(each), Sampled: int64(first),
		PoolTokens: r.kv.poolTokens(), Window: r.pricedWindow,
	}
	return n * r.turns() // n counts the passes of one request
}

// turns returns after how many passes a request is scheduled again.
func (b *batch) turns() int {
	if b.stages > 1 {
		return b.pass - b.done
	}
	return 1
}

// passesEach returns how many passes in flight a request has in steady rounds.
func (b *batch) passesEach() int {
	if b.stages > 1 {
		return 1
	}
	return b.depth
}

// repeatable reports whether the passes in flight can be scheduled again as they are. They must cover all running
// requests, and the budget and the cap on chunks must leave room for all of them. each is the tokens of one request in
// one pass.
func (b *batch) repeatable(each int32) bool {
	n := b.running.n
	depthReached := b.stages > 1 || b.pass-b.done == b.depth
	inFlight := len(b.partials) == n && len(b.inFlight.list) == n*b.passesEach() && depthReached
	overBudget := int64(n)*int64(each) > int64(b.budget)
	overCap := b.chunkCap > 0 && b.chunkCap < each
	if !inFlight || overBudget || overCap || b.spec.drafter != nil { // a drafter varies the number of drafts
		return false
	}
	return b.tokensOnCompletion || b.kv.onlyGrows() // AISimulate's rounds cannot release windows or states
}

// steadyTokens returns how many tokens every request can get before one of them may end, and the number of requests in
// the oldest pass. It returns 0 unless each pass in flight only decodes, with all its drafts.
func (b *batch) steadyTokens(each int32) (tokens int32, first int) {
	stages := max(1, b.stages)
	share := (b.running.n + stages - 1) / stages // the most requests that one pass takes
	passes := int32(b.passesEach())
	pass := b.done
	size := 0 // outcomes of that pass so far
	tokens = math.MaxInt32
	for i := range b.inFlight.list {
		o := &b.inFlight.list[i]
		if o.pass == pass+1 && size > 0 { // the outcomes of the next pass begin
			pass++
			size = 0
		}
		size++
		if o.pass != pass || size > share || !b.decodesInFull(o, passes) {
			return 0, 0
		}
		if pass == b.done {
			first = size
		}
		q := b.requests[o.slot]
		tokens = min(tokens, q.maxOutputs-q.outputs-passes) // keep back a token for each pass in flight
		if b.tokensOnCompletion && b.maxModelLen > 0 {
			tokens = min(tokens, b.maxModelLen-1-q.computed)
		}
		if tokens < each {
			return 0, 0
		}
	}
	if pass != b.pass-1 { // a pass in flight has no outcome
		return 0, 0
	}
	return tokens, first
}

// decodesInFull reports whether an outcome is a steady decode: it verifies all drafts, and its request has had its
// first token, has the given number of passes in flight, and will ask for all drafts again.
func (b *batch) decodesInFull(o *outcome, passes int32) bool {
	if o.slot == none || o.refused || o.first || o.drafts != b.drafts {
		return false
	}
	q := b.requests[o.slot]
	d := &b.spec.slots[o.slot]
	if q.state != partial || !q.pastPrefill || q.holdsKV || q.outputs == 0 {
		return false
	}
	if b.tokensOnSchedule {
		return q.computed == q.numTokens()-1
	}
	allDrafts := o.planned == 1+b.drafts && d.offered == b.drafts
	onlyNewestLeft := q.numTokens()+d.inFlight == q.computed+1 // nothing is being recomputed
	return allDrafts && d.passes == passes && onlyNewestLeft
}

// Round implements [engine.Repeater].
func (r *Rank) Round(work []latency.Pass, fx *engine.Effects) (continued int, looks bool) {
	if r.sumsMicroBatches() {
		return 0, r.microBatchRound(&work[0], fx)
	}
	return 0, r.fullRound(r.oldestPass(), &work[0], fx)
}

// oldestPass returns the outcomes of the pass that completes next.
func (r *Rank) oldestPass() []outcome {
	list := r.inFlight.list[r.rounds.oldest:]
	if r.stages <= 1 {
		return list[:r.running.n]
	}
	size := 1
	for size < len(list) && list[size].pass == r.done {
		size++
	}
	return list[:size]
}

// rotatePast makes the pass after some outcomes the oldest.
func (r *Rank) rotatePast(list []outcome) {
	r.rounds.oldest += len(list)
	if r.rounds.oldest == len(r.inFlight.list) {
		r.rounds.oldest = 0
	}
}

// fullRound runs one round request by request; list has the outcomes of the oldest pass. It describes the new pass in
// c, and reports whether there may be block events for [engine.Tiered.Look].
func (r *Rank) fullRound(list []outcome, c *latency.Pass, fx *engine.Effects) (looks bool) {
	r.rotatePast(list)
	r.completeRound(list)
	if len(r.kv.log.stored) > 0 {
		r.kv.log.emitStored(fx)
	}
	c.DecodeSeqs = 0
	c.DecodeNew = 0
	c.DecodeContext = 0
	c.DecodeLongest = 0
	c.WindowDecodes = 0
	c.WindowOpen = 0
	c.Sampled = int64(len(list))
	r.kv.begin()
	if r.tokensOnSchedule {
		looks = r.burstAgain(list, c)
	} else {
		looks = r.verifyAgain(list, c)
	}
	r.pass++
	return looks
}

// completeRound is [Rank.Complete] for the outcomes of the oldest pass. It notes their tokens for EndRounds.
func (b *batch) completeRound(list []outcome) {
	for i := range list {
		o := &list[i]
		q := b.requests[o.slot]
		d := &b.spec.slots[o.slot]
		if b.tokensOnCompletion {
			o.burst = 1
			if b.drafts > 0 {
				o.burst = b.spec.acceptance.Tokens(&d.call, q.outputs, b.drafts)
			}
			q.outputs += o.burst
			q.runBase = q.outputs
			q.computed -= o.planned - o.burst                                             // the rejected drafts
			if b.registersOnUpdate && q.numTokens()-1-q.registered >= b.kv.registerStep { // a further block may be full
				b.kv.registerKnown(q, q.numTokens()-1, b.pass-1)
			}
		}
		if d.unreported.passes == 0 {
			d.unreported.from = b.done
		}
		d.unreported.passes++
		d.unreported.tokens += o.burst
	}
	b.done++
}

// verifyAgain schedules the outcomes' requests for another pass under tokensOnCompletion, and adds their work to c. It
// reports whether they may have taken blocks.
func (b *batch) verifyAgain(list []outcome, c *latency.Pass) (took bool) {
	each := 1 + b.drafts
	m := b.kv
	took, allocated := m.allocateRound(list, each)
	for i := range list {
		o := &list[i]
		q := b.requests[o.slot]
		if !allocated { // a hybrid model allocates request by request
			m.removeSkippedBlocks(q)
			m.allocateSlots(q, q.computed, each)
		}
		q.computed += each
		if took || q.numTokens()-q.registered >= m.registerStep { // otherwise there is nothing to reserve or cache
			m.scheduled(q, each)
		}
		o.pass = b.pass
		q.lastToken = b.pass
		b.spec.slots[o.slot].lastPass = b.pass
		c.AddVerify(int64(each), int64(q.computed))
	}
	return took || !allocated
}

// burstAgain is verifyAgain for AISimulate's speculation (tokensOnSchedule). It allocates blocks as if all drafts were
// accepted, draws the tokens, and frees the blocks that stay unused.
func (b *batch) burstAgain(list []outcome, c *latency.Pass) (took bool) {
	each := 1 + b.drafts
	m := b.kv
	spare := int32(0)
	for i := range list {
		q := b.requests[list[i].slot]
		q.computed++
		m.scheduled(q, 1)
		spare += m.blocksToAllocate(q, q.computed, each)
		c.AddVerify(int64(each), int64(q.computed))
	}
	m.pool.Grow(spare)
	took = spare > 0
	for i := range list {
		list[i].pass = b.pass
		spare -= b.draw(&list[i])
	}
	if spare > 0 {
		m.pool.Shrink(spare)
	}
	return took
}

// EndRounds implements [engine.Repeater].
func (r *Rank) EndRounds(n int, dst []engine.Yield) []engine.Yield {
	if r.running.n == 0 { // it has rested while others of its group computed
		r.pass += n
		r.done += n
		r.kv.pool.At(r.pass - 1)
		return dst
	}
	for i := range r.rounds.microBatches {
		r.catchUpMicroBatch(&r.rounds.microBatches[i])
	}
	r.rounds.microBatches = r.rounds.microBatches[:0]
	list := r.inFlight.list
	oldest := r.rounds.oldest
	if oldest > 0 { // three reversals rotate the oldest pass to the front
		slices.Reverse(list[:oldest])
		slices.Reverse(list[oldest:])
		slices.Reverse(list)
	}
	r.rounds.oldest = 0
	stride := int32(r.turns())
	for _, s := range r.partials {
		if u := &r.spec.slots[s].unreported; u.passes > 0 {
			dst = append(dst, engine.Yield{
				Row: r.requests[s].row, Pass: u.from, Passes: u.passes, Stride: stride, Tokens: u.tokens, Drafts: r.drafts,
			})
			*u = unreported{}
		}
	}
	return dst
}
