// Package graphtest formats a recording's tasks as text for scenario tests.
package graphtest

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/record/internal/graph"
	"github.com/reprise-sim/reprise/trace"
)

// Format formats the tasks with each node's dependencies, then the calls left out and the notes. If
// withMessages is set, it includes the text of calls.
func Format(r *graph.Recording, withMessages bool) string {
	var b strings.Builder
	for task := range r.Tasks {
		fmt.Fprintf(&b, "task %s\n", task.ID)
		for i, n := range task.Nodes {
			if err := task.Fill(i, &n); err != nil {
				fmt.Fprintln(&b, err)
			}
			writeNode(&b, &task.Task, &n, withMessages)
		}
	}

	for _, c := range r.Calls {
		if c.LeftOut != "" {
			fmt.Fprintf(&b, "left out: call %d, %s %s\n", c.Seq, c.LeftOut, c.Reason)
		}
	}
	if r.TasksLeftOut > 0 {
		fmt.Fprintf(&b, "tasks left out: %d\n", r.TasksLeftOut)
	}

	for _, note := range append(r.Notes, r.Incomplete()...) {
		fmt.Fprintf(&b, "note: %s\n", note)
	}
	if r.Doubt != "" {
		fmt.Fprintf(&b, "doubt: %s\n", r.Doubt)
	}
	if r.Unrecorded > 0 {
		fmt.Fprintf(&b, "others: %d\n", r.Unrecorded)
	}
	return b.String()
}

func writeNode(b *strings.Builder, task *trace.Task, n *trace.Node, withMessages bool) {
	details := n.Details
	fmt.Fprintf(b, "  %s %s session=%s %v-%v",
		n.Kind, n.ID, n.Session, details.Recorded.StartMs, details.Recorded.EndMs)
	if n.Name != "" {
		fmt.Fprintf(b, " name=%s args=%s result=%s", n.Name, string(details.Args), string(details.Result))
	}
	if n.Kind == trace.LLM {
		fmt.Fprintf(b, " tokens=%d+%d keep=%d", n.InputTokens, n.OutputTokens, n.Keep)
	}
	if details.Attempt > 0 {
		fmt.Fprintf(b, " attempt=%d", details.Attempt)
	}
	b.WriteString("\n")

	for _, e := range n.After {
		fmt.Fprintf(b, "    after %s", task.Nodes[e.From].ID)
		switch e.Trigger {
		case trace.Dispatch:
			b.WriteString(" has started")
		case trace.Output:
			fmt.Fprintf(b, " has said %d", e.AtOutput)
		}
		if e.DelayMs != 0 {
			fmt.Fprintf(b, " +%v", e.DelayMs)
		}
		if e.Inferred {
			b.WriteString(" (inferred)")
		}
		b.WriteString("\n")
	}

	if details.Messages != nil && withMessages {
		fmt.Fprintf(b, "    %s\n", details.Messages)
	}
}
