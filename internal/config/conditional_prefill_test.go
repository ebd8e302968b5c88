package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestConditionalDisaggregationSaysThatEveryRequestIsPrefilledRemotely(t *testing.T) {
	const (
		picker = `kind: LLMInferenceService
metadata: {name: chat}
spec:
  model: {uri: "hf://Qwen/Qwen3-8B"}
  prefill: {}
  router: {scheduler: {config: {inline: {kind: EndpointPickerConfig, plugins: [{type: pd-profile-handler, parameters: {threshold: %s}}]}}}}
`
		dynamo = `DYN_ROUTER_CONDITIONAL_DISAGG=%s python3 -m dynamo.frontend &
python3 -m dynamo.vllm --model Qwen/Qwen3-8B --disaggregation-mode prefill &
python3 -m dynamo.vllm --model Qwen/Qwen3-8B --disaggregation-mode decode
`
	)
	for text, isConditional := range map[string]bool{
		fmt.Sprintf(picker, "5"):     true,
		fmt.Sprintf(picker, "0"):     false,
		fmt.Sprintf(dynamo, "true"):  true,
		fmt.Sprintf(dynamo, "false"): false,
	} {
		base, err := deployedBase(t, text, "latency.gpu=h100")

		point, _ := readingOf(t, base, err, metrics.Caution)

		findings := fmt.Sprint(point.findings())
		expect.Equal(t, text, strings.Contains(findings, "every request through the prefill pool"), isConditional)
		expect.Equal(t, text+": the flag", strings.Contains(findings, "of the server command"), false)
	}
}

func TestAPolicyThatIsNotModelledAsksForAnotherRouter(t *testing.T) {
	const command = "vllm serve qwen3-8b & python3 -m sglang_router.launch_router --worker-urls http://a --policy bucket"

	_, err := LoadBase(Sources{ServerCommand: command, Traceless: true})

	expect.Says(t, "the error", err, `"bucket" is a policy that Reprise does not model*Choose another router with --router`)
}
