package main

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/linear"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/kernel"
)

// constant identifies a fitted parameter of a law.
type constant int

const (
	launch constant = iota
	compute
	memory
	side
	ramp
	fill
)

// move steps a constant on an unbounded scale: logit for efficiencies, which keeps them below 1,
// and logarithmic for the others.
func (c constant) move(l *kernel.Law, step float64) {
	v := [...]*float64{&l.LaunchMs, &l.Compute, &l.Memory, &l.Side, &l.Ramp, &l.Fill}[c]
	grown := *v * math.Exp(step)
	if c == compute || c == memory {
		grown /= 1 - *v + grown
	}
	*v = grown
}

// kernels are measurements of one kind of kernel on one GPU.
type kernels struct {
	gpu  hardware.GPU
	rows []benchmarkRow
}

// ratio returns predicted / measured time for row i.
func (k *kernels) ratio(l *kernel.Law, i int) float64 {
	return l.Terms(&k.rows[i].op, &k.gpu).Ms() / k.rows[i].ms
}

const (
	softError = 0.1  // the loss is linear above this error
	stiffness = 0.02 // regularises towards the initial values
)

// fit minimises ln(law / time) over the free constants by Gauss-Newton steps.
func (k *kernels) fit(l kernel.Law, free ...constant) kernel.Law {
	moved := make([]float64, len(free))
	for range 40 {
		normal, gradient := k.linearise(&l, free)
		for j := range free {
			normal[j][j] += stiffness
			gradient[j] += stiffness * moved[j]
		}
		steps := linear.Factor(normal).Solve(gradient)
		longest := max(slices.Max(steps), -slices.Min(steps))
		for j, c := range free {
			step := -steps[j] * min(1, 0.5/longest)
			c.move(&l, step)
			moved[j] += step
		}
		if longest < 1e-3 {
			break
		}
	}
	return l
}

// linearise returns the lower half of the normal matrix and the gradient of the loss.
func (k *kernels) linearise(l *kernel.Law, free []constant) (normal [][]float64, gradient []float64) {
	const h = 1e-5
	near := slices.Repeat([]kernel.Law{*l}, len(free))
	for j, c := range free {
		c.move(&near[j], h)
	}
	normal, gradient = linear.Square(len(free)), make([]float64, len(free))
	slope := make([]float64, len(free))
	for i := range k.rows {
		at := k.ratio(l, i)
		r := math.Log(at)
		weight := 1 / math.Hypot(1, r/softError)
		for j := range slope {
			slope[j] = (k.ratio(&near[j], i)/at - 1) / h
			gradient[j] += weight * slope[j] * r
			for n := range j + 1 {
				normal[j][n] += weight * slope[j] * slope[n]
			}
		}
	}
	return normal, gradient
}

// errors summarises the relative errors of a law.
func (k *kernels) errors(l *kernel.Law) fit.Errors {
	all := make([]float64, len(k.rows))
	for i := range all {
		all[i] = k.ratio(l, i) - 1
	}
	return fit.SumUp(all)
}

// best returns the P99.9 compute efficiency. The maximum may be a faulty measurement.
func (k *kernels) best() float64 {
	shares := make([]float64, len(k.rows))
	for i := range shares {
		ms, _ := kernel.Limits(&k.rows[i].op, &k.gpu)
		shares[i] = ms / k.rows[i].ms
	}
	return fit.Quantile(shares, 0.999)
}
