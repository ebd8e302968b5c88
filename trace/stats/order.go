package stats

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// Orders in which prompts reach the cache.
const (
	ByTask = "task" // one task after the other
	ByTime = "time" // by recorded start, so concurrent tasks compete
)

// defaultOrder follows the source file: a server's log interleaves its conversations.
func defaultOrder(h trace.Header) string {
	if h.Source.Format == "bailian" || h.Source.Format == "dynamo" {
		return ByTime
	}
	return ByTask
}

// prompt is a call queued by its start time.
type prompt struct {
	ms     float64
	task   *trace.Task
	node   *trace.Node
	number int // position in the trace
}

func (a prompt) Before(b prompt) bool {
	return cmp.Or(cmp.Compare(a.ms, b.ms), cmp.Compare(a.node.Line, b.node.Line), a.number-b.number) < 0
}

// assumedTPOTMs times the calls that have no recorded duration. If they took no time, sessions without
// think time would never overlap.
const assumedTPOTMs = 20

// prompts counts the prompts of a task, or queues them.
func (c *collector) prompts(t *trace.Task) {
	if c.sharing.Order == ByTask || math.IsNaN(t.ReleaseMs) {
		for i, blockHashes := range c.blocks.Of(t) {
			c.prompt(t, &t.Nodes[i], blockHashes)
		}
		return
	}
	c.promptsBefore(t.ReleaseMs)
	for i, due := range tasks.ScheduleAt(t, true, assumedTPOTMs) {
		p := prompt{t.ReleaseMs + due.StartMs, t, &t.Nodes[i], c.Calls + c.Tools + c.Waits - len(t.Nodes) + i}
		if r := tasks.Recorded(p.node); r != nil && r.StartMs >= 0 {
			p.ms = r.StartMs
		}
		if p.node.Kind == trace.LLM {
			c.queue.Push(p)
		}
	}
}

func (c *collector) promptsBefore(ms float64) {
	for len(c.queue) > 0 && c.queue[0].ms < ms {
		p := c.queue.Pop()
		c.prompt(p.task, p.node, c.blocks.OfPrompt(p.node.Input))
	}
}

func (c *collector) prompt(t *trace.Task, n *trace.Node, blockHashes []uint64) {
	blockHashes = tasks.SaltedBlocks(n, blockHashes)
	reused := c.sharing.addPrompt(blockHashes, int(n.InputTokens), token.Identity(t.ID), token.Identity(cmp.Or(n.Session, t.ID)))
	if c.agents != nil {
		c.agents.tokens(n, max(n.Keep, int32(reused)))
	}
}
