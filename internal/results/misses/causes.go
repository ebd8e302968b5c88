package misses

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/metrics"
)

// Cause is the code of a cause, as in docs/results.md.
type Cause string

// The causes. Their order in [causesByPriority] decides between those that hold together.
const (
	Lost           Cause = "lost"
	Tools          Cause = "tools"
	ClientLag      Cause = "client_lag"
	SlowTransfer   Cause = "slow_transfer"
	Alone          Cause = "alone"
	Fault          Cause = "fault"
	SlowStore      Cause = "slow_store"
	ImageQueue     Cause = "image_queue"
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
	Lost, Tools, ClientLag, SlowTransfer, Alone, Fault, SlowStore, ImageQueue, LongPrompts,
	Burst, CacheTooSmall, CacheElsewhere, Uneven, HeldBack, Interrupted, Load,
}

const (
	longPromptFactor = 4       // times the 90th percentile makes a prompt unusually long
	repeatFraction   = 1.0 / 3 // of the work, at which repeated prefill is a cause
	busyFraction     = 0.7     // of the time, at which a prefill rank is busy
	fullFraction     = 0.8     // of the KV cache or of max_num_seqs, at which calls have to wait
)

// Miss is a call that missed a bound, or one of a task that did.
type Miss struct {
	*Call
	// LoneTTFTMs and LoneTPOTMs are its latencies on an idle instance whose cache holds [Call.Reusable] tokens.
	// The caller of [Run.Misses] fills them in. They stay NaN if it cannot.
	LoneTTFTMs, LoneTPOTMs float64

	weight float64   // how many missed calls or tasks it stands for
	task   *lateTask // nil if calls are judged
}

// maxSampledMisses limits the misses that are examined. Fractions among 1,000 are right within about 3 points.
const maxSampledMisses = 1000

// Misses returns the misses that completed, or an even sample of them.
func (r *Run) Misses() []*Miss {
	counts, ofTasks := r.decidingCounts()
	missed := lists.Filter(r.calls, func(c *Call) bool { return r.isMiss(c, ofTasks) })

	sample := make([]*Miss, min(len(missed), maxSampledMisses))
	totalWeight := 0.0
	for i := range sample {
		// The golden ratio moves the pick within its range of misses, so that no router's period decides the sample.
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

// isMiss reports whether a call missed its own bounds or, if tasks are judged, belongs to a late task.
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
	tier             tier.Tier // Device: it waited for stores, not for loads
	causes           []Cause   // those that hold, by priority; Load if there is no other
}

// causeTester tests which causes hold for each delay.
type causeTester struct {
	*Run
	faultsMatter bool
	// Of the calls on a server, these stand in for a lone run.
	minTPOTMs float64
	soloTPOTs []float64 // TPOTs of the calls that had their server to themselves, in order
}

func (r *Run) newCauseTester(sample []*Miss, ofTasks bool) *causeTester {
	const shortOutputTokens = 8
	r.buildTimeSeries()
	tester := &causeTester{Run: r, minTPOTMs: math.Inf(1)}
	tester.faultsMatter = r.faultsMatter(func(c *Call) bool { return r.isMiss(c, ofTasks) })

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
		if c.Output <= shortOutputTokens {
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

// soloUntil reports whether the call had its ranks to itself from its arrival.
func (c *Call) soloUntil(atMs float64) bool {
	return c.prefillRank.openCalls.loadDuring(c.arrivalMs, atMs).calls <= 1 &&
		c.decodeRank.openCalls.loadDuring(c.arrivalMs, atMs).calls <= 1
}

// delaysOf examines each way in which a call was late.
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

// locateDelays finds where a call lost the time by which it missed a bound. Both sides of a hand-off count if each
// took longer than the bound on TTFT.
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

// assignCauses applies the tests to a delay.
func (t *causeTester) assignCauses(d *callDelay) {
	const maxTokenizingMs = 1000
	// In front of a fleet that cannot keep up, if only during a peak, a holding policy has only moved the queue.
	heldByChoice := d.partsMs[partRouterHold] > d.ttftMs()/2 && t.strain == metrics.KeptUp
	if d.beforeFirstToken && (heldByChoice || d.policyDelayMs > max(maxTokenizingMs, d.ttftMs()/2)) {
		d.limit = limitPolicyDelay
		d.causes = []Cause{HeldBack}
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

	repeatsPrefill := d.workFraction(d.work.evictedTokens+d.work.elsewhereTokens) >= repeatFraction
	holds := map[Cause]bool{
		Tools:          miss.task != nil && miss.task.toolsAndPausesTooLong(),
		ClientLag:      d.beforeFirstToken && miss.partsMs[partClientLag] >= miss.ttftMs()/2,
		SlowTransfer:   d.beforeFirstToken && d.hasSlowTransfer(),
		Alone:          t.missesAlone(d),
		Fault:          miss.lostInstance || (t.faultsMatter && t.duringFault(miss.Call)),
		SlowStore:      d.hasSlowStore(),
		ImageQueue:     d.beforeFirstToken && miss.partsMs[partImageQueue] >= miss.ttftMs()/3,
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

// waitsForDecodes reports whether a held call waited for blocks or slots that decoding calls had. Evicted
// prefixes then took too little of its wait to be the cause. Without prefix caching they cost blocks as well.
func (d *callDelay) waitsForDecodes() bool {
	noRoom := d.limit == limitMaxSeqs || (d.limit == limitKVMemory && !d.rank.pool.NoPrefixCache)
	return noRoom && d.work.passMs*d.workFraction(d.work.evictedTokens) < repeatFraction*d.ttftMs()
}

// workFraction returns tokens as a fraction of the work that delayed the call.
func (d *callDelay) workFraction(tokens float64) float64 {
	return tokens / max(1, d.work.computedTokens)
}

// blockedMs returns how long a call waited before its prefill although its prefill rank had time. That
// rank's blocks, or those of the decode pool, were then held by calls that had not moved on.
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
	// A hand-off that took no longer than the prefill holds no blocks back, so the prefill rank's own limits did.
	if c.reservedFirstMs > c.partsMs[partQueue] || afterMs > c.prefillEndMs-c.admitMs {
		afterMs += c.blockedMs()
	}
	return afterMs
}

// hasSlowTransfer tests whether the transfer took most of the time after the prefill, and half of the bound.
func (d *callDelay) hasSlowTransfer() bool {
	if !d.handedOff() || d.rank != d.decodeRank {
		return false
	}
	ms := d.partsMs[partTransfer]
	return ms >= (d.firstTokenMs-d.prefillEndMs)/2 &&
		ms >= min(d.limitMs(boundTTFT), d.ttftMs())/2
}

// missesAlone tests whether the call misses its bound with the fleet to itself. Without a lone run, only calls
// that had their server to themselves can tell.
func (t *causeTester) missesAlone(d *callDelay) bool {
	const minSoloCalls = 3
	switch {
	case d.task != nil:
		return d.task.missesAlone()
	case !math.IsNaN(d.LoneTTFTMs):
		return [numBounds]float64{d.LoneTTFTMs, d.LoneTPOTMs, d.loneE2EMs()}[d.bound] > d.limitMs(d.bound)
	case d.bound == boundTTFT:
		avoidable := float64(d.evictedTokens+d.elsewhereTokens) >= d.computedTokens()/2 ||
			d.partsMs[partKVLoads] >= d.ttftMs()/2
		return d.soloUntil(d.firstTokenMs) && !avoidable
	case d.bound == boundTPOT &&
		len(t.soloTPOTs) >= minSoloCalls &&
		t.soloTPOTs[len(t.soloTPOTs)/10] > d.limitMs(boundTPOT):
		return true
	}
	return d.soloUntil(d.endMs)
}

// hasSlowStore tests whether loads took half of the TTFT or a third that decided the miss, or whether
// passes spent half of their prefill on loads or a third on stores.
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

// isBurstAt tests whether the arrivals of a second, ten seconds or a minute around a time are twice the mean,
// and more than four standard deviations of a Poisson process above it.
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

// hasUnevenLoad tests whether the call's rank held twice the calls of the pool's others, plus 4. Beside idle instances,
// 4 are enough.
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

// checkHeldBack tests whether the call mostly queued although its rank had time to spare, and notes the limit.
func (t *causeTester) checkHeldBack(d *callDelay) bool {
	queuedMs, admitMs := d.partsMs[partQueue], d.admitMs
	// A rank has time to spare if the call's TPOT was at most twice that on an idle instance.
	hasSpareTime := d.Output > 1 && d.tpotMs() <= 2*optional.IfNaN(d.LoneTPOTMs, t.minTPOTMs)
	switch {
	case !d.handedOff():
	case d.rank == d.prefillRank:
		hasSpareTime = d.blockedMs() > 0
	default: // a decode pool that has no blocks left is too small, whatever its pace
		queuedMs = d.partsMs[partDecodeQueue]
		admitMs = d.decodeAdmitMs
	}
	if !hasSpareTime || queuedMs <= d.ttftMs()/2 {
		return false
	}

	// Infer the limit from the calls that ran at the admission. A MaxSeqs of 0 means that the limits are unknown.
	p, running := d.rank.pool, d.rank.runningCalls.loadDuring(justBefore(admitMs), admitMs)
	switch {
	case p.MaxSeqs == 0:
	case running.calls >= fullFraction*float64(p.MaxSeqs):
		d.limit = limitMaxSeqs
	case running.tokens >= fullFraction*float64(p.KVTokens):
		d.limit = limitKVMemory
	default:
		d.limit = limitTokenBudget
	}
	return true
}

// wasInterrupted tests whether other prompts took most of the decoding, and the TTFT could have paid for smaller
// passes.
func (t *causeTester) wasInterrupted(d *callDelay) bool {
	othersMs := d.partsMs[partInterruptions]
	if t.Live() {
		othersMs = d.rank.prefills.sumThrough(d.endMs).passMs -
			d.rank.prefills.sumThrough(d.firstTokenMs).passMs
	}
	return d.ttftMs() <= d.limitMs(boundTTFT)/2 && othersMs > (d.endMs-d.firstTokenMs)/2
}
