package leastsquares

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

var unbounded = Parameter{Low: math.Inf(-1), High: math.Inf(1), Nudge: 0.01}

// lineThrough returns the problem of the intercept and the slope of a line through (0, 1), (1, 2) and (2, 6).
func lineThrough(intercept, slope Parameter) *Problem {
	residuals := func(point []float64) (residuals []Residual, _ error) {
		for x, y := range []float64{1, 2, 6} {
			residuals = append(residuals, Residual{Value: point[0] + point[1]*float64(x) - y})
		}
		return residuals, nil
	}
	return &Problem{Parameters: []Parameter{intercept, slope}, Residuals: residuals, MinNoise: 0.1, MaxNoise: 0.1}
}

func TestALineIsFittedWithinItsBounds(t *testing.T) {
	for _, c := range []struct {
		name             string
		intercept, slope Parameter
		want             string
	}{
		// The slope is (6 − 1) / 2, and the line passes through the mean (1, 3).
		{name: "free", intercept: unbounded, slope: unbounded, want: "[0.500 2.500]"},
		{name: "at a bound", intercept: unbounded, slope: Parameter{High: 2, Nudge: 0.01}, want: "[1.000 2.000]"},
		// Through the origin, the slope is Σxy / Σx² = 14 / 5.
		{name: "fixed", intercept: Parameter{}, slope: unbounded, want: "[0.000 2.800]"},
	} {
		point, err := lineThrough(c.intercept, c.slope).Solve([]float64{0, 0})

		expect.NoError(t, err)
		expect.Equal(t, c.name, fmt.Sprintf("%.3f", point), c.want)
	}
}

func TestAStepShrinksToTheLimitOfEachParameter(t *testing.T) {
	slope := unbounded
	slope.MaxStep = 0.5
	problem := lineThrough(unbounded, slope)
	start, err := problem.Evaluate([]float64{0, 0})
	expect.NoError(t, err)

	next, err := problem.improve(start, 1)

	expect.NoError(t, err)
	expect.Equal(t, "a fifth of the whole step", fmt.Sprintf("%.3f", next.Point), "[0.100 0.500]")
}

func TestAResidualWeighsByItsDistribution(t *testing.T) {
	for _, c := range []struct {
		residual     Residual
		loss, weight float64 // at half the usual noise
	}{
		{residual: Residual{Value: 3, IsPrior: true}, loss: 9, weight: 1},
		{residual: Residual{Value: 3}, loss: 36, weight: 4},
		{residual: Residual{Value: 3, LongTailed: true}, loss: 5 * math.Log(1+36.0/4), weight: 4 * 5.0 / (4 + 36)},
	} {
		loss, weight := c.residual.lossAndWeight(0.5)

		expect.Near(t, c, loss, c.loss)
		expect.Near(t, c, weight, c.weight)
	}
}

func TestOnlySpareMeasurementsLowerTheNoise(t *testing.T) {
	problem := Problem{Parameters: []Parameter{unbounded, unbounded, {}}, MinNoise: 0.1, MaxNoise: 1, MinSpare: 3}
	for _, c := range []struct {
		measurements int // for two free parameters
		value, want  float64
	}{
		{measurements: 4, value: 0.3, want: 1},
		{measurements: 5, value: 0.3, want: math.Sqrt(5 * 0.09 / 3)},
		{measurements: 5, value: 0.01, want: 0.1},
		{measurements: 5, value: 2, want: 1},
	} {
		residuals := slices.Repeat([]Residual{{Value: c.value}}, c.measurements)
		estimate := Estimate{residuals: append(residuals, Residual{Value: 9, IsPrior: true})}

		expect.Near(t, c, problem.noise(estimate), c.want)
	}
}

func TestOtherPointsLeadOffAPlateau(t *testing.T) {
	// The larger of the parameter and 10 should be 20, so there is no slope below 10.
	problem := Problem{Parameters: []Parameter{unbounded}, MinNoise: 1, MaxNoise: 1}
	problem.Residuals = func(point []float64) ([]Residual, error) {
		return []Residual{{Value: max(point[0], 10) - 20}}, nil
	}

	stuck, err := problem.Evaluate([]float64{0})
	expect.NoError(t, err)
	stuck, _ = problem.Descend(stuck)
	moved, _ := problem.Best(stuck, [][]float64{{5}, {15}, {40}})
	best, _ := problem.Descend(moved)

	expect.Same(t, "without other points", stuck.Point, []float64{0})
	expect.Same(t, "the best of them", moved.Point, []float64{15})
	expect.Equal(t, "from there", fmt.Sprintf("%.3f", best.Point), "[20.000]")
}

func TestAnErrorOfTheFunctionEndsTheSearch(t *testing.T) {
	failure := errors.New("interrupted")
	for failingCall := range 4 { // the start, two nudges and the step
		problem, numCalls := lineThrough(unbounded, unbounded), 0
		residuals := problem.Residuals
		problem.Residuals = func(point []float64) ([]Residual, error) {
			if numCalls++; numCalls > failingCall {
				return nil, failure
			}
			return residuals(point)
		}

		_, err := problem.Solve([]float64{0, 0})

		expect.Equal(t, failingCall, err, failure)
	}
}
