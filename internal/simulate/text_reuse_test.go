package simulate

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

func TestHitsOfTextThatServersMayNotGetAreACaution(t *testing.T) {
	for _, c := range []struct {
		name, engine, want string
		hasBillingLines    bool
		logged             *float64
		hitRate            float64
	}{
		{name: "SGLang keeps the line", engine: "sglang", hasBillingLines: true, hitRate: 0.9, want: "90 %*SGLang keeps it"},
		{name: "vLLM drops it", engine: "vllm", hasBillingLines: true, hitRate: 0.9},
		{name: "no hits to lose", engine: "sglang", hasBillingLines: true, logged: new(0.0), hitRate: 0.05},
		{name: "a log without hits", engine: "vllm", logged: new(0.0), hitRate: 0.9, want: "your log 0 %*reuse no prefixes"},
		{name: "a log of a worse router", engine: "sglang", logged: new(0.3), hitRate: 0.9},
	} {
		log := trace.Of(trace.Header{Depth: trace.Tokens}, callAt(0, 0, 10, 1))
		log.Report().LacksBillingLines = c.hasBillingLines
		log.Report().LoggedHitRatio = c.logged
		plan := &Plan{Pools: make([]Pool, 1)}
		plan.Pools[0].Engine.Backend = c.engine

		findings := plan.textReuseFindings(log, c.hitRate)

		expect.Says(t, c.name, textOf(findings, "reuse_differs"), c.want)
	}
}
