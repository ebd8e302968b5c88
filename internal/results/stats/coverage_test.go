package stats

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

const comparisons = 2000

func coverageIndicator(c Change, truth float64) float64 {
	low, high := c.Interval(Confidence)
	return oneIf(low <= truth && truth <= high)
}

func wantShare(t *testing.T, what string, count, of, low, high float64) {
	t.Helper()
	percent := 100 * count / of
	t.Logf("%s: %.1f %%", what, percent)
	if percent < low || percent > high {
		t.Errorf("%s: want %v to %v %%", what, low, high)
	}
}

// noisyRuns returns n run values with 1.3 % noise.
func noisyRuns(random *rand.Rand, n int, scale float64) (runs []float64) {
	for range n {
		runs = append(runs, scale*math.Exp(0.013*random.NormFloat64()))
	}
	return runs
}

func TestRepeatsCoverTheTruthAndRarelyInventAVerdict(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var covered, verdicts float64
	for range comparisons {
		var p []float64
		for range 4 {
			base, same := noisyRuns(random, 5, 1), noisyRuns(random, 5, 1)
			p = append(p, Repeats(base, same, 1).P)
		}
		verdicts += oneIf(slices.Min(Holm(p)) <= Level)

		base, slower := noisyRuns(random, 5, 1), noisyRuns(random, 5, 1.03)
		covered += coverageIndicator(Welch(base, slower), math.Log(1.03))
	}

	wantShare(t, "covered", covered, comparisons, 93, 98)
	wantShare(t, "false verdicts", verdicts, comparisons, 0, 6)
}

func TestTheAdvisedRunsFindThreePercent(t *testing.T) {
	const trials = 100
	random := rand.New(rand.NewPCG(2, 2))
	found := 0.0
	for range trials {
		base, new := noisyRuns(random, 5, 1), noisyRuns(random, 5, 1.03)
		more := RunsNeeded(base, new, 4, 0.03, Level) - 5
		base = append(base, noisyRuns(random, more, 1)...)
		new = append(new, noisyRuns(random, more, 1.03)...)

		c := Repeats(base, new, 1)
		found += oneIf(4*c.P <= Level && c.Log > 0)
	}

	wantShare(t, "found", found, trials, 80, 100)
}

// sampleServiceTimes draws the service times of n requests on two systems of equal speed. The systems share the size
// of each request and have independent noise.
func sampleServiceTimes(random *rand.Rand, n int) (service [2][]float64) {
	for range n {
		size := random.ExpFloat64()
		for side := range service {
			service[side] = append(service[side], size*(0.5+random.Float64()))
		}
	}
	return service
}

// openLoop compares the p90 latency of two half-loaded queues.
func openLoop(random *rand.Rand, bootstrap *Bootstrap) Change {
	const n = 1000
	arrival := make([]float64, n)
	for i := 1; i < n; i++ {
		arrival[i] = arrival[i-1] + 2*random.ExpFloat64()
	}

	var sides [2][]Resampled
	for side, times := range sampleServiceTimes(random, n) {
		freeAt := 0.0
		for i, at := range arrival {
			freeAt = max(freeAt, at) + times[i]
			times[i] = freeAt - at
		}
		sides[side] = []Resampled{bootstrap.Quantile(NewSample(times, stretchesOf(arrival)), 0.9)}
	}
	return bootstrap.Compare(sides[0], sides[1])
}

// closedLoop compares the throughput of two systems with four concurrent requests.
func closedLoop(random *rand.Rand, bootstrap *Bootstrap) Change {
	var sides [2][]Resampled
	var stretch []uint8
	for side, times := range sampleServiceTimes(random, 1000) {
		var arrival []float64
		freeAt := make([]float64, 4)
		for _, ms := range times {
			slot := slices.Index(freeAt, slices.Min(freeAt))
			arrival = append(arrival, freeAt[slot])
			freeAt[slot] += ms
		}

		if side == 0 {
			stretch = stretchesOf(arrival)
		}
		var counts SegmentTotals
		for _, k := range stretch {
			counts[k]++
		}
		sides[side] = []Resampled{bootstrap.Ratio(counts, Durations(arrival, stretch, slices.Max(freeAt)))}
	}
	return bootstrap.Compare(sides[0], sides[1])
}

func TestStretchesCoverOtherTraffic(t *testing.T) {
	slow.Skip(t)
	bootstrap := NewBootstrap(1)
	bootstrap.weights = bootstrap.weights[:200] // enough for a standard deviation, and quicker

	for name, compareOnce := range map[string]func(*rand.Rand, *Bootstrap) Change{
		"p90 latency":            openLoop,
		"closed-loop throughput": closedLoop,
	} {
		random := rand.New(rand.NewPCG(3, 3))
		var covered, verdicts float64
		for range comparisons {
			c := compareOnce(random, bootstrap)
			covered += coverageIndicator(c, 0)
			verdicts += oneIf(c.P <= Level)
		}

		wantShare(t, name+" covered", covered, comparisons, 93, 98)
		wantShare(t, name+" false verdicts", verdicts, comparisons, 0, 6)
	}
}
