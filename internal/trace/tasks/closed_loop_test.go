package tasks

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAClosedLoopNeedsTenTasksThatFollowAnother(t *testing.T) {
	for followers, want := range map[int]bool{9: false, 10: true} {
		var starts, ends []float64
		for i := range followers + 1 {
			starts = append(starts, float64(100*i))
			ends = append(ends, float64(100*i+100))
		}

		expect.Same(t, followers, looksClosedLoop(starts, ends, 1), want)
	}
}
