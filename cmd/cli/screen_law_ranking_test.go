package cli

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// namesOnAxis has the pattern by which a sentence names a value of each drawn axis. One of its groups is the value.
var namesOnAxis = map[string]string{
	"latency.gpu":           `\b(l4|l40s|a100|h100)\b`,
	"cluster.num_instances": `\b(\d+) instances?\b`,
	"cluster.router.mode":   `\b(round_robin|least_loaded|kv_router)\b`,
	"arrival.rate":          `([\d.]+) (?:request|arrival|task)s?/s`,
	"arrival.concurrency":   `[cC]oncurrency (\d+)`,
	"arrival.users":         `\b(\d+) users?\b`,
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

// resultRow is a row of results.csv.
type resultRow map[string]string

func (r resultRow) number(column string) float64 { return gjson.Parse(r[column]).Num }

func (r resultRow) passes() bool { return r["meets"] == "true" }

func readResultRows(t *testing.T, dir string) (rows []resultRow) {
	lines, err := csv.NewReader(strings.NewReader(textIn(t, filepath.Join(dir, "results.csv")))).ReadAll()
	expect.NoError(t, err)

	for _, cells := range lines[1:] {
		row := resultRow{}
		for i, column := range lines[0] {
			row[column] = cells[i]
		}
		rows = append(rows, row)
	}
	return rows
}

// rankingClaim is a phrase that gives a setup the lowest or the highest value of a column.
type rankingClaim struct {
	words     string // a pattern whose last group names the setup
	column    string // which may use the groups of words
	isHighest bool
	// isChoice limits the claim to the setups that pass. Otherwise it is about all that would start.
	isChoice bool
	// breaksTie limits the claim further to the setups that cost as little as the named one.
	breaksTie bool
}

const namedPlace = `([^(:,.]*(?:\.\d[^(:,.]*)?)`

var rankingClaims = []rankingClaim{
	{words: `^Mean TTFT is lowest ` + namedPlace, column: "mean_ttft_ms"},
	{words: `^Mean TTFT is lowest .*? and highest ` + namedPlace, column: "mean_ttft_ms", isHighest: true},
	{words: `throughput is highest ` + namedPlace, column: "output_throughput_tok_s", isHighest: true},
	{words: `throughput is highest .*? and lowest ` + namedPlace, column: "output_throughput_tok_s"},
	{words: `job ends first ` + namedPlace, column: "duration_ms"},
	{words: `job ends first .*? and last ` + namedPlace, column: "duration_ms", isHighest: true},

	{words: `job costs least ` + namedPlace, column: "usd", isChoice: true},
	{words: `job costs least .*? and most ` + namedPlace, column: "usd", isHighest: true, isChoice: true},
	{words: `lowest cost for the whole job \S+ is ` + namedPlace, column: "usd", isChoice: true},
	{words: `lowest cost per hour \S+ is ` + namedPlace, column: "usd_per_hour", isChoice: true},
	{words: `fewest GPUs \S+ is ` + namedPlace, column: "gpus", isChoice: true},

	{words: `[Tt]he (mean|p\d+) TTFT is lowest ` + namedPlace, column: "${1}_ttft_ms", isChoice: true, breaksTie: true},
	{words: `job time is lowest ` + namedPlace, column: "duration_ms", isChoice: true, breaksTie: true},
	{words: `attainment is highest ` + namedPlace, column: "attainment", isHighest: true, isChoice: true, breaksTie: true},
}

var countOfPassing = regexp.MustCompile(`(?:(\d+) of \d+|Both|All \d+|(No)) (?:setup|run)s? meets? the SLO`)

// rankingFaults checks the rankings in a sweep's first paragraph against results.csv.
func rankingFaults(t *testing.T, screen *drawnScreen) (faults []string) {
	if screen.verb != "sweep" {
		return nil
	}

	opening, rows := screen.opening(), readResultRows(t, screen.outDir)
	var axes []string
	for _, axis := range screen.document.Get("axes").Array() {
		axes = append(axes, axis.Str)
	}

	if strings.Contains(opening, "that did not serve every request in full") {
		rows = slices.DeleteFunc(rows, func(r resultRow) bool {
			return r["meets"] == "false" && r.number("completed_requests") < r.number("num_requests")
		})
	}

	for _, claim := range rankingClaims {
		if fault := claim.check(opening, axes, rows); fault != "" {
			faults = append(faults, fmt.Sprintf("%s, in: %s", fault, opening))
		}
	}

	if match := countOfPassing.FindStringSubmatch(opening); match != nil && !screen.hasSearched() {
		numClaimed := cmp.Or(match[1], strings.Replace(match[2], "No", "0", 1), fmt.Sprint(len(rows)))
		passing := slices.DeleteFunc(slices.Clone(rows), func(r resultRow) bool { return !r.passes() })
		if numClaimed != fmt.Sprint(len(passing)) {
			faults = append(faults, fmt.Sprintf("%d rows of results.csv pass, but: %s", len(passing), opening))
		}
	}
	return faults
}

// hasSearched reports whether results.csv has several runs of a setup that the user did not ask for.
func (s *drawnScreen) hasSearched() bool { return strings.Contains(s.command, " max ") }

// check says which row refutes the claim. It returns "" if none does, or if the text does not make the claim.
func (c rankingClaim) check(text string, axes []string, rows []resultRow) string {
	pattern := regexp.MustCompile(c.words)
	at := pattern.FindStringSubmatchIndex(text)
	if at == nil {
		return ""
	}
	place := text[at[len(at)-2]:at[len(at)-1]]
	column := string(pattern.ExpandString(nil, c.column, text, at))

	rivals := c.rivalsIn(axes, rows)
	named := slices.DeleteFunc(slices.Clone(rivals), func(row resultRow) bool {
		return slices.ContainsFunc(axes, func(axis string) bool { return !isLabelOf(lastLabelIn(place, axis), row[axis]) })
	})
	if len(named) == 0 {
		return fmt.Sprintf("results.csv has no fitting row for %q", place)
	}

	winner := named[len(named)-1]
	for _, rival := range rivals {
		isTied := rival["gpus"] == winner["gpus"] && (rival["usd_per_hour"] == winner["usd_per_hour"] || !allHavePrices(rivals))
		lead := rival.number(column) - winner.number(column)
		if c.isHighest {
			lead = -lead
		}

		if lead < 0 && rival[column] != "" && (isTied || !c.breaksTie) {
			return fmt.Sprintf("%q has a %s of %s in results.csv, but another row %s", place, column, winner[column], rival[column])
		}
	}
	return ""
}

// rivalsIn returns the rows that a claim compares. A choice is made at the highest load that any setup passes.
func (c rankingClaim) rivalsIn(axes []string, rows []resultRow) []resultRow {
	rivals := slices.DeleteFunc(slices.Clone(rows), func(row resultRow) bool {
		return row["status"] != "ok" || row["reason"] == "would not start" || (c.isChoice && !row.passes())
	})

	loadAxis := axes[len(axes)-1]
	if !c.isChoice || !strings.HasPrefix(loadAxis, "arrival.") {
		return rivals
	}

	maxLoad := 0.0
	for _, row := range rivals {
		maxLoad = max(maxLoad, row.number(loadAxis))
	}
	return slices.DeleteFunc(rivals, func(row resultRow) bool { return row.number(loadAxis) < maxLoad })
}

func allHavePrices(rows []resultRow) bool {
	return !slices.ContainsFunc(rows, func(row resultRow) bool { return row["usd_per_hour"] == "" })
}
