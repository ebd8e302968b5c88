package fit

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Sample pairs the unweighted parts of a predicted time with the measured time, in any unit.
type Sample struct {
	Parts []float64
	Value float64
	// Weight is the relative weight of the sample; 0 means 1.
	Weight float64
}

// Prior is the prior distribution of the weights.
type Prior struct {
	Weights []float64
	// Low and High bound each weight.
	Low, High []float64
	// Strength is the weight of the prior, as a fraction of the number of samples.
	Strength float64
}

// Solve minimises the squared errors relative to the prediction, so a time that was logged far too
// short cannot dominate. Each weight stays within its bounds and is pulled towards its prior in
// proportion to the part's mean time share. Huber weights limit the influence of outliers.
func Solve(samples []Sample, p Prior) ([]float64, error) {
	if len(samples) == 0 {
		return nil, usererr.New("there are no samples to fit")
	}
	n := len(p.Weights)
	trust := make([]float64, len(samples))
	for i := range trust {
		trust[i] = samples[i].weight()
	}
	scale := values(samples)
	least, middle := Quantile(scale, 0.1), Median(scale)
	for i := range scale {
		scale[i] = max(scale[i], middle)
	}
	var weights []float64
	for range 25 {
		normal, right := normalEquations(samples, scale, trust, p)
		next := solveBounded(normal, right, p.Low, p.High)
		done := weights != nil
		for j := range n {
			done = done && math.Abs(next[j]-weights[j]) <= 1e-6*math.Abs(next[j])
		}
		weights = next
		if done {
			break
		}
		for i := range scale {
			scale[i] = max(samples[i].Predict(weights), least)
		}
		reweigh(samples, scale, weights, trust)
	}
	return weights, nil
}

func values(samples []Sample) []float64 {
	list := make([]float64, len(samples))
	for i := range list {
		list[i] = samples[i].Value
	}
	return list
}

// huberLimit returns the relative error above which a sample is downweighted.
func huberLimit(off []float64) float64 { return max(3*Median(off), 0.01) }

// normalEquations builds the system for errors relative to scale, including the prior penalty.
func normalEquations(samples []Sample, scale, trust []float64, p Prior) (normal [][]float64, right []float64) {
	n := len(p.Weights)
	normal, right = make([][]float64, n), make([]float64, n)
	for j := range normal {
		normal[j] = make([]float64, n)
	}
	share, all := make([]float64, n), 0.0
	for i := range samples {
		all += samples[i].weight()
	}
	for i := range samples {
		s := &samples[i]
		for j := range n {
			a := s.Parts[j] / scale[i]
			share[j] += s.weight() * a / all
			right[j] += float64(trust[i] * a * (s.Value / scale[i]))
			for k := range j + 1 {
				normal[j][k] += float64(float64(trust[i]*a) * (s.Parts[k] / scale[i]))
			}
		}
	}
	for j := range n {
		// Even a rare part is weakly regularised.
		pull := float64(p.Strength * all * max(share[j], minShare) * max(share[j], minShare))
		normal[j][j] += pull
		right[j] += float64(pull * p.Weights[j])
		for k := range j {
			normal[k][j] = normal[j][k]
		}
	}
	return normal, right
}

// minShare is the share of the time below which a part counts as rare.
const minShare = 0.02

// solveBounded minimises ½·wᵀNw − rᵀw within bounds by coordinate descent. It is deterministic, and
// converges if N is positive definite.
func solveBounded(normal [][]float64, right, low, high []float64) []float64 {
	n := len(right)
	w := make([]float64, n)
	for j := range w {
		w[j] = max(low[j], min(high[j], 1))
	}
	for range 20000 {
		moved := 0.0
		for j := range w {
			if low[j] == high[j] { // a fixed weight may have no part in any sample
				continue
			}
			residual := right[j]
			for k := range w {
				if k != j {
					residual -= float64(normal[j][k] * w[k])
				}
			}
			next := max(low[j], min(high[j], residual/normal[j][j]))
			moved = max(moved, math.Abs(next-w[j])/(1+math.Abs(next)))
			w[j] = next
		}
		if moved < 1e-12 {
			break
		}
	}
	return w
}

// reweigh stores the Huber weight of each sample in trust.
func reweigh(samples []Sample, scale, weights, trust []float64) {
	off := make([]float64, len(samples))
	for i := range samples {
		off[i] = math.Abs(samples[i].Predict(weights)-samples[i].Value) / scale[i]
	}
	limit := huberLimit(off)
	for i := range trust {
		trust[i] = samples[i].weight() * min(1, limit/max(off[i], 1e-300))
	}
}

func (s *Sample) weight() float64 { return cmp.Or(s.Weight, 1) }

// Predict returns the weighted sum of the sample's parts.
func (s *Sample) Predict(weights []float64) float64 {
	sum := 0.0
	for j, w := range weights {
		sum += float64(w * s.Parts[j])
	}
	return sum
}

// Error returns the relative error of weights on the sample.
func (s *Sample) Error(weights []float64) float64 { return s.Predict(weights)/s.Value - 1 }

// Median returns the median of list, or NaN if it is empty. It does not modify list.
func Median(list []float64) float64 { return Quantile(list, 0.5) }

// Quantile returns the linearly interpolated q-quantile of list, or NaN if it is empty. It does not
// modify list.
func Quantile(list []float64, q float64) float64 {
	if len(list) == 0 {
		return math.NaN()
	}
	sorted := slices.Clone(list)
	slices.SortFunc(sorted, cmp.Compare[float64])
	at := float64(q * float64(len(sorted)-1))
	i := int(at)
	if i+1 >= len(sorted) {
		return sorted[len(sorted)-1]
	}
	return sorted[i] + float64((at-float64(i))*(sorted[i+1]-sorted[i]))
}
