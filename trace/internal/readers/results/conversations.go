package results

import (
	"strings"

	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/trace/internal/taskgraph"
)

// agentSeparator separates a conversation from one of its sub-agents in the name of a session.
const agentSeparator = "/agent:"

// sessionOf names the session of an agent in a conversation; "" is its main agent.
func sessionOf(conversation, agent string) string {
	if conversation == "" || agent == "" || agent == conversation {
		return conversation
	}
	return conversation + agentSeparator + agent
}

// withConversations groups each conversation's requests into one task.
func withConversations(t trace.Trace, err error) (trace.Trace, error) {
	if err != nil {
		return nil, err
	}
	return readerkit.Regroup(t, func(requests []*trace.Task) (all []*trace.Task) {
		byName, latest := map[string]*trace.Task{}, map[string]int32{}
		for _, request := range requests {
			n := request.Nodes[0]
			name, _, _ := strings.Cut(n.Session, agentSeparator)
			task := byName[name]
			if name == "" || task == nil {
				byName[name], latest[n.Session] = request, 0
				all = append(all, request)
				continue
			}
			if previous, continues := latest[n.Session]; !continues {
				n.After = []trace.Edge{after(task, lastEnded(task, 0, request.ReleaseMs), &n)}
			} else {
				n.Turn, n.After = task.Nodes[previous].Turn+1, []trace.Edge{after(task, previous, &n)}
				if n.Session == name {
					join(task, &n)
				}
			}
			latest[n.Session] = int32(len(task.Nodes))
			task.ID, task.Nodes = name, append(task.Nodes, n)
		}
		return all
	})
}

// after returns the edge to n from an earlier call: from its end, or from its start if they overlap.
func after(t *trace.Task, from int32, n *trace.Node) trace.Edge {
	source, startMs := &t.Nodes[from], n.Details.Recorded.StartMs
	r := source.Details.Recorded
	if r.EndMs <= startMs {
		return trace.Edge{From: from, DelayMs: taskgraph.Gap(r.EndMs, startMs), Inferred: source.Session != n.Session}
	}
	return trace.Edge{From: from, Trigger: trace.Dispatch, DelayMs: taskgraph.Gap(r.StartMs, startMs), Inferred: true}
}

// join makes a call of the main agent wait for the sub-agent calls that ran since its previous call.
// The edge from the last one to end carries the rest of the pause.
func join(t *trace.Task, n *trace.Node) {
	previous := n.After[0].From
	last := lastEnded(t, previous, n.Details.Recorded.StartMs)
	n.After = nil
	for from := previous; int(from) < len(t.Nodes); from++ {
		e := after(t, from, n)
		if from != last {
			e.DelayMs = 0
		}
		if from == previous || e.Trigger == trace.Completion {
			n.After = append(n.After, e)
		}
	}
}

// lastEnded returns the call at index first or later with the latest end by atMs, or first if none has
// ended.
func lastEnded(t *trace.Task, first int32, atMs float64) int32 {
	last, lastMs := first, -1.0
	for i := first; int(i) < len(t.Nodes); i++ {
		if endMs := t.Nodes[i].Details.Recorded.EndMs; endMs <= atMs && endMs > lastMs {
			last, lastMs = i, endMs
		}
	}
	return last
}
