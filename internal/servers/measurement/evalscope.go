package measurement

import (
	"cmp"
	"math"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// evalScope is the benchmark_summary.json of evalscope perf, by its keys in lower case. Its versions name the figures
// in different ways (Metrics in evalscope/perf/utils/perf_constants.py).
type evalScope map[string]gjson.Result

func isEvalScope(v gjson.Result) bool {
	return v.Get("Success Requests").Exists() || v.Get("Succeed requests").Exists()
}

// field returns the first of the fields that exists.
func (e evalScope) field(keys ...string) gjson.Result {
	for _, key := range keys {
		if v, exists := e[key]; exists {
			return v
		}
	}
	return gjson.Result{}
}

func (e evalScope) number(keys ...string) float64 { return number(e.field(keys...), "@this") }

// ofEvalScope reads such a summary, which has only means. A rate or a concurrency without a limit is −1.
func ofEvalScope(v gjson.Result) benchmarkResult {
	e := evalScope{}
	for key, value := range v.ForEach {
		e[strings.ToLower(key.Str)] = value
	}
	output := e.field("avg output tokens", "average output tokens per request")
	r := benchmarkResult{completed: count(e.field("success requests", "succeed requests"), "@this"), counted: true, readSettings: readEvalScopeSettings}
	r.failed = max(0, count(e.field("total requests"), "@this")-r.completed)
	r.input.mean = e.number("avg input tokens", "average input tokens per request")
	r.output.mean = number(output, "@this")
	r.textless = r.completed > 0 && isZero(output)
	seconds := cmp.Or(e.number("test duration (s)", "time taken for tests (s)"), math.Inf(1))
	r.outputRate = r.output.mean * float64(r.completed) / seconds
	r.pace = Pace{Rate: e.number("request rate (req/s)"), Concurrency: count(e.field("concurrency", "number of concurrency"), "@this")}
	r.reuse.cached = e.number("kv cache hit rate (%)", "average approx kv cache hit rate (%)") / 100
	r.drafts = newDrafts(0, e.number("avg decoded tok/iter", "decoded tok/iter", "average decoded tokens per iter (tok/iter)"))
	meansMs := map[string]float64{
		"ttft": cmp.Or(e.number("avg ttft (ms)", "ttft (ms)"), 1000*e.number("average time to first token (s)")),
		"tpot": e.number("avg tpot (ms)", "tpot (ms)"), // versions that state it in seconds keep only two digits
		"e2e":  1000 * e.number("avg latency (s)", "average latency (s)"),
	}
	r.setLatencies("ttft", "tpot", "", "e2e", func(name, statistic string) float64 {
		if statistic != "mean" || math.IsInf(meansMs[name], 0) {
			return math.NaN()
		}
		return cmp.Or(meansMs[name], math.NaN())
	})
	return r
}

// readEvalScopeSettings reads the benchmark_args.json beside a summary (Arguments of evalscope 1.14). That has the
// defaults of every data set, such as one image.
func readEvalScopeSettings(r *benchmarkResult, path string) error {
	args, err := settingsBeside(path, "benchmark_args.json")
	prefix := args.Get("prefix_length")
	tokens := number(prefix, "@this")
	statesPrefix := prefix.Exists() && !isZero(prefix)
	if statesPrefix && (tokens == 0 || tokens > longestCall) {
		valid := usererr.Words("a number of tokens from 0 to %s", human.Count(longestCall))
		return usererr.Invalid("prefix_length", usererr.Words("%s", prefix.Raw), valid).At("benchmark_args.json")
	}
	r.counted = number(args, "duration") == 0
	r.reuse.unknown = optionsOn(args, "dataset_args.prefix_file", "query_template")
	if count(args, "n_choices") > 1 {
		r.unmodelled = []string{"n_choices"}
	}
	switch name := args.Get("dataset").Str; {
	case args.Get("multi_turn").Bool():
		r.reuse.dataSet = conversations
	case args.Get("prompt").Str != "": // it replaces the data set
		r.reuse.repeats.entries = 1
	case name == "random", name == "random_vl":
		r.randomTokens = true
		r.reuse.prefixTokens = count(args, "prefix_length")
		r.reuse.prefixes = count(args, "prefix_count")
		r.reuse.inTurn = true
		r.images.onlyText = true
		if name == "random_vl" {
			r.images = sizedImages(cmp.Or(count(args, "image_num"), 1), count(args, "image_width"), count(args, "image_height"))
		}
	case name == "flickr8k", name == "kontext_bench", name == "mmmu_multi_image":
		r.images.inDataSet = true
	case name == "workload_trace", strings.HasPrefix(name, "speed_benchmark"):
		r.reuse.unknown = append(r.reuse.unknown, "the data set "+name)
	case name != "openqa": // the default ignores a prefix, but a plug-in may not
		r.reuse.unknown = append(r.reuse.unknown, optionsOn(args, "prefix_length")...)
	}
	return err
}
