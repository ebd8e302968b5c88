package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/plan/fit/livefit"
	"github.com/reprise-sim/reprise/internal/replay"
	"github.com/reprise-sim/reprise/internal/replay/livetest"
	"github.com/reprise-sim/reprise/internal/replay/serve"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// plantedSecret is the secret in every input.
const plantedSecret = "s3cr3t-of-mine"

// unusualServer differs from the defaults in its version and in nine flags.
type unusualServer struct {
	rules, image, program string
	flags                 []string
	page                  string // its /server_info
	start, sample         string // lines of its log; the latter is a format for the used cache and the throughput
}

var unusualServers = map[string]unusualServer{
	"vllm": {
		rules: "vllm-0.32", image: "vllm/vllm-openai:v0.32.0", program: "--model Qwen/Qwen3-30B-A3B",
		flags: []string{
			"--enforce-eager", "--kv-cache-memory-bytes 20000000000", "--moe-backend triton", "--max-num-seqs 4", "--max-num-batched-tokens 1024",
			"--max-model-len 400", "--kv-cache-dtype fp8_e4m3", "--no-enable-prefix-caching", "--no-async-scheduling",
		},
		start: "non-default args: {'model': 'Qwen/Qwen3-30B-A3B', 'enforce_eager': True, 'kv_cache_memory_bytes': 20000000000, 'moe_backend': 'triton', " +
			"'max_num_seqs': 4, 'max_num_batched_tokens': 1024, 'max_model_len': 400, 'kv_cache_dtype': 'fp8_e4m3', 'enable_prefix_caching': False, " +
			"'async_scheduling': False, 'tool_call_parser': 'hermes', 'api_key': ['" + plantedSecret + "']}\nInitializing a V1 LLM engine (v0.32.0)\n",
		sample: "Avg prompt throughput: 0.0 tokens/s, Avg generation throughput: %.1[2]f tokens/s, Running: 1 reqs, Waiting: 0 reqs, GPU KV cache usage: 0.%[1]d%%\n",
		page: `{"version": "0.32.0", "vllm_config": {
			"model_config": {"model": "Qwen/Qwen3-30B-A3B", "enforce_eager": true, "max_model_len": 400, "hf_token": "` + plantedSecret + `", "hf_overrides": {"a": "` + plantedSecret + `"}},
			"cache_config": {"kv_cache_memory_bytes": 20000000000, "cache_dtype": "fp8_e4m3", "enable_prefix_caching": false},
			"scheduler_config": {"max_num_seqs": 4, "max_num_batched_tokens": 1024, "async_scheduling": false, "policy": "fcfs"},
			"compilation_config": {"max_cudagraph_capture_size": 0}, "parallel_config": {"tensor_parallel_size": 1}, "kernel_config": {"moe_backend": "triton"}}}`,
	},
	"sglang": {
		rules: "sglang-0.5", image: "lmsysorg/sglang:v0.5.23", program: "python -m sglang.launch_server --model-path Qwen/Qwen3-30B-A3B",
		flags: []string{
			"--disable-cuda-graph", "--max-total-tokens 64000", "--moe-runner-backend triton", "--max-running-requests 4", "--chunked-prefill-size 1024",
			"--context-length 400", "--kv-cache-dtype fp8_e4m3", "--disable-radix-cache", "--disable-overlap-schedule",
		},
		start: "[2026-03-02 09:00:00] server_args=ServerArgs(model_path='Qwen/Qwen3-30B-A3B', tp_size=1, disable_cuda_graph=True, max_total_tokens=64000, " +
			"moe_runner_backend='triton', max_running_requests=4, chunked_prefill_size=1024, context_length=400, kv_cache_dtype='fp8_e4m3', " +
			"disable_radix_cache=True, disable_overlap_schedule=True, tool_call_parser='hermes', api_key='" + plantedSecret + "')\n",
		sample: "Decode batch, #running-req: 1, #token: %d00, token usage: 0.00, gen throughput (token/s): %.2f, #queue-req: 0\n",
		page: `{"version": "0.5.23", "model_path": "Qwen/Qwen3-30B-A3B", "tp_size": 1, "disable_cuda_graph": true, "max_total_tokens": 64000,
			"moe_runner_backend": "triton", "max_running_requests": 4, "chunked_prefill_size": 1024, "context_length": 400, "kv_cache_dtype": "fp8_e4m3",
			"disable_radix_cache": true, "disable_overlap_schedule": true, "api_key": "` + plantedSecret + `", "json_model_override_args": "{\"a\": \"` + plantedSecret + `\"}",
			"speculative_draft_model_path": "s3://me:` + plantedSecret + `@bucket/draft"}`,
	},
}

func (s unusualServer) programWithFlags() string {
	return s.program + " " + strings.Join(s.flags, " ") + " --tool-call-parser hermes --api-key " + plantedSecret
}

func (s unusualServer) dockerCommand() string {
	return "HF_TOKEN=" + plantedSecret + "2 docker run " + s.image + " " + s.programWithFlags()
}

// mustRunWithoutLeak runs a command, which must succeed without showing the secret, and returns its output.
func mustRunWithoutLeak(t *testing.T, line string, more ...string) gjson.Result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	status := run(append(strings.Fields(line), more...), strings.NewReader(""), &stdout, &stderr)
	if shown := stdout.String() + stderr.String(); status != 0 || strings.Contains(shown, plantedSecret) {
		t.Fatalf("%s %v: status %d: %s", line, more, status, shown)
	}
	return gjson.Parse(stdout.String())
}

func textIn(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	expect.NoError(t, err)
	return string(text)
}

// measureInto measures the server into a folder, given only its GPU, on a clock that does not depend on the machine.
func (s unusualServer) measureInto(t *testing.T, dir string) {
	gpu := []string{"latency.gpu=b200"}
	c, err := config.Load(config.Sources{ServerCommand: s.dockerCommand(), Set: gpu, Served: true})
	expect.NoError(t, err)
	serving, err := config.PrepareServing(c, config.Options{})
	expect.NoError(t, err)

	backend := serve.NewBackend(1, serving.Stepper)
	ctx, halt := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { backend.Run(ctx) })
	defer running.Wait()
	defer halt()

	pages := http.NewServeMux()
	pages.Handle("/", serve.NewServer(backend, serve.Options{
		Model:         "chat",
		ContextTokens: 400,
		OutputTokens:  5,
		BlockSize:     serving.Engine().BlockSize,
		Blocks:        serving.Engine().NumGPUBlocks,
	}))
	pages.HandleFunc("/version", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"version": "0.32.0"}`) })
	pages.HandleFunc("/server_info", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, s.page)
	})
	network := livetest.NewNetwork()
	defer network.Serve("server", pages)()

	options := livefit.Options{
		Live: replay.Options{Dial: network.Dial, Key: plantedSecret},
		Say:  func(string) {},
	}
	server, err := livefit.QueryServer(ctx, "http://server", "", &options.Live)
	expect.NoError(t, err)
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: gpu})
	expect.NoError(t, err)
	probe, err := livefit.New(ctx, base, server, dir, 0)
	expect.NoError(t, err)

	expect.NoError(t, probe.Measure(ctx, options))
}

// writeInputs writes every input that can describe the server, and returns the argument of each. Those that
// Reprise writes lie in out.
func (s unusualServer) writeInputs(t *testing.T) (commanded, reported []string) {
	write := func(name, text string) {
		expect.NoError(t, os.WriteFile(name, []byte(text), 0o666))
	}
	expect.NoError(t, os.Mkdir("out", 0o777))

	header, _ := json.Marshal(serverinfo.ReadReport(gjson.Parse(s.page), gjson.Result{}).Server)
	calls := `{"schema":"reprise.trace","version":1,"server":` + string(header) + "}\n"
	for i := range 20 {
		calls += fmt.Sprintf(`{"id":"%d","task":"%[1]d","kind":"llm","not_before_ms":%d,"input":{"length":100},"output":{"length":10}}`+"\n", i, 1000*i)
	}
	write("out/calls.jsonl", calls)

	write("compose.yaml", fmt.Sprintf("services:\n  chat:\n    image: %s\n    command: %s\n    environment: [AWS_SECRET_ACCESS_KEY=%s3]\n", s.image, s.programWithFlags(), plantedSecret))

	command := "--server-command=" + s.dockerCommand()
	mustRunWithoutLeak(t, "simulate out/calls.jsonl --gpu b200 --out out/today -v", command)
	mustRunWithoutLeak(t, "report out/today --html out/today.html")
	mustRunWithoutLeak(t, "fit --requests out/today --gpu b200 --out out/load.json", command)

	summary := gjson.Parse(textIn(t, "out/today/summary.json"))
	log := s.start + "Received request 1: prompt: '" + plantedSecret + "4'\n"
	for i := range 3 {
		log += fmt.Sprintf(s.sample, i, 1000/summary.Get("mean_tpot_ms").Num)
	}
	write("server.log", log)
	mustRunWithoutLeak(t, "fit server.log --gpu b200 --out out/log.json")
	commanded = []string{command, "--deployment=compose.yaml", "out/today", "--fitted=out/load.json", "--deployment=server.log", "--fitted=out/log.json"}

	if strings.HasPrefix(s.rules, "vllm") {
		synctest.Test(t, func(t *testing.T) { s.measureInto(t, "out/mine.json.runs") })
		mustRunWithoutLeak(t, "fit out/mine.json.runs --gpu b200 --out out/mine.json")
	} else {
		write("result.json", fmt.Sprintf(`{"backend": "sglang", "max_concurrency": 1, "completed": 50, "total_input_tokens": 5000, "total_output_tokens": 500,
			"median_ttft_ms": %v, "median_tpot_ms": %v, "server_info": %s}`, summary.Get("mean_ttft_ms"), summary.Get("mean_tpot_ms"), s.page))
		if verdict := mustRunWithoutLeak(t, "explain result.json --gpu b200 --json"); !verdict.Get("normal").Bool() {
			t.Errorf("a benchmark is not judged by its own server: %s", verdict)
		}
		mustRunWithoutLeak(t, "fit result.json --gpu b200 --out out/mine.json")
	}
	return commanded, []string{"--like-server", "--fitted=out/mine.json"}
}

// collectCommandAnswers returns the servers that each command simulates for an input, and the files of a recommendation.
func collectCommandAnswers(t *testing.T, input, dir string) (servers map[string]string, launch, configuration string) {
	const question = " --trace out/calls.jsonl --gpu b200 --slo ttft<=20s --json --out "
	ofRun := func(dir string) string {
		return gjson.Get(textIn(t, dir+"/run.json"), "config.[engine,latency.max_cudagraph_capture_size,latency.moe_backend,latency.kv_cache_dtype]|@ugly").Raw
	}
	const limits = "deployments.0.[rules,tensor_parallel_size,num_gpu_blocks,max_num_seqs,token_budget,max_model_len,kv_cache_dtype]"

	mustRunWithoutLeak(t, "simulate"+question+dir+"run", input)
	swept := mustRunWithoutLeak(t, "sweep --vary seed=1"+question+dir+"sweep", input)
	best := mustRunWithoutLeak(t, "recommend --instances 1 --tp 2 --vary router=round_robin"+question+dir+"best", input)
	mustRunWithoutLeak(t, "simulate "+dir+"best --out "+dir+"again")

	servers = map[string]string{
		"simulate":    ofRun(dir + "run"),
		"config.yaml": ofRun(dir + "again"),
		"sweep":       swept.Get(limits).Raw,
		"today":       best.Get("baseline." + limits).Raw,
		"recommend":   best.Get("best." + limits).Raw,
	}

	if input != "--like-server" { // these commands lack that flag
		mustRunWithoutLeak(t, "fleet --instances 1..2"+question+dir+"fleet", input)
		servers["fleet"] = ofRun(dir + "fleet")
		mustRunWithoutLeak(t, "serve --gpu b200 --listen 127.0.0.1:0 --for 1ms --out "+dir+"served", input)
		servers["serve"] = ofRun(dir + "served")
	}
	return servers, textIn(t, dir+"best/launch.sh"), textIn(t, dir+"best/config.yaml")
}

func TestEveryInputReachesEveryAnswerWithoutItsSecret(t *testing.T) {
	slow.Skip(t)
	for name, s := range unusualServers {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			commanded, reported := s.writeInputs(t)

			var want map[string]string
			for i, input := range slices.Concat(commanded, reported) {
				servers, launch, configuration := collectCommandAnswers(t, input, fmt.Sprint("out/", i))
				if i == 0 {
					want = servers
				}

				for command, got := range servers {
					if got != want[command] || !strings.Contains(got, s.rules) {
						t.Errorf("%s gives %s\n%s, want\n%s", input, command, got, want[command])
					}
				}

				flags := s.flags
				if i < len(commanded) {
					flags = slices.Concat(flags, []string{"--tool-call-parser hermes", `--api-key "$API_KEY"`})
				}
				for _, flag := range flags {
					expect.Says(t, "launch.sh after "+input, launch, flag)
				}
				expect.Says(t, "config.yaml after "+input, configuration, "rules: "+s.rules)
			}

			expect.NoError(t, filepath.WalkDir("out", func(path string, d fs.DirEntry, err error) error {
				if err == nil && !d.IsDir() && strings.Contains(textIn(t, path), plantedSecret) {
					t.Errorf("%s has the secret", path)
				}
				return err
			}))
		})
	}
}

func TestARunKeepsTheDefaultsThatReplacedItsFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	mustRunWithoutLeak(t, "simulate --input 50 --output 5 --rate 1 --limit 20 --gpu b200 --out today --set engine.enable_prefix_caching=true --set engine.speculative=null --set latency.kv_cache_dtype=''",
		"--server-command=vllm serve Qwen/Qwen3-8B --no-enable-prefix-caching -sc.method=ngram --kv-cache-dtype fp8")

	mustRunWithoutLeak(t, "recommend today --slo ttft<=5s --vary tp=1 --out best")

	for _, flag := range []string{"--no-enable-prefix-caching", "ngram", "fp8"} {
		if launch := textIn(t, "best/launch.sh"); strings.Contains(launch, flag) {
			t.Errorf("%s is back: %s", flag, launch)
		}
	}
}
