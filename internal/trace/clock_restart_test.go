package trace

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAClockRestartsOnlyIfFewRowsGoBack(t *testing.T) {
	for _, c := range []struct {
		name               string
		loads, rowsPerLoad int
		want               int
	}{
		{name: "one load", loads: 1, rowsPerLoad: 50},
		{name: "three loads", loads: 3, rowsPerLoad: 50, want: 2},
		// 19 of these 100 rows go back, which is over a tenth.
		{name: "frequent steps back", loads: 20, rowsPerLoad: 5},
	} {
		var detector restartDetector
		for range c.loads {
			for row := range c.rowsPerLoad {
				detector.add(float64(1000*row), 0)
			}
		}

		expect.Equal(t, c.name, detector.numRestarts(), c.want)
	}
}
