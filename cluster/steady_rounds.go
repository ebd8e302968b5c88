package cluster

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
)

// repeater runs the steady rounds of an instance; see [engine.Repeater]. In a steady round the oldest pass completes
// and the same requests are scheduled again, so the full scheduler need not run. Speculative decoding and pipelines use
// these rounds in place of a [plan], because their passes cannot be priced in advance. Steady rounds are unrelated to
// the rounds of an instant.
type repeater struct {
	engine.Repeater
	work       []latency.Pass // by rank
	yields     []engine.Yield // buffer: the tokens of each request in the rounds
	estimateMs float64        // the last result of nextVisitMs that was only a lower bound
}

// newRepeater returns nil if the instance must run every pass through its scheduler.
func newRepeater(e *Equipment, ranks int) *repeater {
	r, ok := e.Rank.(engine.Repeater)
	if !ok || e.Singly || e.Pool == metrics.PrefillPool {
		return nil
	}
	return &repeater{Repeater: r, work: make([]latency.Pass, ranks), estimateMs: -1}
}

// steadyRounds returns how many rounds are sure to be steady, unless a request arrives. A pass must be in
// flight, and the scheduler must not be due.
func (in *Instance) steadyRounds() int {
	r := in.repeater
	needsEachPass := in.stopsEachPass || in.ledger.KeepTokens       // tokens are streamed, or the time of each is kept
	if r == nil || needsEachPass || len(in.pricing.hostLoads) > 0 { // a steady round would not price pending host loads
		return 0
	}
	if n := r.SteadyRounds(r.work); n != engine.Resting { // Resting: the engine has nothing to do
		return n
	}
	return 0
}

// runSteadyRounds runs the steady rounds that are due before untilMs and the next arrival, and reports whether
// there were any.
func (in *Instance) runSteadyRounds(untilMs float64) bool {
	untilMs = min(untilMs, in.inbound.inbox.nextMs())
	dueMs := in.timeline.oldestEndMs()
	if dueMs >= untilMs {
		return false
	}
	most := in.steadyRounds()
	n := 0
	if most == 0 {
		return false
	}
	in.effects.Reset()
	for ; n < most && dueMs < untilMs && in.err == nil; n++ {
		in.timeline.nowMs = dueMs
		if in.runRound(n == 0) {
			dueMs = in.timeline.oldestEndMs()
		}
	}
	r := in.repeater
	r.yields = r.EndRounds(n, r.yields[:0])
	for _, y := range r.yields {
		in.ledger.Row(y.Row).BurstsEvery(y.Pass, y.Stride, y.Passes, y.Tokens, y.Drafts, &in.timeline.log)
	}
	return true
}

// runRound completes a pass at timeline.nowMs and schedules the next. It returns false if the latency model fails.
func (in *Instance) runRound(first bool) bool {
	work := in.repeater.work
	in.timeline.completed++
	continued, hasBlockEvents := in.repeater.Round(work, &in.effects)
	if len(in.effects.Events)+len(in.effects.Blocks) > 0 {
		in.applyEffects(in.timeline.nowMs)
		in.effects.Reset()
	}
	if hasBlockEvents || first { // the first round also collects the block events from between passes
		in.tiers.collect(in)
	}
	cost, err := in.pricing.decodePass(work)
	if err != nil {
		in.fail(err)
		return false
	}
	startMs := in.timeline.addPass(cost, continued)
	in.reporter.reportPass(in, &work[0], work[1:], startMs)
	return true
}

// maxEstimated limits the passes that the lower bound of earliestEndMs spans. The rounding errors in their sum then
// stay below roundingShare of the clock's value.
const (
	maxEstimated  = 1 << 12
	roundingShare = 1e-9
)

// nextVisitMs is [Instance.NextMs], but does not stop at each steady round. The rounds' passes are not priced yet, so
// it returns the earliest time at which the rounds can end. That time is only a lower bound, and need not be an event.
func (in *Instance) nextVisitMs() float64 {
	t := &in.timeline
	midPass := !t.due && t.inFlight() > 0 && !t.zeroLengthPass()
	expectsWork := in.handoff.needsPolling() || in.inbound.inbox.len() > 0
	if !midPass || expectsWork {
		return in.NextMs()
	}
	rounds := in.steadyRounds()
	if rounds == 0 {
		return in.NextMs()
	}
	return in.repeater.earliestEndMs(t, in.pricing.pricer, rounds)
}

// earliestEndMs returns a lower bound for the end of the pass that completes after so many steady rounds. It assumes
// that each pass that is not scheduled yet takes the least time that the latency model allows for its batch.
func (r *repeater) earliestEndMs(t *timeline, pricer latency.Pricer, rounds int) float64 {
	inFlight := t.inFlight()
	if rounds < inFlight { // that pass is already scheduled, so its end is known
		return t.log.End(t.completed + rounds)
	}
	fromMs := t.endMs
	passes := rounds - inFlight + 1
	if t.stages != nil { // in a pipeline, passes overlap, and only those of one micro-batch wait for each other
		fromMs = t.oldestEndMs()
		passes = rounds / inFlight
	}
	leastMs := pricer.Least(r.work).Ms() + t.passOverheadMs
	// A product rounds differently from the clock's running sum, so the result is lowered a little to remain a bound.
	ms := float64((fromMs + float64(float64(min(passes, maxEstimated))*leastMs)) * (1 - roundingShare))
	if ms <= fromMs {
		return fromMs
	}
	r.estimateMs = ms
	return ms
}

// Estimates lets an event loop visit instances less often. [Service.NextMs] may then return a lower bound for the next
// event. Nothing need happen at such a time, so the loop must not report it as the run's clock; see Visited.
type Estimates struct{ visitedMs float64 }

// Estimate switches estimates on for a service.
func Estimate(s Service) *Estimates {
	e := &Estimates{visitedMs: -1}
	e.attach(s)
	return e
}

// attach gives the estimates to every pool that decodes. A prefill pool has no steady rounds.
func (e *Estimates) attach(s Service) {
	switch s := s.(type) {
	case *Cluster:
		s.estimates = e
	case *Pair:
		e.attach(s.decode)
	case *Buckets:
		for _, k := range s.buckets {
			e.attach(k.service)
		}
	}
}

// Visited reports whether the service was last settled at nowMs because of an estimate.
func (e *Estimates) Visited(nowMs float64) bool { return e.visitedMs == nowMs }

// visit notes that an instance is advanced to nowMs. e may be nil.
func (e *Estimates) visit(in *Instance, nowMs float64) {
	if e != nil && in.repeater != nil && in.repeater.estimateMs == nowMs {
		e.visitedMs = nowMs
	}
}
