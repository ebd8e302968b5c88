package runs

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestNumbersReadBackToTheBit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 200_000 {
		want := math.Exp(50*random.Float64() - 6)
		cell := strconv.AppendFloat(nil, want, 'f', -1, 64)

		if got, ok := parseNumber(cell); got != want || !ok {
			t.Fatalf("%v, want %v", got, want)
		}
	}
}

func FuzzCells(f *testing.F) {
	f.Add([]byte("9007199254740993,9007199254740993.01,9999999999999999999,1.,.,.5,,-1e3,1.2.3,\xac,-"))
	f.Fuzz(func(t *testing.T, line []byte) {
		for cell := range bytes.SplitSeq(line, []byte(",")) {
			want, err := strconv.ParseFloat(string(cell), 64)
			isFinite := err == nil && !math.IsNaN(want) && !math.IsInf(want, 0)

			if got, ok := parseNumber(cell); ok != isFinite || (ok && got != want) {
				t.Errorf("%q: %v, %v", cell, got, ok)
			}
		}
	})
}
