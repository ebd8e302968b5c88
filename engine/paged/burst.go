package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// Speculation as AISimulate 0.13 models it (emit_speculative_ready_tokens): drafts use no budget,
// and a pass's tokens are drawn when it is scheduled. The tokens that a request gets in one pass are its burst.

// reserveBursts allocates blocks for the longest possible burst of every request that gets output in this pass. If the
// blocks do not fit, it preempts, even a request that has just been admitted.
func (r *Rank) reserveBursts(st *step, fx *engine.Effects) {
	r.walks++ // count as a walk over the running requests, so that preempt takes back a victim's chunk
	for i := range st.chunks {
		k := &st.chunks[i]
		q := r.requests[k.slot]
		q.servedInWalk = r.walks
		switch {
		case q.computed < q.numTokens(): // its prefill goes on, so it verifies nothing
		case q.maxOutputs == 0: // finish it first to free its blocks
			r.removeFinished(k.slot, r.pass)
		case !q.holdsKV: // a prefill for another pool verifies no drafts
			k.drafts = r.drafts
		}
	}
	for st.spare = r.batch.burstBlocks(st); st.spare > r.kv.available(); st.spare = r.batch.burstBlocks(st) {
		v := r.pickVictim()
		if i := slices.IndexFunc(st.chunks, func(k chunk) bool { return k.slot == v }); i >= 0 {
			st.wasted = append(st.wasted, st.chunks[i]) // the pass still pays for the victim's prefill
		}
		r.preempt(v, st, fx)
	}
	r.kv.pool.Grow(st.spare)
}

// burstBlocks returns how many more blocks the pass needs if all drafts are accepted.
func (b *batch) burstBlocks(st *step) (n int32) {
	for _, k := range st.chunks {
		if q := b.requests[k.slot]; q.yields() {
			n += b.kv.blocksToAllocate(q, q.computed, min(1+k.drafts, q.maxOutputs-q.outputs))
		}
	}
	return n
}

// burst gives a request its tokens of pass p. The blocks that they fill are taken out of step.spare, whose remainder is
// freed after the pass is scheduled.
func (b *batch) burst(k *chunk, p int) {
	o := outcome{pass: p, slot: k.slot, drafts: k.drafts}
	b.step.spare -= b.draw(&o)
	b.addPartial(k.slot)
	b.inFlight.list = append(b.inFlight.list, o)
}

// draw draws a request's burst into its outcome, and returns how many more blocks the request then holds. The request
// keeps a KV slot for the newest token, which the next pass computes.
func (b *batch) draw(o *outcome) (blocks int32) {
	q := b.requests[o.slot]
	had := b.kv.held(q, q.computed)
	b.spec.emit(q, o)
	q.computed = q.numTokens() - 1
	q.reserved = b.kv.held(q, q.numTokens())
	q.lastToken = o.pass
	q.pastPrefill = true
	b.kv.register(q, q.computed, o.pass)
	return q.reserved - had
}
