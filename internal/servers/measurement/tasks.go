package measurement

import (
	"math"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// writeTasks writes the tasks.csv of a recording, and returns its summary. The requests alone do not show the
// tools and the failed attempts with which a task begins or ends.
func writeTasks(draft *rundir.Draft, t trace.Trace) (*metrics.TaskSummary, error) {
	file, err := draft.Tasks()
	if err != nil {
		return nil, err
	}
	results := metrics.NewTasks(metrics.Window{}, func(task *metrics.Task) error { return file.Add(*task) })
	defer results.Close()
	err = trace.Each(t, func(task *trace.Task) error { return addTask(results, task, t.Report().FirstMs) })
	if err != nil {
		return nil, err
	}
	return results.Summary(math.NaN())
}

// addTask adds a task at the recorded times of its nodes.
func addTask(results *metrics.Tasks, task *trace.Task, originMs float64) error {
	open := results.Release(task.ID, task.Calls(), math.Inf(1))
	open.EndMs = 0
	for i := range task.Nodes {
		n := &task.Nodes[i]
		recorded := tasks.Recorded(n)
		if recorded == nil || math.IsNaN(recorded.StartMs) {
			continue
		}
		startMs := recorded.StartMs - originMs
		ms, _ := tasks.Duration(n)
		open.StartMs = min(open.StartMs, startMs)
		open.EndMs = max(open.EndMs, startMs+ms)
		switch n.Kind {
		case trace.Tool:
			open.ToolCalls++
			open.Tools = append(open.Tools, metrics.Span{StartMs: startMs, Ms: ms})
		case trace.LLM:
			times, unusable := timesOf(n)
			results.Send(open, math.NaN())
			if err := results.Add(new(rowOf(call{Node: n}, startMs, times, unusable)), ms); err != nil {
				return err
			}
		}
	}
	open.StartMs = min(open.StartMs, open.EndMs)
	results.End(open, open.EndMs)
	return nil
}
