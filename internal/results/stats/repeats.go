package stats

import (
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

const (
	maxExactArrangements   = 200_000 // for an exact permutation test
	numSampledArrangements = 100_000 // Monte Carlo samples above that limit
)

// Repeats compares a positive run-level metric, with two or more runs per side. The interval is
// Welch's. P comes from a permutation test on the difference of mean logarithms, which assumes that
// runs are exchangeable under the null hypothesis.
func Repeats(base, new []float64, seed uint64) Change {
	c := Welch(base, new)
	c.P = permutationTest(sortedLogs(base), sortedLogs(new), seed)
	return c
}

// Welch is [Repeats] without the test. One side may have a single value, which counts as exact.
func Welch(base, new []float64) Change {
	a, b := sortedLogs(base), sortedLogs(new)
	var total, weights float64
	for _, side := range [][]float64{a, b} {
		if n := float64(len(side)); n > 1 {
			v := variance(side) / n
			total += v
			weights += v * v / (n - 1)
		}
	}
	return Change{
		Log:     Mean(b) - Mean(a),
		Error:   math.Sqrt(total),
		Freedom: total * total / weights,
		P:       math.NaN(),
	}
}

// permutationTest returns the fraction of arrangements whose sides differ at least as much as a and b.
func permutationTest(a, b []float64, seed uint64) float64 {
	pooled := slices.Concat(a, b)
	total := lists.Sum(pooled)
	na := float64(len(a))
	nb := float64(len(b))
	observedDiff := math.Abs(Mean(a)-Mean(b)) - 1e-12 // sums in another order round differently
	numExtreme := 0.0
	countIfExtreme := func(sumA float64) {
		if math.Abs(sumA/na-(total-sumA)/nb) >= observedDiff {
			numExtreme++
		}
	}

	if n := arrangements(len(a), len(b)); n <= maxExactArrangements {
		subsetSums(pooled, len(a), 0, countIfExtreme)
		return numExtreme / n
	}

	// Sample the arrangements by a partial Fisher–Yates shuffle.
	// The observed arrangement counts as one more sample, so p is never 0.
	random := rand.New(rand.NewPCG(seed, 0))
	for range numSampledArrangements {
		for i := range a {
			j := i + random.IntN(len(pooled)-i)
			pooled[i], pooled[j] = pooled[j], pooled[i]
		}
		countIfExtreme(lists.Sum(pooled[:len(a)]))
	}
	return (1 + numExtreme) / (1 + numSampledArrangements)
}

// subsetSums calls visit for each subset of k values, with the subset's sum plus start.
func subsetSums(values []float64, k int, start float64, visit func(float64)) {
	if k == 0 {
		visit(start)
		return
	}
	for i := 0; i+k <= len(values); i++ {
		subsetSums(values[i+1:], k-1, start+values[i], visit)
	}
}

// arrangements returns C(a + b, a).
func arrangements(a, b int) float64 {
	n := 1.0
	for i := 1; i <= a; i++ {
		n = n * float64(b+i) / float64(i)
	}
	return n
}

// SmallestP returns the smallest p-value that a permutation test can give with these numbers of runs.
func SmallestP(numBase, numNew int) float64 {
	if numBase == numNew { // the mirrored arrangement differs as much
		return 2 / arrangements(numBase, numNew)
	}
	return 1 / arrangements(numBase, numNew)
}

// RunsNeeded returns the runs per side, at least 5, that detect a relative change with 80 % power. It uses the upper 80
// % bound of the variance, because a small number of runs often underestimates the variance.
func RunsNeeded(base, new []float64, numPrimary int, change, level float64) int {
	const minRuns, maxRuns = 5, 1 << 24
	baseFreedom, newFreedom := float64(len(base)-1), float64(len(new)-1)
	pooled := (float64(variance(sortedLogs(base))*baseFreedom) + float64(variance(sortedLogs(new))*newFreedom)) /
		(baseFreedom + newFreedom)
	maxVariance := float64(pooled * varianceBound(baseFreedom+newFreedom))
	isEnough := func(n int) bool {
		return float64(n) >= 2*maxVariance*precisionNeeded(float64(2*n-2), numPrimary, change, level) &&
			float64(numPrimary)*SmallestP(min(n, 20), min(n, 20)) <= level
	}

	high := minRuns
	for high < maxRuns && !isEnough(high) {
		high *= 2
	}
	return minRuns + sort.Search(high-minRuns, func(i int) bool { return isEnough(minRuns + i) })
}
