package work

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

func TestOnlyALegacyFolderKeepsOneOrderOfTasks(t *testing.T) {
	task := &trace.Task{ID: "a", Nodes: []trace.Node{
		{ID: "a1", Extends: -1, InputTokens: 8, OutputTokens: 2},
		{ID: "a2", Extends: -1, InputTokens: 8, OutputTokens: 2},
	}}
	spec := Spec{
		Trace:   trace.Of(trace.Header{Depth: trace.Lengths}, task),
		Arrival: workload.Defaults(),
	}
	spec.Arrival.Users = new(1)

	for begun, want := range map[*ResumeState]bool{
		nil:            false,
		{}:             false,
		{Legacy: true}: true,
	} {
		prepared, err := Prepare(begun.Restore(spec))
		expect.NoError(t, err)
		_, isFixed := prepared.Played.(tasks.FixedOrder)
		expect.Same(t, begun, isFixed, want)
	}
}
