package fit

import (
	"math"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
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
	var rests []Sample
	for range frontRounds { // front-end time changes which pass a request joins
		simulated, err := simulate(front)
		if err != nil {
			return nil, err
		}
		rests = frontResiduals(measured, simulated, front)
		if len(rests) < minUnqueued {
			return nil, usererr.New("only %d requests met no queue, but the fit needs at least %d", len(rests), minUnqueued).
				Remedy("Measure more requests at a low load.")
		}
		front = dropNoisySlope(frontLine(rests), rests)
	}
	var deviations []float64
	for i := range rests {
		deviations = append(deviations, rests[i].Value-rests[i].Predict([]float64{front.Ms, front.TokenMs}))
	}
	// The deviations include the wait for a running pass, which the simulation already models.
	best, least := front, math.Inf(1)
	for _, part := range []float64{0, 0.5, 1} {
		tried := *front
		for i := 0; i < frontQuantiles && part > 0; i++ {
			tried.Spread = append(tried.Spread, part*Quantile(deviations, (float64(i)+0.5)/frontQuantiles))
		}
		simulated, err := simulate(&tried)
		if err != nil {
			return nil, err
		}
		if off := ttftError(measured, simulated, 0.5) + ttftError(measured, simulated, 0.9); off < least-minEffect {
			best, least = &tried, off
		}
	}
	return best, nil
}

// frontResiduals estimates the front-end time of each request. It uses only requests that queued
// for at most about one pass.
func frontResiduals(measured, simulated []Request, front *latency.Front) (rests []Sample) {
	seen := map[uint64]float64{}
	for _, r := range measured {
		seen[r.ID] = r.TTFTMs
	}
	pass := 2 * MediansOf(simulated).TPOTMs
	for _, r := range simulated {
		if ms := seen[r.ID]; ms > 0 && r.QueueMs <= pass {
			rests = append(rests, Sample{Parts: []float64{1, float64(r.Prompt)}, Value: ms - r.TTFTMs + front.At(0, r.Prompt)})
		}
	}
	return rests
}

// frontLine fits a + b · prompt tokens, a, b ≥ 0, by least absolute deviations. The prior has the
// weight of 0.01 requests.
func frontLine(rests []Sample) *latency.Front {
	w := []float64{frontPrior.Ms, frontPrior.TokenMs}
	const tokens = 1000
	all := append([]Sample{{[]float64{1, 0}, w[0], 0.01}, {[]float64{0, tokens}, tokens * w[1], 0.01}}, rests...)
	for range 100 {
		normal, right := [][]float64{{0, 0}, {0, 0}}, []float64{0, 0}
		for i := range all {
			s := &all[i]
			trust := s.weight() / max(math.Abs(s.Predict(w)-s.Value), 1e-3)
			for j, part := range s.Parts {
				right[j] += float64(trust * part * s.Value)
				normal[j][0] += float64(trust * part * s.Parts[0])
				normal[j][1] += float64(trust * part * s.Parts[1])
			}
		}
		w = solveBounded(normal, right, []float64{0, 0}, []float64{math.MaxFloat64, math.MaxFloat64})
	}
	return &latency.Front{Ms: w[0], TokenMs: w[1]}
}

// dropNoisySlope replaces the line with a constant if its slope is far below the cost of tokenizing
// and barely improves the fit. Even a tiny slope reorders simultaneous requests.
func dropNoisySlope(line *latency.Front, rests []Sample) *latency.Front {
	flat := &latency.Front{Ms: max(0, Median(values(rests)))}
	off := func(f *latency.Front) (sum float64) {
		for i := range rests {
			sum += math.Abs(rests[i].Predict([]float64{f.Ms, f.TokenMs}) - rests[i].Value)
		}
		return sum
	}
	if line.TokenMs < frontPrior.TokenMs/100 || line.TokenMs < frontPrior.TokenMs/4 && off(line) > 0.9*off(flat) {
		return flat
	}
	return line
}

// ttftError returns the relative error of a TTFT quantile.
func ttftError(measured, simulated []Request, q float64) float64 {
	return math.Abs(quantileOf(simulated, ttft, q)/quantileOf(measured, ttft, q) - 1)
}
