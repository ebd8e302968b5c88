package config

import (
	"encoding/json"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const dynamoWorker = `kind: DynamoGraphDeployment
spec:
  services:
    Worker: {replicas: 2, main: {command: [python3, -m, dynamo.vllm, --model, Qwen/Qwen3-32B, --max-model-len=16384]}}
`

const dynamoPair = `kind: DynamoGraphDeployment
spec:
  services:
    Prefill: {replicas: 1, main: {command: [python3, -m, dynamo.vllm, --model, Qwen/Qwen3-32B, -tp, "2", --disaggregation-mode, prefill]}}
    Decode: {replicas: 1, main: {command: [python3, -m, dynamo.vllm, --model, Qwen/Qwen3-32B, -tp, "2"]}}
`

func plannerWith(config string) string {
	return "    Planner: {main: {command: [python3, -m, dynamo.planner, --config, '{" + config + "}']}}\n"
}

// mountedPlanner has the form that Dynamo's profiler generates.
func mountedPlanner(file string) string {
	return `    Planner:
      volumes: [{name: c, configMap: {name: c}}]
      main: {command: [python3, -m, dynamo.planner], args: [--config=/c/planner], volumeMounts: [{name: c, mountPath: /c}]}
---
kind: ConfigMap
metadata: {name: c}
data: {planner: ` + strconv.Quote(file) + "}\n"
}

func TestAFleetRunsWithItsPlanner(t *testing.T) {
	generated, err := os.ReadFile("testdata/planner_config.json")
	expect.NoError(t, err)

	const sla = `"optimization_target": "sla", `
	for _, c := range []struct {
		file string
		set  []string
		want string // in the scaling of each pool, as JSON
	}{
		{dynamoWorker + plannerWith(`"mode": "agg"`), nil, `"optimization_target":"throughput","max_gpu_budget":8,*"ttft_ms":500,"itl_ms":50`},
		{dynamoWorker + plannerWith(sla+`"load_predictor": "kalman", "ttft": 200, "throughput_adjustment_interval": 60`), []string{"sla.itl_ms=9"},
			`"ttft_ms":200,"itl_ms":50,*"throughput_adjustment_interval_seconds":60,*"kalman"`},
		{dynamoWorker + plannerWith(sla+`"enable_throughput_scaling": false, "enable_load_scaling": true`), nil, `"enable_load_scaling":true`},
		{dynamoWorker + mountedPlanner("mode: agg\nmax_gpu_budget: 12"), nil, `"max_gpu_budget":12`},
		{dynamoPair + mountedPlanner(string(generated)), nil, `"max_gpu_budget":8`},
		{dynamoPair + plannerWith(`"max_gpu_budget": 4`), []string{"cluster.scaling.planner.max_gpu_budget=20"}, `"max_gpu_budget":20`},
		{dynamoWorker + "---\nkind: Pod\ncommand: [sh, -c, 'python3 -m dynamo.planner --config {}']", nil, `"max_gpu_budget":8`},
	} {
		b, err := deployedBase(t, c.file, append(c.set, "latency.gpu=h100-sxm")...)
		p, cautions := readingOf(t, b, err, metrics.Caution)

		expect.Says(t, c.file, cautions, "")
		for _, pool := range p.pools() {
			scaling, _ := json.Marshal(pool.Cluster.Scaling)
			expect.Says(t, c.file, string(scaling), `"policy":"planner"*`+c.want)
		}
	}
}

func TestASizeOrAPolicyForOnePoolTakesThePlannerFromBoth(t *testing.T) {
	for set, want := range map[string]string{"cluster.prefill.num_instances=2": "none", "cluster.prefill.scaling.policy=queue": "queue"} {
		b, err := deployedBase(t, dynamoPair+plannerWith(`"max_gpu_budget": 16`), "latency.gpu=h100-sxm", set)
		p, cautions := readingOf(t, b, err, metrics.Caution)

		pools := p.pools()
		expect.Equal(t, set+": prefill policy", pools[0].Cluster.Scaling.Policy, want)
		expect.Equal(t, set+": decode policy", pools[1].Cluster.Scaling.Policy, fleet.None)
		expect.Says(t, set, cautions, "fixed number")
	}
}

func TestTheAdviceForArimaCanBeFollowed(t *testing.T) {
	file := dynamoPair + plannerWith(`"optimization_target": "sla", "max_gpu_budget": 24, "itl_ms": 20`)
	b, err := deployedBase(t, file, "latency.gpu=h100-sxm")
	_, cautions := readingOf(t, b, err, metrics.Caution)

	advisedSetting := regexp.MustCompile(`cluster.scaling=\{.*\}`).FindString(cautions)
	b, err = deployedBase(t, file, "latency.gpu=h100-sxm", advisedSetting)
	p, cautions := readingOf(t, b, err, metrics.Caution)

	scaling, _ := json.Marshal(p.Cluster.Scaling)
	expect.Says(t, "settings", string(scaling), `"policy":"planner"*"sla","max_gpu_budget":24*"ttft_ms":500,"itl_ms":20*"constant"`)
	expect.Says(t, "cautions", cautions, "")
}

func TestAKeyThatThePlannerIgnoresIsNamed(t *testing.T) {
	noEffect := func(b *Base, err error) (text string) {
		expect.NoError(t, err)
		p, err := b.Resolve()
		expect.NoError(t, err)

		for _, f := range p.findings() {
			if f.Code == "no_effect" {
				text += f.Text
			}
		}
		return text
	}

	for set, want := range map[string]string{
		"planner.ttft_ms=500": "ttft_ms*the Planner ignores it", "planner.itl_ms=20": "itl_ms", "planner.decode_min_endpoint=2": "not disaggregated",
		"planner.load_predictor=kalman": "sla", "planner.decode_scale_up_kv_rate=50": "is load", "max=3": "max_gpu_budget", "cooldown_ms=5": "cooldown_ms",
		"startup_ms=5": "", "planner.min_endpoint=2": "",
	} {
		sources := Sources{Traceless: true, Set: []string{"cluster.scaling.policy=planner", "cluster.scaling." + set}}
		expect.Says(t, set, noEffect(LoadBase(sources)), want)
	}

	expect.Says(t, "a manifest", noEffect(deployedBase(t, dynamoWorker+plannerWith(`"ttft_ms": 200`), "latency.gpu=h100-sxm")), "ttft_ms*the Planner ignores it")
}

func TestAPoolStartsWithAtLeastItsFloor(t *testing.T) {
	b, err := LoadBase(Sources{Traceless: true, Set: []string{"cluster.prefill.num_instances=1", "cluster.decode={}",
		"cluster.scaling={policy: planner, planner: {min_endpoint: 2, decode_min_endpoint: 3}}"}})
	p, _ := readingOf(t, b, err, metrics.Caution)

	expect.Equal(t, "prefill instances", p.pools()[0].numInstances, 2)
	expect.Equal(t, "decode instances", p.pools()[1].numInstances, 3)
}

func TestAPlannerThatIsLeftOutIsNamed(t *testing.T) {
	const apart = "---\nkind: Deployment\nmetadata: {name: planner}\nspec: {containers: [{command: [python3, -m, dynamo.planner]}]}\n"
	for file, want := range map[string]string{
		dynamoWorker + "    Planner: {main: {command: [python3, -m, planner_sla], args: [--ttft=200]}}":            "(chat.yaml:5)*fixed number*Planner",
		dynamoWorker + "    Planner: {main: {command: [sh, -c], args: ['python3 -m dynamo.planner.planner_sla']}}": "Planner",
		dynamoWorker + "    Planner: {componentType: planner, main: {args: [--ttft=200]}}":                         "Planner",
		dynamoWorker + "    Planner: {replicas: 0, main: {command: [python3, -m, dynamo.planner]}}":                "",
		dynamoWorker + plannerWith(`"mode": "agg", "optimization_target": "sla"`):                                  "load_predictor arima is not simulated*load_predictor: constant",
		dynamoWorker + plannerWith(`"optimization_target": "sla", "load_predictor": "prophet"`):                    "prophet",
		dynamoWorker + plannerWith(`"optimization_target": "SECRET"`):                                              "optimization_target",
		dynamoWorker + plannerWith(`"optimization_target": "load"`):                                                "decode_scale_up_kv_rate",
		dynamoWorker + plannerWith(`"max_gpu_budget": "SECRET"`):                                                   "max_gpu_budget",
		dynamoWorker + plannerWith(`"max_gpu_budget": ${GPUS}`):                                                    "no mapping",
		dynamoWorker + plannerWith(`"min_endpoint": 0`):                                                            "min_endpoint",
		dynamoWorker + plannerWith(`"min_gpu_budget": 2`):                                                          "min_gpu_budget",
		dynamoWorker + plannerWith(`"kalman_r": 3`):                                                                "kalman_r",
		dynamoWorker + plannerWith(`"enable_power_awareness": true`):                                               "enable_power_awareness",
		dynamoWorker + plannerWith(`"load_predictor_warmup_trace": "SECRET"`):                                      "load_predictor_warmup_trace",
		dynamoWorker + plannerWith(`"scheduling": {"external_plugins": [{"auth_token": "SECRET"}]}`):               "external_plugins",
		dynamoWorker + plannerWith(`"environment": "global-planner"`):                                              "global-planner",
		dynamoWorker + plannerWith(`"advisory": true`):                                                             "",
		dynamoWorker + apart + strings.Replace(apart, "name: planner", "name: other", 1):                           "which servers",
		dynamoWorker + strings.Replace(mountedPlanner("{}"), "data: {planner", "data: {other", 1):                  "do not hold its --config",
		strings.Replace(dynamoWorker, "Qwen/Qwen3-32B", `Qwen/Qwen3-30B-A3B, -dp, "2"`, 1) + plannerWith(""):       "data-parallel ranks",
		dynamoPair + plannerWith(`"mode": "prefill"`):                                                              "its mode",
		dynamoPair + plannerWith(`"max_gpu_budget": 3`):                                                            "max_gpu_budget*at least 4",
		dynamoWorker + apart: "(chat.yaml:8)*Planner",
		"python3 -m dynamo.vllm --model Qwen/Qwen3-32B &\npython3 -m dynamo.planner --config p.json": "Planner",
		"python3 -m dynamo.vllm --model Qwen/Qwen3-32B\n# python3 -m dynamo.planner":                 "",
		chatServer + apart: "", // it scales only Dynamo's workers
	} {
		b, err := deployedBase(t, file, "latency.gpu=h100-sxm")
		p, cautions := readingOf(t, b, err, metrics.Caution)

		expect.Says(t, file, cautions, want)
		expect.Equal(t, file, p.Cluster.Scaling.Policy, fleet.None)
		if strings.Count(cautions, "autoscaler") > 1 || strings.Contains(cautions, "SECRET") {
			t.Errorf("%q: want one warning that quotes no value", cautions)
		}
	}
}
