// Package linear solves the normal equations of least-squares fits by Cholesky factorisation.
// Results are bit-identical on every machine, because each float64(a*b) prevents a fused multiply-add.
package linear

import (
	"math"
	"slices"
)

// Square returns an n × n matrix of zeros.
func Square(n int) [][]float64 {
	return slices.Collect(slices.Chunk(make([]float64, n*n), max(n, 1)))
}

// Cholesky is the lower triangular L of a matrix L·Lᵀ.
type Cholesky [][]float64

// Factor factorises a symmetric positive definite matrix in place. It reads the lower half.
func Factor(a [][]float64) Cholesky {
	for i, row := range a {
		for j := range i {
			row[j] = (row[j] - dot(row[:j], a[j])) / a[j][j]
		}
		row[i] = math.Sqrt(row[i] - dot(row[:i], row))
	}
	return a
}

// Solve returns the x for which L·Lᵀ·x = b.
func (l Cholesky) Solve(b []float64) []float64 {
	x := slices.Clone(b)

	// Forward substitution solves L·y = b.
	for i, row := range l {
		x[i] = (x[i] - dot(row[:i], x)) / row[i]
	}

	// Back substitution solves Lᵀ·x = y.
	for i, row := range slices.Backward(l) {
		x[i] /= row[i]
		for j, v := range row[:i] {
			x[j] -= float64(v * x[i])
		}
	}
	return x
}

func dot(a, b []float64) (sum float64) {
	b = b[:len(a)]
	for i, v := range a {
		sum += float64(v * b[i])
	}
	return sum
}
