package enginelog

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/lists"
	"github.com/reprise-sim/reprise/internal/servers/tally"
)

// waitsLong applies Little's law: the wait is the waiting requests divided by the rate of served ones.
func (s *Sample) waitsLong() bool { return 1000*s.Waiting*s.Seconds > tally.LongWaitMs*s.served }

// queue finds an engine's periods of overload, by the limits that hold for a run.
type queue struct {
	served          float64
	delayed, period float64 // the requests of the earlier periods, and of the latest
	lines           int     // with a long wait
	waiting         float64 // their sum
}

func (q *queue) add(s *Sample) {
	q.served += s.served
	s.Delayed = s.waitsLong()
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
	if q.period+more < tally.LeastDelayed {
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
	all := lists.Where(l.Engines, (*Source).hasQueue)
	slices.SortStableFunc(all, func(a, b *Source) int { return cmp.Compare(b.queue.waiting, a.queue.waiting) })
	return all
}

// HasQueue reports whether requests queue at any engine.
func (l *Log) HasQueue() bool { return len(l.Overloaded()) > 0 }
