package agentlog

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/taskgraph"
)

// Tools of both programs that start a sub-agent, that wait for one that runs in the background, and
// that give more work to one that has answered.
var (
	spawnTools   = []string{"Task", "Agent", "spawn_agent"}
	waitTools    = []string{"TaskOutput", "AgentOutputTool", "wait", "wait_agent"}
	messageTools = []string{"Task", "Agent", "SendMessage", "send_input", "send_message", "followup_task"}
)

// anyAgent stands in [call.answers] for all sub-agents that have answered.
const anyAgent = ""

// spawnDelayMs is the longest time from a tool's result to the first call of the sub-agent that it is
// taken to have started, where the log does not link the two.
const spawnDelayMs = 60e3

// runner is an agent that has made a call.
type runner struct {
	*taskgraph.Owner
	parent   *runner
	latest   *call
	answered []*runner // sub-agents with an answer that no call of this agent has read
	asked    []*tool   // its tools that start a sub-agent or write to one
}

// runner returns the runner of a call's agent. A new one starts after the call that spawned it, or else
// after the latest call of the nearest agent above.
func (b *builder) runner(c *call) *runner {
	a := c.agent
	if b.runners[a] != nil {
		return b.runners[a]
	}
	r := &runner{}
	b.runners[a] = r
	for up := a.parent; up != nil && r.parent == nil; up = up.parent {
		r.parent = b.runners[up]
	}
	if r.parent == nil {
		r.Owner = b.nobody.Spawn(a.name)
	} else if node, known := b.nodes[r.parent.spawner(c)]; known {
		r.Owner = r.parent.SpawnAfter(node, a.name)
	} else {
		r.Owner = r.parent.Spawn(a.name)
	}
	return r
}

// spawner returns the call whose tool started the sub-agent with this first call, or nil.
func (r *runner) spawner(first *call) *call {
	a := first.agent
	if a.spawnedBy != nil {
		return a.spawnedBy.call
	}
	for _, t := range slices.Backward(r.asked) {
		if a.fork || first.startMs > t.endMs+spawnDelayMs {
			break
		}
		if slices.Contains(spawnTools, t.name) && t.startMs <= first.startMs && !t.spawned {
			return t.call
		}
	}
	return nil
}

// messenger returns the parent's call that woke a sub-agent after its answer, or nil.
func (r *runner) messenger(next *call) *call {
	if r.parent == nil || r.latest == nil || !r.latest.isAnswer() || next.agent.fork {
		return nil
	}
	for _, t := range slices.Backward(r.parent.asked) {
		if t.startMs < r.latest.endMs {
			break
		}
		if slices.Contains(messageTools, t.name) && t.startMs <= next.startMs && !t.spawned {
			return t.call
		}
	}
	return nil
}

// made notes the runner's latest call.
func (r *runner) made(c *call) {
	r.latest = c
	for _, t := range c.tools {
		if slices.Contains(spawnTools, t.name) || slices.Contains(messageTools, t.name) {
			r.asked = append(r.asked, t)
		}
	}
	if r.parent != nil && c.isAnswer() && !c.agent.fork && !slices.Contains(r.parent.answered, r) {
		r.parent.answered = append(r.parent.answered, r)
	}
}

// collect returns the sub-agents whose latest call is an answer that fits, and marks those as read.
func (r *runner) collect(fits func(answer *call) bool) (found []*runner) {
	r.answered = slices.DeleteFunc(r.answered, func(child *runner) bool {
		read := child.latest.isAnswer() && fits(child.latest)
		if read {
			found = append(found, child)
		}
		return read
	})
	return found
}

// awaitedBy returns the sub-agents that answered while a tool waited for them.
func (r *runner) awaitedBy(t *tool) []*runner {
	if !slices.Contains(waitTools, t.name) && t.name != "Task" && t.name != "Agent" {
		return nil
	}
	return r.collect(func(answer *call) bool {
		own := !t.spawned || answer.agent.spawnedBy == t
		return own && answer.endMs >= t.startMs && answer.endMs <= t.endMs
	})
}

// readBy returns the sub-agents that answered in the background and whose answers the next call reads:
// it was notified of them, or a tool fetched them.
func (r *runner) readBy(next *call) []*runner {
	return r.collect(func(answer *call) bool {
		names := func(id string) bool { return id == anyAgent || strings.HasSuffix(answer.agent.name, "/"+id) }
		fetches := func(t *tool) bool { return slices.Contains(waitTools, t.name) && answer.endMs <= t.endMs }
		return answer.endMs <= next.startMs && (slices.ContainsFunc(next.answers, names) || slices.ContainsFunc(r.latest.tools, fetches))
	})
}

// await makes n wait for another node too. If that ended last, the time until n started counts from there.
func (b *builder) await(n *trace.Node, node int32) {
	endMs := func(node int32) float64 {
		if r := tasks.Recorded(&b.task.Nodes[node]); r != nil {
			return r.EndMs
		}
		return tasks.Recorded(n).StartMs // a pause lasts until the call
	}
	edge := trace.Edge{From: node, Inferred: true}
	if slices.ContainsFunc(n.After, func(e trace.Edge) bool { return e.From == node }) {
		return
	}
	if !slices.ContainsFunc(n.After, func(e trace.Edge) bool { return endMs(e.From) >= endMs(node) }) {
		for i := range n.After {
			n.After[i].DelayMs = 0
		}
		edge.DelayMs = taskgraph.Gap(endMs(node), tasks.Recorded(n).StartMs)
	}
	n.After = append(slices.Clip(n.After), edge)
}
