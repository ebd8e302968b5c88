package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// screenDraws is one round of [TestAScreenOpensWithItsAnswer].
var screenDraws = []func(*screenUser) string{
	(*screenUser).drawSimulation,
	(*screenUser).drawSimulation,
	(*screenUser).drawLargerRun,
	(*screenUser).drawSweepOfLoads,
	(*screenUser).drawSweepOfSetups,
	(*screenUser).drawSweepOfSetups,
	(*screenUser).drawSweepOfJob,
	(*screenUser).drawSearchForMaxLoad,
	(*screenUser).drawRecommendationForLog,
	(*screenUser).drawRecommendationForMeans,
	(*screenUser).drawComparison,
	(*screenUser).drawComparison,
	(*screenUser).drawExplanationOfRun,
	(*screenUser).drawExplanationOfRequest,
	(*screenUser).drawExplanationOfBenchmark,
	(*screenUser).drawFitOfBenchmark,
	(*screenUser).drawFitOfLog,
	(*screenUser).drawInfoOnLog,
	(*screenUser).drawInfoOnGeneratedTrace,
}

func (u *screenUser) oneOf(texts ...string) string { return drawItem(u.random, texts...) }

// drawEach takes one text from each list.
func (u *screenUser) drawEach(lists ...[]string) string {
	var texts []string
	for _, list := range lists {
		texts = append(texts, u.oneOf(list...))
	}
	return strings.Join(texts, " ")
}

func (u *screenUser) write(name string, content []byte) string {
	expect.NoError(u.t, os.WriteFile(filepath.Join(u.dir, name), content, 0o644))
	return name
}

var (
	screenSLOs = []string{
		"--slo p90_ttft<=1s", "--slo p95_ttft<=150ms", "--slo ttft<=2s,tpot<=50ms", "--slo ttft<=300ms,tpot<=15ms",
		"--slo mean_e2e<=3s", "--slo p90_ttft<=2s,tpot<=30ms", "--slo e2e<=200ms", "--slo p99_itl<=100ms,mean_ttft<=1500ms",
	}
	optionalSLOs  = append([]string{"", "", "", "", ""}, screenSLOs...)
	screenModels  = []string{"--model qwen3-8b", "--model qwen3-8b --engine sglang", "--model llama-3.1-8b"}
	screenGPUs    = []string{"--gpu h100", "--gpu l40s", "--gpu a100", "--gpu h100 --price h100=2.5"}
	screenDetails = []string{"", "", "", "-v"}

	// The GPUs of a sweep have all, some or none of their prices.
	screenSetups = []string{
		"--gpu l40s,h100", "--gpu l4,a100,l40s,h100", "--gpu l40s,a100,h100 --price l40s=1,a100=1.6,h100=2.9",
		"--gpu l40s,h100 --price l40s=1.9,h100=2.5", "--gpu l40s,h100 --price h100=2.5", "--gpu l40s --instances 1,2,4",
		"--gpu a100 --price a100=1.6 --instances 1,2", "--gpu l40s --instances 2 --router round_robin,least_loaded,kv_router",
	}
)

func (u *screenUser) drawLog() string {
	numRows := drawItem(u.random, 0, 1, 1, 2, 60, 150, 400, 1200)
	log := drawSessionLog(u.random, numRows, drawItem(u.random, 1, 4), drawItem(u.random, 1, 20))
	return u.write(fmt.Sprintf("rows-%d.csv", numRows), log)
}

func (u *screenUser) drawLengths() string {
	return "--input " + u.oneOf("1", "500", "1000", "3000") + " --output " + u.oneOf("1", "30", "30", "60", "60")
}

// drawTraffic draws a small load.
func (u *screenUser) drawTraffic() string {
	switch u.oneOf("log", "log", "count", "time", "time", "time") {
	case "log":
		return u.oneOf(u.drawLog(), "gateway.csv --limit 200", "chat.jsonl") + u.oneOf("", "", " --speedup 4", " --concurrency 1")
	case "count":
		load := u.oneOf("", "--rate 1", "--concurrency 1", "--concurrency 16")
		return u.drawLengths() + " " + load + " --limit " + u.oneOf("0", "1", "1", "2", "100", "1000")
	}

	load := u.oneOf("--rate 1", "--rate 4", "--rate 12", "--concurrency 1", "--concurrency 16", "--users 1", "--users 40")
	return u.drawLengths() + " " + load + " --duration " + u.oneOf("1m", "2m")
}

// drawRun draws a small simulation that no flag of a screen accompanies.
func (u *screenUser) drawRun() string {
	sizes := []string{"", "", "--instances 2", "--max-num-seqs 1", "--prefill-instances 1 --decode-instances 1"}
	return "simulate " + u.drawTraffic() + " " + u.drawEach(screenModels, screenGPUs, sizes, optionalSLOs)
}

func (u *screenUser) drawSimulation() string { return u.drawRun() + " " + u.oneOf(screenDetails...) }

// drawLargerRun draws a run or a sweep near the capacity of pools or buckets.
func (u *screenUser) drawLargerRun() string {
	command := drawAdviceCommand(u.random)
	if b := command.buckets; b != nil {
		u.write(b.fileName(), b.yaml())
	}
	if command.flags["--num-prompts"] == "" {
		command.flags["--limit"] = "1000"
	}
	return strings.Join(command.args(), " ")
}

func (u *screenUser) drawSweep(flags ...[]string) string {
	return "sweep --jobs 1 " + u.drawEach(screenModels, optionalSLOs, screenDetails) + " " + u.drawEach(flags...)
}

func (u *screenUser) drawSweepOfLoads() string {
	loads := []string{"--rate 1,4,16", "--rate 0.5,1", "--concurrency 1,8,32", "--users 1,50"}
	setups := []string{u.oneOf(screenGPUs...), u.oneOf(screenGPUs...), u.oneOf(screenSetups...)}
	return u.drawSweep(loads, setups) + " --duration 1m " + u.drawLengths()
}

func (u *screenUser) drawSweepOfSetups() string {
	return u.drawSweep(screenSetups) + " " + u.drawTraffic()
}

func (u *screenUser) drawSweepOfJob() string {
	sizes := []string{"--limit 1", "--limit 100", "--limit 300", "--limit 200 --concurrency 32"}
	deadlines := []string{"", "", "--slo e2e<=30s"}
	return "sweep --jobs 1 " + u.drawLengths() + " " + u.drawEach(screenModels, screenSetups, sizes, deadlines)
}

func (u *screenUser) drawSearchForMaxLoad() string {
	loads := []string{"--rate max", "--rate max", "--concurrency max --slo p90_e2e<=4s"}
	setups := []string{"--gpu l40s", "--gpu a100", "--gpu l40s,a100", "--gpu l40s,a100 --price l40s=1,a100=1.6"}
	if load := u.oneOf(loads...); load != loads[0] {
		return "sweep --jobs 1 --input 3000 --output 30 --duration 2m " + load + " " + u.drawEach(screenModels, setups)
	}
	return u.drawSweep(loads[:1], setups) + " --input 3000 --output 30 --duration 2m"
}

// aimedSweeps lead to the [rankingClaims] that the other draws seldom meet, and to choices that could go wrong.
var aimedSweeps = []string{
	"--gpu l40s,h100 --price l40s=1,h100=3 --rate 1 --duration 1m --input 1000 --output 30",
	"--gpu l40s --instances 1,2 --rate 1 --duration 1m --input 1000 --output 30 --slo ttft<=5s",
	"--gpu l40s,h100 --rate 1 --duration 1m --input 1000 --output 30 --slo ttft<=5s",
	"--gpu l40s,h100 --rate 1 --duration 1m --input 1000 --output 30 --slo tpot<=200ms",
	"--gpu l40s,h100 --rate 1 --duration 20m --input 1000 --output 30 --slo ttft<=150ms --attain 72%",
	"--gpu l40s --weights bf16,fp8,int4 --rate 2 --duration 2m --input 1000 --output 200",

	"--gpu l40s,h100 --price l40s=1,h100=2 --concurrency 16 --duration 1m --input 1000 --output 60",
	"--gpu l40s,h100 --price l40s=0.5,h100=5 --concurrency 16 --duration 1m --input 1000 --output 60",
	"--gpu h100 --tp 1,2 --concurrency 1,4 --duration 1m --input 1000 --output 60",
	"--gpu l40s,a100 --max-num-seqs 16 --concurrency 4,64 --duration 2m --input 500 --output 30",

	"--gpu l40s,h100 --price l40s=1,h100=2 --limit 200 --concurrency 32 --input 1000 --output 30",
	"--gpu l40s,h100 --limit 100 --arrival burst --input 1000 --output 30 --slo e2e<=1h",
	"documents.csv --gpu h100 --price 3 --arrival burst --max-model-len 512,999 --slo e2e<=1h",
	"documents.csv --gpu l40s,h100 --price l40s=1,h100=2 --arrival burst --scale 1,2 --slo e2e<=1h",

	"--gpu l40s,a100 --price l40s=1,a100=1.6 --rate max --duration 2m --input 3000 --output 30",
}

// aimedSweepDraws returns a draw for each of the [aimedSweeps].
func aimedSweepDraws() (draws []func(*screenUser) string) {
	// One of the 200 documents does not fit a context of 512 tokens.
	documents := "prompt_tokens,completion_tokens\n900,30\n" + strings.Repeat("200,30\n", 199)

	for _, flags := range aimedSweeps {
		draws = append(draws, func(u *screenUser) string {
			u.write("documents.csv", []byte(documents))
			return fmt.Sprintf("sweep --jobs 1 %s --model %s --seed %d", flags, u.oneOf("qwen3-8b", "llama-3.1-8b"), u.random.IntN(100))
		})
	}
	return draws
}

func (u *screenUser) drawRecommendationForLog() string { return u.drawRecommendation(u.drawLog()) }

func (u *screenUser) drawRecommendationForMeans() string {
	return u.drawRecommendation(u.oneOf(
		"--input 3000 --output 30 --duration 2m "+u.oneOf("--rate 1", "--rate 4", "--concurrency 1", "--users 40"),
		"--input 1000 --output 30 "+u.oneOf("--limit 1 --concurrency 1", "--limit 200 --concurrency 16"),
	))
}

func (u *screenUser) drawRecommendation(traffic string) string {
	gpus := append([]string{"--gpu l40s,h100 --price l40s=1,h100=2.9"}, screenGPUs...)
	limits := []string{"--max-gpus 1", "--max-gpus 4", "--max-gpus 4"}
	return "recommend --jobs 1 --vary tp=1 " + traffic + " " + u.drawEach(screenModels, gpus, limits, screenSLOs, screenDetails)
}

func (u *screenUser) drawComparison() string {
	run := "simulate --gpu h100 " + u.drawTraffic() + " " + u.drawEach(screenModels, optionalSLOs)
	change := u.oneOf("", "--weights fp8", "--tp 2", "--instances 2", "--max-num-seqs 1", "--max-num-batched-tokens 1024")

	var base, changed string
	for seed := range drawItem(u.random, 1, 1, 1, 3) {
		u.prepare(fmt.Sprintf("%s --seed %d", run, seed), fmt.Sprint("before", seed))
		u.prepare(fmt.Sprintf("%s --seed %d %s", run, seed, change), fmt.Sprint("after", seed))
		base += fmt.Sprint(" before", seed)
		changed += fmt.Sprint(" after", seed)
	}

	options := u.oneOf("", "", "", "--all", "--fail-on-regression p90_ttft=5%", "--fail-on-regression mean_e2e=1%")
	return "compare " + options + base + " --" + changed
}

func (u *screenUser) drawExplanationOfRun() string {
	u.prepare(u.drawRun(), "run")
	return "explain run"
}

func (u *screenUser) drawExplanationOfRequest() string {
	u.prepare("simulate --limit 20 --concurrency 4 "+u.drawLengths()+" "+u.drawEach(screenModels, screenGPUs), "run")
	return "explain run " + u.oneOf("t0/0", "t1/0", "t15/0")
}

func (u *screenUser) drawExplanationOfBenchmark() string {
	return "explain " + u.drawBenchmarkResult() + " --model llama-3.1-8b --gpu h100"
}

// drawBenchmarkResult writes what vllm bench serve prints.
func (u *screenUser) drawBenchmarkResult() string {
	const (
		inputTokens  = 1024
		outputTokens = 64
	)
	numClients := drawItem(u.random, 1, 4, 16)
	numRequests := numClients * drawItem(u.random, 1, 4, 10)
	ttftMs := drawItem(u.random, 50.0, 120, 400, 2500)
	tpotMs := drawItem(u.random, 6.5, 8, 11, 30)
	durationS := float64(numRequests/numClients) * (ttftMs + float64((outputTokens-1)*tpotMs)) / 1000

	name := fmt.Sprintf("bench-%d-%d-%v-%v.txt", numRequests, numClients, ttftMs, tpotMs)
	return u.write(name, fmt.Appendf(nil, `============ Serving Benchmark Result ============
Successful requests:                     %d
Maximum request concurrency:             %d
Benchmark duration (s):                  %.2f
Total input tokens:                      %d
Total generated tokens:                  %d
Output token throughput (tok/s):         %.2f
Mean TTFT (ms):                          %.2[7]f
Median TTFT (ms):                        %.2[7]f
Mean TPOT (ms):                          %.2[8]f
Median TPOT (ms):                        %.2[8]f
==================================================
`, numRequests, numClients, durationS, numRequests*inputTokens, numRequests*outputTokens,
		float64(numRequests*outputTokens)/durationS, ttftMs, tpotMs))
}

func (u *screenUser) drawFitOfBenchmark() string {
	return "fit " + u.drawBenchmarkResult() + " --model llama-3.1-8b --gpu h100"
}

func (u *screenUser) drawFitOfLog() string {
	numRows := drawItem(u.random, 0, 1, 60, 300)
	rows := strings.SplitAfter(textIn(u.t, filepath.Join(u.dir, "gateway.csv")), "\n")[:1+numRows]
	log := u.write(fmt.Sprintf("timed-%d.csv", numRows), []byte(strings.Join(rows, "")))
	return "fit --requests " + log + " --model llama-3.1-70b --gpu h100 --tp 4 --instances " + u.oneOf("1", "4", "4")
}

func (u *screenUser) drawInfoOnLog() string {
	return "trace info " + u.oneOf(u.drawLog(), u.drawLog(), "gateway.csv", "agents.jsonl") + " " + u.oneOf(screenDetails...)
}

func (u *screenUser) drawInfoOnGeneratedTrace() string {
	shape := u.drawEach([]string{"--tasks 1", "--tasks 2", "--tasks 1000"}, []string{"--turns 1", "--turns 3"})
	u.prepare("trace generate "+shape+" "+u.drawLengths(), "generated.jsonl")
	return "trace info generated.jsonl " + u.oneOf(screenDetails...)
}

func (u *screenUser) drawReplay() string {
	address := startServeWith(u.t, "--model", "llama-3.1-8b", "--gpu", "h100")
	loads := []string{"--limit 1 --concurrency 1", "--limit 40 --concurrency 4", "--limit 60 --rate 40"}
	return "replay --target " + address + " --input 1000 --output 30 " + u.drawEach(loads, optionalSLOs)
}
