package report

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/page"
)

// timeSeries is a quantity to plot over time. Either samples returns its values at the fleet's sampling times, or
// events returns the times of the events whose rate is plotted.
type timeSeries struct {
	key, title, unit, help string
	samples, events        func(*run) []float64
}

var allTimeSeries = []timeSeries{
	{"instances", "instances in the fleet", "count", "instances that serve requests",
		func(r *run) []float64 { return r.fleetSamples.Instances }, nil},
	{"offered", "requests offered per second", "", "arrivals",
		nil, func(r *run) []float64 { return r.Requests.Numbers("arrival_ms") }},
	{"completed", "requests completed per second", "", "ends of completed requests",
		nil, func(r *run) []float64 { return r.OfCompleted("end_ms", math.NaN()) }},
	{"waiting", "requests waiting", "", "sent to an instance and not running",
		func(r *run) []float64 { return r.fleetSamples.Waiting }, nil},
	{"running", "requests running", "", "admitted by a scheduler",
		func(r *run) []float64 { return r.fleetSamples.Running }, nil},
	{"kv", "KV cache in use", "share", "blocks that running requests hold ÷ all blocks",
		func(r *run) []float64 { return r.fleetSamples.KVShare }, nil},
}

// timeSpan returns the interval that covers the requests and the fleet samples of all runs. It is at least 1 ms long.
func (rep *Report) timeSpan() (fromMs, toMs float64) {
	fromMs = math.Inf(1)
	for _, r := range rep.runs {
		for _, times := range [][]float64{
			r.Requests.Numbers("arrival_ms"),
			r.Requests.Numbers("end_ms"),
			r.fleetSamples.TimeMs,
		} {
			for _, ms := range times {
				if !math.IsNaN(ms) {
					fromMs, toMs = min(fromMs, ms), max(toMs, ms)
				}
			}
		}
	}
	fromMs = min(fromMs, toMs)
	return fromMs, max(toMs, fromMs+1)
}

func (rep *Report) timePlots() (plots []page.Plot) {
	fromMs, toMs := rep.timeSpan()
	x := page.Axis{
		Label: "time since the start of the run (minutes:seconds)",
		Unit:  page.ClockTime,
		From:  fromMs,
		To:    toMs,
	}
	plots = append(rep.latencyPlots(x), rep.triggerPlots(x)...)

	for _, s := range allTimeSeries {
		p := page.Plot{
			Key:   s.key,
			Title: s.title,
			Help:  s.help,
			Y:     page.Axis{Unit: s.unit},
			Empty: rep.runs[0].whyEmpty(),
			X:     x,
		}
		if s.samples != nil {
			p.Empty = "Not measured: instances.csv has no such samples."
		}
		plots = append(plots, rep.overlayRuns(p, func(r *run) page.Series {
			if s.samples == nil {
				return page.Series{Line: eventRate(s.events(r), fromMs, toMs)}
			}
			means, band := downsample(r.fleetSamples.TimeMs, s.samples(r), fromMs, toMs)
			if rep.hasSeveralRuns() {
				band = nil
			}
			return page.Series{Line: means, Band: band}
		}))
	}

	faults := rep.faultMarks(x)
	phases := rep.warmUpPhases(x)
	for i := range plots {
		plots[i].Events = faults
		plots[i].Phases = phases
	}
	return plots
}

// timePoints is the number of points of a line over time. assets/time.js downsamples a zoomed part alike.
const timePoints = 300

// eventRate returns the events per second as a step line, or nil without events. A step is at least a
// second long, or the whole interval.
func eventRate(timesMs []float64, fromMs, toMs float64) (line [][2]float64) {
	counts := make([]float64, int(max(1, min(timePoints/2, (toMs-fromMs)/1000))))
	binMs := (toMs - fromMs) / float64(len(counts))
	for _, ms := range timesMs {
		if !math.IsNaN(ms) {
			counts[min(len(counts)-1, int((ms-fromMs)/binMs))]++
		}
	}
	if slices.Max(counts) == 0 {
		return nil
	}

	for k, n := range counts {
		start := fromMs + float64(float64(k)*binMs)
		line = append(line,
			[2]float64{start, 1000 * n / binMs},
			[2]float64{start + binMs, 1000 * n / binMs},
		)
	}
	return line
}

// downsample returns the means of samples in bins of equal length, and the outline of the bins' extremes:
// along the highest values and back along the lowest. The samples are in order of time.
func downsample(timesMs, values []float64, fromMs, toMs float64) (means, band [][2]float64) {
	type bin struct{ number, n, sumMs, sum, low, high float64 }
	var bins []bin
	for i, v := range values {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			continue
		}
		number := math.Floor(timePoints * (timesMs[i] - fromMs) / (toMs - fromMs))
		if len(bins) == 0 || bins[len(bins)-1].number != number {
			bins = append(bins, bin{number: number, low: v, high: v})
		}
		b := &bins[len(bins)-1]
		*b = bin{number, b.n + 1, b.sumMs + timesMs[i], b.sum + v, min(b.low, v), max(b.high, v)}
	}

	for _, b := range bins {
		means = append(means, [2]float64{b.sumMs / b.n, b.sum / b.n})
		band = append(band, [2]float64{b.sumMs / b.n, b.high})
	}
	for _, b := range slices.Backward(bins) {
		band = append(band, [2]float64{b.sumMs / b.n, b.low})
	}
	return means, band
}
