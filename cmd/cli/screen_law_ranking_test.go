package cli

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// namesOnAxis has the pattern by which a sentence names a value of each drawn axis. One of its groups is the value.
var namesOnAxis = map[string]string{
	"latency.gpu":                 `\b(l4|l40s|a100|h100)\b`,
	"cluster.num_instances":       `\b(\d+) instances?\b`,
	"cluster.router.mode":         `\b(round_robin|least_loaded|kv_router)\b`,
	"latency.weights":             `\b(bf16|fp8|int4) weights\b`,
	"engine.tensor_parallel_size": `\bTP(\d+)\b`,
	"engine.max_model_len":        `\bmax_model_len (\d+)\b`,
	"arrival.rate":                `([\d.]+) (?:request|arrival|task)s?/s`,
	"arrival.concurrency":         `[cC]oncurrency (\d+)`,
	"arrival.users":               `\b(\d+) users?\b`,
}

// placeAfterFigure matches the words by which a figure is followed at once by its setup or load.
var placeAfterFigure = regexp.MustCompile(`^(?: [a-z/]+)? (?:on|with|at) [^,(]*`)

// runsNamedAround returns the rows or the knees of a sweep that the words around a figure can mean. On each axis, a
// name right after the figure counts, or else the last one before it.
func runsNamedAround(sweep gjson.Result, list string, figure printedFigure) []gjson.Result {
	runs := sweep.Get(list).Array()
	for _, axis := range sweep.Get("axes").Array() {
		label := lastLabelIn(figure.before+" "+placeAfterFigure.FindString(figure.after), axis.Str)
		runs = slices.DeleteFunc(runs, func(run gjson.Result) bool {
			setting := run.Get("settings." + gjson.Escape(axis.Str))
			return setting.Exists() && !isLabelOf(label, setting.String())
		})
	}
	return runs
}

// lastLabelIn returns the last value of an axis that a text names, or "".
func lastLabelIn(text, axis string) string {
	pattern, isKnown := namesOnAxis[axis]
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
	if !isKnown || matches == nil {
		return ""
	}
	return matches[len(matches)-1][1]
}

// isLabelOf reports whether a label, which may be rounded, stands for a setting. An empty label stands for any.
func isLabelOf(label, setting string) bool {
	number, err := strconv.ParseFloat(setting, 64)
	if figures := printedFigures(label); err == nil && figures != nil {
		isWhole := figures[0].lastDigit == 1 && number < 100
		return number == figures[0].value || (!isWhole && figures[0].shows(number, false))
	}
	return label == "" || label == setting
}

// rankingClaim is a phrase that gives a setup the lowest or the highest value of a column.
type rankingClaim struct {
	words     string // a pattern whose last group names the setup
	column    string // which may use the groups of words
	isHighest bool
	// among returns the rows that the claim compares, before any condition of its sentence.
	among func(*storedSweep) []resultRow
}

const (
	namedPlace = `([^(:,.]*(?:\.\d[^(:,.]*)?)`
	// namedSetup may have a comma between the values of two axes.
	namedSetup = `([^(:.]*?)(?: \(|, but|\.|$)`
)

var (
	bySpeed  = (*storedSweep).rowsComparedBySpeed
	byChoice = (*storedSweep).rowsAtHighestLoad
	atKnees  = (*storedSweep).rowsAtKnees
)

// rankingClaims must each match the screen of some draw; see [unmatchedClaims].
var rankingClaims = []rankingClaim{
	{words: `Mean TTFT is lowest ` + namedPlace, column: "mean_ttft_ms", among: bySpeed},
	{words: `Mean TTFT is lowest [^)]*\) and highest ` + namedPlace, column: "mean_ttft_ms", isHighest: true, among: bySpeed},
	{words: `Mean E2E is lowest ` + namedPlace, column: "mean_e2e_latency_ms", among: bySpeed},
	{words: `Mean E2E is lowest [^)]*\) and highest ` + namedPlace, column: "mean_e2e_latency_ms", isHighest: true, among: bySpeed},
	{words: `(?:^O|reached, o)utput throughput is highest ` + namedPlace, column: wholeThroughput, isHighest: true, among: bySpeed},
	{words: `throughput is highest [^)]*\) and lowest ` + namedPlace, column: wholeThroughput, among: bySpeed},
	{words: `job ends first ` + namedPlace, column: "duration_ms", among: bySpeed},
	{words: `job ends first [^)]*\) and last ` + namedPlace, column: "duration_ms", isHighest: true, among: bySpeed},

	{words: `tokens cost least ` + namedPlace, column: "usd_per_million_output_tokens", among: atKnees},
	{words: `tokens cost least [^)]*\) and most ` + namedPlace, column: "usd_per_million_output_tokens", isHighest: true, among: atKnees},

	{words: `job costs least ` + namedPlace, column: "usd", among: byChoice},
	{words: `job costs least [^)]*\) and most ` + namedPlace, column: "usd", isHighest: true, among: byChoice},
	{words: `lowest cost for the whole job \S+ is ` + namedSetup, column: "usd", among: byChoice},
	{words: `lowest cost per hour \S+ is ` + namedSetup, column: "usd_per_hour", among: byChoice},
	{words: `smallest (?:setup|one) is ` + namedSetup, column: "gpus", among: byChoice},
	{words: `per million output tokens is lowest ` + namedPlace, column: "usd_per_million_output_tokens", among: byChoice},
	{words: `throughput per GPU is highest ` + namedPlace, column: "output_tokens_per_s_per_gpu", isHighest: true, among: byChoice},
	{words: `[Tt]he output throughput is highest ` + namedPlace, column: wholeThroughput, isHighest: true, among: byChoice},
	{words: `[Oo]nly ([^.]*) serves every request in full`, column: fullWork, isHighest: true, among: byChoice},
	{words: `attainment is highest ` + namedPlace, column: "attainment", isHighest: true, among: byChoice},
	{words: `[Tt]he mean E2E is lowest ` + namedPlace, column: "mean_e2e_latency_ms", among: byChoice},
	{words: `[Tt]he (mean|p\d+) TTFT is lowest ` + namedPlace, column: "${1}_ttft_ms", among: byChoice},
	{words: `job time is lowest ` + namedPlace, column: "duration_ms", among: byChoice},
}

// groupConditions are the phrases by which a sentence narrows the setups that it ranks, in the order in which they apply.
// Each keeps the rows whose column is within a margin of the best.
var groupConditions = []struct {
	words, column string
	isHighest     bool
	margin        float64
}{
	{words: "every request served in full", column: fullWork, isHighest: true},
	{words: "cost per token within 5 %", column: "usd_per_million_output_tokens", margin: 0.05},
	{words: "throughput per GPU within 5 %", column: "output_tokens_per_s_per_gpu", isHighest: true, margin: 0.05},
	{words: "output throughput within 5 %", column: "output_throughput_tok_s", isHighest: true, margin: 0.05},
	{words: "the fewest GPUs", column: "gpus"},
	{words: "the lowest cost per hour", column: "usd_per_hour"},
	{words: "the lowest cost for the whole job", column: "usd"},
	{words: "mean E2E within 10 %", column: "mean_e2e_latency_ms", margin: 0.1},
}

var countOfPassing = regexp.MustCompile(`(?:(\d+) of \d+|Both|All \d+|(No)) (?:setup|run)s? meets? the SLO`)

// rankingFaults checks the rankings in a sweep's first paragraph against results.csv.
func rankingFaults(sweep *storedSweep) (faults []string) {
	for _, claim := range rankingClaims {
		if fault := claim.check(sweep); fault != "" {
			faults = append(faults, fmt.Sprintf("%s, in: %s", fault, sweep.opening))
		}
	}

	if match := countOfPassing.FindStringSubmatch(sweep.opening); match != nil && !sweep.isSearch {
		numClaimed := cmp.Or(match[1], strings.Replace(match[2], "No", "0", 1), fmt.Sprint(len(sweep.rows)))
		if numPassing := len(lists.Filter(sweep.rows, resultRow.passes)); numClaimed != fmt.Sprint(numPassing) {
			faults = append(faults, fmt.Sprintf("%d rows of results.csv pass, but: %s", numPassing, sweep.opening))
		}
	}
	return faults
}

// unmatchedClaims returns the patterns that match none of the first paragraphs, and so have checked nothing.
func unmatchedClaims(openings []string) (patterns []string) {
	for _, claim := range rankingClaims {
		if !slices.ContainsFunc(openings, regexp.MustCompile(claim.words).MatchString) {
			patterns = append(patterns, claim.words)
		}
	}
	return patterns
}

// check says which row refutes the claim. It returns "" if none does, or if the sweep does not make the claim.
func (c rankingClaim) check(sweep *storedSweep) string {
	pattern := regexp.MustCompile(c.words)
	at := pattern.FindStringSubmatchIndex(sweep.opening)
	if at == nil {
		return ""
	}
	place := sweep.opening[at[len(at)-2]:at[len(at)-1]]
	column := string(pattern.ExpandString(nil, c.column, sweep.opening, at))

	sentences := strings.Split(sweep.opening[:at[0]], ". ")
	rivals := withinGroup(sentences[len(sentences)-1], c.among(sweep))
	named := lists.Filter(rivals, func(row resultRow) bool {
		return !slices.ContainsFunc(sweep.axes, func(axis string) bool { return !isLabelOf(lastLabelIn(place, axis), row[axis]) })
	})
	if len(named) == 0 {
		return fmt.Sprintf("results.csv has no fitting row for %q", place)
	}

	// A search has a short and a longer run of one setup, and either may lead.
	claimed, best := extremeIn(named, column, c.isHighest), extremeIn(rivals, column, c.isHighest)
	if claimed != best {
		return fmt.Sprintf("%q has a %s of %v in results.csv, but another row %v", place, column, claimed, best)
	}
	return ""
}

// withinGroup keeps the rows that meet the [groupConditions] at the start of a sentence.
func withinGroup(start string, rows []resultRow) []resultRow {
	// A clause after "but" is about all rows again.
	if strings.Contains(start, ", but ") {
		return rows
	}

	for _, condition := range groupConditions {
		if !strings.Contains(start, condition.words) {
			continue
		}
		best := extremeIn(rows, condition.column, condition.isHighest)
		rows = lists.Filter(rows, func(row resultRow) bool {
			value := row.number(condition.column)
			return max(value, best) <= min(value, best)*(1+condition.margin)
		})
	}
	return rows
}

// extremeIn returns the highest or the lowest value of a column, among the rows that have one.
func extremeIn(rows []resultRow, column string, isHighest bool) float64 {
	lowest, highest := math.Inf(1), math.Inf(-1)
	for _, row := range rows {
		if row[column] != "" {
			lowest, highest = min(lowest, row.number(column)), max(highest, row.number(column))
		}
	}

	if isHighest {
		return highest
	}
	return lowest
}
