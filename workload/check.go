package workload

import (
	"fmt"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace"
)

// Check verifies that a trace has the data that the settings need. [New] calls it too.
func Check(t trace.Trace, s Settings) error {
	s.ImplyMode()
	switch r := t.Report(); {
	case t.Header().TextOnly:
		return &setting.Error{Field: "trace.tokenizer", Value: "not set",
			Want: "the folder with a model's tokenizer.json " + giveTokenizer + ": the trace has text but no token counts"}
	case r.Calls > math.MaxInt32:
		return fmt.Errorf("trace: got %d calls, expected at most %d", r.Calls, math.MaxInt32)
	case s.Mode == ModeTrace && r.Untimed > 0 && (r.Tasks > 1 || s.scale() != 1): // a single task starts at once
		return refuseUntimed(t)
	case s.Mode == ModeTrace && s.span(r) > trace.MaxMs:
		return &setting.Error{Field: "arrival.speedup", Value: s.Speedup,
			Want: fmt.Sprintf("a larger value: the last task would arrive at %v ms, more than %g", s.span(r), float64(trace.MaxMs))}
	case s.Mode == ModeTrace && s.Turns == TurnsRecorded:
		return checkRecordedStarts(t)
	case s.Speedup < 1, strings.Contains(s.Tools+s.Think, ":"): // these may lengthen pauses; ":" is in scaled:X and fixed:MS
		return checkPauses(t, s)
	}
	return nil
}

// refuseUntimed returns an error that names the first untimed task.
func refuseUntimed(t trace.Trace) error {
	r := t.Report()
	return trace.Each(t, func(task *trace.Task) error {
		if !math.IsNaN(task.ReleaseMs) {
			return nil
		}
		name := task.ID
		if len(task.Nodes) == 1 {
			name = task.Nodes[0].ID
		}
		want := fmt.Sprintf("an arrival timestamp of each task (%d of %d have none, the first is %q, line %d), or mode concurrency",
			r.Untimed, r.Tasks, name, task.Nodes[0].Line)
		hints := append([]string{want, "--rate R or --concurrency N runs a trace without times, and --arrival burst a batch job",
			"if each row stands for many requests, leave out the file, and give --input, --output and --rate"}, r.Notes...)
		return &setting.Error{Field: "arrival.mode", Value: ModeTrace, Want: strings.Join(hints, "\n  ")}
	})
}

// span returns the run time at which the last task arrives in mode trace.
func (s *Settings) span(r *trace.Report) float64 {
	if s.Origin == OriginFirst {
		return (r.LastMs - r.FirstMs) / s.Speedup
	}
	return r.LastMs / s.Speedup
}

// checkPauses rejects a trace if a speedup below 1, a scale factor or a fixed duration makes any pause
// too long.
func checkPauses(t trace.Trace, s Settings) error {
	err := trace.Each(t, func(task *trace.Task) error { return CheckTask(task, s) })
	if err != nil {
		return fmt.Errorf("trace: %w", err)
	}
	return nil
}

// checkRecordedStarts reads a trace and refuses calls without a recorded start.
func checkRecordedStarts(t trace.Trace) error {
	var first trace.Node
	lacking := 0
	err := trace.Each(t, func(task *trace.Task) error {
		for i := range task.Nodes {
			if lacksRecordedStart(&task.Nodes[i]) {
				if lacking == 0 {
					first = task.Nodes[i]
				}
				lacking++
			}
		}
		return nil
	})
	if lacking == 0 || err != nil {
		return err
	}
	return &setting.Error{Field: "arrival.turns", Value: TurnsRecorded,
		Want: fmt.Sprintf("recorded.start_ms of each call that waits for others (%d have none, the first is node %q, line %d), or after_previous",
			lacking, first.ID, first.Line)}
}

// lacksRecordedStart reports whether a call with dependencies has no recorded start.
func lacksRecordedStart(n *trace.Node) bool {
	if n.Kind != trace.LLM || len(n.After) == 0 {
		return false
	}
	return !finite(recordedStart(n))
}

// CheckTask verifies that a task can run to completion. The driver checks every task.
func CheckTask(t *trace.Task, s Settings) error {
	if s.Mode == ModeTrace {
		return checkTask(t, s.Speedup)
	}
	return checkTask(t, 1)
}

// checkTask verifies that nodes depend only on earlier nodes and that all pauses are in range.
func checkTask(t *trace.Task, speedup float64) error {
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if err := checkPause(n, "not_before_ms", n.NotBeforeMs, speedup); err != nil {
			return err
		}
		if err := checkPause(n, "duration_ms", n.DurationMs, speedup); err != nil {
			return err
		}
		for k := range n.After {
			e := &n.After[k]
			if e.From < 0 || int(e.From) >= i {
				return orderError(t, int32(i), e.From)
			}
			if err := checkPause(n, "delay_ms", e.DelayMs, speedup); err != nil {
				return err
			}
		}
	}
	return nil
}

// orderError returns the error for an edge whose source is not an earlier node. It names the cycle, if any.
func orderError(t *trace.Task, i, from int32) error {
	n := &t.Nodes[i]
	if path := findPath(t, from, i, make([]bool, len(t.Nodes))); path != nil {
		return fmt.Errorf("line %d: node %q: after: got %s, expected no dependency cycle", n.Line, n.ID, n.ID+path.String())
	}
	return fmt.Errorf("line %d: node %q: after: got node number %d of the task, expected one of the %d above it", n.Line, n.ID, from, i)
}

// dependencyPath lists node ids, each of which depends on the next.
type dependencyPath []string

func (w dependencyPath) String() string {
	const most = 8
	text := ""
	for i, id := range w {
		if i == most && len(w) > most+1 {
			return text + " waits for … waits for " + w[len(w)-1]
		}
		text += " waits for " + id
	}
	return text
}

// findPath returns a dependency path from a node to goal, or nil. seen marks visited nodes.
func findPath(t *trace.Task, from, goal int32, seen []bool) dependencyPath {
	switch {
	case from < 0 || int(from) >= len(t.Nodes) || seen[from]:
		return nil
	case from == goal:
		return dependencyPath{t.Nodes[from].ID}
	}
	seen[from] = true
	for _, e := range t.Nodes[from].After {
		if rest := findPath(t, e.From, goal, seen); rest != nil {
			return append(dependencyPath{t.Nodes[from].ID}, rest...)
		}
	}
	return nil
}

func checkPause(n *trace.Node, field string, ms, speedup float64) error {
	switch {
	case !(ms >= 0 && finite(ms)):
		return fmt.Errorf("line %d: node %q: %s: got %v, expected a finite number of at least 0", n.Line, n.ID, field, ms)
	case ms/speedup > trace.MaxMs:
		return fmt.Errorf("line %d: node %q: %s: got %v at speedup %v, expected at most %g ms", n.Line, n.ID, field, ms, speedup, float64(trace.MaxMs))
	}
	return nil
}

func finite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

var giveTokenizer = advice.Declare("trace.tokenizer", "(--tokenizer DIR)")
