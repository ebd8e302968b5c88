package misses

import (
	"math"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// Cause is the code of a cause, as in docs/results.md.
type Cause string

// The causes. If several apply, the first in [causesByPriority] wins.
const (
	Lost           Cause = "lost"
	Tools          Cause = "tools"
	ClientLag      Cause = "client_lag"
	SlowTransfer   Cause = "slow_transfer"
	Alone          Cause = "alone"
	Fault          Cause = "fault"
	Trigger        Cause = "trigger"
	SlowStore      Cause = "slow_store"
	ImageQueue     Cause = "image_queue"
	AdapterSlots   Cause = "adapter_slots"
	LongPrompts    Cause = "long_prompts"
	Burst          Cause = "burst"
	CacheTooSmall  Cause = "cache_too_small"
	CacheElsewhere Cause = "cache_elsewhere"
	Uneven         Cause = "uneven"
	HeldBack       Cause = "held_back"
	Interrupted    Cause = "interrupted"
	Load           Cause = "load"
)

var causesByPriority = []Cause{
	Lost, Tools, ClientLag, SlowTransfer, Alone, Fault, Trigger, SlowStore, ImageQueue, AdapterSlots, LongPrompts,
	Burst, CacheTooSmall, CacheElsewhere, Uneven, HeldBack, Interrupted, Load,
}

const (
	longPromptFactor = 4       // a prompt is unusually long above this multiple of the p90 length
	repeatFraction   = 1.0 / 3 // repeated prefill is a cause from this fraction of the work
	busyFraction     = 0.7     // a prefill rank is busy if it computes for this fraction of the time
	fullFraction     = 0.8     // the KV cache or max_num_seqs counts as full from this utilization
)

// Miss is a call that missed a latency bound, or a call of a task that missed its bound.
type Miss struct {
	*Call
	// LoneTTFTMs and LoneTPOTMs are the call's latencies on an idle instance whose cache holds [Call.Reusable] tokens.
	// The caller of [Run.Misses] fills them in if it can. Otherwise they stay NaN.
	LoneTTFTMs, LoneTPOTMs float64

	weight float64   // the number of missed calls or tasks that this sample represents
	task   *lateTask // nil unless tasks decide the attainment
}

// maxSampledMisses limits the misses that are examined.
// A sample of 1,000 gives fractions within about 3 percentage points.
const maxSampledMisses = 1000

// Misses returns the misses that completed, or an even sample of them.
func (r *Run) Misses() []*Miss {
	counts, ofTasks := r.decidingCounts()
	missed := lists.Filter(r.calls, func(c *Call) bool { return r.isMiss(c, ofTasks) })

	sample := make([]*Miss, min(len(missed), maxSampledMisses))
	totalWeight := 0.0
	for i := range sample {
		// Pick one miss from each equal range. The offset within the range advances by the golden ratio, 0.618, so that
		// the sample cannot fall in step with a periodic router such as round robin.
		from, to := i*len(missed)/len(sample), (i+1)*len(missed)/len(sample)
		c := missed[from+i*618%1000*(to-from)/1000]
		m := &Miss{Call: c, LoneTTFTMs: math.NaN(), LoneTPOTMs: math.NaN(), weight: 1}
		if ofTasks {
			m.task = r.tasks.lateByID[c.Task]
			m.weight = (c.endMs - c.arrivalMs + 1) / (m.task.callsMs + 1)
		}
		sample[i] = m
		totalWeight += m.weight
	}

	// Scale the weights so that they add up to the number of completed misses.
	for _, m := range sample {
		m.weight *= float64(counts.numMissed-counts.numLost) / totalWeight
	}
	return sample
}

// isMiss reports whether a call missed its own bounds or, with ofTasks, whether it belongs to a late task.
func (r *Run) isMiss(c *Call, ofTasks bool) bool {
	if ofTasks {
		return r.tasks.lateByID[c.Task] != nil
	}
	return c.missesSLO()
}

func (m *Miss) loneE2EMs() float64 {
	return m.LoneTTFTMs + float64(optional.IfNaN(m.LoneTPOTMs, 0)*float64(m.Output-1))
}

// queueLimit names what kept a call in the queue.
type queueLimit uint8

const (
	limitUnknown queueLimit = iota
	limitTokenBudget
	limitMaxSeqs
	limitKVMemory
	limitPolicyDelay
	numQueueLimits
)

// callDelay is one way in which a call was late, with the causes whose tests hold for it.
type callDelay struct {
	*Miss
	bound            latencyBound
	beforeFirstToken bool        // when the time was lost
	rank             *rank       // where the time was lost
	work             prefillWork // what its rank computed meanwhile
	limit            queueLimit
	tier             tier.Tier // the source of slow KV loads; Device if stores were slow instead
	causes           []Cause   // those that hold, by priority; Load if there is no other
}

type causeTester struct {
	*Run
	faultsMatter     bool
	readCacheSamples sync.Once
	// These are set if a miss lacks its latencies on an idle instance, as in a live run, and replace its LoneTPOTMs.
	minTPOTMs float64
	soloTPOTs []float64 // sorted TPOTs of the calls that had their server to themselves
}

func (r *Run) newCauseTester(sample []*Miss, ofTasks bool) *causeTester {
	const shortOutputTokens = 8
	r.buildTimeSeries()
	tester := &causeTester{Run: r, minTPOTMs: math.Inf(1)}
	tester.faultsMatter = r.faultsMatter(func(c *Call) bool { return r.isMiss(c, ofTasks) })
	for _, p := range r.fleet.pools {
		p.oscillation = r.findOscillation(p, ofTasks)
	}

	for _, m := range sample {
		if m.task != nil && !math.IsNaN(m.LoneTTFTMs) {
			m.task.sampledMs += m.endMs - m.arrivalMs
			m.task.aloneMs += m.loneE2EMs()
		}
	}

	// If a miss lacks its latencies on an idle instance, the TPOTs of the run's own calls stand in for them.
	if !slices.ContainsFunc(sample, func(m *Miss) bool { return math.IsNaN(m.LoneTTFTMs) }) {
		return tester
	}
	for _, c := range r.calls {
		if c.Output <= shortOutputTokens || c.isUntimed[boundTPOT] {
			continue
		}
		tester.minTPOTMs = min(tester.minTPOTMs, c.tpotMs())
		if c.soloUntil(c.endMs) {
			tester.soloTPOTs = append(tester.soloTPOTs, c.tpotMs())
		}
	}
	slices.Sort(tester.soloTPOTs)
	return tester
}

// soloUntil reports whether the call had its ranks to itself from its arrival until atMs.
func (c *Call) soloUntil(atMs float64) bool {
	return c.prefillRank.openCalls.loadDuring(c.arrivalMs, atMs).calls <= 1 &&
		c.decodeRank.openCalls.loadDuring(c.arrivalMs, atMs).calls <= 1
}

// delaysOf returns the delays behind each bound that a call missed, with their causes.
func (t *causeTester) delaysOf(m *Miss) (delays []*callDelay) {
	for b := range numBounds {
		isLate := m.missedBounds[b]
		if m.task != nil { // a call delays its task by its whole latency
			isLate = b == boundE2E
		}
		if isLate {
			delays = append(delays, t.locateDelays(m, b)...)
		}
	}

	for _, d := range delays {
		t.assignCauses(d)
	}
	return delays
}

// locateDelays finds the phase and the rank in which a call lost the time by which it missed a bound. For a missed TTFT
// with a hand-off, it returns both the prefill and the decode rank if each alone took longer than the bound.
func (t *causeTester) locateDelays(m *Miss, b latencyBound) []*callDelay {
	// A missed E2E is blamed on the phase that took the most extra time: before the first token, or after it.
	beforeFirstToken := b == boundTTFT
	if b == boundE2E {
		usualTPOTMs := optional.IfNaN(m.LoneTPOTMs, min(t.minTPOTMs, m.tpotMs()))
		beforeFirstToken = m.ttftMs()-optional.IfNaN(m.LoneTTFTMs, 0) >=
			float64((m.tpotMs()-usualTPOTMs)*m.numTokenGaps())
	}

	delayOn := func(k *rank) *callDelay {
		return &callDelay{Miss: m, bound: b, beforeFirstToken: beforeFirstToken, rank: k}
	}
	if !beforeFirstToken || !m.handedOff() {
		return []*callDelay{delayOn(m.decodeRank)}
	}

	afterMs := m.afterPrefillMs()
	beforeMs := m.ttftMs() - afterMs
	both := []*callDelay{delayOn(m.prefillRank), delayOn(m.decodeRank)}
	if afterMs > beforeMs {
		slices.Reverse(both)
	}
	if b == boundTTFT && min(beforeMs, afterMs) > m.limitMs(boundTTFT) {
		return both
	}
	return both[:1]
}

// assignCauses sets d.causes, and the work, limit and tier that the tests find on the way.
func (t *causeTester) assignCauses(d *callDelay) {
	const maxTokenizingMs = 1000
	// A policy's hold is a cause only if the fleet kept up. If the fleet fell behind, even just during a peak, the
	// policy has merely moved the queue to the router.
	heldByChoice := d.partsMs[partRouterHold] > d.ttftMs()/2 && t.strain == metrics.KeptUp
	if d.beforeFirstToken && (heldByChoice || d.policyDelayMs > max(maxTokenizingMs, d.ttftMs()/2)) {
		d.limit = limitPolicyDelay
		d.causes = []Cause{HeldBack}
		return
	}

	if liveDelayOf(d).isOfStream() {
		d.causes = []Cause{Load}
		if liveDelayOf(d) != delayCeiling && t.missesAlone(d) {
			d.causes = []Cause{Alone}
		}
		return
	}

	miss, untilMs := d.Miss, d.endMs
	if d.beforeFirstToken {
		untilMs = miss.prefillEndMs
	}
	d.work = d.rank.prefills.sumBetween(miss.arrivalMs, untilMs) // a decode rank computes no prompts
	isHeldBack := d.beforeFirstToken && t.checkHeldBack(d)
	if isHeldBack && d.waitsForDecodes() {
		d.work.evictedTokens = 0
	}

	// The prefills that ran while a call waited for a slot did not delay it.
	lackedSlot := d.beforeFirstToken && miss.partsMs[partAdapterSlot] > miss.ttftMs()/2
	if lackedSlot {
		d.work = prefillWork{}
	}

	repeatsPrefill := d.workFraction(d.work.evictedTokens+d.work.elsewhereTokens) >= repeatFraction
	holds := map[Cause]bool{
		Tools:          miss.task != nil && miss.task.toolsAndPausesTooLong(),
		ClientLag:      d.beforeFirstToken && miss.partsMs[partClientLag] >= miss.ttftMs()/2,
		SlowTransfer:   d.beforeFirstToken && d.hasSlowTransfer(),
		Alone:          t.missesAlone(d),
		Fault:          miss.lostInstance || (t.faultsMatter && t.duringFault(miss.Call)),
		Trigger:        d.rank.pool.oscillation.Covers(miss.arrivalMs),
		SlowStore:      d.hasSlowStore(),
		ImageQueue:     d.beforeFirstToken && miss.partsMs[partImageQueue] >= miss.ttftMs()/3,
		AdapterSlots:   lackedSlot,
		LongPrompts:    d.workFraction(d.work.longPromptTokens) >= 0.5,
		Burst:          miss.prefillRank.pool.isBurstAt(miss.arrivalMs),
		CacheTooSmall:  repeatsPrefill && d.work.evictedTokens >= d.work.elsewhereTokens,
		CacheElsewhere: repeatsPrefill && d.work.evictedTokens < d.work.elsewhereTokens,
		Uneven:         d.hasUnevenLoad(),
		HeldBack:       isHeldBack,
		Interrupted:    d.bound == boundTPOT && t.wasInterrupted(d),
	}

	d.causes = slices.DeleteFunc(slices.Clone(causesByPriority), func(c Cause) bool { return !holds[c] })
	if len(d.causes) == 0 {
		d.causes = []Cause{Load}
	}
}

// waitsForDecodes reports whether a queued call waited for KV blocks or sequence slots that decoding calls occupied,
// while recomputing evicted prefixes took too little of its TTFT to be the cause. A wait for blocks does not count if
// prefix caching is off, because repeated prefixes then take up blocks as well.
func (d *callDelay) waitsForDecodes() bool {
	noRoom := d.limit == limitMaxSeqs || (d.limit == limitKVMemory && !d.rank.pool.NoPrefixCache)
	return noRoom && d.work.passMs*d.workFraction(d.work.evictedTokens) < repeatFraction*d.ttftMs()
}

// workFraction returns tokens as a fraction of the work that delayed the call.
func (d *callDelay) workFraction(tokens float64) float64 {
	return tokens / max(1, d.work.computedTokens)
}

// blockedMs returns how long a call waited before its prefill, or 0 if its prefill rank was busy. If the rank was not
// busy, earlier calls still occupied its KV blocks or those of the decode pool.
func (c *Call) blockedMs() float64 {
	waitedMs := c.partsMs[partQueue] + c.reservedFirstMs
	if c.prefillRank.prefills.sumBetween(c.arrivalMs, c.prefillEndMs).passMs >=
		busyFraction*(c.prefillEndMs-c.arrivalMs) {
		return 0
	}
	return waitedMs
}

// afterPrefillMs returns the part of the TTFT of a hand-off that is due to the transfer and the decode pool.
func (c *Call) afterPrefillMs() float64 {
	afterMs := c.firstTokenMs - c.prefillEndMs
	// The wait before the prefill counts too if it was mainly for decode blocks, or if the hand-off took longer than
	// the prefill. A faster hand-off ties up no blocks, so the prefill rank's own limits caused the wait.
	if c.reservedFirstMs > c.partsMs[partQueue] || afterMs > c.prefillEndMs-c.admitMs {
		afterMs += c.blockedMs()
	}
	return afterMs
}

// hasSlowTransfer reports whether the KV transfer took at least half of the time from the prefill's end to the first
// token, and at least half of the TTFT or of its bound, whichever is lower.
func (d *callDelay) hasSlowTransfer() bool {
	if !d.handedOff() || d.rank != d.decodeRank {
		return false
	}
	ms := d.partsMs[partTransfer]
	return ms >= (d.firstTokenMs-d.prefillEndMs)/2 && ms >= min(d.limitMs(boundTTFT), d.ttftMs())/2
}

// missesAlone reports whether the call would miss its bound even with the fleet to itself. If its latencies on an idle
// instance are unknown, the evidence comes from calls that had their server to themselves.
func (t *causeTester) missesAlone(d *callDelay) bool {
	const minSoloCalls = 3
	switch {
	case d.task != nil:
		return d.task.missesAlone()
	case !math.IsNaN(d.LoneTTFTMs):
		return [numBounds]float64{d.LoneTTFTMs, d.LoneTPOTMs, d.loneE2EMs()}[d.bound] > d.limitMs(d.bound)
	case d.bound == boundTTFT:
		avoidable := float64(d.evictedTokens+d.elsewhereTokens) >= d.computedTokens()/2 ||
			d.partsMs[partKVLoads] >= d.ttftMs()/2 || liveDelayOf(d) == delayRetries
		return d.soloUntil(d.firstTokenMs) && !avoidable
	case d.bound == boundTPOT &&
		len(t.soloTPOTs) >= minSoloCalls &&
		t.soloTPOTs[len(t.soloTPOTs)/10] > d.limitMs(boundTPOT):
		return true
	}
	return d.soloUntil(d.endMs)
}

// hasSlowStore tests whether a lower cache tier delayed the call, and sets d.tier if loads did. The test holds if the
// call's KV loads took half of its TTFT, or a third without which it would have met the bound. It also holds if the
// rank's passes spent half of their prefill time on loads, or a third on stores.
func (d *callDelay) hasSlowStore() bool {
	loadsMs := d.partsMs[partKVLoads]
	decidedMiss := loadsMs >= d.ttftMs()/3 && d.ttftMs()-loadsMs <= d.limitMs(boundTTFT)
	if d.beforeFirstToken && (loadsMs >= d.ttftMs()/2 || decidedMiss) {
		d.tier = d.loadTier
		return true
	}

	if d.work.loadMs > d.work.passMs/2 {
		d.tier = tier.Host
		return true
	}
	return d.work.passMs > 0 && d.rank.pool.StoreMs*d.work.computedTokens >= d.work.passMs/3
}

// isBurstAt reports whether the arrivals in a second, ten seconds or a minute around atMs exceed twice the mean, and
// also exceed the mean by more than four standard deviations of a Poisson process.
func (p *pool) isBurstAt(atMs float64) bool {
	for _, widthMs := range []float64{1000, 10_000, 60_000} {
		mean := float64(p.arrivalsPerMs * widthMs)
		threshold := max(2*mean, mean+float64(4*math.Sqrt(mean))+4)
		for _, toMs := range []float64{atMs, atMs + float64(widthMs/2)} {
			if p.countArrivals(toMs-widthMs, toMs) > threshold {
				return true
			}
		}
	}
	return false
}

// hasUnevenLoad reports whether the call found at least 2m + 4 open calls on its rank, where m is the mean of the
// pool's other ranks. If the pool has idle instances, 4 calls are enough.
func (d *callDelay) hasUnevenLoad() bool {
	atMs := d.arrivalMs
	if d.rank != d.prefillRank {
		atMs = d.prefillEndMs
	}

	p := d.rank.pool
	numOtherRanks, rankCalls := p.sizeAt(atMs)-1, d.rank.openCalls.loadBefore(atMs).calls
	if p.numIdle > 0 {
		return rankCalls >= 4
	}
	return numOtherRanks > 0 &&
		rankCalls >= float64(2*(p.openCalls.loadBefore(atMs).calls-rankCalls)/float64(numOtherRanks))+4
}

// checkHeldBack tests whether the call queued for most of its TTFT although its rank had time to spare. If so, it sets
// d.limit to the limit that kept the call waiting, if that is known.
func (t *causeTester) checkHeldBack(d *callDelay) bool {
	queuedMs, admitMs := d.partsMs[partQueue], d.admitMs
	// A rank has time to spare if the call's TPOT was at most twice that on an idle instance.
	hasSpareTime := d.Output > 1 && d.tpotMs() <= 2*optional.IfNaN(d.LoneTPOTMs, t.minTPOTMs)
	switch {
	case !d.handedOff():
	case d.rank == d.prefillRank:
		hasSpareTime = d.blockedMs() > 0
	default: // a wait for decode blocks does not count: that pool is too small, however fast it decodes
		queuedMs = d.partsMs[partDecodeQueue]
		admitMs = d.decodeAdmitMs
	}
	if !hasSpareTime || queuedMs <= d.ttftMs()/2 {
		return false
	}

	d.limit = t.limitDuring(d.rank, admitMs-queuedMs, admitMs)
	return true
}

// wasInterrupted reports whether other calls' prefills took most of the call's decode time, while its TTFT was at most
// half of the bound. Smaller prefill chunks could then trade TTFT for TPOT.
func (t *causeTester) wasInterrupted(d *callDelay) bool {
	othersMs := d.partsMs[partInterruptions]
	if t.Live() {
		othersMs = d.rank.prefills.sumThrough(d.endMs).passMs - d.rank.prefills.sumThrough(d.firstTokenMs).passMs
	}
	if t.examinesGaps() { // a single prefill can make a gap too long
		decodeMs := (d.endMs - d.firstTokenMs - othersMs) / d.numTokenGaps()
		return decodeMs <= d.limitMs(boundTPOT) && decodeMs+othersMs > d.limitMs(boundTPOT)
	}
	return d.ttftMs() <= d.limitMs(boundTTFT)/2 && othersMs > (d.endMs-d.firstTokenMs)/2
}
