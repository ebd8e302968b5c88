package linear

import (
	"slices"
	"testing"
)

func TestSolveReadsTheLowerHalf(t *testing.T) {
	l := Factor([][]float64{
		{4, 0, 0},
		{12, 37, 0},
		{-16, -43, 98},
	})

	x := l.Solve([]float64{-20, -43, 192})

	if !slices.Equal(x, []float64{1, 2, 3}) {
		t.Errorf("%v, want 1, 2, 3", x)
	}
}
