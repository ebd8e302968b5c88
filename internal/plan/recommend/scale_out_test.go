package recommend

import (
	"context"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/recommend/search"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyServersWithAKeyGetTheFlagForTheirRouter(t *testing.T) {
	const (
		server = "resources: {limits: {nvidia.com/gpu: 1}}, image: 'vllm/vllm-openai:v0.36.0', args: [meta-llama/Llama-3.1-8B-Instruct, --port=1"
		router = "command: [vllm-router, --service-discovery], image: 'vllm/vllm-router:v0.2.0'"
		secret = ", env: [{name: VLLM_API_KEY, valueFrom: {secretKeyRef: {name: a, key: b}}}]"
	)
	oldLLMD := strings.Replace(server, "vllm/vllm-openai:v0.36.0", "llm-d-cuda:v0.7.1", 1)

	for _, c := range []struct {
		name, server, router string
		flagsInFile          int
		isByHand             bool
	}{
		{name: "no key", server: server + "]", router: router, isByHand: true},
		{name: "a key", server: server + ", --api-key=k]", router: router, flagsInFile: 1},
		{name: "a key in a Secret", server: server + "]" + secret, router: router, flagsInFile: 1},
		{name: "the negated flag", server: server + ", --api-key=k, --no-enable-scale-out]", router: router, flagsInFile: 1},
		{name: "the flag already", server: server + ", --enable-scale-out]", router: router, flagsInFile: 1},
		{name: "an old vLLM", server: strings.Replace(server, "0.36", "0.29", 1) + ", --api-key=k]", router: router},
		{name: "an unknown tag of llm-d", server: oldLLMD + ", --api-key=k], command: [vllm, serve]", router: router},
		{name: "an old router", server: server + "]", router: strings.Replace(router, "0.2.0", "0.1.16", 1)},
	} {
		base, err := config.LoadBase(config.Sources{
			Trace:       []string{chatLogPath},
			Deployments: []string{writeManifest(t, c.server, c.router)},
			Set:         []string{"sla.ttft_ms=5000", "latency.gpu=h100-sxm"},
		})
		expect.NoError(t, err)
		s, err := questionArgs{trace: chatLogPath, vary: oneShape, change: func(q *Question) { q.Base = base }}.prepare(t)
		expect.NoError(t, err)

		answer := &Answer{}
		best := &search.Outcome{Trial: &study.Trial{}, Point: pointOf(t, s, s.space.Shapes()[0].WithCounts(2))}
		answer.scaleOutStep, err = describeScaleOutStep(context.Background(), s.space.Scope(), best.Point)
		expect.NoError(t, err)
		editDeployment(s.space.Scope(), best, answer)
		expect.NoError(t, answer.NotEdited)

		_, objects, _ := strings.Cut(string(answer.Edited), "kind:") // the steps by hand stand before them
		byHand := strings.Join(answer.Deployment.ByHand, "\n")
		expect.Equal(t, c.name+": the answer's router", best.Point.Plan.Pools[0].Router.Mode, "cache_aware")
		expect.Equal(t, c.name+": flags", strings.Count(objects, "--enable-scale-out"), c.flagsInFile)
		expect.Equal(t, c.name+": by hand", strings.Contains(byHand, "--enable-scale-out"), c.isByHand)
		expect.Equal(t, c.name+": with a figure", strings.Contains(byHand, "SLO attainment of"), c.isByHand)
	}
}
