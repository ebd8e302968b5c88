package config

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

const dynamoWorker = `kind: DynamoGraphDeployment
spec:
  services:
    Worker: {replicas: 2, main: {command: [python3, -m, dynamo.vllm, --model, Qwen/Qwen3-32B]}}
`

func TestAPlannerThatIsLeftOutIsNamed(t *testing.T) {
	const apart = "---\nkind: Deployment\nmetadata: {name: planner}\nspec: {containers: [{command: [python3, -m, dynamo.planner]}]}\n"
	for file, want := range map[string]string{
		dynamoWorker + "    Planner: {main: {command: [python3, -m, planner_sla], args: [--ttft=200]}}":            "(chat.yaml:5)*fixed number*Planner",
		dynamoWorker + "    Planner: {main: {command: [sh, -c], args: ['python3 -m dynamo.planner.planner_sla']}}": "Planner",
		dynamoWorker + "    Planner: {componentType: planner, main: {args: [--ttft=200]}}":                         "Planner",
		dynamoWorker + "    Planner: {replicas: 0, main: {command: [python3, -m, dynamo.planner]}}":                "",
		dynamoWorker + apart: "(chat.yaml:8)*Planner",
		"python3 -m dynamo.vllm --model Qwen/Qwen3-32B &\npython3 -m dynamo.planner --config p.json": "Planner",
		"python3 -m dynamo.vllm --model Qwen/Qwen3-32B\n# python3 -m dynamo.planner":                 "",
		chatServer + apart: "", // it scales only Dynamo's workers
	} {
		b, err := deployedBase(t, file, "latency.gpu=h100-sxm")
		p, cautions := readingOf(t, b, err, metrics.Caution)
		expect.Says(t, file, cautions, want)
		expect.Equal(t, file, p.Cluster.Scaling.Policy, fleet.None)
		expect.Equal(t, "warnings", strings.Count(cautions, "\n"), 0)
	}
}
