package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

// latencyPlots shows the key latencies over an axis of time, with their targets.
func (rep *Report) latencyPlots(x page.Axis) (plots []page.Plot) {
	for _, l := range rep.keyLatencies() {
		p := page.Plot{
			Key:   l.Key + "-time",
			Title: fmt.Sprintf("%.0fth percentile of the %s", 100*rep.tailQuantile(), l.Label),
			X:     x,
			Y:     page.Axis{Unit: "ms"},
			Empty: rep.runs[0].whyEmpty(),
			Help:  strings.ToUpper(l.Key) + " of the completed requests, by the time of their arrival",
		}
		p = rep.overlayRuns(p, func(r *run) page.Series {
			line, band := binnedQuantiles(r.Requests.Numbers("arrival_ms"),
				r.OfCompleted(l.Column, math.NaN()), rep.tailQuantile(), x.From, x.To)
			if rep.hasSeveralRuns() {
				band = nil
			}
			return page.Series{Line: line, Band: band}
		})

		addTargets(&p, rep.targetLines(l, rep.tailPercentile(), x.From, x.To))
		plots = append(plots, p)
	}
	return plots
}

// addTargets adds SLO lines to a plot of latencies, unless the plot is empty. It makes the y axis logarithmic if the
// values span more than a factor of 10.
func addTargets(p *page.Plot, lines []page.Series) {
	if p.Series != nil {
		p.Series = append(p.Series, lines...)
	}
	low, high := p.Extent(1)
	p.Y.Log = low > 0 && high > 10*low
}

const anyPercentile = ""

// targetLines returns a line for each bound that some run or class has on a percentile of a latency.
func (rep *Report) targetLines(l *compare.Latency, percentile string, from, to float64) (lines []page.Series) {
	add := func(ms *float64, suffix string) {
		if ms != nil && !slices.ContainsFunc(lines, func(s page.Series) bool { return s.Line[0][1] == *ms }) {
			line := page.TargetLine(from, to, *ms)
			line.Name += " " + human.Bound(*ms) + suffix
			lines = append(lines, line)
		}
	}

	for _, r := range rep.runs {
		sla := r.Targets()
		hasPlainLimits := percentile == anyPercentile || r.judgesLimitsAt(percentile)
		if hasPlainLimits {
			add(boundOn(l, sla), "")
		}
		for _, o := range r.Objectives() {
			if o.Metric == l.Key && (percentile == anyPercentile || o.Statistic == percentile) {
				add(&o.LimitMs, " for "+o.Label())
			}
		}
		for _, class := range sla.OwnTargets() {
			if hasPlainLimits {
				add(boundOn(l, new(sla.For(class.Name))), " for "+class.Name)
			}
		}
	}
	return lines
}

// boundOn returns an SLO's bound on a latency, or nil. It ignores the bounds of single classes.
func boundOn(l *compare.Latency, sla *metrics.SLA) *float64 {
	switch l {
	case compare.TTFT:
		return sla.TTFTMs
	case compare.TPOT:
		return sla.ITLMs
	case compare.E2E:
		return sla.E2EMs
	}
	return nil
}

// binnedQuantiles returns a quantile of the values in time bins of equal length, and the outline of the band between
// that quantile and the median. It rounds as the packed data does, so that assets/time.js computes the same lines.
func binnedQuantiles(timesMs, values []float64, quantile, fromMs, toMs float64) (line, band [][2]float64) {
	roundAsPacked := func(ms float64) float64 { return math.Round(ms/timeUnitMs) / (1 / timeUnitMs) }
	bins := make([][]float64, int(max(1, min(timePoints/3, (toMs-fromMs)/1000))))
	binMs := (toMs - fromMs) / float64(len(bins))
	for i, v := range values {
		if !math.IsNaN(v + timesMs[i]) {
			k := max(0, min(len(bins)-1, int((roundAsPacked(timesMs[i])-fromMs)/binMs)))
			bins[k] = append(bins[k], max(timeUnitMs, roundAsPacked(v)))
		}
	}

	for k, bin := range bins {
		if bin != nil {
			slices.Sort(bin)
			centerMs := fromMs + float64((float64(k)+0.5)*binMs)
			line = append(line, [2]float64{centerMs, stats.Quantile(bin, quantile)})
			band = append(band, [2]float64{centerMs, stats.Quantile(bin, 0.5)})
		}
	}

	slices.Reverse(band)
	return line, slices.Concat(line, band)
}

// readFaults lists the faults that occurred.
func (r *run) readFaults() (faults []page.Event, err error) {
	t, err := r.Table(rundir.FleetFile, runs.Columns{
		Texts:   []string{"order", "bucket", "pool"},
		Numbers: []string{"time_ms", "instance"},
	})
	names := instanceNames(&t)
	for i, ms := range t.Numbers("time_ms") {
		if kind := t.Texts("order").At(i); !math.IsNaN(ms) &&
			slices.Contains([]string{"crash", "hang", "slow", "restart"}, kind) {
			detail := faultName(kind) + " of " + names[i] + " at " + page.Clock(ms)
			faults = append(faults, page.Event{AtMs: ms, Name: faultName(kind), Detail: detail, Run: r.number})
		}
	}
	return faults, err
}

func faultName(kind string) string { return strings.Replace(kind, "slow", "slowdown", 1) }

// faultMarks lists the faults of all runs. If faults of one run are too close to tell apart in a plot,
// it keeps the first.
func (rep *Report) faultMarks(x page.Axis) (marks []page.Event) {
	for _, r := range rep.runs {
		lastMarkMs := math.Inf(-1)
		for _, f := range r.faultEvents {
			if f.AtMs-lastMarkMs >= (x.To-x.From)/timePoints && f.AtMs >= x.From && f.AtMs <= x.To {
				if rep.hasSeveralRuns() {
					f.Name, f.Detail = f.Name+" in "+r.Name, r.Name+": "+f.Detail
				}
				marks, lastMarkMs = append(marks, f), f.AtMs
			}
		}
	}
	return marks
}
