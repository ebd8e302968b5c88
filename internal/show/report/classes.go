package report

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/metrics"
)

// classes returns a table for each run whose requests have classes.
func (rep *Report) classes() (tables []page.Table) {
	for _, r := range rep.runs {
		if r.Summary.Get(summarykey.PerClass).IsArray() {
			tables = append(tables, r.classes())
		}
	}
	return tables
}

func (r *run) classes() page.Table {
	figures := []figure{{summarykey.MeasuredCalls, "requests", "count", "measured requests, lost ones included"}, {summarykey.MeasuredLost, "lost", "count", "due but not served"}}
	for _, l := range []struct {
		name string
		*compare.Latency
	}{{"TTFT", compare.TTFT}, {"TPOT", compare.TPOT}, {"E2E", compare.E2E}} {
		f := statistic(l.Latency, "p99")
		f.label = "p99 " + l.name
		figures = append(figures, f)
	}
	t := page.Table{Title: "Classes of " + r.Name, Head: page.Cells("class"), Run: r.number}
	if targets := r.Targets().String(); targets != "" {
		figures = append(figures, figure{summarykey.Attainment, "attainment", "share", "requests that meet the SLO of their class ÷ its requests"})
		t.Note = "SLOs: " + targets + "."
	}
	for _, f := range figures {
		t.Head = append(t.Head, f.name())
	}
	for i, class := range r.Summary.Get(summarykey.PerClass).Array() {
		row := page.Cells(metrics.ClassName(class.Get("name").Str))
		for _, f := range figures {
			row = append(row, f.cellOf(class, fmt.Sprintf("per_class.%d.", i), r))
		}
		t.Add(row...)
	}
	return t
}

// classChanges shows each class on both sides of a comparison.
func classChanges(classes []compare.Group) page.Table {
	classes = slices.Clone(classes)
	for i := range classes {
		classes[i].Name = "class " + metrics.ClassName(classes[i].Name)
	}
	t := groupsTable(classes)
	t.Note = "The latencies of a class describe its completed requests."
	return t
}
