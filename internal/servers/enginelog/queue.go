package enginelog

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/metrics"
)

// waitsLong applies Little's law: the wait is the waiting requests divided by the rate of served ones.
func (s *Sample) waitsLong() bool { return 1000*s.Waiting*s.Seconds > metrics.LongWaitMs*s.served }

// backlog follows a queue since it was last empty. Clients that wait for their answers keep the queue of a saturated
// server short, while the same arrivals at fixed times would make it grow.
type backlog struct {
	seconds          float64
	lines            int
	waitedMs, served [6]float64 // of the latest lines
}

// add reports whether the queue stands: it has lasted, and its latest waits are more than a few forward passes.
func (b *backlog) add(s *Sample) (stands bool) {
	const leastSeconds, leastWaitMs = 60, 500
	if s.Waiting <= s.deferred {
		*b = backlog{}
		return false
	}
	oldest := b.lines % len(b.served)
	b.waitedMs[oldest] = float64(1000 * (s.Waiting - s.deferred) * s.Seconds)
	b.served[oldest] = s.served
	b.lines++
	b.seconds += s.Seconds
	hasLasted := b.seconds >= leastSeconds && b.lines >= len(b.served)
	return hasLasted && lists.Sum(b.waitedMs[:]) > leastWaitMs*lists.Sum(b.served[:])
}

// queue finds an engine's periods of overload, in which waits are long by the limits of a run, or the queue stands.
type queue struct {
	backlog         backlog
	served          float64
	delayed, period float64 // the requests of the earlier periods, and of the latest
	lines           int     // that are delayed
	waiting         float64 // their sum
}

func (q *queue) add(s *Sample) {
	q.served += s.served
	stands := q.backlog.add(s)
	s.Delayed = stands || s.waitsLong()
	if q.served == 0 { // the wait is unknown, but that for a KV transfer is usually short
		s.Delayed = s.Waiting > s.deferred
	}
	if !s.Delayed {
		q.delayed = q.allDelayed(0)
		q.period = 0
		return
	}
	q.period += s.served + s.Unserved
	q.lines++
	q.waiting += s.Waiting
}

// allDelayed counts the requests of all periods of overload, if the latest has some more.
func (q *queue) allDelayed(more float64) float64 {
	if q.period+more < metrics.LeastDelayed {
		return q.delayed
	}
	return q.delayed + q.period + more
}

// hasQueue reports whether periods of overload delay 1 % of the requests. If the log counts too few for that share,
// they must wait in a quarter of the busy samples.
func (from *Source) hasQueue() bool {
	q := &from.queue
	delayed := q.delayed
	if from.last.Delayed && q.served > 0 {
		delayed = q.allDelayed(from.last.Waiting)
	}
	isOften := q.lines > 0 && 4*q.lines >= from.Busy
	return delayed > 0 && 100*delayed >= q.served || q.served < 100 && isOften
}

// Overloaded returns the engines whose requests queue, the worst first.
func (l *Log) Overloaded() []*Source {
	all := lists.Filter(l.Engines, (*Source).hasQueue)
	slices.SortStableFunc(all, func(a, b *Source) int { return cmp.Compare(b.queue.waiting, a.queue.waiting) })
	return all
}

// HasQueue reports whether requests queue at any engine.
func (l *Log) HasQueue() bool { return len(l.Overloaded()) > 0 }
