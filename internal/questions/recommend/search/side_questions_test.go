package search

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// A difference of one GPU is mere rounding if both fleets have more than four.
func TestOneGPUMovesOnlyASmallFleet(t *testing.T) {
	for name, c := range map[string]struct {
		gpus, otherGPUs int
		wantRounding    bool
	}{
		"both fleets are small":      {gpus: 1, otherGPUs: 2, wantRounding: false},
		"one fleet is small":         {gpus: 5, otherGPUs: 4, wantRounding: false},
		"one more in a large fleet":  {gpus: 5, otherGPUs: 6, wantRounding: true},
		"one fewer in a large fleet": {gpus: 7, otherGPUs: 6, wantRounding: true},
		"two more in a large fleet":  {gpus: 5, otherGPUs: 7, wantRounding: false},
	} {
		expect.Equal(t, name, isRounding(c.gpus, c.otherGPUs), c.wantRounding)
	}
}
