//go:build unix

package main

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// eagleRates are the rates at which the drafts of EAGLE are accepted.
const eagleRates = "0.8,0.6,0.4"

func speculativeSetting(method, rates string) string {
	tokens := strconv.Itoa(1 + strings.Count(rates, ","))
	return "engine.speculative={method: " + method + ", num_speculative_tokens: " +
		tokens + ", acceptance: [" + rates + "], seed: 42}"
}

// nvidiaWorkloads lists runs with speculation, data-parallel ranks and the KV router that NVIDIA's replay can run too.
// The wanted metrics are its results on Mooncake's trace. They leave out the TTFT of DP ranks, where the two
// simulators start a prefill in different forward passes; README.md explains that.
func nvidiaWorkloads(chat traceSource, isMooncake bool) []workload {
	mtp, ranks := speculativeSetting("mtp", eagleRates), "engine.dp_size=8"
	list := []workload{
		{
			name:       "chat-drafts",
			settings:   poolSettings(8, mtp),
			replayArgs: []string{"8", "{out}", "1", eagleRates},
			want:       summaryMetrics{3538776, 316.303, 3.47687, 0.0762322},
		},
		{
			name:       "chat-ranks",
			settings:   poolSettings(1, ranks),
			replayArgs: []string{"1", "{out}", "8"},
			want:       summaryMetrics{3543589, 0, 21.7235, 0.0817489},
			tolerance:  0.02, // the TPOT differs by 1.3 %
		},
		{
			name:       "chat-ranks-drafts",
			settings:   poolSettings(1, ranks, mtp),
			replayArgs: []string{"1", "{out}", "8", eagleRates},
			want:       summaryMetrics{3538786, 0, 11.016, 0.0762326},
		},
		{
			name:       "chat-kv-router",
			settings:   poolSettings(8, kvRouter, noLog),
			replayArgs: []string{"8", "{out}", "--router=kv_router"},
			want:       summaryMetrics{3541038, 279.258, 8.27177, 0.20138},
		},
		{
			name:       "chat-kv-router-200", // each instance has the same load as one of 8
			settings:   poolSettings(200, kvRouter, noLog, "arrival.speedup=25"),
			replayArgs: []string{"200", "{out}", "--router=kv_router", "--speedup=25"},
			want:       summaryMetrics{155713, 183.438, 6.5496, 0.306477},
		},
	}

	for i := range list {
		list[i].trace = chat
		list[i].relativeTo = "chat"
		if !isMooncake {
			list[i].want = summaryMetrics{}
		}
	}
	return list
}

// commandArgs splits flags at spaces, and appends a --set for each setting.
func commandArgs(flags string, settings ...string) []string {
	args := strings.Fields(flags)
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	return args
}

// deepSeekFlags returns the flags of DeepSeek V3 with MTP, data-parallel attention and expert parallelism.
func deepSeekFlags(flags string, settings ...string) []string {
	return commandArgs("--model deepseek-v3 --engine sglang --tp 1 --router kv_router "+flags,
		append(settings, speculativeSetting("mtp", "0.85,0.6"), "latency.enable_expert_parallel=true")...)
}

const llama70Flags = "--gpu h200-sxm --model llama-3.1-70b "

// wekaFiles returns Weka's traces of coding agents, if REPRISE_TRACES has them.
func wekaFiles() []string {
	// Glob fails only for an invalid pattern.
	files, _ := filepath.Glob(filepath.Join(externaldata.Folder(externaldata.TracesVariable), "weka-agentic", "*.json"))
	return files
}

// largeWorkloads lists large deployments on the hour of chat. Those that agents use also run on Weka's traces of
// coding agents, if REPRISE_TRACES has them.
func largeWorkloads(chat traceSource) (list []workload) {
	agentFiles := wekaFiles()
	eagle, stages := speculativeSetting("eagle", eagleRates), "engine.pipeline_parallel_size=2"
	const hybrid = "--gpu h200-sxm --tp 2 --instances 8 --router kv_router --model "

	for _, d := range []struct {
		name   string
		agents bool
		flags  []string
	}{
		{"ranks", false, deepSeekFlags("--gpu h200-sxm --instances 12", "engine.dp_size=8")},
		{"pools", true, deepSeekFlags("--gpu gb200", "latency.weights=nvfp4",
			"cluster.prefill.num_instances=4", "cluster.prefill.engine.dp_size=4",
			"cluster.decode.num_instances=1", "cluster.decode.engine.dp_size=32")},
		{"tp8", false, commandArgs("--gpu h200-sxm --model deepseek-v3 --tp 8 --instances 8")},
		{"eagle", true, commandArgs(llama70Flags+"--tp 4 --instances 8", eagle)},
		{"stages", false, commandArgs(llama70Flags+"--tp 2 --instances 8", stages)},
		{"offload", true,
			commandArgs("--gpu b200-sxm --model kimi-k2.5 --tp 8 --instances 4 --router kv_router",
				"cluster.cache.l1_gib=1024")},
		{"gpt-oss", true, commandArgs(hybrid + "gpt-oss-120b")},
		{"gemma", false, commandArgs(hybrid + "gemma-4-31b")},
		{"ranks-vllm", false, commandArgs("--model deepseek-v3 --gpu h200-sxm --tp 1 --instances 12 --router kv_router",
			speculativeSetting("mtp", "0.85,0.6"), "latency.enable_expert_parallel=true", "engine.dp_size=8")},
		{"stages-sglang", false, commandArgs(llama70Flags+"--tp 2 --instances 8 --engine sglang", stages)},
		{"gpt-oss-eagle", false, commandArgs(hybrid+"gpt-oss-120b", eagle)},
	} {
		list = append(list, workload{
			name:    "large-" + d.name,
			trace:   chat,
			command: slices.Concat([]string{"simulate", "{trace}"}, d.flags),
		})
		if d.agents && len(agentFiles) > 0 {
			load := commandArgs("--concurrency 64", "arrival.profile.duration_s=1800")
			list = append(list, workload{
				name:    "large-" + d.name + "-agents",
				command: slices.Concat([]string{"simulate"}, agentFiles, load, d.flags),
			})
		}
	}
	return list
}

// sglangBatches keep 512 requests running under SGLang, whose cost grows with the batch. The lengths must vary,
// because equal requests start and end together, which hides that cost.
func sglangBatches() []workload {
	const simulate = "simulate --gpu h200 --concurrency 512 --set trace.spread=0.7 "
	const oneRank = simulate + "--model llama-3.1-8b --input 500 --output 500 --limit 15000 --engine "
	const fourRanksServer = "sglang serve --model-path Qwen/Qwen3-30B-A3B --tp 4 --dp 4 --enable-dp-attention"
	fourRanks := commandArgs(simulate + "--input 1000 --output 1500 --limit 6000")

	// The traffic of oneRank as a file, which NVIDIA's replay can read too.
	const lengths = "{distribution: lognormal, mean: 500, std: 350}"
	unevenTrace := generatedTrace("uneven.jsonl", 15_000,
		commandArgs("--tasks 15000 --rate 1 --to mooncake", "block_size=512", "input="+lengths, "output="+lengths)...)

	return []workload{
		{name: "batch-vllm", command: commandArgs(oneRank + "vllm")},
		{name: "batch-sglang", command: commandArgs(oneRank + "sglang"), relativeTo: "batch-vllm"},
		{name: "batch-sglang-ranks", command: append(fourRanks, "--server-command", fourRanksServer)},
		{
			name:  "batch-sglang-polynomial",
			trace: unevenTrace,
			settings: []string{
				sglang, "engine.block_size=1", "engine.num_gpu_blocks=1048576",
				"engine.max_num_seqs=512", "arrival.mode=concurrency", "arrival.concurrency=512",
			},
			replayArgs: []string{"1", "{out}", "--engine=sglang", "--concurrency=512"},
			want:       summaryMetrics{636043, 150.057, 42.1196, 0},
		},
	}
}

// routedFleets are large fleets behind the routers that look at every instance for each request.
func routedFleets() []workload {
	const simulate = "simulate examples/gateway.csv --model qwen3-32b --gpu h200 "
	newWorkload := func(name, flags string) workload {
		return workload{name: name, command: commandArgs(simulate + flags), comparesOnce: true}
	}
	return []workload{
		newWorkload("large-1000-kv-router", "--scale 200 --limit 32960 --instances 1000 --router kv_router"),
		newWorkload("large-200-kv-router", "--scale 40 --instances 200 --router kv_router"),
		newWorkload("large-200-cache-aware", "--scale 40 --instances 200 --router cache_aware"),
		newWorkload("large-200-session-affinity", "--scale 40 --instances 200 --router session_affinity"),
	}
}

// searchWorkloads are questions to `reprise recommend`.
// They give --vary explicitly, so that every build searches the same space.
func searchWorkloads(chat traceSource) []workload {
	ask := commandArgs("recommend {trace} --limit 3000 --slo ttft<=10s,tpot<=100ms --attain 95%")
	return []workload{
		{name: "ask-70b", trace: chat, command: slices.Concat(ask,
			commandArgs(llama70Flags+"--max-gpus 32 --vary tp=2,4,8 --vary router=least_tokens,kv_router",
				speculativeSetting("eagle", eagleRates)))},
		{name: "ask-deepseek", trace: chat, command: slices.Concat(ask,
			commandArgs("--model deepseek-v3 --engine sglang --gpu h200-sxm --tp 8 --router kv_router --max-gpus 64 "+
				"--vary latency.enable_expert_parallel=false,true --vary engine.sglang.chunked_prefill_size=2048,8192",
				speculativeSetting("mtp", "0.85,0.6")))},
		{
			name: "ask-log",
			command: commandArgs("recommend examples/gateway.csv --model gpt-oss-120b --gpu h100-sxm --slo ttft<=1s,tpot<=30ms --attain 95% " +
				"--vary tp=1,2,4,8 --vary router=least_loaded,round_robin,power_of_two,random --vary engine.max_num_batched_tokens=512,2048,8192"),
		},
	}
}

// defaultSearches are timed as a user runs them, with text output instead of JSON.
// Like [agentSizing], they use --jobs 2.
func defaultSearches() (list []workload) {
	for _, q := range []struct {
		name, flags string
		timesAnswer bool // a second workload ends when the answer is named
	}{
		{"readme", "examples/gateway.csv --model llama-3.1-70b --gpu h200-sxm --price 3.20 --slo ttft<=3s,tpot<=60ms --attain 95%", false},
		{"one-client", "--input 86785 --output 500 --concurrency 1 --model Qwen3.6-35B-A3B-int4 --gpu 2x5090 --slo ttft<=8s,tpot<=10ms", false},
		{"long-prompts", "--input 120000 --output 1000 --cached 90% --users 5 --model llama-3.3-70b --gpu h200-sxm --slo ttft<=30s,tpot<=50ms --attain 95%", false},
		{"users", "--input 4000 --output 500 --cached 60% --users 200 --model llama-3.3-70b --gpu h100-sxm --slo ttft<=3s,tpot<=50ms --attain 95%", true},
		{"replaced", "--input 3000 --output 300 --cached 40% --rate 20 --model qwen3-32b --gpu a100-sxm-80 --slo ttft<=2s,tpot<=40ms --attain 95%", true},
		{"gemma", "--input 2000 --output 350 --cached 30% --rate 30 --model gemma-3-27b --gpu h100-sxm --slo ttft<=1s,tpot<=35ms --attain 95%", true},
	} {
		w := workload{
			name:         "ask-" + q.name,
			command:      commandArgs("recommend --jobs 2 " + q.flags),
			printsScreen: true,
			mayFindNone:  q.name == "one-client",
		}
		list = append(list, w)
		if q.timesAnswer {
			w.relativeTo = w.name
			w.name += "-answer"
			w.stopsAtAnswer = true
			list = append(list, w)
		}
	}
	return list
}

// draftSearches are searches with --also mtp, each without and with an acceptance length. The length may double the time.
func draftSearches() (list []workload) {
	for _, q := range []struct{ name, length, flags string }{
		{"tight", "3.39@3", "--output 500 --rate 12 --slo p90_ttft<=2s,p90_tpot<=12ms"},
		{"loose", "2.2@3", "--output 100 --rate 8 --slo p90_ttft<=2s,p90_tpot<=40ms"},
	} {
		ask := "recommend --jobs 2 --model qwen3.6-27b --gpu h200 --input 1000 --also mtp " + q.flags
		twoDrafts := workload{name: "ask-mtp-" + q.name, command: commandArgs(ask), printsScreen: true, comparesOnce: true}

		withLength := twoDrafts
		withLength.name += "-length"
		withLength.command = commandArgs(ask + " --acceptance-length " + q.length)
		withLength.relativeTo, withLength.maxRatio = twoDrafts.name, 2
		list = append(list, twoDrafts, withLength)
	}
	return list
}

// shortTaskSizing is a default search for 200 users whose tasks take seconds. Its trace is a recording of
// examples/live/agent.py on `reprise serve --model tiny`.
func shortTaskSizing() []workload {
	ask := commandArgs(
		"recommend test/bench/testdata/agent.jsonl.zst --users 200 --model qwen3-32b --gpu h100 --slo ttft<=3s --jobs 2")
	return []workload{{name: "ask-short-tasks", command: ask, printsScreen: true, comparesOnce: true}}
}

// largeSearches has a question with a high rate, and one whose SLO even an idle server misses.
func largeSearches() []workload {
	const ask = "recommend --jobs 1 --gpu h100 --output 200 "
	return []workload{
		{name: "ask-r100", printsScreen: true, comparesOnce: true,
			command: commandArgs(ask + "--model qwen3-8b --input 1000 --rate 100 --slo p95_ttft<=1s,p95_tpot<=40ms")},
		{name: "ask-none", printsScreen: true, comparesOnce: true, mayFindNone: true,
			command: commandArgs(ask + "--model llama-3.3-70b --quantization fp8 --input 500 --concurrency 200 " +
				"--slo p95_ttft<=600ms,p95_tpot<=40ms,p95_e2e<=4s")},
	}
}

// sparingSearches have a margin, and runs so costly that the rows beside the answer get fewer of them. The first finds
// a single pool of 11 instances, and the others a P/D fleet of 13.
func sparingSearches() []workload {
	const ask = "recommend --jobs 1 "
	onePool := commandArgs(ask + "--model qwen3.5-27b --gpu h200 --input 1500 --output 300 --rate 42 --slo ttft<=2s,tpot<=80ms")
	split := commandArgs(ask + "--model qwen3-8b --gpu h100 --input 1000 --output 200 --rate 220 --slo p95_ttft<=1s,p95_tpot<=40ms")
	return []workload{
		{name: "ask-large-pool", command: onePool, printsScreen: true, comparesOnce: true},
		{name: "ask-large-split", command: split, printsScreen: true, comparesOnce: true},
		{name: "ask-large-split-json", command: split, comparesOnce: true},
	}
}

// unsharedPrompts are a simulation and a search from stated numbers, in which no prompts share a prefix.
func unsharedPrompts() []workload {
	const traffic = "--input 2000 --output 250 --rate 40 --model llama-3.3-70b --gpu h100 "
	return []workload{
		{name: "unshared-vllm", command: commandArgs("simulate " + traffic + "--duration 30m --tp 4 --instances 16")},
		{name: "ask-large-dense", printsScreen: true, comparesOnce: true,
			command: commandArgs("recommend --jobs 1 " + traffic + "--slo p95_ttft<=1500ms,p95_tpot<=50ms")},
	}
}

// decodeQueues sends requests to a decode pool so much faster than it serves them that nearly all wait there at once.
// Ten times the requests must take at most ten times as long.
func decodeQueues() []workload {
	const simulate = "simulate --model llama-3.1-8b --gpu h200 --input 16 --output 8 --rate 2000 --set trace.spread=0 " +
		"--set engine.block_size=16 --set cluster.prefill.num_instances=2 --set cluster.decode.num_instances=1 " +
		"--set cluster.decode.engine.max_num_seqs=4 --limit "
	return []workload{
		{name: "decode-queue", printsScreen: true, command: commandArgs(simulate + "5000")},
		{name: "decode-queue-10x", printsScreen: true, command: commandArgs(simulate + "50000"),
			relativeTo: "decode-queue", maxRatio: 10},
	}
}

// busyHybridWorkloads run hundreds of requests at once on each rank of a model with Mamba layers or sliding windows:
// with drafts, or with a full KV cache.
func busyHybridWorkloads() []workload {
	const server = "vllm serve Qwen/Qwen3.5-27B-FP8 -dp 8 --max-model-len 4096 --kv-cache-dtype fp8 " +
		`--speculative-config '{"method":"mtp","num_speculative_tokens":1}'`
	ranks := commandArgs("simulate --gpu b200 --isl 1024 --osl 512 --concurrency 4096 --num-prompts 16384")

	const fleet = "simulate --gpu b200 --router least_loaded "
	fullCache := commandArgs(fleet+"--model qwen3.5-27b --input 1024 --output 1500 --instances 4 "+
		"--concurrency 3200 --max-num-seqs 1024 --limit 12000", "trace.spread=1")
	windows := commandArgs(fleet+"--model gpt-oss-120b --input 1100 --output 450 --instances 8 "+
		"--concurrency 1600 --max-model-len 16384 --limit 8000 "+
		"--drafts 2 --draft-method eagle3 --acceptance-length 2.2@2", "trace.spread=0.8")

	return []workload{
		{name: "busy-ranks-mtp", printsScreen: true, command: append(ranks, "--server-command", server)},
		{name: "busy-full-cache", printsScreen: true, command: fullCache},
		{name: "busy-windows-drafts", printsScreen: true, command: windows},
	}
}

// repeatedWork has questions on which a search or an analysis can do much for nothing: a sample that is too short for
// its rate, users whose short runs pass a fleet that is too small, and a run that shares no prefix. The users
// repeat 40 chats of three turns, whose lengths and pauses were drawn at random.
func repeatedWork() []workload {
	const ask = "recommend --jobs 1 --model qwen3-32b "
	sample := generatedTrace("sample.jsonl", 240, commandArgs("--tasks 240 --rate 0.5 --input 1700 --output 800")...)
	unshared := uniformTrace(10_000, 512, 512, 5)
	simulation := commandArgs("simulate {trace} --model llama-3.1-8b --gpu h100 --instances 8 --out {out}")

	return []workload{
		{name: "ask-short-log", trace: sample, printsScreen: true, comparesOnce: true,
			command: commandArgs(ask + "{trace} --gpu h100 --rate 14 --slo p99_ttft<=2s")},
		{name: "ask-near-miss", printsScreen: true, comparesOnce: true,
			command: commandArgs(ask + "test/bench/testdata/chats.csv --gpu h200 --users 157 --slo ttft<=1500ms")},
		{name: "explain-unshared", trace: unshared, printsScreen: true,
			setup: simulation, command: commandArgs("explain {out}")},
		{name: "report-unshared", trace: unshared, printsScreen: true,
			setup: simulation, command: commandArgs("report {out} --html {out}/report.html")},
	}
}

// agentSizing is a default search for 50 coding agents. It uses --jobs 2 on any machine, since more workers would add
// speculative trials.
func agentSizing() []workload {
	agentFiles := wekaFiles()
	if len(agentFiles) == 0 {
		return nil
	}
	ask := commandArgs(
		"recommend --users 50 --model kimi-k2.5 --gpu h200-sxm --slo ttft<=5s,tpot<=50ms --attain 95% --jobs 2")
	return []workload{{name: "ask-kimi-agents", command: append(ask, agentFiles...), printsScreen: true}}
}

// pageAnswer is the command with which reprise ui answers for a large fleet. The folder ui times that answer's stages.
func pageAnswer() []workload {
	const fleet = "--model qwen3-14b --gpu h100 --tp 4 --instances 8 "
	const question = "--input 1000 --output 200 --slo ttft<=2s,tpot<=50ms --attain 95% --vary rate=60,max --model-error 25%"
	command := commandArgs("sweep --jobs 1 " + fleet + question)
	return []workload{{name: "page-large-fleet", command: command, printsScreen: true, comparesOnce: true}}
}
