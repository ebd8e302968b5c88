package main

import (
	"bytes"
	"embed"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/accuracy/internal/results"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/latency/fit"
)

//go:embed *.tmpl
var templates embed.FS

// fill executes a page template.
func fill(name string, parts map[string]string) ([]byte, error) {
	t, err := template.ParseFS(templates, name+".tmpl")
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, parts)
	return b.Bytes(), err
}

// parts returns the generated parts of both pages.
func parts(all []results.Row, outcomes []accuracy.Outcome) (map[string]string, error) {
	r, held := accuracy.Summarize(outcomes), results.Held(all)
	ranged, _ := results.Ranged(all)
	plain := slices.DeleteFunc(slices.Clone(held), func(r results.Row) bool { return r.Feature != "" })
	p := map[string]string{
		"HeldOut": summaryTable(plain), "Ordered": rankingAccuracy(outcomes, held), "Features": featureTable(all), "Gains": gainTable(all),
		"Sources": heldOutTable(plain, "source | figure", func(r *results.Row) string { return r.Source + " | " + kindOf(r) }),
		"Classes": heldOutTable(held, "runs | figure", func(r *results.Row) string {
			if r.Figure != calibration.TPOT && r.Figure != calibration.TTFT {
				return ""
			}
			return r.Class().String() + " | " + strings.ToUpper(r.Figure)
		}),
		"CoveredTPOT": coverage(ranged, calibration.TPOT), "CoveredTTFT": coverage(ranged, calibration.TTFT),
		"Totals": totalTable(r.Totals), "LeftOut": leftOutTable(r.LeftOut),
	}
	addHeadlines(p, plain)
	if err := addTTFT(p, plain); err != nil {
		return nil, err
	}
	for name, folder := range map[string]string{"RTX4090": "rtx4090-llama-3.1-8b", "RTXPRO6000": "rtxpro6000-qwen3-32b-tp2"} {
		outcomes, err := accuracy.Recorded(filepath.Join(externaldata.Folder(externaldata.DataVariable), "accuracy", "testdata", folder))
		if err != nil {
			return nil, err
		}
		p[name] = recordedTable(outcomes)
	}
	images, err := imageTable()
	if err != nil {
		return nil, err
	}
	p["Images"] = images
	leftOut, err := os.ReadFile("accuracy/leaveout.csv")
	if err == nil {
		p["Kernels"], p["LongKernels"], err = kernelTable(leftOut)
	}
	return p, err
}

// rows formats a Markdown table.
func rows(header string, lines []string) string {
	columns := strings.Count(header, "|") - 1
	return header + "\n|" + strings.Repeat("---|", columns) + "\n" + strings.Join(lines, "\n")
}

func kind(experts bool) string {
	if experts {
		return "experts"
	}
	return "dense"
}

// numbers formats the error columns.
func numbers(e *fit.Errors) string {
	return fmt.Sprintf("%d | %.1f | %.1f | %.1f | %+.1f", e.Count, e.MAPE, e.Median, e.P90, e.Bias)
}

func totalTable(list []accuracy.Group) string {
	var lines []string
	for i := range list {
		g := &list[i]
		lines = append(lines, fmt.Sprintf("| %s | %s | %s | %s | %s |", g.Metric, g.Source, kind(g.Experts), g.Trust, numbers(&g.Errors)))
	}
	return rows("| figure | source | models | trust | figures | mean % | median % | P90 % | bias % |", lines)
}

// groups formats the selected groups by engine, model and GPU.
func recordedTable(outcomes []accuracy.Outcome) string {
	var lines []string
	for i := range outcomes {
		o := &outcomes[i]
		lines = append(lines, fmt.Sprintf("| %s | %.1f | %.1f | %+.1f |", o.Value.Name(), o.Value.Value, o.Predicted, 100*o.Error()))
	}
	return rows("| figure | measured, ms | simulated, ms | error % |", lines)
}

// kernelTable formats the held-out errors of the kernel tables. long gives the laws' errors on
// the engines' attention tables for long contexts.
func kernelTable(leaveOut []byte) (table, long string, err error) {
	c := csv.NewReader(bytes.NewReader(leaveOut))
	c.Comment = '#'
	all, err := c.ReadAll()
	if err != nil {
		return "", "", fmt.Errorf("leaveout.csv: %w", err)
	}
	var lines []string
	for _, r := range all[1:] {
		cells := slices.Clone(r[:2])
		for e := range slices.Chunk(r[2:], 3) { // count, median, P90
			cells = append(cells, "–")
			if e[0] != "0" {
				cells[len(cells)-1] = e[1] + " / " + e[2]
			}
		}
		lines = append(lines, "| "+strings.Join(cells, " | ")+" |")
	}
	return rows("| table | format | without the shape | without the point | formula | formula, from 8,192 tokens |", lines), longKernels(all[1:]), nil
}

func longKernels(records [][]string) string {
	var medians []float64
	for _, r := range records {
		long := r[len(r)-3:] // count, median, P90
		if long[0] == "0" || strings.Contains(r[0], "cudnn") {
			continue
		}
		if v, err := strconv.ParseFloat(long[1], 64); err == nil {
			medians = append(medians, v)
		}
	}
	return fmt.Sprintf("Their median error is %.0f to %.0f %%, depending on the table", slices.Min(medians), slices.Max(medians))
}

func leftOutTable(list []accuracy.LeftOut) string {
	var lines []string
	for _, l := range list {
		lines = append(lines, fmt.Sprintf("| %d | %s |", l.Figures, l.Reason))
	}
	return rows("| figures | why |", lines)
}
