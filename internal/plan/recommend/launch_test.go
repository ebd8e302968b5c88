package recommend

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/launch"
	"github.com/reprise-sim/reprise/internal/plan/recommend/space"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

const chatLogPath = "../../../examples/gateway.csv"

// pointAndScript returns a question's only shape with so many instances in each pool, and its script.
func pointAndScript(t *testing.T, a questionArgs, instances ...int) (*sweep.Point, launch.Script) {
	t.Helper()
	a.trace = cmp.Or(a.trace, chatLogPath)
	a.set = append([]string{"sla.ttft_ms=5000"}, a.set...)
	a.vary = []string{"seed=42"}
	a.change = func(q *Question) { q.MaxGPUs = 128 }

	s, err := a.prepare(t)
	if err != nil {
		t.Fatalf("%v: %v %s", err, a.set, a.command)
	}
	if len(s.space.Shapes()) == 0 {
		t.Fatalf("%v: %v %s", s.space.Exclusions(), a.set, a.command)
	}

	p := pointOf(t, s, s.space.Shapes()[0].WithCounts(instances...))
	return p, scriptOf(s.space.Scope(), p, "a fleet", 100)
}

func scriptOf(s *space.Scope, p *sweep.Point, title string, inFlight float64) launch.Script {
	return launch.Write(fleetToLaunch(s, p, title, inFlight))
}

func pointOf(t *testing.T, s *Study, c space.Candidate) *sweep.Point {
	t.Helper()
	b, _, err := c.Configure()
	if err != nil {
		t.Fatal(err)
	}

	p, err := s.trialBuilder.Point(b)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func drawOptionalKeys(t *rapid.T, choices ...string) []string {
	return strings.Fields(rapid.SampledFrom(append([]string{""}, choices...)).Draw(t, "keys"))
}

// drawLayout returns the keys of a layout, under a prefix.
func drawLayout(t *rapid.T, prefix, engine string, experts bool, dp int) (set []string) {
	tp := rapid.SampledFrom([]int{1, 2, 4}).Draw(t, "tp")
	set = []string{
		fmt.Sprint(tunable.TensorParallel, "=", tp),
		fmt.Sprint(tunable.DataParallel, "=", dp),
	}
	if experts && rapid.Bool().Draw(t, "ep") {
		set = append(set, fmt.Sprint(tunable.ExpertParallel, "=", tp*dp))
		if dp > 1 {
			set = append(set, drawOptionalKeys(t, "latency.all2all_backend=deepep_low_latency", "latency.two_batch_overlap=true", "latency.all2all_backend=auto")...)
		}
	}

	if engine == "sglang" {
		set = append(set, drawOptionalKeys(t, "engine.sglang.chunked_prefill_size=2048", "engine.sglang.schedule_policy=lof")...)
	} else {
		set = append(set, drawOptionalKeys(t, "engine.max_num_batched_tokens=2048", "engine.vllm.async_scheduling=false")...)
	}

	for i := range set {
		set[i] = prefix + set[i]
	}
	return set
}

// sizedQuestion is a question about one shape, and the sizes of its pools.
type sizedQuestion struct {
	questionArgs
	instances []int
}

// drawFleet returns a fleet without buckets.
func drawFleet(t *rapid.T) sizedQuestion {
	var a questionArgs
	engine := rapid.SampledFrom([]string{"vllm", "sglang"}).Draw(t, "engine")
	model := "Qwen/Qwen3-8B"
	dp := 1
	experts := rapid.Bool().Draw(t, "experts")
	if experts {
		model = "Qwen/Qwen3-30B-A3B"
		dp = rapid.SampledFrom([]int{1, 2, 4}).Draw(t, "dp")
	}
	a.set = []string{"engine.backend=" + engine, "latency.model_name=" + model}
	if rapid.Bool().Draw(t, "pasted") {
		a.command = engine + " serve --model " + model + " --api-key sk-PLANTED --trust-remote-code --tensor-parallel-size 2 --port 9000"
	}

	a.set = slices.Concat(a.set, drawOptionalKeys(t, "engine.max_num_seqs=4", "engine.enable_prefix_caching=false", "engine.gpu_memory_utilization=0.8", "engine.block_size=32"),
		drawOptionalKeys(t, "latency.kv_cache_dtype=fp8", "latency.weights=fp8"))
	drafts := drawOptionalKeys(t, "engine.speculative.method=ngram engine.speculative.num_speculative_tokens=2")
	if engine == "vllm" || dp == 1 { // SGLang refuses them otherwise
		a.set = append(a.set, drafts...)
	}

	modes := []string{"round_robin", "random", "power_of_two", "least_loaded", "cache_aware", "session_affinity"}
	switch { // the modes that sglang-router follows
	case engine == "sglang" && dp > 1:
		modes = []string{"random", "random", "random"}
	case engine == "sglang":
		modes[2] = "random"
	}

	mode := rapid.SampledFrom(modes).Draw(t, "router")
	a.set = append(a.set, tunable.Router+"="+mode)
	if mode == "cache_aware" {
		a.set = append(a.set, drawOptionalKeys(t, "cluster.router.cache_threshold=0.8", "cluster.router.balance_abs_threshold=1 cluster.router.balance_rel_threshold=1.1")...)
	}

	instances := []int{rapid.IntRange(1, 5).Draw(t, "instances")}
	if !rapid.Bool().Draw(t, "pools") {
		a.set = append(a.set, drawLayout(t, "", engine, experts, dp)...)
		if !slices.Contains(a.set, "engine.enable_prefix_caching=false") {
			a.set = append(a.set, drawOptionalKeys(t, "cluster.cache.l1_gib=59.604644775390625")...) // SGLang takes whole GB for each GPU
		}
		return sizedQuestion{a, instances}
	}

	decode := rapid.SampledFrom(append(modes[:3:3], mode)).Draw(t, "decode router")
	prefillLayout := drawLayout(t, "cluster.prefill.", engine, experts, dp)
	decodeLayout := drawLayout(t, "cluster.decode.", engine, experts, dp)
	a.set = slices.Concat(a.set, prefillLayout, decodeLayout)
	a.set = append(a.set, "cluster.decode.router.mode="+decode)
	return sizedQuestion{a, append(instances, rapid.IntRange(1, 3).Draw(t, "decode instances"))}
}

func TestTheScriptReadsBackAsTheSimulatedRun(t *testing.T) {
	fleets, _ := strconv.Atoi(flag.Lookup("rapid.checks").Value.String())
	fleets /= 3
	if testing.Short() {
		fleets = 3
	}

	text, _ := os.ReadFile(chatLogPath)
	lines := strings.SplitAfter(string(text), "\n")
	first40Calls := strings.Join(lines[:41], "")
	trace := filepath.Join(t.TempDir(), "chats.csv")
	expect.NoError(t, os.WriteFile(trace, []byte(first40Calls), 0o666))
	file := filepath.Join(t.TempDir(), "config.yaml")

	for seed := range fleets {
		fleet := rapid.Custom(drawFleet).Example(seed)
		common := []string{"arrival.speedup=20", "latency.gpu=" + []string{"h200-sxm", "gb200"}[seed%2]}
		question := questionArgs{trace: trace, command: fleet.command, set: append(fleet.set, common...)}
		point, script := pointAndScript(t, question, fleet.instances...)
		if script.Missing != nil || strings.Contains(string(script.Text), "PLANTED") {
			t.Fatalf("%v:\n%s", script.Missing, script.Text)
		}

		if err := os.WriteFile(file, point.Base.YAML(filepath.Dir(file)), 0o666); err != nil {
			t.Fatal(err)
		}
		want := mustSimulate(t, config.Sources{File: file})
		got := mustSimulate(t, config.Sources{
			Trace:         []string{trace},
			ServerCommand: string(script.Text),
			Set:           common,
		})

		gotMs, wantMs := got.Latencies.E2E.Mean, want.Latencies.E2E.Mean
		same := gotMs == wantMs && got.Latencies.TTFT.Mean == want.Latencies.TTFT.Mean
		sizesBuffer := strings.Contains(string(script.Text), "SGLANG_DEEPEP_") // no key stands for that variable
		unread := got.Findings.Has("unmodelled_flag") && !sizesBuffer
		if !same || got.System != want.System || unread || got.Findings.Has("deployment_reading") {
			t.Errorf("%v %v %s\nsimulated %s: %v ms\nlaunched  %s: %v ms\n%v",
				fleet.instances, fleet.set, fleet.command, want.System, wantMs, got.System, gotMs, got.Findings)
		}
	}
}

// The engines' own parsers read these scripts in make reference.
func TestWrittenScripts(t *testing.T) {
	const experts = "latency={gpu: h200-sxm, model_name: deepseek-ai/DeepSeek-V3, enable_expert_parallel: true}"
	for name, c := range map[string]sizedQuestion{
		"vllm": {questionArgs{set: []string{"latency.gpu=h100-sxm", tunable.TensorParallel + "=4", tunable.Router + "=least_loaded"},
			command: `VLLM_ATTENTION_BACKEND=FLASHINFER HF_TOKEN=hf_PLANTED vllm serve Qwen/Qwen3-8B --api-key sk-PLANTED --trust-remote-code --port 9000
				--enable-auto-tool-choice --tool-call-parser hermes --served-model-name "it's \$(prod)" -dp 2
				--speculative-config '{"method": "eagle3", "model": "RedHatAI/Qwen3-8B-speculator.eagle3", "num_speculative_tokens": 3}'
				--model-loader-extra-config '{"concurrency": 8, "aws": {"secretAccessKey": "PLANTED"}}'`}, []int{3}},
		"vllm-pools": {
			questionArgs{set: []string{experts, tunable.DataParallel + "=16", "cluster={prefill: {}, decode: {}}", tunable.Router + "=session_affinity"}},
			[]int{1, 1},
		},
		"sglang": {questionArgs{set: []string{"latency.gpu=h200-sxm", tunable.Router + "=round_robin"},
			command: `python3 -m sglang.launch_server --model-path deepseek-ai/DeepSeek-V3 --tp 16 --attn-dp-size 16 --moe-a2a-backend deepep --api-key=PLANTED
				--enable-two-batch-overlap --mem-fraction-static 0.8 --nnodes 2 --node-rank 0 --dist-init-addr node0:5000`}, []int{1}},
		"sglang-pools": {questionArgs{set: []string{"latency={gpu: h100-sxm, model_name: Qwen/Qwen3-8B}", "engine.backend=sglang",
			"cluster={router: {mode: round_robin}, prefill: {}, decode: {router: {mode: least_loaded}}}"}}, []int{2, 1}},
	} {
		_, script := pointAndScript(t, c.questionArgs, c.instances...)

		if script.Missing != nil || strings.Contains(string(script.Text), "PLANTED") {
			t.Fatalf("%s: %v\n%s", name, script.Missing, script.Text)
		}

		file := "testdata/" + name + ".sh"
		if os.Getenv("REPRISE_UPDATE_SCRIPTS") != "" {
			if err := os.WriteFile(file, script.Text, 0o666); err != nil {
				t.Fatal(err)
			}
		}

		if want, _ := os.ReadFile(file); string(want) != string(script.Text) {
			t.Errorf("%s differs; REPRISE_UPDATE_SCRIPTS=1 writes:\n%s", file, script.Text)
		}
	}
}

func TestTheScriptNamesWhatItCannotStart(t *testing.T) {
	const pools = "cluster={prefill: {}, decode: {}}"
	for want, set := range map[string][]string{
		"no policy kv_router: run .*dynamo.frontend": {tunable.Router + "=kv_router"},
		"no policy least_tokens":                     {pools, "cluster.decode.router.mode=least_tokens"},
		"decode pool gets power_of_two":              {pools, tunable.Router + "=cache_aware", "cluster.decode.router.mode=least_loaded"},
		"attention-backend":                          {pools, "cluster.decode.latency.gpu=b200-sxm", "cluster.usd_per_gpu_hour=1", "cluster.decode.usd_per_gpu_hour=2"},
		"one number of ranks":                        {pools, "latency.model_name=qwen3-30b-a3b", "cluster.decode.engine.dp_size=2"},
		"policy strict_input_length. llm-d can":      {"cluster.buckets=[{name: a, input_length_max: 999, num_instances: 1}, {name: one, input_length_min: 1000, num_instances: 1}]"},
		"no command for trtllm":                      {"engine.backend=trtllm"},
	} {
		_, script := pointAndScript(t, questionArgs{set: append([]string{"latency={gpu: h200-sxm, model_name: qwen3-8b}"}, set...)}, 2, 2)

		pattern := regexp.MustCompile(want)
		if !slices.ContainsFunc(script.Missing, pattern.MatchString) || !pattern.Match(script.Text) {
			t.Errorf("%v, want %q", script.Missing, want)
		}
	}
}

func TestARouterWinsOnlyIfItCanBeStartedOrIsTheUsers(t *testing.T) {
	slow.Skip(t)

	const dynamo = "python -m dynamo.frontend --router-mode kv & python -m dynamo.vllm --model Qwen/Qwen3-8B"
	for want, a := range map[string]questionArgs{
		"cache_aware least_loaded power_of_two random round_robin session_affinity":           {},
		"cache_aware kv_router least_loaded power_of_two random round_robin session_affinity": {command: dynamo},
		"llm_d": {set: []string{tunable.Router + "=llm_d"}},
		"least_tokens": {
			vary:   []string{tunable.Router + "=least_tokens"},
			change: func(q *Question) { q.Borders = []int{8000} },
		},
		"least_loaded power_of_two random round_robin session_affinity": {set: []string{"cluster={prefill: {}, decode: {router: {mode: least_loaded}}}"}},
	} {
		a.trace = chatLogPath
		a.set = append(a.set, "sla.ttft_ms=1000", "latency={gpu: h100-sxm, model_name: qwen3-8b}", tunable.TensorParallel+"=1", "engine.max_num_batched_tokens=2048")
		s, err := a.prepare(t)
		if err != nil {
			t.Fatal(err)
		}

		var modes []string
		for _, shape := range s.space.Shapes() {
			p := pointOf(t, s, space.Smallest(shape))
			mode := p.Plan.Pools[0].Router.Mode
			modes = append(modes, mode)

			namedByUser := slices.Contains([]string{"kv_router", "llm_d", "least_tokens"}, mode)
			missing := scriptOf(s.space.Scope(), p, "", 0).Missing
			if (missing != nil && !namedByUser) || p.Plan.GlobalRouter.Mode != "strict_input_length" {
				t.Errorf("%v can win: %v", shape.Labels(), missing)
			}
		}

		slices.Sort(modes)
		if got := strings.Join(slices.Compact(modes), " "); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
