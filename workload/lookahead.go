package workload

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/trace"
)

// peekSource is a trace.Source with look-ahead.
type peekSource struct {
	trace.Source
	buffered  []*trace.Task // read ahead and not yet taken
	end       error         // error or io.EOF after the buffered tasks; nil until reached
	announced int           // number of buffered tasks already announced
}

// Next implements [trace.Source].
func (e *peekSource) Next() (*trace.Task, error) {
	if len(e.buffered) == 0 && e.end == nil {
		return e.Source.Next()
	}
	t := e.peek(0)
	if t == nil {
		return nil, e.end
	}
	e.buffered[0] = nil
	e.buffered = e.buffered[1:]
	e.announced = max(0, e.announced-1)
	return t, nil
}

// peek returns the task i positions ahead, or nil.
func (e *peekSource) peek(i int) *trace.Task {
	for len(e.buffered) <= i && e.end == nil {
		t, err := e.Source.Next()
		if err != nil {
			e.end = err
			return nil
		}
		e.buffered = append(e.buffered, t)
	}
	if i >= len(e.buffered) {
		return nil
	}
	return e.buffered[i]
}

// LookAhead announces ([Announce]) the first calls of all tasks that are certain to start by untilMs, and keeps these
// tasks in memory. Without a call of LookAhead, only the next task is announced. The result is the start of the first
// task after untilMs, or +Inf if that is unknown.
func (d *Driver) LookAhead(untilMs float64) (nextMs float64) {
	if d.announce == nil || d.halted() || d.nextTask == nil {
		return math.Inf(1)
	}
	// Count one call for d.nextTask and for each announced task, and stop where the request limit would.
	for s := d.source; d.counts.Offered+s.announced+1 < d.limit; s.announced++ {
		t := s.peek(s.announced)
		if t == nil {
			break
		}
		startMs := d.starts.predictStart(t, s.announced+1)
		if startMs > untilMs {
			return startMs
		}
		d.announceStart(t, startMs)
	}
	return math.Inf(1)
}

// announceStart announces the calls of a task that have no dependencies.
func (d *Driver) announceStart(t *trace.Task, startMs float64) {
	for i := range t.Nodes {
		if n := &t.Nodes[i]; len(n.After) == 0 && n.Kind == trace.LLM {
			d.announce(t, int32(i), startMs+n.NotBeforeMs/d.speedup)
		}
	}
}

// sortTasks reads all tasks ahead and puts them in AISimulate's order: by position in the source corpus, and then by
// id.
func (e *peekSource) sortTasks() {
	// Each peek buffers one more task.
	for e.peek(len(e.buffered)) != nil {
	}
	slices.SortStableFunc(e.buffered, byOrdinal)
}

func byOrdinal(a, b *trace.Task) int {
	return cmp.Or(cmp.Compare(a.Ordinal, b.Ordinal), cmp.Compare(a.ID, b.ID))
}
