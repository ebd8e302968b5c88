// Package taskgraph builds the graph of a task. An [Owner] connects calls that a format knows
// only by their session and time, by the rules in trace/formats/doc.go; [Graph] connects calls
// that name their dependencies.
package taskgraph

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Pause is the cause of a gap between two calls of an owner.
type Pause uint8

const (
	Unknown Pause = iota // becomes the delay of an edge
	Tool                 // becomes a tool node
	Person               // becomes a think node
)

// Notes for the report when a format lacks timing data.
const (
	NoteServiceTime = "think times measured from start to start, which include the recorded service time"
	NoteToolTime    = "tools without a recorded duration, taken as 0 ms"
)

// Owner is an agent or sub-agent. Its calls follow each other and form a session.
type Owner struct {
	pass    *readerkit.Pass
	task    *trace.Task
	session string
	turn    int32
	last    end   // its latest call; before the first one, the call that started the owner
	runs    int   // tools and waits since that call
	pending []end // nodes that the next call waits for
	joins   []join
}

// end is a node and when it ended. If open is set, only its start is known.
type end struct {
	node int32
	ms   float64
	open bool
}

type join struct {
	end
	fromMs float64
}

// Start makes t an empty task and returns its main agent.
func Start(p *readerkit.Pass, t *trace.Task, id string, releaseMs float64) *Owner {
	t.ID, t.ReleaseMs = id, releaseMs
	return &Owner{pass: p, task: t, session: id, last: end{node: -1}}
}

// Spawn starts a sub-agent, whose first call waits for the latest call of o.
func (o *Owner) Spawn(session string) *Owner {
	return &Owner{pass: o.pass, task: o.task, session: session, last: o.last}
}

// SpawnAfter is [Owner.Spawn] for a sub-agent that an earlier call with recorded times started.
func (o *Owner) SpawnAfter(call int32, session string) *Owner {
	_, endMs := times(&o.task.Nodes[call])
	return &Owner{pass: o.pass, task: o.task, session: session, last: end{node: call, ms: endMs}}
}

// Join makes the first call of o that starts at fromMs or later wait for a finished
// sub-agent, in place of its own previous call.
func (o *Owner) Join(child *Owner, fromMs float64) {
	if child.turn > 0 {
		o.joins = append(o.joins, join{child.last, fromMs})
	}
}

// Session returns the name of the owner's session.
func (o *Owner) Session() string { return o.session }

// Last returns the index of the owner's latest call.
func (o *Owner) Last() int32 { return o.last.node }

// Context returns the number of input and output tokens of the owner's latest call.
func (o *Owner) Context() int {
	if o.turn == 0 {
		return 0
	}
	n := &o.task.Nodes[o.last.node]
	return int(n.InputTokens) + int(n.OutputTokens)
}

// Keep puts the first keep tokens of the owner's context in front of the prompt of n. It
// reports false if the prompt would exceed 2^31 − 1 tokens.
func (o *Owner) Keep(n *trace.Node, keep int) bool {
	if keep+int(n.InputTokens) > math.MaxInt32 {
		return false
	}
	if keep > 0 {
		n.Extends = o.last.node
		n.Keep = int32(keep)
		n.InputTokens = n.InputTokens + int32(keep)
		n.Input = tasks.Context(&o.task.Nodes[n.Extends], n.Keep).Extend(keep, n.Input)
	}
	return true
}

// WantShorter is the Want text for a fault when [Owner.Keep] fails.
const WantShorter = "small enough for a context of at most 2,147,483,647 tokens"

// Call adds the owner's next call and returns it, valid until the next node is added. Its
// recorded times give the pause before it. A call without an id is named SESSION:TURN.
func (o *Owner) Call(n trace.Node, before Pause) *trace.Node {
	n.Session, n.Turn = o.session, o.turn
	if n.ID == "" {
		n.ID = o.session + ":" + strconv.Itoa(int(o.turn))
	}
	readerkit.Complete(&n)
	startMs, endMs := times(&n)
	n.After = o.edges(startMs, before)
	if n.After == nil {
		n.NotBeforeMs = Gap(o.task.ReleaseMs, startMs)
	}
	o.last = end{o.add(n), readerkit.Known(endMs, startMs), math.IsNaN(endMs)}
	o.turn = o.turn + 1
	o.runs = 0
	o.pending = o.pending[:0]
	return &o.task.Nodes[o.last.node]
}

// CallAfter is like [Owner.Call] with an explicit pause. If delayMs is NaN, it infers the pause.
func (o *Owner) CallAfter(n trace.Node, delayMs float64) *trace.Node {
	if o.turn == 0 || math.IsNaN(delayMs) {
		return o.Call(n, Unknown)
	}
	o.last.ms = math.NaN()
	call := o.Call(n, Unknown)
	call.After[0].DelayMs = delayMs
	return call
}

// edges returns the dependencies of the owner's next call.
func (o *Owner) edges(startMs float64, before Pause) []trace.Edge {
	own := len(o.pending)
	o.joins = slices.DeleteFunc(o.joins, func(j join) bool {
		if startMs >= j.fromMs {
			o.pending = append(o.pending, j.end)
		}
		return startMs >= j.fromMs
	})
	switch pause := Gap(o.last.ms, startMs); {
	case len(o.pending) > 0:
	case o.last.node < 0:
		return nil
	case o.turn == 0:
		return o.edge(trace.Edge{From: o.last.node, DelayMs: pause, Inferred: true})
	case o.last.open && !math.IsNaN(startMs-o.last.ms):
		o.pass.Note(NoteServiceTime)
		return o.edge(trace.Edge{From: o.last.node, DelayMs: pause, Inferred: true})
	case pause == 0 || before == Unknown:
		return o.edge(trace.Edge{From: o.last.node, DelayMs: pause})
	default:
		o.Run(before, "", math.NaN(), pause)
		own++
	}
	edges, latest := o.pass.Slab.Edges(len(o.pending)), 0
	for i, e := range o.pending {
		edges[i] = trace.Edge{From: e.node, Inferred: i >= own}
		if cmp.Less(o.pending[latest].ms, e.ms) {
			latest = i
		}
	}
	edges[latest].DelayMs = Gap(o.pending[latest].ms, startMs)
	return edges
}

// Run adds a tool or a person's pause after the owner's latest call; the next call waits
// for it. Runs of one call are parallel. Either time may be NaN. A tool that started before
// the call ended waits for the share of the output that was written by then.
func (o *Owner) Run(what Pause, name string, startMs, durationMs float64) *trace.Node {
	call := &o.task.Nodes[o.last.node]
	n := trace.Node{ID: call.ID + "/t" + strconv.Itoa(o.runs), Session: o.session, Name: name, Kind: trace.Tool,
		Line: call.Line, Extends: -1, DurationMs: Gap(0, durationMs)}
	if what == Person {
		n.Kind = trace.Think
	} else if math.IsNaN(durationMs) {
		o.pass.Note(NoteToolTime)
	}
	n.After = o.edge(trace.Edge{From: o.last.node, DelayMs: Gap(o.last.ms, startMs)})
	if from, to := times(call); startMs < to && from < to && call.OutputTokens > 0 {
		written := math.Round(float64(call.OutputTokens) * max(0, startMs-from) / (to - from))
		n.After[0] = trace.Edge{From: o.last.node, Trigger: trace.Output, AtOutput: max(1, int32(written)), Inferred: true}
	}
	o.pass.Record(&n, startMs, math.NaN(), startMs+n.DurationMs)
	o.runs++
	o.pending = append(o.pending, end{node: o.add(n), ms: startMs + n.DurationMs})
	return &o.task.Nodes[len(o.task.Nodes)-1]
}

// Detach makes the latest run a background one that no call waits for.
func (o *Owner) Detach() { o.pending = o.pending[:len(o.pending)-1] }

func (o *Owner) edge(e trace.Edge) []trace.Edge { return append(o.pass.Slab.Edges(1)[:0], e) }

func (o *Owner) add(n trace.Node) int32 {
	o.task.Nodes = append(o.task.Nodes, n)
	return int32(len(o.task.Nodes) - 1)
}

func times(n *trace.Node) (startMs, endMs float64) {
	if r := tasks.Recorded(n); r != nil {
		return r.StartMs, r.EndMs
	}
	return math.NaN(), math.NaN()
}

// Gap returns toMs − fromMs, or 0 if that is negative or NaN.
func Gap(fromMs, toMs float64) float64 {
	return readerkit.Known(max(0, jsonrow.Micros(toMs-fromMs)), 0)
}
