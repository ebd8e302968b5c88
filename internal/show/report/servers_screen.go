package report

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// ServerTables lays out the comparison of two servers that replayed one workload in turn. It says first which is
// faster, under the addresses that the user gave, and then whether both did the same work. inFull is as in
// [Comparisons.Tables].
func (c Comparisons) ServerTables(baseAddress, newAddress string, inFull bool) []page.Table {
	if len(c.Results) > 1 { // a server changed between the repetitions
		return c.Tables(inFull)
	}

	r := c.Results[0]
	answer := page.Table{Title: serversHeadline(r, baseAddress, newAddress)}
	if inFull {
		return slices.Concat([]page.Table{answer}, ComparisonTables(r, true), []page.Table{legendTable(r)})
	}

	answer.AddText(workRow(r, false))
	answer.AddText("forced", c.report.systems[0].runs[0].Live.Get("exact").Str)
	answer.AddText("sides", "base is "+baseAddress+", new is "+newAddress)
	answer.AddText("changed", firstDifference(changesBesideAddresses(r)))
	answer.AddText("drafts", describeDrafts(r))
	answer.AddText("compared", describeMethod(r))
	answer.AddText("no verdict", r.NoVerdict)
	for _, regression := range r.Regressions {
		answer.AddText("regression", regression)
	}

	figures := figureTable(forScreen(withDecidingFigures(r)), false)
	figures.Findings = findingsOf(r)
	return append([]page.Table{answer, figures}, groupTables(r)...)
}

func changesBesideAddresses(r *compare.Result) []compare.Difference {
	isAddress := func(d compare.Difference) bool { return d.What == "targets" || d.What == "workers" }
	return slices.DeleteFunc(slices.Clone(r.Changed), isAddress)
}

// withDecidingFigures keeps the primary figures, the attainment and the cache hits, as one group. It drops their spreads,
// which the intervals reflect, so that a verdict fits on the line of its figure.
func withDecidingFigures(r *compare.Result) *compare.Result {
	brief := *r
	brief.Figures = nil

	for _, f := range r.Figures {
		if f.Primary || f.InSLO || f.Summary == summarykey.Attainment || isRatioWithCacheHits(f) {
			f.Primary = true
			f.Label = page.Abbreviations.Replace(f.Label)
			f.BaseSpread = compare.Number(math.NaN())
			f.NewSpread = f.BaseSpread
			brief.Figures = append(brief.Figures, f)
		}
	}
	return &brief
}

func isRatioWithCacheHits(f compare.Figure) bool {
	return f.Summary == summarykey.CacheHitRatio && (f.Base > 0 || f.New > 0)
}

// serversHeadline says which server is faster, in which primary figures, and by how much.
func serversHeadline(r *compare.Result, baseAddress, newAddress string) string {
	var baseLeads, newLeads []string
	isTested := false
	beats := " is faster than "
	for _, f := range r.Figures {
		switch {
		case !f.Primary:
			continue
		case f.Verdict.Better():
			newLeads = append(newLeads, describeLead(f, f.New, f.Base))
		case f.Verdict.Worse():
			baseLeads = append(baseLeads, describeLead(f, f.Base, f.New))
		default:
			isTested = isTested || f.Verdict == compare.NotShown || f.Verdict == compare.Same
			continue
		}
		if !slices.Contains([]string{"ms", "tok/s", "req/s"}, f.Unit) {
			beats = " does better than "
		}
	}

	switch {
	case isVoid(r):
	case baseLeads != nil && newLeads != nil:
		return baseAddress + " has " + page.ListOf(baseLeads) + ", but " +
			newAddress + " has " + page.ListOf(newLeads) + "."
	case baseLeads != nil:
		return baseAddress + beats + newAddress + ", with " + page.ListOf(baseLeads) + "."
	case newLeads != nil:
		return newAddress + beats + baseAddress + ", with " + page.ListOf(newLeads) + "."
	case isTested && r.NoVerdict == "":
		return "Neither " + baseAddress + " nor " + newAddress + " is shown to be faster."
	}
	return "These runs cannot show whether " + baseAddress + " or " + newAddress + " is faster."
}

// describeLead describes the better value of a figure relative to the worse one, as in "40 % lower p90 TPOT".
func describeLead(f compare.Figure, better, worse compare.Number) string {
	direction := "lower"
	if better > worse {
		direction = "higher"
	}

	size := ""
	if better > 0 && worse > 0 && !(better + worse).Infinite() {
		size = human.Fixed(100*math.Abs(float64(better/worse)-1), 1) + " %"
	}
	return human.Join(" ", size, direction, page.Abbreviations.Replace(f.Label))
}
