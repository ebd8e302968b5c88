package paged

import (
	"math"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// microBatch sums up the requests of one pass of a pipeline during steady rounds (rounds.go). Without drafts, a round
// gives each request exactly one token. So until some request takes or fills a block, a round need only advance these
// sums. The requests' own counts lag behind, and catchUpMicroBatch updates them later.
type microBatch struct {
	list             []outcome
	context, longest int64 // the sum and the maximum of the requests' context lengths
	mayLag           int32 // rounds in which no request takes or fills a block
	lag              int32 // rounds that the sums include, but the requests' counts do not
}

// sumMicroBatch returns the sums of the outcomes that have just been scheduled as the pass c.
func (b *batch) sumMicroBatch(list []outcome, c *latency.Pass) microBatch {
	m := b.kv
	rounds := int64(math.MaxInt32)
	for i := range list {
		q := b.requests[list[i].slot]
		// A request may lag until it runs out of KV slots, or has a further full block to cache.
		freeSlots := int64(q.reserved)*int64(m.blockSize) - int64(q.computed) - int64(m.lookahead)
		untilFull := m.registerStep - (q.numTokens() - q.registered)
		rounds = min(rounds, freeSlots, int64(untilFull-1))
	}
	return microBatch{list: list, context: c.DecodeContext, longest: c.DecodeLongest, mayLag: int32(rounds)}
}

// sumsMicroBatches reports whether rounds may advance by [microBatch]: in a pipeline without drafts, for a model with
// full attention only.
func (b *batch) sumsMicroBatches() bool {
	isPlainPipeline := b.stages > 1 && b.drafts == 0 && b.tokensOnCompletion
	return isPlainPipeline && b.pricedWindow == 0 && b.kv.onlyGrows()
}

// microBatchRound is [Rank.Round] for a rank that sums its micro-batches. It reports whether blocks were taken.
func (r *Rank) microBatchRound(c *latency.Pass, fx *engine.Effects) (took bool) {
	s := &r.rounds
	if s.oldest == 0 { // the ring of passes in flight has come round to its start
		s.turn = 0
	}
	if s.turn == len(s.microBatches) {
		s.microBatches = append(s.microBatches, microBatch{})
	}
	mb := &s.microBatches[s.turn]
	s.turn++
	// A round that may take, fill or report a block needs the requests themselves.
	if mb.lag >= mb.mayLag || len(r.kv.log.stored) > 0 {
		r.catchUpMicroBatch(mb)
		list := r.oldestPass()
		took = r.fullRound(list, c, fx)
		*mb = r.sumMicroBatch(list, c)
		return took
	}
	mb.advance(c)
	r.rotatePast(mb.list)
	r.done++
	r.kv.pool.At(r.pass)
	r.pass++
	return false
}

// advance gives the sums one round, and describes the pass that it schedules in c.
func (mb *microBatch) advance(c *latency.Pass) {
	n := int64(len(mb.list))
	mb.lag++
	mb.context += n
	mb.longest++
	c.DecodeSeqs = n
	c.DecodeNew = n
	c.Sampled = n
	c.DecodeContext = mb.context
	c.DecodeLongest = mb.longest
}

// catchUpMicroBatch gives the requests the rounds by which they lag.
func (b *batch) catchUpMicroBatch(mb *microBatch) {
	if mb.lag == 0 {
		return
	}
	for i := range mb.list {
		o := &mb.list[i]
		o.pass += int(mb.lag) * b.turns()
		q := b.requests[o.slot]
		q.outputs += mb.lag
		q.runBase = q.outputs
		q.computed += mb.lag
		q.lastToken = o.pass
		d := &b.spec.slots[o.slot]
		d.lastPass = o.pass
		d.unreported.passes += mb.lag
		d.unreported.tokens += mb.lag
	}
}
