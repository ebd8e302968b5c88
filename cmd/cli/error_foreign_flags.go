package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/synonyms"
)

// foreignFlags holds remedies for the flags of other tools, where the help of our equivalent flag would not say enough.
// A row applies if theirs lists the unknown flag and the command has the flag in ours. The first such row is used.
var foreignFlags = []struct{ ours, theirs, remedy string }{
	{"burstiness", "random-input-len random-output-len",
		"Use --isl and --osl for fixed lengths, as in vLLM's benchmark. SGLang's takes them as maxima: give their means as --input and --output."},
	{"server-command", "dp-size enable-dp-attention attn-dp-size", servercmd.SGLangDPRemedy},
	{"server-command", "dtype", "Give it inside --server-command. To quantize the weights, use --weights."},
	{"prefill-instances", disaggregationFlags, "Give the sizes of both pools, such as --prefill-instances 1 --decode-instances 2."},
	{"borders", bucketFlags, "Use --borders LENGTHS or --borders auto. " + bucketExample},
	{"server-command", bucketFlags, "To find pools for short and long prompts, use reprise recommend --borders auto. " + bucketExample},
	{"server-command", "draft-model speculative-model num-speculative-tokens acceptance-rate speculative speculative-decoding",
		"Describe it with --set and the keys of engine.speculative: method, num_speculative_tokens and acceptance. No method runs a separate draft model; eagle is the nearest."},
	{"tools", "no-wait no-tools skip-tools no-delay no-think", "Use --tools none to skip the tools' times, and --think none to skip the think times."},
	{"cv", "burstiness vllm-burstiness arrival-smoothness",
		"Give its value to arrival.smoothness, as in --arrival gamma --set arrival.smoothness=0.5"},
	{"speedup", "fixed-schedule self-timed",
		"Remove it: a trace runs at its recorded times, unless you set another load."},
	{"think", "conversation-turn-delay-mean session-turn-delay-mean think-time think-ms",
		"Use --think fixed:MS, such as --think fixed:2000."},
	{"think", "conversation-turn-delay-ratio session-delay-ratio",
		"Use --think scaled:FACTOR, such as --think scaled:0.5."},
	{"think-ms", "conversation-turn-mean session-turns-mean", "Use --turns N for the calls per session."},
	{"duration", "benchmark-duration", "Use --duration with a unit, such as --duration 60s."},
	{"window-after", "warmup-duration", "Use --window-after with a unit, such as --window-after 30s."},
	{"input", "dataset-name public-dataset",
		"Name the dataset's file, or describe random prompts: --input 1000 --output 200"},
	{"target", "u host port server upstream", "Use --target URL, such as --target " + exampleURL},
	{"target", "endpoint custom-endpoint endpoint-type",
		"Remove it: --target takes the server's URL, and Reprise chooses the endpoint."},
	{"target", "api-key", "Put the key in the environment variable " + apiKeyVariable + "."},
	{"no-stream", "backend",
		"Remove it: Reprise detects the engine behind --target. For a simulated engine, use --engine."},
	{"no-stream", "streaming", "Remove it: responses are streamed, unless you add --no-stream."},
	{"force", "ignore-eos",
		"Remove it, since --force auto is the default, or use --force length to force only the outputs' lengths."},
	{"scrape", "no-server-metrics", "Use --scrape 0."},
	{"slo", "goodput", "Use --slo with all limits in one argument, such as " + example.SLOFlag + "."},
	{"arrival", "html svg plot report",
		"Save the results with --out DIR, and then give that folder to reprise report."},
	{"arrival", "csv", "Use --out DIR, which gets the results as CSV files."},
	{"listen", "host", "Use --listen HOST:PORT, such as --listen 127.0.0.1:8080."},
	{"decodes", synonyms.BatchSize + " concurrency num-seqs",
		"Use --decodes N@CONTEXT, such as --decodes 32@1024 for a batch of 32."},
	{
		"decodes", "input input-len input-tokens isl prompt-len prompt-tokens seq-len context context-len context-length",
		"Use --decodes 32@1024 for 32 decodes with 1024 tokens of context each, or --prefill 1024@0 for a prompt.",
	},
	{"decodes", "output output-len output-tokens osl", "Remove it: the times are those of one forward pass."},
}

const (
	disaggregationFlags = "disagg disaggregate disaggregated disaggregation pd"
	bucketFlags         = "bucket buckets borders bucket-bounds bucket-boundaries length-buckets num-buckets"
	bucketExample       = "To set their bounds and sizes yourself, follow examples/buckets/buckets.yaml, which reprise init writes."
)

// commandRemedies is like [foreignFlags], but each row applies to one command. It is searched first.
var commandRemedies = []struct{ command, theirs, remedy string }{
	{"fleet", "min max min-replicas max-replicas min-instances max-instances",
		"Use --instances MIN..MAX, such as --instances 1..8."},
	{"recommend", "max-replicas max-instances", "Use --max-gpus N, which counts the GPUs of all instances."},
	{"recommend", disaggregationFlags, "Remove it: the search tries prefill and decode pools anyway, and --thorough also sizes them if they cost more."},
	{"serve", "served-model-name", "Give it with the model inside --server-command: 'vllm serve MODEL --served-model-name NAME'"},
	{"compare", "base baseline new candidate against", "Name the runs without flags: reprise compare BASE NEW"},
	{"compare", "format out output o", "Choose --md, --csv or --json, and add > FILE to save the output."},
	{"report", "output output-file o", "Use --html FILE for a page, --svg FILE for a plot, or --out FILE for tables."},
	{"trace scale", "factor scale times multiplier", "Write the factor before the file: reprise trace scale N FILE"},
}

// foreignKeys holds the --set assignments that replace other tools' flags for which Reprise has a key but no flag.
var foreignKeys = []struct{ assignment, theirs string }{
	{"cluster.prefill.engine.KEY=VALUE", "prefill-engine-args"},
	{"cluster.decode.engine.KEY=VALUE", "decode-engine-args"},
	{"engine.enable_prefix_caching=false to turn the prefix cache off",
		"prefix-cache prefix-caching no-prefix-cache no-prefix-caching"},
	{"engine.enable_prefix_caching=false", "disable-prefix-caching"},
	{"cluster.scaling.policy=NAME, such as planner or hpa", "autoscaler scaler scaling scaling-policy planner"},
	{"cluster.scaling.policy=hpa --set cluster.scaling.min=N --set cluster.scaling.max=N",
		"autoscale autoscaling hpa min-replicas max-replicas"},
	{"engine.kv_cache_memory_bytes=BYTES", "kv-cache-size kv-cache-gb"},
	{"engine.KEY=VALUE", "extra-engine-args"},
	{"cluster.router.KEY=VALUE", "router-config"},
	{"cluster.scaling.policy=planner --set cluster.scaling.planner.KEY=VALUE", "planner-config"},
	{routerEstimateHint, "aic-system aic-model-path aic-backend aic-tp-size"},
	{lengthSpreadHint, "random-range-ratio isl-stddev synthetic-input-tokens-stddev prompt-input-tokens-stddev"},
	{lengthSpreadHint, "input-stddev output-stddev spread osl-stddev output-tokens-stddev prompt-output-tokens-stddev"},
}

// routerEstimateHint is the assignment to suggest for the flags --aic-*, which configure only the KV router's estimate
// of prefill times.
const routerEstimateHint = "cluster.router.prefill_load_model=latency for the KV router's estimate; --gpu, --model, --engine and --tp describe the workers"

const lengthSpreadHint = "trace.spread=CV, where CV is the lengths' standard deviation divided by their mean"

// argumentFlags pairs a word in a command's usage line with the flags that users put before that argument.
var argumentFlags = synonyms.Table{
	{Ours: "CONFIG", Theirs: "config config-file f"},
	{Ours: "FILE...", Theirs: "trace file input input-file in i f"},
	{Ours: "RUN", Theirs: "run runs dir log result results benchmark file"},
	{Ours: "DIR", Theirs: "dir folder name out output"},
	{Ours: "WORD", Theirs: "filter search name family model"},
}

// foreignFlagRemedy says what to use in cmd instead of a flag of another tool or command, or returns "".
func foreignFlagRemedy(cmd *cobra.Command, name string) (remedy string) {
	flags := cmd.Flags()
	for _, row := range commandRemedies {
		if row.command == commandName(cmd) && slices.Contains(strings.Fields(row.theirs), name) {
			return row.remedy
		}
	}

	for _, row := range foreignFlags {
		if hasOwnFlag(cmd, row.ours) && slices.Contains(strings.Fields(row.theirs), name) {
			return row.remedy
		}
	}

	for _, ourName := range synonyms.Flags.Of(name) {
		if flag := flags.Lookup(ourName); flag != nil {
			return "Use --" + flag.Name + " instead:" + helpLineOf(flag)
		}
	}

	for _, argument := range argumentFlags.Of(name) {
		if strings.Contains(cmd.Use, argument) {
			return "Give its value without a flag, as in " + strings.TrimSuffix(cmd.UseLine(), " [flags]")
		}
	}

	return keyRemedy(cmd, name)
}

// keyRemedy says how to set the configuration key that corresponds to an unknown flag, or returns "".
func keyRemedy(cmd *cobra.Command, name string) string {
	key := keyOfFlag(name, tunable.Fleet, tunable.ForwardPass)
	if key != "" && cmd.Name() == "init" {
		return fmt.Sprintf("Remove it, and then set %s in the reprise.yaml that init writes.", key)
	}
	if key != "" && cmd.Name() == "compare" {
		return "Here, name finished runs. To compare setups, give reprise sweep a list, such as --engine vllm,sglang."
	}
	if key != "" && cmd.Name() == "ui" {
		return "Remove it, and choose the setup on the page."
	}
	if cmd.Flags().Lookup("server-command") == nil || cmd.Flags().Lookup("set") == nil {
		return ""
	}

	for _, row := range foreignKeys {
		if slices.Contains(strings.Fields(row.theirs), name) {
			return "Use --set " + row.assignment + "."
		}
	}
	if engine, isHarmless := servercmd.EngineWithFlag(name); isHarmless {
		return fmt.Sprintf("Remove it, since this flag of %s changes no prediction, or give it inside --server-command.", engine)
	} else if engine != "" {
		return fmt.Sprintf("Give it inside --server-command, as in --server-command '%s serve --%s ...'", engine, name)
	}
	if key != "" {
		return fmt.Sprintf("Use --set %s=VALUE.", key)
	}
	return ""
}

// keyOfFlag returns the key of the first flag in some groups that has the given name or a synonym of it, or "".
func keyOfFlag(name string, groups ...tunable.FlagGroup) string {
	names := append(synonyms.Flags.Of(name), name)
	for _, flag := range tunable.FlagsIn(groups...) {
		if slices.Contains(names, flag.Name) {
			return flag.Key
		}
	}
	return ""
}
