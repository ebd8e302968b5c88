package workload

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// meter follows the load that a driver really offers. At the end of the run, load.go judges from these records whether
// that was the load that was asked for.
type meter struct {
	driver *Driver // only read, except that recordTime removes the slots that no task will use again
	asked  Settings

	firstMs, lastMs float64 // when the first and the latest task started
	calls           int     // calls of the tasks that have started

	ages       ages      // measures the level of an open loop (level.go)
	occupancy  occupancy // measures the level of a closed loop
	emptied    int       // slots whose last task has ended
	burstCalls int       // calls that the idle cap moved to one instant

	// likeStarts holds the start times in which lockstep.go looks for synchronized clients. They are kept for users
	// whose tasks have similar output lengths, and for staggered slots (see isStaggered).
	likeStarts []float64
	outputs    metrics.Moments // output tokens of the first call of each task of staggered slots
}

// closedSlots returns the slots of a closed loop, or nil. Slots that only cap sampled arrivals give nil, because that
// is an open loop.
func (m *meter) closedSlots() *slots {
	s, _ := m.driver.starts.(*slots)
	return s
}

// recordStart records the start of a task.
func (m *meter) recordStart(t *trace.Task, startMs float64) {
	if m.driver.counts.Tasks == 0 {
		m.firstMs = startMs
	}
	m.lastMs = max(m.lastMs, startMs)
	m.calls += t.Calls()
	p := m.driver.profile
	repeatsLikeTasks := p != nil && p.users != nil && p.users.alike
	if repeatsLikeTasks && m.driver.counts.Tasks >= p.Users { // each user's first task is resumed, and has no real start
		m.likeStarts = append(m.likeStarts, startMs)
	}
	if m.isStaggered() {
		m.likeStarts = append(m.likeStarts, startMs)
		m.outputs.Add(float64(t.Nodes[0].OutputTokens))
	}
}

// isStaggered reports whether the run is a profile without users whose slots open one after the other ([RampSlots]).
func (m *meter) isStaggered() bool {
	s := m.closedSlots()
	p := m.driver.profile
	return s != nil && s.everyMs > 0 && p != nil && p.users == nil
}

// recordTime adds the time up to an event to the occupancy of a closed loop. It must be called before the event changes
// any count.
func (m *meter) recordTime(atMs float64) {
	d := m.driver
	s := m.closedSlots()
	if s == nil {
		return
	}
	calls := d.counts.InFlight
	if d.primingSlots > 0 { // priming calls are no part of the load
		calls = 0
	}
	atMs = min(atMs, d.cutOffMs())
	for d.nextTask == nil && len(s.freeMs) > 0 && s.freeMs[0].atMs <= atMs { // the trace has run out, so this slot stays empty
		m.occupancy.advance(s.freeMs[0].atMs, s.used-m.emptied, calls)
		s.freeMs.pop()
		m.emptied++
	}
	m.occupancy.advance(atMs, s.used-m.emptied, calls)
}

// recordSend counts a call that is due at dueMs if it belongs to the burst at [meter.wakeMs].
func (m *meter) recordSend(dueMs float64) {
	if m.driver.profiling() && math.Abs(dueMs-m.wakeMs()) < 1e-3 {
		m.burstCalls++
	}
}

// wakeMs returns the end of the first idle cap of a profile. All tasks that began the profile in a longer pause send
// their next call at that instant.
func (m *meter) wakeMs() float64 { return m.driver.profile.StartMs + capMs(m.driver.caps.TaskS) }

// recordEnd records the end of a call. Only completed calls count, since the event loop need not report the calls that
// the end of the run cuts off.
func (m *meter) recordEnd(f *sentCall, status metrics.Status, endMs float64) {
	if m.closedSlots() == nil && status == metrics.Completed {
		m.ages.add(f.sentMs-f.taskMs, endMs-f.taskMs)
	}
}
