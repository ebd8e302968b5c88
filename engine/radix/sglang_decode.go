package radix

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// decode fills a decode batch (Scheduler.update_running_batch). If its pages do not fit, it waits for requests that are
// about to end, or else retracts some.
func (p *sglangPlanner) decode(b *batch, fx *engine.Effects) {
	finishing := p.filterBatch(p.finishes)
	p.running = p.micro.take(p.running, p.passes.done) // in a pipeline, only one stage's share decodes
	switch {
	case len(p.running) == 0:
	case p.decodesFit():
		p.ratio.decay(1) // each pass that fits lowers the share of outputs that admission reserves
	case finishing: // the next result frees their pages
		return
	default:
		p.retractUntilFit(fx)
	}
	if len(p.running) == 0 {
		return
	}
	p.addDecodes(b, p.sampler.drafts, fx)
	if p.decodesAge { // SGLang 0.5: the pass counts as waiting time for the queue's policy
		p.sorter.clock += p.decodeAging
	}
}

// finishes reports whether the token in flight is the last one that q may generate.
func (p *sglangPlanner) finishes(q *request) bool {
	return q.outputsLeft() <= 1 && q.lastPass >= p.passes.done
}

// allocTarget returns how many tokens of q need a KV slot in the next decode pass (decode_alloc_targets). Under
// speculation that is its sequence without the newest token, plus room for two verifications.
func (p *sglangPlanner) allocTarget(q *request) int {
	if p.sampler.drafts == 0 {
		return q.kvLen + 1
	}
	return min(max(q.promptLen, q.seqLen()-1)+p.sampler.lookahead(), p.pool.Size())
}

// decodesFit evicts until the decode batch has its pages (ScheduleBatch.check_decode_mem).
func (p *sglangPlanner) decodesFit() bool {
	need := 0
	for _, q := range p.running {
		need += p.pool.Missing(&q.claim, p.allocTarget(q))
	}
	return p.pool.MakeRoom(need)
}

// addDecodes allocates for the decode batch and adds it to b (ScheduleBatch.prepare_for_decode).
func (p *sglangPlanner) addDecodes(b *batch, drafts int, fx *engine.Effects) {
	if p.sliding.enabled() {
		p.sliding.retireDecoding(p.running) // free the window pages that have slid out of reach
	}
	p.pool.MakeRoom(p.pageSize * len(p.running)) // SGLang frees a page per request, needed or not
	for _, q := range p.running {
		p.pool.Grow(&q.claim, p.allocTarget(q))
		q.kvLen += max(1, p.sampler.addDecode(b, q, drafts, fx))
	}
	b.cost.DecodeContext += int64(drafts * len(p.running))
	b.cost.DecodeLongest += int64(drafts)
}

// mixWithRunning lets the decode batch run in a prefill pass, if it fits without a retraction
// (ScheduleBatch.mix_with_running).
func (p *sglangPlanner) mixWithRunning(b *batch, fx *engine.Effects) {
	p.filterBatch(p.finishes)
	p.running = p.micro.take(p.running, p.passes.done)
	if len(p.running) == 0 || !p.decodesFit() {
		return
	}
	p.addDecodes(b, 0, fx)
	for _, q := range p.running {
		q.matchedLen = q.seqLen()
	}
	p.running = p.running[:0] // they return through lastBatch, with the prefills
}

// retractUntilFit preempts requests until the rest of the decode batch has its pages
// (ScheduleBatch.retract_decode).
//
// The batch is sorted by progress, and keeps that order afterwards. Victims are taken from its end: the fewest outputs
// first, and among equals the longest prompt. Each goes to the back of the queue. The new-token ratio is then estimated
// from the survivors, so that admission does not overfill the pool again at once.
//
// SGLang aborts a last request that does not fit. Here that request is retracted instead if loads, hand-offs or other
// micro-batches hold pages, since those will be freed.
func (p *sglangPlanner) retractUntilFit(fx *engine.Effects) {
	slices.SortStableFunc(p.running, func(a, b *request) int {
		return cmp.Or(b.outputsDone-a.outputsDone, a.promptLen-b.promptLen)
	})
	if p.settings.RetractionPolicy == "priority" {
		slices.SortStableFunc(p.running, func(a, b *request) int { return p.sorter.priority(a) - p.sorter.priority(b) })
	}
	for fits := false; !fits; fits = p.decodesFit() {
		rest := len(p.running) - 1
		q := p.running[rest]
		p.running = p.running[:rest]
		p.retractAndMakeRoom(q, rest, fx)
		others := p.micro.stages > 1 && p.requests.count[running] > 0 // in other micro-batches
		alone := rest == 0 && !others && !slices.ContainsFunc(p.requests.all, holdsPagesWithoutRunning)
		if alone {
			p.reject(q, p.outgrownReason())
			break
		}
		p.enqueue(q)
	}
	p.ratio.estimate(p.running)
	p.batchIsFull = false
}

func holdsPagesWithoutRunning(q *request) bool { return q.state != running && q.claim.Held() > 0 }

// retractAndMakeRoom retracts q and frees retractSteps tokens for each remaining request.
func (p *sglangPlanner) retractAndMakeRoom(q *request, rest int, fx *engine.Effects) {
	p.retract(q, fx)
	p.pool.MakeRoom(retractSteps * rest)
}

// outgrownReason returns why a request that runs alone cannot go on.
func (p *sglangPlanner) outgrownReason() string {
	if size, _ := p.capacity(); size < p.pool.Size() { // the pool of sliding windows is the smaller one
		return p.sliding.shortage(size + 1)
	}
	return p.needsPages(p.pool.Size() + 1)
}
