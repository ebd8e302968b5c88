package inputs

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/workload/synth"
)

var (
	journalStart = lazyregexp.New(`^\{"plan":\{"Version":`)

	// partOfResultStart matches the files of a result that no command reads alone.
	partOfResultStart = lazyregexp.New(`^(` + strings.Join([]string{
		`\{"trial":\{"digest":`,                            // a trial
		`\{\s*"axis": *"[\w.]+",\s*"settings":`,            // replays.json
		`\{"request_id":"[^"]*","token_ms":`,               // tokens.jsonl
		`\{"time_ms":.*"global_mode":`,                     // routing_log.jsonl
		`.*\bstatus,reason,gpus,usd_per_hour,.*\bdigest\b`, // results.csv
		`time_ms,(bucket,instance|target,name,labels),\w+`, // instances.csv and server_metrics.csv
	}, "|") + `)`)

	gpuCatalogueStart = lazyregexp.New(`(?i)^(\s|"?#.*)*[\w",;\t ]*\bbf16_tflops\b`)
	// looseModelConfig matches a config.json that is not strict JSON, such as one with the Infinity of Mamba models.
	looseModelConfig = lazyregexp.New(`^(\s|(//|#).*)*\{\s*\n(?s:.*)"num_hidden_layers"\s*:`)
	serverLaunch     = lazyregexp.New(`(vllm|sglang) serve|vllm\.entrypoints|sglang\.launch_server|trtllm-serve`)
	benchmarkMarker  = lazyregexp.New(`Serving Benchmark Result|"(median_ttft_ms|aiperf_version|load_summary)"\s*:`)
	requestLogHeader = lazyregexp.New(`(?i)^[^#\n]*(input|prompt|context)_?(tokens|length).*,`)

	yamlStart       = lazyregexp.New(`^(\s|#.*|---)*["']?[\w.-]+["']? *:`)
	topLevelYAMLKey = lazyregexp.New(`(?m)^["']?([\w.-]+)["']? *:`)
	sectionKey      = lazyregexp.New(`(?m)^(trace|engine|latency|cluster|sla) *:\s*($|[{#])`)
)

func matching(pattern *lazyregexp.Regexp) func(file) bool {
	return func(f file) bool { return pattern.Match(f.head) }
}

func (f file) hasExtension(extensions ...string) bool {
	return slices.Contains(extensions, strings.ToLower(filepath.Ext(f.name)))
}

// isNamedLikeTrace rules out the kinds whose signs the prompts or the fields of a trace may have.
func (f file) isNamedLikeTrace() bool {
	return f.hasExtension(".csv", ".tsv", ".jsonl", ".ndjson", ".parquet")
}

// field returns a field of the JSON object with which the file begins. The object may be cut off.
func (f file) field(path string) gjson.Result {
	if !bytes.HasPrefix(bytes.TrimSpace(f.head), []byte("{")) {
		return gjson.Result{}
	}
	return laxjson.Get(f.head, path)
}

// isObjectWith reports whether the file is one JSON object with any of some fields.
func (f file) isObjectWith(fields ...string) bool {
	hasField := func(name string) bool { return f.field(name).Exists() }
	return !f.isNamedLikeTrace() && slices.ContainsFunc(fields, hasField) && json.Valid(f.head)
}

// yamlKeys lists the keys that begin a line.
func (f file) yamlKeys() (names []string) {
	if f.isNamedLikeTrace() {
		return nil
	}
	for _, match := range topLevelYAMLKey.FindAllSubmatch(f.head, -1) {
		names = append(names, string(match[1]))
	}
	return names
}

func (f file) isYAML() bool {
	return f.hasExtension(".yaml", ".yml") || (yamlStart.Match(f.head) && !f.isNamedLikeTrace())
}

// knownKeyFraction returns the fraction of a YAML file's top-level keys that are known, or 0 for any other file.
func (f file) knownKeyFraction(knownKeys []keys.Key) float64 {
	if !f.isYAML() {
		return 0
	}

	names, numKnown := f.yamlKeys(), 0
	for _, name := range names {
		if isTopLevelKey(name, knownKeys) {
			numKnown++
		}
	}
	return float64(numKnown) / float64(max(1, len(names)))
}

func isTopLevelKey(name string, knownKeys []keys.Key) bool {
	return slices.ContainsFunc(knownKeys, func(key keys.Key) bool { return key.Path == name })
}

func hasSchema(schemas ...string) func(file) bool {
	return func(f file) bool { return slices.Contains(schemas, f.field("schema").Str) }
}

func hasTopLevelKey(key string) func(file) bool {
	return func(f file) bool { return f.isObjectWith(key) || slices.Contains(f.yamlKeys(), key) }
}

func isFitIndex(f file) bool { return f.isObjectWith("output_tokens_counted") }

func isModelConfig(f file) bool {
	isLoose := !json.Valid(f.head) && looseModelConfig.Match(f.head) && !isTokenizer(f)
	return f.isObjectWith("model_type", "architectures", "num_hidden_layers") || isLoose
}

// isTokenizer recognizes tokenizer.json, which is often longer than the head, and tokenizer_config.json.
func isTokenizer(f file) bool {
	return f.field("added_tokens").IsArray() || f.isObjectWith("tokenizer_class", "chat_template")
}

func isShellScriptOfServer(f file) bool {
	isScript := f.hasExtension(".sh") || bytes.HasPrefix(f.head, []byte("#!"))
	return isScript && serverLaunch.Match(f.head)
}

func hasLaunchLine(f file) bool {
	if f.isNamedLikeTrace() || f.hasExtension(".json") {
		return false
	}

	readNoFile := func(string) ([]byte, error) { return []byte("{}"), nil }
	_, err := fleetcmd.ParseFleet(string(f.head), readNoFile)
	return err == nil
}

// isSearchSpace reports whether each entry of a file gives several values to keys of the configuration.
func isSearchSpace(f file) bool {
	if !f.isYAML() || sectionKey.Match(f.head) {
		return false
	}
	document, err := keys.Parse(f.name, f.head)
	if err != nil {
		return false
	}

	axes, err := document.Axes()
	return err == nil && !slices.ContainsFunc(axes, func(axis keys.Axis) bool { return !variesConfiguration(axis) })
}

func variesConfiguration(axis keys.Axis) bool {
	knownKeys := keys.Walk(config.Defaults())
	for _, value := range axis.Values {
		for _, assignment := range value.Set {
			section, _, _ := strings.Cut(assignment.Key, ".")
			isFlag := tunable.FlagNamed(assignment.Key).Name != ""
			if !isFlag && !isTopLevelKey(section, knownKeys) {
				return false
			}
		}
	}
	return len(axis.Values) > 1 && !isTopLevelKey(axis.Name, knownKeys)
}

// isConfiguration allows some misspelt keys beside a section. The values of a Helm chart may have a section of the same
// name, but have mostly other keys.
func isConfiguration(f file) bool {
	knownFraction := f.knownKeyFraction(keys.Walk(config.Defaults()))
	hasOwnKeys := knownFraction == 1 || (knownFraction >= 0.5 && sectionKey.Match(f.head))
	return hasOwnKeys && !isAISimulateConfig(f)
}

// isAISimulateConfig recognizes the file of aisimulate predict or recommend, whose section engine has workers.
func isAISimulateConfig(f file) bool {
	if !hasTopLevelKey("engine")(f) {
		return false
	}
	document, err := keys.Parse(f.name, f.head)
	if err != nil {
		return false
	}

	engine := document.Section("engine")
	return engine != nil && engine.Section("workers") != nil
}

func isSyntheticTrace(f file) bool { return f.knownKeyFraction(keys.Walk(synth.Defaults())) == 1 }

// vllmConfigKeys are flags of vllm serve that its --config files often have, and that no other kind of input has at its
// top level.
var vllmConfigKeys = []string{
	"tensor-parallel-size", "max-model-len", "gpu-memory-utilization", "max-num-seqs", "max-num-batched-tokens",
	"served-model-name", "enable-prefix-caching", "kv-cache-dtype", "uvicorn-log-level",
}

// isVLLMConfig recognizes the file of vllm serve --config. A file without the model needs the flags' own spelling,
// because with underscores its keys may be those of Reprise's section engine. SGLang's files have model-path.
func isVLLMConfig(f file) bool {
	names := f.yamlKeys()
	if !f.isYAML() || sectionKey.Match(f.head) || slices.Contains(names, "model-path") {
		return false
	}

	return slices.ContainsFunc(names, func(name string) bool {
		if slices.Contains(names, "model") {
			name = strings.ReplaceAll(name, "_", "-")
		}
		return slices.Contains(vllmConfigKeys, name)
	})
}

func isRequestLog(f file) bool { return f.isNamedLikeTrace() && requestLogHeader.Match(f.head) }
