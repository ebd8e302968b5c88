package regression

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
)

const (
	minUnqueued    = 10 // unqueued requests needed to fit a front end
	frontRounds    = 3
	frontQuantiles = 100
)

// frontPrior resolves an underdetermined fit, such as one where all prompts have the same length.
var frontPrior = latency.Front{Ms: 10, TokenMs: 0.002}

// FrontEnd fits the front-end time: the part of the measured TTFT that passes do not explain.
// simulate runs the same requests with a given front end.
func FrontEnd(measured []Request, simulate func(*latency.Front) ([]Request, error)) (*latency.Front, error) {
	front := &latency.Front{}
	var residuals []Sample

	// The fit is repeated, because the front-end time changes which pass a request joins.
	for range frontRounds {
		simulated, err := simulate(front)
		if err != nil {
			return nil, err
		}
		residuals = frontResiduals(measured, simulated, front)
		if len(residuals) < minUnqueued {
			return nil, usererr.New("only %d requests met no queue, but the fit needs at least %d",
				len(residuals), minUnqueued).
				Remedy("Measure more requests at a low load.")
		}
		front = dropNoisySlope(fitFrontLine(residuals), residuals)
	}

	var deviations []float64
	for i := range residuals {
		deviations = append(deviations, residuals[i].Value-residuals[i].Predict([]float64{front.Ms, front.TokenMs}))
	}

	// The deviations include the wait for a running pass, which the simulation already models. So try none, half and
	// all of the spread, and prefer the smaller unless TTFT clearly improves.
	best, bestError := front, math.Inf(1)
	for _, spreadFactor := range []float64{0, 0.5, 1} {
		candidate := *front
		for i := 0; i < frontQuantiles && spreadFactor > 0; i++ {
			candidate.Spread = append(candidate.Spread,
				spreadFactor*Quantile(deviations, (float64(i)+0.5)/frontQuantiles))
		}

		simulated, err := simulate(&candidate)
		if err != nil {
			return nil, err
		}
		if candidateError := ttftError(measured, simulated, 0.5) +
			ttftError(measured, simulated, 0.9); candidateError < bestError-minEffect {
			best, bestError = &candidate, candidateError
		}
	}
	return best, nil
}

// frontResiduals estimates the front-end time of each request. It uses only requests that queued
// for at most about one pass.
func frontResiduals(measured, simulated []Request, front *latency.Front) (residuals []Sample) {
	ttftByID := map[uint64]float64{}
	for _, r := range measured {
		ttftByID[r.ID] = r.TTFTMs
	}

	maxQueueMs := 2 * MediansOf(simulated).TPOTMs
	for _, r := range simulated {
		if ms := ttftByID[r.ID]; ms > 0 && r.QueueMs <= maxQueueMs {
			residuals = append(residuals, Sample{
				Parts: []float64{1, float64(r.Prompt)},
				Value: ms - r.TTFTMs + front.At(0, r.Prompt),
			})
		}
	}
	return residuals
}

// fitFrontLine fits a + b · prompt tokens, a, b ≥ 0, by least absolute deviations. The prior has the
// weight of 0.01 requests.
func fitFrontLine(residuals []Sample) *latency.Front {
	coeffs := []float64{frontPrior.Ms, frontPrior.TokenMs}
	const tokens = 1000
	samples := append([]Sample{
		{[]float64{1, 0}, coeffs[0], 0.01},
		{[]float64{0, tokens}, tokens * coeffs[1], 0.01},
	}, residuals...)

	// Least squares approaches least absolute deviations if each sample is reweighted by the inverse of its last error.
	for range 100 {
		normal, rhs := [][]float64{{0, 0}, {0, 0}}, []float64{0, 0}
		for i := range samples {
			s := &samples[i]
			sampleWeight := s.weight() / max(math.Abs(s.Predict(coeffs)-s.Value), 1e-3)
			for j, part := range s.Parts {
				rhs[j] += float64(sampleWeight * part * s.Value)
				normal[j][0] += float64(sampleWeight * part * s.Parts[0])
				normal[j][1] += float64(sampleWeight * part * s.Parts[1])
			}
		}
		coeffs = solveBounded(normal, rhs, []float64{0, 0}, []float64{math.MaxFloat64, math.MaxFloat64})
	}
	return &latency.Front{Ms: coeffs[0], TokenMs: coeffs[1]}
}

// dropNoisySlope replaces the line with a constant if its slope is far below the cost of tokenizing
// and barely improves the fit. Even a tiny slope reorders simultaneous requests.
func dropNoisySlope(line *latency.Front, residuals []Sample) *latency.Front {
	flat := &latency.Front{Ms: max(0, Median(measuredValues(residuals)))}
	absError := func(f *latency.Front) (sum float64) {
		for i := range residuals {
			sum += math.Abs(residuals[i].Predict([]float64{f.Ms, f.TokenMs}) - residuals[i].Value)
		}
		return sum
	}

	if line.TokenMs < frontPrior.TokenMs/100 ||
		(line.TokenMs < frontPrior.TokenMs/4 && absError(line) > 0.9*absError(flat)) {
		return flat
	}
	return line
}

func ttftError(measured, simulated []Request, q float64) float64 {
	return math.Abs(quantileOf(simulated, ttft, q)/quantileOf(measured, ttft, q) - 1)
}

// minEffect is the smallest relative change that a fit takes seriously. Quantiles of a few hundred requests are no more
// precise than this.
const minEffect = 0.02
