package report

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// pagePlots returns the plots over time that the page shows, those that bear on the verdict first, and
// a sentence about the flat ones that it leaves out.
func (rep *Report) pagePlots() (shown []page.Plot, flatNote string) {
	var constants []string
	weights := rep.plotWeights()
	for _, p := range lists.Filter(rep.timePlots(), page.Plot.IsWorthDrawing) {
		if isAutoscalerPlot(p) {
			weights[p.Key] = weights[autoscalerPlotPrefix] // equal weights keep these plots together
		}

		levels := p.Levels()
		// A constant latency still shows on which side of its target it lies.
		hasTarget := slices.ContainsFunc(p.Series, func(s page.Series) bool { return s.Dashed })
		if levels == nil || hasTarget || isAutoscalerPlot(p) {
			shown = append(shown, p)
			continue
		}
		constants = append(constants, p.Title+" ("+page.ListOf(levels)+")")
	}

	slices.SortStableFunc(shown, func(a, b page.Plot) int {
		return cmp.Compare(weights[b.Key], weights[a.Key])
	})
	if constants != nil {
		flatNote = "These did not change over time, and are not drawn: " + strings.Join(constants, "; ") + "."
	}
	return shown, flatNote
}

// plotWeights returns a weight by plot key; heavier plots come first. The heaviest show a failure: a growing queue,
// lost requests, and the latencies, ordered by the fraction of requests that missed their bounds. Next come the plots
// that can explain a failure. Plots without a weight keep their order.
func (rep *Report) plotWeights() map[string]float64 {
	const (
		bounded  = 1 // a latency that has a target
		explains = 2
		failed   = 3
	)
	weights := map[string]float64{}
	raise := func(key string, weight float64) { weights[key] = max(weights[key], weight) }

	for _, r := range rep.runs {
		missed := r.missesSLO()
		fractionAbove := map[*compare.Latency]float64{}
		for _, l := range rep.keyLatencies() {
			fractionAbove[l] = r.fractionAboveBound(l)
			switch fraction := fractionAbove[l]; {
			case missed && fraction > 0:
				raise(l.Key+"-time", failed+fraction)
			case fraction >= 0:
				raise(l.Key+"-time", bounded+fraction)
			}
		}

		if r.isSaturated() {
			raise("waiting", failed+1)
			raise("offered", explains)
			raise("completed", explains)
		}
		if m := r.Measured(); m.Lost > 0 {
			raise("completed", failed+float64(m.Lost)/float64(max(1, m.Calls)))
			raise("offered", explains)
		}

		// Only a missed SLO needs the plots that can explain it.
		if !missed {
			continue
		}
		raise("offered", explains)
		raise(autoscalerPlotPrefix, explains)
		if fractionAbove[compare.TTFT] > 0 {
			raise("waiting", explains)
		}
		if fractionAbove[compare.TPOT] > 0 {
			raise("running", explains)
		}
		if r.Figure(summarykey.Preemptions) > 0 {
			raise("kv", explains)
		}
		if r.wasResized() {
			raise("instances", explains)
		}
	}
	return weights
}

// fractionAboveBound returns the fraction of the measured requests whose latency exceeds the bound of their class.
// It is NaN if none has such a bound.
func (r *run) fractionAboveBound(l *compare.Latency) float64 {
	var numBounded, numAbove float64
	targets := r.Targets()
	classes := r.Requests.Texts("class")
	for i, ms := range r.OfMeasured(l.Column) {
		classSLO := targets.Limits(classes.At(i))
		limit := boundOn(l, &classSLO)
		if limit == nil || math.IsNaN(ms) {
			continue
		}
		numBounded++
		if ms > *limit {
			numAbove++
		}
	}
	return numAbove / numBounded
}
