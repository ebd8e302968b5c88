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

// The causes. Their order in [causes] decides between those that hold together.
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

var causes = []Cause{
	Lost, Tools, ClientLag, SlowTransfer, Alone, Fault, SlowStore, ImageQueue, LongPrompts,
	Burst, CacheTooSmall, CacheElsewhere, Uneven, HeldBack, Interrupted, Load,
}

const (
	giantFactor = 4       // times the 90th percentile makes a prompt unusually long
	repeatShare = 1.0 / 3 // share of the work, from which its repetition is a cause
	busyShare   = 0.7     // share of the time, from which a prefill rank is busy
	fullShare   = 0.8     // share of the KV cache, from which it keeps calls waiting
)

// Miss is a call that missed a bound, or one of a task that did.
type Miss struct {
	*Call
	// LoneTTFTMs and LoneTPOTMs are its latencies on an idle instance whose cache holds [Call.Reusable] tokens.
	// The caller of [Run.Misses] fills them in. They stay NaN if it cannot.
	LoneTTFTMs, LoneTPOTMs float64

	weight float64 // how many missed calls or tasks it stands for
	task   *task   // nil if calls are judged
}

// mostMisses limits the misses that are examined. Shares among 1,000 are right within about 3 points.
const mostMisses = 1000

// Misses returns the misses that completed, or an even sample of them.
func (r *Run) Misses() []*Miss {
	n, ofTasks := r.judged()
	all := lists.Filter(r.calls, func(c *Call) bool { return r.isMiss(c, ofTasks) })
	sample := make([]*Miss, min(len(all), mostMisses))
	total := 0.0
	for i := range sample {
		// The golden ratio moves the pick within its stretch, so that no router's period decides the sample.
		from, to := i*len(all)/len(sample), (i+1)*len(all)/len(sample)
		c := all[from+i*618%1000*(to-from)/1000]
		m := &Miss{Call: c, LoneTTFTMs: math.NaN(), LoneTPOTMs: math.NaN(), weight: 1}
		if ofTasks {
			m.task = r.tasks.late[c.Task]
			m.weight = (c.endMs - c.arrivalMs + 1) / (m.task.callsMs + 1)
		}
		sample[i] = m
		total += m.weight
	}
	for _, m := range sample {
		m.weight *= float64(n.missed-n.lost) / total
	}
	return sample
}

// isMiss reports whether a call missed its own bounds or, if tasks are judged, belongs to a late task.
func (r *Run) isMiss(c *Call, ofTasks bool) bool {
	if ofTasks {
		return r.tasks.late[c.Task] != nil
	}
	return c.misses()
}

func (m *Miss) loneE2EMs() float64 {
	return m.LoneTTFTMs + float64(optional.IfNaN(m.LoneTPOTMs, 0)*float64(m.Output-1))
}

// limit names what kept a call in the queue.
type limit uint8

const (
	someLimit limit = iota
	tokenBudget
	maxSeqs
	kvMemory
	policyDelay
	limits
)

// delay is one way in which a call was late, with the causes whose tests hold for it.
type delay struct {
	*Miss
	bound bound
	early bool  // the time was lost before the first token
	rank  *rank // where it was lost
	work  work  // what its rank computed meanwhile
	limit limit
	tier  tier.Tier // Device: it waited for stores, not for loads
	holds []Cause   // in their order; Load if there is no other
}

// examiner applies the tests.
type examiner struct {
	*Run
	faultsMatter bool
	// Of the calls on a server, these stand in for a lone run.
	quickestTPOTMs float64
	soloTPOTs      []float64 // TPOTs of the calls that had their server to themselves, in order
}

func (r *Run) newExaminer(sample []*Miss, ofTasks bool) *examiner {
	const enoughTokens = 8
	r.survey()
	e := &examiner{Run: r, quickestTPOTMs: math.Inf(1)}
	e.faultsMatter = r.faultsMatter(func(c *Call) bool { return r.isMiss(c, ofTasks) })
	for _, m := range sample {
		if m.task != nil && !math.IsNaN(m.LoneTTFTMs) {
			m.task.sampledMs += m.endMs - m.arrivalMs
			m.task.aloneMs += m.loneE2EMs()
		}
	}
	if !slices.ContainsFunc(sample, func(m *Miss) bool { return math.IsNaN(m.LoneTTFTMs) }) {
		return e
	}
	for _, c := range r.calls {
		if c.Output <= enoughTokens {
			continue
		}
		e.quickestTPOTMs = min(e.quickestTPOTMs, c.tpotMs())
		if c.soloUntil(c.endMs) {
			e.soloTPOTs = append(e.soloTPOTs, c.tpotMs())
		}
	}
	slices.Sort(e.soloTPOTs)
	return e
}

// soloUntil reports whether the call had its ranks to itself from its arrival.
func (c *Call) soloUntil(atMs float64) bool {
	return c.prompter.open.during(c.arrivalMs, atMs).calls <= 1 && c.decoder.open.during(c.arrivalMs, atMs).calls <= 1
}

// delays examines each way in which a call was late.
func (e *examiner) delays(m *Miss) (all []*delay) {
	for b := range bounds {
		isLate := m.missed[b]
		if m.task != nil { // a call delays its task by its whole latency
			isLate = b == e2e
		}
		if isLate {
			all = append(all, e.locate(m, b)...)
		}
	}
	for _, d := range all {
		e.examine(d)
	}
	return all
}

// locate finds where a call lost the time by which it missed a bound. Both sides of a hand-off count if each
// took longer than the bound on TTFT.
func (e *examiner) locate(m *Miss, b bound) []*delay {
	early := b == ttft
	if b == e2e {
		usualMs := optional.IfNaN(m.LoneTPOTMs, min(e.quickestTPOTMs, m.tpotMs()))
		early = m.ttftMs()-optional.IfNaN(m.LoneTTFTMs, 0) >= float64((m.tpotMs()-usualMs)*m.gaps())
	}
	at := func(k *rank) *delay { return &delay{Miss: m, bound: b, early: early, rank: k} }
	if !early || !m.handedOff() {
		return []*delay{at(m.decoder)}
	}
	afterMs := m.afterPrefillMs()
	beforeMs := m.ttftMs() - afterMs
	both := []*delay{at(m.prompter), at(m.decoder)}
	if afterMs > beforeMs {
		slices.Reverse(both)
	}
	if b == ttft && min(beforeMs, afterMs) > m.limitMs(ttft) {
		return both
	}
	return both[:1]
}

// examine applies the tests to a delay.
func (e *examiner) examine(d *delay) {
	const tokenizingMs = 1000 // at most
	// In front of a fleet that cannot keep up, if only during a peak, a holding policy has only moved the queue.
	heldByChoice := d.times[held] > d.ttftMs()/2 && e.strain == metrics.KeptUp
	if d.early && (heldByChoice || d.delayedMs > max(tokenizingMs, d.ttftMs()/2)) {
		d.limit = policyDelay
		d.holds = []Cause{HeldBack}
		return
	}
	m, untilMs := d.Miss, d.endMs
	if d.early {
		untilMs = m.promptMs
	}
	d.work = d.rank.prompts.between(m.arrivalMs, untilMs) // a decode rank computes no prompts
	limited := d.early && e.heldBack(d)
	if limited && d.waitsForDecodes() {
		d.work.evicted = 0
	}
	repeats := d.share(d.work.evicted+d.work.elsewhere) >= repeatShare
	holds := map[Cause]bool{
		Tools:          m.task != nil && m.task.outsideTooLong(),
		ClientLag:      d.early && m.times[clientLag] >= m.ttftMs()/2,
		SlowTransfer:   d.early && d.slowTransfer(),
		Alone:          e.alone(d),
		Fault:          m.interrupted || e.faultsMatter && e.duringFault(m.Call),
		SlowStore:      d.slowStore(),
		ImageQueue:     d.early && m.times[imageQueue] >= m.ttftMs()/3,
		LongPrompts:    d.share(d.work.giant) >= 0.5,
		Burst:          m.prompter.pool.crowded(m.arrivalMs),
		CacheTooSmall:  repeats && d.work.evicted >= d.work.elsewhere,
		CacheElsewhere: repeats && d.work.evicted < d.work.elsewhere,
		Uneven:         d.uneven(),
		HeldBack:       limited,
		Interrupted:    d.bound == tpot && e.interrupted(d),
	}
	d.holds = slices.DeleteFunc(slices.Clone(causes), func(c Cause) bool { return !holds[c] })
	if len(d.holds) == 0 {
		d.holds = []Cause{Load}
	}
}

// waitsForDecodes reports whether a held call waited for blocks or slots that decoding calls had. Evicted
// prefixes then took too little of its wait to be the cause. Without prefix caching they cost blocks as well.
func (d *delay) waitsForDecodes() bool {
	noRoom := d.limit == maxSeqs || d.limit == kvMemory && !d.rank.pool.NoPrefixCache
	return noRoom && d.work.ms*d.share(d.work.evicted) < repeatShare*d.ttftMs()
}

// share returns tokens as a share of the work that delayed the call.
func (d *delay) share(tokens float64) float64 { return tokens / max(1, d.work.computed) }

// blockedMs returns how long a call waited before its prefill although its prefill rank had time. That
// rank's blocks, or those of the decode pool, were then held by calls that had not moved on.
func (c *Call) blockedMs() float64 {
	waitedMs := c.times[queue] + c.reservedFirstMs
	if c.prompter.prompts.between(c.arrivalMs, c.promptMs).ms >= busyShare*(c.promptMs-c.arrivalMs) {
		return 0
	}
	return waitedMs
}

// afterPrefillMs returns the part of the TTFT of a hand-off that is due to the transfer and the decode pool.
func (c *Call) afterPrefillMs() float64 {
	afterMs := c.firstMs - c.promptMs
	// A hand-off that took no longer than the prefill holds no blocks back, so the prefill rank's own limits did.
	if c.reservedFirstMs > c.times[queue] || afterMs > c.promptMs-c.admitMs {
		afterMs += c.blockedMs()
	}
	return afterMs
}

// slowTransfer tests whether the transfer took most of the time after the prefill, and half of the bound.
func (d *delay) slowTransfer() bool {
	if !d.handedOff() || d.rank != d.decoder {
		return false
	}
	ms := d.times[transfer]
	return ms >= (d.firstMs-d.promptMs)/2 && ms >= min(d.limitMs(ttft), d.ttftMs())/2
}

// alone tests whether the call misses its bound with the fleet to itself. Without a lone run, only calls
// that had their server to themselves can tell.
func (e *examiner) alone(d *delay) bool {
	const enough = 3
	switch {
	case d.task != nil:
		return d.task.missesAlone()
	case !math.IsNaN(d.LoneTTFTMs):
		return [bounds]float64{d.LoneTTFTMs, d.LoneTPOTMs, d.loneE2EMs()}[d.bound] > d.limitMs(d.bound)
	case d.bound == ttft:
		avoidable := float64(d.evicted+d.elsewhere) >= d.computed()/2 || d.times[loads] >= d.ttftMs()/2
		return d.soloUntil(d.firstMs) && !avoidable
	case d.bound == tpot && len(e.soloTPOTs) >= enough && e.soloTPOTs[len(e.soloTPOTs)/10] > d.limitMs(tpot):
		return true
	}
	return d.soloUntil(d.endMs)
}

// slowStore tests whether loads took half of the TTFT or a third that decided the miss, or whether
// passes spent half of their prefill on loads or a third on stores.
func (d *delay) slowStore() bool {
	loadsMs := d.times[loads]
	decidedMiss := loadsMs >= d.ttftMs()/3 && d.ttftMs()-loadsMs <= d.limitMs(ttft)
	if d.early && (loadsMs >= d.ttftMs()/2 || decidedMiss) {
		d.tier = d.source
		return true
	}
	if d.work.loadMs > d.work.ms/2 {
		d.tier = tier.Host
		return true
	}
	return d.work.ms > 0 && d.rank.pool.StoreMs*d.work.computed >= d.work.ms/3
}

// crowded tests whether the arrivals of a second, ten seconds or a minute around a time are twice the mean,
// and more than four standard deviations of a Poisson process above it.
func (p *pool) crowded(atMs float64) bool {
	for _, widthMs := range []float64{1000, 10_000, 60_000} {
		mean := float64(p.rate * widthMs)
		usual := max(2*mean, mean+float64(4*math.Sqrt(mean))+4)
		for _, toMs := range []float64{atMs, atMs + float64(widthMs/2)} {
			if p.arrived(toMs-widthMs, toMs) > usual {
				return true
			}
		}
	}
	return false
}

// uneven tests whether the call's rank held twice the calls of the pool's others, plus 4. Beside idle instances,
// 4 are enough.
func (d *delay) uneven() bool {
	atMs := d.arrivalMs
	if d.rank != d.prompter {
		atMs = d.promptMs
	}
	p := d.rank.pool
	others, own := p.sizeAt(atMs)-1, d.rank.open.before(atMs).calls
	if p.idle > 0 {
		return own >= 4
	}
	return others > 0 && own >= float64(2*(p.open.before(atMs).calls-own)/float64(others))+4
}

// heldBack tests whether the call mostly queued although its rank had time to spare, and notes the limit.
func (e *examiner) heldBack(d *delay) bool {
	queuedMs, admitMs := d.times[queue], d.admitMs
	spare := d.Output > 1 && d.tpotMs() <= 2*optional.IfNaN(d.LoneTPOTMs, e.quickestTPOTMs)
	switch {
	case !d.handedOff():
	case d.rank == d.prompter:
		spare = d.blockedMs() > 0
	default: // a decode pool that has no blocks left is too small, whatever its pace
		queuedMs = d.times[decodeQueue]
		admitMs = d.decodeAdmitMs
	}
	if !spare || queuedMs <= d.ttftMs()/2 {
		return false
	}
	p, running := d.rank.pool, d.rank.running.during(justBefore(admitMs), admitMs)
	switch {
	case p.MaxSeqs == 0:
	case running.calls >= fullShare*float64(p.MaxSeqs):
		d.limit = maxSeqs
	case running.tokens >= fullShare*float64(p.KVTokens):
		d.limit = kvMemory
	default:
		d.limit = tokenBudget
	}
	return true
}

// interrupted tests whether other prompts took most of the decoding, and the TTFT could have paid for smaller passes.
func (e *examiner) interrupted(d *delay) bool {
	othersMs := d.times[interruptions]
	if e.Live() {
		othersMs = d.rank.prompts.through(d.endMs).ms - d.rank.prompts.through(d.firstMs).ms
	}
	return d.ttftMs() <= d.limitMs(ttft)/2 && othersMs > (d.endMs-d.firstMs)/2
}
