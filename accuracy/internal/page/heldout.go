package main

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/accuracy/internal/results"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/latency/fit"
)

func byID(rows []results.Row) map[string]*results.Row {
	index := map[string]*results.Row{}
	for i := range rows {
		index[rows[i].ID] = &rows[i]
	}
	return index
}

// bundledOutcomes returns the outcomes that the table holds for the cases.
func bundledOutcomes(cases []*accuracy.Case, rows []results.Row) (list []accuracy.Outcome) {
	index := byID(rows)
	for _, c := range cases {
		for _, v := range c.Values {
			if r := index[v.ID]; r != nil {
				list = append(list, accuracy.Outcome{
					Case: c, Value: v, Predicted: r.Ratios[results.Shipped] * v.Value,
					Experts: r.Kind == calibration.Mixture, LeftOut: r.LeftOut,
				})
			}
		}
	}
	return list
}

// kindOf names the row of the summary that a value belongs to.
func kindOf(r *results.Row) string {
	models := map[string]string{calibration.Dense: "dense", calibration.Mixture: "MoE"}[r.Kind]
	name, served := map[string]string{calibration.TPOT: "TPOT", calibration.TTFT: "TTFT", calibration.Run: "duration of a benchmark"}[r.Figure]
	switch {
	case !served:
		return "maximum throughput, " + models
	case r.Prompt > calibration.LongPrompt:
		return "prompts above 8,192 tokens: " + name
	case r.Figure == calibration.Run:
		return name + ", shorter prompts"
	}
	return name + ", " + models
}

// grouped formats a line for each name that some rows have. The name "" drops a row, and empty cells drop a line.
func grouped(list []results.Row, name func(*results.Row) string, cells func([]*results.Row) string) (lines []string) {
	groups := map[string][]*results.Row{}
	for i := range list {
		groups[name(&list[i])] = append(groups[name(&list[i])], &list[i])
	}
	delete(groups, "")
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if text := cells(groups[name]); text != "" {
			lines = append(lines, fmt.Sprintf("| %s | %s |", name, text))
		}
	}
	return lines
}

// errorsOf summarises the errors of times.
func errorsOf(list []*results.Row, fitVariant int) fit.Errors {
	var errors []float64
	for _, r := range list {
		if r.Ratios[fitVariant] > 0 {
			errors = append(errors, r.Slower(fitVariant)-1)
		}
	}
	return fit.SumUp(errors)
}

// heldOutColumns is the header of heldOutCells.
const heldOutColumns = "measured values | as shipped | deployment left out | source left out | bias, source left out"

func heldOutCells(some []*results.Row) string {
	cell := func(fitVariant int) string {
		e := errorsOf(some, fitVariant)
		return fmt.Sprintf("%.0f %% (mean %.0f %%)", e.Median, e.MAPE)
	}
	count, bias := errorsOf(some, results.Shipped).Count, errorsOf(some, results.WithoutPublisher).Bias
	return fmt.Sprintf("%d | %s | %s | %s | %+.0f %%", count, cell(results.Shipped), cell(results.WithoutDeployment), cell(results.WithoutPublisher), bias)
}

// heldOutTable formats the errors, grouped by name.
func heldOutTable(list []results.Row, header string, name func(*results.Row) string) string {
	return rows("| "+header+" | "+heldOutColumns+" |", grouped(list, name, heldOutCells))
}

// summaryTable formats the errors by figure, also with each publisher counted once.
func summaryTable(list []results.Row) string {
	cells := func(some []*results.Row) string {
		medians := publisherMedians(some)
		return fmt.Sprintf("%s | **%.0f %%** (of %d)", heldOutCells(some), fit.Median(medians), len(medians))
	}

	lines := slices.Concat(grouped(list, kindOf, cells), grouped(list, thinlyMeasuredKind, cells))
	return rows("| figure | "+heldOutColumns+" | each source once |", lines)
}

// thinlyMeasuredKind names the further row of the summary in which the TPOT of a thinly measured model counts.
func thinlyMeasuredKind(r *results.Row) string {
	if !r.IsThinlyMeasured() || r.Figure != calibration.TPOT || r.Prompt > calibration.LongPrompt {
		return ""
	}
	return "TPOT, only " + calibration.ThinlyMeasuredModels
}

// coverage returns the cells that say how often the printed range of a figure holds.
func coverage(held []results.Row, figure string) string {
	var all, inside int
	var shares []float64
	counts := results.Coverage(held, figure)
	for _, publisher := range slices.Sorted(maps.Keys(counts)) {
		n := counts[publisher]
		all = all + n[0]
		inside = inside + n[1]
		shares = append(shares, float64(n[1])/float64(n[0]))
	}
	return fmt.Sprintf("%d | %.0f %% | %d | %.0f %%", all, 100*float64(inside)/float64(all), len(shares), 100*accuracy.Mean(shares))
}

// rankingAccuracy describes how many pairs of bundled configurations the model ranks correctly. A pair
// shares engine, model and load, differs in GPU, format or layout, and has TPOTs over 5 % apart.
func rankingAccuracy(outcomes []accuracy.Outcome, held []results.Row) string {
	index, alike := byID(held), map[string][]*accuracy.Outcome{}
	setup := func(c *accuracy.Case) string { return fmt.Sprint(c.Hardware, c.Weights, c.TP, c.DP, c.PP, c.ExpertEP) }
	var pairs float64
	var right [results.Ways]float64
	for i := range outcomes {
		a, c := &outcomes[i], outcomes[i].Case
		if r := index[a.Value.ID]; r == nil || r.Figure != calibration.TPOT {
			continue
		}
		key := fmt.Sprint(c.Engine, c.Model, c.Input, c.Output, c.Concurrency, c.Rate)
		for _, b := range alike[key] {
			x, y := a.Value.Value, b.Value.Value
			if setup(c) == setup(b.Case) || math.Max(x/y, y/x) <= 1.05 {
				continue
			}
			pairs++
			for fitVariant := range right {
				if (x < y) == (x*index[a.Value.ID].Ratios[fitVariant] < y*index[b.Value.ID].Ratios[fitVariant]) {
					right[fitVariant]++
				}
			}
		}
		alike[key] = append(alike[key], a)
	}
	return fmt.Sprintf("%.1f %% of %.0f pairs (%.1f %% with the source left out)", 100*right[results.Shipped]/pairs, pairs, 100*right[results.WithoutPublisher]/pairs)
}
