package studypage

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// The keys of the plots against load begin with loadPlot.
const (
	loadPlot       = "load-"
	attainmentPlot = loadPlot + "attainment"
)

// loadSeries is a fleet under several loads.
type loadSeries struct {
	name   string
	points []loadPoint
	slower []loadPoint // the latencies on slower servers
	knee   *float64    // the last load that meets the SLO, if a higher one misses it
}

type loadPoint struct {
	load     float64
	figures  [4]float64 // TTFT, TPOT and E2E at the target's percentile, and the attainment
	expected *metrics.Expected
}

func pointOf(load float64, l study.Latency, attainment *float64) loadPoint {
	return loadPoint{load: load, figures: [...]float64{page.OrNaN(l.TTFTMs), page.OrNaN(l.TPOTMs), page.OrNaN(l.E2EMs), page.OrNaN(attainment)}}
}

// curveOf returns a figure against the load. Of two points at one load it takes the later, which is the longer run.
func curveOf(points []loadPoint, figure func(loadPoint) float64) (curve [][2]float64) {
	for _, p := range slices.Backward(points) {
		if at := [2]float64{p.load, figure(p)}; !math.IsNaN(at[0] + at[1]) {
			curve = append(curve, at)
		}
	}
	slices.SortStableFunc(curve, func(a, b [2]float64) int { return cmp.Compare(a[0], b[0]) })
	return slices.CompactFunc(curve, func(a, b [2]float64) bool { return a[0] == b[0] })
}

// loadChart is what the plots against one load have in common.
type loadChart struct {
	series   []loadSeries
	x        page.Axis
	target   *study.Target
	kneeName string
	// banded is the index of the series that gets the bands, since several could not be told apart.
	banded     int
	slowerName string
}

// headroomPlots shows the best fleet under more load.
func headroomPlots(r *study.Recommendation) []page.Plot {
	if r.MaxLoad != nil {
		return nil
	}
	series := loadSeries{name: "the recommended fleet"}
	for _, l := range r.Loads {
		series.points = append(series.points, pointOf(l.Factor, l.Latency, cmp.Or(l.Lowest, l.Attainment)))
	}
	c := loadChart{x: page.Axis{Label: "multiple of the given load", From: 1}, target: &r.Target, kneeName: "headroom"}
	if page.OrNaN(r.Headroom) > 1 {
		series.knee = r.Headroom
	}
	if r.Headroom != nil {
		c.x.Label += "; headroom: " + headroom(r)
	}
	c.series = []loadSeries{series}
	return c.plots()
}

// sweepPlots shows each series of a sweep against its load. The one with the highest knee gets the bands.
func sweepPlots(w *study.Sweep, records []study.Record, expected ranges) []page.Plot {
	c := loadChart{target: &w.Target, kneeName: "knee", slowerName: "up to " + wholePercent(w.SlowerFactor-1) + " slower"}
	key := w.Target.FigureOf
	attainment := attainmentColumn(&w.Target, records).key
	highest := 0.0
	for _, k := range w.Knees {
		if len(k.Labels) != len(w.Axes)-1 {
			continue
		}
		load := w.Axes[len(k.Labels)]
		c.x.Label = loadAxes[load]
		s := loadSeries{name: pointLabel(w.Axes[:len(k.Labels)], func(i int) string { return k.Labels[i] })}
		if k.Fails != nil {
			s.knee = k.Meets
		}
		if page.OrNaN(k.Meets) > highest {
			highest, c.banded = *k.Meets, len(c.series)
		}
		for _, r := range records {
			if r["status"] == string(study.OK) && isOfSeries(r, w.Axes, k.Labels) {
				figures := [...]float64{r.Number(key("ttft")), r.Number(key("tpot")), r.Number(key("e2e_latency")), r.Number(attainment)}
				s.points = append(s.points, loadPoint{r.Number(load), figures, expected[r["digest"]]})
			}
		}
		for _, p := range w.Points {
			if p.Slower && p.Status == study.OK && slices.Equal(p.Labels, k.Labels) {
				s.slower = append(s.slower, pointOf(page.OrNaN(p.Load), p.Latency, nil))
			}
		}
		c.series = append(c.series, s)
	}
	return append(c.plots(), c.rangePlot()...)
}

// plots shows attainment and latencies against load, with the targets and the knees. It leaves E2E
// out unless it has a bound.
func (c *loadChart) plots() (plots []page.Plot) {
	sla := *cmp.Or(c.target.SLA, &metrics.SLA{})
	bounds := [...]*float64{sla.TTFTMs, sla.ITLMs, sla.E2EMs, &c.target.Attain}
	for i, name := range [...]string{"TTFT", "TPOT", "E2E", "attainment"} {
		p := page.Plot{Key: loadPlot + strings.ToLower(name), Title: c.target.Percentile() + " " + name + " as the load grows", X: c.x, Y: page.Axis{Unit: "ms"},
			Help: "The " + c.kneeName + " marks the highest load that meets the SLO."}
		figure := func(point loadPoint) float64 { return point.figures[i] }
		p.Series = c.lines(figure)
		if p.Series == nil || name == "E2E" && bounds[i] == nil {
			continue
		}
		isShare := p.Key == attainmentPlot
		if !isShare {
			scaleLatencies(&p, bounds[i])
		}
		s := &c.series[c.banded]
		p.Series = c.withBand(p.Series, c.slowerName, curveOf(s.points, figure), staysAbove(&p, curveOf(s.slower, figure)))
		if from, to := p.Extent(0); bounds[i] != nil && p.Limit == nil {
			p.Series = append(p.Series, page.TargetLine(min(from, c.x.From), to, *bounds[i]))
		}
		if low, _ := p.Extent(1); isShare {
			p.Title, p.Y = "requests within the SLO as the load grows", page.Axis{Unit: "share", From: low}
		}
		plots = append(plots, p)
	}
	return plots
}

// lines returns a figure of each series that has it.
func (c *loadChart) lines(figure func(loadPoint) float64) (all []page.Series) {
	for i, s := range c.series {
		line := page.Series{Name: cmp.Or(s.name, "the fleet"), Colour: i + 1, Line: curveOf(s.points, figure)}
		for _, at := range line.Line {
			m := page.Mark{At: at, Small: true}
			if at[0] == page.OrNaN(s.knee) {
				m = page.Mark{At: at, Name: c.kneeName}
			}
			line.Marks = append(line.Marks, m)
		}
		if line.Line != nil {
			all = append(all, line)
		}
	}
	return all
}

// staysAbove continues a curve that has left a plot through its fixed top, since more load does not bring it back.
func staysAbove(p *page.Plot, curve [][2]float64) [][2]float64 {
	_, right := p.Extent(0)
	if last := len(curve) - 1; last >= 0 && p.Y.Max > 0 && curve[last][1] > p.Y.Max && curve[last][0] < right {
		return append(curve, [2]float64{right, curve[last][1]})
	}
	return curve
}

// withBand adds the area between two curves of the banded series, if they share some loads.
func (c *loadChart) withBand(all []page.Series, name string, a, b [][2]float64) []page.Series {
	if band := page.Between(a, b); band != nil {
		return append(all, page.Series{Name: name, Colour: c.banded + 1, Band: band})
	}
	return all
}

// rangePlot shows the mean TPOT within the range of real servers. That range is known for means only, so no
// plot of a percentile has it. The result is empty without a range.
func (c *loadChart) rangePlot() []page.Plot {
	if c.series == nil {
		return nil
	}
	s := c.series[c.banded]
	of := func(part func(*metrics.Interval) float64) [][2]float64 {
		return curveOf(s.points, func(p loadPoint) float64 {
			if p.expected == nil || p.expected.TPOT == nil {
				return math.NaN()
			}
			return part(p.expected.TPOT)
		})
	}
	low := of(func(r *metrics.Interval) float64 { return r.Low })
	high := of(func(r *metrics.Interval) float64 { return r.High })
	band := c.withBand(nil, "real servers, in 8 of 10 cases", low, high)
	if band == nil {
		return nil
	}
	line := page.Series{Name: cmp.Or(s.name, "the fleet"), Colour: c.banded + 1, Line: of(func(r *metrics.Interval) float64 { return r.Predicted })}
	return []page.Plot{{Key: loadPlot + "mean-tpot", Title: "mean TPOT and its error range", X: c.x, Y: page.Axis{Unit: "ms"},
		Help: "No range is known for loads near capacity.", Series: append([]page.Series{line}, band...)}}
}

// scaleLatencies ends the y axis a little above a bound, which may be nil: it does not matter by how much an
// overloaded fleet misses that. The axis shows all data if that would hide a line.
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
