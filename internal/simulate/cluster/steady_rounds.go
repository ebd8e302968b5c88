package cluster

import (
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// steadyRunner runs the steady rounds of an instance; see [engine.Repeater]. In a steady round the oldest pass
// completes and the same requests are scheduled again, so the full scheduler need not run. Speculative decoding and
// pipelines use these rounds in place of a [decodePlan], because their passes cannot be timed in advance. Steady rounds
// are unrelated to the rounds of an instant.
type steadyRunner struct {
	engine.Repeater
	work       []latency.Pass // by rank
	yields     []engine.Yield // buffer: the tokens of each request in the rounds
	estimateMs float64        // the last result of nextVisitMs that was only a lower bound
}

// newSteadyRunner returns nil if the instance must run every pass through its scheduler.
func newSteadyRunner(e *Equipment, ranks int) *steadyRunner {
	r, ok := e.Rank.(engine.Repeater)
	if !ok || e.Singly || e.Pool == metrics.PrefillPool {
		return nil
	}
	return &steadyRunner{Repeater: r, work: make([]latency.Pass, ranks), estimateMs: -1}
}

// needsEachPass reports whether tokens are streamed, or the time of each is kept.
func (in *Instance) needsEachPass() bool { return in.stopsEachPass || in.ledger.KeepTokens }

// acceptsYields reports whether the engine may hold tokens back outside steady rounds too. It may not if there are
// counters, because a scrape reads the tokens so far.
func (in *Instance) acceptsYields() bool {
	return in.steadyRunner != nil && !in.needsEachPass() && in.counters == nil
}

// numSteadyRounds returns how many rounds are sure to be steady, unless a request arrives. A pass must be in
// flight, and the scheduler must not be due.
func (in *Instance) numSteadyRounds() int {
	r := in.steadyRunner
	hasHostLoads := len(in.predictor.hostLoads) > 0 // a steady round would not count them
	if r == nil || in.needsEachPass() || hasHostLoads {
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

	maxRounds := in.numSteadyRounds()
	numRounds := 0
	if maxRounds == 0 {
		return false
	}

	in.effects.Reset()
	for ; numRounds < maxRounds && dueMs < untilMs && in.err == nil; numRounds++ {
		in.timeline.nowMs = dueMs
		if in.runRound(numRounds == 0) {
			dueMs = in.timeline.oldestEndMs()
		}
	}

	// Record the tokens of all rounds in the requests' rows.
	r := in.steadyRunner
	r.yields = r.EndRounds(numRounds, r.yields[:0])
	in.applyYields(r.yields)
	return true
}

// runRound completes a pass at timeline.nowMs and schedules the next. It returns false if the latency model fails.
func (in *Instance) runRound(isFirst bool) bool {
	work := in.steadyRunner.work
	in.timeline.numCompleted++
	continued, hasBlockEvents := in.steadyRunner.Round(work, &in.effects)
	if len(in.effects.Events)+len(in.effects.Blocks)+len(in.effects.Yields) > 0 {
		in.applyEffects(in.timeline.nowMs)
		in.effects.Reset()
	}
	if hasBlockEvents || isFirst { // the first round also collects the block events from between passes
		in.tiers.collectEvents(in)
	}

	cost, err := in.predictor.predictDecodePass(work)
	if err != nil {
		in.fail(err)
		return false
	}
	startMs := in.timeline.addPass(cost, continued)
	in.reporter.reportPass(in, &work[0], work[1:], startMs)
	return true
}

// maxEstimatedPasses limits the passes that the lower bound of earliestEndMs spans. The rounding errors in their sum
// then stay below roundingMargin of the clock's value.
const (
	maxEstimatedPasses = 1 << 12
	roundingMargin     = 1e-9
)

// nextVisitMs is [Instance.NextMs], but does not stop at each steady round. The rounds' passes are not timed yet, so
// it returns the earliest time at which the rounds can end. That time is only a lower bound, and need not be an event.
func (in *Instance) nextVisitMs() float64 {
	t := &in.timeline
	midPass := !t.schedulerDue && t.inFlight() > 0 && !t.hasZeroLengthPass() && !t.isLaunching()
	expectsWork := in.handoffQueue.needsPolling() || in.inbound.inbox.len() > 0
	if !midPass || expectsWork {
		return in.NextMs()
	}

	rounds := in.numSteadyRounds()
	if rounds == 0 {
		return in.NextMs()
	}
	return in.steadyRunner.earliestEndMs(t, in.predictor.pricer, rounds)
}

// earliestEndMs returns a lower bound for the end of the pass that completes after the given number of steady rounds.
// It assumes that each pass that is not scheduled yet takes the shortest time that the latency
// model allows for its batch.
func (r *steadyRunner) earliestEndMs(t *timeline, pricer latency.Pricer, rounds int) float64 {
	inFlight := t.inFlight()
	if rounds < inFlight { // that pass is already scheduled, so its end is known
		return t.passLog.End(t.numCompleted + rounds)
	}

	fromMs := t.endMs
	passes := rounds - inFlight + 1
	if t.pipeline != nil { // in a pipeline, passes overlap, and only those of one micro-batch wait for each other
		fromMs = t.oldestEndMs()
		passes = rounds / inFlight
	}

	minPassMs := pricer.Least(r.work).Ms() + t.passOverheadMs
	// A product rounds differently from the clock's running sum, so the result is lowered a little to remain a bound.
	ms := float64((fromMs + float64(float64(min(passes, maxEstimatedPasses))*minPassMs)) * (1 - roundingMargin))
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
		for _, bucket := range s.buckets {
			e.attach(bucket.service)
		}
	}
}

// Visited reports whether the service was last settled at nowMs because of an estimate.
func (e *Estimates) Visited(nowMs float64) bool { return e.visitedMs == nowMs }

// visit records nowMs if the instance is visited then because of an estimate. e may be nil.
func (e *Estimates) visit(in *Instance, nowMs float64) {
	if e != nil && in.steadyRunner != nil && in.steadyRunner.estimateMs == nowMs {
		e.visitedMs = nowMs
	}
}
