package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/internal/lora"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
)

// sglangPlanner is the [planner] that decides as SGLang's Scheduler.get_next_batch_to_run does. Its fields are what
// that scheduler remembers from one iteration of its event loop to the next, and the embedded [versionRules] has the
// differences between releases. A prefilled request joins the decode batch (Rank.running) only at the start of the next
// plan, by way of lastBatch. The planner interface describes the methods that have no comment here.
type sglangPlanner struct {
	*Rank
	versionRules
	settings           engine.SGLang
	mixedChunk         bool // decodes may join a prefill pass
	priorityPreemption bool // an urgent request may displace running ones
	minFreeSlots       int  // prefills wait for this many free slots

	chunkedReq    *request   // chunked_req: partially prefilled, and in no list
	chunkUncached bool       // its latest chunk is not in the tree yet
	lastBatch     []*request // the requests of the previous plan, if it was a prefill
	batchIsFull   bool       // batch_is_full: no request is admitted until one leaves the decode batch
	prefillOnly   bool       // no request that has joined the decode batch wants output, so that batch does not run
	slotDelay     int        // passes for which a queue that fits the free slots has waited for more of them

	hasResult       bool // the current event-loop iteration has a result to process
	awaitsResult    bool // the current iteration waits for the result before it plans
	lastPrefillPass int  // latest pass in which a rank of the group prefills

	lastBatchTokens   int // size of the latest prefill batch
	decodeAgingTokens int // size of the prefill batch that became the decode batch; see versionRules.decodesAgeQueue

	sorter       queueSorter
	adder        prefillAdder
	microBatches microBatches
	skipped      skippedPrefix
}

func newSGLangPlanner(r *Rank, s *engine.Settings, version versionRules) *sglangPlanner {
	sglang := s.SGLang
	sglang.RefreshWaiting = sglang.RefreshWaiting || version.alwaysRefreshes
	r.setPool(s.NumGPUBlocks, kvcache.RadixRules{
		Disabled:      !s.EnablePrefixCaching,
		Eviction:      evictionByName[sglang.EvictionPolicy],
		ProtectedHits: sglang.SLRUProtectedThreshold,
		TailTokens:    sglang.TLRUThreshold - sglang.TLRUNextPromptEstimate,
		StatesPerPath: version.statesPerPath,
	})
	r.newTokenRatio = newRatio(s, 1)
	r.maxRunning = max(1, min(r.maxRunning, r.pool.Size()/2, optional.Or(sglang.MaxRunningCap, unlimited)/s.DPSize))
	addSecondPool(r, s)
	r.recurrentStates.cachesEachChunk = version.cachesEachChunk
	r.recurrentStates.cachesPromptEnd = version.cachesPromptEnd
	r.adapterSlots = lora.NewSlots(lora.Rules{
		NumSlots:      s.MaxLoRAs,
		BaseTakesSlot: true,
		ReplacesHeld:  s.Stages <= 1, // pp_loras in LoRAManager.fetch_new_loras
	})

	if !sglang.DisableOverlap {
		r.depth = 2
	}
	if s.Stages > 1 { // a pipeline has no overlap scheduler
		r.depth = s.Stages
	}

	if version.raisesMaxPrefill && chunksPrefill(s) { // since SGLang 1.0
		r.maxPrefillTokens = max(r.maxPrefillTokens, r.chunkSize)
	}

	minFree := min(optional.Or(sglang.MinFreeSlotsDelay, 0), r.maxRunning)
	// SGLang 1.0 ignores a min_free_slots_delay that would wait for all slots to be free.
	if minFree == r.maxRunning && version.ignoresFullDelay {
		minFree = 0
	}

	r.missingPriority = missingPriority(&sglang)
	p := &sglangPlanner{
		Rank:               r,
		versionRules:       version,
		settings:           sglang,
		mixedChunk:         sglang.MixedChunk && chunksPrefill(s),
		priorityPreemption: sglang.Priorities && !sglang.DisablePreemption,
		minFreeSlots:       minFree,
		lastPrefillPass:    -1,
		microBatches:       microBatches{numStages: s.Stages},
	}
	p.sorter = queueSorter{
		policy: policyByName[sglang.SchedulePolicy], settings: &p.settings, version: &p.versionRules,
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
	if p.adapterSlots.Enabled() {
		p.countHeldSlots()
	}

	// Prompts from a prefill pool go straight into the decode batch.
	for _, req := range p.admitPrebuilt(p.maxRunning-p.requests.countByState[stateRunning], fx) {
		req.kvLen-- // its first pass computes the last token of the prompt again
		p.prefillOnly = false
	}

	runningBefore := p.requests.countByState[stateRunning]
	deferred := p.countDownInterval(1, len(p.running)) // prefill_decode_interval
	if !deferred && p.mayPrefill() {
		p.planPrefill(b, fx)
	}
	if len(b.entries) == 0 && len(p.running) > 0 && !p.prefillOnly {
		p.planDecode(b, fx)
		p.running = p.microBatches.putBack(p.running) // in a pipeline, planDecode has taken only one stage's micro-batch
	}

	freedMemory := p.requests.countByState[stateRunning] < runningBefore // by a retraction or a rejection
	return waited || deferred || freedMemory
}

// isEmpty reports whether the rank has nothing to plan: it has no requests, except ones that wait for a KV transfer.
// Most ranks of a large group are empty in most steps.
func (p *sglangPlanner) isEmpty() bool {
	inHandoff := p.requests.countByState[stateReserved] + p.requests.countByState[stateHeld]
	numListed := len(p.requests.live) - inHandoff + len(p.running) + len(p.lastBatch) + len(p.rejections.Events)
	return numListed == 0 && !p.awaitsResult && !p.awaitsPrefill()
}

// scheduleEmpty is [Rank.Schedule] for an empty rank of a group.
func (p *sglangPlanner) scheduleEmpty() engine.Decision {
	p.inStep = true
	p.hasResult = p.passes.inFlight() > 0
	p.chunkUncached = false
	if p.countDownInterval(1, 0) {
		return engine.Changed
	}
	p.batchIsFull = false
	return engine.Idle
}

// awaitsPrefill reports whether disable_overlap_after_prefill holds the next plan back.
func (p *sglangPlanner) awaitsPrefill() bool {
	return p.settings.SyncAfterPrefill && p.lastPrefillPass >= p.passes.numDone
}

// mergeLastBatch brings the decode batch up to date: finished prefills join, ended requests leave.
func (p *sglangPlanner) mergeLastBatch() {
	switch req := p.chunkedReq; {
	case req == nil:
	case req.cancelled:
		p.removeRequest(req)
		p.chunkedReq = nil
	case p.chunkUncached: // the previous chunk enters the tree before the next is planned
		p.cacheTokens(req, req.kvLen, req.lastPass, false)
	}
	p.chunkUncached = false

	wantsOutput := slices.ContainsFunc(p.lastBatch, func(req *request) bool { return req.maxNewTokens > 0 })
	for _, req := range p.lastBatch {
		if hasStopped(req) || req == p.chunkedReq { // it does not join, so a slot may be free
			p.batchIsFull = false
			continue
		}

		if len(p.running) == 0 { // the prefill batch becomes the decode batch
			p.batchIsFull = false
			p.decodeAgingTokens = p.lastBatchTokens
			p.prefillOnly = true
		}
		p.prefillOnly = p.prefillOnly && !wantsOutput
		p.running = append(p.running, req)
	}

	p.lastBatch = p.lastBatch[:0]
	if p.requests.takeAnyStopped() {
		p.filterBatch(hasStopped)
	}
}

// filterBatch removes the matching requests from the decode batch and returns true if there were any.
func (p *sglangPlanner) filterBatch(leaves func(*request) bool) bool {
	before := len(p.running)
	p.running = slices.DeleteFunc(p.running, leaves)
	if len(p.running) == before {
		return false
	}
	p.batchIsFull = false
	return true
}

// countDownInterval advances prefill_decode_interval by n passes, and returns true if the first of these passes defers
// prefills (Scheduler._should_defer_prefill). numDecoding is the size of the decode batch.
func (p *sglangPlanner) countDownInterval(n, numDecoding int) bool {
	nothingDecodes := numDecoding == 0 || p.prefillOnly
	endsEarly := nothingDecodes && p.idleEndsInterval && !p.inGroup // in SGLang 1.0, the interval ends with the decodes
	if endsEarly || numDecoding < p.settings.IntervalMinBatch {
		p.intervalLeft = 0
	}

	deferred := p.intervalLeft > 0
	p.intervalLeft = max(0, p.intervalLeft-n)
	return deferred
}

// mayPrefill updates batchIsFull, and returns true if it is worth sorting the queue and building a prefill batch (the
// early returns of Scheduler._get_new_batch_prefill_raw).
func (p *sglangPlanner) mayPrefill() bool {
	// With priority preemption, with sliding windows, or with nothing running, SGLang tries admission in every pass.
	if p.priorityPreemption || p.slidingWindows.enabled() || len(p.running) == 0 {
		p.batchIsFull = false
	}

	if p.chunkedReq != nil {
		return true
	}
	if p.batchIsFull || len(p.waiting) == 0 || p.countSlotDelay() {
		return false
	}

	p.batchIsFull = len(p.running) >= p.maxRunning && !p.priorityPreemption
	return !p.batchIsFull
}

// admissionClosed reports whether admission is blocked until the decode batch changes.
func (p *sglangPlanner) admissionClosed() bool {
	return p.batchIsFull || len(p.waiting) == 0 || p.awaitsFreeSlots()
}

// maxSlotDelay is the most passes for which min_free_slots_delay holds back a queue that fits the free slots.
const maxSlotDelay = 8

// countSlotDelay advances min_free_slots_delay by a pass, and returns true if it holds prefills back in that pass.
func (p *sglangPlanner) countSlotDelay() bool {
	awaitsSlots := p.awaitsFreeSlots()
	if !awaitsSlots && p.lacksFreeSlots() && p.slotDelay < maxSlotDelay {
		p.slotDelay++
		return true
	}

	p.slotDelay = 0
	return awaitsSlots
}

// awaitsFreeSlots reports whether min_free_slots_delay holds prefills back until the decode batch or the queue changes.
func (p *sglangPlanner) awaitsFreeSlots() bool {
	queueFits := len(p.waiting) <= p.maxRunning-len(p.running)
	return p.lacksFreeSlots() && !(p.limitsSlotDelay && queueFits)
}

// lacksFreeSlots reports whether fewer slots are free than min_free_slots_delay asks for.
func (p *sglangPlanner) lacksFreeSlots() bool {
	n := len(p.running)
	return p.minFreeSlots > 1 && n > 0 && p.maxRunning-n < p.minFreeSlots
}

func (p *sglangPlanner) afterStep(prefills, computes bool) {
	if prefills {
		p.lastPrefillPass = p.passes.numScheduled - 1
	}
	if !computes && len(p.requests.live) == 0 && !p.hasResult { // the engine is idle
		p.newTokenRatio.reset()
	}
}

func (p *sglangPlanner) defersAbort() bool { return true }

func (p *sglangPlanner) wake() {
	p.batchIsFull = false
	p.sorter.isSorted = false
	p.rememberSkipped(0)
}

func (p *sglangPlanner) cacheRequest(req *request, tokens, pass int) {
	final := req.state != stateReserved // a prompt that has just been received goes on to decode

	// Under overlap, a request that ends with a stop token has run once more, which has computed that token's KV.
	isAborted := req.cancelled || req.rejectReason != ""
	hasComputedLast := final && tokens == req.seqLen() && req.outputsDone > 0 && !isAborted
	if hasComputedLast && p.dropsLastToken && p.sampler.numDrafts == 0 && !p.recurrentStates.enabled() {
		tokens--
	}
	p.cacheTokens(req, tokens, pass, final)
}

func (p *sglangPlanner) afterPrefill(req *request, tokens, pass int) {
	p.cacheTokens(req, tokens, pass, false)
	if p.retiresAfterPrefill && p.pool.Disabled && p.slidingWindows.enabled() {
		p.slidingWindows.retire(req, req.seqLen()-1, 1)
	}
}

func (p *sglangPlanner) stretchLimit(limit int) int {
	// Priority preemption is tried in every pass, even if the batch is full.
	prefillUnderWay := len(p.lastBatch) > 0 || p.awaitsPrefill()
	limit = min(limit, p.passesWithoutAdmission())
	mayAdmit := limit == 0 || (p.priorityPreemption && p.batchIsFull)
	switch {
	case p.microBatches.numStages > 1 || prefillUnderWay || mayAdmit:
		return 0
	case p.slidingWindows.enabled():
		return p.slidingStretchLimit(limit)
	}
	return limit
}

// decodeDemand includes a whole page per request for the last pass, since SGLang frees that much, needed or not.
func (p *sglangPlanner) decodeDemand(n int) int {
	return p.decodeGrowth(n-1) + p.pageSize*len(p.running)
}

func (p *sglangPlanner) afterPasses(n int) {
	if p.skipsWholeQueue() {
		p.sorter.skipSorts(n)
	}

	if p.requests.countByState[stateRunning] == 0 {
		p.mergeLastBatch()
	} else if p.decodesAgeQueue { // SGLang 0.5: decode passes count as waiting time for the queue's policy
		p.sorter.tokenClock += n * p.decodeAgingTokens
	}
	p.awaitsResult = false
	p.countDownInterval(n, len(p.running))
}

// reserveHandoffs gives incoming prompts their pages, as long as num_reserved_decode_tokens stay free for each request.
// It waits until the queue is empty, so that retracted requests go first (SGLang 1.0 DecodePreallocQueue).
func (p *sglangPlanner) reserveHandoffs(fx *engine.Effects) {
	if len(p.waiting) > 0 || p.chunkedReq != nil {
		return
	}

	for p.handoffs.reservationDue() {
		headroom := 0
		if numOthers := len(p.requests.live) - p.requests.countByState[stateReserving]; numOthers > 0 {
			headroom = (numOthers + 1) * p.settings.ReservedDecode
		}
		p.reserveHead(headroom, fx)
	}
}
