package report

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// autoscaledKeys grow a pool from two instances to four. The second trigger always fails.
var autoscaledKeys = []string{"limits.requests=100", `cluster.scaling={policy: hpa, min: 2, startup_ms: 3000, hpa: {sync_period_seconds: 1,
  triggers: [{query: vector(12), threshold: 3}, {query: 'vllm:num_requests_running{a="<b>,"}', threshold: 5}]}}`}

func TestEachTriggerIsDrawnAboveThePoolsInstances(t *testing.T) {
	rep := reportOf(t, simulateExample(t, "run", "mooncake.yaml", append(autoscaledKeys, "cluster.num_instances=2")...))

	shown, _ := rep.pagePlots()
	plots := lists.Filter(shown, isAutoscalerPlot)
	if len(plots) != 3 {
		t.Fatal(len(plots), "plots")
	}

	var firstValues []float64
	for _, series := range append(plots[0].Series, plots[2].Series...) {
		firstValues = append(firstValues, series.Line[0][1], series.Line[1][1])
	}
	expect.Same(t, "value, threshold, wanted, starting and ready", firstValues, "[6 3 3 3 4 4 0 2 2 2]")
	expect.Says(t, "title", plots[1].Title, `{a="<b>,"}; it failed with several series`)

	var html strings.Builder
	expect.NoError(t, rep.WriteHTML(&html))
	expect.Equal(t, "the query is markup", strings.Contains(html.String(), "<b>,"), false)
}
