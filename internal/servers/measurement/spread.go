package measurement

import (
	"math"
	"slices"
)

// spreadGuess is the spread (coefficient of variation) of a summary's output lengths, as inferred from its times. It
// keeps the result and the options, so that the load can be rebuilt with another spread.
type spreadGuess struct {
	spread  float64
	result  benchmarkResult
	options Options
}

// lacksDeviation reports whether a result is of a closed loop, and states only the mean of its outputs.
func (r *benchmarkResult) lacksDeviation(pace Pace) bool {
	return r.outputLen.median == 0 && r.outputLen.stdDev == 0 && pace.Concurrency > 1
}

// InferredSpreads returns the spreads of output lengths that were inferred from the loads' times, in ascending order.
func InferredSpreads(loads []*Load) (spreads []float64) {
	for _, l := range loads {
		if l.spreadGuess != nil {
			spreads = append(spreads, l.spreadGuess.spread)
		}
	}
	slices.Sort(spreads)
	return spreads
}

// ShareSpread rebuilds each load whose inferred spread is 0 with the median inferred spread of its sweep. The sweep is
// the loads whose mean lengths are within 5 % of its own. They come from one data set, and a light load may have too
// few requests to show the spread.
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

// OtherSpreads returns variants of the load with the widest and the narrowest spread of output lengths that its times
// allow. It returns nil if the spread was not inferred, or if the outputs seem to be equal. The clients' idle time
// gives only a lower bound on the spread. Clients also idle if the last round is not full, and only then is there a
// narrowest variant: that of a run which filled the round in the same time.
func (l *Load) OtherSpreads() (others []*Load, err error) {
	const wideSpread = 0.3
	guess := l.spreadGuess
	if guess == nil || (guess.spread == 0 && guess.result.outputLen.mean == math.Round(guess.result.outputLen.mean)) {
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
