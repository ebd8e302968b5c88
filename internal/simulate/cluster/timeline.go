package cluster

import (
	"math"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
)

// timeline is an instance's clock, and says when each of its passes runs. It knows nothing of requests.
//
// Passes [0, numCompleted) have had their results applied, and [numCompleted, numScheduled) are in flight. They run
// back to back, so pass i + maxInFlight is scheduled when pass i ends, unless the engine has nothing to do.
//
// If the scheduler's thread launches the passes itself, the host has a clock beside the GPU's. That thread takes the
// results of a pass only after it has launched the next (vLLM's EngineCore.step_with_batch_queue). So a launch postpones
// the passes in flight: a pass ends when its results are handed out, even if the GPU has computed them earlier.
type timeline struct {
	nowMs        float64 // time of the last event
	schedulerDue bool    // the scheduler must run at nowMs

	maxInFlight     int
	numScheduled    int
	numCompleted    int
	afterLastSingle int             // 1 + the number of the last pass from addPass; later passes belong to stretches
	passLog         metrics.PassLog // the end of each scheduled pass
	endMs           float64         // end of the last scheduled pass
	launchedMs      float64         // end of the last launch that has kept the scheduler's thread busy
	pipeline        *pipeline       // pipeline parallelism; nil if passes do not overlap

	passOverheadMs float64 // CPU time that is added to each pass
	slowdown       float64 // the factor by which a fault lengthens passes; 0: none
	hangEndMs      float64 // end of the last hang; no pass or transfer starts earlier

	busyMs     float64 // total of the finished busy periods
	busyFromMs float64 // start of the busy period that lasts until endMs
}

func newTimeline(e *Equipment) timeline {
	t := timeline{nowMs: math.Inf(-1), launchedMs: math.Inf(-1), maxInFlight: e.Rank.Depth(), passOverheadMs: e.HostMs}
	if e.Stages > 1 && t.maxInFlight > 1 { // passes overlap only if several can be in flight
		t.pipeline = &pipeline{make([]float64, e.Stages)}
	}
	return t
}

// inFlight counts the passes that are scheduled and not complete.
func (t *timeline) inFlight() int { return t.numScheduled - t.numCompleted }

// full reports whether no pass can be scheduled before the oldest one ends.
func (t *timeline) full() bool { return t.inFlight() >= t.maxInFlight }

// isLaunching reports whether there is room for another pass, but the scheduler's thread is still launching the last.
// The end of that launch is then the next event.
func (t *timeline) isLaunching() bool { return t.launchedMs > t.nowMs && !t.full() }

// oldestEndMs returns when the oldest pass in flight ends. There must be one.
func (t *timeline) oldestEndMs() float64 { return t.passLog.End(t.numCompleted) }

// scheduledAtMs returns when a pass is scheduled if the timeline stays full.
func (t *timeline) scheduledAtMs(pass int) float64 { return t.passLog.End(pass - t.maxInFlight) }

// hasZeroLengthPass reports whether the oldest pass in flight has zero length. Such a pass ends in the instant's next
// round and not at once, and other instances can observe the difference.
func (t *timeline) hasZeroLengthPass() bool { return t.inFlight() > 0 && t.oldestEndMs() <= t.nowMs }

// betweenPasses reports whether the instance is idle, or has completed a pass at nowMs and not yet
// scheduled the next.
func (t *timeline) betweenPasses(nowMs float64) bool {
	return t.inFlight() == 0 || (t.schedulerDue && t.nowMs == nowMs)
}

// wakeScheduler makes the scheduler run at nowMs unless a pass is in flight.
func (t *timeline) wakeScheduler(nowMs float64) {
	if t.inFlight() == 0 {
		t.nowMs = nowMs
		t.schedulerDue = true
	}
}

// nextStartMs returns when a pass that is scheduled now starts: at once, or after the passes in flight.
func (t *timeline) nextStartMs() float64 { return max(t.nowMs, t.endMs, t.hangEndMs) }

// markBusy returns the start of the passes that are about to be added, like nextStartMs. If the GPUs have been idle
// before that start, it also closes the last busy period and begins a new one.
func (t *timeline) markBusy() (startMs float64) {
	if atMs := max(t.nowMs, t.hangEndMs); atMs > t.endMs {
		t.busyMs += t.endMs - t.busyFromMs
		t.busyFromMs = atMs
		t.endMs = atMs
	}
	return t.endMs
}

// addPass appends a pass that is scheduled now, and returns its start. continued is the number of requests that get a
// token in both this pass and the previous one; the pass log derives inter-token latencies from it.
func (t *timeline) addPass(cost latency.Duration, continued int) (startMs float64) {
	lastMs := t.endMs
	startMs = t.markBusy()
	switch launchedMs, isLaunched := t.launchEndMs(cost); {
	case t.pipeline != nil: // passes overlap, but startMs shows each as starting no earlier than the end of the last
		t.endMs = t.pipeline.add(max(t.nowMs, t.hangEndMs), t.passEndMs(0, cost), lastMs)
	case isLaunched:
		t.launchedMs = launchedMs
		t.passLog.Postpone(t.numCompleted, launchedMs)
		t.endMs = max(t.launchedPassEndMs(startMs, cost), launchedMs)
	default:
		t.endMs = t.passEndMs(startMs, cost)
	}

	t.passLog.Append(t.endMs, int32(continued))
	t.numScheduled++
	t.afterLastSingle = t.numScheduled
	return startMs
}

// launchEndMs returns when the scheduler's thread has launched a pass that it schedules now. It returns false if the
// launch needs no clock of its own: the model states none, or no other pass can be in flight during it.
func (t *timeline) launchEndMs(cost latency.Duration) (ms float64, ok bool) {
	if cost.LaunchMs == 0 || t.maxInFlight == 1 || t.pipeline != nil {
		return 0, false
	}
	return max(t.nowMs, t.hangEndMs) + float64(max(1, t.slowdown)*cost.LaunchMs), true
}

// launchedPassEndMs returns the end of a pass that is launched from now on, and that the GPU can begin at startMs. The
// launch overlaps with the passes before it. So the pass needs only the GPU's own time from startMs, but ends no
// earlier than it would on an idle GPU.
func (t *timeline) launchedPassEndMs(startMs float64, cost latency.Duration) float64 {
	aloneEndMs := t.passEndMs(max(t.nowMs, t.hangEndMs), cost)
	cost.PrefillMs -= cost.WaitMs
	return max(t.passEndMs(startMs, cost), aloneEndMs)
}

// addStretch appends planned passes, after a call of markBusy. More than maxInFlight passes may then be in flight,
// and the caller must complete the surplus.
func (t *timeline) addStretch(ends []float64, continued int) {
	t.passLog.Extend(ends, int32(continued))
	t.numScheduled += len(ends)
	t.endMs = ends[len(ends)-1]
}

// passEndMs returns the end time of a pass. The terms are added one by one, prefill first, so that they
// round as in AISimulate.
func (t *timeline) passEndMs(startMs float64, cost latency.Duration) float64 {
	if t.slowdown > 1 {
		return startMs + float64(t.slowdown*(cost.PrefillMs+cost.DecodeMs+t.passOverheadMs))
	}
	ms := startMs + cost.PrefillMs
	ms += cost.DecodeMs
	return ms + t.passOverheadMs
}

// toEndTimes replaces the durations of back-to-back decode passes by their end times.
func (t *timeline) toEndTimes(startMs float64, passes []float64) {
	endMs := startMs
	if t.slowdown > 1 || t.passOverheadMs != 0 {
		for i, ms := range passes {
			endMs = t.passEndMs(endMs, latency.Duration{DecodeMs: ms})
			passes[i] = endMs
		}
		return
	}

	// The fast path without slowdown or overhead gives the same bits with one addition for each pass.
	for i, ms := range passes {
		endMs += ms
		passes[i] = endMs
	}
}

// hang delays the passes in flight and their launch by ms, and lets no pass start before nowMs + ms.
func (t *timeline) hang(nowMs, ms float64) {
	t.hangEndMs = nowMs + ms
	if t.inFlight() > 0 {
		t.passLog.Delay(t.numCompleted, ms)
		t.endMs += ms
	}
	if t.launchedMs > t.nowMs {
		t.launchedMs += ms
	}
}

// cutShort ends the busy period at nowMs, because the passes in flight will never complete.
func (t *timeline) cutShort(nowMs float64) {
	t.endMs = max(t.busyFromMs, min(t.endMs, nowMs))
}

// takeOver continues the timeline of an engine that has crashed at nowMs. Passes count from 0 again.
func (t *timeline) takeOver(dead *timeline, nowMs float64) {
	t.nowMs = nowMs
	t.busyMs = dead.busyUntil(nowMs)
	t.slowdown = dead.slowdown
	t.hangEndMs = dead.hangEndMs
}

// busyUntil returns the device time used up to nowMs.
func (t *timeline) busyUntil(nowMs float64) float64 {
	return t.busyMs + max(0, min(t.endMs, nowMs)-t.busyFromMs)
}

// busyMeter measures how busy a timeline is from one reading to the next.
type busyMeter struct{ atMs, busyMs float64 }

// read returns the busy fraction of the time since the last reading.
func (m *busyMeter) read(t *timeline, nowMs float64) (fraction float64) {
	busyMs := t.busyUntil(nowMs)
	if nowMs > m.atMs {
		fraction = min(max(0, (busyMs-m.busyMs)/(nowMs-m.atMs)), 1)
	}
	*m = busyMeter{nowMs, busyMs}
	return fraction
}
