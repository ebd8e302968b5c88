package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// figure identifies a number in summary.json.
type figure struct{ path, label, unit, definition string }

// cell formats the figure for a run.
func (f figure) cell(r *run) page.Cell { return f.cellOf(r.Summary, "", r) }

// cellOf formats the figure from object, whose path in the run's summary is prefix.
func (f figure) cellOf(object gjson.Result, prefix string, r *run) page.Cell {
	c := page.Cell{Text: string(compare.NotMeasured), Key: prefix + f.path, Run: r.number}
	if v := runs.Number(object.Get(f.path)); !math.IsNaN(v) {
		c.Text = quantity(v, f.unit)
		if f.path == "attainment" {
			c.Text = human.Attainment(v)
		}
	}
	return c
}

func (f figure) name() page.Cell { return page.Cell{Text: f.label, Help: f.definition} }

// totals lists the run-level figures that at least one run has.
func (rep *Report) totals() (list []figure) {
	for _, m := range compare.Rates {
		list = append(list, figure{m.Summary, m.Label, m.Unit, m.Definition})
	}
	list = append(list,
		figure{summarykey.Attainment, "SLO attainment", "share", "requests that meet the SLO ÷ requests that were due, lost ones included"},
		figure{summarykey.TasksPerHour, "tasks per hour", "", "tasks that completed in the measured window ÷ its hours; while the mix of the users' tasks changes, calls per hour ÷ the mean calls of a task"},
		figure{summarykey.Preemptions, "preemptions", "count", "times that a request lost its KV blocks and was computed again"},
		figure{summarykey.AcceptanceLength, "acceptance length", "", "mean output tokens of a verification step in speculative decoding"},
		figure{summarykey.FaultsResumedRequests, "resumed after faults", "count", "requests that lost their instance and resumed elsewhere"},
		figure{summarykey.FaultsFailedRequests, "failed by faults", "count", "requests that lost their instance and did not resume"},
		figure{summarykey.GPUHours, "GPU-hours", "", "instances × GPUs of each × hours"},
		figure{summarykey.ScalingUSD, "cost", "US$", "GPU-hours × the configured price"})
	return slices.DeleteFunc(list, func(f figure) bool {
		return f != list[0] && !rep.anyRun(func(r *run) bool { return !math.IsNaN(r.Figure(f.path)) })
	})
}

func (rep *Report) latencies() []*compare.Latency {
	list := []*compare.Latency{compare.TTFT, compare.TPOT, compare.ITL, compare.E2E}
	if rep.anyRun(func(r *run) bool { return r.Summary.Get(summarykey.Tasks).IsObject() }) {
		list = append(list, compare.Makespan)
	}
	return list
}

func statistic(l *compare.Latency, name string) figure {
	return figure{fmt.Sprintf(l.Summary, name), name + " " + l.Label, "ms", l.Definition}
}

// across returns a row with a cell for each run.
func (rep *Report) across(first page.Cell, of func(*run) page.Cell) []page.Cell {
	row := []page.Cell{first}
	for _, r := range rep.runs {
		c := of(r)
		c.Run = r.number
		row = append(row, c)
	}
	return row
}

// byRun returns a table of figures with a column for each run.
func (rep *Report) byRun(figures ...figure) page.Table {
	t := page.Table{Head: rep.across(page.Cell{}, func(r *run) page.Cell { return page.Cell{Text: r.Name} })}
	for _, f := range figures {
		t.Add(rep.across(f.name(), func(r *run) page.Cell { return f.cell(r) })...)
	}
	return t
}

// keyFigures returns the headline tables. The first holds the totals.
func (rep *Report) keyFigures() []page.Table {
	figures := rep.totals()
	if rep.several() {
		for _, l := range rep.latencies() {
			figures = append(figures, statistic(l, "median"), statistic(l, "p90"), statistic(l, "p99"))
		}
		return append([]page.Table{rep.byRun(figures...)}, rep.classes()...)
	}
	t := page.Table{Head: page.Cells("", "mean", "median", "p90", "p95", "p99", "max")}
	for _, l := range rep.latencies() {
		row := []page.Cell{{Text: l.Label, Help: l.Definition}}
		for _, name := range t.Head[1:] {
			row = append(row, statistic(l, name.Text).cell(rep.runs[0]))
		}
		t.Add(row...)
	}
	return append([]page.Table{rep.byRun(figures...), t}, rep.classes()...)
}

// outcomes counts requests by outcome. It returns nil if all completed normally.
func (rep *Report) outcomes() []page.Table {
	kinds := map[string]float64{}
	for _, r := range rep.runs {
		maps.Copy(kinds, r.Outcomes())
	}
	if len(kinds) == 0 {
		return nil
	}
	t := rep.byRun(figure{summarykey.AccountingOffered, "offered", "count", "requests that were due to be sent"},
		figure{summarykey.AccountingCompleted, "completed", "count", "latencies and rates describe only these requests"})
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		t.Add(rep.across(page.Cell{Text: outcomeInWords(kind), Help: kind}, func(r *run) page.Cell { return page.Cell{Text: human.Count(r.Outcomes()[kind])} })...)
	}
	return []page.Table{t}
}

// worst lists the ten rows with the largest values, the largest first.
func worst(values []float64) (rows []int) {
	const n = 10
	for i, v := range values {
		if math.IsNaN(v) || len(rows) == n && v <= values[rows[n-1]] {
			continue
		}
		rows = append(rows, i)
		slices.SortStableFunc(rows, func(a, b int) int { return cmp.Compare(values[b], values[a]) })
		rows = rows[:min(n, len(rows))]
	}
	return rows
}

// slowest lists the slowest requests of a run.
func (r *run) slowest() page.Table {
	columns := []figure{{"arrival_ms", "arrived", "ms", "since the start of the run"}, {"input_tokens", "input tokens", "count", ""},
		{"cached_tokens", "from the cache", "count", "at the first admission"}, {"output_tokens", "output tokens", "count", ""},
		{"queue_ms", "queue", "ms", "until the scheduler first admitted it"},
		{"ttft_ms", "TTFT", "ms", compare.TTFT.Definition}, {"e2e_ms", "E2E", "ms", compare.E2E.Definition}}
	t, instances := page.Table{Head: page.Cells("request", "served by")}, instanceNames(&r.Requests)
	for _, f := range columns {
		t.Head = append(t.Head, f.name())
	}
	for _, i := range worst(r.OfMeasured("e2e_ms")) {
		row := page.Cells(r.Requests.Texts("request_id").At(i), instances[i])
		for _, f := range columns {
			row = append(row, page.Cell{Text: quantity(r.Requests.Numbers(f.path)[i], f.unit)})
		}
		t.Add(row...)
	}
	if t.Rows == nil {
		return page.Table{Note: r.whyEmpty()}
	}
	return t
}

func (r *run) whyEmpty() string {
	switch {
	case r.Figure(summarykey.AccountingCompleted) == 0:
		return "Not measured: no request completed."
	case r.IsSummary():
		return "Not measured: the benchmark's result lacks the start of each request."
	case r.Requests.Len == 0:
		return "Not measured: the run has no per_request.csv (output.per_request)."
	}
	return "Not measured: no request has this value."
}

// differing lists the requests whose E2E differs most from the first run.
func (rep *Report) differing() page.Table {
	first := rep.runs[0]
	unknown := slices.Repeat([]float64{math.NaN()}, first.Requests.Len)
	e2e, apart := map[*run][]float64{}, slices.Clone(unknown)
	for _, r := range rep.runs {
		e2e[r] = slices.Clone(unknown)
		if r.Digest() != first.Digest() {
			continue
		}
		mine := r.OfMeasured("e2e_ms")
		for i, row := range runs.Pair(first.Run, r.Run) {
			if row < 0 {
				continue
			}
			e2e[r][row] = mine[i]
			if d := math.Abs(mine[i] - e2e[first][row]); d > 0 && !(d <= apart[row]) {
				apart[row] = d
			}
		}
	}
	t := rep.byRun()
	t.Note = "Time to the last token of the same request in each run."
	for _, i := range worst(apart) {
		e2eOf := func(r *run) page.Cell { return page.Cell{Text: human.Duration(e2e[r][i])} }
		t.Add(rep.across(page.Cell{Text: first.Requests.Texts("request_id").At(i)}, e2eOf)...)
	}
	if t.Rows == nil {
		return page.Table{Note: "No request completed in two runs with different times."}
	}
	return t
}

func (rep *Report) definitions() page.Table {
	t := page.Table{Note: "Latencies describe completed requests. A percentile is a sample, chosen by rounded rank and never interpolated."}
	for _, l := range rep.latencies() {
		t.AddText(l.Label, l.Definition)
	}
	for _, f := range rep.totals() {
		t.AddText(f.label, f.definition)
	}
	for _, p := range compare.PartNamesOf(plainRuns(rep.runs)...) {
		t.AddText(p.Label, p.Definition)
	}
	return t
}
