package readerkit

import (
	"io"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// shift returns t with its times relative to originMs.
func shift(t trace.Trace, originMs float64) trace.Trace {
	if originMs == 0 {
		return t
	}
	r := *t.Report()
	r.FirstMs, r.LastMs = tasks.Moved(r.FirstMs, -originMs), tasks.Moved(r.LastMs, -originMs)
	for _, n := range r.Failed {
		n.Details.Recorded.StartMs -= originMs
		n.Details.Recorded.EndMs -= originMs
	}
	return &tasks.Derived{Head: t.Header(), Counts: r, Open: func() (trace.Source, error) {
		src, err := t.Tasks()
		if err != nil {
			return nil, err
		}
		return tasks.Map(src, func(task *trace.Task) bool { tasks.Move(task, -originMs); return true }), nil
	}}
}

// Regroup reads t into memory and regroups its tasks with group.
func Regroup(t trace.Trace, group func([]*trace.Task) []*trace.Task) (trace.Trace, error) {
	all, err := tasks.All(t)
	if err != nil {
		return nil, err
	}
	all = group(all)
	slices.SortStableFunc(all, tasks.ByRelease)
	r := *t.Report()
	r.Tasks = len(all)
	r.Untimed = len(all)
	r.Independent = len(all) == r.Calls
	if i := slices.IndexFunc(all, func(t *trace.Task) bool { return !math.IsNaN(t.ReleaseMs) }); i >= 0 {
		r.Untimed = i
		r.FirstMs = all[i].ReleaseMs
		r.LastMs = all[len(all)-1].ReleaseMs
	}
	return &tasks.Derived{Head: t.Header(), Counts: r, Open: func() (trace.Source, error) {
		next := 0
		return tasks.Func(func() (*trace.Task, error) {
			next++
			if next > len(all) {
				return nil, io.EOF
			}
			return all[next-1].Clone(), nil
		}), nil
	}}, nil
}

// Requests opens a format whose rows are documents with many independent requests. Each
// call that parse returns becomes a task, released at its recorded start.
func Requests(inputs []*trace.Input, h trace.Header, parse func(p *Pass, v jsonrow.Value) []trace.Node) (trace.Trace, error) {
	t, err := Tasks(h, func(p *Pass, v jsonrow.Value, t *trace.Task) error {
		t.ReleaseMs, t.Nodes = trace.Untimed(), parse(p, v)
		if len(t.Nodes) == 0 && !p.Failed() {
			v.Refuse("no successful request", "at least one", usererr.New("the result has no successful request"))
		}
		return nil
	}).Open(inputs, Options{})
	if err != nil {
		return nil, err
	}
	return Regroup(t, func(documents []*trace.Task) (all []*trace.Task) {
		for _, d := range documents {
			for i := range d.Nodes {
				n := &d.Nodes[i]
				task := &trace.Task{ID: n.ID, ReleaseMs: trace.Untimed(), Nodes: d.Nodes[i : i+1]}
				if r := tasks.Recorded(n); r != nil {
					task.ReleaseMs = r.StartMs
				}
				all = append(all, task)
			}
		}
		return all
	})
}
