package report

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

// Plots lists all plots.
func (rep *Report) Plots() []page.Plot {
	return slices.Concat(rep.distributionPlots(1), rep.timePlots(), rep.frontierPlots())
}

func (rep *Report) overlayRuns(p page.Plot, seriesOf func(*run) page.Series) page.Plot {
	for _, r := range rep.runs {
		if s := seriesOf(r); len(s.Line) > 0 {
			s.Name = r.Name
			s.Colour = r.colour
			s.Run = r.number
			if p.X.Unit == page.ClockTime {
				s.MeasuredFrom = r.warmUpEndMs()
			}
			p.Series = append(p.Series, s)
		}
	}
	return p
}

// pageDistributions leaves out the distributions that have no value, or a single one.
func (rep *Report) pageDistributions() []page.Plot {
	return lists.Filter(rep.distributionPlots(2), page.Plot.IsWorthDrawing)
}

// distributionPlots draws a curve for each run that has at least minValues values.
func (rep *Report) distributionPlots(minValues int) (plots []page.Plot) {
	latencies := []*compare.Latency{compare.TTFT, compare.TPOT, compare.E2E}
	if rep.anyRun(func(r *run) bool { return r.tasks != nil }) {
		latencies = append(latencies, compare.Makespan)
	}

	for _, l := range latencies {
		p := rep.overlayRuns(page.Plot{Key: l.Key, Title: l.Label, Help: l.Definition, Empty: rep.runs[0].whyEmpty(),
			X: page.Axis{Label: "percentile", Unit: page.Tail}, Y: page.Axis{Unit: "ms"}}, func(r *run) page.Series {
			if l == compare.Makespan {
				return page.Series{Line: tailCurve(runs.Makespans(r.tasks, math.NaN()), minValues)}
			}
			return page.Series{Line: tailCurve(r.OfMeasured(l.Column), minValues)}
		})

		_, maxX := p.Extent(0)
		p.X.To = max(1, maxX)
		addTargets(&p, rep.targetLines(l, anyPercentile, 0, p.X.To))
		plots = append(plots, p)
	}
	return plots
}

// tailCurve returns the quantiles from minimum to maximum on a tail axis that reaches at least p90.
func tailCurve(values []float64, minValues int) (points [][2]float64) {
	const perDecade = 50
	sorted := stats.Sorted(values)
	if len(sorted) < minValues {
		return nil
	}

	// On the tail axis, x is the quantile 1 - 10^-x: 1 is p90, and 2 is p99.
	for k := range int(math.Ceil(perDecade*max(1, math.Log10(2*float64(len(sorted)))))) + 1 {
		x := float64(k) / perDecade
		points = append(points, [2]float64{x, stats.Quantile(sorted, 1-math.Pow(10, -x))})
	}
	return points
}
