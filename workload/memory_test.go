package workload_test

import (
	"cmp"
	"io"
	"slices"

	"github.com/reprise-sim/reprise/trace"
)

// memory is an in-memory trace. Its tasks may be unsorted.
type memory []*trace.Task

func (m memory) Header() trace.Header  { return m.trace().Header() }
func (m memory) Report() *trace.Report { return m.trace().Report() }
func (m memory) trace() trace.Trace    { return trace.Of(trace.Header{Format: "memory"}, m.sorted()...) }

// Tasks yields the tasks themselves, not copies, since tests know them by their address.
func (m memory) Tasks() (trace.Source, error) { return &pass{left: m.sorted()}, nil }

func (m memory) sorted() []*trace.Task {
	return slices.SortedStableFunc(slices.Values(m), func(a, b *trace.Task) int { return cmp.Compare(a.ReleaseMs, b.ReleaseMs) })
}

// pass streams tasks, then returns err, or io.EOF if err is nil.
type pass struct {
	left   []*trace.Task
	err    error
	closed bool
}

func (p *pass) Next() (*trace.Task, error) {
	if len(p.left) == 0 {
		if p.err != nil {
			return nil, p.err
		}
		return nil, io.EOF
	}
	t := p.left[0]
	p.left = p.left[1:]
	return t, nil
}

func (p *pass) Close() error {
	p.closed = true
	return nil
}

// request returns a task with a single call.
func request(id string, releaseMs float64) *trace.Task {
	return &trace.Task{ID: id, ReleaseMs: releaseMs, Nodes: []trace.Node{{ID: id, InputTokens: 100, OutputTokens: 50}}}
}
