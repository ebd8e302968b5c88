package output

import (
	"errors"
	"io"
	"math"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// retrace writes a run's input tasks with their simulated times. Replaying the result with the same
// settings, arrival.speedup 1 and no copies reproduces the run.
type retrace struct {
	input   trace.Trace
	speedup float64
	zeroMs  float64 // recorded time of the run's start; NaN in a closed loop
	out     io.Writer
	seen    map[uint64]callTimes // offered calls, by hashed id
}

// callTimes holds a call's simulated times.
type callTimes struct {
	arrivalMs, firstMs, endMs float64
	accepted                  []int32 // tokens per pass; nil without speculation
}

// traceFile is the name of the output trace.
const traceFile = "trace.jsonl"

func newRetrace(a *workload.Settings, t trace.Trace, d *rundir.Draft) (*retrace, error) {
	r := &retrace{input: t, speedup: 1, zeroMs: math.NaN(), seen: map[uint64]callTimes{}}
	if a.Mode == workload.ModeTrace {
		r.speedup, r.zeroMs = a.Speedup, 0
		if a.Origin == workload.OriginFirst {
			r.zeroMs = t.Report().FirstMs
		}
	}
	out, err := d.File(traceFile)
	r.out = out
	return r, err
}

// observe records a finished call.
func (r *retrace) observe(row *metrics.Row) {
	m := callTimes{arrivalMs: row.ArrivalMs, firstMs: row.FirstMs, endMs: row.EndMs}
	if row.Bursts != nil {
		m.accepted = row.Bursts.Sizes
		if row.OutputTokens == row.RequestedTokens-1 { // readers take a list one token short to omit the first token
			m.accepted = append(m.accepted, 1)
		}
	}
	if row.OutputTokens == 0 {
		m.firstMs = math.NaN()
	}
	r.seen[token.Identity(row.Request)] = m
}

// write rereads the trace and writes each task that offered a call or has no calls.
func (r *retrace) write() error {
	w, err := trace.NewWriter(r.out, r.input.Header())
	if err != nil {
		return err
	}
	var starts []float64
	if math.IsNaN(r.zeroMs) {
		starts, err = r.starts()
		if err != nil {
			return err
		}
	}
	i := -1
	err = trace.Each(r.input, func(t *trace.Task) error {
		i++
		if t.Calls() > 0 && math.IsInf(r.firstMs(t), 1) {
			return nil
		}
		if starts != nil {
			t.ReleaseMs = starts[i]
		} else {
			t.ReleaseMs = (t.ReleaseMs - r.zeroMs) / r.speedup // as the driver computes it
		}
		r.retime(t)
		return w.Write(t)
	})
	return errors.Join(err, w.Close())
}

// starts estimates when each task of a closed loop took its slot: no later than its own calls and,
// because slots are taken in trace order, those of later tasks. The written tasks thus keep their
// order.
func (r *retrace) starts() ([]float64, error) {
	var starts []float64
	lastMs := 0.0
	err := trace.Each(r.input, func(t *trace.Task) error {
		firstMs := r.firstMs(t)
		if !math.IsInf(firstMs, 1) {
			lastMs = max(lastMs, firstMs)
		}
		starts = append(starts, max(0, firstMs)) // leading tools count as waiting for a slot
		return nil
	})
	for i := len(starts) - 1; i >= 0; i-- {
		lastMs = min(lastMs, starts[i])
		starts[i] = lastMs
	}
	return starts, err
}

// firstMs infers a task's release from its calls in the run. It returns +Inf if none was offered.
func (r *retrace) firstMs(t *trace.Task) float64 {
	first := math.Inf(1)
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if m, ok := r.seen[token.Identity(n.ID)]; ok && n.Kind == trace.LLM {
			first = min(first, m.arrivalMs-n.NotBeforeMs)
		}
	}
	return first
}

// retime replaces a task's recorded times with the simulated ones.
func (r *retrace) retime(t *trace.Task) {
	for i := range t.Nodes {
		n := &t.Nodes[i]
		r.scaleDelays(n)
		n.Details = withRecorded(n.Details, nil)
		if m, ok := r.seen[token.Identity(n.ID)]; ok && n.Kind == trace.LLM {
			n.Details = withRecorded(n.Details, &trace.Recorded{StartMs: m.arrivalMs, FirstTokenMs: m.firstMs, EndMs: m.endMs})
			if m.accepted != nil {
				n.Details.Accepted = m.accepted
			}
		}
	}
}

// scaleDelays applies the speedup to a node's delays.
func (r *retrace) scaleDelays(n *trace.Node) {
	n.NotBeforeMs /= r.speedup
	n.DurationMs /= r.speedup
	for i := range n.After {
		n.After[i].DelayMs /= r.speedup
	}
}

// withRecorded returns a copy of d with new recorded times, or nil if both are nil.
func withRecorded(d *trace.Details, at *trace.Recorded) *trace.Details {
	if d == nil && at == nil {
		return nil
	}
	c := optional.Or(d, trace.Details{})
	c.Recorded = at
	return &c
}
