package measured

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/textfile"
)

// result is one run of a benchmark tool, as its file summarises it.
type result struct {
	server Server
	pace   Pace // zero if the file does not say
	// sampled is set if the file lists only some of the requests.
	sampled bool
	reuse   reuse
	drafts  Drafts

	completed, failed int
	unfinished        int // still running when the benchmark's time was up
	input, output     lengths
	medians           Times
	requests          []request // in the order in which they were sent; nil without details
}

// lengths describes the token counts of a result's requests. Unknown figures are 0.
type lengths struct{ mean, median, deviation float64 }

// request is an entry of a detailed result.
type request struct {
	input, output int32
	cached        int32
	ttftMs, e2eMs float64
}

// readResults returns the results in the text of a file, or nil if it is no benchmark's.
func readResults(text []byte) (all []result) {
	text = textfile.JSON(text)
	if !bytes.HasPrefix(bytes.TrimLeft(text, "[ \t\r\n"), []byte("{")) {
		return nil
	}
	gjson.ForEachLine(string(text), func(line gjson.Result) bool {
		before := len(all)
		for _, v := range line.Array() { // of an object, that is the object
			switch {
			case v.Get("benchmarks").IsArray():
				for _, b := range v.Get("benchmarks").Array() {
					all = append(all, ofGuideLLM(b, v))
				}
			case v.Get("request_latency.avg").Exists() || v.Get("aiperf_version").Exists():
				all = append(all, ofAIPerf(v))
			case v.Get("records.request_count.avg").Exists():
				all = append(all, ofAIPerf(v))
			case v.Get("total_input_tokens").Exists() && v.Get("completed").Exists() || v.Get("input_lens").IsArray():
				all = append(all, ofServingBenchmark(v))
			}
		}
		return len(all) > before
	})
	return all
}

// number returns the first of the fields that is a number above 0, which may be infinite or in quotes,
// or else 0.
func number(v gjson.Result, paths ...string) float64 {
	for _, path := range paths {
		field := v.Get(path)
		n, err := strconv.ParseFloat(cmp.Or(field.Str, field.Raw), 64)
		if err == nil && n > 0 {
			return n
		}
	}
	return 0
}

// count is like [number], but returns a whole number.
func count(v gjson.Result, paths ...string) int { return int(min(number(v, paths...), math.MaxInt32)) }

// duration is like [number], but returns NaN for a time that is missing or infinite.
func duration(v gjson.Result, paths ...string) float64 {
	ms := number(v, paths...)
	if ms == 0 || math.IsInf(ms, 0) {
		return math.NaN()
	}
	return ms
}

// ofServingBenchmark reads a result of vllm bench serve (vllm/benchmarks/serve.py), or of SGLang's
// bench_serving (sglang/benchmark/server_traffic.py), which has the same origin. Both write a line for
// each run, and the lists of requests only if asked to.
func ofServingBenchmark(v gjson.Result) result {
	r := result{completed: count(v, "completed"), failed: count(v, "failed")}
	r.failed = max(r.failed, count(v, "num_prompts")-r.completed)
	r.server = serverOf(v)
	r.reuse = reuseOfServingBenchmark(v)
	r.drafts = draftsOfServingBenchmark(v)
	r.pace = Pace{Rate: number(v, "request_rate"), Concurrency: count(v, "max_concurrency"), Smoothness: number(v, "burstiness")}
	if v.Get("ramp_up_strategy").Str != "" || v.Get("request_rate").Str == "trace" {
		r.pace = Pace{}
	}
	r.input.mean = number(v, "total_input_tokens") / float64(r.completed)
	r.output.mean = number(v, "total_output_tokens") / float64(r.completed)
	if ratio := v.Get("random_range_ratio"); ratio.Exists() && strings.HasPrefix(v.Get("dataset_name").Str, "random") {
		// SGLang draws evenly from this share of a length up to the whole (compute_random_lens).
		spread := (1 - ratio.Num) / (1 + ratio.Num) / math.Sqrt(3)
		r.input.deviation = spread * r.input.mean
		r.output.deviation = spread * r.output.mean
	}
	r.medians = Times{duration(v, "median_ttft_ms"), duration(v, "median_tpot_ms"), duration(v, "median_e2el_ms", "median_e2e_latency_ms")}
	if r.output.deviation == 0 && math.IsNaN(r.medians.TPOTMs) && !strings.HasPrefix(v.Get("dataset_name").Str, "random") {
		// The median latency is that of an answer of median length, which the file lacks. Lengths are
		// about as skewed as the times of decoding them.
		medianMs := r.medians.E2EMs - number(v, "median_ttft_ms")
		meanMs := duration(v, "mean_e2el_ms", "mean_e2e_latency_ms") - number(v, "mean_ttft_ms", "median_ttft_ms")
		if medianMs > 0 && meanMs > 0 {
			r.output.median = r.output.mean * medianMs / meanMs
		}
	}
	r.readRequests(v)
	return r
}

// serverOf reads what a serving benchmark says of its server. SGLang's stores the answer to
// /get_server_info, which a router of prefill and decode workers gives for each of them.
func serverOf(v gjson.Result) (s Server) {
	info := v.Get("server_info")
	if s.Disaggregated = info.Get("prefill.0").Exists(); s.Disaggregated {
		info = info.Get("decode.0")
	} else {
		s.TensorParallel = count(info, "tp_size")
		if !info.Get("enable_dp_attention").Bool() {
			s.Replicas = count(info, "dp_size")
		}
	}
	s.Model = cmp.Or(info.Get("model_path").Str, v.Get("model_id").Str)
	if strings.HasPrefix(v.Get("backend").Str, "sglang") || info.Get("tp_size").Exists() {
		s.Engine = "sglang"
	}
	return s
}

// readRequests reads the lists of --save-detailed and --output-details, whose times are in seconds.
func (r *result) readRequests(v gjson.Result) {
	inputs, outputs := v.Get("input_lens").Array(), v.Get("output_lens").Array()
	if len(inputs) == 0 || len(outputs) != len(inputs) {
		return
	}
	list := func(name string) []gjson.Result {
		if all := v.Get(name).Array(); len(all) == len(inputs) {
			return all
		}
		return make([]gjson.Result, len(inputs))
	}
	ttfts, gaps, latencies, errors := list("ttfts"), list("itls"), list("latencies"), list("errors")
	cached := list("cached_tokens")
	r.failed = 0
	for i := range inputs {
		one := request{input: int32(count(inputs[i], "@this")), output: int32(count(outputs[i], "@this")), ttftMs: 1000 * ttfts[i].Num, e2eMs: 1000 * latencies[i].Num}
		one.cached = int32(count(cached[i], "@this"))
		if errors[i].Str != "" || one.input == 0 || one.output == 0 {
			r.failed++
			continue
		}
		if gaps[i].IsArray() {
			one.e2eMs = one.ttftMs
			for _, gap := range gaps[i].ForEach {
				one.e2eMs += float64(1000 * gap.Num)
			}
		}
		r.requests = append(r.requests, one)
	}
	r.completed = len(r.requests)
}

// ofGuideLLM reads a benchmark of guidellm 0.8 (GenerativeMetrics, and the classes of its scheduling
// strategies). Its TPOT includes the first token, and its inter-token latency is our TPOT.
func ofGuideLLM(b, report gjson.Result) result {
	m := b.Get("metrics")
	totals := m.Get("request_totals")
	if !totals.Exists() { // older versions
		totals = b.Get("request_totals")
	}
	of := func(name string) lengths {
		return lengths{number(m, name+".successful.mean"), number(m, name+".successful.median"), number(m, name+".successful.std_dev")}
	}
	median := func(name string) float64 { return duration(m, name+".successful.median") }
	r := result{
		completed: count(totals, "successful"), failed: count(totals, "errored"), unfinished: count(totals, "incomplete"),
		input: of("prompt_token_count"), output: of("output_token_count"),
		medians: Times{median("time_to_first_token_ms"), median("inter_token_latency_ms"), 1000 * median("request_latency")},
		reuse:   reuseOfGuideLLM(b, report), drafts: newDrafts(0, of("iter_tokens_per_iteration").mean),
	}
	r.sampled = count(b, "requests.successful.#") < r.completed
	strategy := b.Get("config.strategy")
	if !strategy.Exists() { // older versions
		strategy = b.Get("args.strategy")
	}
	switch limit := count(strategy, "max_concurrency"); strategy.Get("type_").Str {
	case "synchronous":
		r.pace = Pace{Concurrency: 1}
	case "concurrent":
		r.pace = Pace{Concurrency: count(strategy, "streams")}
	case "throughput":
		r.pace = Pace{Rate: math.Inf(1), Concurrency: limit}
	case "constant":
		r.pace = Pace{Rate: number(strategy, "rate"), Concurrency: limit, Smoothness: math.Inf(1)}
	case "poisson":
		r.pace = Pace{Rate: number(strategy, "rate"), Concurrency: limit}
	}
	return r
}

// msPer holds the units of time in AIPerf's summary.
var msPer = map[string]float64{"": 1, "ms": 1, "s": 1e3, "sec": 1e3, "us": 1e-3, "ns": 1e-6}

// ofAIPerf reads profile_export_aiperf.json (JsonExportData of AIPerf 0.13). Its load is the last phase
// of input_config, or in older versions the section loadgen.
func ofAIPerf(v gjson.Result) result {
	config := v.Get("input_config")
	if records := v.Get("records"); records.IsObject() { // AIPerf 0.1
		v = records
	}
	of := func(name string) lengths {
		return lengths{number(v, name+".avg"), number(v, name+".p50"), number(v, name+".std")}
	}
	median := func(name string) float64 {
		return duration(v, name+".p50") * cmp.Or(msPer[v.Get(name+".unit").Str], math.NaN())
	}
	r := result{
		completed: count(v, "request_count.avg"), failed: count(v, "error_request_count.avg"),
		input: of("input_sequence_length"), output: of("output_sequence_length"),
		medians: Times{median("time_to_first_token"), median("inter_token_latency"), median("request_latency")},
		reuse:   reuseOfAIPerf(v, config), drafts: draftsOfAIPerf(v),
	}
	r.server.Model = cmp.Or(config.Get("models.items.0.name").Str, config.Get("endpoint.model_names.0").Str)
	load := config.Get("loadgen")
	for _, phase := range config.Get("phases").ForEach {
		if !phase.Get("exclude_from_results").Bool() && phase.Get("kind").Str != "warmup" && phase.Get("name").Str != "warmup" {
			load = phase
		}
	}
	r.pace = Pace{Rate: number(load, "rate", "request_rate"), Concurrency: count(load, "concurrency"), Smoothness: number(load, "smoothness", "arrival_smoothness")}
	switch cmp.Or(load.Get("type").Str, load.Get("arrival_pattern").Str, load.Get("request_rate_mode").Str) {
	case "constant":
		r.pace.Smoothness = math.Inf(1)
	case "fixed_schedule", "user_centric":
		r.pace = Pace{}
	}
	return r
}
