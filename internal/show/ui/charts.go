package ui

import (
	"fmt"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// These factors set where the axes end. Each axis has a reference value: the SLO's limit for latency, the fraction of
// misses that the SLO allows for attainment, and the highest capacity for load. An axis normally ends at its "beyond"
// factor times the reference. It grows to include the point at the user's load, but the "farthest" factor limits that
// growth, because the curves would otherwise shrink to a line. farthestLoad multiplies the axis's normal end. The other
// two multiply the reference, or the best trial's value if even that trial misses the SLO.
const (
	beyondSLO, farthestLatency   = 1.5, 3
	beyondMisses, farthestMisses = 4, 10
	beyondCapacity, farthestLoad = 1.3, 8
)

func loadAxisMax(setups []*setupResult, load float64) (end float64) {
	for _, setup := range setups {
		if setup.knee != nil && setup.knee.Meets != nil {
			end = max(end, beyondCapacity**setup.knee.Meets)
			continue
		}
		for _, p := range setup.points {
			if p.Purpose != study.Given && p.Load != nil {
				end = max(end, *p.Load)
			}
		}
	}

	if end == 0 || load <= farthestLoad*end {
		end = max(end, 1.1*load)
	}
	return end
}

// loadCharts holds what the charts have in common: the form, the setups that were simulated, and the load axis.
type loadCharts struct {
	*checkedForm
	setups   []*setupResult
	loadAxis page.Axis
}

// renderCharts plots attainment, cost, TTFT and TPOT. The charts show each setup's capacity, what lower loads cost, and
// which latency limits the capacity.
func renderCharts(form *checkedForm, setups []*setupResult) g.Node {
	charts := loadCharts{checkedForm: form, setups: lists.Filter(setups, (*setupResult).wasSimulated)}
	if len(charts.setups) == 0 || form.isBatch() {
		return nil
	}

	charts.loadAxis = page.Axis{
		Label: form.loadUnit(),
		Max:   loadAxisMax(charts.setups, form.userLoad()),
	}
	if form.loadKind() == byConcurrency || form.loadKind() == byUsers {
		charts.loadAxis.Unit = "count"
	}
	if form.userLoad() > charts.loadAxis.Max {
		charts.loadAxis.Label += "; your load of " + formatExact(form.userLoad()) + " lies far to the right"
	}

	note := "The curves even out the noise between runs."
	if form.limitOnPercentile(ttftField) != "" && form.limitOnPercentile(tpotField) != "" {
		note = "A request must meet both times, so the capacity can end while TTFT and TPOT are each below their line. " + note
	}

	legend := func(sample g.Node, text string) g.Node {
		return h.Span(h.Class("key"), sample, g.Text(text))
	}
	return h.Section(h.Class("panel"),
		page.Toolbar(legend(setupChip(charts.setups[0].letter), "capacity: the highest load that meets the SLO"),
			legend(h.I(h.Class("dot")), "at your load"),
			legend(h.I(h.Class("slower")), "servers "+slowerLabel+", and their capacity")),
		h.Div(
			h.Class("plots"),
			g.Iff(form.hasPlainLimits(), charts.attainmentChart),
			charts.costChart(),
			charts.latencyCharts(),
		),
		hint(note))
}

// renderChart draws a plot. sloLabel labels the SLO's line, and is placed beside the title, where no curve can cross it.
func renderChart(p page.Plot, sloLabel string, notes ...g.Node) g.Node {
	return page.HTMLPlot(p, 440, 190, page.Paragraph("axis", p.X.Label), page.Paragraph("target", sloLabel), g.Group(notes))
}

// plotAgainstLoad returns the plot of a metric, without its y axis, and the values at the user's load.
func (c loadCharts) plotAgainstLoad(key, title string, metric trialMetric) (plot page.Plot, atLoad []float64) {
	plot = page.Plot{
		Key:   key,
		Title: title,
		Empty: "No request has this figure.",
		X:     c.loadAxis,
		Here:  &page.Rule{Label: "your load", At: c.userLoad()},
	}
	for _, slower := range []bool{true, false} {
		for _, setup := range c.setups {
			if s := setup.curve(metric, slower, c.userLoad()); s.Line != nil {
				plot.Series = append(plot.Series, s)
			}
		}
	}

	for _, setup := range c.setups {
		if value := metric.valueAt(*setup.trialAtUserLoad()); value != nil {
			atLoad = append(atLoad, *value)
		}
	}
	return plot, atLoad
}

func (c loadCharts) attainmentChart() g.Node {
	const margin = 0.04 // a fraction of the axis, so that a line along 100 % is not clipped
	title := "Requests within the SLO"
	if c.setups[0].trialAtUserLoad().Objectives != nil {
		title = "Requests within their limits"
	}
	plot, atLoad := c.plotAgainstLoad("attainment", title, attainmentMetric)
	target := toNumber(c.get(attainField)) / 100

	var notes g.Group
	for _, setup := range c.setups {
		// A trial can reach the target and still fail because it is overloaded, which the curve cannot show.
		points, knee := setup.trialsByLoad(false)
		if slices.ContainsFunc(points, func(p study.Point) bool {
			return isAtLoad(p, knee.Fails) && p.Overloaded && p.Deciding() >= target
		}) {
			notes = append(notes, hint("Beyond its capacity, setup "+strings.ToUpper(setup.letter)+
				" is overloaded: its queue keeps growing, so it misses the SLO even above the line."))
		}
	}

	// Zoom the y axis in on the range just below 100 %.
	allowedMisses := max(1-target, 0.001)
	misses := 1 - slices.Min(append(atLoad, 1))
	_, best := plot.Extent(1)
	span := min(max(beyondMisses*allowedMisses, 1.15*misses), farthestMisses*max(allowedMisses, 1-best), 1)
	plot.Y = page.Axis{Unit: "share", From: 1 - span, Max: 1 + float64(margin*span)}
	plot.Floor = &page.Rule{At: target}
	return renderChart(plot, "SLO "+human.Percent(target), notes)
}

// latencyCharts plots each objective, and then TTFT and TPOT unless only objectives limit them.
func (c loadCharts) latencyCharts() (charts g.Group) {
	var objectives metrics.ObjectiveResults
	for _, setup := range c.setups {
		objectives = slo.Worst(objectives, setup.trialAtUserLoad().Objectives)
	}
	for i, o := range objectives {
		charts = append(charts, c.latencyChart(fmt.Sprint("objective-", i+1), o.Label(), objectiveMetric(o), o.LimitMs))
	}

	addPlain := func(title string, metric trialMetric, limit formField) {
		if c.plainLimit(limit) == c.get(limit) {
			title += ", " + c.setups[0].trialAtUserLoad().Percentile
			charts = append(charts, c.latencyChart(limit.name, title, metric, toNumber(c.limitOnPercentile(limit))))
		}
	}
	addPlain("Time to first token", ttftMetric, ttftField)
	addPlain("Time per output token", tpotMetric, tpotField)
	return charts
}

// latencyChart plots a latency. limitMs is 0 if it has no limit.
func (c loadCharts) latencyChart(key, title string, metric trialMetric, limitMs float64) g.Node {
	plot, atLoad := c.plotAgainstLoad(key, title, metric)
	plot.Y.Unit = "ms"

	// Without a limit, scale the axis to the marked trials: a latency far beyond the capacity
	// would dwarf those that matter.
	if limitMs == 0 {
		for _, s := range plot.Series {
			for _, mark := range s.Marks {
				plot.Y.Max = max(plot.Y.Max, beyondSLO*mark.At[1])
			}
		}
		return renderChart(plot, "")
	}

	best, _ := plot.Extent(1)
	plot.Y.Max = min(
		max(beyondSLO*limitMs, 1.1*slices.Max(append(atLoad, 0))),
		farthestLatency*max(limitMs, best),
	)
	plot.Limit = &page.Rule{At: limitMs}
	return renderChart(plot, "SLO "+human.Bound(limitMs))
}

func (c loadCharts) costChart() g.Node {
	plot := page.Plot{
		Key: "cost", Title: "Cost of a million output tokens", Y: page.Axis{Unit: page.USD, Log: true},
		X: page.Axis{Label: "tokens/s per user, at the loads that meet the SLO"},
	}

	var missing []string
	for _, setup := range c.setups {
		name := "Setup " + strings.ToUpper(setup.letter)
		if s := setup.costCurve(c.userLoad()); s.Line != nil {
			plot.Series = append(plot.Series, s)
		} else if optional.Or(setup.trialAtUserLoad().USDPerHour, 0) == 0 {
			missing = append(missing, name+" has no price: enter its “"+priceField.label+"”.")
		} else if setup.hasEnded() {
			missing = append(missing, name+" has no curve, because this chart shows only loads that meet the SLO.")
		}
	}

	plot.Empty = strings.Join(missing, " ")
	plot.X.From, _ = plot.Extent(0)
	return renderChart(plot, "", hint(plot.Empty))
}
