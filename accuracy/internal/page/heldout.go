package main

import (
	"fmt"
	"maps"
	"math"
	"os"
	"slices"

	"github.com/reprise-sim/reprise/internal/calibration"
	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/latency/fit"
)

// held is a row of heldout.csv.gz.
type held struct {
	calibration.Scope
	figure, model, layout, load string
	prompt                      int
	ms                          float64
	ratios                      [2]float64 // predicted / measured, with the deployment and with the source held out
}

func readHeldOut(path string) (list []held, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	t, err := table.Read(path, f)
	if err != nil {
		return nil, err
	}
	for r := range t.Rows() {
		list = append(list, held{
			calibration.ReadScope(r), r.Text("figure"), r.Text("model"), r.Text("layout"), r.Text("load"), r.Int("prompt"), r.Number("ms"),
			[2]float64{r.Number("without_deployment"), r.Number("without_source")},
		})
	}
	return list, t.Err()
}

// kind names the row of the summary that a value belongs to.
func (h *held) kind() string {
	models := map[string]string{calibration.Dense: "dense", calibration.Mixture: "MoE"}[h.Kind]
	name, served := map[string]string{calibration.TPOT: "TPOT", calibration.TTFT: "TTFT", calibration.Run: "whole run"}[h.figure]
	switch {
	case !served:
		return "maximum throughput, " + models
	case h.prompt > 8192:
		return "prompts above 8,192 tokens: " + name
	case h.figure == calibration.Run:
		return name + ", shorter prompts"
	}
	return name + ", " + models
}

// heldOutTable formats the errors, grouped by name.
func heldOutTable(list []held, header string, name func(*held) string) string {
	var errors [2]map[string][]float64
	for k := range errors {
		errors[k] = map[string][]float64{}
		for i := range list {
			errors[k][name(&list[i])] = append(errors[k][name(&list[i])], list[i].ratios[k]-1)
		}
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(errors[0])) {
		d, s := fit.SumUp(errors[0][name]), fit.SumUp(errors[1][name])
		lines = append(lines, fmt.Sprintf("| %s | %d | %.1f / %.1f | %.0f / %.0f | %+.0f |", name, d.Count, d.MAPE, d.Median, s.MAPE, s.Median, s.Bias))
	}
	return rows("| "+header+" | values | deployment left out | source left out | its bias |", lines)
}

// rankingAccuracy describes how many pairs of configurations the model ranks correctly. A pair
// shares engine, model and load, differs in GPU, format or layout, and has TPOTs over 5 % apart.
func rankingAccuracy(list []held) string {
	alike := map[string][]held{}
	var pairs float64
	var right [2]float64
	for _, a := range list {
		if a.figure != calibration.TPOT {
			continue
		}
		key := fmt.Sprint(a.Family(), a.model, a.prompt, " ", a.load)
		for _, b := range alike[key] {
			if a.GPU == b.GPU && a.Format == b.Format && a.layout == b.layout || math.Max(a.ms/b.ms, b.ms/a.ms) <= 1.05 {
				continue
			}
			pairs++
			for k := range right {
				if (a.ms < b.ms) == (a.ms*a.ratios[k] < b.ms*b.ratios[k]) {
					right[k]++
				}
			}
		}
		alike[key] = append(alike[key], a)
	}
	return fmt.Sprintf("%.1f %% of %.0f pairs (%.1f %% with the source left out)", 100*right[0]/pairs, pairs, 100*right[1]/pairs)
}
