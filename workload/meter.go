package workload

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// meter follows the load that a driver really offers, and judges at the end whether that was the load
// that was asked for.
type meter struct {
	driver *Driver // the meter reads its state, and takes only slots that no task will use again
	asked  Settings

	firstMs, lastMs float64 // starts of tasks
	calls           int     // calls of the tasks that have started

	ages       ages      // used in an open loop
	occupancy  occupancy // used in a closed loop
	emptied    int       // slots whose last task has ended
	burstCalls int       // calls that the idle cap moved to one instant

	// likeStarts holds the starts of a population's whole tasks if those are alike, and those of staggered slots.
	likeStarts []float64
	outputs    metrics.Moments // output tokens of the first call of each task of staggered slots
}

// closedSlots returns the slots of a closed loop, or nil. Slots that cap drawn arrivals are none.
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
	if repeatsLikeTasks && m.driver.counts.Tasks >= p.Users {
		m.likeStarts = append(m.likeStarts, startMs)
	}
	if m.isStaggered() {
		m.likeStarts = append(m.likeStarts, startMs)
		m.outputs.Add(float64(t.Nodes[0].OutputTokens))
	}
}

// isStaggered reports whether the slots of a profile without users have opened one after the other.
func (m *meter) isStaggered() bool {
	s := m.closedSlots()
	p := m.driver.profile
	return s != nil && s.everyMs > 0 && p != nil && p.users == nil
}

// recordTime records the time up to an event, before the event changes anything.
func (m *meter) recordTime(atMs float64) {
	d := m.driver
	s := m.closedSlots()
	if s == nil {
		return
	}
	calls := d.counts.InFlight
	if d.primingSlots > 0 {
		calls = 0
	}
	atMs = min(atMs, d.cutOffMs())
	for d.nextTask == nil && len(s.freeMs) > 0 && s.freeMs[0].atMs <= atMs { // no task will take that slot
		m.occupancy.advance(s.freeMs[0].atMs, s.used-m.emptied, calls)
		s.freeMs.pop()
		m.emptied++
	}
	m.occupancy.advance(atMs, s.used-m.emptied, calls)
}

// recordSend records a call that is due at dueMs.
func (m *meter) recordSend(dueMs float64) {
	if m.driver.profiling() && math.Abs(dueMs-m.wakeMs()) < 1e-3 {
		m.burstCalls++
	}
}

// wakeMs returns the end of the first idle cap of a profile. All tasks that began the profile in a longer pause send
// their next call at that instant.
func (m *meter) wakeMs() float64 { return m.driver.profile.StartMs + capMs(m.driver.caps.TaskS) }

// recordEnd records the end of a call. Only completed ones count, since a loop need not report those
// that the end of the run cuts off.
func (m *meter) recordEnd(f *sentCall, status metrics.Status, endMs float64) {
	if m.closedSlots() == nil && status == metrics.Completed {
		m.ages.add(f.sentMs-f.taskMs, endMs-f.taskMs)
	}
}
