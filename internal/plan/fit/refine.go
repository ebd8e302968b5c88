package fit

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/leastsquares"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
)

// ttftWeight makes errors of TTFT count half, because TTFT depends on more things that the configuration may lack, such
// as cached prefixes. Equal weights raise the error of TPOT at other loads by two thirds.
const ttftWeight = 0.5

// refine fits the factor and the time per request together, with a pull towards their estimates. The factor changes by at
// most a ratio of 1.5, up or down, and the time per request does not exceed maxRequestMs. If maxRequestMs is 0, only the
// factor is fitted.
func (f *fitter) refine(ctx context.Context, maxRequestMs float64) error {
	const (
		maxChange      = 1.5
		stdDevsInRange = 8 // of a parameter's prior
		nudgesInRange  = 20
		minNoise       = 0.002 // the relative error that even an exact fit is taken to have
	)
	between := func(low, high float64) leastsquares.Parameter {
		return leastsquares.Parameter{Low: low, High: high, Nudge: (high - low) / nudgesInRange}
	}

	estimate := f.params
	start := []float64{estimate.factor}
	problem := leastsquares.Problem{MinNoise: minNoise, MaxNoise: math.Inf(1)}
	problem.Parameters = append(problem.Parameters, between(estimate.factor/maxChange, float64(estimate.factor*maxChange)))
	if maxRequestMs > 0 {
		start = append(start, estimate.requestMs)
		problem.Parameters = append(problem.Parameters, between(0, maxRequestMs))
	}

	moveTo := func(point []float64) error {
		params := onlyFactor(point[0])
		if len(point) > 1 {
			params = params.withFront(point[1], estimate.tokenUs)
		}

		sameRequestTime := cmp.Compare(params.requestMs, f.params.requestMs) == 0 // unlike ==, true for two NaNs
		if params.factor == f.params.factor && sameRequestTime {
			return nil
		}
		return f.moveTo(ctx, params)
	}

	problem.Residuals = func(point []float64) (residuals []leastsquares.Residual, err error) {
		if err := moveTo(point); err != nil {
			return nil, err
		}

		for i, parameter := range problem.Parameters {
			stdDev := (parameter.High - parameter.Low) / stdDevsInRange
			residuals = append(residuals, leastsquares.Residual{Value: (point[i] - start[i]) / stdDev, IsPrior: true})
		}
		for i, load := range f.loads {
			primary := primaryMetric(load)
			residuals = append(residuals, f.relativeErrors(i, primary, 1)...)
			if f.usesTTFT[i] && primary.name != ttft.name {
				residuals = append(residuals, f.relativeErrors(i, ttft, ttftWeight)...)
			}
		}
		return residuals, nil
	}

	best, err := problem.Solve(start)
	if err != nil {
		return err
	}
	return moveTo(best) // the solver's last trial need not be its best
}

// relativeErrors compares a metric of the i-th load with its simulation: its median and, with enough requests, the mean of
// each fifth of them. Fast and slow requests depend on different costs, so one load can tell two parameters apart.
func (f *fitter) relativeErrors(i int, m metric, weight float64) (residuals []leastsquares.Residual) {
	load, simulated := f.loads[i], &f.simulatedLoads[i]
	measuredMs := append([]float64{m.valueMs(load.Medians)}, meansOfFifths(load.Times, m)...)
	simulatedMs := append([]float64{m.valueMs(simulated.medians)}, meansOfFifths(simulated.times, m)...)

	for n := range min(len(measuredMs), len(simulatedMs)) {
		if measuredMs[n] > 0 {
			residuals = append(residuals, leastsquares.Residual{Value: weight * (simulatedMs[n]/measuredMs[n] - 1)})
		}
	}
	return residuals
}

// meansOfFifths sorts the values of a metric, and returns the mean of each fifth, or nil for fewer than 100. It leaves out
// a twentieth at each end, which may be of a warm-up or a stall.
func meansOfFifths(list []measurement.Times, m metric) (means []float64) {
	const numParts, minRequests = 5, 100
	sortedMs := sortedValuesMs(list, m)
	if len(sortedMs) < minRequests {
		return nil
	}

	sortedMs = sortedMs[len(sortedMs)/20 : len(sortedMs)-len(sortedMs)/20]
	for part := range numParts {
		means = append(means, stats.Mean(sortedMs[part*len(sortedMs)/numParts:(part+1)*len(sortedMs)/numParts]))
	}
	return means
}

// sortedValuesMs returns the known values of a metric.
func sortedValuesMs(list []measurement.Times, m metric) (valuesMs []float64) {
	for _, t := range list {
		if ms := m.valueMs(t); !math.IsNaN(ms) {
			valuesMs = append(valuesMs, ms)
		}
	}
	slices.Sort(valuesMs)
	return valuesMs
}
