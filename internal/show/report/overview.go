package report

import (
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// maxShownInFull is the number of systems or comparisons up to which text output gives all tables for each.
const maxShownInFull = 3

// overviewColumn is a metric of a system in the overview. value is NaN where the system lacks it.
type overviewColumn struct {
	name   string
	value  func([]*run) float64
	format func(float64) string
}

func (rep *Report) overviewColumns() []overviewColumn {
	stored := func(path string) func([]*run) float64 {
		return func(group []*run) float64 { return meanMetric(group, path) }
	}
	mean := func(metric func(*run) float64) func([]*run) float64 {
		return func(group []*run) float64 { return meanOf(group, metric) }
	}

	columns := []overviewColumn{
		{"GPUs", mean(rep.namedGPUs), human.Short},
		{"$/h", func(group []*run) float64 {
			usd, _ := rep.meanCosts(group)
			return usd
		}, func(v float64) string { return human.Fixed(v, 2) }},
		{"$/M output", func(group []*run) float64 { _, usd := rep.meanCosts(group); return usd }, human.Number},
		{"attainment", mean((*run).attainment), human.Attainment},
	}

	if rep.anyRun(func(r *run) bool { return r.Measured().Lost > 0 }) {
		columns = append(columns, overviewColumn{
			"lost",
			mean(func(r *run) float64 { return float64(r.Measured().Lost) }),
			human.Count[float64],
		})
	}
	for _, o := range worstObjectives(rep.runs) {
		valueMs := func(group []*run) float64 {
			return page.OrNaN(optional.Or(worstObjectives(group).Find(o), metrics.ObjectiveResult{}).ValueMs)
		}
		columns = append(columns, overviewColumn{o.Label() + " ≤ " + human.Bound(o.LimitMs), valueMs, human.Duration})
	}
	for _, l := range rep.keyLatencies() {
		columns = append(columns, overviewColumn{
			rep.tailPercentile() + " " + strings.ToUpper(l.Key),
			stored(latencyMetric(l, rep.tailPercentile()).path),
			human.Duration,
		})
	}
	if rep.anyRun(func(r *run) bool { return r.tasks != nil }) {
		columns = append(columns, overviewColumn{"task time", mean((*run).taskMs), human.Duration})
	}
	return append(columns, overviewColumn{"output tok/s", stored(summarykey.OutputThroughput), human.Count[float64]})
}

// overviewTable has a row for each system. It leaves out the metrics that none has.
func (rep *Report) overviewTable() page.Table {
	t := page.Table{Head: []page.Cell{{Text: "run", Style: page.Words}}}
	for _, s := range rep.systems {
		t.Add(page.Cell{Text: s.label(), Style: page.Words})
	}

	addColumn := func(head page.Cell, cellOf func(*system) page.Cell) {
		var column []page.Cell
		for i := range rep.systems {
			column = append(column, cellOf(&rep.systems[i]))
		}
		if !slices.ContainsFunc(column, func(c page.Cell) bool { return c.Text != "" && c.Text != human.Missing }) {
			return
		}
		t.Head = append(t.Head, head)
		for i, c := range column {
			t.Rows[i] = append(t.Rows[i], c)
		}
	}

	addColumn(page.Cell{Text: "settings", Style: page.Words}, func(s *system) page.Cell {
		return page.Cell{Text: s.settings.String(), Style: page.Words}
	})
	for _, c := range rep.overviewColumns() {
		addColumn(page.Cell{Text: c.name}, func(s *system) page.Cell {
			if v := c.value(s.runs); !math.IsNaN(v) && !math.IsInf(v, 0) {
				return page.Cell{Text: c.format(v)}
			}
			return page.Cell{Text: human.Missing}
		})
	}

	addColumn(page.Cell{Text: "meets SLO", Style: page.Words}, func(s *system) page.Cell {
		switch {
		case !rep.hasExplicitAttain() || math.IsNaN(s.runs[0].attainment()):
			return page.Cell{}
		case page.All(s.runs, (*run).meetsSLO):
			return page.Cell{Text: "yes", Style: page.Good}
		}
		return page.Cell{Text: "no", Style: page.Bad}
	})
	return t
}

// overviewTables describes many systems in one table.
func (rep *Report) overviewTables() []page.Table {
	o := rep.openingOfSeveral()
	t := rep.overviewTable()
	t.Title = o.Lead
	if rep.comparisons == nil { // otherwise answerTable gives the reasons
		t.Note = strings.Join(o.Answer.Reasons, " ")
	}
	return []page.Table{
		rep.answerTable(),
		{Findings: o.Findings},
		t,
		{Note: "reprise report RUN shows one of them in full, and reprise compare BASE NEW judges two."},
	}
}

// changesTable has a row for each side of many comparisons: the primary figures, and for a new side their
// changes and verdicts.
func changesTable(results []*compare.Result) page.Table {
	t := page.Table{
		Head: []page.Cell{{Text: "", Style: page.Words}},
		Note: "--all gives each comparison in full, with its intervals and the parts of its time.",
	}
	lacksVerdict := func(r *compare.Result) bool {
		return r.NoVerdict != "" && (r.Load == "" || len(r.Regressions) == 0)
	}
	if i := slices.IndexFunc(results, lacksVerdict); i >= 0 {
		subject := "any of them"
		if slices.ContainsFunc(results, func(r *compare.Result) bool { return r.NoVerdict != results[i].NoVerdict }) {
			subject = human.Join(" at ", results[i].New.Label(), results[i].Load)
		}
		t.Note = "There is no verdict on " + subject + ": " + withPeriod(results[i].NoVerdict) + " " + t.Note
	}

	// A figure that is primary in any comparison gets two columns: its value and its change.
	var keys []string
	for _, r := range results {
		for _, f := range r.Figures {
			if f.Primary && !slices.Contains(keys, f.Key) {
				keys = append(keys, f.Key)
				t.Head = append(t.Head,
					page.Cell{Text: page.Abbreviations.Replace(f.Label), Help: f.Definition},
					page.Cell{Text: "change"},
				)
			}
		}
	}
	t.Head = append(t.Head, page.Cell{Text: "verdict", Style: page.Words})

	for i, r := range results {
		base := page.Cells(r.Base.Label() + " (base)")
		changed := page.Cells(r.New.Label())
		for _, key := range keys {
			k := slices.IndexFunc(r.Figures, func(f compare.Figure) bool { return f.Key == key })
			if k < 0 {
				base = append(base, page.Cells(human.Missing, "")...)
				changed = append(changed, page.Cells(human.Missing, "")...)
				continue
			}
			f := &r.Figures[k]
			base = append(base, page.Cells(formatValue(f, f.Base), "")...)
			changed = append(changed, page.Cells(formatValue(f, f.New), formatChange(valuesOf(f), f.Unit))...)
		}

		if r.Load != "" {
			t.Add(append(page.Cells("at "+r.Load), make([]page.Cell, len(base))...)...)
			base[0].Text = "  " + base[0].Text
			changed[0].Text = "  " + changed[0].Text
		}

		// Consecutive comparisons with the same base share its row.
		if i == 0 || r.Base.Name != results[i-1].Base.Name {
			t.Add(append(base, page.Cell{})...)
		}
		t.Add(append(changed, shortVerdict(r))...)
	}
	return t
}

// shortVerdict sums up a comparison in a cell.
func shortVerdict(r *compare.Result) page.Cell {
	anyPrimary := func(holds func(compare.Verdict) bool) bool {
		return slices.ContainsFunc(r.Figures, func(f compare.Figure) bool { return f.Primary && holds(f.Verdict) })
	}
	better := anyPrimary(compare.Verdict.Better)
	worse := anyPrimary(compare.Verdict.Worse)
	isContested := len(contestingFigures(r, slices.Concat(decidingFigures(r)))) > 0

	switch {
	case len(r.Regressions) > 0:
		return page.Cell{Text: "regression", Style: page.Bad}
	case !r.SameWork:
		return page.Cell{Text: "work differs", Style: page.Words}
	case better && worse, (better || worse) && isContested:
		return page.Cell{Text: "mixed", Style: page.Words}
	case better:
		return page.Cell{Text: "better", Style: page.Good}
	case worse:
		return page.Cell{Text: "worse", Style: page.Bad}
	case page.All(r.Figures, func(f compare.Figure) bool { return !f.Primary || f.Verdict == compare.Same }):
		return page.Cell{Text: "the same", Style: page.Words}
	case r.NoVerdict == "" &&
		anyPrimary(func(v compare.Verdict) bool { return v == compare.NotShown || v == compare.Same }):
		return page.Cell{Text: "not certain", Style: page.Words}
	}
	return page.Cell{Text: "no verdict", Style: page.Words}
}
