package agentlog

import (
	"cmp"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/trace/internal/taskgraph"
)

// personTools are the tools of both programs that wait for a person.
var personTools = []string{"AskUserQuestion", "ExitPlanMode", "exit_plan_mode", "request_user_input"}

// blockSize is the granularity of the prefix that sessions share, in tokens.
const blockSize = 64

// session holds the calls of an agent and of all agents below it, by start time.
type session struct {
	name  string
	calls []*call
}

// root returns the agent at the top. It cuts a cycle of parents, which only a damaged log has.
func (a *agent) root() *agent {
	seen := map[*agent]bool{a: true}
	for a.parent != nil {
		if seen[a.parent] {
			a.parent = nil
			break
		}
		a = a.parent
		seen[a] = true
	}
	return a
}

// sessions groups the calls that can be replayed, by start time.
func (l *log) sessions() (all []*session) {
	byRoot := map[*agent]*session{}
	for _, a := range l.agents {
		root := a.root()
		for _, c := range a.calls {
			if !c.dropped && (c.tokens.Prompt <= 0 || c.tokens.Output <= 0) {
				c.dropped = true
				l.leaveOut("no token counts")
			}
			if c.dropped {
				continue
			}
			if byRoot[root] == nil {
				byRoot[root] = &session{name: root.name}
				all = append(all, byRoot[root])
			}
			byRoot[root].calls = append(byRoot[root].calls, c)
		}
	}
	for _, s := range all {
		slices.SortStableFunc(s.calls, func(a, b *call) int { return cmp.Compare(a.startMs, b.startMs) })
		for _, c := range s.calls {
			for steps := l.report.Rows; c.previous != nil && c.previous.dropped && steps > 0; steps-- {
				c.previous = c.previous.previous
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *session) int {
		return cmp.Or(cmp.Compare(a.calls[0].startMs, b.calls[0].startMs), cmp.Compare(a.name, b.name))
	})
	return all
}

// newTrace returns the trace of the sessions. Each pass builds its tasks anew.
func newTrace(h trace.Header, r trace.Report, sessions []*session) trace.Trace {
	originMs := sessions[0].calls[0].startMs
	open := func() (trace.Source, error) {
		rest, slab := sessions, &trace.Slab{}
		return tasks.Func(func() (*trace.Task, error) {
			if len(rest) == 0 {
				return nil, io.EOF
			}
			s := rest[0]
			rest = rest[1:]
			return build(s, originMs, slab), nil
		}), nil
	}
	h.Reading = trace.Reading{Unit: "ISO 8601", Origin: "first call", Prompts: trace.PromptsKept}
	r.Tasks, r.Independent = len(sessions), true
	slab := &trace.Slab{}
	for _, s := range sessions {
		t := build(s, originMs, slab)
		r.Calls = r.Calls + len(s.calls)
		r.LastMs = t.ReleaseMs
		r.Independent = r.Independent && len(t.Nodes) == 1
		for i := range t.Nodes {
			n := &t.Nodes[i]
			r.InputTokens, r.OutputTokens = r.InputTokens+int64(n.InputTokens), r.OutputTokens+int64(n.OutputTokens)
			h.Extended = h.Extended || n.Keep > 0
			hasBlocks := func(l token.Leaf) bool { return l.BlockIDs != nil }
			if n.Keep == 0 && n.Input != nil && slices.ContainsFunc(tasks.Pieces(nil, n.Input, 0), hasBlocks) {
				h.Depth = trace.Blocks
				h.BlockSize = blockSize
				h.IDs = trace.IDsGlobal
				h.IDsCover = trace.CoverFull
			}
		}
	}
	return &tasks.Derived{Head: h, Counts: r, Open: open}
}

// builder makes the task of one session.
type builder struct {
	pass     *readerkit.Pass
	task     *trace.Task
	originMs float64
	nobody   *taskgraph.Owner // starts the agents that have no caller
	runners  map[*agent]*runner
	nodes    map[*call]int32
}

func build(s *session, originMs float64, slab *trace.Slab) *trace.Task {
	b := builder{pass: &readerkit.Pass{Slab: slab}, task: &trace.Task{}, originMs: originMs, runners: map[*agent]*runner{}, nodes: map[*call]int32{}}
	b.nobody = taskgraph.Start(b.pass, b.task, s.name, b.ms(s.calls[0].startMs))
	for _, c := range s.calls {
		b.add(c)
	}
	for _, c := range s.calls {
		if r := b.runners[c.agent]; r.latest == c {
			b.runTools(r, false)
		}
	}
	return b.task
}

func (b *builder) ms(unixMs float64) float64 { return max(0, jsonrow.Micros(unixMs-b.originMs)) }

// add adds a call, after the tools of its agent's previous call.
func (b *builder) add(c *call) {
	r := b.runner(c)
	own, joined := r.Last(), false
	var read []*runner
	if r.latest != nil {
		joined = b.runTools(r, true)
		read = r.readBy(c)
	}
	n := trace.Node{Line: c.line, InputTokens: c.tokens.Prompt, OutputTokens: c.tokens.Output, Extends: -1}
	b.setPrompt(&n, c)
	b.pass.Details(&n).Model = c.model
	b.pass.Record(&n, b.ms(c.startMs), math.NaN(), b.ms(c.endMs))
	messenger, woken := b.nodes[r.messenger(c)]
	before := taskgraph.Unknown
	if c.afterPerson && !woken {
		before = taskgraph.Person
	}
	added := r.Call(n, before)
	if joined { // a sub-agent that an earlier call started does not wait for the latest one
		waitFor(added, own)
	}
	for _, child := range read {
		b.await(added, child.Last())
	}
	if woken {
		b.await(added, messenger)
	}
	if r.latest == nil && n.Keep > 0 {
		waitFor(added, n.Extends)
	}
	b.nodes[c] = r.Last()
	r.made(c)
}

func waitFor(n *trace.Node, node int32) {
	if !slices.ContainsFunc(n.After, func(e trace.Edge) bool { return e.From == node }) {
		n.After = append(slices.Clip(n.After), trace.Edge{From: node})
	}
}

// runTools adds the finished tools of a runner's latest call. A tool that waited for sub-agents is replaced
// by them, so that its time follows their simulated calls. It reports whether a next call waits for any.
func (b *builder) runTools(r *runner, goesOn bool) (joined bool) {
	for _, t := range r.latest.tools {
		children := r.awaitedBy(t)
		replaced := len(children) > 0
		joined = joined || replaced
		for _, child := range children {
			if goesOn {
				r.Join(child.Owner, 0)
			}
		}
		what := taskgraph.Tool
		if slices.Contains(personTools, t.name) {
			what = taskgraph.Person
		}
		if !replaced && !math.IsNaN(t.endMs) {
			r.Run(what, t.name, b.ms(t.startMs), t.endMs-t.startMs)
		}
	}
	return joined
}

// setPrompt says what a prompt repeats. A conversation that only grew repeats its previous prompt, even
// if the provider's cache had expired. Anything more, and anything after a compaction, needs logged
// cache hits.
func (b *builder) setPrompt(n *trace.Node, c *call) {
	cached := min(max(c.tokens.Cached, 0), n.InputTokens)
	from, continues := b.nodes[c.previous]
	if !continues {
		n.Input = firstPrompt(c, cached)
		return
	}
	p := c.previous.tokens
	keep := int32(min(int64(cached), int64(p.Prompt)+int64(p.Output)))
	if !c.rewritten && c.model == c.previous.model && p.Prompt <= n.InputTokens {
		keep = max(keep, p.Prompt)
	}
	if keep > 0 {
		n.Extends, n.Keep = from, keep
		n.Input = tasks.Context(&b.task.Nodes[from], keep).Extend(int(keep), nil)
	}
}

// firstPrompt returns the full blocks of an agent's first prompt, or nil if it shares none. Its cache hits
// are the program's instructions, which all sessions of a model share.
func firstPrompt(c *call, cached int32) *token.Seq {
	if cached < blockSize {
		return nil
	}
	ids, scope := make([]uint64, c.tokens.Prompt/blockSize), token.Identity(c.model)
	for i := range ids {
		if i == int(cached/blockSize) {
			scope = token.Identity(c.agent.name + " " + strconv.FormatFloat(c.startMs, 'f', -1, 64))
		}
		ids[i] = tasks.BlockID(scope, uint64(i))
	}
	return token.Blocks(ids, blockSize, len(ids)*blockSize, 0)
}
