package measurement

import (
	"cmp"
	"math"
	"path/filepath"
	"regexp"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
)

// inferencePerfReport matches the name of a report of inference-perf: the user's prefix, and the requests it covers.
var inferencePerfReport = regexp.MustCompile(`^(.*?)(stage_(\d+)|summary|per_request|adapter_.*)_lifecycle_metrics\.json`)

// ofInferencePerf reads the summary of a stage or of a run of inference-perf 0.7 (summarize_requests), whose times are
// in seconds. Even its load "constant" has exponential gaps (ConstantLoadTimer).
func ofInferencePerf(v gjson.Result) benchmarkResult {
	s := v.Get("successes")
	of := func(name string) lengths {
		deviation := max(0, number(s, name+".p90")-number(s, name+".p10", name+".p90")) / 0.8 / math.Sqrt(12) // of even lengths
		return lengths{number(s, name+".mean"), number(s, name+".median", name+".p50"), deviation}
	}
	r := benchmarkResult{
		completed: count(s, "count"), failed: count(v, "failures.count"), counted: true,
		input: cmp.Or(of("prompt_tokens"), of("prompt_len")), output: cmp.Or(of("output_tokens"), of("output_len")),
		outputRate: number(s, "throughput.output_tokens_per_sec"), pace: Pace{Rate: number(v, "load_summary.requested_rate")},
		unmodelled: otherMedia(s, "count.mean"), readSettings: readInferencePerfSettings,
	}
	if clients := count(v, "load_summary.concurrency"); clients > 0 { // its rate is then a placeholder
		r.pace = Pace{Concurrency: clients}
	}
	r.textless = r.completed > 0 && isZero(s.Get("output_len.mean"))
	r.reuse.cached = number(s, "prompt_tokens.cached") / cmp.Or(number(s, "prompt_tokens.total"), math.Inf(1))
	// By default, its TPOT and its throughput count the tokens of the text, which may differ from the server's.
	tokenScale := 1.0
	if rate := number(s, "throughput.requests_per_sec"); rate > 0 && r.outputRate > rate && r.output.mean > 1 {
		tokenScale = (r.outputRate/rate - 1) / (r.output.mean - 1)
		r.outputRate = rate * r.output.mean
	}
	r.setLatencies("time_to_first_token", "time_per_output_token", "inter_token_latency", "request_latency", func(name, statistic string) float64 {
		ms := 1000 * duration(s, "latency."+name+"."+statistic)
		if name == "time_per_output_token" {
			return ms * tokenScale
		}
		return ms
	})
	images := number(s, "image.count.mean")
	whole := math.Ceil(min(images, math.MaxInt32)) // their pixels add up to the mean of a request
	pixels := number(s, "image.pixels.mean") * images / max(1, whole)
	shape := cmp.Or(number(s, "image.aspect_ratio.mean"), 1)
	r.images = sizedImages(int(whole), int(math.Round(math.Sqrt(pixels*shape))), int(math.Round(math.Sqrt(pixels/shape))))
	r.images.onlyText = isZero(s.Get("image.count.mean"))
	r.images.uncounted = 2*count(s, "client_fallback_requests.prompt") > r.completed
	return r
}

// readInferencePerfSettings reads the config.yaml beside a report (DataConfig and LoadConfig).
func readInferencePerfSettings(r *benchmarkResult, path string) error {
	var prefix, stage string
	if m := inferencePerfReport.FindStringSubmatch(filepath.Base(path)); m != nil {
		prefix = m[1]
		stage = m[3]
	}
	config, err := settingsBeside(path, prefix+"config.yaml")
	r.server = serverinfo.ReadReport(gjson.Result{}, config.Get("server.model_name"))
	r.unmodelled = append(r.unmodelled, optionsOn(config, "load.lora_traffic_split")...)
	if load := config.Get("load.type").Str; load == "trace_replay" || load == "trace_session_replay" {
		r.pace = Pace{}
	}
	switch kind := config.Get("data.type").Str; kind {
	case "random":
		r.randomTokens = true
	case "shared_prefix":
		data := config.Get("data.shared_prefix")
		r.randomTokens = true
		r.reuse.prefixes = cmp.Or(count(data, "num_unique_system_prompts", "num_groups"), 10)
		each := cmp.Or(count(data, "num_users_per_system_prompt", "num_prompts_per_group"), 10)
		r.reuse.repeats.entries = r.reuse.prefixes * each
		r.reuse.inTurn = each == 1
		r.reuse.prefixTokens = count(data, "system_prompt_len", "system_prompt_len.mean")
		r.reuse.unknown = optionsOn(config, "data.shared_prefix.multimodal")
		if data.Get("enable_multi_turn_chat").Bool() {
			r.reuse.dataSet = conversations
		} else if stage != "" && stage != "0" { // each stage starts at the first prompt again
			r.reuse.dataSet = "the cache of an earlier stage of shared_prefix"
		}
	case "otel_trace_replay", "weka_trace_replay", "conversation_replay", "synthetic_agentic":
		r.reuse.dataSet = conversations
	}
	return err
}
