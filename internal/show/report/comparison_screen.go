package report

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// Comparisons lays out the results of [compare.Systems] for a terminal or Markdown. Several get a column for each
// system, and many, or several loads, a row. all gives every comparison in full, with definitions.
func Comparisons(results []*compare.Result, all bool) (tables []page.Table) {
	const more = "For every figure and its definition, use compare --all."
	first := results[0]
	needsRows := len(results) > mostInFull || len(results) > 1 && first.Load != ""
	switch {
	case all:
		if len(results) > 1 {
			tables = append(tables, systemsTable(results))
		}
		for _, r := range results {
			tables = slices.Concat(tables, []page.Table{{Title: answerOf(r)}}, Comparison(r, true))
		}
		return append(tables, legend(first))
	case needsRows && first.Groups == nil:
		return []page.Table{{Findings: findingsOfMany(results)}, changesTable(results)}
	case len(results) > 1:
		for _, r := range results {
			t := heading(r, false)
			t.Title = answerOf(r)
			tables = slices.Concat(tables, []page.Table{t}, groupTables(r))
		}
		return append(tables, systemsTable(results), page.Table{Findings: findingsOfMany(results), Note: more})
	}
	answer := page.Table{Title: answerOf(first), Findings: findingsOf(first), HoldsCautions: true}
	last := page.Table{Note: human.Join(" ", largestParts(first.Parts), more)}
	return slices.Concat([]page.Table{answer, heading(first, false), figureTable(first, false)}, groupTables(first), []page.Table{last})
}

// answerOf sums up the verdicts of a comparison. Where a result is void, it only names the sides.
func answerOf(r *compare.Result) string {
	if findingsOf(r).Of(metrics.Void) != nil {
		return titleOf(r)
	}
	headline, _ := comparisonHeadline(r)
	headline = human.Join(" at ", headline, r.Load)
	isJudged := (r.NoVerdict == "" || isExact(r)) && !changesLoad(r)
	if !isJudged {
		return headline + "."
	}
	var primary []string
	for _, f := range decidingFigures(r) {
		primary = append(primary, page.Abbreviations.Replace(f.Label))
	}
	return human.Join("; ", human.Join(", judged by ", headline, page.ListOf(primary)), costEffect(r)) + "."
}

// largestParts names the parts of the mean E2E that changed most, or returns "" if none changed noticeably.
func largestParts(b *compare.Breakdown) string {
	if b == nil {
		return ""
	}
	size := func(p compare.Part) float64 { return math.Abs(p.New - p.Base) }
	change := func(p compare.Part) string { return human.Signed(human.Duration(p.New - p.Base)) }
	moved := lists.Where(b.Parts, func(p compare.Part) bool { return size(p) > noticeable*b.Total.Base })
	slices.SortStableFunc(moved, func(p, q compare.Part) int { return cmp.Compare(size(q), size(p)) })
	var named []string
	for _, p := range moved[:min(3, len(moved))] {
		named = append(named, p.Name+" ("+change(p)+")")
	}
	if named == nil {
		return ""
	}
	return human.Join(" ", "The mean E2E changes by "+change(b.Total)+", mainly in "+page.ListOf(named)+".", b.Note)
}

// legend defines the figures of a comparison.
func legend(r *compare.Result) (t page.Table) {
	seen := map[string]bool{}
	for _, f := range r.Figures {
		if name := f.Subject(); !seen[name] {
			seen[name] = true
			t.AddText(name, f.Definition)
		}
	}
	return t
}
