package workload

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// ReportTasks reports every task, call and tool that the driver releases to tasks. The event loop must add each call's
// row of results to tasks itself.
func ReportTasks(tasks *metrics.Tasks) Option { return func(d *Driver) { d.tasks = tasks } }

// reportSingleCall reports a task of one call.
func (d *Driver) reportSingleCall(t *trace.Task, startMs float64) {
	if d.tasks != nil {
		result := d.tasks.Release(t.ID, 1, startMs)
		d.tasks.Send(result, math.NaN())
		d.tasks.End(result, startMs)
	}
}

// reportStart opens the result of a task run.
func (d *Driver) reportStart(p *taskRun, startMs float64) {
	if d.tasks == nil || d.primingSlots > 0 { // a task of priming calls has no result
		return
	}
	p.result = d.tasks.Release(p.task.ID, p.calls, startMs)
	for i := range p.task.Nodes {
		if p.task.Nodes[i].Kind == trace.Tool {
			p.result.ToolCalls++
		}
	}
	p.result.Resumed = p.resumed
	if !p.resumed {
		p.recordedMs = recordedRelease(p.task)
	}
	// With turns: recorded, calls start at their recorded times and no tool is played, so the tools are reported from
	// the recording.
	if d.recordedTurns == nil {
		return
	}
	for i, s := range newTimeline(p.task) {
		p.reportTool(i, startMs+s.StartMs/d.speedup, s.Ms/d.speedup)
	}
}

// reportSend reports a released node.
func (d *Driver) reportSend(q queuedCall) {
	p := q.run
	n := &p.task.Nodes[q.node]
	if d.tasks == nil || n.Kind != trace.LLM {
		return
	}
	// movedMs is how much later in its task the call is sent than in the recording.
	movedMs := math.NaN()
	if p.result != nil {
		movedMs = (q.atMs - p.result.StartMs) - (recordedStart(n) - p.recordedMs)
	}
	d.tasks.Send(p.result, movedMs)
	if d.independent && p.unreleased == 0 { // Done ignores independent tasks, so the last release closes them
		d.reportEnd(p)
	}
}

// reportEnd closes the result of a task run, if it has one.
func (d *Driver) reportEnd(p *taskRun) {
	if p.result != nil {
		d.tasks.End(p.result, p.endMs)
	}
}

// reportTool reports when a node ran, if it is a tool.
func (p *taskRun) reportTool(node int, startMs, ms float64) {
	if p.result != nil && p.task.Nodes[node].Kind == trace.Tool {
		p.result.Tools = append(p.result.Tools, metrics.Span{StartMs: startMs, Ms: ms})
	}
}
