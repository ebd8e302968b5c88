package workload

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// meter follows the load that a driver really offers.
type meter struct {
	asked Settings

	firstMs, lastMs float64 // starts of tasks
	calls           int     // of the tasks that have started

	ages       ages      // of an open loop
	occupancy  occupancy // of a closed loop
	emptied    int       // slots whose last task has ended
	burstCalls int       // calls that the idle cap moved to one instant

	likeStarts []float64 // of the whole tasks of a population, if those are alike
}

// closedSlots returns the slots of a closed loop, or nil. Slots that cap drawn arrivals are none.
func (d *Driver) closedSlots() *slots {
	s, _ := d.starts.(*slots)
	return s
}

// meterStart records the start of a task.
func (d *Driver) meterStart(t *trace.Task, startMs float64) {
	m := &d.meter
	if d.counts.Tasks == 0 {
		m.firstMs = startMs
	}
	m.lastMs = max(m.lastMs, startMs)
	m.calls += t.Calls()
	p := d.profile
	repeatsLikeTasks := p != nil && p.users != nil && p.users.alike
	if repeatsLikeTasks && d.counts.Tasks >= p.Users {
		m.likeStarts = append(m.likeStarts, startMs)
	}
}

// meterTime records the time up to an event, before the event changes anything.
func (d *Driver) meterTime(atMs float64) {
	s := d.closedSlots()
	m := &d.meter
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

// meterSend records a call that is due at dueMs.
func (d *Driver) meterSend(dueMs float64) {
	if d.profiling() && math.Abs(dueMs-d.wakeMs()) < 1e-3 {
		d.meter.burstCalls++
	}
}

// wakeMs returns when the tasks go on that began a profile with a pause above the idle cap.
func (d *Driver) wakeMs() float64 { return d.profile.StartMs + capMs(d.caps.TaskS) }

// meterEnd records the end of a call. Only completed ones count, since a loop need not report those
// that the end of the run cuts off.
func (d *Driver) meterEnd(f *sentCall, status metrics.Status, endMs float64) {
	if d.closedSlots() == nil && status == metrics.Completed {
		d.meter.ages.add(f.sentMs-f.taskMs, endMs-f.taskMs)
	}
}
