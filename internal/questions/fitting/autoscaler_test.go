package fitting

import (
	"testing"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAFitFollowsADeployedAutoscalerOnlyOnPlainGauges(t *testing.T) {
	for _, c := range []struct {
		query        string
		metricType   *string
		minInstances int
		wantMetric   string // "" for a fixed fleet
	}{
		{query: "sum(vllm:num_requests_running) or vector(0)", minInstances: 1, wantMetric: "running"},
		{query: "avg(vllm:kv_cache_usage_perc)", metricType: new("Value"), minInstances: 1, wantMetric: "kv_usage"},
		{query: "sum(llm_d_epp_flow_control_queue_size)", wantMetric: "waiting"},
		{query: "sum(vllm:num_requests_waiting)"},
		{query: "avg(vllm:num_requests_running)", minInstances: 1},
		{query: "sum(vllm:num_requests_running) / 2", minInstances: 1},
	} {
		plan := run.Plan{Pools: []run.Pool{{DeployedPolicyKey: "cluster.scaling.policy"}}}
		scaling := &plan.Pools[0].Scaling
		scaling.Policy = "hpa"
		scaling.Min = c.minInstances
		scaling.HPA.Triggers = &[]fleet.Trigger{{Query: c.query, Threshold: 1, MetricType: c.metricType}}

		dropDeployedQueries(&plan)

		expect.Equal(t, c.query, (*scaling.HPA.Triggers)[0].Metric, c.wantMetric)
		expect.Equal(t, c.query, scaling.Policy == fleet.None && len(plan.Findings) == 1, c.wantMetric == "")
	}
}
