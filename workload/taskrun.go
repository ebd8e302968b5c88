package workload

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// taskRun is the state of a running task. Tools and waits have known durations, so their end follows from
// their start. Only calls, and tools that the loop runs, go through the queue.
//
// A task run is finished when it has no call to release and none in flight. It holds its slot until endMs,
// which a trailing tool may extend.
type taskRun struct {
	task     *trace.Task
	planned  *trace.Task // the task as read, once delta.go has shortened its prompts; otherwise nil
	startMs  float64
	order    int64   // position of the task in the trace
	speedup  float64 // divides pauses
	queue    *heap
	runsTool func(*trace.Node) bool // which tools the loop runs; nil: none
	// announce, if set, is called for each queued call.
	announce func(t *trace.Task, node int32, dueMs float64)
	byID     bool // release simultaneous calls in id order

	result     *metrics.OpenTask // nil: not reported
	recordedMs float64           // the start of the task run, on the clock of the recording

	resumed bool    // the task starts in its middle, under a snapshot or a population
	busyMs  float64 // when the call inside which the task was resumed would end; no idle cap applies before
	awaited bool    // the profile lasts until this task has ended, see [FinishTasks]

	nodes []nodeState // parallel to task.Nodes
	edges []outEdge

	unreleased int     // calls, and tools that the loop runs, that are not yet released
	calls      int     // unreleased calls only
	queued     int     // unreleased nodes in the queue
	running    int     // in flight
	endMs      float64 // the latest end of a node that is known so far
	failed     bool
}

// nodeState holds the open dependencies of a node and its outgoing edges.
type nodeState struct {
	readyMs float64 // earliest start known so far
	missing int     // incoming edges that have not fired
	out     int     // first outgoing edge, or none
	queued  bool
}

// outEdge is an edge, seen from its source. The edges of one source form a linked list through next.
type outEdge struct {
	*trace.Edge
	to    int // dependent node
	next  int // next edge from the same source, or none
	fired bool
}

// none stands for no node or edge, where an index is expected.
const none = -1

// queuedCall is a call whose dependencies are met. The queue is ordered by (time, line, task, node).
// line is set only with turns: recorded, where simultaneous calls keep their file order.
type queuedCall struct {
	atMs  float64
	line  int32
	order int64
	run   *taskRun
	node  int32 // none: the end of the task run
}

func (d *queuedCall) before(o *queuedCall) bool {
	return d.atMs < o.atMs || d.atMs == o.atMs && d.winsTie(o)
}

// winsTie orders two calls that are due at the same time, so that every run releases them alike.
func (d *queuedCall) winsTie(o *queuedCall) bool {
	switch {
	case d.run != nil && d.run.byID && d.id() != o.id():
		return d.id() < o.id()
	case d.line != o.line:
		return d.line < o.line
	case d.order != o.order:
		return d.order < o.order
	}
	return d.node < o.node
}

func (d *queuedCall) id() string {
	if d.node == none {
		return ""
	}
	return d.run.task.Nodes[d.node].ID
}

// progress says how far a node has come: sent (0), k output tokens generated (k), or ended.
type progress int32

const (
	sent  progress = 0
	ended progress = math.MaxInt32
)

// fires reports whether an outgoing edge has fired at progress m. An edge waits for its source to be sent (Dispatch),
// to reach an output token (Output), or to end. The end of a call fires all its Output edges, even if the output was
// shorter than planned.
func (m progress) fires(e *trace.Edge) bool {
	switch e.Trigger {
	case trace.Dispatch:
		return m >= sent
	case trace.Output:
		return m >= progress(e.AtOutput)
	}
	return m == ended
}

// isSingleCall reports whether a task is one call without a delay. Such a task needs no taskRun.
func isSingleCall(t *trace.Task) bool {
	if len(t.Nodes) != 1 {
		return false
	}
	n := &t.Nodes[0]
	return n.Kind == trace.LLM && len(n.After) == 0 && n.NotBeforeMs == 0
}

// newTaskRun returns the initial state of a task that starts at startMs.
func newTaskRun(t *trace.Task, order int64, startMs, speedup float64, queue *heap, runs func(*trace.Node) bool) *taskRun {
	p := &taskRun{
		task: t, order: order, speedup: speedup, queue: queue, runsTool: runs,
		nodes: make([]nodeState, len(t.Nodes)), calls: t.Calls(), endMs: startMs,
	}
	for i := range t.Nodes {
		n := &t.Nodes[i]
		if p.runsInLoop(n) {
			p.unreleased++
		}
		p.nodes[i] = nodeState{readyMs: startMs + n.NotBeforeMs/speedup, missing: len(n.After), out: none}
	}
	return p
}

// runsInLoop reports whether the driver hands a node to the loop. That loop is the event loop that owns the driver. Any
// other node simply ends after its known duration.
func (p *taskRun) runsInLoop(n *trace.Node) bool {
	return n.Kind == trace.LLM || p.runsTool != nil && p.runsTool(n)
}

// start schedules the root nodes.
func (p *taskRun) start() {
	p.linkEdges()
	for i := range p.task.Nodes {
		if len(p.task.Nodes[i].After) == 0 {
			p.ready(i)
		}
	}
}

// startRecorded ignores dependencies and queues each later call at its recorded start,
// which already includes tools and waits.
func (p *taskRun) startRecorded(tt *timetable) {
	startMs := p.endMs // no node has run yet, so this is still the task's start
	for i := range p.task.Nodes {
		switch n := &p.task.Nodes[i]; {
		case n.Kind != trace.LLM:
		case len(n.After) > 0:
			p.push(queuedCall{atMs: max(startMs, tt.at(n.Details.Recorded.StartMs)), line: n.Line, node: int32(i)})
		default:
			p.push(queuedCall{atMs: p.nodes[i].readyMs, line: n.Line, node: int32(i)})
		}
	}
}

// linkEdges builds each node's list of outgoing edges, sorted by target.
func (p *taskRun) linkEdges() {
	count := 0
	for i := range p.nodes {
		count += p.nodes[i].missing
	}
	p.edges = make([]outEdge, 0, count)
	for i := len(p.nodes) - 1; i >= 0; i-- {
		for k := range p.task.Nodes[i].After {
			e := &p.task.Nodes[i].After[k]
			from := &p.nodes[e.From]
			p.edges = append(p.edges, outEdge{Edge: e, to: i, next: from.out})
			from.out = len(p.edges) - 1
		}
	}
}

// ready is called when all edges into a node have fired. It queues a node that the loop runs. Any other node has a
// known duration, so its edges fire right away, with times that may lie in the future.
func (p *taskRun) ready(i int) {
	at := p.nodes[i].readyMs
	n := &p.task.Nodes[i]
	if p.runsInLoop(n) {
		p.push(queuedCall{atMs: at, node: int32(i)})
		return
	}
	end := at + n.DurationMs/p.speedup
	p.endMs = max(p.endMs, end)
	p.reportTool(i, at, n.DurationMs/p.speedup)
	p.reach(i, sent, at)
	p.reach(i, ended, end)
}

func (p *taskRun) push(d queuedCall) {
	d.order = p.order
	d.run = p
	p.queue.push(d)
	p.queued++
	p.nodes[d.node].queued = true
	if p.announce != nil {
		p.announce(p.task, d.node, d.atMs)
	}
}

// reach records that node i reached m at atMs, and fires the satisfied edges.
func (p *taskRun) reach(i int, m progress, atMs float64) {
	for k := p.nodes[i].out; k != none; k = p.edges[k].next {
		e := &p.edges[k]
		if e.fired || !m.fires(e.Edge) {
			continue
		}
		e.fired = true
		to := &p.nodes[e.to]
		to.readyMs = max(to.readyMs, atMs+e.DelayMs/p.speedup)
		to.missing--
		if to.missing == 0 {
			p.ready(e.to)
		}
	}
}

// release records that a queued call has been sent at atMs.
func (p *taskRun) release(i int32, atMs float64) {
	p.queued--
	p.nodes[i].queued = false
	p.unreleased--
	p.running++
	if p.task.Nodes[i].Kind == trace.LLM {
		p.calls--
	}
	p.reach(int(i), sent, atMs)
}

// end records that a call in flight has ended.
func (p *taskRun) end(i int32, atMs float64) {
	p.running--
	p.endMs = max(p.endMs, atMs)
	p.reportTool(int(i), p.nodes[i].readyMs, atMs-p.nodes[i].readyMs)
	if !p.failed {
		p.reach(int(i), ended, atMs)
	}
}

// fail records a failed call at atMs and drops the rest of the task. jobs counts the dropped calls and
// executed tools; calls counts only the calls.
func (p *taskRun) fail(atMs float64) (jobs, calls int) {
	p.running--
	p.endMs = atMs
	p.failed = true
	if p.queued > 0 {
		p.queue.removeAll(func(d queuedCall) bool { return d.run == p })
		p.queued = 0
	}
	jobs = p.unreleased
	p.unreleased = 0
	calls = p.calls
	p.calls = 0
	return jobs, calls
}

// finished reports whether the task run has no pending or running nodes. endMs may still be in the future.
func (p *taskRun) finished() bool { return p.unreleased == 0 && p.running == 0 }

// awaitedOutput returns the smallest output position of a call that another node waits for, or 0.
func (p *taskRun) awaitedOutput(i int32) int32 {
	var at int32
	if p.failed {
		return 0
	}
	for k := p.nodes[i].out; k != none; k = p.edges[k].next {
		e := &p.edges[k]
		awaitsOutput := e.Trigger == trace.Output && !e.fired
		if awaitsOutput && (at == 0 || e.AtOutput < at) {
			at = e.AtOutput
		}
	}
	return at
}
