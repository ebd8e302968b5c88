package workload

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// The speed that is assumed for a call whose duration was not recorded. It only decides where users
// start and how long they are measured.
const (
	assumedPromptTokenMs = 0.05
	assumedOutputTokenMs = 25
)

// cappedTimeline is how a task runs at its recorded pace under an idle cap: the limit on a pause between its calls
// ([IdleCaps]). It predicts the task's length without running it.
type cappedTimeline struct {
	line    timeline // start and duration of each node, without the cap
	removed []gap    // what the cap cuts out, in order: the beginning of each pause that is too long
	ms      float64  // the length of the task, with the cap
	pauseMs float64  // the longest time without a call, with the cap

	outputTokens int // summed over all calls
}

// newCappedTimeline runs each node as early as its edges allow. Recorded start times are ignored, because they include
// the recorded durations of tools and waits, which the settings may have changed.
func newCappedTimeline(t *trace.Task, capMs float64) *cappedTimeline {
	c := &cappedTimeline{line: make(timeline, len(t.Nodes))}
	var calls []metrics.Span
	endMs := 0.0
	for i := range t.Nodes {
		n := &t.Nodes[i]
		s := metrics.Span{StartMs: n.NotBeforeMs, Ms: expectedMs(n)}
		for _, e := range n.After {
			s.StartMs = max(s.StartMs, c.line.firedMs(e))
		}
		if n.Kind == trace.LLM {
			calls = append(calls, s)
			c.outputTokens += int(n.OutputTokens)
		}
		c.line[i] = s
		endMs = max(endMs, s.StartMs+s.Ms)
	}
	slices.SortStableFunc(calls, func(a, b metrics.Span) int { return cmp.Compare(a.StartMs, b.StartMs) })
	c.ms = endMs
	// Walk the pauses between the calls. idleMs is when all earlier calls have ended, and an empty call at the task's
	// end closes the last pause.
	idleMs := 0.0
	for _, s := range append(calls, metrics.Span{StartMs: endMs}) {
		c.pauseMs = max(c.pauseMs, min(s.StartMs-idleMs, capMs))
		if g := (gap{idleMs, s.StartMs - capMs}); g.toMs > g.fromMs {
			c.removed = append(c.removed, g)
			c.ms -= g.toMs - g.fromMs
		}
		idleMs = max(idleMs, s.StartMs+s.Ms)
	}
	return c
}

// expectedMs returns the recorded duration of a node. Without one, it estimates the time for the output and for the
// prompt tokens that are new, which are all but the n.Keep tokens of earlier context.
func expectedMs(n *trace.Node) float64 {
	if ms, known := tasks.Duration(n); known && (ms > 0 || n.Kind != trace.LLM) {
		return ms
	}
	return float64(assumedPromptTokenMs*float64(n.InputTokens-n.Keep)) + float64(assumedOutputTokenMs*float64(max(1, n.OutputTokens)))
}

// uncapped converts a time since the task's start with the cap to the same moment in c.line, which has no cap.
func (c *cappedTimeline) uncapped(ms float64) float64 {
	for _, g := range c.removed {
		if ms >= g.fromMs {
			ms += g.toMs - g.fromMs
		}
	}
	return ms
}

// busyMs returns how much longer the calls that are in flight at atMs keep running.
func (l timeline) busyMs(t *trace.Task, atMs float64) (ms float64) {
	for i, s := range l {
		if t.Nodes[i].Kind == trace.LLM && s.StartMs < atMs {
			ms = max(ms, s.StartMs+s.Ms-atMs)
		}
	}
	return ms
}

// cappedTimelines holds the [cappedTimeline] of every task of a trace, and totals over them.
type cappedTimelines struct {
	each    []*cappedTimeline
	ms      float64 // duration of all timelines, end to end
	pauseMs float64 // the longest
	calls   int

	taskCalls metrics.Moments // mean and spread of the number of calls in a task
	mostCalls int
}

// newCappedTimelines returns the timelines of a trace's tasks. The runs of a study may share them.
func newCappedTimelines(t trace.Trace, capMs float64) (*cappedTimelines, error) {
	return transform.Once(t, fmt.Sprint("timelines ", capMs), func() (*cappedTimelines, error) { return readTimelines(t, capMs) })
}

func readTimelines(t trace.Trace, capMs float64) (*cappedTimelines, error) {
	all := &cappedTimelines{}
	return all, trace.Each(t, func(task *trace.Task) error {
		if err := checkTask(task, 1); err != nil {
			return err
		}
		c := newCappedTimeline(task, capMs)
		all.each = append(all.each, c)
		all.ms += c.ms
		all.pauseMs = max(all.pauseMs, c.pauseMs)
		all.calls += task.Calls()
		all.taskCalls.Add(float64(task.Calls()))
		all.mostCalls = max(all.mostCalls, task.Calls())
		return nil
	})
}

// callEveryMs returns the mean time from one call of a user to the next.
func (c *cappedTimelines) callEveryMs() float64 { return c.ms / float64(max(1, c.calls)) }
