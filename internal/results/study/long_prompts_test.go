package study

import "testing"

func TestLongPromptsAreSacrificedOnlyIfTheMissesGatherThere(t *testing.T) {
	for _, c := range []struct {
		long, all, target, calls float64
		want                     bool
	}{
		{long: 0, all: 0.95, target: 0.95, calls: 600, want: true},
		{long: 0.8, all: 0.99, target: 0.99, calls: 600, want: true},
		{long: 0.5, all: 0.9, target: 0.9, calls: 600, want: true},
		{long: 0.85, all: 0.9, target: 0.9, calls: 600, want: false},    // as the other calls
		{long: 0.7, all: 0.9, target: 0.9, calls: 600, want: false},     // most misses are elsewhere
		{long: 0.95, all: 0.997, target: 0.99, calls: 600, want: false}, // few of them miss
		{long: 0, all: 0.95, target: 0.95, calls: 20, want: false},      // a single call
	} {
		if got := sacrificesLongest(c.long, c.all, c.target, c.calls); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
