package radix

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// Steady rounds are the fast path for decoding under speculation or in a pipeline (docs/design/schedulers.md 10).
// A round completes the oldest batch and schedules it again, without the planner. The tokens add up in
// request.unreported until EndRounds. Only SGLang's own rules have rounds.

var _ engine.Repeater = (*Rank)(nil)

// SteadyRounds implements [engine.Repeater]. It counts the rounds in which no request can be admitted, end or lack a
// page, even if all drafts are accepted.
func (r *Rank) SteadyRounds(work []latency.Pass) int {
	p, isSGLang := r.planner.(*sglangPlanner)
	if !isSGLang {
		return 0
	}
	usesStretches := r.sampler.drafts == 0 && p.micro.stages <= 1 && len(r.running) > 0 // plain decoding has a faster path
	if usesStretches || !p.batchIsStable() {
		return 0
	}
	if len(r.running) == 0 { // only a rank with nothing at all to do can rest
		if len(r.passes.batches)+len(r.waiting) > 0 || p.batchIsFull {
			return 0
		}
		return engine.Resting
	}
	reopens := p.batchIsFull && (p.preempts || p.sliding.enabled()) // these retry admission in every pass
	if p.prefillOnly || !p.admissionClosed() || reopens {
		return 0
	}
	_, room := r.capacity()
	each := 1 + r.sampler.drafts
	margin := 2 * r.pageSize // tokens per request: a page of rounding, and the spare page that each pass frees
	n := min(p.steadyTokens(), room/len(r.running)-margin) / each
	if n <= 0 {
		return 0
	}
	seqs := int64(len(r.passes.batches[0].entries))
	work[0] = latency.Pass{
		DecodeSeqs: seqs, DecodeNew: seqs * int64(each), Sampled: seqs,
		PoolTokens: int64(r.pool.Size()), Window: r.pricedWindow,
	}
	return n * p.stride() // n counts the passes of one request
}

// stride returns after how many passes a request is scheduled again.
func (p *sglangPlanner) stride() int {
	if p.micro.stages > 1 {
		return len(p.passes.batches)
	}
	return 1
}

// batchIsStable reports whether no request is about to join the decode batch, and nothing waits to be reported.
func (p *sglangPlanner) batchIsStable() bool {
	needsMerge := len(p.lastBatch) > 0 || len(p.running) != p.requests.count[running] // a prefill has yet to join
	joins := needsMerge || p.handoff.joins(p.maxRunning-len(p.running))
	reports := len(p.rejections.Events)+len(p.cache.stored) > 0 || p.handoff.pending()
	// A pipeline also counts the prefill interval down in the steps that schedule nothing.
	countsDown := p.micro.stages > 1 && p.intervalLeft > 0
	waits := p.awaitsResult || p.awaitsPrefill() || countsDown
	return !joins && !reports && !waits
}

// steadyTokens returns how many tokens every request can get before one of them may end. It returns 0 unless each pass
// in flight decodes the whole running list or, in a pipeline, the passes divide that list among them in its order.
func (p *sglangPlanner) steadyTokens() (tokens int) {
	stages := max(1, p.micro.stages)
	each := int32(1 + p.sampler.drafts)
	batchPerPass := len(p.passes.batches) == p.passes.inFlight()
	atDepth := stages > 1 || len(p.passes.batches) == p.depth
	if !batchPerPass || !atDepth {
		return 0
	}
	share := (len(p.running) + stages - 1) / stages
	rest := p.running // the requests that the remaining batches must have, in this order
	tokens = unlimited
	for _, b := range p.passes.batches {
		if stages == 1 {
			rest = p.running
		}
		n := len(b.entries)
		withinShare := n > 0 && n <= min(share, len(rest))
		isShare := withinShare && (stages > 1 || n == share) // without a pipeline, a pass has the whole batch
		if b.prefills > 0 || !isShare {
			return 0
		}
		for i := range b.entries {
			entry := &b.entries[i]
			q := rest[i]
			// Stop before the last token of maxNew, at which [sglangPlanner.finishes] takes the request out of the batch.
			tokens = min(tokens, min(q.outputLen, q.maxNew-1)-q.outputsPlanned)
			repeats := entry.request == q && entry.tokens == each && q.validIn(b)
			mayHaveEvent := q.cancelled || q.outputsDone == 0 || tokens < int(each)
			if !repeats || mayHaveEvent {
				return 0
			}
		}
		rest = rest[n:]
	}
	if len(rest) > 0 {
		return 0
	}
	return tokens
}

// Round implements [engine.Repeater].
func (r *Rank) Round(work []latency.Pass, fx *engine.Effects) (continued int, looks bool) {
	p := r.planner.(*sglangPlanner)
	b := r.passes.rotate()
	need := p.completeRound(b)
	p.makeRoomAgain(b, need)
	p.decodeAgain(b, need > 0, &work[0], fx)
	r.passes.scheduled++
	return b.continued, len(r.cache.evicted) > 0
}

// completeRound is [Rank.Complete] for the oldest batch, whose tokens it notes for EndRounds. It returns the
// KV slots that the same requests need for their next pass.
func (p *sglangPlanner) completeRound(b *batch) (need int) {
	tracks := p.recurrent.buffered()
	for i := range b.entries {
		entry := &b.entries[i]
		q := entry.request
		q.outputsDone += int(entry.outputs)
		if tracks {
			p.recurrent.trackDecodes(q, int(entry.outputs))
		}
		if q.unreported.passes == 0 {
			q.unreported.from = p.passes.done
		}
		q.unreported.passes++
		q.unreported.tokens += entry.outputs
		if target := p.allocTarget(q); target > q.claim.Held() {
			need += p.pool.Missing(&q.claim, target)
		}
	}
	p.passes.done++
	return need
}

// makeRoomAgain evicts pages and frees old sliding windows, as [sglangPlanner.decodesFit] and [sglangPlanner.addDecodes] do in a
// planned pass: first for the need, then for a spare page per request.
func (p *sglangPlanner) makeRoomAgain(b *batch, need int) {
	spare := p.pageSize * len(b.entries)
	if !p.sliding.enabled() && p.pool.Free() >= max(need, spare) {
		return
	}
	p.pool.MakeRoom(need)
	if p.sliding.enabled() {
		for i := range b.entries {
			p.sliding.retire(b.entries[i].request, b.entries[i].seqLen()-1, retireInterval)
		}
	}
	p.pool.MakeRoom(spare)
}

// decodeAgain makes b the next pass, and describes it in c. grows is set if a request needs pages.
func (p *sglangPlanner) decodeAgain(b *batch, grows bool, c *latency.Pass, fx *engine.Effects) {
	b.from = p.passes.scheduled
	b.to = p.passes.scheduled + 1
	b.continued = 0
	c.DecodeSeqs = 0
	c.DecodeNew = 0
	c.DecodeContext = 0
	c.DecodeLongest = 0
	c.WindowDecodes = 0
	c.WindowOpen = 0
	for i := range b.entries {
		entry := &b.entries[i]
		q := entry.request
		if grows {
			p.pool.Grow(&q.claim, p.allocTarget(q))
		}
		length := q.promptLen + q.outputsPlanned
		c.AddDecode(int64(length))
		entry.before = int32(length - 1)
		switch {
		case p.sampler.drafts > 0:
			entry.outputs = p.sampler.acceptance.Tokens(&q.Request, int32(q.outputsPlanned), int32(p.sampler.drafts))
			entry.accepted = entry.outputs - 1
		case q.unreported.passes == 1 || len(p.passes.batches) == 1: // its first round, or it decodes in every pass
			b.extendRun(q, fx)
		default: // in a pipeline each token is a run of its own, and EndRounds reports the previous one
			q.runFrom = b.from
			q.runTo = b.to
		}
		q.outputsPlanned += int(entry.outputs)
		q.kvLen += int(entry.outputs)
		q.lastPass = p.passes.scheduled
	}
	drafts := int64(p.sampler.drafts)
	// AddDecode has counted one token for each request. The drafts come on top.
	c.Sampled = c.DecodeSeqs
	c.DecodeNew += drafts * c.DecodeSeqs
	c.DecodeContext += drafts * c.DecodeSeqs
	c.DecodeLongest += drafts
}

// EndRounds implements [engine.Repeater].
func (r *Rank) EndRounds(n int, dst []engine.Yield) []engine.Yield {
	p := r.planner.(*sglangPlanner)
	if len(r.running) == 0 {
		r.passes.scheduled += n
		r.passes.done += n
		p.countDown(n, 0)
		return dst
	}
	p.afterPasses(n)
	r.ratio.decay(n)
	if p.micro.stages > 1 { // the micro-batches have taken turns, so restore the running list from their order
		r.running = r.running[:0]
		for _, b := range r.passes.batches {
			for i := range b.entries {
				r.running = append(r.running, b.entries[i].request)
			}
		}
	}
	stride := int32(p.stride())
	yields := r.sampler.drafts > 0 || stride > 1 // otherwise the open runs hold the tokens
	for _, q := range r.running {
		u := q.unreported
		if r.sampler.drafts == 0 { // decodeAgain has dealt with the first round's token, as part of a run
			u = unreported{from: u.from + int(stride), passes: u.passes - 1, tokens: u.tokens - 1}
		}
		if yields && u.passes > 0 {
			dst = append(dst, engine.Yield{
				Row: q.Row, Pass: u.from, Passes: u.passes, Stride: stride, Tokens: u.tokens, Drafts: int32(r.sampler.drafts),
			})
		}
		q.unreported = unreported{}
	}
	return dst
}
