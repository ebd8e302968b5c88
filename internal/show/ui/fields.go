package ui

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// formField is a control of the form, with the flag or configuration key that passes its value to a command.
type formField struct {
	name            string
	label, unit     string
	help            string
	example         string // the value with which the page opens
	required        bool   // must not be empty; an empty optional field leaves the choice to the program
	options         []menuOption
	allowsAnyNumber bool               // a value need not be one of the options
	pattern         *lazyregexp.Regexp // what a typed value must match; nil for a number

	configKey    string // the key that it sets, if any
	keylessFlag  string // the flag of a field that has no key, without its dashes
	needsSet     bool   // the flag of its key cannot be used
	flagSuffix   string // follows the flag's value
	inGiB        bool   // the field is in GiB, but the key takes bytes
	altConfigKey string // a second key for the same setting
	columnRole   string // for a field that chooses a log's column: "time", "input" or "output"
	binaryK      bool   // K means 1,024, as in vLLM's flags
}

type menuOption struct{ value, text, group string }

func plainOptions(values ...string) (options []menuOption) {
	for _, v := range values {
		options = append(options, menuOption{value: v, text: v})
	}
	return options
}

var imageSizePattern = lazyregexp.New(`^\d{1,6}(x\d{1,6})?$`)

var modelField = formField{
	name:      "model",
	label:     "Model",
	example:   "llama-3.1-70b",
	configKey: "latency.model_name",
}

// The fields of synthetic traffic, which apply if there is no log.
var (
	inputField = formField{
		name:      "input",
		label:     "Prompt",
		unit:      "tokens",
		example:   "1000",
		required:  true,
		configKey: "trace.input",
		help:      "The mean length of a prompt, with the conversation so far",
	}
	outputField = formField{
		name:      "output",
		label:     "Output",
		unit:      "tokens",
		example:   "200",
		required:  true,
		configKey: "trace.output",
		help:      "The mean length of an answer",
	}
	spreadField = formField{name: "spread", label: "Lengths vary", configKey: "trace.spread", allowsAnyNumber: true,
		options: []menuOption{
			{value: "", text: "by 100 %", group: "If not set"},
			{value: "1.3", text: "by 130 %"},
			{value: "1", text: "by 100 %"},
			{value: "0.6", text: "by 60 %"},
			{value: "0.5", text: "by 50 %"},
			{value: "0", text: "not at all"},
		},
		help: "Their standard deviation, as a share of their mean. Real lengths vary by about 100 %; those of benchmarks are often equal, as are those of a batch unless you choose"}
	prefixField = formField{
		name:      "prefix",
		label:     "System prompt",
		unit:      "tokens",
		configKey: "trace.shared_prefix",
		help:      "The part of the prompt with which all requests begin",
	}
	cachedField = formField{
		name:       "cached",
		label:      "Earlier turns",
		unit:       "% of prompt",
		configKey:  "trace.cached",
		flagSuffix: "%",
		help:       "The share of the prompts that repeats their own conversation. Only a replica that has served it can reuse it",
	}
	pauseField = formField{
		name:      "pause",
		label:     "Think time",
		unit:      "s",
		example:   "30",
		required:  true,
		configKey: "trace.pause_s",
		help:      "The mean time between an answer and the user’s next request",
	}
	contentField = formField{
		name:      "content",
		label:     "Prompt content",
		configKey: "latency.routing",
		options:   []menuOption{{value: "", text: "real text"}, {value: "random", text: "random tokens"}},
		help:      "In an MoE model, the random tokens of a benchmark choose other experts than text does",
	}
	imageFields = []formField{
		{
			name:      "images",
			label:     "Images per request",
			configKey: "trace.images",
			help:      "The images of a request, besides its prompt",
		},
		{
			name:      "size",
			label:     "Image size",
			unit:      "px",
			pattern:   imageSizePattern,
			configKey: "trace.image_size",
			help:      "Pixels such as 1280x720, or tokens",
		},
	}
)

// The fields of the load.
var (
	loadField     = formField{name: "load", label: "Your peak load", example: "4", required: true}
	loadKindField = formField{name: "axis", label: "Counted as", example: byRate, required: true, options: []menuOption{
		{value: byRate, text: "requests/s"},
		{value: byConcurrency, text: "concurrent requests"},
		{value: byUsers, text: "users or agents"},
		{value: byScale, text: "multiples of a log"},
		{value: byBatch, text: "a batch"},
	}}
	burstsField = formField{
		name:            "bursts",
		label:           "Requests arrive",
		configKey:       "arrival.cv",
		allowsAnyNumber: true,
		help:            "The gaps between requests have a coefficient of variation of 1 at random (a Poisson process), 2 in bursts, and 6 in big bursts",
		options: []menuOption{
			{value: "", text: "at random"},
			{value: "2", text: "in bursts"},
			{value: "6", text: "in big bursts"},
		},
	}
	scaleField = formField{
		name:      "scale",
		label:     "Your peak load",
		unit:      "× the log",
		example:   "1",
		required:  true,
		configKey: "arrival.scale",
	}
	countField = formField{
		name:      "count",
		label:     "Requests",
		example:   "10000",
		required:  true,
		configKey: "limits.requests",
	}
	copiesField = formField{
		name:      "copies",
		label:     "Batch",
		unit:      "× the log",
		example:   "1",
		required:  true,
		configKey: "arrival.scale",
	}
)

var matchField = formField{
	name:      "match",
	label:     "Labels",
	pattern:   lazyregexp.New(`^[{ ]*\w+ *[=!].*$`),
	configKey: "trace.match",
	help:      `The labels of one service, such as model_name="chat"`,
}

// logFields say how the logs are read.
var logFields = append(slices.Clip(columnFields), matchField)

const timeColumn = "time"

// columnFields let the user choose a log's columns when the reader does not recognize their names.
var columnFields = []formField{
	columnField(timeColumn, "Column of the arrival time"),
	columnField("input", "Column of the prompt tokens"),
	columnField("output", "Column of the output tokens"),
}

func columnField(column, label string) formField {
	return formField{
		name:       "column-" + column,
		label:      label,
		columnRole: column,
		configKey:  "trace.column." + column,
		options:    []menuOption{{text: "by its name"}},
	}
}

// The kinds of load. Each except byBatch is also the name of the flag that the sweep varies.
const (
	byRate        = "rate"
	byConcurrency = "concurrency"
	byScale       = "scale"
	byUsers       = "users"
	byBatch       = "batch"
)

// The fields of the SLO.
var (
	ttftField = formField{
		name:      "ttft",
		label:     "First token (TTFT)",
		unit:      "ms",
		example:   "2000",
		configKey: "sla.ttft_ms",
		help:      "Time to first token: how long a user waits for the answer to begin",
	}
	tpotField = formField{
		name:         "tpot",
		label:        "Per token (TPOT)",
		unit:         "ms",
		example:      "50",
		configKey:    "sla.itl_ms",
		altConfigKey: "sla.tpot_ms",
		help:         "Time per output token: how fast the answer then appears",
	}
	deadlineField = formField{
		name:  "deadline",
		label: "Deadline",
		unit:  "h",
		help:  "The time in which the whole batch must end",
	}
	attainField = formField{
		name:       "attain",
		label:      "Share that must be this fast",
		example:    "95",
		required:   true,
		configKey:  "sla.attain",
		flagSuffix: "%",

		allowsAnyNumber: true, // from a configuration or an address
		options: []menuOption{
			{value: "50", text: "half of the requests"},
			{value: "90", text: "90 % of the requests"},
			{value: "95", text: "95 % of the requests"},
			{value: "99", text: "99 % of the requests"},
		},
	}
)

// The fields of a setup. Their names in the form begin with its letter, as in a.gpu.
var (
	gpuField = formField{name: "gpu", label: "GPU", example: "h100-sxm", configKey: "latency.gpu"}
	tpField  = formField{
		name:      "tp",
		label:     "Tensor parallel",
		example:   "4",
		configKey: "engine.tensor_parallel_size",
		options:   plainOptions("", "1", "2", "3", "4", "6", "8", "16", "32", "64"),
		help:      "TP: the GPUs among which each layer is divided. A replica has TP × DP × PP GPUs. If you leave it empty, the setup gets the smallest layout that holds your requests",
	}
	instancesField = formField{
		name:      "instances",
		label:     "Replicas",
		example:   "1",
		configKey: "cluster.num_instances",
		help:      "Copies of the server, each on its own GPUs",
	}
	priceField = formField{
		name:      "price",
		label:     "$/GPU-hour",
		example:   "2.50",
		configKey: "cluster.usd_per_gpu_hour",
		help:      "What you pay for one GPU; the first value is only an example",
	}
	engineField = formField{
		name:      "engine",
		label:     "Engine",
		configKey: "engine.backend",
		options:   plainOptions(""),
	}
	versionField = formField{
		name:      "version",
		label:     "Version",
		configKey: "engine.rules",
		options:   plainOptions(""),
		help:      "The version whose rules and defaults apply. For an older one, take the oldest, and enter its GPU memory utilization",
	}
	weightsField = formField{
		name:      "weights",
		label:     "Weights",
		configKey: "latency.weights",
		options:   plainOptions("", "bf16", "fp8", "int8", "nvfp4", "mxfp4", "int4"),
		help:      "Quantization; AWQ and GPTQ are int4. The default is the format in which the model is published",
	}
	cacheDtypeField = formField{
		name:      "kv",
		label:     "KV cache",
		configKey: "latency.kv_cache_dtype",
		options:   plainOptions("", "bf16", "fp8"),
		help:      "The number format of the KV cache",
	}
	dpField = formField{
		name:      "dp",
		label:     "DP ranks",
		configKey: "engine.dp_size",
		help:      "Data-parallel attention: a replica has DP × TP GPUs",
	}
	epField = formField{
		name:      "ep",
		label:     "EP ranks",
		configKey: "latency.expert_parallel_size",
		help:      "Expert parallelism: the GPUs among which the experts are divided, usually DP × TP",
	}
	ppField = formField{
		name:      "pp",
		label:     "PP stages",
		configKey: "latency.pipeline_parallel_size",
		help:      "Pipeline parallelism",
	}
	contextField = formField{
		name:      "context",
		label:     "Max context",
		configKey: "engine.max_model_len",
		binaryK:   true,
		help:      "max_model_len: the maximum context length, prompt plus output",
	}
	seqsField = formField{
		name:      "seqs",
		label:     "Max batch",
		configKey: "engine.max_num_seqs",
		help:      "max_num_seqs: the most requests that run at once",
	}
	tokenBudgetField = formField{
		name:         "budget",
		label:        "Token budget",
		configKey:    "engine.max_num_batched_tokens",
		altConfigKey: "engine.sglang.chunked_prefill_size",
		binaryK:      true,
		help:         "max_num_batched_tokens, or SGLang’s chunked_prefill_size: the most tokens of a forward pass",
	}
	memoryField = formField{
		name:      "memory",
		label:     "GPU mem. util.",
		configKey: "engine.gpu_memory_utilization",
		help:      "GPU memory utilization, such as 0.95: --gpu-memory-utilization, or SGLang’s --mem-fraction-static",
	}
	cacheSizeField = formField{
		name:      "kvsize",
		label:     "KV cache size",
		unit:      "GiB",
		inGiB:     true,
		configKey: "engine.kv_cache_memory_bytes",
		help:      "kv_cache_memory_bytes: “Extended KV cache to”, or else “Available KV cache memory”, in the start-up log of this very setup",
	}
	ropeField = formField{
		name:      "rope",
		label:     "Scaled context",
		configKey: "latency.max_position_embeddings",
		binaryK:   true,
		help:      "max_position_embeddings: the model’s context if the server extends it by RoPE scaling, such as YaRN",
	}
	draftsField = formField{
		name:      "drafts",
		label:     "Draft tokens",
		configKey: tunable.DraftTokens,
		help:      "Speculative decoding, with the method of your launch line, or else with the model’s MTP layers; 0 turns it off",
	}
	acceptanceField = formField{
		name:      "acceptance",
		label:     "Acceptance length",
		pattern:   lazyregexp.New(`^\d{1,3}(\.\d{1,17})?(@\d{1,3})?$`),
		configKey: tunable.AcceptanceLength,
		help:      "The mean acceptance length in the engine’s log, and the draft tokens that it ran with, such as 3.39@3",
	}
	routerField = formField{
		name:      "router",
		label:     "Router",
		configKey: "cluster.router.mode",
		options:   plainOptions(""),
		help:      "How a request finds its replica",
	}
	workloadField = formField{
		name:        "workload",
		label:       "Server in the files",
		pattern:     lazyregexp.New(`^\w[\w./-]*$`),
		keylessFlag: "workload",
		help:        "The name of a service or workload, if the files hold several",
	}

	mainFields = []formField{
		tpField, instancesField, priceField, engineField, versionField,
		memoryField, weightsField, cacheDtypeField, contextField,
	}
	moreFields = []formField{
		dpField, epField, ppField, seqsField, tokenBudgetField, cacheSizeField, ropeField, draftsField, acceptanceField,
	}
	// layoutFields are the fields for which [setupResult.autoLayout] supplies values.
	layoutFields = []formField{tpField, ppField, epField}
	setupFields  = slices.Concat([]formField{gpuField}, mainFields, moreFields, []formField{routerField, workloadField})

	// launchLineField never comes from a URL: it may hold API keys, and it names folders that the program reads.
	launchLineField = formField{name: "line", label: "Launch line", keylessFlag: "server-command"}
	// useFormModelField makes a setup serve the model in modelField in place of the one that its launch line or files
	// name, which may be a local path.
	useFormModelField = formField{name: "rename", label: "It serves the model named under “Model”"}
	// skipFitField makes a setup ignore the fitted model.
	skipFitField = formField{name: "unfitted", label: "Predict without the measured speed"}
	// lineIDField holds the id under which the server stores the launch line. The page's URL has only this id.
	lineIDField = formField{name: "lineid"}

	sourceFields = []formField{
		launchLineField, lineIDField, useFormModelField, skipFitField, serverSlot.formField, settingsSlot.formField,
	}
)

var allSetupLetters = []string{"a", "b", "c"}

// forSetup returns a copy of the field whose name begins with a setup's letter.
func (f formField) forSetup(letter string) formField {
	f.name = letter + "." + f.name
	return f
}

// flag returns the field's flag without its dashes, or "" if its value is passed with --set.
func (f formField) flag() string {
	if flag := tunable.FlagFor(strings.TrimSuffix(f.configKey, "."+f.columnRole)); flag.ReplacesSet() && !f.needsSet {
		return flag.Name
	}
	return f.keylessFlag
}

// formatArg joins the field's flag and a value in one argument, so that the value cannot become a flag of its own.
func (f formField) formatArg(value string) string {
	if f.inGiB {
		value = strconv.FormatFloat(toNumber(value)*(1<<30), 'f', 0, 64)
	}
	if f.flag() == "" {
		return "--set=" + f.configKey + "=" + value
	}
	return "--" + f.flag() + "=" + human.Join("=", f.columnRole, value) + f.flagSuffix
}

// displayValue converts a configuration value to the unit or spelling that the field uses.
func (f formField) displayValue(value string) string {
	switch {
	case f.configKey == cacheDtypeField.configKey:
		return strings.TrimSuffix(value, "_e4m3")
	case !numberPattern.MatchString(value):
		return value
	case f.inGiB:
		return formatDecimal(toNumber(value) / (1 << 30))
	case f.flagSuffix == "%":
		return formatDecimal(100 * toNumber(value))
	}
	return value
}

func (f formField) setsKey(key string) bool {
	return key != "" && (f.configKey == key || f.altConfigKey == key)
}

// hasFlag reports whether flag, written with its dashes, is the field's flag. It is false for the column fields, which
// share one flag.
func (f formField) hasFlag(flag string) bool {
	return f.flag() != "" && flag == "--"+f.flag() && f.columnRole == ""
}

// isEngineFlag reports whether the engines have the field's flag too.
func (f formField) isEngineFlag() bool {
	return slices.Contains([]string{"model", "tp", "dp", "pp", "ep"}, f.flag()) ||
		(f.configKey != "" && servercmd.Key("vllm", f.flag()) == f.configKey)
}

func (f formField) quotedLabel() string { return "“" + f.label + "”" }

func (f formField) isCatalogueName() bool {
	return f.configKey == modelField.configKey || f.configKey == gpuField.configKey
}

func containsField(fields []formField, f formField) bool {
	return slices.ContainsFunc(fields, func(other formField) bool { return other.name == f.name })
}

func withoutFields(fields []formField, omitted ...formField) []formField {
	return lists.Filter(fields, func(f formField) bool { return !containsField(omitted, f) })
}

func setupField(key string) (f formField, ok bool) {
	i := slices.IndexFunc(setupFields, func(f formField) bool { return f.setsKey(key) })
	if i < 0 {
		return f, false
	}
	return setupFields[i], true
}
