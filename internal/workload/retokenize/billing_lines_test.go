package retokenize

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

func TestOnlyABillingLineThatChangesOftenIsReported(t *testing.T) {
	const (
		numCalls = 50
		format   = `[{"role":"system","content":"%sx-anthropic-billing-header: cch=%d;\nHelp."},{"role":"user","content":"Hi"}]`
	)
	target := mustGet(Open(smallModel, "", referenceDay))

	for _, c := range []struct {
		name, before string
		numLines     int
		want         bool
	}{
		{name: "a line for each request", numLines: numCalls, want: true},
		{name: "two versions of the client", numLines: 2},
		{name: "a quotation", before: "It sends ", numLines: numCalls},
	} {
		var allTasks []*trace.Task
		for i := range numCalls {
			task := taskOf(fmt.Sprintf(format, c.before, i%c.numLines))
			task.Nodes[0].OutputTokens = 1
			allTasks = append(allTasks, task)
		}

		result := mustGet(Trace(trace.Of(trace.Header{}, allTasks...), target))

		expect.Equal(t, c.name, result.Report().LacksBillingLines, c.want)
	}
}
