package studypage

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/ranking"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// The keys of the plots against load begin with loadPlotPrefix.
const (
	loadPlotPrefix    = "load-"
	attainmentPlotKey = loadPlotPrefix + "attainment"
)

// loadSeries is a fleet under several loads.
type loadSeries struct {
	name         string
	points       []loadPoint
	slowerPoints []loadPoint // the latencies on slower servers
	knee         *float64    // the last load that meets the SLO, if a higher one misses it
}

type loadPoint struct {
	load        float64
	values      [4]float64 // TTFT, TPOT and E2E at the target's percentile, and the attainment
	errorRanges *metrics.Expected
	objectives  metrics.ObjectiveResults
}

func pointOf(load float64, l study.Latency, result *slo.Result) loadPoint {
	return loadPoint{
		load:       load,
		objectives: result.Objectives,
		values: [...]float64{
			page.OrNaN(l.TTFTMs),
			page.OrNaN(l.TPOTMs),
			page.OrNaN(l.E2EMs),
			result.Deciding(),
		},
	}
}

// curveOf returns a metric against the load. Of two points at one load it takes the later, which is the longer run.
func curveOf(points []loadPoint, metric func(loadPoint) float64) (curve [][2]float64) {
	for _, p := range slices.Backward(points) {
		if xy := [2]float64{p.load, metric(p)}; !math.IsNaN(xy[0] + xy[1]) {
			curve = append(curve, xy)
		}
	}
	slices.SortStableFunc(curve, func(a, b [2]float64) int { return cmp.Compare(a[0], b[0]) })
	return slices.CompactFunc(curve, func(a, b [2]float64) bool { return a[0] == b[0] })
}

// loadChart is what the plots against one load have in common.
type loadChart struct {
	series      []loadSeries
	x           page.Axis
	target      *study.Target
	kneeName    string
	kneeVerdict string // such as "meets the SLO"; "" if no load is judged
	// bandedIndex is the index of the one series that gets shaded bands. Bands of several could not be told apart.
	bandedIndex int
	slowerName  string
}

// headroomPlots shows the best fleet under more load.
func headroomPlots(r *study.Recommendation) []page.Plot {
	if r.MaxLoad != nil || len(r.UnmeasuredGPUs) > 0 {
		return nil
	}

	series := loadSeries{name: "the recommended fleet"}
	if r.Autoscaler != nil {
		series.name = "the fixed fleet"
	}
	for _, l := range r.Loads {
		series.points = append(series.points, pointOf(l.Factor, l.Latency, &l.Result))
	}

	c := loadChart{
		x:           page.Axis{Label: "multiple of the given load", From: 1},
		target:      &r.Target,
		kneeName:    "headroom",
		kneeVerdict: "meets the SLO",
	}
	if page.OrNaN(r.Headroom) > 1 {
		series.knee = r.Headroom
	}
	if r.Headroom != nil {
		c.x.Label += "; headroom: " + describeHeadroom(r)
	}
	c.series = []loadSeries{series}
	return c.plots()
}

// sweepPlots shows each series of a sweep against its load. The one with the highest knee gets the bands.
func sweepPlots(sweep *study.Sweep, trials []*ranking.Trial, expected rangesByDigest) []page.Plot {
	chart := loadChart{
		target:     &sweep.Target,
		kneeName:   "knee",
		slowerName: "up to " + roundedPercent(sweep.SlowerFactor-1) + " slower",
	}
	if sweep.HasVerdicts() {
		chart.kneeVerdict = wordsForTarget(sweep).meets
	}

	key := sweep.Target.FigureOf
	attainmentKey := attainmentColumn(&sweep.Target, recordsOfTrials(trials)).key
	highestKnee := 0.0
	for _, knee := range sweep.Knees {
		if len(knee.Labels) != len(sweep.Axes)-1 {
			continue
		}

		loadAxis := sweep.Axes[len(knee.Labels)]
		chart.x.Label = unitOf(sweep, loadAxis).plotLabel()
		series := loadSeries{
			name: pointLabelIn(sweep, sweep.Axes[:len(knee.Labels)], func(i int) string { return knee.Labels[i] }),
		}
		if knee.Fails != nil && sweep.HasVerdicts() {
			series.knee = knee.Meets
		}
		if page.OrNaN(knee.Meets) > highestKnee {
			highestKnee, chart.bandedIndex = *knee.Meets, len(chart.series)
		}

		for _, r := range trials {
			if hasRun(r.Record) && r.IsOfSeries(sweep.Axes, knee.Labels) {
				values := [...]float64{
					r.Number(key("ttft")),
					r.Number(key("tpot")),
					r.Number(key("e2e_latency")),
					r.Number(attainmentKey),
				}
				series.points = append(series.points, loadPoint{r.Number(loadAxis), values, expected[r.Record["digest"]], r.Objectives})
			}
		}
		for _, p := range sweep.Points {
			if p.Slower && p.Status == study.OK && slices.Equal(p.Labels, knee.Labels) {
				latencies := &slo.Result{Objectives: p.Objectives} // the attainment gets no band
				series.slowerPoints = append(series.slowerPoints, pointOf(page.OrNaN(p.Load), p.Latency, latencies))
			}
		}
		chart.series = append(chart.series, series)
	}
	return append(chart.plots(), chart.rangePlot()...)
}

// plots shows attainment and latencies against load, with the targets and the knees. It leaves E2E
// out unless it has a bound.
func (c *loadChart) plots() (plots []page.Plot) {
	plots = c.objectivePlots()
	if c.target.SLA.OnlyObjectives() {
		return plots
	}

	sla := *cmp.Or(c.target.SLA, &metrics.SLA{})
	bounds := [...]*float64{sla.TTFTMs, sla.ITLMs, sla.E2EMs, &c.target.Attain}
	if !c.target.JudgesPercentile() {
		clear(bounds[:3])
	}

	for i, name := range [...]string{"TTFT", "TPOT", "E2E", "attainment"} {
		metric := func(point loadPoint) float64 { return point.values[i] }
		plot := c.plot(strings.ToLower(name), c.target.Percentile()+" "+name, metric, bounds[i])
		if plot.Series != nil && (name != "E2E" || sla.E2EMs != nil) {
			plots = append(plots, plot)
		}
	}
	return plots
}

// plot draws a metric against the load and its bound, which may be nil. Without values, the plot has no series.
func (c *loadChart) plot(key, name string, metric func(loadPoint) float64, bound *float64) page.Plot {
	plot := page.Plot{
		Key:    loadPlotPrefix + key,
		Title:  name + " as the load grows",
		X:      c.x,
		Y:      page.Axis{Unit: "ms"},
		Help:   "A point is a trial.",
		Series: c.lines(metric),
	}
	if c.kneeVerdict != "" {
		plot.Help = "The " + c.kneeName + " marks the highest load that " + c.kneeVerdict + "."
	}
	if plot.Series == nil {
		return plot
	}

	isAttainment := plot.Key == attainmentPlotKey
	if !isAttainment {
		scaleLatencies(&plot, bound)
	}

	// The band spans from the predicted latencies to those on slower servers.
	s := &c.series[c.bandedIndex]
	plot.Series = c.withBand(
		plot.Series,
		c.slowerName,
		curveOf(s.points, metric),
		extendAboveTop(&plot, curveOf(s.slowerPoints, metric)),
	)
	if from, to := plot.Extent(0); bound != nil && plot.Limit == nil {
		plot.Series = append(plot.Series, page.TargetLine(min(from, c.x.From), to, *bound))
	}
	if low, _ := plot.Extent(1); isAttainment {
		plot.Title, plot.Y = "requests within the SLO as the load grows", page.Axis{Unit: "share", From: low}
	}
	return plot
}

// lines returns a line of the metric against load for each series that has values, with a mark at its knee.
func (c *loadChart) lines(metric func(loadPoint) float64) (lines []page.Series) {
	for i, s := range c.series {
		line := page.Series{
			Name:   cmp.Or(s.name, "the fleet"),
			Colour: i + 1,
			Line:   curveOf(s.points, metric),
		}
		for _, xy := range line.Line {
			m := page.Mark{At: xy, Small: true}
			if xy[0] == page.OrNaN(s.knee) {
				m = page.Mark{At: xy, Name: c.kneeName}
			}
			line.Marks = append(line.Marks, m)
		}
		if line.Line != nil {
			lines = append(lines, line)
		}
	}
	return lines
}

// extendAboveTop continues a curve that has left a plot through its fixed top, since more load does not bring it back.
func extendAboveTop(p *page.Plot, curve [][2]float64) [][2]float64 {
	_, right := p.Extent(0)
	if last := len(curve) - 1; last >= 0 && p.Y.Max > 0 && curve[last][1] > p.Y.Max && curve[last][0] < right {
		return append(curve, [2]float64{right, curve[last][1]})
	}
	return curve
}

// withBand adds the area between two curves of the banded series, if they share some loads.
func (c *loadChart) withBand(series []page.Series, name string, a, b [][2]float64) []page.Series {
	if band := page.BandBetween(a, b); band != nil {
		return append(series, page.Series{Name: name, Colour: c.bandedIndex + 1, Band: band})
	}
	return series
}

// rangePlot shows the mean TPOT within the range of real servers. That range is known for means only, so no
// plot of a percentile has it. The result is empty without a range.
func (c *loadChart) rangePlot() []page.Plot {
	if c.series == nil {
		return nil
	}

	s := c.series[c.bandedIndex]
	tpotCurve := func(part func(*metrics.Interval) float64) [][2]float64 {
		return curveOf(s.points, func(p loadPoint) float64 {
			if p.errorRanges == nil || p.errorRanges.TPOT == nil {
				return math.NaN()
			}
			return part(p.errorRanges.TPOT)
		})
	}

	low := tpotCurve(func(r *metrics.Interval) float64 { return r.Low })
	high := tpotCurve(func(r *metrics.Interval) float64 { return r.High })
	band := c.withBand(nil, "real servers, in 8 of 10 cases", low, high)
	if band == nil {
		return nil
	}

	line := page.Series{
		Name:   cmp.Or(s.name, "the fleet"),
		Colour: c.bandedIndex + 1,
		Line:   tpotCurve(func(r *metrics.Interval) float64 { return r.Predicted }),
	}
	return []page.Plot{{
		Key:    loadPlotPrefix + "mean-tpot",
		Title:  "mean TPOT and its error range",
		X:      c.x,
		Y:      page.Axis{Unit: "ms"},
		Help:   "No range is known for loads near capacity.",
		Series: append([]page.Series{line}, band...),
	}}
}

// scaleLatencies ends the y axis a little above the SLO's bound, since it does not matter by how much an overloaded
// fleet misses it. If bound is nil, or if a whole line would be hidden, the axis shows all data.
func scaleLatencies(p *page.Plot, bound *float64) {
	top := 1.5 * page.OrNaN(bound)
	low, high := p.Extent(1)
	shows := func(s page.Series) bool {
		return slices.ContainsFunc(s.Line, func(at [2]float64) bool { return at[1] <= top })
	}
	if page.All(p.Series, shows) {
		p.Y.Max = top
		p.Limit = &page.Rule{Label: "SLO " + human.Bound(*bound), At: *bound}
		return
	}
	p.Y.Log = low > 0 && high > 50*low
}
