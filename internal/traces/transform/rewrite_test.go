package transform

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/trace"
)

func TestACopyContinuesItsOwnStoredConversation(t *testing.T) {
	task := &trace.Task{ID: "t", Nodes: []trace.Node{
		{ID: "a", Details: &trace.Details{Messages: []byte(`{"previous":"resp_1"}`)}},
		{ID: "b", Details: &trace.Details{Messages: []byte(`{"previous":"a"}`)}},
	}}

	rewriteTask(task, func(name string) string { return name + "~2" }, nil, nil)

	expect.Equal(t, "a server's id", string(task.Nodes[0].Details.Messages), `{"previous":"resp_1"}`)
	expect.Equal(t, "a call's id", string(task.Nodes[1].Details.Messages), `{"previous":"a~2"}`)
}
