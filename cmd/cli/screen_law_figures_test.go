package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/metrics"
)

// printedFigure is a number in a sentence.
type printedFigure struct {
	text          string
	value         float64 // in ms if it is a time, and as a fraction if it is a percentage
	lastDigit     float64 // what its last digit counts, in the same unit
	before, after string  // the rest of the sentence
	mark          string  // "#ms" for a time, "#%" for a percentage, and else "#"
}

var printedNumber = regexp.MustCompile(`(?:^|[\s($])([+−]?\d+(?:,\d{3})*(?:\.(\d+))?)(?: (ms|s|min|h|%))?(?:[\s,;:).]|$)`)

var sizeOfUnit = map[string]float64{"": 1, "%": 0.01, "ms": 1, "s": 1000, "min": 60_000, "h": 3_600_000}

func printedFigures(sentence string) (figures []printedFigure) {
	for from := 0; ; {
		at := printedNumber.FindStringSubmatchIndex(sentence[from:])
		if at == nil {
			return figures
		}

		match := printedNumber.FindStringSubmatch(sentence[from:])
		digits := strings.NewReplacer(",", "", "−", "-").Replace(match[1])
		number, _ := strconv.ParseFloat(digits, 64) // the pattern admits only numbers
		unit := match[3]
		start, end := from+at[2], from+max(at[3], at[7])

		figure := printedFigure{
			text:      sentence[start:end],
			value:     number * sizeOfUnit[unit],
			lastDigit: math.Pow10(-len(match[2])) * sizeOfUnit[unit],
			before:    sentence[:start],
			after:     sentence[end:],
			mark:      "#ms",
		}
		if unit == "" || unit == "%" {
			figure.mark = "#" + unit
		}
		figures = append(figures, figure)
		from = end
	}
}

// shows reports whether the figure is a value, rounded to its last digit. An attainment is rounded down.
func (f printedFigure) shows(value float64, isAttainment bool) bool {
	const slack = 1e-6
	excess := (value - f.value) / f.lastDigit
	if isAttainment {
		return excess > -slack && excess < 1
	}
	return math.Abs(excess) < 0.5+slack
}

// figureMeaning says which fields of a command's JSON can confirm a figure with certain words around it.
type figureMeaning struct {
	verbs string
	// words is a pattern for the sentence, in which the figure is replaced by its mark.
	words string
	// paths lead to the fields, and may use the groups of words. In a sweep, "row." is a run that the words name.
	paths []string
	// derive computes values that no single field holds.
	derive func(document gjson.Result, groups []string) []float64
	// isContext marks a figure that answers nothing, such as a count of requests. Without fields, it is the user's own.
	isContext bool
}

const (
	// lastLatency matches the last name of a latency before a figure. Its groups are the statistic and the latency.
	lastLatency = `.*\b((?i:mean|median)|p\d+) (TTFT|TPOT|ITL|E2E)\b[^#]*`
	// lastCompared matches the last name of a compared figure.
	lastCompared = `.*\b((?i:mean|p\d+) (?:TTFT|TPOT|ITL|E2E|task time)|(?:SLO )?attainment|(?i:(?:output|request) throughput))\b[^#]*`
)

// figureMeanings are tried in order, and the first whose words match decides.
var figureMeanings = []figureMeaning{
	{words: `(?:limit:? |≤ |at most |is within |is over |just over )#|#% (?:required|interval)`, isContext: true},

	{verbs: "simulate replay", words: `#% of [\d,]+ requests?`, paths: []string{"attainment"}},
	{verbs: "simulate replay", words: `did not serve #`, paths: []string{"measured.lost"}},
	{verbs: "simulate replay", words: `cut off #`, paths: []string{"measured.cut_off"}},
	{verbs: "simulate replay", words: `of # requests?`, paths: []string{"measured.calls"}, isContext: true},
	{verbs: "simulate replay", words: `ends after #ms`, paths: []string{"duration_ms"}},
	{verbs: "simulate replay", words: `queue for #ms on average`, paths: []string{"standing_queue.mean_wait_ms"}},
	{verbs: "simulate replay", words: `queue for up to #ms`, paths: []string{"per_bucket.#.worst_period.longest_wait_ms"}},
	{verbs: "simulate replay", words: `concurrency limit of #`, paths: []string{"load.concurrency"}, isContext: true},
	{verbs: "simulate replay", words: `wait there for #ms`, paths: []string{"load.mean_slot_wait_ms"}},
	{verbs: "simulate replay", words: `the load is # requests?/s`, derive: arrivalRates, isContext: true},
	{verbs: "simulate replay", words: `completes only # requests?/s`, paths: throughputPaths("request_throughput_rps")},
	{verbs: "simulate replay", words: `# requests?/s`, derive: ratesOfLoad},
	{verbs: "simulate replay", words: `throughput.* is # tok/s`, paths: throughputPaths("output_throughput_tok_s")},
	{verbs: "simulate replay", words: `#% in the log`, paths: []string{"logged.attainment.measured"}},
	{verbs: "simulate replay", words: `(TTFT|E2E) [^(]*\((p99) #ms`, paths: []string{"${2}_${1}_ms"}},
	{verbs: "simulate replay", words: lastLatency + `#ms`, paths: latencyPaths("")},

	{verbs: "sweep", words: `(?:up to|keeps up with|load is|at least) (?:concurrency )?#|load is .*, (?:and )?# `, paths: []string{"knee.meets"}},
	{verbs: "sweep", words: `(?:and missed at|but not with|but they do at|but at) #`, paths: []string{"knee.fails"}, isContext: true},
	{verbs: "sweep", words: `# (?:output )?tok/s`, paths: []string{"row.output_throughput_tok_s"}},
	{verbs: "sweep", words: `job costs.*\$#`, paths: []string{"row.usd"}},
	{verbs: "sweep", words: `job (?:takes|ends).*#ms`, paths: []string{"row.duration_ms"}},
	{verbs: "sweep", words: `attainment.*#%`, paths: []string{"row.attainment", "row.lowest_attainment"}},
	{verbs: "sweep", words: `#% of the \w+ exceed the limit of (p\d+) (TTFT|TPOT|ITL|E2E)`, derive: fractionsOverLimit},
	{verbs: "sweep", words: `only # of`, paths: []string{"row.completed_requests"}},
	{verbs: "sweep", words: lastLatency + `#ms`, paths: latencyPaths("row.")},
	// The remaining numbers name a run, or are counts that [rankingFaults] checks.
	{verbs: "sweep", words: `# `, isContext: true},
	{verbs: "sweep", words: `concurrency (?:limit of )?#`, isContext: true},

	{verbs: "recommend", words: `^# × `, paths: []string{"best.gpus"}},
	{verbs: "recommend", words: `\$# an hour`, paths: []string{"best.usd_per_hour"}},
	{verbs: "recommend", words: `#% slower than predicted`, paths: []string{"margin"}},
	{verbs: "recommend", words: `a margin of #%`, paths: []string{"margin", "dropped_margin.margin"}},
	{verbs: "recommend", words: `load needs # GPU`, paths: []string{"shortfall.needed_gpus"}},
	{verbs: "recommend", words: `closest fleet \(# × `, paths: []string{"closest.gpus"}, isContext: true},
	{verbs: "recommend", words: `closest fleet, which has # GPU`, paths: []string{"closest.gpus"}, isContext: true},
	{verbs: "recommend", words: `closest fleet, .*only #%`, paths: []string{"closest.attainment"}},
	{verbs: "recommend", words: `closest fleet.*attainment of #%`, paths: []string{"closest.lowest_attainment"}},
	{verbs: "recommend", words: `closest fleet` + lastLatency + `#ms`, paths: append(latencyPaths("closest."), "closest.latency.${2}_ms")},
	{verbs: "recommend", words: `one request at a time.*#`, derive: figuresInText(`findings.#(code=="target_out_of_reach").text`)},

	{verbs: "fleet", words: `fleet of # instance`, isContext: true},
	{verbs: "fleet", words: `in # of`, derive: numMissedWindows},
	{verbs: "fleet", words: `of # windows?`, paths: []string{"windows.#"}, isContext: true},

	{verbs: "compare", words: `Over # seeds`, paths: []string{"pairing.samples"}, isContext: true},
	{verbs: "compare", words: `interval: [^)]*#`, isContext: true},
	{verbs: "compare", words: `and # others`, isContext: true},
	{verbs: "compare", words: lastCompared + `#% (lower|higher)`, derive: comparedChange},
	{verbs: "compare", words: lastCompared + `\(#(?:ms|%)? (?:\S+ )?against`, derive: valueOnSide("new")},
	{verbs: "compare", words: lastCompared + `against #`, derive: valueOnSide("base")},
	{verbs: "compare", words: lastCompared + `#(?:ms|%)? (?:\S+ )?[io]n (?:both|after|the new side)`, derive: valueOnSide("new")},
	{verbs: "compare", words: lastCompared + `#(?:ms|%)? (?:\S+ )?[io]n (?:before|the base side)`, derive: valueOnSide("base")},

	{verbs: "explain", words: `^# of [\d,]+ requests?`, paths: []string{"missed"}},
	{verbs: "explain", words: `of # requests?`, paths: []string{"measured"}, isContext: true},
	{verbs: "explain", words: `[Aa]ttainment is #%`, paths: []string{"attainment"}},
	{verbs: "explain", words: `#% of them because`, paths: []string{"causes.0.share"}},
	{verbs: "explain", words: `because .*#`, derive: figuresInText("causes.0.text"), isContext: true},
	{verbs: "explain", words: `request took #ms on average`, paths: []string{"time_spent.e2e.mean_ms"}},
	{verbs: "explain", words: `#% of it before the first token`, derive: fractionBeforeFirstToken},
	{verbs: "explain", words: `task took #ms`, paths: []string{"time_spent.makespan.mean_ms"}},
	{verbs: "explain", words: `#% in the (model)`, derive: fractionOfTaskTime},
	{verbs: "explain", words: `#% (?:in (tools)|between calls|waiting)`, derive: fractionOfTaskTime},
	{verbs: "explain", words: `#ms was tokenization`, derive: differenceOf("request.submit_ms", "request.arrival_ms")},
	{verbs: "explain", words: `#ms was work for other`, derive: differenceOf("request.prefill_ms", "request.own_prefill_ms")},
	{verbs: "explain", words: `had a.* (TTFT|TPOT) of #ms`, paths: []string{"request.${1}_ms"}},
	{verbs: "explain", words: `#ms was its own prefill`, paths: []string{"request.own_prefill_ms"}},
	{verbs: "explain", words: `#ms was waiting in the queue`, paths: []string{"request.queue_ms"}},
	{verbs: "explain", words: `(TTFT|TPOT) of #ms`, paths: []string{"loads.#.${1}_ms.measured"}},
	{verbs: "explain", words: `.*(TTFT|TPOT) [^#]*# times`, derive: measuredOverPredicted},
	{verbs: "explain", words: lastLatency + `#ms`, paths: latencyPaths("")},

	{verbs: "fit", words: `take # times as long`, paths: []string{"weights.0"}},
	{verbs: "fit", words: `predicts an? (TTFT|TPOT|E2E)[^,]* #ms`, paths: []string{"requests.points.#.predicted.${1}_ms"}},
	{verbs: "fit", words: `(TTFT|TPOT|E2E).*you measured #ms`, paths: []string{"requests.points.#.measured.${1}_ms"}},

	{verbs: "trace", words: `has # (?:request|task|session)`, paths: []string{"tasks"}, isContext: true},
	{verbs: "trace", words: `with # (?:call|request)`, paths: []string{"calls"}, isContext: true},
	{verbs: "trace", words: `over #ms`, derive: differenceOf("last_ms", "first_ms")},
	{verbs: "trace", words: `# per second`, paths: []string{"rate.mean_per_s"}},
	{verbs: "trace", words: `# (input|output)`, paths: []string{"${1}_length.mean"}},
}

// latencyPaths returns the fields for the groups of [lastLatency].
func latencyPaths(prefix string) []string {
	return []string{prefix + "${1}_${2}_ms", prefix + `objectives.#(metric=="${2}")#|#(statistic=="${1}")#.value_ms`}
}

// fractionsOverLimit returns, for each objective of each row of a sweep, the fraction of its samples beyond the limit.
func fractionsOverLimit(sweep gjson.Result, _ []string) (fractions []float64) {
	for _, stored := range sweep.Get("rows.#.objectives|@flatten").Array() {
		var result metrics.ObjectiveResult
		if json.Unmarshal([]byte(stored.Raw), &result) == nil {
			fractions = append(fractions, result.MeanCost())
		}
	}
	return fractions
}

// throughputPaths returns the fields of a rate, over the measurement window and over the whole run.
func throughputPaths(key string) []string { return []string{key, "elapsed_" + key} }

func arrivalRates(summary gjson.Result, _ []string) []float64 {
	if rate := summary.Get("load.rate"); rate.Type == gjson.Number {
		return []float64{rate.Num}
	}
	return []float64{summary.Get("load.tasks").Num / summary.Get("load.span_s").Num}
}

// ratesOfLoad returns the rate of the arrivals if the load sets it, because the throughput may include the ramp-down. A
// rate of tasks sets none for requests, and the mean rate of a log is not that of a window.
func ratesOfLoad(summary gjson.Result, _ []string) (rates []float64) {
	load := summary.Get("load")
	isSet := func(key string) bool { return load.Get(key).Type != gjson.Null }
	countsRequests := load.Get("single_calls").Bool() || isSet("assumed")
	isWholeLog := !isSet("users") && !isSet("concurrency") && !summary.Get("measured.windowed").Bool()
	if countsRequests && (isSet("rate") || isWholeLog) {
		return arrivalRates(summary, nil)
	}

	for _, path := range throughputPaths("request_throughput_rps") {
		rates = append(rates, numbersIn(summary.Get(path))...)
	}
	return rates
}

// figuresInText is for a figure that the JSON has only in a sentence, such as the latency of an idle server.
func figuresInText(path string) func(gjson.Result, []string) []float64 {
	return func(document gjson.Result, _ []string) (values []float64) {
		for _, figure := range printedFigures(document.Get(path).Str) {
			values = append(values, figure.value)
		}
		return values
	}
}

func numMissedWindows(sizes gjson.Result, _ []string) []float64 {
	return numbersIn(sizes.Get("windows.#(missed==true)#|#"))
}

// comparedFigure returns the figure of a comparison that has a name on the screen.
func comparedFigure(comparison gjson.Result, name string) gjson.Result {
	key := strings.NewReplacer("slo ", "", "task time", "makespan", " ", "_").Replace(strings.ToLower(name))
	return comparison.Get(`figures.#(key=="` + key + `")`)
}

func comparedChange(comparison gjson.Result, groups []string) []float64 {
	change := comparedFigure(comparison, groups[1]).Get("ratio").Num - 1
	if groups[2] == "lower" {
		change = -change
	}
	return []float64{change}
}

func valueOnSide(side string) func(gjson.Result, []string) []float64 {
	return func(comparison gjson.Result, groups []string) []float64 {
		return numbersIn(comparedFigure(comparison, groups[1]).Get(side))
	}
}

func fractionBeforeFirstToken(explanation gjson.Result, _ []string) []float64 {
	return []float64{explanation.Get("time_spent.ttft.mean_ms").Num / explanation.Get("time_spent.e2e.mean_ms").Num}
}

func measuredOverPredicted(explanation gjson.Result, groups []string) []float64 {
	latency := explanation.Get("loads.0." + strings.ToLower(groups[1]) + "_ms")
	return []float64{latency.Get("measured").Num / latency.Get("expected").Num}
}

func fractionOfTaskTime(explanation gjson.Result, groups []string) []float64 {
	taskTime := explanation.Get("time_spent.makespan")
	return []float64{taskTime.Get("parts."+cmp.Or(groups[1], "pauses")).Num / taskTime.Get("mean_ms").Num}
}

func differenceOf(path, subtractedPath string) func(gjson.Result, []string) []float64 {
	return func(document gjson.Result, _ []string) []float64 {
		return []float64{document.Get(path).Num - document.Get(subtractedPath).Num}
	}
}

// numbersIn flattens a number, or nested lists of numbers.
func numbersIn(field gjson.Result) (numbers []float64) {
	if field.Type == gjson.Number {
		return []float64{field.Num}
	}
	if field.IsArray() {
		for _, item := range field.Array() {
			numbers = append(numbers, numbersIn(item)...)
		}
	}
	return numbers
}

// firstSentenceFaults confirms each figure and the verdict of a screen's first sentence. One figure must be an answer.
func firstSentenceFaults(screen *drawnScreen) (faults []string) {
	sentence := screen.firstSentence()
	opensWithVoid := slices.ContainsFunc(screen.voids(), func(void string) bool {
		firstSentence, _, _ := strings.Cut(strings.TrimSuffix(void, "."), ". ")
		return strings.Contains(sentence, firstSentence)
	})
	if opensWithVoid {
		return nil
	}

	hasAnswer := false
	for _, figure := range printedFigures(sentence) {
		meaning, fault := confirmFigure(screen, figure)
		if fault != "" {
			faults = append(faults, fmt.Sprintf("%s, in: %s", fault, sentence))
		}
		hasAnswer = hasAnswer || !meaning.isContext
	}

	// reprise fleet may open with a verdict on all windows, which has no figure.
	if !hasAnswer && screen.owesAnswer() && screen.verb != "fleet" {
		faults = append(faults, "no measured figure, in: "+sentence)
	}
	return append(faults, verdictFaults(screen)...)
}

// confirmFigure finds the meaning of a figure, and says how the JSON contradicts it, or "".
func confirmFigure(screen *drawnScreen, figure printedFigure) (meaning figureMeaning, fault string) {
	marked := figure.before + figure.mark + figure.after
	for _, meaning := range figureMeanings {
		pattern := regexp.MustCompile(meaning.words)
		groups := pattern.FindStringSubmatch(marked)
		if groups == nil || (meaning.verbs != "" && !slices.Contains(strings.Fields(meaning.verbs), screen.verb)) {
			continue
		}
		if meaning.paths == nil && meaning.derive == nil {
			return meaning, ""
		}

		var values []float64
		if meaning.derive != nil {
			values = meaning.derive(screen.document, groups)
		}
		for _, path := range meaning.paths {
			path = string(pattern.ExpandString(nil, path, marked, pattern.FindStringSubmatchIndex(marked)))
			values = append(values, valuesAt(screen.document, strings.ToLower(path), figure)...)
		}

		isAttainment := strings.Contains(strings.ToLower(fmt.Sprint(meaning.paths, groups[1:])), "attainment")
		isAttainment = isAttainment && !strings.HasPrefix(figure.after, " lower") && !strings.HasPrefix(figure.after, " higher")
		if slices.ContainsFunc(values, func(value float64) bool { return figure.shows(value, isAttainment) }) {
			return meaning, ""
		}
		return meaning, fmt.Sprintf("the screen has %s, but the JSON %.6g", figure.text, values)
	}
	return figureMeaning{}, fmt.Sprintf("figureMeanings has no row for %s", figure.text)
}

// valuesAt follows a path of [figureMeaning].
func valuesAt(document gjson.Result, path string, figure printedFigure) (values []float64) {
	objects := []gjson.Result{document}
	if rest, isOfRow := strings.CutPrefix(path, "row."); isOfRow {
		objects, path = runsNamedAround(document, "rows", figure), rest
	} else if rest, isOfKnee := strings.CutPrefix(path, "knee."); isOfKnee {
		objects, path = runsNamedAround(document, "knees", figure), rest
	}

	// A summary calls the E2E latency e2e_latency, and other documents e2e.
	for _, object := range objects {
		values = append(values, numbersIn(object.Get(path))...)
		if latency, isMedian := strings.CutPrefix(path, "p50_"); isMedian {
			values = append(values, numbersIn(object.Get("median_"+latency))...)
		}
		if strings.HasSuffix(path, "_e2e_ms") {
			values = append(values, numbersIn(object.Get(strings.TrimSuffix(path, "ms")+"latency_ms"))...)
		}
	}
	return values
}
