package measurement

import (
	"cmp"
	"math"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// evalScopeSummary is the benchmark_summary.json of evalscope perf, by its keys in lower case. Its versions name the
// metrics in different ways (Metrics in evalscope/perf/utils/perf_constants.py).
type evalScopeSummary map[string]gjson.Result

func isEvalScope(v gjson.Result) bool {
	return v.Get("Success Requests").Exists() || v.Get("Succeed requests").Exists()
}

// field returns the first of the fields that exists.
func (e evalScopeSummary) field(keys ...string) gjson.Result {
	for _, key := range keys {
		if v, exists := e[key]; exists {
			return v
		}
	}
	return gjson.Result{}
}

func (e evalScopeSummary) number(keys ...string) float64 {
	return positiveNumber(e.field(keys...), "@this")
}

// parseEvalScope reads a summary of evalscope, which has only means. A rate or a concurrency without a limit is −1.
func parseEvalScope(v gjson.Result) benchmarkResult {
	summary := evalScopeSummary{}
	for key, value := range v.ForEach {
		summary[strings.ToLower(key.Str)] = value
	}

	output := summary.field("avg output tokens", "average output tokens per request")
	r := benchmarkResult{
		numCompleted:  positiveInt(summary.field("success requests", "succeed requests"), "@this"),
		hasFixedCount: true,
		readSettings:  readEvalScopeSettings,
	}
	r.numFailed = max(0, positiveInt(summary.field("total requests"), "@this")-r.numCompleted)
	r.inputLen.mean = summary.number("avg input tokens", "average input tokens per request")
	r.outputLen.mean = positiveNumber(output, "@this")
	r.hasEmptyAnswers = r.numCompleted > 0 && isZero(output)

	seconds := cmp.Or(summary.number("test duration (s)", "time taken for tests (s)"), math.Inf(1))
	r.outputRate = r.outputLen.mean * float64(r.numCompleted) / seconds
	r.pace = Pace{
		Rate:        summary.number("request rate (req/s)"),
		Concurrency: positiveInt(summary.field("concurrency", "number of concurrency"), "@this"),
	}
	r.reuse.cachedFraction = summary.number("kv cache hit rate (%)", "average approx kv cache hit rate (%)") / 100
	r.drafts = newDrafts(0,
		summary.number("avg decoded tok/iter", "decoded tok/iter", "average decoded tokens per iter (tok/iter)"))

	meansMs := map[string]float64{
		"ttft": cmp.Or(summary.number("avg ttft (ms)", "ttft (ms)"),
			1000*summary.number("average time to first token (s)")),
		"tpot": summary.number("avg tpot (ms)", "tpot (ms)"), // versions that state it in seconds keep only two digits
		"e2e":  1000 * summary.number("avg latency (s)", "average latency (s)"),
	}
	r.setLatencies("ttft", "tpot", "", "e2e", func(name, statistic string) float64 {
		if statistic != "mean" || math.IsInf(meansMs[name], 0) {
			return math.NaN()
		}
		return cmp.Or(meansMs[name], math.NaN())
	})
	return r
}

// readEvalScopeSettings reads the benchmark_args.json beside a summary (Arguments of evalscope 1.14). That file also
// has the defaults of the unused data sets, such as one image.
func readEvalScopeSettings(r *benchmarkResult, path string) error {
	args, err := readAdjacentSettings(path, "benchmark_args.json")
	prefix := args.Get("prefix_length")
	tokens := positiveNumber(prefix, "@this")
	statesPrefix := prefix.Exists() && !isZero(prefix)
	if statesPrefix && (tokens == 0 || tokens > MaxCallTokens) {
		valid := usererr.Words("a number of tokens from 0 to %s", human.Count(MaxCallTokens))
		return usererr.Invalid("prefix_length", usererr.Words("%s", prefix.Raw), valid).At("benchmark_args.json")
	}

	r.hasFixedCount = positiveNumber(args, "duration") == 0
	r.reuse.unmodelledSharing = enabledOptions(args, "dataset_args.prefix_file", "query_template")
	if positiveInt(args, "n_choices") > 1 {
		r.unmodelledSettings = []string{"n_choices"}
	}

	switch name := args.Get("dataset").Str; {
	case args.Get("multi_turn").Bool():
		r.reuse.sharingDataSet = multiTurnDataSet
	case args.Get("prompt").Str != "": // a fixed prompt replaces the data set
		r.reuse.repeats.numPrompts = 1
	case name == "random", name == "random_vl":
		r.usesRandomTokens = true
		r.reuse.prefixTokens = positiveInt(args, "prefix_length")
		r.reuse.numPrefixes = positiveInt(args, "prefix_count")
		r.reuse.isRoundRobin = true
		r.images.onlyText = true
		if name == "random_vl" {
			r.images = sizedImages(
				cmp.Or(positiveInt(args, "image_num"), 1),
				positiveInt(args, "image_width"),
				positiveInt(args, "image_height"),
			)
		}
	case name == "flickr8k", name == "kontext_bench", name == "mmmu_multi_image":
		r.images.inDataSet = true
	case name == "workload_trace", strings.HasPrefix(name, "speed_benchmark"):
		r.reuse.unmodelledSharing = append(r.reuse.unmodelledSharing, "the data set "+name)
	case name != "openqa": // the default data set ignores a prefix, but a plug-in may not
		r.reuse.unmodelledSharing = append(r.reuse.unmodelledSharing, enabledOptions(args, "prefix_length")...)
	}
	return err
}
