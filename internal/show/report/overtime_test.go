package report

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestThinningKeepsEventsAndExtremes(t *testing.T) {
	// Two events fall into the first 1.25 s, and one into the second.
	rate := eventRate([]float64{0, 10, math.NaN(), 2500}, 0, 2500)
	expect.Same(t, "rate", rate, "[[0 1.6] [1250 1.6] [1250 0.8] [2500 0.8]]")

	timesMs := []float64{0, 4, 5, 2000}
	values := []float64{1, 9, math.NaN(), 2}
	means, band := downsample(timesMs, values, 0, 3000)
	expect.Same(t, "means", means, "[[2 5] [2000 2]]")
	expect.Same(t, "band", band, "[[2 9] [2000 2] [2000 2] [2 1]]")
}
