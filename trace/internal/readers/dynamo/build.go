package dynamo

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/trace/internal/taskgraph"
)

// play is a task that is being built. Its edges are those of AISimulate 0.13's loader,
// with tool nodes in the pauses that tool events explain.
type play struct {
	task     *trace.Task
	sessions map[string]*session
	requests map[string]*event
}

// session holds a session's events, sorted by start time.
type session struct {
	requests, tools []*event
	parent          string
	spawn           tool // the tool that started it, if recorded
}

func build(p *readerkit.Pass, events []event, t *trace.Task) error {
	if e := &events[0]; e.session == "" {
		p.Single(t, e.startMs, e.call)
		return nil
	}
	slices.SortStableFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.startMs, b.startMs), cmp.Compare(a.endMs, b.endMs), cmp.Compare(a.call.ID, b.call.ID))
	})
	y := play{t, map[string]*session{}, map[string]*event{}}
	sessions := y.group(events)
	if len(sessions) == 0 {
		message := usererr.New("the session has only tools as its event_type, and no request").
			Remedy("Add the session's requests, or remove its tool events.")
		return events[0].at.Fault("event_type", "only tools", "a request in the session").Worded(message)
	}
	first := sessions[0].requests[0]
	root := taskgraph.Start(p, t, "dynamo-play:"+first.call.ID, first.startMs)
	for _, s := range sessions {
		s.add(p, root.Spawn(s.requests[0].session))
	}
	for _, s := range sessions {
		y.connect(s)
	}
	return taskgraph.Sort(t, "agent_context", func(node int32) trace.Place { return cmp.Or(y.requests[t.Nodes[node].ID], first).at })
}

// group sorts events into sessions and returns those with requests, earliest first.
func (y *play) group(events []event) (all []*session) {
	for i := range events {
		e := &events[i]
		s := y.session(e.session)
		s.parent = cmp.Or(s.parent, e.parent)
		switch {
		case e.tool == nil:
			s.requests, y.requests[e.call.ID] = append(s.requests, e), e
			if len(s.requests) == 1 {
				all = append(all, s)
			}
		case e.tool.child != "":
			child := y.session(e.tool.child)
			child.spawn, child.parent = *e.tool, e.session
		default:
			s.tools = append(s.tools, e)
		}
	}
	return all
}

func (y *play) session(name string) *session {
	if y.sessions[name] == nil {
		y.sessions[name] = &session{}
	}
	return y.sessions[name]
}

// add adds the session's requests, each followed by the tools that started before the next. The next
// request waits for the tools that ended in the pause before it.
func (s *session) add(p *readerkit.Pass, o *taskgraph.Owner) {
	tools := s.tools
	for i, r := range s.requests {
		o.Call(r.call, taskgraph.Unknown)
		r.node = o.Last()
		nextMs := math.Inf(1)
		if i+1 < len(s.requests) {
			nextMs = s.requests[i+1].startMs
		}
		for ; len(tools) > 0 && tools[0].startMs < nextMs; tools = tools[1:] {
			e := tools[0]
			if e.startMs < r.startMs {
				p.Note("tools before the first request of their session, not replayed")
				continue
			}
			o.Run(taskgraph.Tool, e.tool.name, e.startMs, e.endMs-e.startMs)
			if e.tool.background || e.endMs > nextMs || e.endMs < r.endMs {
				o.Detach()
			}
		}
	}
}

// connect adds the edges from a parent to its child session and back. If no tool event
// names the requests, they are inferred from the times.
func (y *play) connect(s *session) {
	parent := y.session(s.parent).requests
	first := s.requests[0]
	last := s.requests[len(s.requests)-1]
	source, stated := y.requests[s.spawn.source]
	if i := sort.Search(len(parent), func(i int) bool { return parent[i].startMs > first.startMs }); !stated && i > 0 {
		source = parent[i-1]
	}
	if n := &y.task.Nodes[first.node]; source != nil {
		n.NotBeforeMs = 0
		n.After = append(n.After, trace.Edge{
			From: source.node, Trigger: trace.Dispatch, DelayMs: taskgraph.Gap(source.startMs, first.startMs),
			Inferred: !stated,
		})
	}
	consumer, stated := y.requests[s.spawn.consumer]
	i := sort.Search(len(parent), func(i int) bool { return parent[i].startMs >= last.endMs && parent[i].startMs > first.startMs })
	if !stated && !s.spawn.background && i < len(parent) {
		consumer = parent[i]
	}
	if consumer != nil {
		n := &y.task.Nodes[consumer.node]
		n.After = append(n.After, trace.Edge{From: last.node, DelayMs: taskgraph.Gap(last.endMs, consumer.startMs), Inferred: !stated})
	}
}
