package stats

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// Mean returns the arithmetic mean, exact if all values are equal, and NaN if there are none.
func Mean(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	if Constant(values) {
		return values[0]
	}
	return lists.Sum(values) / float64(len(values))
}

// GeometricMean returns the geometric mean, or the arithmetic mean if a value is not positive.
func GeometricMean(values []float64) float64 {
	if Constant(values) || slices.Min(values) <= 0 {
		return Mean(values)
	}
	return math.Exp(Mean(sortedLogs(values)))
}

// Constant reports whether all values are equal.
func Constant(values []float64) bool {
	return !slices.ContainsFunc(values, func(v float64) bool { return v != values[0] })
}

// Variation returns the coefficient of variation, using the sample standard deviation. It returns NaN
// for fewer than two values.
func Variation(values []float64) float64 {
	v := variance(values)
	if v == 0 {
		return 0
	}
	return math.Sqrt(v) / Mean(values)
}

// Sorted returns the values that are not NaN, in ascending order.
func Sorted(values []float64) []float64 {
	sorted := slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	slices.Sort(sorted)
	return sorted
}

// Quantile returns the sample at the rounded rank (n − 1) × q, or NaN without samples.
func Quantile(sorted []float64, q float64) float64 {
	if len(sorted) == 0 {
		return math.NaN()
	}
	return sorted[quantileIndex(len(sorted), q)]
}

func quantileIndex(n int, q float64) int { return int(float64(float64(n-1)*q) + 0.5) }

func variance(values []float64) float64 {
	if len(values) < 2 {
		return math.NaN()
	}
	mean, squares := Mean(values), 0.0
	for _, v := range values {
		squares += float64((v - mean) * (v - mean))
	}
	return squares / float64(len(values)-1)
}

// sortedLogs returns the logarithms, sorted so that the order of runs cannot affect a result.
func sortedLogs(values []float64) []float64 {
	logs := make([]float64, len(values))
	for i, v := range values {
		logs[i] = math.Log(v)
	}
	slices.Sort(logs)
	return logs
}

// SplitBimodal reports whether 8 or more positive values fall into two groups that are over 2 % apart.
// lower is the size of the lower group of the best split.
func SplitBimodal(values []float64) (lower int, found bool) {
	logs, n := sortedLogs(values), float64(len(values))
	if n < groupLimits[0].n {
		return 0, false
	}

	// The best split explains the largest fraction of the sum of squares, with at least two values in each group.
	squares := variance(logs) * (n - 1)
	maxExplained := 0.0
	logGap := 0.0
	for k := 2; k <= len(logs)-2; k++ {
		d := Mean(logs[k:]) - Mean(logs[:k])
		if explained := float64(k) * (n - float64(k)) / n * d * d / squares; explained >= maxExplained {
			maxExplained = explained
			lower = k
			logGap = d
		}
	}
	return lower, maxExplained > groupLimit(n) && math.Expm1(logGap) > 0.02
}

// groupLimits holds the fraction of the sum of squares that the best split of n normal samples
// exceeds in 1 % of cases, found by simulation.
var groupLimits = [...]struct{ n, fraction float64 }{
	{8, 0.936},
	{10, 0.909},
	{15, 0.860},
	{20, 0.831},
	{30, 0.794},
}

func groupLimit(n float64) float64 {
	for i, high := range groupLimits[1:] {
		if low := groupLimits[i]; n <= high.n {
			return low.fraction + (high.fraction-low.fraction)*(n-low.n)/(high.n-low.n)
		}
	}
	return groupLimits[len(groupLimits)-1].fraction
}
