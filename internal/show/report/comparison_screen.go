package report

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/runs"
)

// Comparisons holds the comparisons of two sides.
type Comparisons struct {
	Results []*compare.Result
	report  *Report // without the data that only its page shows
}

// Compare compares two sides as a [Report] does. The runs must have been read with [compare.Columns].
func Compare(base, changed []*runs.Run, o compare.Options) (_ Comparisons, err error) {
	rep := newReport([][]*runs.Run{base, changed}, Options{Compare: o})
	rep.onlyCompares = true
	rep.comparisons, err = compare.Systems(base, changed, rep.options.Compare)
	return Comparisons{rep.comparisons, rep}, err
}

// Tables lays the comparisons out for a terminal or Markdown. A few comparisons get a column for each system. Many
// comparisons, or comparisons at several loads, get a row for each, unless they have groups of requests. inFull gives
// every comparison in full, with definitions.
func (c Comparisons) Tables(inFull bool) []page.Table {
	const hint = "To see every figure, use compare --all."
	results, first := c.Results, c.Results[0]
	tables := []page.Table{c.report.answerTable()}

	needsRows := len(results) > maxShownInFull || (len(results) > 1 && first.Load != "")
	switch {
	case inFull && len(results) == 1:
		return slices.Concat(tables, ComparisonTables(first, true), []page.Table{legendTable(first)})
	case inFull:
		tables = append(tables, systemsTable(results))
		for _, r := range results {
			tables = slices.Concat(tables, []page.Table{{Title: pairTitle(r)}}, ComparisonTables(r, true))
		}
		return append(tables, legendTable(first))
	case needsRows && first.Groups == nil:
		return append(tables, page.Table{Findings: findingsOfMany(results)}, changesTable(results))
	case len(results) > 1:
		for _, r := range results {
			t := headingTable(r, false)
			t.Title = pairTitle(r)
			tables = slices.Concat(tables, []page.Table{t}, groupTables(r))
		}
		return append(tables, systemsTable(results), page.Table{Findings: findingsOfMany(results), Note: hint})
	}

	// What remains is a single comparison in brief.
	tables[0].Findings = findingsOf(first)
	tables[0].HoldsCautions = true
	figures := figureTable(forScreen(first), false)
	last := page.Table{Note: human.Join(" ", figures.Note, largestParts(first.Parts), hint)}
	figures.Note = ""
	heading := headingTable(first, false)
	heading.AddText("sides", describeSides(first))
	return slices.Concat(
		tables,
		[]page.Table{heading, figures},
		groupTables(first),
		[]page.Table{last},
	)
}

// describeSides says which runs the words "base" and "new" stand for. It is "" if their names add nothing.
func describeSides(r *compare.Result) string {
	if r.Base.IsUnnamed() || r.New.IsUnnamed() || (r.Base.Label() == "base" && r.New.Label() == "new") {
		return ""
	}
	return "base is " + r.Base.Label() + ", new is " + r.New.Label()
}

// forScreen returns a shorter copy of a comparison. Of the figures with advice on more runs, only the one that changed
// most keeps it. A comparison of tasks has more primary figures than one of requests, so it also hides the other
// percentiles of the latencies that are primary.
func forScreen(r *compare.Result) *compare.Result {
	advisedKey := ""
	for _, f := range sortedByChange(r) {
		if f.RunsNeeded+f.LongerTrace > 0 {
			advisedKey = cmp.Or(advisedKey, f.Key)
		}
	}

	brief := *r
	brief.Figures = slices.Clone(r.Figures)
	for i, f := range r.Figures {
		if f.Key != advisedKey {
			brief.Figures[i].RunsNeeded, brief.Figures[i].LongerTrace = 0, 0
		}
		isPrimaryOfSubject := func(other compare.Figure) bool { return other.Primary && other.Subject() == f.Subject() }
		primary := slices.IndexFunc(r.Figures, isPrimaryOfSubject)
		if r.Unit == compare.PerTask && primary >= 0 && !isTellingMedian(f, r.Figures[primary]) {
			brief.Figures[i].Common = false
		}
	}
	return &brief
}

// isTellingMedian reports whether a median changes far more than the primary figure of its latency. The tail of an
// agent's TTFT is that of each task's first call, which no prefix cache helps.
func isTellingMedian(f, primary compare.Figure) bool {
	const minSize, factor = 0.2, 2
	return strings.HasPrefix(f.Key, "p50_") && changeSize(f) >= max(minSize, factor*changeSize(primary))
}

// answerTable returns the page's answer as a text table. It is empty without a comparison. If a finding makes a
// comparison void, the answer is left out, as it is on the page, and only the outcome of its gates remains.
func (rep *Report) answerTable() page.Table {
	switch {
	case len(rep.comparisons) == 1 && isVoid(rep.comparisons[0]):
		c := rep.comparisons[0]
		return page.Table{Title: cmp.Or(gateSentence(c, namesOfOnlyPair(c)), comparisonTitle(c))}
	case rep.comparisons == nil, slices.ContainsFunc(rep.comparisons, isVoid):
		return page.Table{}
	}
	a := rep.answerOfSeveral(rep.systems)
	return page.Table{Title: a.Headline + ".", Note: strings.Join(a.Reasons, " ")}
}

func isVoid(r *compare.Result) bool { return findingsOf(r).Of(metrics.Void) != nil }

// pairTitle sums up one of several comparisons. Where a result is void, it only gives the outcome of its gates,
// or else names the sides.
func pairTitle(r *compare.Result) string {
	if isVoid(r) {
		return cmp.Or(gateSentence(r, namesOf(r)), comparisonTitle(r))
	}
	answer := comparisonAnswer(r, namesOf(r))
	answer.Reasons = append(answer.Reasons, human.Sentence(costEffect(r)))
	return inSentences(answer)
}

func inSentences(answer page.Answer) string {
	return human.Join(" ", append([]string{answer.Headline + "."}, answer.Reasons...)...)
}

// largestParts names the parts of the mean E2E that changed most, or returns "" if none changed noticeably.
func largestParts(b *compare.Breakdown) string {
	if b == nil {
		return ""
	}

	size := func(p compare.Part) float64 { return math.Abs(p.New - p.Base) }
	change := func(p compare.Part) string { return human.Signed(human.Duration(p.New - p.Base)) }
	moved := lists.Filter(b.Parts, func(p compare.Part) bool { return size(p) > minNoticeableChange*b.Total.Base })
	slices.SortStableFunc(moved, func(p, q compare.Part) int { return cmp.Compare(size(q), size(p)) })

	if len(moved) == 0 {
		return ""
	}

	rises := func(p compare.Part) bool { return p.New > p.Base }
	var causes, opposites []string
	for _, p := range moved[:min(3, len(moved))] {
		name := p.Name + " (" + change(p) + ")"
		if rises(p) == rises(b.Total) {
			causes = append(causes, name)
		} else {
			opposites = append(opposites, name)
		}
	}

	text := "Mean E2E falls by "
	if rises(b.Total) {
		text = "Mean E2E rises by "
	}
	text += human.Duration(size(b.Total))
	if causes != nil {
		text += ", mainly in " + page.ListOf(causes)
	}
	if opposites != nil {
		text += ", despite " + page.ListOf(opposites)
	}
	return human.Join(" ", text+".", b.Note)
}

// legendTable defines the figures of a comparison.
func legendTable(r *compare.Result) (t page.Table) {
	seen := map[string]bool{}
	for _, f := range r.Figures {
		if name := f.Subject(); !seen[name] {
			seen[name] = true
			t.AddText(name, f.Definition)
		}
	}
	return t
}
