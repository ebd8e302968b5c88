package stats

import (
	"math"
	"slices"
	"sort"
)

// Paired compares a positive metric of two or more pairs of runs: Student's interval and test on the
// logarithms of new ÷ base. It assumes that the pairs are independent.
func Paired(base, new []float64) Change {
	logs := make([]float64, len(base))
	for i := range logs {
		logs[i] = math.Log(new[i] / base[i])
	}
	slices.Sort(logs)
	return studentTest(Mean(logs), logs)
}

// PairedMeans is [Paired] for the ratio of two arithmetic means, which must be above 0. Single values may
// be 0. The error is that of the ratio estimator (Cochran, Sampling Techniques, chapter 6).
func PairedMeans(base, new []float64) Change {
	baseMean := Mean(Sorted(base))
	newMean := Mean(Sorted(new))
	residuals := make([]float64, len(base))
	for i := range residuals {
		residuals[i] = new[i]/newMean - base[i]/baseMean
	}
	slices.Sort(residuals)
	return studentTest(math.Log(newMean/baseMean), residuals)
}

// studentTest applies a t-test to a log ratio, using the standard error of the mean of samples.
func studentTest(log float64, samples []float64) Change {
	n := float64(len(samples))
	c := Change{
		Log:     log,
		Error:   math.Sqrt(variance(samples) / n),
		Freedom: n - 1,
		P:       1,
	}
	if log != 0 {
		c.P = studentTails(log/c.Error, c.Freedom)
	}
	return c
}

// PairsNeeded is [RunsNeeded] for a change that [Paired] or [PairedMeans] has returned.
func PairsNeeded(c Change, numPrimary int, change, level float64) int {
	const minPairs, maxPairs = 5, 1 << 24
	maxVariance := c.Error * c.Error * (c.Freedom + 1) * varianceBound(c.Freedom)
	return minPairs + sort.Search(maxPairs-minPairs, func(i int) bool {
		n := float64(minPairs + i)
		return n >= maxVariance*precisionNeeded(n-1, numPrimary, change, level)
	})
}
