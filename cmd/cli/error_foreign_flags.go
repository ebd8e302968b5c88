package cli

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/quantity"
	"github.com/reprise-sim/reprise/internal/base/text/synonyms"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// This file holds what no search by names can find: the flags whose counterpart is more than another name.

// scope chooses the commands for which a row of [foreignFlags] holds. One of its fields is set.
type scope struct {
	command string // such as "trace scale"
	flag    string // that each of the commands has
}

func (s scope) includes(cmd *cobra.Command) bool {
	return commandName(cmd) == s.command || hasOwnFlag(cmd, s.flag)
}

func inCommand(name string) scope { return scope{command: name} }

func besideFlag(name string) scope { return scope{flag: name} }

// These groups of commands are each known by a flag that only they have.
var (
	withWorkload         = besideFlag("arrival")
	withGeneratedTraffic = besideFlag("burstiness")
	withSimulatedServers = besideFlag("server-command")
	withRealServers      = besideFlag("target")
	withReplay           = besideFlag("no-stream")
	withForwardPass      = besideFlag("decodes")
)

// translation says what to do instead of a flag.
type translation struct {
	remedy string
	// args replace the flag. VALUE stands for its value.
	// Without args there is no correction, unless the flag is needless or another command has it.
	args       []string
	unit       string // that the other tool gives a bare number, or ""
	isNeedless bool
	command    string // that has the flag
}

func needless(remedy string) translation { return translation{remedy: remedy, isNeedless: true} }

func instead(remedy string, args ...string) translation {
	return translation{remedy: remedy, args: args}
}

// inUnit renames a flag whose bare numbers have a known unit.
func inUnit(flag, unit string) translation {
	remedy := "Use " + flag + " with a unit, such as " + flag + " 30" + unit + "."
	return translation{remedy: remedy, args: []string{flag, "VALUE"}, unit: unit}
}

func moveTo(command, purpose string) translation {
	return translation{remedy: "To " + purpose + ", use reprise " + command + ", which has this flag.", command: command}
}

const (
	disaggregationFlags = "disagg disaggregate disaggregated disaggregation pd"
	bucketFlags         = "bucket buckets borders bucket-bounds bucket-boundaries length-buckets num-buckets"
	bucketExample       = "To set their bounds and sizes yourself, follow examples/buckets/buckets.yaml, which reprise init writes."
	fixedLengthsRemedy  = "Use --isl and --osl for fixed lengths, as in vLLM's benchmark. SGLang's takes them as maxima: give their means as --input and --output."
	datasetRemedy       = "Name the dataset's file, or describe random prompts: --input 1000 --output 200"
	targetRemedy        = "Use --target URL, such as --target " + exampleURL
	autoscalerRemedy    = "Use --set cluster.scaling.policy=hpa --set cluster.scaling.min=N --set cluster.scaling.max=N."
)

// foreignFlags translates the flags in theirs. The first row that applies to the command is used.
var foreignFlags = []struct {
	theirs string
	scope  scope
	translation
}{
	{"min max min-replicas max-replicas min-instances max-instances",
		inCommand("fleet"), instead("Use --instances MIN..MAX, such as --instances 1..8.")},
	{"input output isl osl", inCommand("fleet"), instead("Name a trace, or use --set trace.input=N --set trace.output=N.")},
	{"max-replicas max-instances", inCommand("recommend"), instead("Use --max-gpus N, which counts the GPUs of all instances.")},
	{disaggregationFlags, inCommand("recommend"), needless(
		"Remove it: the search tries prefill and decode pools anyway, and --thorough also sizes them if they cost more.")},
	{"budget max-cost max-price", inCommand("recommend"), instead(
		"The search finds the cheapest fleet anyway. Use --price GPU=PRICE,... with each GPU's US$ per hour to see its cost, and --max-gpus N to limit its size.")},
	{"redundancy spare spares", inCommand("recommend"), instead(
		"Leave it out: the answer also says what the fleet takes with a spare instance. For slower servers, use --margin.")},
	{"headroom", inCommand("recommend"), instead(
		"To leave room for more traffic, use --scale +30%. For servers that are slower than predicted, use --margin 30%.")},
	{"served-model-name", inCommand("serve"), instead(
		"Give it with the model inside --server-command: 'vllm serve MODEL --served-model-name NAME'")},
	{"ttft ttft-ms time-to-first-token prefill-ms tpot tpot-ms itl itl-ms inter-token-latency decode-ms latency latency-ms delay e2e e2el",
		inCommand("serve"), instead(
			"Fix the times of the forward passes: --set latency.model=fixed --set latency.prefill_ms=MS --set latency.decode_ms=MS")},
	{"base baseline new candidate against", inCommand("compare"), instead("Name the runs without flags: reprise compare BASE NEW")},
	{"format out output o", inCommand("compare"), instead("Choose --md, --csv or --json, and add > FILE to save the output.")},
	{"output output-file o", inCommand("report"), instead("Use --html FILE for a page, --svg FILE for a plot, or --out FILE for tables.")},
	{"factor scale times multiplier", inCommand("trace scale"), instead("Write the factor before the file: reprise trace scale N FILE")},
	{"filter search name family model", inCommand("catalog"), instead(
		"Name the list and then the words: reprise catalog models WORD, or reprise catalog gpus WORD")},
	{"replay play playback", inCommand("serve"), instead("To answer with recorded responses, use: reprise record play FILE")},
	{"vary space", inCommand("simulate"), moveTo("sweep", "try several values")},
	{"target url base-url", inCommand("simulate"), moveTo("replay", "send the traffic to real servers")},
	{"frontier", inCommand("simulate"), moveTo("recommend", "compare the costs of fleets")},

	// Traffic and load.
	{"random-input-len", withGeneratedTraffic, instead(fixedLengthsRemedy, "--isl", "VALUE")},
	{"random-output-len", withGeneratedTraffic, instead(fixedLengthsRemedy, "--osl", "VALUE")},
	{"input-len synthetic-input-tokens-mean prompt-input-tokens-mean", withGeneratedTraffic, instead(
		"Use --isl for a fixed length, or --input for lengths that vary around a mean.", "--isl", "VALUE")},
	{"output-len output-tokens-mean prompt-output-tokens-mean", withGeneratedTraffic, instead(
		"Use --osl for a fixed length, or --output for lengths that vary around a mean.", "--osl", "VALUE")},
	{"random-prefix-len prefix-len shared-system-prompt-length prompt-prefix-length prefix-prompt-length", withGeneratedTraffic, instead(
		"Use --shared-prefix N, and add N to the input length, which includes the prefix here.")},
	{"rate-type", withWorkload, instead("Use --rate N for requests per second, or --concurrency N for requests in flight.")},
	{"random-range-ratio isl-stddev osl-stddev input-stddev output-stddev output-tokens-stddev synthetic-input-tokens-stddev " +
		"prompt-input-tokens-stddev prompt-output-tokens-stddev", withSimulatedServers, instead(
		"Use --set trace.spread=CV, where CV is the lengths' standard deviation divided by their mean.")},
	{"dataset-name", besideFlag("output"), needless(datasetRemedy)},
	{"public-dataset", besideFlag("output"), instead(datasetRemedy)},
	{"no-wait no-delay", besideFlag("tools"), instead("Use --tools none to skip the tools' times, and --think none to skip the think times.",
		"--tools", "none", "--think", "none")},
	{"burstiness vllm-burstiness arrival-smoothness", besideFlag("cv"), instead(
		"Give its value to arrival.smoothness, as in --arrival gamma --set arrival.smoothness=0.5",
		"--arrival", "gamma", "--set", "arrival.smoothness=VALUE")},
	{"fixed-schedule self-timed", besideFlag("speedup"), needless("Remove it: a trace runs at its recorded times, unless you set another load.")},
	{"conversation-turn-delay-mean session-turn-delay-mean", besideFlag("think"), instead(
		"Use --think fixed:MS, such as --think fixed:2000.", "--think", "fixed:VALUE")},
	{"conversation-turn-delay-ratio session-delay-ratio", besideFlag("think"), instead(
		"Use --think scaled:FACTOR, such as --think scaled:0.5.", "--think", "scaled:VALUE")},
	{"conversation-turn-mean session-turns-mean", besideFlag("think-ms"), instead("Use --turns N for the calls per session.", "--turns", "VALUE")},
	{"no-tools skip-tools no-tool-wait", besideFlag("tools"), instead("Use --tools none.", "--tools", "none")},
	{"no-think no-think-time skip-think", besideFlag("think"), instead("Use --think none.", "--think", "none")},
	{"rpm requests-per-minute requests-per-min rate-per-minute rate-per-min", withWorkload, inUnit("--rate", "/min")},
	{"find-max-rate max-rate max-qps max-users", besideFlag("users"), instead(
		"Use --rate N or --users N for a fixed load. To find the highest that meets an SLO, give max in place of N to sweep or recommend.")},

	{"deadline", withWorkload, instead(
		"For a batch job, use --arrival burst --slo 'e2e<=1h' --attain 100%. For tasks of several requests, write 'makespan<=1h'.")},
	{"to until end end-time", withWorkload, instead(
		"Use --duration for the length of the part to run. For minutes 10 to 25 of a request log: --from 10m --duration 15m")},
	{"n best-of", withGeneratedTraffic, instead(
		"Several answers to one prompt cannot be generated, because each request has one output. To send at most N requests, use --limit N.")},
	{"duration time run-time benchmark-duration", inCommand("trace generate"), instead(
		"Use --tasks N, where N is the rate times the duration. At --rate 2, ten minutes are --tasks 1200.")},

	// AIPerf and GuideLLM count these times in seconds.
	{"warmup-duration", besideFlag("window-after"), inUnit("--window-after", "s")},
	{"benchmark-duration max-seconds", withWorkload, inUnit("--duration", "s")},
	{"benchmark-grace-period", besideFlag("grace"), inUnit("--grace", "s")},
	{"concurrency-ramp-duration", besideFlag("ramp"), inUnit("--ramp", "s")},

	// Real servers.
	{"u server upstream", withRealServers, instead(targetRemedy, "--target", "VALUE")},
	{"endpoint custom-endpoint endpoint-type", withRealServers, needless(
		"Remove it: --target takes the server's URL, and Reprise chooses the endpoint.")},
	{"api-key", withRealServers, instead("Put the key in the environment variable " + apiKeyVariable + ".")},
	{"backend", withReplay, needless("Remove it: Reprise detects the engine behind --target. For a simulated engine, use --engine.")},
	{"stream streaming", withReplay, needless("Remove it: responses are streamed, unless you add --no-stream.")},
	{"ignore-eos", besideFlag("force"), needless(
		"Remove it, since --force auto is the default, or use --force length to force only the outputs' lengths.")},
	{"ignore-eos", withSimulatedServers, needless("Remove it: a simulated request always has its whole output length.")},
	{"no-server-metrics", besideFlag("scrape"), instead("Use --scrape 0.", "--scrape", "0")},
	{"dry-run", besideFlag("set"), instead("Remove it only if the command may run. Bad input is refused before anything is sent or written.")},

	// Stores of metrics.
	{"header headers H org-id", besideFlag("match"), instead(
		"For a Prometheus or a page of metrics, put headers into the environment: export REPRISE_PROMETHEUS_HEADERS='X-Scope-OrgID: TENANT'")},
	{"bearer-token", besideFlag("match"), instead(
		"For a Prometheus or a page of metrics, put the token into the environment variable REPRISE_PROMETHEUS_TOKEN.")},

	// Simulated servers.
	{"timeout", besideFlag("max-time"), instead(
		"Simulated requests have no timeout. To count slower ones as missed, use --slo 'e2e<=30s'. --max-time stops the whole run.")},
	{"dp-size enable-dp-attention attn-dp-size", withSimulatedServers, instead(servercmd.SGLangDPRemedy)},
	{"dtype", withSimulatedServers, instead("Give it inside --server-command. To quantize the weights, use --weights.")},
	{disaggregationFlags, besideFlag("prefill-instances"), instead(
		"Give the sizes of both pools, such as --prefill-instances 1 --decode-instances 2.")},
	{bucketFlags, besideFlag("borders"), instead("Use --borders LENGTHS or --borders auto. " + bucketExample)},
	{bucketFlags, withSimulatedServers, instead(
		"To find pools for short and long prompts, use reprise recommend --borders auto. " + bucketExample)},
	{"draft-model speculative-model", withSimulatedServers, instead(
		"Describe it with --draft-method, --drafts and --acceptance-length, which set engine.speculative. No method runs a separate draft model; eagle is the nearest.")},
	{"autoscale autoscaling", withSimulatedServers, instead(autoscalerRemedy)},
	{"autoscaler scaler scaling scaling-policy", withSimulatedServers, instead(autoscalerRemedy, "--set", "cluster.scaling.policy=VALUE")},
	{"min-replicas min-instances min-pods", withSimulatedServers, instead(autoscalerRemedy, "--set", "cluster.scaling.min=VALUE")},
	{"max-replicas max-instances max-pods", withSimulatedServers, instead(autoscalerRemedy, "--set", "cluster.scaling.max=VALUE")},
	{"no-prefix-cache no-prefix-caching disable-prefix-cache disable-prefix-caching", withSimulatedServers, instead(
		"Use --set engine.enable_prefix_caching=false.", "--set", "engine.enable_prefix_caching=false")},
	{"fault crash chaos kill-instance fail-instance kill-pod-at", besideFlag("prefill-instances"), instead(
		"Use --set 'cluster.faults=[{kind: crash, instance: 0, at_ms: 60000}]'. For other faults, run: reprise help config cluster.faults")},
	{"prefill-engine-args", withSimulatedServers, instead("Use --set cluster.prefill.engine.KEY=VALUE.")},
	{"decode-engine-args", withSimulatedServers, instead("Use --set cluster.decode.engine.KEY=VALUE.")},
	{"extra-engine-args", withSimulatedServers, instead("Use --set engine.KEY=VALUE.")},
	{"router-config", withSimulatedServers, instead("Use --set cluster.router.KEY=VALUE.")},
	{"planner-config", withSimulatedServers, instead("Use --set cluster.scaling.policy=planner --set cluster.scaling.planner.KEY=VALUE.")},
	{"aic-system aic-model-path aic-backend aic-tp-size", withSimulatedServers, instead(
		"Use --set cluster.router.prefill_load_model=latency for the KV router's estimate; --gpu, --model, --engine and --tp describe the workers.")},

	// Results.
	{"html svg plot report md markdown", withWorkload, instead(
		"Save the results with --out DIR, and give that folder to reprise report, which also writes a page, a plot or Markdown.")},
	{"csv", withWorkload, instead("Use --out DIR, which gets the results as CSV files.")},

	// One forward pass.
	{"batch batch-size max-batch max-batch-size concurrency num-seqs", withForwardPass, instead(
		"Use --decodes N@CONTEXT, such as --decodes 32@1024 for a batch of 32.")},
	{"input input-len input-tokens isl prompt-len prompt-tokens seq-len context context-len context-length", withForwardPass, instead(
		"Use --decodes 32@1024 for 32 decodes with 1024 tokens of context each, or --prefill 1024@0 for a prompt.")},
	{"output output-len output-tokens osl", withForwardPass, needless("Remove it: the times are those of one forward pass.")},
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
func (q *flagQuestion) counterpart() *meaning {
	for _, row := range foreignFlags {
		if row.scope.includes(q.cmd) && slices.Contains(strings.Fields(row.theirs), q.name) {
			return q.translated(row.translation)
		}
	}
	return nil
}

// translated fills the flag's value into a translation.
func (q *flagQuestion) translated(t translation) *meaning {
	value := q.part.value
	if t.unit != "" {
		value, _ = q.valueWithUnit(t.unit)
	}
	switchValue, arguments := q.switchValue()

	m := &meaning{remedy: t.remedy}
	for _, arg := range t.args {
		m.args = append(m.args, strings.ReplaceAll(arg, "VALUE", value))
	}

	switch {
	case t.command != "":
		m.isCertain = true
		m.command = t.command
		m.args = q.part.words
	case t.args == nil:
		m.isCertain = t.isNeedless && switchValue != "false"
	case strings.Contains(strings.Join(t.args, " "), "VALUE"):
		m.isCertain = q.part.value != ""
	default:
		m.isCertain = switchValue == "true"
		m.args = append(m.args, arguments...)
	}
	return m
}

// address joins --host and --port, which the engines and their benchmarks take apart.
func (q *flagQuestion) address() *meaning {
	if q.name != "host" && q.name != "port" {
		return nil
	}
	host, hasHost := q.line.find("--host")
	port, _ := q.line.find("--port")
	address := net.JoinHostPort(cmp.Or(host.value, "127.0.0.1"), cmp.Or(port.value, "8000"))

	m := &meaning{isCertain: q.part.value != ""}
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
	return m
}

// outputFormat finds the switch that the value names, as in -o json.
func (q *flagQuestion) outputFormat() *meaning {
	if !slices.Contains([]string{"o", "output", "output-format", "format"}, q.name) || !isOutputSwitch(q.cmd, q.part.value) {
		return nil
	}
	flag := "--" + q.part.value
	return &meaning{remedy: "Use " + flag + ".", isCertain: true, args: []string{flag}}
}

// isOutputSwitch reports whether a command has a switch of some name that chooses what it prints.
func isOutputSwitch(cmd *cobra.Command, name string) bool {
	return slices.Contains([]string{"json", "csv", "md"}, name) && cmd.Flag(name) != nil
}

// gpuCount puts a number of GPUs before the name in --gpu, in the commands that simulate one fleet.
func (q *flagQuestion) gpuCount() *meaning {
	isCount := slices.Contains(synonyms.Flags.Of(q.name), "max-gpus") && onlyDigits.MatchString(q.part.value)
	if !isCount || !q.hasFlag("prefill-instances") || q.hasFlag("max-gpus") {
		return nil
	}

	gpu, hasGPU := q.line.find("--gpu")
	return &meaning{
		remedy:       "Write the count before the GPU, as in --gpu 8xH100, or give the layout with --tp and --instances.",
		isCertain:    hasGPU,
		args:         []string{"--gpu", q.part.value + "x" + gpu.value},
		alsoReplaces: "--gpu",
	}
}

var (
	// latencyLimitFlag matches a name such as max-p99-ttft-ms or ttft-p99.
	latencyLimitFlag = lazyregexp.New(`^(?:(?:max|target|slo|sla)-)*(?:(?P<before>p\d+|mean|median)-)?` +
		`(?P<metric>ttft|tpot|itl|e2e|e2el|latency)(?:-(?P<after>p\d+|mean|median))?` +
		`(?:-(?:max|target|slo|sla|limit|latency))*(?:-(?:ms|s|seconds))?$`)
	// goodputLimit matches a limit in milliseconds, as the benchmarks of vLLM and AIPerf write it.
	goodputLimit = lazyregexp.New(`^\w+:[\d.]+$`)

	// metricOfOtherName holds the names for the metrics of --slo that it does not take itself.
	metricOfOtherName = map[string]string{
		"e2el": "e2e", "request_latency": "e2e", "time_to_first_token": "ttft", "inter_token_latency": "tpot",
	}
)

// sloTarget translates a flag that limits a latency into a target of --slo.
func (q *flagQuestion) sloTarget() *meaning {
	match := latencyLimitFlag.FindStringSubmatch(q.name)
	if !q.hasFlag("slo") || (match == nil && q.name != "goodput") {
		return nil
	}

	var targets []string
	if match == nil {
		targets = q.goodputTargets()
	} else {
		targets = q.latencyTarget(func(group string) string { return match[latencyLimitFlag.SubexpIndex(group)] })
	}
	return &meaning{
		remedy:    "Use --slo with all limits in one argument, such as " + example.SLOFlag + ".",
		isCertain: targets != nil,
		args:      []string{"--slo", strings.Join(targets, ",")},
	}
}

// latencyTarget returns nil unless the flag has one metric, at most one statistic, and one limit with a unit.
func (q *flagQuestion) latencyTarget(partOfName func(group string) string) []string {
	metric := partOfName("metric")
	before, after := partOfName("before"), partOfName("after")
	limit, _ := q.valueWithUnit("")
	if metric == "latency" || (before != "" && after != "") || quantity.FormOf(limit) != quantity.Time {
		return nil
	}

	metric = cmp.Or(metricOfOtherName[metric], metric)
	if statistic := cmp.Or(before, after); statistic != "" {
		metric = statistic + "_" + metric
	}
	return []string{metric + "<=" + limit}
}

// goodputTargets returns nil unless each item of the value is a [goodputLimit].
func (q *flagQuestion) goodputTargets() (targets []string) {
	for _, item := range strings.FieldsFunc(q.part.value, func(c rune) bool { return c == ',' || c == ' ' }) {
		if !goodputLimit.MatchString(item) {
			return nil
		}
		metric, ms, _ := strings.Cut(item, ":")
		targets = append(targets, cmp.Or(metricOfOtherName[metric], metric)+"<="+ms+"ms")
	}
	return targets
}
