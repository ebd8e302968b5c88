package compare

import (
	"math"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

// measure computes every figure of one run. Values come from summary.json where available. Request
// rows supply the resamples, the makespans and the figures that count failures.
func (c *comparison) measure(r *run) error {
	r.figures = map[variant]stats.Drawn{}
	draws, stretch := c.draws, c.stretches(r)
	if draws == nil {
		draws = &stats.Draws{}
	}
	for _, l := range Latencies {
		if l == Makespan || l.Column != "" && c.draws != nil {
			c.drawLatency(r, l, draws, r.sample(l, stretch, math.NaN()), false)
		}
		if c.infinite && (l == Makespan || r.Requests.Has(l.Column)) {
			c.drawLatency(r, l, draws, r.sample(l, stretch, math.Inf(1)), true)
		}
	}
	if c.draws != nil {
		r.drawRates(draws, stretch)
	}
	for _, f := range c.Figures {
		if drawn := r.figures[variant{key: f.Key}]; f.latency != Makespan || r.Summary.Get(f.Summary).Exists() {
			r.figures[variant{key: f.Key}] = stats.Drawn{All: r.Figure(f.Summary), Each: drawn.Each}
		}
	}
	return nil
}

// sample returns the values of a latency, using failed for incomplete requests and tasks.
func (r *run) sample(l *Latency, stretch []uint8, failed float64) *stats.Sample {
	if l != Makespan {
		return stats.NewSample(r.OfCompleted(l.Column, failed), stretch)
	}
	ofTask := make([]uint8, len(r.tasks))
	for i, t := range r.tasks {
		ofTask[i] = stretch[t.FirstRow]
	}
	return stats.NewSample(runs.Makespans(r.tasks, failed), ofTask)
}

func (c *comparison) drawLatency(r *run, l *Latency, draws *stats.Draws, s *stats.Sample, infinite bool) {
	for _, f := range c.Figures {
		switch v := (variant{f.Key, infinite}); {
		case f.latency != l:
		case f.quantile > 0:
			r.figures[v] = draws.Quantile(s, f.quantile)
		default:
			r.figures[v] = draws.Mean(s)
		}
	}
}

func (r *run) drawRates(draws *stats.Draws, stretch []uint8) {
	total := func(of func(row int) float64) (t stats.Totals) {
		for i, k := range stretch {
			if r.Completed[i] {
				t[k] += of(i)
			}
		}
		return t
	}
	column := func(name string) stats.Totals {
		values := r.Requests.Numbers(name)
		return total(func(i int) float64 { return values[i] })
	}
	ms := stats.Durations(r.Requests.Numbers("arrival_ms"), stretch, r.Figure("duration_ms"))
	r.figures[variant{key: outputThroughput}] = draws.Ratio(column("output_tokens"), ms)
	r.figures[variant{key: requestThroughput}] = draws.Ratio(total(func(int) float64 { return 1 }), ms)
	r.figures[variant{key: goodput}] = draws.Ratio(total(r.meetsTargets()), ms)
	r.figures[variant{key: cacheHits}] = draws.Ratio(column("cached_tokens_max"), column("input_tokens"))
}

// meetsTargets returns an indicator function: 1 if a request meets all latency targets, else 0.
func (r *run) meetsTargets() func(row int) float64 {
	ttft, tpot, e2e := r.Requests.Numbers(TTFT.Column), r.Requests.Numbers(TPOT.Column), r.Requests.Numbers(E2E.Column)
	maxTTFT, maxTPOT, maxE2E := r.Figure("sla.ttft_ms"), r.Figure("sla.itl_ms"), r.Figure("sla.e2e_ms")
	return func(i int) float64 {
		if ttft[i] > maxTTFT || tpot[i] > maxTPOT || e2e[i] > maxE2E {
			return 0
		}
		return 1
	}
}
