package report

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

// Plot describes a chart for the HTML page or an SVG file.
type Plot struct {
	Key    string   `json:"key"`
	Title  string   `json:"title"`
	Help   string   `json:"-"`
	X      Axis     `json:"x"`
	Y      Axis     `json:"y"`
	Series []Series `json:"series"`
	Empty  string   `json:"-"` // shown if there are no series
}

// Axis describes an axis. The unit tail is −log10(1 − share): it gives p99.9 as much room as p90.
type Axis struct {
	Label string `json:"label"`
	Unit  string `json:"unit"`
	Log   bool   `json:"log"`
}

const tail = "tail"

// Series is a line with optional named points.
type Series struct {
	Name   string       `json:"name"`
	Colour int          `json:"colour"` // 1-based
	Run    int          `json:"run"`    // 1-based; 0 if it spans several runs
	Line   [][2]float64 `json:"line"`
	Marks  []Mark       `json:"marks,omitempty"`
}

// Mark is a point that represents a run.
type Mark struct {
	Name string     `json:"name"`
	Run  int        `json:"run"`
	At   [2]float64 `json:"at"`
}

// Plots lists all plots.
func (rep *Report) Plots() []Plot {
	return slices.Concat(rep.distributions(), rep.timePlots(), rep.frontiers())
}

// overlay adds a line to p for each run that has data.
func (rep *Report) overlay(p Plot, line func(*run) [][2]float64) Plot {
	for _, r := range rep.runs {
		if points := line(r); len(points) > 0 {
			p.Series = append(p.Series, Series{Name: r.Name, Colour: r.number, Run: r.number, Line: points})
		}
	}
	return p
}

func (rep *Report) distributions() (plots []Plot) {
	list := []*compare.Latency{compare.TTFT, compare.TPOT, compare.E2E}
	if rep.anyRun(func(r *run) bool { return r.tasks != nil }) {
		list = append(list, compare.Makespan)
	}
	for _, l := range list {
		p := rep.overlay(Plot{Key: l.Key, Title: l.Label, Help: l.Definition, Empty: rep.runs[0].whyEmpty(),
			X: Axis{Label: "percentile", Unit: tail}, Y: Axis{Unit: "ms"}}, func(r *run) [][2]float64 {
			if l == compare.Makespan {
				return tailCurve(runs.Makespans(r.tasks, math.NaN()))
			}
			return tailCurve(r.OfCompleted(l.Column, math.NaN()))
		})
		low, high := p.extent(1)
		p.Y.Log = low > 0 && high > 10*low
		plots = append(plots, p)
	}
	return plots
}

// extent returns the minimum and maximum coordinate on axis 0 or 1.
func (p *Plot) extent(axis int) (low, high float64) {
	low, high = math.Inf(1), math.Inf(-1)
	for _, s := range p.Series {
		for _, point := range s.Line {
			low, high = min(low, point[axis]), max(high, point[axis])
		}
		for _, m := range s.Marks {
			low, high = min(low, m.At[axis]), max(high, m.At[axis])
		}
	}
	return low, high
}

// tailCurve returns the quantiles from minimum to maximum on a tail axis that reaches at least p90.
func tailCurve(values []float64) (points [][2]float64) {
	const perDecade = 50
	sorted := stats.Sorted(values)
	if len(sorted) == 0 {
		return nil
	}
	for k := range int(math.Ceil(perDecade*max(1, math.Log10(2*float64(len(sorted)))))) + 1 {
		x := float64(k) / perDecade
		points = append(points, [2]float64{x, stats.Quantile(sorted, 1-math.Pow(10, -x))})
	}
	return points
}

// timeSeries is a quantity over time: samples of the fleet or, without them, a rate of events.
type timeSeries struct {
	key, title, unit, help string
	samples, events        func(*run) []float64
}

var allTimeSeries = []timeSeries{
	{"offered", "requests offered per second", "", "arrivals", nil, func(r *run) []float64 { return r.Requests.Numbers("arrival_ms") }},
	{"completed", "requests completed per second", "", "ends of completed requests", nil, func(r *run) []float64 { return r.OfCompleted("end_ms", math.NaN()) }},
	{"waiting", "requests waiting", "", "sent to an instance and not running", func(r *run) []float64 { return r.fleet.Waiting }, nil},
	{"running", "requests running", "", "admitted by a scheduler", func(r *run) []float64 { return r.fleet.Running }, nil},
	{"kv", "KV cache in use", "share", "blocks that running requests hold ÷ all blocks", func(r *run) []float64 { return r.fleet.KVShare }, nil},
	{"instances", "instances", "count", "instances that serve requests", func(r *run) []float64 { return r.fleet.Instances }, nil},
}

// span returns the interval from the first arrival of any run to the last end.
func (rep *Report) span() (fromMs, toMs float64) {
	fromMs = math.Inf(1)
	for _, r := range rep.runs {
		for _, ms := range slices.Concat(r.Requests.Numbers("arrival_ms"), r.Requests.Numbers("end_ms"), r.fleet.TimeMs) {
			if !math.IsNaN(ms) {
				fromMs, toMs = min(fromMs, ms), max(toMs, ms)
			}
		}
	}
	fromMs = min(fromMs, toMs)
	return fromMs, max(toMs, fromMs+1)
}

func (rep *Report) timePlots() (plots []Plot) {
	from, to := rep.span()
	for _, s := range allTimeSeries {
		p := Plot{Key: s.key, Title: s.title, Help: s.help, X: Axis{Label: "seconds"}, Y: Axis{Unit: s.unit}, Empty: rep.runs[0].whyEmpty()}
		if s.samples != nil {
			p.Empty = "Not measured: instances.csv has no such samples."
		}
		plots = append(plots, rep.overlay(p, func(r *run) [][2]float64 { return s.downsample(r, from, to) }))
	}
	return plots
}

// downsample returns the mean or the rate in each of at most 200 time bins.
func (s *timeSeries) downsample(r *run, fromMs, toMs float64) (points [][2]float64) {
	var times, values []float64
	if s.samples != nil {
		times, values = r.fleet.TimeMs, s.samples(r)
	} else {
		times = s.events(r)
		values = times
	}
	bins := int(min(200, math.Ceil((toMs-fromMs)/1000)))
	width, sums, counts := (toMs-fromMs)/float64(bins), make([]float64, bins), make([]float64, bins)
	for i, v := range values {
		if !math.IsNaN(v) {
			k := min(bins-1, int((times[i]-fromMs)/width))
			sums[k] += v
			counts[k]++
		}
	}
	for k, n := range counts {
		switch seconds := (fromMs + float64((float64(k)+0.5)*width)) / 1000; {
		case s.samples == nil && slices.Max(counts) > 0:
			points = append(points, [2]float64{seconds, 1000 * n / width})
		case n > 0:
			points = append(points, [2]float64{seconds, sums[k] / n})
		}
	}
	return points
}
