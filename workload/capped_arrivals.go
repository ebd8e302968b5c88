package workload

import (
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// cappedArrivals is the [startPolicy] for a request rate with a concurrency limit. It starts a task once it has arrived
// and a slot is free. Latencies are measured from that start and so omit the wait for the slot, which is why this type
// counts that wait.
type cappedArrivals struct {
	*slots
	times *timetable

	started, held int     // tasks that have started, and how many of them had to wait for a slot
	waitMs        float64 // total wait of all held tasks
}

func (c *cappedArrivals) setNext(t *trace.Task) error { return c.times.setNext(t) }

func (c *cappedArrivals) nextStartMs(nowMs float64) float64 {
	return max(c.times.nextStartMs(nowMs), c.slots.nextStartMs(nowMs))
}

func (c *cappedArrivals) earliest(nowMs float64) float64 {
	return max(c.times.earliest(nowMs), c.slots.earliest(nowMs))
}

func (c *cappedArrivals) predictStart(t *trace.Task, offset int) float64 {
	return max(c.times.predictStart(t, offset), c.slots.predictStart(t, offset))
}

func (c *cappedArrivals) taskStarts() {
	c.started++
	if waitMs := c.opensMs() - c.times.nextStartMs(0); waitMs > 0 { // the slot became free after the task arrived
		c.held++
		c.waitMs += waitMs
	}
	c.slots.taskStarts()
}

func (c *cappedArrivals) arrivalMs(dueMs, _ float64) float64 { return dueMs }

// slots returns the slots of mode concurrency, or nil.
func (d *Driver) slots() *slots {
	switch g := d.starts.(type) {
	case *slots:
		return g
	case *cappedArrivals:
		return g.slots
	}
	return nil
}

// Findings reports a concurrency cap that held back at least one task in a hundred.
func (d *Driver) Findings() (f metrics.Findings) {
	if c, ok := d.starts.(*cappedArrivals); ok && c.held > 0 && 100*c.held >= c.started {
		f.Add("concurrency_cap", "The concurrency limit of %d held back %s of the arrivals for %s on average, which no latency includes: %s.",
			c.used+c.unused, human.Percent(float64(c.held)/float64(c.started)), human.Duration(c.waitMs/float64(c.held)),
			advice.On("arrival.concurrency", "raise --concurrency to offer the whole rate"))
	}
	return f
}
