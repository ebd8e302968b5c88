package report

import (
	"fmt"
	"math"
	"testing"
)

func TestThinningKeepsEventsAndExtremes(t *testing.T) {
	if got := fmt.Sprint(eventRate([]float64{0, 10, math.NaN(), 2500}, 0, 2500)); got != "[[0 1.6] [1250 1.6] [1250 0.8] [2500 0.8]]" {
		t.Errorf("rate: %s", got)
	}
	means, band := downsample([]float64{0, 4, 5, 2000}, []float64{1, 9, math.NaN(), 2}, 0, 3000)
	if got := fmt.Sprint(means, band); got != "[[2 5] [2000 2]] [[2 9] [2000 2] [2000 2] [2 1]]" {
		t.Errorf("means and band: %s", got)
	}
}
