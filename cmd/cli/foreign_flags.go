package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/example"
)

// foreignFlags pairs our flags with their names in the benchmarks of vLLM 0.36 and SGLang, in AIPerf 0.13, in Kubernetes
// and in NVIDIA Dynamo's replay. The first row whose flag a command has applies. Without a remedy, that flag's help is shown.
var foreignFlags = []struct{ ours, theirs, remedy string }{
	// The load.
	{ours: "rate", theirs: "request-rate qps rps arrival-interval-ms"},
	{ours: "concurrency", theirs: "max-concurrency replay-concurrency max-in-flight"},
	{ours: "users", theirs: "num-users"},
	{ours: "limit", theirs: "num-prompts num-requests request-count"},
	{ours: "tasks", theirs: "num-prompts num-requests request-count conversation-num num-conversations num-sessions num-dataset-entries"},
	{ours: "arrival", theirs: "arrival-pattern request-rate-mode"},
	{"cv", "burstiness vllm-burstiness arrival-smoothness", "Give its value to arrival.smoothness, as in --arrival gamma --set arrival.smoothness=0.5"},
	{ours: "speedup", theirs: "arrival-speedup-ratio synthesis-speedup-ratio replay-speedup"},
	{"speedup", "fixed-schedule self-timed", "Remove it: a trace runs at its recorded times, unless you set another load."},
	{"think", turnDelayFlags, "Use --think fixed:MS, such as --think fixed:2000."},
	{ours: "think-ms", theirs: turnDelayFlags},
	{"think", "conversation-turn-delay-ratio session-delay-ratio", "Use --think scaled:FACTOR, such as --think scaled:0.5."},
	{"think-ms", "conversation-turn-mean session-turns-mean", "Use --turns N for the calls per session."},
	{ours: "seed", theirs: "random-seed"},

	// The times of a run.
	{"duration", "benchmark-duration", "Use --duration with a unit, such as --duration 60s."},
	{ours: "grace", theirs: "benchmark-grace-period"},
	{ours: "ramp", theirs: "concurrency-ramp-duration"},
	{ours: "idle-cap", theirs: "inter-turn-delay-cap-seconds trace-idle-gap-cap-seconds"},
	{ours: "global-idle-cap", theirs: "system-idle-gap-cap-seconds"},
	{ours: "max-time", theirs: "max-sim-time-seconds"},
	{ours: "warmup", theirs: warmUpCountFlags},
	{ours: "window-after", theirs: warmUpCountFlags},
	{"window-after", "warmup-duration", "Use --window-after with a unit, such as --window-after 30s."},
	{ours: "repetitions", theirs: "num-profile-runs"},

	// The traffic.
	{ours: "input", theirs: "isl input-len random-input-len input-tokens synthetic-input-tokens-mean prompt-input-tokens-mean"},
	{ours: "output", theirs: "osl output-len random-output-len output-tokens output-tokens-mean prompt-output-tokens-mean"},
	{ours: "shared-prefix", theirs: "random-prefix-len shared-system-prompt-length prompt-prefix-length prefix-prompt-length"},
	{ours: "images", theirs: "random-mm-base-items-per-request image-batch-size batch-size-image"},
	{ours: "image-size", theirs: "image-width-mean image-height-mean"},
	{ours: "trace", theirs: "dataset-path input-file"},
	{"input", "dataset-name public-dataset", "Name the dataset's file, or describe random prompts: --input 1000 --output 200"},
	{ours: "format", theirs: "trace-format custom-dataset-type"},
	{ours: "block-size", theirs: "trace-block-size timed-trace-chunk-hash-size isl-block-size"},
	{ours: "block-size", theirs: "prompt-input-tokens-block-size synthetic-input-tokens-block-size"},
	{ours: "time-unit", theirs: "timed-trace-sec-multiplier"},
	{ours: "column", theirs: "timed-trace-label-timestamp timed-trace-label-input-length timed-trace-label-output-length"},
	{ours: "from-ms", theirs: "fixed-schedule-start-offset"},
	{ours: "to-ms", theirs: "fixed-schedule-end-offset"},

	// Real servers.
	{"target", "base-url url u host port", "Use --target URL, such as --target " + exampleURL},
	{ours: "upstream", theirs: "base-url url"},
	{ours: "listen", theirs: "host port"},
	{"target", "endpoint custom-endpoint endpoint-type", "Remove it: --target takes the server's URL, and Reprise chooses the endpoint."},
	{"target", "api-key", "Put the key in the environment variable " + keyVariable + "."},
	{"no-stream", "backend", "Remove it: Reprise detects the engine behind --target. For a simulated engine, use --engine."},
	{"no-stream", "streaming", "Remove it: responses are streamed, unless you add --no-stream."},
	{"force", "ignore-eos", "Remove it, since --force auto is the default, or use --force length to force only the outputs' lengths."},
	{ours: "header", theirs: "H"},
	{ours: "timeout", theirs: "request-timeout-seconds"},
	{ours: "run-id", theirs: "request-id-prefix"},
	{ours: "cache-salt", theirs: "cache-bust"},
	{ours: "worker", theirs: "server-metrics"},
	{"scrape", "no-server-metrics", "Use --scrape 0."},

	// The fleet.
	{ours: "instances", theirs: "replicas num-replicas num-instances num-workers"},
	{ours: "tp", theirs: "tp-size tensor-parallel-size"},
	{ours: "model", theirs: "model-path model-names served-model-name m"},
	{ours: "engine", theirs: "backend"},
	{ours: "max-gpus", theirs: "gpus num-gpus total-gpus"},
	{ours: "gpu", theirs: "gpus num-gpus gpu-type"},
	{ours: "router", theirs: "router-mode url-strategy"},

	// The results.
	{"slo", "goodput", "Use --slo with all limits in one argument, such as " + example.SLOFlag + "."},
	{ours: "slo", theirs: "sla ttft tpot sla-ttft-ms sla-itl-ms sla-e2e-ms ttft-sla-ms itl-sla-ms tpot-sla-ms e2e-sla-ms"},
	{ours: "attain", theirs: "slo-attainment-fraction"},
	{ours: "out", theirs: "report-json report-jsonl save-result save-detailed result-dir result-filename"},
	{ours: "out", theirs: "artifact-dir output-artifact-dir profile-export-file profile-export-prefix"},
	{ours: "quiet", theirs: "disable-tqdm"},
}

const (
	turnDelayFlags   = "conversation-turn-delay-mean session-turn-delay-mean"
	warmUpCountFlags = "num-warmups warmup-request-count num-warmup-requests num-warmup-sessions"
)

// foreignKeys holds the assignments for those tools' flags for which Reprise has only keys.
var foreignKeys = []struct{ assignment, theirs string }{
	{"cluster.prefill.num_instances=N", "num-prefill-workers"},
	{"cluster.decode.num_instances=N", "num-decode-workers"},
	{"cluster.prefill.engine.KEY=VALUE", "prefill-engine-args"},
	{"cluster.decode.engine.KEY=VALUE", "decode-engine-args"},
	{"engine.max_model_len=TOKENS", "context context-len context-size context-window max-context ctx-size num-ctx"},
	{"engine.KEY=VALUE", "extra-engine-args"},
	{"cluster.router.KEY=VALUE", "router-config"},
	{"cluster.scaling.policy=planner --set cluster.scaling.planner.KEY=VALUE", "planner-config"},
	{routerEstimate, "aic-system aic-model-path aic-backend aic-tp-size"},
	{lengthSpread, "random-range-ratio isl-stddev synthetic-input-tokens-stddev prompt-input-tokens-stddev"},
	{lengthSpread, "osl-stddev output-tokens-stddev prompt-output-tokens-stddev"},
}

// routerEstimate stands for the flags --aic-*, which configure only the KV router's estimate of prefill times.
const routerEstimate = "cluster.router.prefill_load_model=latency for the KV router's estimate; --gpu, --model, --engine and --tp describe the workers"

const lengthSpread = "trace.spread=CV, where CV is the lengths' standard deviation divided by their mean"

// counterpartOf says how a command takes what another tool's flag gives, or returns "".
func counterpartOf(cmd *cobra.Command, name string) (remedy string) {
	flags := cmd.Flags()
	for _, row := range foreignFlags {
		if flag := flags.Lookup(row.ours); flag != nil && slices.Contains(strings.Fields(row.theirs), name) {
			return cmp.Or(row.remedy, "Use --"+flag.Name+" instead:"+helpLineOf(flag))
		}
	}

	if flags.Lookup("server-command") == nil || flags.Lookup("set") == nil {
		return ""
	}
	for _, row := range foreignKeys {
		if slices.Contains(strings.Fields(row.theirs), name) {
			return "Use --set " + row.assignment + "."
		}
	}
	if key := cmp.Or(servercmd.Key("vllm", name), servercmd.Key("sglang", name)); key != "" {
		return fmt.Sprintf("Give it inside --server-command, or use --set %s=VALUE.", key)
	}
	return ""
}
