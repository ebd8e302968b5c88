package workload

import (
	"errors"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// Certain returns a predicate that reports whether a call falls within [Limits].Requests at any server
// speed. With several sessions, speed affects the order of calls, so a call qualifies only if both a
// very fast and a very slow server would receive it.
func Certain(t trace.Trace, s Settings, l Limits) (func(id string) bool, error) {
	if l.Requests == nil || int64(*l.Requests) >= int64(t.Report().Calls) {
		return func(string) bool { return true }, nil
	}
	const fastMs, slowMs = 0.01, 3600e3
	fast, errFast := releasedAt(fastMs, t, s, l.Requests)
	slow, errSlow := releasedAt(slowMs, t, s, l.Requests)
	return func(id string) bool { return fast[id] && slow[id] }, errors.Join(errFast, errSlow)
}

// releasedAt plays the trace against an imaginary server on which every call takes callMs, and returns the ids of the
// calls that are released within the limit.
func releasedAt(callMs float64, t trace.Trace, s Settings, limit *int) (map[string]bool, error) {
	d, err := New(t, s, Limits{Requests: limit})
	if err != nil {
		return nil, err
	}
	type running struct {
		row, tokens int32
		endMs       float64
	}
	var open []running // sorted by end time
	released := map[string]bool{}
	for sent := 0; sent < *limit && d.Err() == nil; {
		now := d.Next()
		if len(open) > 0 && open[0].endMs <= now {
			now = open[0].endMs
			d.Done(open[0].row, Outcome{Status: metrics.Completed, OutputTokens: open[0].tokens}, now)
			open = open[1:]
		} else if math.IsInf(now, 1) {
			break
		}
		for _, c := range d.Release(now, nil) {
			n := &c.Task.Nodes[c.Node]
			released[strings.Clone(n.ID)] = true
			open = append(open, running{c.Row, n.OutputTokens, now + callMs})
			sent++
		}
	}
	return released, errors.Join(d.Err(), d.Close())
}
