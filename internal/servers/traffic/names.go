package traffic

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

// role is what a metric says.
type role int

const (
	unknown role = iota
	finished
	promptSum
	outputSum
	promptBucket
	outputBucket
	hits
	external // hits among the tokens that the GPU's cache has missed
	queried
	begun      // requests that have had their first token
	allPrompts // the tokens of those
	allOutputs
	preempted
	running
	waiting
	held // requests in a gateway's queue
	numRoles
)

func (r role) isGauge() bool { return r >= running }

// needed lists the counters without which there are no requests.
var needed = []role{finished, promptSum, outputSum}

// counts has a number for each role.
type counts [numRoles]float64

// roles has the metrics of vLLM's v1/metrics/loggers.py and of SGLang's metrics collectors. Both count lengths when
// a request ends, and prompts with their hits. SGLang also counts a request that is cancelled while it runs.
var roles = map[string]role{
	"vllm:request_prompt_tokens_count":       finished,
	"vllm:request_prompt_tokens_sum":         promptSum,
	"vllm:request_generation_tokens_sum":     outputSum,
	"vllm:request_prompt_tokens_bucket":      promptBucket,
	"vllm:request_generation_tokens_bucket":  outputBucket,
	"vllm:prefix_cache_hits_total":           hits,
	"vllm:prefix_cache_queries_total":        queried,
	"vllm:external_prefix_cache_hits_total":  external,
	"vllm:gpu_prefix_cache_hits_total":       hits, // the earlier names; a version with both keeps its ratio
	"vllm:gpu_prefix_cache_queries_total":    queried,
	"vllm:time_to_first_token_seconds_count": begun,
	"vllm:prompt_tokens_total":               allPrompts,
	"vllm:generation_tokens_total":           allOutputs,
	"vllm:num_preemptions_total":             preempted,
	"vllm:num_requests_running":              running,
	"vllm:num_requests_waiting":              waiting,

	"sglang:num_requests_total":                 finished,
	"sglang:prompt_tokens_total":                promptSum,
	"sglang:generation_tokens_total":            outputSum,
	"sglang:prompt_tokens_histogram_bucket":     promptBucket,
	"sglang:generation_tokens_histogram_bucket": outputBucket,
	"sglang:cached_tokens_total":                hits,
	"sglang:num_running_reqs":                   running,
	"sglang:num_queue_reqs":                     waiting,
	"sglang:num_grammar_queue_reqs":             waiting,
	"sglang:num_prefill_bootstrap_queue_reqs":   waiting,
	"sglang:num_decode_prealloc_queue_reqs":     waiting,
	"sglang:num_decode_transfer_queue_reqs":     waiting,

	pickerQueue: held,
}

const pickerQueue = "llm_d_epp_flow_control_queue_size"

// nameParts splits a name after the engine's. KServe and Ray put their own before it, and collectors replace the colon.
var nameParts = regexp.MustCompile(`^(.*(vllm|sglang)[:_])(\w+)$`)

// splitName returns a metric's key in [roles] if it has one, and the start that all names of its server share.
func splitName(name string) (key, start string) {
	if strings.HasSuffix(name, "_flow_control_queue_size") {
		return pickerQueue, ""
	}
	parts := nameParts.FindStringSubmatch(name)
	if parts == nil {
		return "", ""
	}
	key = parts[2] + ":" + parts[3]
	if roles[key] == unknown {
		key += "_total" // which OpenTelemetry's collector may drop
	}
	return key, parts[1]
}

// nameOf returns the name that the engine has given to a series.
func nameOf(labels model.Metric) string {
	key, _ := splitName(string(labels[model.MetricNameLabel]))
	return key
}

func roleOf(labels model.Metric) role { return roles[nameOf(labels)] }

func isSGLang(labels model.Metric) bool { return strings.HasPrefix(nameOf(labels), "sglang") }

// namesOf returns the names of the metrics with some roles, or of all.
func namesOf(wanted ...role) (names []string) {
	for name, r := range roles {
		if wanted == nil || slices.Contains(wanted, r) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// The labels that tell things apart.
var (
	serviceLabels = []model.LabelName{"model_name", "job"}
	rankLabels    = []model.LabelName{"engine", "dp_rank"}
	// engineLabels are those that the engines give to the metrics in [roles]. All others name a server.
	engineLabels = []model.LabelName{
		model.MetricNameLabel, model.BucketLabel, "model_name", "engine",
		"engine_type", "dp_rank", "tp_rank", "pp_rank", "moe_ep_rank", "priority", "is_streaming", "cache_source",
	}
)

// addressOf returns where a series was scraped. A Prometheus that scrapes a collector renames that collector's labels.
func addressOf(labels model.Metric) string {
	instance := cmp.Or(labels["exported_instance"], labels["instance"])
	pod := cmp.Or(labels["exported_pod"], labels["pod"], labels["pod_name"], labels["kubernetes_pod_name"])
	return keyOf(labels, []model.LabelName{"cluster", "namespace"}) + string(instance+"\n"+pod+"\n")
}

func keyOf(labels model.Metric, names []model.LabelName) (key string) {
	for _, name := range names {
		key += string(labels[name]) + "\n"
	}
	return key
}
