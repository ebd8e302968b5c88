package radix

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// aisimulate plans as the SGLang core of AISimulate 0.13 does (docs/design/sglang.md 12). Every
// output token takes its KV slot at once, and full pages enter the tree in the pass that fills them. A partially
// prefilled request has the state running, but stays in the queue. The [planner] interface describes the methods.
type aisimulate struct {
	*Rank
	longestPrefix bool // schedule_policy is lpm
	deferred      bool // prefill_decode_interval held prefills back in the last plan
	stalls        int  // consecutive empty plans
	inBatch       inBatchPrefixes
	filled        []*request // scratch space for afterPasses
}

func newAISimulate(r *Rank, s *engine.Settings) *aisimulate {
	r.setPool(s.NumGPUBlocks, kvcache.RadixRules{
		Disabled: !s.EnablePrefixCaching, Trims: true, Extends: true, QuietSplit: true,
	})
	r.ratio = newRatio(s, math.Inf(1))
	r.chunkSize = r.pool.Down(r.chunkSize)
	return &aisimulate{Rank: r, longestPrefix: s.SGLang.SchedulePolicy == "lpm", inBatch: inBatchPrefixes{}}
}

// refuse rejects requests that exceed the pool. AISimulate would stop with an error.
func (p *aisimulate) refuse(e *engine.Request) string {
	tokens := int(e.InputTokens)
	if out := min(int(e.MaxTokens), p.contextLen-tokens); out > 1 { // a single output token takes no KV slot
		tokens += out
	}
	if int(e.InputTokens) < p.contextLen && tokens > p.pool.Size() {
		return p.needsPages(tokens)
	}
	return ""
}

func (p *aisimulate) setLengths(q *request) {
	q.maxNew = min(int(q.MaxTokens), p.contextLen-q.promptLen)
	q.outputLen = q.maxNew
	if q.promptLen >= p.contextLen {
		q.refusal = tooLong(q.promptLen, p.contextLen)
	}
}

func (p *aisimulate) enqueue(q *request) {
	if q.refusal != "" {
		p.reject(q, q.refusal)
	} else {
		p.waiting = append(p.waiting, q)
	}
}

func (p *aisimulate) defersAbort() bool      { return false }
func (p *aisimulate) wake()                  {}
func (p *aisimulate) decodeDemand(n int) int { return p.decodeGrowth(n) }

// prefilled announces the pages of a prefill for another pool. They enter the tree only when that pool releases them.
func (p *aisimulate) prefilled(q *request, tokens, pass int) {
	if q.Hold {
		p.cache.announce(q, q.claim.Shared(), tokens, pass)
	}
}

func (p *aisimulate) reserve(fx *engine.Effects) {
	p.reserveHead(0, fx)
}

func (p *aisimulate) cacheRequest(q *request, tokens, pass int) {
	if p.pool.Down(tokens) > q.claim.Shared() {
		p.cache.insert(q, tokens, pass)
	}
}

// plan builds a prefill batch if it can, and otherwise a decode batch. No waiting request is admitted while a hand-off
// waits for pages or for a slot.
func (p *aisimulate) plan(b *batch, fx *engine.Effects) (retry bool) {
	p.running = slices.DeleteFunc(p.running, hasStopped)
	p.admitPrebuilt(p.maxRunning-len(p.running), fx)
	p.deferred = p.intervalLeft > 0 // prefill_decode_interval
	if p.deferred {
		p.intervalLeft--
	}
	if len(p.waiting)+len(p.running)+len(p.rejections.Events) == 0 {
		return p.deferred
	}
	p.sort()
	if !p.deferred && len(p.handoff.prebuilt)+len(p.handoff.reserving) == 0 {
		p.prefill(b, fx)
	}
	if len(b.entries) > 0 {
		p.firstTokens(b, fx)
		return false
	}
	before := p.ratio.now
	retracted := p.decode(b, fx)
	onlyWaited := p.deferred && len(b.entries) == 0
	if !retracted && !onlyWaited { // the new-token ratio falls, so admission reserves less for outputs
		p.ratio.decay(1)
	}
	return len(b.entries) > 0 || p.deferred || retracted || p.retries(before, fx)
}

// maxRetries exceeds the number of steps from the initial to the lowest ratio.
const maxRetries = 1024

// retries reports whether to plan again after an empty plan; ratio is the new-token ratio before that plan. Each retry
// lowers the ratio, which may let a request in. Once the ratio stops falling, AISimulate gives up. Reprise instead
// retracts the partially prefilled requests, to free pages for the last running request or else the head of the queue.
func (p *aisimulate) retries(ratio float64, fx *engine.Effects) (changed bool) {
	if p.handoff.pending() && !p.grouped { // reserve as after any pass; in a group, the step may not be over yet
		p.reserve(fx)
		return true
	}
	p.stalls++
	if p.ratio.now != ratio && p.stalls < maxRetries {
		return true
	}
	first := p.stuckRequest()
	for _, q := range p.waiting {
		if first != nil && q != first && q.state == running {
			p.retract(q, fx)
			changed = true
		}
	}
	if changed && len(p.running) > 0 {
		p.intervalLeft = first.outputsLeft() // no prefill takes the pages back until that request has finished
	}
	return changed
}

// stepped resets the new-token ratio after a step in which prefills were held back and no rank computed.
func (p *aisimulate) stepped(_, computes bool) {
	if computes {
		p.stalls = 0
	} else if p.deferred {
		p.ratio.reset()
	}
}

// decode fills a decode batch and reports whether it had to retract requests.
func (p *aisimulate) decode(b *batch, fx *engine.Effects) (retracted bool) {
	p.running = slices.DeleteFunc(p.running, func(q *request) bool {
		if q.outputsLeft() == 0 { // a hand-off that asks for no token
			b.entries = append(b.entries, batchEntry{request: q})
		}
		return q.outputsLeft() == 0
	})
	need := p.burstRoom()
	for ; need > p.pool.Available() && len(p.running) > 1; need = p.burstRoom() {
		victim := slices.MinFunc(p.running, func(a, b *request) int { return a.outputsDone - b.outputsDone })
		p.retract(victim, fx)
		p.running = slices.DeleteFunc(p.running, hasStopped)
		p.enqueue(victim)
		p.ratio.estimate(p.running)
		retracted = true
	}
	if !p.pool.MakeRoom(need) {
		return retracted
	}
	for _, q := range p.running {
		p.allocateOutputs(q, p.sampler.addDecode(b, q, p.sampler.drafts, fx))
	}
	return retracted
}

// burstRoom returns the KV slots that the running requests need if all drafts are accepted.
func (p *aisimulate) burstRoom() (tokens int) {
	for _, q := range p.running {
		tokens += p.pool.Missing(&q.claim, q.kvLen+min(1+p.sampler.drafts, q.outputsLeft()))
	}
	return tokens
}

// allocateOutputs allocates KV slots for n new output tokens.
func (p *aisimulate) allocateOutputs(q *request, n int) {
	q.kvLen += n
	p.pool.Grow(&q.claim, q.kvLen)
	if q.outputsPlanned < q.outputLen {
		p.cacheRequest(q, q.kvLen, p.passes.scheduled)
	} else {
		p.cacheRequest(q, q.kvLen-1, p.passes.scheduled) // the last output token never enters the tree
	}
}

// stretchLimit allows no stretch while the queue is read in every pass. It also ends a stretch before a request fills a
// page whose insertion cannot be put off: one that another request may share, or that needs a block event.
func (p *aisimulate) stretchLimit(limit int) int {
	readsQueue := len(p.running) < p.maxRunning || p.sorts()
	if len(p.waiting) > 0 && readsQueue {
		return 0
	}
	for _, q := range p.running {
		next := q.claim.Shared() + p.pageSize                      // where the request's next page is full
		knownContent := !p.pool.Disabled && next <= q.Prompt.Len() // the trace identifies that page's tokens
		if knownContent && (p.cache.reportsEvents || !q.claim.Alone()) {
			limit = min(limit, next-q.kvLen-1)
		}
	}
	return limit
}

// afterPasses inserts the pages of a stretch, one request at a time, in the order in which the requests
// filled their last page.
func (p *aisimulate) afterPasses(n int) {
	p.intervalLeft = max(0, p.intervalLeft-n)
	p.stalls = 0
	// cached is the end of a request's full pages. Its last output token never enters the tree.
	cached := func(q *request) int { return p.pool.Down(min(q.kvLen, q.promptLen+q.outputLen-1)) }
	p.filled = p.filled[:0]
	for _, q := range p.running {
		if q.state == running && !p.pool.Disabled && cached(q) > q.claim.Shared() {
			p.filled = append(p.filled, q)
		}
	}
	// The more tokens a request has beyond its last full page, the earlier it filled that page.
	slices.SortStableFunc(p.filled, func(a, b *request) int { return b.kvLen - cached(b) - (a.kvLen - cached(a)) })
	for _, q := range p.filled {
		p.cache.insert(q, cached(q), p.passes.scheduled-1)
	}
}
