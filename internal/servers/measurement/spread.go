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
	return r.outputLen.median == 0 && r.outputLen.stdDev == 0 && pace.Concurrency > 1
}

// InferredSpreads returns the spread of each load whose times had to show it, in ascending order.
func InferredSpreads(loads []*Load) (spreads []float64) {
	for _, l := range loads {
		if l.spreadGuess != nil {
			spreads = append(spreads, l.spreadGuess.spread)
		}
	}
	slices.Sort(spreads)
	return spreads
}

// ShareSpread gives a load whose times show no spread the median of its sweep: the loads whose mean lengths are within
// 5 % of its own. They come from one data set, and the few requests of a light load can hide the signs.
func ShareSpread(loads []*Load) error {
	alike := func(a, b lengthStats) bool { return math.Abs(a.mean/b.mean-1) <= 0.05 }
	for _, l := range loads {
		guess := l.spreadGuess
		if guess == nil || guess.spread > 0 {
			continue
		}

		spreads := InferredSpreads(slices.DeleteFunc(slices.Clone(loads), func(other *Load) bool {
			return other.spreadGuess == nil ||
				!alike(other.spreadGuess.result.inputLen, guess.result.inputLen) ||
				!alike(other.spreadGuess.result.outputLen, guess.result.outputLen)
		}))
		guess.spread = spreads[len(spreads)/2]
		guess.options.sweepSpread = guess.spread

		rebuilt, err := guess.result.rebuildLoad(l.Name, guess.options)
		if err != nil {
			return err
		}
		l.Parts = rebuilt.Parts
		l.rebuildWith = rebuilt.rebuildWith
	}
	return nil
}

// OtherSpreads returns the load with the widest and the narrowest outputs that its times allow, if they had to show
// the spread. Idle clients show only that outputs vary by at least so much. They also idle in a last round that is
// not full, so the narrowest outputs are those of a run that filled it in the same time.
func (l *Load) OtherSpreads() (others []*Load, err error) {
	const wideSpread = 0.3
	guess := l.spreadGuess
	if guess == nil ||
		(guess.spread == 0 && guess.result.outputLen.mean == math.Round(guess.result.outputLen.mean)) {
		return nil, nil
	}

	r := guess.result
	deviations := []float64{wideSpread * r.outputLen.mean}
	if rounds := float64(r.numCompleted) / float64(l.Pace.Concurrency); rounds != math.Ceil(rounds) {
		deviations = append(deviations, r.outputDeviation(l.Pace, math.Ceil(rounds)))
	}

	for _, tokens := range deviations {
		// With a median set, rebuildLoad does not infer the deviation again.
		r.outputLen = lengthStats{mean: r.outputLen.mean, median: r.outputLen.mean, stdDev: tokens}
		other, err := r.rebuildLoad(l.Name, guess.options)
		if err != nil {
			return nil, err
		}
		others = append(others, other)
	}
	return others, nil
}
