package compare

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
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
		if f.perUnit {
			r.figures[variant{key: f.Key}] = stats.Drawn{All: c.amount(r, &f.Measure)}
		} else if drawn := r.figures[variant{key: f.Key}]; f.latency != Makespan || r.Summary.Get(f.Summary).Exists() {
			r.figures[variant{key: f.Key}] = stats.Drawn{All: r.value(&f.Measure), Each: drawn.Each}
		}
	}
	return nil
}

// amount returns what a mean request or task of a run uses.
func (c *comparison) amount(r *run, m *Measure) float64 {
	total := r.value(m)
	switch {
	case m.Key == outputTokens:
		total *= 1 + r.trace().OtherChoiceShare
	case m.Key == modelTime && total > 0:
		return total
	case m.Key == modelTime:
		total = r.ModelMs()
	}
	if c.Unit == PerTask {
		return total / r.CountTasks()
	}
	return total / r.Figure(summarykey.AccountingCompleted)
}

// value returns a figure from the summary, or NaN.
func (r *run) value(m *Measure) float64 {
	if m.Key == attainment && !r.Targets().BoundsTasks() { // older summaries lack the key
		return r.Attainment()
	}
	switch m.Key {
	case cacheHits:
		return r.hitRatio()
	case uncachedTokens:
		return r.Figure(summarykey.TotalInputTokens) * (1 - r.hitRatio())
	}
	return r.Figure(m.Summary)
}

// sample returns the values of a latency, with ifLost for lost requests and tasks.
func (r *run) sample(l *Latency, stretch []uint8, ifLost float64) *stats.Sample {
	if l == Makespan {
		ofTask := make([]uint8, len(r.tasks))
		for i, t := range r.tasks {
			ofTask[i] = stretch[t.FirstRow]
		}
		return stats.NewSample(r.makespans(ifLost), ofTask)
	}
	values, stretch := r.latencies(l, ifLost), slices.Clip(stretch)
	if r.Calls > r.Lost && !slices.ContainsFunc(values, func(ms float64) bool { return ms < math.Inf(1) }) {
		return stats.NewSample(nil, nil) // completed calls lack this latency
	}
	for i := range r.unlisted { // they have no arrival, so all stretches share them
		values, stretch = append(values, ifLost), append(stretch, uint8(i%stats.Stretches))
	}
	return stats.NewSample(values, stretch)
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
	total := func(rows []bool, values []float64) (t stats.Totals) {
		for i, k := range stretch {
			if rows[i] {
				t[k] += values[i]
			}
		}
		return t
	}
	column := func(name string) stats.Totals { return total(r.served, r.Requests.Numbers(name)) }
	ones, arrival := slices.Repeat([]float64{1}, r.Requests.Len), slices.Clone(r.Requests.Numbers("arrival_ms"))
	for i, at := range arrival {
		arrival[i] = max(at, r.StartMs)
	}
	ms := stats.Durations(arrival, stretch, r.EndMs)
	served := total(r.served, ones)
	good := total(r.withinTargets(), ones)
	due := total(r.lost, ones)
	for k := range due {
		due[k] += served[k] + float64(r.unlisted)/stats.Stretches
	}
	r.figures[variant{key: outputThroughput}] = draws.Ratio(r.asProduced(column("output_tokens")), ms)
	r.figures[variant{key: requestThroughput}] = draws.Ratio(served, ms)
	r.figures[variant{key: goodput}] = draws.Ratio(good, ms)
	r.figures[variant{key: attainment}] = draws.Ratio(good, due)
	r.figures[variant{key: cacheHits}] = draws.Ratio(column("cached_tokens"), column("input_tokens"))
}

// asProduced scales the output tokens of the requests that ended in a window to those that were produced in it,
// which the summary's rate counts.
func (r *run) asProduced(tokens stats.Totals) stats.Totals {
	produced := r.Figure(summarykey.OutputThroughput) * (r.EndMs - r.StartMs) / 1000
	if ended := lists.Sum(tokens[:]); r.Windowed && produced > 0 && ended > 0 {
		for k := range tokens {
			tokens[k] *= produced / ended
		}
	}
	return tokens
}

// withinTargets marks the requests that were served in full and meet all latency targets of their class.
func (r *run) withinTargets() []bool {
	ttft := r.latencies(TTFT, math.NaN())
	tpot := r.Requests.Numbers(TPOT.Column)
	e2e := r.Requests.Numbers(E2E.Column)
	output, wanted := r.Requests.Numbers("output_tokens"), r.Requests.Numbers("requested_output_tokens")
	sla, classes := r.Targets(), r.Requests.Texts("class")
	above := func(ms float64, bound *float64) bool { return bound != nil && ms > *bound }
	good := make([]bool, r.Requests.Len)
	for i := range good {
		most := sla.For(classes.At(i))
		isLate := above(ttft[i], most.TTFTMs) || above(tpot[i], most.ITLMs) || above(e2e[i], most.E2EMs)
		isCutShort := r.Clipped > 0 && output[i] < wanted[i]
		good[i] = r.served[i] && !isLate && !isCutShort
	}
	return good
}
