// Package leastsquares fits the parameters of a function that is known only by its values, such as a simulation.
//
// It takes damped Gauss-Newton steps within bounds, with slopes from finite differences. Results are bit-identical on
// every machine, because each float64(a*b) prevents a fused multiply-add.
package leastsquares

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/linear"
	"github.com/reprise-sim/reprise/internal/base/portablemath"
)

// Parameter is a coordinate of the points of a [Problem]. It is not fitted if its bounds are equal.
type Parameter struct {
	Low, High float64
	Nudge     float64 // the difference over which its slopes are taken
	MaxStep   float64 // the most that it moves in one step, or 0 for no limit
}

func (p Parameter) isFree() bool { return p.Low < p.High }

// Residual is an error, in standard deviations.
type Residual struct {
	Value   float64
	IsPrior bool // it is the distance from an assumption, and not from a measurement
	// LongTailed selects Student's t with four degrees of freedom in place of the normal distribution, so that a residual
	// which no point explains cannot distort the others.
	LongTailed bool
}

// lossAndWeight returns the loss of a residual, and the weight of its square in a step. noise multiplies the standard
// deviations of measurements.
func (r Residual) lossAndWeight(noise float64) (loss, weight float64) {
	variance := noise * noise
	if r.IsPrior {
		variance = 1
	}

	square := r.Value * r.Value / variance
	if r.LongTailed {
		return float64(5 * portablemath.Ln(1+float64(square/4))), 5 / (4 + square) / variance
	}
	return square, 1 / variance
}

// Problem is a sum of squared residuals to minimise.
type Problem struct {
	Parameters []Parameter
	// Residuals returns the same kinds of residuals, in the same order, for each point. It must not keep the point.
	Residuals func(point []float64) ([]Residual, error)

	// The standard deviations of all measurements are multiplied by a noise that their remaining errors show. So exact
	// measurements overrule the priors, and noisy ones do not. The noise lies from MinNoise to MaxNoise. It is MaxNoise
	// unless the measurements outnumber the free parameters by MinSpare.
	MinNoise, MaxNoise float64
	MinSpare           int
}

// Estimate is a point with its residuals.
type Estimate struct {
	Point     []float64
	residuals []Residual
}

func (e Estimate) loss(noise float64) (sum float64) {
	for _, r := range e.residuals {
		loss, _ := r.lossAndWeight(noise)
		sum += loss
	}
	return sum
}

// Evaluate returns the estimate at a point, or at the nearest one within the bounds.
func (p *Problem) Evaluate(point []float64) (e Estimate, err error) {
	e.Point = make([]float64, len(point))
	for i, parameter := range p.Parameters {
		e.Point[i] = min(max(point[i], parameter.Low), parameter.High)
	}

	e.residuals, err = p.Residuals(e.Point)
	return e, err
}

// Best returns an estimate, or that of one of some other points if its loss is lower. It gets past what has no slope.
func (p *Problem) Best(best Estimate, points [][]float64) (Estimate, error) {
	noise := p.noise(best)
	for _, point := range points {
		other, err := p.Evaluate(point)
		if err != nil {
			return best, err
		}
		if other.loss(noise) < best.loss(noise) {
			best = other
		}
	}
	return best, nil
}

// Descend takes steps from an estimate until they hardly lower the loss.
func (p *Problem) Descend(best Estimate) (Estimate, error) {
	const maxRounds, minGain = 10, 0.3
	for range maxRounds {
		last, noise := best, p.noise(best)

		var err error
		best, err = p.improve(last, noise)
		if err != nil || last.loss(noise)-best.loss(noise) < minGain {
			return best, err
		}
	}
	return best, nil
}

// Solve descends from a point, and returns the best point that it finds.
func (p *Problem) Solve(start []float64) ([]float64, error) {
	estimate, err := p.Evaluate(start)
	if err == nil {
		estimate, err = p.Descend(estimate)
	}
	return estimate.Point, err
}

// noise returns the factor on the standard deviations of the measurements: see [Problem].
func (p *Problem) noise(e Estimate) float64 {
	squares, numSpare := 0.0, 0
	for _, r := range e.residuals {
		if !r.IsPrior {
			squares += float64(r.Value * r.Value)
			numSpare++
		}
	}
	for _, parameter := range p.Parameters {
		if parameter.isFree() {
			numSpare--
		}
	}

	if p.MinSpare > 0 && numSpare < p.MinSpare {
		return p.MaxNoise
	}
	return min(max(math.Sqrt(squares/float64(max(1, numSpare))), p.MinNoise), p.MaxNoise)
}

// improve returns an estimate with a lower loss. If it finds none, it returns the current one.
func (p *Problem) improve(current Estimate, noise float64) (Estimate, error) {
	const maxTries = 4
	step, err := p.gaussNewtonStep(current, noise)
	if err != nil {
		return current, err
	}

	fraction := 1.0
	for i, parameter := range p.Parameters {
		if parameter.MaxStep > 0 && math.Abs(step[i]) > parameter.MaxStep {
			fraction = min(fraction, parameter.MaxStep/math.Abs(step[i]))
		}
	}

	// Halve the step until the loss falls.
	for range maxTries {
		point := slices.Clone(current.Point)
		for i := range point {
			point[i] -= float64(fraction * step[i])
		}

		next, err := p.Evaluate(point)
		if err != nil {
			return current, err
		}
		if next.loss(noise) < current.loss(noise) {
			return next, nil
		}
		fraction /= 2
	}
	return current, nil
}

// slopes returns by how much each residual grows with a parameter. It nudges the parameter upwards, or downwards if that
// would cross its bound.
func (p *Problem) slopes(current Estimate, i int) ([]float64, error) {
	slopes := make([]float64, len(current.residuals))
	parameter := p.Parameters[i]
	if !parameter.isFree() {
		return slopes, nil
	}

	point := slices.Clone(current.Point)
	point[i] += parameter.Nudge
	if point[i] > parameter.High {
		point[i] = current.Point[i] - parameter.Nudge
	}

	nudged, err := p.Evaluate(point)
	distance := nudged.Point[i] - current.Point[i]
	if err != nil || distance == 0 {
		return slopes, err
	}

	for n, r := range current.residuals {
		slopes[n] = (nudged.residuals[n].Value - r.Value) / distance
	}
	return slopes, nil
}

// gaussNewtonStep solves the normal equations of the linearised residuals, and returns what to subtract from the point.
// A parameter that presses against its bound stays there.
func (p *Problem) gaussNewtonStep(current Estimate, noise float64) (_ []float64, err error) {
	const ridge, stiffness = 1e-9, 1e15

	slopesByParameter := make([][]float64, len(p.Parameters))
	for i := range p.Parameters {
		slopesByParameter[i], err = p.slopes(current, i)
		if err != nil {
			return nil, err
		}
	}

	normal, gradient := linear.Square(len(p.Parameters)), make([]float64, len(p.Parameters))
	for n, r := range current.residuals {
		_, weight := r.lossAndWeight(noise)
		for i, slopes := range slopesByParameter {
			gradient[i] += float64(weight * slopes[n] * r.Value)
			for j, otherSlopes := range slopesByParameter {
				normal[i][j] += float64(weight * slopes[n] * otherSlopes[n])
			}
		}
	}

	// The ridge keeps the matrix invertible. A huge diagonal entry makes the step of its parameter about 0.
	for i, x := range current.Point {
		normal[i][i] += ridge
		pushesBelow := x == p.Parameters[i].Low && gradient[i] > 0
		pushesAbove := x == p.Parameters[i].High && gradient[i] < 0
		if pushesBelow || pushesAbove {
			normal[i][i] += stiffness
		}
	}
	return linear.Factor(normal).Solve(gradient), nil
}
