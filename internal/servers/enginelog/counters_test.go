package enginelog

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestRequestsThatAreNeitherFinishedNorOpenWereCancelled(t *testing.T) {
	ends := CancelCounter{numUnaccounted: 2}
	for i, c := range []struct{ begun, finished, open, want int }{
		{begun: 10, finished: 7, open: 5},
		{begun: 10, finished: 7, open: 4, want: 4},
		{open: 6},          // two have not begun yet
		{open: 3, want: 1}, // a gauge that is too low
		{open: 4},
		{open: 3}, // counts only once
	} {
		expect.Equal(t, i, ends.Add(c.begun, c.finished, c.open), c.want)
	}
}

func TestAHandOverLeavesNothingToCompute(t *testing.T) {
	for _, c := range []struct {
		gpuHits, external float64
		want              bool
	}{
		{external: 1000, want: true},
		{gpuHits: 600, external: 399, want: true},
		{gpuHits: 600, external: 398},
		{gpuHits: 1000},
	} {
		expect.Equal(t, c, IsHandOver(1000, c.gpuHits, c.external), c.want)
	}
}
