package measurement

import (
	"math"
	"slices"
)

// spreadGuess is the coefficient of variation of a summary's outputs as its times show it, with what rebuilds its load.
type spreadGuess struct {
	spread  float64
	result  benchmarkResult
	options Options
}

// lacksDeviation reports whether a result is of a closed loop, and states only the mean of its outputs.
func (r *benchmarkResult) lacksDeviation(pace Pace) bool {
	return r.output.median == 0 && r.output.deviation == 0 && pace.Concurrency > 1
}

// InferredSpreads returns the spread of each load whose times had to show it, in ascending order.
func InferredSpreads(loads []*Load) (spreads []float64) {
	for _, l := range loads {
		if l.guess != nil {
			spreads = append(spreads, l.guess.spread)
		}
	}
	slices.Sort(spreads)
	return spreads
}

// ShareSpread gives a load whose times show no spread the median of its sweep: the loads whose mean lengths are within
// 5 % of its own. They come from one data set, and the few requests of a light load can hide the signs.
func ShareSpread(loads []*Load) error {
	alike := func(a, b lengths) bool { return math.Abs(a.mean/b.mean-1) <= 0.05 }
	for _, l := range loads {
		g := l.guess
		if g == nil || g.spread > 0 {
			continue
		}
		spreads := InferredSpreads(slices.DeleteFunc(slices.Clone(loads), func(other *Load) bool {
			return other.guess == nil || !alike(other.guess.result.input, g.result.input) || !alike(other.guess.result.output, g.result.output)
		}))
		g.spread = spreads[len(spreads)/2]
		g.options.sweepSpread = g.spread
		again, err := g.result.rebuild(l.Name, g.options)
		if err != nil {
			return err
		}
		l.Parts = again.Parts
		l.rebuildWith = again.rebuildWith
	}
	return nil
}

// OtherSpreads returns the load with the widest and the narrowest outputs that its times allow, if they had to show
// the spread. Idle clients show only that outputs vary by at least so much. They also idle in a last round that is
// not full, so the narrowest outputs are those of a run that filled it in the same time.
func (l *Load) OtherSpreads() (others []*Load, err error) {
	const wideSpread = 0.3
	g := l.guess
	if g == nil || g.spread == 0 && g.result.output.mean == math.Round(g.result.output.mean) {
		return nil, nil
	}
	r := g.result
	deviations := []float64{wideSpread * r.output.mean}
	if rounds := float64(r.completed) / float64(l.Pace.Concurrency); rounds != math.Ceil(rounds) {
		deviations = append(deviations, r.outputDeviation(l.Pace, math.Ceil(rounds)))
	}
	for _, tokens := range deviations {
		r.output = lengths{mean: r.output.mean, median: r.output.mean, deviation: tokens}
		other, err := r.rebuild(l.Name, g.options)
		if err != nil {
			return nil, err
		}
		others = append(others, other)
	}
	return others, nil
}
