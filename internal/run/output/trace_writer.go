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

// traceWriter writes a run's input tasks with their simulated times. Replaying the result with the same
// settings, arrival.speedup 1 and no copies reproduces the run.
type traceWriter struct {
	input       trace.Trace
	speedup     float64
	originMs    float64 // recorded time of the run's start; NaN in a closed loop
	out         io.Writer
	timesByCall map[uint64]callTimes // offered calls, by hashed id
}

// callTimes holds a call's simulated times.
type callTimes struct {
	arrivalMs, firstTokenMs, endMs float64
	acceptedTokens                 []int32 // tokens per pass; nil without speculation
}

// traceFile is the name of the output trace.
const traceFile = "trace.jsonl"

func newTraceWriter(a *workload.Settings, t trace.Trace, d *rundir.Draft) (*traceWriter, error) {
	r := &traceWriter{
		input:       t,
		speedup:     1,
		originMs:    math.NaN(),
		timesByCall: map[uint64]callTimes{},
	}
	if a.Mode == workload.ModeTrace {
		r.speedup, r.originMs = a.Speedup, 0
		if a.Origin == workload.OriginFirst {
			r.originMs = t.Report().FirstMs
		}
	}

	out, err := d.File(traceFile)
	r.out = out
	return r, err
}

// observe records a finished call.
func (r *traceWriter) observe(row *metrics.Row) {
	times := callTimes{arrivalMs: row.ArrivalMs, firstTokenMs: row.FirstMs, endMs: row.EndMs}
	if row.Bursts != nil {
		times.acceptedTokens = row.Bursts.Sizes
		if row.OutputTokens == row.RequestedTokens-1 { // readers take a list one token short to omit the first token
			times.acceptedTokens = append(times.acceptedTokens, 1)
		}
	}
	if row.OutputTokens == 0 {
		times.firstTokenMs = math.NaN()
	}
	r.timesByCall[token.Identity(row.Request)] = times
}

// write rereads the trace and writes each task that offered a call or has no calls.
func (r *traceWriter) write() error {
	w, err := trace.NewWriter(r.out, r.input.Header())
	if err != nil {
		return err
	}

	// In a closed loop, a task is released when it takes a slot, and that time must be estimated.
	var starts []float64
	if math.IsNaN(r.originMs) {
		starts, err = r.estimateStarts()
		if err != nil {
			return err
		}
	}

	i := -1
	err = trace.Each(r.input, func(t *trace.Task) error {
		i++
		if t.Calls() > 0 && math.IsInf(r.inferReleaseMs(t), 1) {
			return nil
		}

		if starts != nil {
			t.ReleaseMs = starts[i]
		} else {
			t.ReleaseMs = (t.ReleaseMs - r.originMs) / r.speedup // as the driver computes it
		}
		r.retime(t)
		return w.Write(t)
	})
	return errors.Join(err, w.Close())
}

// estimateStarts estimates when each task of a closed loop took its slot: no later than its own calls and,
// because slots are taken in trace order, those of later tasks. The written tasks thus keep their
// order.
func (r *traceWriter) estimateStarts() ([]float64, error) {
	var starts []float64
	lastMs := 0.0
	err := trace.Each(r.input, func(t *trace.Task) error {
		firstMs := r.inferReleaseMs(t)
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

// inferReleaseMs infers a task's release from its calls in the run. It returns +Inf if none was offered.
func (r *traceWriter) inferReleaseMs(t *trace.Task) float64 {
	first := math.Inf(1)
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if m, ok := r.timesByCall[token.Identity(n.ID)]; ok && n.Kind == trace.LLM {
			first = min(first, m.arrivalMs-n.NotBeforeMs)
		}
	}
	return first
}

// retime replaces a task's recorded times with the simulated ones.
func (r *traceWriter) retime(t *trace.Task) {
	for i := range t.Nodes {
		n := &t.Nodes[i]
		r.scaleDelays(n)
		n.Details = withRecorded(n.Details, nil)
		if m, ok := r.timesByCall[token.Identity(n.ID)]; ok && n.Kind == trace.LLM {
			n.Details = withRecorded(n.Details, &trace.Recorded{
				StartMs:      m.arrivalMs,
				FirstTokenMs: m.firstTokenMs,
				EndMs:        m.endMs,
			})
			if m.acceptedTokens != nil {
				n.Details.Accepted = m.acceptedTokens
			}
		}
	}
}

// scaleDelays applies the speedup to a node's delays.
func (r *traceWriter) scaleDelays(n *trace.Node) {
	n.NotBeforeMs /= r.speedup
	n.DurationMs /= r.speedup
	for i := range n.After {
		n.After[i].DelayMs /= r.speedup
	}
}

// withRecorded returns a copy of d with new recorded times, or nil if both are nil.
func withRecorded(d *trace.Details, recorded *trace.Recorded) *trace.Details {
	if d == nil && recorded == nil {
		return nil
	}
	c := optional.Or(d, trace.Details{})
	c.Recorded = recorded
	return &c
}
