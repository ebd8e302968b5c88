package cli

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/namesearch"
	"github.com/reprise-sim/reprise/internal/text/quantity"
	"github.com/reprise-sim/reprise/internal/text/synonyms"
)

// This file holds what no search by names can find: the flags whose counterpart is more than another name.

// translation says what to do instead of a flag.
type translation struct {
	// ours is a flag that the command must have, or the command's path.
	ours   string
	remedy string
	// args replace the flag, with its value for VALUE, in milliseconds for MS, or in seconds for TIME.
	// Without args there is no correction, unless the flag is needless.
	args       []string
	isNeedless bool
}

func needless(ours, remedy string) translation {
	return translation{ours: ours, remedy: remedy, isNeedless: true}
}

func instead(ours, remedy string, args ...string) translation {
	return translation{ours: ours, remedy: remedy, args: args}
}

const (
	disaggregationFlags = "disagg disaggregate disaggregated disaggregation pd"
	bucketFlags         = "bucket buckets borders bucket-bounds bucket-boundaries length-buckets num-buckets"
	bucketExample       = "To set their bounds and sizes yourself, follow examples/buckets/buckets.yaml, which reprise init writes."
	fixedLengthsRemedy  = "Use --isl and --osl for fixed lengths, as in vLLM's benchmark. SGLang's takes them as maxima: give their means as --input and --output."
	datasetRemedy       = "Name the dataset's file, or describe random prompts: --input 1000 --output 200"
	targetRemedy        = "Use --target URL, such as --target " + exampleURL
	mockLatencyRemedy   = "Fix the times of the forward passes: --set latency.model=fixed --set latency.prefill_ms=MS --set latency.decode_ms=MS"
	autoscalerRemedy    = "Use --set cluster.scaling.policy=hpa --set cluster.scaling.min=N --set cluster.scaling.max=N."
)

// foreignFlags translates the flags in theirs. The first row that applies to the command is used.
var foreignFlags = []struct {
	theirs string
	translation
}{
	{"min max min-replicas max-replicas min-instances max-instances",
		instead("reprise fleet", "Use --instances MIN..MAX, such as --instances 1..8.")},
	{"max-replicas max-instances", instead("reprise recommend", "Use --max-gpus N, which counts the GPUs of all instances.")},
	{disaggregationFlags, needless("reprise recommend",
		"Remove it: the search tries prefill and decode pools anyway, and --thorough also sizes them if they cost more.")},
	{"budget max-cost max-price", instead("reprise recommend",
		"The search finds the cheapest fleet anyway. Use --price GPU=PRICE,... with each GPU's US$ per hour to see its cost, and --max-gpus N to limit its size.")},
	{"redundancy spare spares", instead("reprise recommend",
		"Leave it out: the answer also says what the fleet takes with a spare instance. For slower servers, use --margin.")},
	{"served-model-name", instead("reprise serve",
		"Give it with the model inside --server-command: 'vllm serve MODEL --served-model-name NAME'")},
	{"ttft ttft-ms time-to-first-token prefill-ms", instead("reprise serve", mockLatencyRemedy,
		"--set", "latency.model=fixed", "--set", "latency.prefill_ms=MS")},
	{"tpot tpot-ms itl itl-ms inter-token-latency decode-ms", instead("reprise serve", mockLatencyRemedy,
		"--set", "latency.model=fixed", "--set", "latency.decode_ms=MS")},
	{"latency latency-ms delay e2e e2el", instead("reprise serve", mockLatencyRemedy)},
	{"base baseline new candidate against", instead("reprise compare", "Name the runs without flags: reprise compare BASE NEW")},
	{"format out output o", instead("reprise compare", "Choose --md, --csv or --json, and add > FILE to save the output.")},
	{"output output-file o", instead("reprise report", "Use --html FILE for a page, --svg FILE for a plot, or --out FILE for tables.")},
	{"factor scale times multiplier", instead("reprise trace scale", "Write the factor before the file: reprise trace scale N FILE")},

	// Traffic and load.
	{"random-input-len", instead("burstiness", fixedLengthsRemedy, "--isl", "VALUE")},
	{"random-output-len", instead("burstiness", fixedLengthsRemedy, "--osl", "VALUE")},
	{"random-range-ratio isl-stddev osl-stddev input-stddev output-stddev output-tokens-stddev synthetic-input-tokens-stddev " +
		"prompt-input-tokens-stddev prompt-output-tokens-stddev", instead("server-command",
		"Use --set trace.spread=CV, where CV is the lengths' standard deviation divided by their mean.")},
	{"dataset-name", needless("input", datasetRemedy)},
	{"public-dataset", instead("input", datasetRemedy)},
	{"no-wait no-delay", instead("tools", "Use --tools none to skip the tools' times, and --think none to skip the think times.",
		"--tools", "none", "--think", "none")},
	{"burstiness vllm-burstiness arrival-smoothness", instead("cv",
		"Give its value to arrival.smoothness, as in --arrival gamma --set arrival.smoothness=0.5",
		"--arrival", "gamma", "--set", "arrival.smoothness=VALUE")},
	{"fixed-schedule self-timed", needless("speedup", "Remove it: a trace runs at its recorded times, unless you set another load.")},
	{"conversation-turn-delay-mean session-turn-delay-mean", instead("think",
		"Use --think fixed:MS, such as --think fixed:2000.", "--think", "fixed:VALUE")},
	{"conversation-turn-delay-ratio session-delay-ratio", instead("think",
		"Use --think scaled:FACTOR, such as --think scaled:0.5.", "--think", "scaled:VALUE")},
	{"conversation-turn-mean session-turns-mean", instead("think-ms", "Use --turns N for the calls per session.", "--turns", "VALUE")},
	{"warmup-duration warmup-time", instead("window-after",
		"Use --window-after with a unit, such as --window-after 30s.", "--window-after", "TIME")},

	// Real servers.
	{"u server upstream", instead("target", targetRemedy, "--target", "VALUE")},
	{"endpoint custom-endpoint endpoint-type", needless("target",
		"Remove it: --target takes the server's URL, and Reprise chooses the endpoint.")},
	{"api-key", instead("target", "Put the key in the environment variable "+apiKeyVariable+".")},
	{"backend", needless("no-stream", "Remove it: Reprise detects the engine behind --target. For a simulated engine, use --engine.")},
	{"stream streaming", needless("no-stream", "Remove it: responses are streamed, unless you add --no-stream.")},
	{"ignore-eos", needless("force",
		"Remove it, since --force auto is the default, or use --force length to force only the outputs' lengths.")},
	{"no-server-metrics", instead("scrape", "Use --scrape 0.", "--scrape", "0")},
	{"dry-run", instead("set", "Remove it only if the command may run. Bad input is refused before anything is sent or written.")},

	// Simulated servers.
	{"timeout", instead("max-time",
		"Simulated requests have no timeout. To count slower ones as missed, use --slo 'e2e<=30s'. --max-time stops the whole run.")},
	{"dp-size enable-dp-attention attn-dp-size", instead("server-command", servercmd.SGLangDPRemedy)},
	{"dtype", instead("server-command", "Give it inside --server-command. To quantize the weights, use --weights.",
		"--server-command", "vllm serve --dtype VALUE")},
	{disaggregationFlags, instead("prefill-instances",
		"Give the sizes of both pools, such as --prefill-instances 1 --decode-instances 2.")},
	{bucketFlags, instead("borders", "Use --borders LENGTHS or --borders auto. "+bucketExample)},
	{bucketFlags, instead("server-command",
		"To find pools for short and long prompts, use reprise recommend --borders auto. "+bucketExample)},
	{"draft-model speculative-model", instead("server-command",
		"Describe it with --draft-method, --drafts and --acceptance-length, which set engine.speculative. No method runs a separate draft model; eagle is the nearest.")},
	{"autoscale autoscaling", instead("server-command", autoscalerRemedy, "--set", "cluster.scaling.policy=hpa")},
	{"prefill-engine-args", instead("server-command", "Use --set cluster.prefill.engine.KEY=VALUE.")},
	{"decode-engine-args", instead("server-command", "Use --set cluster.decode.engine.KEY=VALUE.")},
	{"extra-engine-args", instead("server-command", "Use --set engine.KEY=VALUE.")},
	{"router-config", instead("server-command", "Use --set cluster.router.KEY=VALUE.")},
	{"planner-config", instead("server-command", "Use --set cluster.scaling.policy=planner --set cluster.scaling.planner.KEY=VALUE.")},
	{"aic-system aic-model-path aic-backend aic-tp-size", instead("server-command",
		"Use --set cluster.router.prefill_load_model=latency for the KV router's estimate; --gpu, --model, --engine and --tp describe the workers.")},

	// Results.
	{"html svg plot report md markdown", instead("arrival",
		"Save the results with --out DIR, and give that folder to reprise report, which also writes a page, a plot or Markdown.")},
	{"csv", instead("arrival", "Use --out DIR, which gets the results as CSV files.")},

	// One forward pass.
	{synonyms.BatchSize + " concurrency num-seqs", instead("decodes",
		"Use --decodes N@CONTEXT, such as --decodes 32@1024 for a batch of 32.")},
	{"input input-len input-tokens isl prompt-len prompt-tokens seq-len context context-len context-length", instead("decodes",
		"Use --decodes 32@1024 for 32 decodes with 1024 tokens of context each, or --prefill 1024@0 for a prompt.")},
	{"output output-len output-tokens osl", needless("decodes", "Remove it: the times are those of one forward pass.")},
}

// recipes are searched by their words, like flags and keys. They stand for the items of lists, which need several keys.
var recipes = []struct {
	namesearch.Entry
	translation
}{
	{
		namesearch.Entry{Name: "fault", Synonyms: "instance gpu", Description: "inject one at a time"},
		instead("prefill-instances",
			"Use --set 'cluster.faults=[{kind: crash, instance: 0, at_ms: 60000}]'. For other faults, run: reprise help config cluster.faults",
			"--set", "cluster.faults=[{kind: crash, instance: 0, at_ms: MS}]"),
	},
}

// setupRemedies are for a flag that describes servers, in the commands that take none. KEY stands for its key.
var setupRemedies = map[string]string{
	"init":    "Remove it, and then set KEY in the reprise.yaml that init writes.",
	"compare": "Here, name finished runs. To compare setups, give reprise sweep a list, such as --engine vllm,sglang.",
	"ui":      "Remove it, and choose the setup on the page.",
}

// argumentFlags pairs a word in a command's usage line with the flags that users put before that argument.
var argumentFlags = synonyms.Table{
	{Ours: "CONFIG", Theirs: "config config-file f"},
	{Ours: "FILE...", Theirs: "trace file input input-file in i f"},
	{Ours: "RUN", Theirs: "run runs dir log result results benchmark file"},
	{Ours: "DIR", Theirs: "dir folder name out output"},
	{Ours: "WORD", Theirs: "filter search name family model"},
}

// counterpart looks the flag up in [foreignFlags].
func (q *flagQuestion) counterpart() []meaning {
	for _, row := range foreignFlags {
		applies := row.ours == q.cmd.CommandPath() || q.hasFlag(row.ours)
		if applies && slices.Contains(strings.Fields(row.theirs), q.name) {
			return []meaning{q.translated(row.translation)}
		}
	}
	return nil
}

// translated fills the flag's value into a translation.
func (q *flagQuestion) translated(t translation) meaning {
	time, hasKnownUnit := q.valueFor("ms")
	ms := quantity.Milliseconds.Plain(time)
	withUnit := q.part.value
	if onlyDigits.MatchString(withUnit) {
		withUnit += "s"
	}

	value, _ := q.valueAndArgument()
	template := strings.Join(t.args, " ")
	takesValue := strings.Contains(template, "VALUE") || strings.Contains(template, "TIME") || strings.Contains(template, "MS")
	switch {
	case t.args == nil:
		return meaning{remedy: t.remedy, isCorrection: t.isNeedless}
	case !takesValue && value == "":
		return q.withArgs(t.remedy, slices.Clone(t.args)...)
	case !takesValue, q.part.value == "", strings.Contains(template, "MS") && !(hasKnownUnit && onlyDigits.MatchString(ms)):
		return meaning{remedy: t.remedy}
	}

	m := meaning{remedy: t.remedy, isCorrection: true}
	for _, arg := range t.args {
		m.args = append(m.args, strings.NewReplacer("VALUE", q.part.value, "TIME", withUnit, "MS", ms).Replace(arg))
	}
	return m
}

// address joins --host and --port, which the engines and their benchmarks take apart.
func (q *flagQuestion) address() []meaning {
	if q.name != "host" && q.name != "port" {
		return nil
	}
	host, hasHost := q.line.find("--host")
	port, _ := q.line.find("--port")
	address := net.JoinHostPort(cmp.Or(host.value, "127.0.0.1"), cmp.Or(port.value, "8000"))

	m := meaning{isCorrection: q.part.value != ""}
	switch {
	case q.hasFlag("target") && q.name == "port" && hasHost:
		m.remedy = targetRemedy
	case q.hasFlag("target"):
		m.remedy = targetRemedy
		m.args = []string{"--target", "http://" + address}
	case q.hasFlag("listen"):
		m.remedy = "Use --listen HOST:PORT, such as --listen 127.0.0.1:8080."
		m.args = []string{"--listen", address}
		m.alsoReplaces = "--port"
	default:
		return nil
	}
	return []meaning{m}
}

// outputFormat finds the switch that the value names, as in -o json.
func (q *flagQuestion) outputFormat() []meaning {
	if !slices.Contains([]string{"o", "output", "output-format", "format"}, q.name) || !isOutputSwitch(q.cmd, q.part.value) {
		return nil
	}
	flag := "--" + q.part.value
	return []meaning{{remedy: "Use " + flag + ".", isCorrection: true, args: []string{flag}}}
}

// isOutputSwitch reports whether a command has a switch of some name that chooses what it prints.
func isOutputSwitch(cmd *cobra.Command, name string) bool {
	return slices.Contains([]string{"json", "csv", "md"}, name) && cmd.Flag(name) != nil
}

// catalogSearch tries a word on the lists of the catalogue that have many entries.
func (q *flagQuestion) catalogSearch() (meanings []meaning) {
	if commandName(q.cmd) != "catalog" || !slices.Contains(argumentFlags.Of(q.name), "WORD") {
		return nil
	}
	for _, command := range []string{"catalog models", "catalog gpus"} {
		meanings = append(meanings, meaning{
			remedy:       "Name the list and then the words: reprise " + command + " WORD",
			isCorrection: q.part.value != "",
			command:      command,
			args:         q.values(),
		})
	}
	return meanings
}

// gpuCount puts a number of GPUs before the name in --gpu, in the commands that simulate one fleet.
func (q *flagQuestion) gpuCount() []meaning {
	isCount := slices.Contains(synonyms.Flags.Of(q.name), "max-gpus") && onlyDigits.MatchString(q.part.value)
	if !isCount || !q.hasFlag("prefill-instances") || q.hasFlag("max-gpus") {
		return nil
	}

	gpu, hasGPU := q.line.find("--gpu")
	return []meaning{{
		remedy:       "Write the count before the GPU, as in --gpu 8xH100, or give the layout with --tp and --instances.",
		isCorrection: hasGPU,
		args:         []string{"--gpu", q.part.value + "x" + gpu.value},
		alsoReplaces: "--gpu",
	}}
}

var (
	// latencyLimitFlag matches a name such as max-p99-ttft-ms, and captures its statistic and its metric.
	latencyLimitFlag = regexp.MustCompile(`^(?:(?:max|target|slo|sla)-)*(?:(p\d+|mean|median)-)?(ttft|tpot|itl|e2e|e2el|latency)` +
		`(?:-(p\d+|mean|median))?(?:-(?:max|target|slo|sla|limit|latency|ms|s|seconds))*$`)
	// goodputLimit matches a limit in milliseconds, as the benchmarks of vLLM and AIPerf write it.
	goodputLimit = regexp.MustCompile(`^(\w+):([\d.]+)$`)

	// metricOfOtherName holds the names for the metrics of --slo that it does not take itself.
	metricOfOtherName = map[string]string{
		"e2el": "e2e", "latency": "e2e", "request_latency": "e2e", "time_to_first_token": "ttft", "inter_token_latency": "tpot",
	}
)

// sloTarget translates a flag that limits a latency into a target of --slo.
func (q *flagQuestion) sloTarget() []meaning {
	name := latencyLimitFlag.FindStringSubmatch(q.name)
	if !q.hasFlag("slo") || (name == nil && q.name != "goodput") {
		return nil
	}

	m := meaning{remedy: "Use --slo with all limits in one argument, such as " + example.SLOFlag + "."}
	target := func(statistic, metric, limit string) string {
		if ours, isOther := metricOfOtherName[metric]; isOther {
			metric = ours
		}
		return strings.TrimPrefix(statistic+"_"+metric, "_") + "<=" + limit
	}

	value, _ := q.valueFor("slo")
	var targets []string
	for _, item := range strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c == ' ' }) {
		limit := goodputLimit.FindStringSubmatch(item)
		switch {
		case name == nil && limit != nil:
			targets = append(targets, target("", limit[1], limit[2]+"ms"))
		case name != nil && targets == nil:
			targets = append(targets, target(name[1]+name[3], name[2], item))
		default:
			return []meaning{m}
		}
	}

	m.isCorrection = targets != nil
	m.args = []string{"--slo", strings.Join(targets, ",")}
	return []meaning{m}
}
