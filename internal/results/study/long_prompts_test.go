package study

import "testing"

func TestLongPromptsAreSacrificedOnlyIfTheMissesGatherThere(t *testing.T) {
	for _, c := range []struct {
		long, all, target, calls float64
		want                     bool
	}{
		{0, 0.95, 0.95, 600, true},
		{0.8, 0.99, 0.99, 600, true},
		{0.5, 0.9, 0.9, 600, true},
		{0.85, 0.9, 0.9, 600, false},    // as the other calls
		{0.7, 0.9, 0.9, 600, false},     // most misses are elsewhere
		{0.95, 0.997, 0.99, 600, false}, // few of them miss
		{0, 0.95, 0.95, 20, false},      // a single call
	} {
		if got := sacrificesLongest(c.long, c.all, c.target, c.calls); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
