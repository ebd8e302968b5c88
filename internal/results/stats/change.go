// Package stats decides whether two sets of runs differ.
//
// Its central type is [Change], the logarithm of a ratio with its standard error. [Repeats]
// estimates one from repeated runs, [Bootstrap] from ten time segments of a single run. The package
// knows neither files nor the names of metrics. docs/design/statistics.md gives the reasons.
package stats

import (
	"cmp"
	"math"
	"slices"

	"gonum.org/v1/gonum/mathext"
)

const (
	// Level is the largest adjusted p that gives a verdict. Users test once, add the advised runs and
	// test again. Two looks at 3.2 % give a 5 % false positive rate.
	Level = 0.032
	// Confidence is the confidence level of intervals.
	Confidence = 0.95
	// targetPower is the probability of detecting a true change with the advised number of runs.
	targetPower = 0.8
)

// Change is new ÷ base as a logarithm, with its standard error and degrees of freedom.
// Error is NaN if there is no interval, P if there is no test.
type Change struct{ Log, Error, Freedom, P float64 }

// Untested returns a change without an interval or a test.
func Untested(log float64) Change {
	return Change{log, math.NaN(), math.NaN(), math.NaN()}
}

// Interval returns Student's interval around Log.
func (c Change) Interval(level float64) (low, high float64) {
	half := c.Error
	if half > 0 {
		half = float64(half * studentQuantile((1+level)/2, c.Freedom))
	}
	return c.Log - half, c.Log + half
}

// Holm applies the Holm–Bonferroni correction, keeping the input order. NaNs are passed through and
// not counted.
func Holm(p []float64) []float64 {
	var order []int
	for i, v := range p {
		if !math.IsNaN(v) {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(p[a], p[b]) })

	adjusted, runningMax := slices.Clone(p), 0.0
	for rank, i := range order {
		runningMax = max(runningMax, min(1, float64(len(order)-rank)*p[i]))
		adjusted[i] = runningMax
	}
	return adjusted
}

// studentTails returns P(|t| > x).
func studentTails(x, freedom float64) float64 {
	return mathext.RegIncBeta(freedom/2, 0.5, freedom/(freedom+float64(x*x)))
}

// studentQuantile returns the quantile p ≥ 0.5 of Student's t.
func studentQuantile(p, freedom float64) float64 {
	x := mathext.InvRegIncBeta(freedom/2, 0.5, 2*(1-p))
	return math.Sqrt(freedom * (1 - x) / x)
}

// varianceBound returns the factor that turns a sample variance into its upper 80 % confidence bound.
func varianceBound(freedom float64) float64 {
	return freedom / (2 * mathext.GammaIncRegInv(freedom/2, 1-targetPower))
}

// precisionNeeded returns the inverse squared standard error at which a test detects a relative change
// with the target power. The level is split among the primary metrics.
func precisionNeeded(freedom float64, numPrimary int, change, level float64) float64 {
	x := (studentQuantile(1-level/2/float64(numPrimary), freedom) + studentQuantile(targetPower, freedom)) /
		math.Log1p(change)
	return x * x
}
