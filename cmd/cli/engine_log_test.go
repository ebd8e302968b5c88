package cli

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

const plantedFactor = 1.3

// loggedRun is a simulation of a slow server, from which its log is written.
type loggedRun struct {
	passes   []gjson.Result
	requests [][]string
	cache    float64
	summary  gjson.Result
}

func simulateForLog(t *testing.T, flags string, factor float64) (r loggedRun) {
	dir := filepath.Join(t.TempDir(), "run")
	mustRunWithoutLeak(t, fmt.Sprintf("simulate --gpu h100-sxm --model qwen3-8b --set output.passes=true --set latency.speedup=%v --out %s %s", 1/factor, dir, flags))

	r.summary = gjson.Parse(textIn(t, dir+"/summary.json"))
	engine := gjson.Get(textIn(t, dir+"/run.json"), "config.engine")
	r.cache = engine.Get("num_gpu_blocks").Num * engine.Get("block_size").Num

	for line := range strings.Lines(textIn(t, dir+"/passes.jsonl")) {
		r.passes = append(r.passes, gjson.Parse(line))
	}
	r.requests, _ = csv.NewReader(strings.NewReader(textIn(t, dir+"/per_request.csv"))).ReadAll()
	return r
}

// windowTotals counts the requests with an event in the ten seconds before a time, and sums up one of their columns.
func (r loggedRun) windowTotals(seconds float64, event, column string) (count int, sum float64) {
	for _, row := range r.requests[1:] {
		ms, _ := strconv.ParseFloat(row[slices.Index(r.requests[0], event)], 64)
		v, _ := strconv.ParseFloat(row[slices.Index(r.requests[0], column)], 64)
		if math.Ceil(ms/10000) == seconds/10 {
			count++
			sum += v
		}
	}
	return count, sum
}

func logTime(seconds float64) string {
	at := time.Date(2026, 3, 2, 9, 0, int(seconds), 0, time.UTC)
	return at.Format("01-02 15:04:05")
}

// vllmLog has the lines of vLLM 0.12.0 or 0.36.0.
func (r loggedRun) vllmLog(version, arguments string) string {
	var log strings.Builder
	info := func(seconds float64, format string, args ...any) {
		fmt.Fprintf(&log, "INFO %s %s\n", logTime(seconds), fmt.Sprintf(format, args...))
	}

	info(0, "non-default args: {'model': 'Qwen/Qwen3-8B'%s}", arguments)
	info(0, "Initializing a V1 LLM engine (v%s)", version)
	info(0, "GPU KV cache size: %d,%03d tokens", int(r.cache)/1000, int(r.cache)%1000)

	var decoded, allPrompts, allHits float64
	var last gjson.Result
	now := 10.0
	for _, pass := range r.passes {
		for ; pass.Get("t_end_ns").Num > now*1e9; now += 10 {
			if pass.Get("t_start_ns").Num > now*1e9+1e7 { // the engine is idle
				last = gjson.Result{}
			}

			begun, prompts := r.windowTotals(now, "first_token_ms", "input_tokens")
			_, hits := r.windowTotals(now, "first_token_ms", "cached_tokens")
			ended, _ := r.windowTotals(now, "end_ms", "end_ms")
			allPrompts += prompts
			allHits += hits

			finished := fmt.Sprintf("Finished: %d reqs, ", ended)
			if version == "0.12.0" {
				log.WriteString(strings.Repeat(`INFO:     192.0.2.1:5 - "POST /v1/completions HTTP/1.1" 200 OK`+"\n", ended))
				finished, hits = "", 0
			}

			info(now, "Engine 000: Avg prompt throughput: %.1f tokens/s, Avg generation throughput: %.1f tokens/s, Running: %d reqs, Waiting: %d reqs, %sGPU KV cache usage: %.1f%%, Prefix cache hit rate: %.1f%%",
				(prompts-hits)/10, (decoded+float64(begun))/10, last.Get("running").Int(), last.Get("waiting").Int(), finished, 100*last.Get("kv_usage").Num, 100*allHits/allPrompts)
			decoded = 0
		}

		decoded += pass.Get("decode_reqs").Num
		last = pass
	}
	return log.String()
}

func (r loggedRun) sglangLog() string {
	var log strings.Builder
	fmt.Fprintf(&log, "[2026-%s] server_args={'model_path': 'Qwen/Qwen3-8B', 'tp_size': 1}\n", logTime(0))

	var steps, decoded, since float64
	for _, pass := range r.passes {
		now := pass.Get("t_end_ns").Num / 1e9
		running := pass.Get("decode_reqs").Num
		if running == 0 {
			fmt.Fprintf(&log, "[2026-%s] Prefill batch, #new-seq: 1\n", logTime(now))
			continue
		}

		decoded += running
		if steps++; math.Mod(steps, 40) == 0 {
			fmt.Fprintf(&log, "[2026-%s] Decode batch, #running-req: %v, #token: %.0f, token usage: %.2f, gen throughput (token/s): %.2f, #queue-req: %v\n",
				logTime(now), running, pass.Get("kv_usage").Num*r.cache, pass.Get("kv_usage").Num, decoded/(now-since), pass.Get("waiting"))
			decoded, since = 0, now
		}
	}
	return log.String()
}

func logFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "server.log")
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return path
}

func TestAPlantedFactorIsFoundInEachFormOfLog(t *testing.T) {
	slow.Skip(t)
	shared := simulateForLog(t, "--input 6000 --shared-prefix 4800 --output 300 --rate 4 --limit 2400", plantedFactor)

	for form, text := range map[string]string{
		"vLLM 0.12": shared.vllmLog("0.12.0", ""),
		"vLLM 0.36": shared.vllmLog("0.36.0", ""),
		"SGLang":    simulateForLog(t, "--engine sglang --input 2000 --output 600 --rate 1 --limit 100", plantedFactor).sglangLog(),
	} {
		factor := mustRunWithoutLeak(t, "fit --gpu h100-sxm --json", logFile(t, text)).Get("weights.0").Num
		t.Logf("%s: %.3f", form, factor)
		if math.Abs(factor/plantedFactor-1) > 0.1 {
			t.Errorf("%s: a factor of %.2f, want %.2f", form, factor, plantedFactor)
		}
	}
}

func TestALogAgreesWithItsRun(t *testing.T) {
	slow.Skip(t)
	const chat, long = " --input 1000 --output 100 --limit 400", " --input 6000 --output 30 --limit 400"
	pod := func(name, log string) string {
		return name + strings.ReplaceAll(strings.TrimSpace(log), "\n", "\n"+name) + "\n"
	}
	for name, c := range map[string]struct {
		slots                int
		factor               float64
		flags, limit, lifted string
		isClosedLoop         bool // its clients keep the waits too short for a finding
	}{
		"healthy":                         {slots: 256, factor: 1, flags: "--rate 3" + chat},
		"short waits":                     {slots: 4, factor: 1, flags: "--rate 3" + chat},
		"few slots":                       {slots: 2, factor: 1, flags: "--rate 3.5" + chat, limit: "max_num_seqs", lifted: "max_num_seqs=64"},
		"a standing queue":                {slots: 8, factor: 1, flags: "--concurrency 16 --input 1000 --output 100 --limit 1200 --set trace.spread=1", limit: "max_num_seqs", lifted: "max_num_seqs=64", isClosedLoop: true},
		"a small cache":                   {slots: 256, factor: 1.2, flags: "--rate 4 --input 4000 --output 100 --limit 400 --set trace.spread=0 --set engine.block_size=64 --set engine.num_gpu_blocks=250", limit: "kv_cache", lifted: "num_gpu_blocks=500"},
		"too much load":                   {slots: 256, factor: 1, flags: "--rate 8" + long, limit: "load"},
		"a slow pod that fills its slots": {slots: 32, factor: 2, flags: "--rate 4" + long, limit: "load"},
	} {
		t.Run(name, func(t *testing.T) {
			slots := fmt.Sprintf("--set engine.max_num_seqs=%d ", c.slots)
			r := simulateForLog(t, slots+c.flags, c.factor)
			expect.Equal(t, "overloaded", r.summary.Get(`findings.#(code=="overload")`).Exists(), c.limit != "" && !c.isClosedLoop)
			log := r.vllmLog("0.36.0", fmt.Sprint(", 'max_num_seqs': ", c.slots))
			start := strings.Join(strings.SplitAfter(log, "\n")[:3], "")
			a, b := pod("a ", log), pod("b ", start+"INFO: Application startup complete.")
			answer := mustRunWithoutLeak(t, "explain --gpu h100-sxm --json", logFile(t, a+b))
			text := answer.Get("text").Str
			expect.Equal(t, text, answer.Get("log.limit").Str, c.limit)
			expect.Equal(t, text, answer.Get("limits").Exists(), c.limit != "")
			expect.Equal(t, "in another order", mustRunWithoutLeak(t, "explain --gpu h100-sxm --json", logFile(t, b+a)).Get("text").Str, text)
			if c.lifted != "" {
				lifted := simulateForLog(t, slots+c.flags+" --set engine."+c.lifted, c.factor)
				expect.Equal(t, "lifting halves the TTFT", 2*lifted.summary.Get("mean_ttft_ms").Num < r.summary.Get("mean_ttft_ms").Num, true)
			}
		})
	}
}

func TestNoRouterChangesWhatALogShows(t *testing.T) {
	slow.Skip(t)
	const explain = "explain --gpu h100-sxm --json ../../examples/server.log"
	const holdingRouter = " --router kv_router --set cluster.router.queue_threshold=0"
	const verdict = "[text,log,limits]"

	routed := mustRunWithoutLeak(t, explain+holdingRouter)
	expect.Says(t, "findings", routed.Get("findings").Raw, "--router has no effect")
	expect.Equal(t, "verdict", routed.Get(verdict).Raw, mustRunWithoutLeak(t, explain).Get(verdict).Raw)
}

// With -update, this writes the sample anew.
func TestTheSampleLogQueuesBehindItsLimit(t *testing.T) {
	const sample = "../../examples/server.log"
	if *updateGenerated {
		r := simulateForLog(t, "--set engine.max_num_seqs=16 --input 1000 --output 300 --rate 4.8 --limit 1500", 1.1)
		expect.NoError(t, os.WriteFile(sample, []byte(r.vllmLog("0.36.0", ", 'max_num_seqs': 16")), 0o666))
	}

	answer := mustRunWithoutLeak(t, "explain --gpu h100-sxm --json "+sample)
	expect.Same(t, "verdict", answer.Get("[normal,log.limit,loads.0.queued,loads.0.tpot_ms.position]").Raw, `[false,"max_num_seqs",true,"within"]`)
}

// The listed factors are against the latency model of version 0.7, with asynchronous scheduling on every server.
func TestRealLogsGiveTheirSpeed(t *testing.T) {
	slow.Skip(t)
	dir := externaldata.ServerLogs(t)
	for name, want := range gjson.Parse(textIn(t, dir+"/expected.json")).Map() {
		if !want.Get("trial_factor").Exists() {
			continue
		}
		command := "explain --json --gpu " + want.Get("gpu").Str
		if strings.HasPrefix(name, "vllm") {
			command += " --set engine.vllm.async_scheduling=true"
		}
		speed := mustRunWithoutLeak(t, command, filepath.Join(dir, name)).Get("log.speed")
		off := speed.Get("factor").Num/want.Get("trial_factor").Num - 1
		if want.Get("gpu").Str == "a40" { // the prediction for its PCIe links has since grown by 3.5 %
			off = 1.035*(1+off) - 1
		}
		t.Logf("%s: the factor is %+.1f %% off", name, 100*off)
		tolerance := 0.05
		if want.Get("gpu").Str == "rtx-3090" { // its prediction has since changed by 8 %
			tolerance += 0.08
		}
		ms := cmp.Or(want.Get("tpot_ms").Num, want.Get("steady_tpot_ms").Num)
		if math.Abs(speed.Get("tpot_ms").Num-ms) > 0.01 || math.Abs(off) > tolerance {
			t.Errorf("%s: %s, want %v ms and a factor of %s", name, speed, ms, want.Get("trial_factor"))
		}
	}
}

func TestNoCommandQuotesALog(t *testing.T) {
	slow.Skip(t)
	t.Chdir(t.TempDir())
	const server = " --gpu h100-sxm --model qwen3-8b"
	const load = server + " --input 10 --output 2 --rate 1 --limit 5"

	for _, line := range []string{
		"INFO 03-02 09:00:00 [a.py:1] non-default args: {'api_key': ['" + plantedSecret + "'], 'model': 'Qwen/Qwen3-8B'}",
		"[2026-03-02 09:00:00] server_args=ServerArgs(api_key='" + plantedSecret + "', model_path='Qwen/Qwen3-8B')",
		plantedSecret + " | INFO 03-02 09:00:00 [a.py:1] vLLM API server version 0.12.0",
		"INFO 03-02 09:00:00 [logger.py:1] Received request 1: prompt: '" + plantedSecret + ", b', params: SamplingParams(n=1)",
	} {
		path := logFile(t, line+"\n"+line+"\n")
		for _, command := range []string{
			"explain LOG", "explain LOG" + server, "fit LOG" + server, "fit --pass-log LOG", "fit LOG --config LOG", "compare LOG LOG", "report LOG --html a.html",
			"simulate LOG" + server, "simulate --trace LOG", "simulate --trace LOG --format csv", "simulate --trace LOG --format mooncake", "simulate --deployment LOG" + load, "simulate --fitted LOG" + load,
			"recommend LOG --slo ttft<=1s" + server, "trace info LOG", "trace convert LOG --out a.jsonl", "trace generate --spec LOG --out a.jsonl",
			"latency validate --data LOG", "latency show --gpu h100-sxm --model LOG", "simulate --server-command -" + load,
		} {
			var shown bytes.Buffer
			args := strings.Fields(strings.ReplaceAll(command, "LOG", path))
			run(args, strings.NewReader(line), &shown, &shown)

			for _, part := range []string{plantedSecret, "09:00", "unknown flag", "unknown command"} {
				if strings.Contains(shown.String(), part) {
					t.Errorf("%s: %s", command, &shown)
					break
				}
			}
		}
	}
}
