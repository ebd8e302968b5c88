package cluster

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// EngineCrash is the reason why the real engine would have crashed. The wrapping error names the
// instance and the time.
type EngineCrash string

func (c EngineCrash) Error() string { return string(c) }

// AdvanceTo completes the passes that end by tMs and runs the scheduler at all earlier times. The scheduling at tMs is
// left to Start, so that it sees the arrivals at tMs. tMs must not decrease.
func (in *Instance) AdvanceTo(tMs float64) error {
	in.catchUp()

	timeline := &in.timeline
	for in.err == nil {
		if timeline.schedulerDue {
			if timeline.nowMs >= tMs {
				break
			}
			in.runScheduler(tMs)
			continue
		}

		eventMs, passEnds := in.nextEventMs()
		if eventMs > tMs || (eventMs == tMs && !passEnds) { // scheduling at tMs waits for Start
			break
		}

		// Decode passes with speculation or a pipeline can run without the full scheduler.
		if passEnds && in.runSteadyRounds(tMs) {
			continue
		}

		timeline.nowMs = eventMs
		timeline.schedulerDue = true
		if passEnds {
			in.completePasses(1)
		}
	}
	return in.err
}

// instantRounds records a pool's latest instant that had several rounds. A round is one turn of Settle, arrivals and
// Start. An instant has another round if a turn causes more events at the same time, such as a pass of zero length.
type instantRounds struct {
	atMs     float64
	numExtra int // rounds in the whole run so far, not counting the first round of each instant
}

// roundCursor says how many of its pool's rounds an instance has caught up with.
type roundCursor struct {
	poolRounds *instantRounds // nil without a pool
	numSeen    int
}

// moveToLatest marks all rounds of the pool as seen. It returns true if the cursor was behind.
func (c *roundCursor) moveToLatest() bool {
	if c.poolRounds == nil || c.numSeen == c.poolRounds.numExtra {
		return false
	}
	c.numSeen = c.poolRounds.numExtra
	return true
}

// catchUp runs a lagging instance through the first round of an instant, once its pool has begun another round. An
// instance that was on time would have scheduled a pass then, without the requests that arrive in later rounds.
func (in *Instance) catchUp() {
	if !in.roundCursor.moveToLatest() {
		return
	}

	atMs := in.roundCursor.poolRounds.atMs
	if in.timeline.nowMs < atMs && in.AdvanceTo(atMs) == nil {
		in.Start(atMs) // the instance keeps the error
	}
}

// Start runs the scheduler at tMs. The instance must have been advanced to tMs.
//
// Under AISimulate's rules (chainsFreePasses), a pass that takes no time completes at once and the next is scheduled,
// unless the pool has cache tiers that can load blocks. Tiers that only track blocks, as for a routing log, do not
// count, because logging must not change when an instance schedules.
func (in *Instance) Start(tMs float64) error {
	t := &in.timeline
	if !t.schedulerDue {
		eventMs, passEnds := in.nextEventMs()
		if passEnds || eventMs > tMs {
			return in.err
		}
		t.nowMs = tMs
	}

	in.runScheduler(tMs)
	completesFreePasses := in.chainsFreePasses && !in.queriesTiers()
	for completesFreePasses && in.err == nil && t.inFlight() > 0 && t.endMs <= tMs {
		in.completePasses(1)
		in.runScheduler(tMs)
	}
	return in.err
}

// Finish advances the instance to the end of the instant tMs, including zero-length passes.
func (in *Instance) Finish(tMs float64) error {
	for {
		if err := in.AdvanceTo(tMs); err != nil {
			return err
		}
		if err := in.Start(tMs); err != nil {
			return err
		}
		if eventMs, _ := in.nextEventMs(); eventMs > tMs && !in.timeline.schedulerDue {
			return nil
		}
	}
}

// BusyUntilMs returns when the last scheduled pass ends.
func (in *Instance) BusyUntilMs() float64 { return in.timeline.endMs }

// Idle reports whether the instance has no pending event.
func (in *Instance) Idle() bool {
	return !in.timeline.schedulerDue && in.timeline.inFlight() == 0 && in.inbound.inbox.len() == 0
}

// NowMs returns the time of the instance's last event.
func (in *Instance) NowMs() float64 { return in.timeline.nowMs }

// NextMs returns when the instance must next be advanced: no later than the next event that a client, the placement or
// the pair must learn of on time. Decode passes before that time can run later, all at once. It returns +Inf if nothing
// will happen.
func (in *Instance) NextMs() float64 {
	timeline := &in.timeline
	if timeline.schedulerDue {
		return timeline.nowMs
	}

	eventMs, passEnds := in.nextEventMs()
	// Any pass may concern a caller that streams tokens, a pending hand-off, or a placement that is told of admissions.
	watchedEachPass := in.stopsEachPass || in.handoffQueue.needsPolling() || in.placementNeeds&routing.Admission != 0
	if !passEnds || watchedEachPass || timeline.hasZeroLengthPass() {
		return eventMs
	}
	// Nobody needs each pass. So skip to the pass in flight that has something to report, or else to the end of the
	// plan. An instance that can load from the cache tiers must still be visited whenever its scheduler decides.
	if pass, ok := in.engine.NextEffect(in.placementNeeds&routing.FirstToken != 0); ok {
		if in.queriesTiers() {
			return eventMs
		}
		return timeline.passLog.End(pass)
	}

	if timeline.full() && in.ensurePlan() {
		lastMs := in.plan.lastMs()
		if in.queriesTiers() {
			lastMs = in.plan.nextDecisionMs(timeline)
		}
		// A submission may cut the plan short, but the scheduler sees it only once the oldest pass has ended.
		return min(lastMs, max(eventMs, in.inbound.inbox.nextMs()))
	}
	return eventMs
}

// queriesTiers reports whether an admission may look up blocks in the host memory, a shared store or other instances.
// The answer depends on the time of the lookup, so the scheduler of such an instance must not run late.
func (in *Instance) queriesTiers() bool { return in.tiers != nil && in.tiers.canLoad() }

// nextEventMs returns the end of a launch that the scheduler waits for, or else the end of the oldest pass in flight, or
// else the time of the next submission.
func (in *Instance) nextEventMs() (ms float64, passEnds bool) {
	if in.timeline.isLaunching() {
		return in.timeline.launchedMs, false
	}
	if in.timeline.inFlight() > 0 {
		return in.timeline.oldestEndMs(), true
	}
	return in.inbound.inbox.nextMs(), false
}

// completePasses applies the results of the n oldest passes.
func (in *Instance) completePasses(n int) {
	t := &in.timeline

	// A request that has arrived during the pass is still in the inbox. Announce it, so that the data-parallel ranks do
	// not count as idle and keep their prefill cadence.
	if g, ok := in.engine.(*engine.Group); ok && in.inbound.inbox.nextMs() < t.nowMs {
		g.Expect()
	}

	t.numCompleted += n
	in.effects.Reset()
	in.effects.AcceptsYields = in.acceptsYields()
	in.engine.Complete(n, &in.effects)
	in.applyEffects(t.nowMs)
}

// runScheduler schedules passes now until the timeline is full, a launch takes time, or the engine produces no pass, as
// vLLM's EngineCore.step_with_batch_queue fills its batch queue. If only decode passes follow, it commits them as a
// stretch, which moves the clock toward untilMs.
func (in *Instance) runScheduler(untilMs float64) {
	timeline := &in.timeline
	timeline.schedulerDue = false

	// Hand the engine the requests that have arrived by now.
	for in.inbound.inbox.nextMs() <= timeline.nowMs {
		in.dropPlanForArrival()
		r := in.inbound.inbox.pop()
		in.noteWaiting(r.Row, waitingPrompt{tokens: r.InputTokens})
		in.engine.Submit(r)
	}

	for in.err == nil && !timeline.full() && !timeline.isLaunching() {
		if in.commitStretch(untilMs) {
			continue
		}
		if !in.scheduleStep() {
			break
		}
	}

	if timeline.inFlight() > 0 || in.err != nil {
		return
	}
	// A request that even an idle engine cannot admit fails. Cancel wakes the scheduler for the requests behind it.
	if row, reason, stuck := in.engine.Stuck(); stuck {
		in.Cancel(row, metrics.Failed, reason, timeline.nowMs)
	}
}

// scheduleStep runs one scheduler step. It reports whether another step at this instant may make progress.
func (in *Instance) scheduleStep() bool {
	timeline := &in.timeline
	in.plan.drop()
	in.effects.Reset()
	decision := in.engine.Schedule(&in.lastPass, &in.effects)
	in.applyEffects(timeline.nowMs)
	in.reporter.countPreempted(in.effects.Events)
	in.tiers.collectEvents(in)

	if decision == engine.Died {
		_, reason, _ := in.engine.Stuck()
		in.fail(EngineCrash(reason))
	}
	if decision != engine.Decided {
		// The step has produced no pass. In step_with_batch_queue an empty step joins the batch queue too, and the
		// engine then waits for the pass in flight. So only an idle engine whose state has changed tries again at once.
		return decision == engine.Changed && timeline.inFlight() == 0
	}

	cost, err := in.predictor.predictPass(&in.lastPass)
	if err != nil {
		in.fail(err)
		return false
	}

	if in.partsMeter != nil { // the run splits each request's latency by cause
		in.partsMeter.meterLaunch(in, cost)
	}
	startMs := timeline.addPass(cost, in.lastPass.Continued)
	if in.partsMeter != nil {
		in.partsMeter.meterPass(in, startMs)
	}
	in.reporter.reportPass(in, &in.lastPass.Cost, in.lastPass.Peers, startMs)
	in.reporter.numPreempted = 0
	return true
}

// fail ends the run with an error that says where and when it happened.
func (in *Instance) fail(err error) {
	pool := ""
	if in.role != metrics.Aggregated {
		pool = in.role.String() + " "
	}
	in.err = fmt.Errorf("bucket %d, %sinstance %d at %v ms: %w", in.bucketID, pool, in.id, in.timeline.nowMs, err)
}

// Routers and cache indexes cache the state that they have read from an instance. The next three methods return when
// such a reading expires, provided that the instance is not changed from outside. Each method tolerates more change
// than the one before it, so the time that it returns is no earlier.

// unchangedUntilMs returns the earliest time at which anything may change.
func (in *Instance) unchangedUntilMs() float64 {
	if in.timeline.schedulerDue {
		return math.Inf(-1)
	}
	eventMs, _ := in.nextEventMs()
	return eventMs
}

// sameBlocksUntilMs returns the earliest time at which the instance's requests or KV blocks may change. For an instance
// that only decodes, this is when it schedules the first planned pass in which a request needs another block.
func (in *Instance) sameBlocksUntilMs() float64 {
	r, ok := in.engine.(engine.Blockwise)
	if ok && r.PassesWithinBlocks(1) > 0 && in.onlyDecodes() {
		return in.plan.scheduledAtMs(&in.timeline, r.PassesWithinBlocks(len(in.plan.endTimesMs)))
	}
	return in.unchangedUntilMs()
}

// sameBatchUntilMs is like sameBlocksUntilMs, but ignores the blocks that decoding requests allocate.
func (in *Instance) sameBatchUntilMs() float64 {
	if in.onlyDecodes() {
		return in.plan.nextDecisionMs(&in.timeline)
	}
	return in.unchangedUntilMs()
}

// onlyDecodes reports whether the passes in flight and the planned passes all decode the same requests, and free no
// block. It may make a plan to find out. The result is false unless the timeline is full, because the plan's times
// assume that pass i + maxInFlight is scheduled when pass i ends.
func (in *Instance) onlyDecodes() bool {
	t := &in.timeline
	if t.schedulerDue || !t.full() || in.freesInStretch { // freesInStretch: a model with sliding windows or Mamba states
		return false
	}

	singlePassInFlight := t.afterLastSingle > t.numCompleted // a pass outside a stretch may compute a prompt
	expectsWork := in.inbound.inbox.len() > 0 || in.handoffQueue.needsPolling()
	if singlePassInFlight || expectsWork {
		return false
	}

	_, requestEnds := in.engine.NextEffect(false)
	return !requestEnds && in.ensurePlan()
}
