package measurement

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// benchmarkResult is one run of a benchmark tool, as its file summarises it.
type benchmarkResult struct {
	// text is a file that holds this run alone. It is "" for a printed result.
	text  string
	fault error // the text is damaged
	// textless is set if the requests that it calls successful received no text, or hardly any.
	textless bool
	// counted is set if the benchmark sent a fixed number of requests, however long they took.
	counted bool
	server  serverinfo.Report
	offset  int  // of the figures of a printed block in its file
	pace    Pace // zero if the file does not say
	// sampled is set if the file lists only some of the requests.
	sampled bool
	reuse   reuse
	drafts  Drafts
	// randomTokens is as in [Load].
	randomTokens bool
	// unmodelled names its settings that give a server work which no simulated request has.
	unmodelled []string
	// readSettings completes the result at a path, if its tool keeps the settings in another file.
	readSettings func(r *benchmarkResult, path string) error

	completed, failed int
	unfinished        int // still running when the benchmark's time was up
	input, output     lengths
	images            Images
	medians           Times
	latencies         metrics.Latencies // as the file states them
	outputRate        float64           // tokens per second, or 0
	requests          []request         // in the order in which they were sent; nil without details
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
func readResults(text []byte) (all []benchmarkResult) {
	if all := readJSON(textfile.JSON(text)); all != nil {
		return all
	}
	return readPrinted(text)
}

func readJSON(text []byte) (all []benchmarkResult) {
	if !bytes.HasPrefix(bytes.TrimLeft(text, "[ \t\r\n"), []byte("{")) {
		return nil
	}
	gjson.ForEachLine(string(text), func(line gjson.Result) bool {
		before := len(all)
		for _, v := range line.Array() { // a single object counts as a list of one
			switch {
			case v.Get("benchmarks").IsArray():
				for _, b := range v.Get("benchmarks").Array() {
					all = append(all, ofGuideLLM(b, v))
					all[len(all)-1].text = `{"benchmarks":[` + b.Raw + `]}`
				}
			case v.Get("request_latency.avg").Exists() || v.Get("aiperf_version").Exists():
				all = append(all, ofAIPerf(v))
			case v.Get("records.request_count.avg").Exists():
				all = append(all, ofAIPerf(v))
			case v.Get("load_summary").IsObject() && v.Get("successes").IsObject():
				all = append(all, ofInferencePerf(v))
			case isEvalScope(v):
				all = append(all, ofEvalScope(v))
			case v.Get("total_input_tokens").Exists() && v.Get("completed").Exists() || v.Get("input_lens").IsArray():
				all = append(all, ofServingBenchmark(v))
				all[len(all)-1].text = v.Raw
			}
		}
		closed := strings.HasSuffix(strings.TrimRight(line.Raw, "] \t\r\n"), "}")
		if len(all) > before && !closed {
			all[len(all)-1].fault = usererr.New("the file ends in the middle of a result").
				Remedy("Give the whole JSON file, as the benchmark saved it.")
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

// isZero reports whether a field states the number 0, which may be in quotes.
func isZero(field gjson.Result) bool {
	n, err := strconv.ParseFloat(cmp.Or(field.Str, field.Raw), 64)
	return err == nil && n == 0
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

// stated returns the statistics of a latency that a file has. of returns one by its name in summary.json, or NaN.
func stated(of func(statistic string) float64) metrics.Distribution {
	return metrics.Distribution{Mean: of("mean"), Min: of("min"), Max: of("max"), Std: of("std"),
		Median: of("median"), P75: of("p75"), P90: of("p90"), P95: of("p95"), P99: of("p99")}
}

// setLatencies stores the statistics of a result. of returns one of them for one of the file's four names.
func (r *benchmarkResult) setLatencies(ttft, tpot, itl, e2e string, of func(name, statistic string) float64) {
	named := func(name string) metrics.Distribution {
		return stated(func(statistic string) float64 { return of(name, statistic) })
	}
	none := stated(func(string) float64 { return math.NaN() })
	r.latencies = metrics.Latencies{TTFT: named(ttft), TPOT: named(tpot), ITL: named(itl), E2E: named(e2e), TTST: none, Rate: none}
	r.medians = Times{r.latencies.TTFT.Median, r.latencies.TPOT.Median, r.latencies.E2E.Median}
}

// ofServingBenchmark reads a result of vllm bench serve (vllm/benchmarks/serve.py), or of SGLang's
// bench_serving (sglang/benchmark/server_traffic.py), which has the same origin. Both write a line for
// each run, and the lists of requests only if asked to.
func ofServingBenchmark(v gjson.Result) benchmarkResult {
	r := benchmarkResult{completed: count(v, "completed"), failed: count(v, "failed"), counted: true}
	r.outputRate = cmp.Or(number(v, "output_throughput"), number(v, "total_output_tokens")/cmp.Or(number(v, "duration"), math.Inf(1)))
	if !v.Get("failed").Exists() {
		r.failed = max(0, sentBy(v)-r.completed)
	}
	r.textless = r.completed > 0 && receivedNoText(v)
	r.server = serverinfo.ReadReport(v.Get("server_info"), v.Get("model_id"))
	if strings.HasPrefix(v.Get("backend").Str, "sglang") {
		r.server.Engine = "sglang"
	}
	r.reuse = reuseOfServingBenchmark(v)
	r.drafts = draftsOfServingBenchmark(v)
	r.pace = Pace{Rate: number(v, "request_rate"), Concurrency: count(v, "max_concurrency"), Smoothness: number(v, "burstiness")}
	if v.Get("ramp_up_strategy").Str != "" || v.Get("request_rate").Str == "trace" {
		r.pace = Pace{}
	}
	r.input.mean = number(v, "total_input_tokens") / float64(r.completed)
	r.output.mean = number(v, "total_output_tokens") / float64(r.completed)
	r.images = imagesOfServingBenchmark(v, r.completed)
	r.unmodelled = optionsOn(v, "lora_name", "lora_modules", "fake_prefill", "gsp_fast_prepare")
	if name := dataSetOf(v) + " " + v.Get("dataset_path").Str + v.Get("hf_name").Str; otherMediaSets.MatchString(name) {
		r.unmodelled = append(r.unmodelled, "video or audio")
	}
	r.readRangeRatio(v)
	r.setLatencies("ttft", "tpot", "itl", "e2el", func(name, statistic string) float64 {
		key := statistic + "_" + name + "_ms"
		return duration(v, key, strings.Replace(key, "e2el", "e2e_latency", 1))
	})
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
	r.randomTokens = r.hasRandomTokens(dataSetOf(v))
	return r
}

// dataSetOf names the data set of a serving benchmark. vllm bench sweep keeps the user's spelling of an argument.
func dataSetOf(v gjson.Result) string {
	return cmp.Or(v.Get("dataset_name").Str, v.Get("dataset-name").Str)
}

// readRangeRatio sets the deviations of random lengths. SGLang and early versions of vLLM draw evenly from that share
// of a length up to the whole (compute_random_lens), and vLLM now within that share around it. The mean tells which.
func (r *benchmarkResult) readRangeRatio(v gjson.Result) {
	if name := dataSetOf(v); !v.Get("random?range?ratio").Exists() || !strings.HasPrefix(name, "random") {
		return
	}
	ratio := number(v, "random?range?ratio")
	length := number(v, "random?input?len")
	own := max(0, r.input.mean-float64(r.reuse.prefixTokens))
	reach := (1 - ratio) / (1 + ratio)
	if around := length > 0 && ratio < 1 && own > length*(3+ratio)/4; around && r.server.Engine != "sglang" {
		reach = ratio
	}
	r.input.deviation = reach / math.Sqrt(3) * own
	r.output.deviation = reach / math.Sqrt(3) * r.output.mean
}

// sentBy returns the number of requests that a serving benchmark sent, or 0 if it does not say. SGLang's shared
// prefixes ignore num_prompts, and for its data sets from files that is only a limit (sglang/benchmark/datasets).
func sentBy(v gjson.Result) int {
	switch v.Get("dataset_name").Str {
	case "generated-shared-prefix":
		return int(min(number(v, "gsp_num_groups")*number(v, "gsp_prompts_per_group"), math.MaxInt32))
	case "mooncake", "agentic-trace", "custom", "openai", "longbench_v2", "mmmu", "speed-bench":
		return 0
	}
	return count(v, "num_prompts")
}

// receivedNoText reports whether the answers of a serving benchmark were empty. SGLang's then counts the tokens that
// it asked for, with a TTFT of 0, and only the retokenized count shows what arrived. Special tokens and hidden
// reasoning lower that count too, so it must be far lower, unless most requests also lack a first token.
func receivedNoText(v gjson.Result) bool {
	const leastShare, leastWithoutTTFT = 0.1, 0.75
	stated, received := v.Get("total_output_tokens"), v.Get("total_output_tokens_retokenized")
	noFirstToken := isZero(v.Get("median_ttft_ms")) || isZero(v.Get("mean_ttft_ms"))
	switch {
	case isZero(stated):
		return true
	case noFirstToken && number(v, "median_tpot_ms", "mean_tpot_ms") > 0:
		return received.Float() < leastWithoutTTFT*stated.Float()
	}
	return received.Exists() && received.Float() < leastShare*stated.Float()
}

// hasRandomTokens reports whether a serving benchmark sent random token ids. vLLM's data set "random" does, and is
// its default. SGLang's of that name repeats real text, and its "random-ids" does not. vLLM's results seldom name
// the data set, but its random prompts are less than twice their mean length, which conversations are not.
func (r *benchmarkResult) hasRandomTokens(dataSet string) bool {
	if r.server.Engine == "sglang" || dataSet != "" {
		return dataSet == "random-ids" || dataSet == "random" && r.server.Engine != "sglang"
	}
	return !slices.ContainsFunc(r.requests, func(one request) bool { return r.input.mean > 0 && float64(one.input) > 2*r.input.mean })
}

// readRequests reads the lists of --save-detailed and --output-details, whose times are in seconds.
func (r *benchmarkResult) readRequests(v gjson.Result) {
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
	ttfts := list("ttfts")
	gaps := list("itls")
	latencies := list("latencies")
	faults := list("errors")
	cached := list("cached_tokens")
	texts := list("generated_texts")
	r.failed = 0
	empty := 0 // requests without an error, a first token or any text
	for i := range inputs {
		one := request{
			input: int32(count(inputs[i], "@this")), output: int32(count(outputs[i], "@this")),
			ttftMs: 1000 * ttfts[i].Num, e2eMs: 1000 * latencies[i].Num,
		}
		one.cached = int32(count(cached[i], "@this"))
		if faults[i].Str != "" || one.input == 0 || one.output == 0 {
			r.failed++
			continue
		}
		if isZero(ttfts[i]) && texts[i].Raw == `""` {
			empty++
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
	r.failed += empty
	r.textless = r.textless || empty > r.completed
	if empty > 0 { // the stated throughput has the tokens that they asked for
		r.outputRate *= float64(r.completed) / float64(r.completed+empty)
	}
}

// ofGuideLLM reads a benchmark of guidellm 0.8 (GenerativeMetrics, and the classes of its scheduling
// strategies). Its TPOT includes the first token, and its inter-token latency is our TPOT.
func ofGuideLLM(b, report gjson.Result) benchmarkResult {
	m := b.Get("metrics")
	totals := m.Get("request_totals")
	if !totals.Exists() { // older versions
		totals = b.Get("request_totals")
	}
	of := func(name string) lengths {
		return lengths{number(m, name+".successful.mean"), number(m, name+".successful.median"), number(m, name+".successful.std_dev")}
	}
	r := benchmarkResult{
		completed: count(totals, "successful"), failed: count(totals, "errored"), unfinished: count(totals, "incomplete"),
		input: of("prompt_token_count"), output: of("output_token_count"),
		outputRate: number(m, "output_tokens_per_second.successful.mean"),
		reuse:      reuseOfGuideLLM(b, report), drafts: newDrafts(0, of("iter_tokens_per_iteration").mean),
		images: imagesOfGuideLLM(b, report), unmodelled: otherMedia(m, "bytes.input.successful.mean"),
	}
	r.textless = r.completed > 0 && isZero(m.Get("output_token_count.successful.mean"))
	r.setLatencies("time_to_first_token_ms", "inter_token_latency_ms", "", "request_latency", func(name, statistic string) float64 {
		value := duration(m.Get(name+".successful"), statistic, "percentiles."+statistic)
		if name == "request_latency" {
			return 1000 * value
		}
		return value
	})
	limits := b.Get("config.constraints")
	r.counted = limits.Get("max_requests").Exists() && !limits.Get("max_seconds").Exists() && !limits.Get("max_duration").Exists()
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
func ofAIPerf(v gjson.Result) benchmarkResult {
	config := v.Get("input_config")
	if records := v.Get("records"); records.IsObject() { // AIPerf 0.1
		v = records
	}
	of := func(name string) lengths {
		return lengths{number(v, name+".avg"), number(v, name+".p50"), number(v, name+".std")}
	}
	r := benchmarkResult{
		completed: count(v, "request_count.avg"), failed: count(v, "error_request_count.avg"),
		input: of("input_sequence_length"), output: of("output_sequence_length"),
		outputRate: number(v, "output_token_throughput.avg"),
		drafts:     draftsOfAIPerf(v),
	}
	r.readAIPerfPrompts(v, config)
	r.textless = r.completed > 0 && isZero(v.Get("output_sequence_length.avg"))
	r.setLatencies("time_to_first_token", "inter_token_latency", "inter_chunk_latency", "request_latency", func(name, statistic string) float64 {
		statistic = strings.NewReplacer("mean", "avg", "median", "p50").Replace(statistic)
		return duration(v, name+"."+statistic) * cmp.Or(msPer[v.Get(name+".unit").Str], math.NaN())
	})
	r.server = serverinfo.ReadReport(gjson.Result{}, config.Get("[models.items.0.name,endpoint.model_names.0]|0"))
	load := config.Get("loadgen")
	for _, phase := range config.Get("phases").ForEach {
		if !phase.Get("exclude_from_results").Bool() && phase.Get("kind").Str != "warmup" && phase.Get("name").Str != "warmup" {
			load = phase
		}
	}
	r.counted = count(load, "requests", "request_count") > 0 && number(load, "duration", "benchmark_duration") == 0
	r.pace = Pace{Rate: number(load, "rate", "request_rate"), Concurrency: count(load, "concurrency"), Smoothness: number(load, "smoothness", "arrival_smoothness")}
	switch cmp.Or(load.Get("type").Str, load.Get("arrival_pattern").Str, load.Get("request_rate_mode").Str) {
	case "constant":
		r.pace.Smoothness = math.Inf(1)
	case "fixed_schedule", "user_centric":
		r.pace = Pace{}
	}
	return r
}
