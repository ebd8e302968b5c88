package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/kvcache"
)

// sglangPlanner is the [planner] that decides as SGLang's Scheduler.get_next_batch_to_run does. Its fields are what that
// scheduler remembers from one iteration of its event loop to the next, and the embedded [version] has the differences
// between releases. A prefilled request joins the decode batch (Rank.running) only at the start of the next plan, by
// way of lastBatch. The planner interface describes the methods that have no comment here.
type sglangPlanner struct {
	*Rank
	version
	settings engine.SGLang
	mixed    bool // decodes may join a prefill pass
	preempts bool // an urgent request may displace running ones
	minFree  int  // prefills wait for this many free slots

	chunked       *request   // chunked_req: partially prefilled, and in no list
	chunkUncached bool       // its latest chunk is not in the tree yet
	lastBatch     []*request // the requests of the previous plan, if it was a prefill
	batchIsFull   bool       // batch_is_full: no request is admitted until one leaves the decode batch
	prefillOnly   bool       // no request that has joined the decode batch wants output, so that batch does not run

	hasResult    bool // the current event-loop iteration has a result to process
	awaitsResult bool // the current iteration waits for the result before it plans
	lastPrefill  int  // latest pass in which a rank of the group prefills

	lastBatchTokens int // size of the latest prefill batch
	decodeAging     int // size of the prefill batch that became the decode batch; see version.decodesAge

	sorter    queueSorter
	admission admission
	micro     microBatches
}

func newSGLang(r *Rank, s *engine.Settings, v version) *sglangPlanner {
	g := s.SGLang
	r.setPool(s.NumGPUBlocks, kvcache.RadixRules{
		Disabled: !s.EnablePrefixCaching, Eviction: evictions[g.EvictionPolicy],
	})
	r.ratio = newRatio(s, 1)
	r.maxRunning = max(1, min(r.maxRunning, r.pool.Size()/2, optional.Or(g.MaxRunningCap, unlimited)/s.DPSize))
	addSecondPool(r, s)
	if !g.DisableOverlap {
		r.depth = 2
	}
	if s.Stages > 1 { // a pipeline has no overlap scheduler
		r.depth = s.Stages
	}
	if v.raisesMaxPrefill && chunks(s) { // since SGLang 1.0
		r.maxPrefill = max(r.maxPrefill, r.chunkSize)
	}
	minFree := min(optional.Or(g.MinFreeSlotsDelay, 0), r.maxRunning)
	if minFree == r.maxRunning && v.neverDrains { // SGLang 1.0 ignores a delay until all slots are free
		minFree = 0
	}
	r.missingPriority = missingPriority(&g)
	p := &sglangPlanner{
		Rank: r, version: v, settings: g,
		mixed: g.MixedChunk && chunks(s), preempts: g.Priorities && !g.DisablePreemption,
		minFree: minFree, lastPrefill: -1, micro: microBatches{stages: s.Stages},
	}
	p.sorter = queueSorter{
		policy: policies[g.SchedulePolicy], settings: &p.settings, version: &p.version,
		pool: r.pool, inBatch: inBatchPrefixes{},
	}
	return p
}

// plan builds a prefill batch if it can, and otherwise a decode batch.
func (p *sglangPlanner) plan(b *batch, fx *engine.Effects) (retry bool) {
	waited := p.awaitsResult
	p.hasResult = p.passes.inFlight() > 0 || waited // under overlap, a result is processed after the next plan
	p.awaitsResult = p.awaitsPrefill()
	if p.awaitsResult {
		return false
	}
	p.mergeLastBatch()
	for _, q := range p.admitPrebuilt(p.maxRunning-p.requests.count[running], fx) { // prompts from a prefill pool
		q.kvLen-- // its first pass computes the last token of the prompt again
		p.prefillOnly = false
	}
	before := p.requests.count[running]
	deferred := p.countDown(1, len(p.running)) // prefill_decode_interval
	if !deferred && p.mayPrefill() {
		p.prefill(b, fx)
	}
	if len(b.entries) == 0 && len(p.running) > 0 && !p.prefillOnly {
		p.decode(b, fx)
		p.running = p.micro.putBack(p.running) // in a pipeline, decode has taken only one stage's share
	}
	freedMemory := p.requests.count[running] < before // by a retraction or a rejection
	return waited || deferred || freedMemory
}

// empty reports whether the rank has nothing to plan: it has no requests, except ones that wait for a KV transfer. Most
// ranks of a large group are empty in most steps.
func (p *sglangPlanner) empty() bool {
	inHandoff := p.requests.count[reserved] + p.requests.count[held]
	listed := len(p.requests.all) - inHandoff + len(p.running) + len(p.lastBatch) + len(p.rejections.Events)
	return listed == 0 && !p.awaitsResult && !p.awaitsPrefill()
}

// rest is [Rank.Schedule] for an empty rank of a group.
func (p *sglangPlanner) rest() engine.Decision {
	p.inStep = true
	p.hasResult = p.passes.inFlight() > 0
	p.chunkUncached = false
	if p.countDown(1, 0) {
		return engine.Changed
	}
	p.batchIsFull = false
	return engine.Idle
}

// awaitsPrefill reports whether disable_overlap_after_prefill holds the next plan back.
func (p *sglangPlanner) awaitsPrefill() bool {
	return p.settings.SyncAfterPrefill && p.lastPrefill >= p.passes.done
}

// mergeLastBatch brings the decode batch up to date: finished prefills join, ended requests leave.
func (p *sglangPlanner) mergeLastBatch() {
	switch q := p.chunked; {
	case q == nil:
	case q.cancelled:
		p.remove(q)
		p.chunked = nil
	case p.chunkUncached: // the previous chunk enters the tree before the next is planned
		p.cacheTokens(q, q.kvLen, q.lastPass, false)
	}
	p.chunkUncached = false
	generates := slices.ContainsFunc(p.lastBatch, func(q *request) bool { return q.maxNew > 0 })
	for _, q := range p.lastBatch {
		if hasStopped(q) || q == p.chunked { // it does not join, so a slot may be free
			p.batchIsFull = false
			continue
		}
		if len(p.running) == 0 { // the prefill batch becomes the decode batch
			p.batchIsFull = false
			p.decodeAging = p.lastBatchTokens
			p.prefillOnly = true
		}
		p.prefillOnly = p.prefillOnly && !generates
		p.running = append(p.running, q)
	}
	p.lastBatch = p.lastBatch[:0]
	p.filterBatch(hasStopped)
}

// filterBatch removes the matching requests from the decode batch and reports whether there were any.
func (p *sglangPlanner) filterBatch(leaves func(*request) bool) bool {
	before := len(p.running)
	p.running = slices.DeleteFunc(p.running, leaves)
	if len(p.running) == before {
		return false
	}
	p.batchIsFull = false
	return true
}

// countDown advances prefill_decode_interval by n passes, and reports whether the first of them defers prefills
// (Scheduler._should_defer_prefill). decoding is the size of the decode batch.
func (p *sglangPlanner) countDown(n, decoding int) bool {
	nothingDecodes := decoding == 0 || p.prefillOnly
	endsEarly := nothingDecodes && p.idleEndsInterval && !p.grouped // in SGLang 1.0, the interval ends with the decodes
	if endsEarly || decoding < p.settings.IntervalMinBatch {
		p.intervalLeft = 0
	}
	deferred := p.intervalLeft > 0
	p.intervalLeft = max(0, p.intervalLeft-n)
	return deferred
}

// mayPrefill reports whether it is worth sorting the queue and building a prefill batch (the early
// returns of Scheduler._get_new_batch_prefill_raw).
func (p *sglangPlanner) mayPrefill() bool {
	// With priority preemption, with sliding windows, or with nothing running, SGLang tries admission in every pass.
	if p.preempts || p.sliding.enabled() || len(p.running) == 0 {
		p.batchIsFull = false
	}
	if p.chunked != nil {
		return true
	}
	if p.admissionClosed() {
		return false
	}
	p.batchIsFull = len(p.running) >= p.maxRunning && !p.preempts
	return !p.batchIsFull
}

// admissionClosed reports whether admission is blocked until the decode batch changes.
func (p *sglangPlanner) admissionClosed() bool {
	return p.batchIsFull || len(p.waiting) == 0 || p.awaitsFreeSlots()
}

// awaitsFreeSlots reports whether min_free_slots_delay holds prefills back.
func (p *sglangPlanner) awaitsFreeSlots() bool {
	n := len(p.running)
	return p.minFree > 1 && n > 0 && p.maxRunning-n < p.minFree
}

func (p *sglangPlanner) stepped(prefills, computes bool) {
	if prefills {
		p.lastPrefill = p.passes.scheduled - 1
	}
	if !computes && len(p.requests.all) == 0 && !p.hasResult { // the engine is idle
		p.ratio.reset()
	}
}

func (p *sglangPlanner) defersAbort() bool { return true }

func (p *sglangPlanner) wake() {
	p.batchIsFull = false
	p.sorter.sorted = false
}

func (p *sglangPlanner) cacheRequest(q *request, tokens, pass int) {
	final := q.state != reserved // a prompt that has just been received goes on to decode
	p.cacheTokens(q, tokens, pass, final)
}

func (p *sglangPlanner) prefilled(q *request, tokens, pass int) {
	p.cacheTokens(q, tokens, pass, false)
}

func (p *sglangPlanner) stretchLimit(limit int) int {
	prefillUnderWay := len(p.lastBatch) > 0 || p.awaitsPrefill()
	mayAdmit := !p.admissionClosed() || p.preempts && p.batchIsFull // priority preemption is tried in every pass
	switch {
	case p.micro.stages > 1 || prefillUnderWay || mayAdmit:
		return 0
	case p.sliding.enabled():
		return p.slidingStretchLimit(limit)
	}
	return limit
}

// decodeDemand includes a whole page per request for the last pass, since SGLang frees that much, needed or not.
func (p *sglangPlanner) decodeDemand(n int) int {
	return p.decodeGrowth(n-1) + p.pageSize*len(p.running)
}

func (p *sglangPlanner) afterPasses(n int) {
	if p.requests.count[running] == 0 {
		p.mergeLastBatch()
	} else if p.decodesAge { // SGLang 0.5: decode passes count as waiting time for the queue's policy
		p.sorter.clock += n * p.decodeAging
	}
	p.awaitsResult = false
	p.countDown(n, len(p.running))
}

// reserve gives incoming prompts their pages, as long as num_reserved_decode_tokens stay free for each request. It
// waits until the queue is empty, so that retracted requests go first (SGLang 1.0 DecodePreallocQueue).
func (p *sglangPlanner) reserve(fx *engine.Effects) {
	if len(p.waiting) > 0 || p.chunked != nil {
		return
	}
	for p.handoff.pending() {
		headroom := 0
		if others := len(p.requests.all) - p.requests.count[reserving]; others > 0 {
			headroom = (others + 1) * p.settings.ReservedDecode
		}
		p.reserveHead(headroom, fx)
	}
}
