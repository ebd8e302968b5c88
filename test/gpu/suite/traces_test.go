//go:build linux

package suite

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// countTouchedExperts counts the experts that one token of each of 32 calls chooses in a layer.
func countTouchedExperts(t *testing.T, choose expertChoice, layer int) int {
	t.Helper()
	touched := map[uint16]bool{}

	for call := range 32 {
		ids := make([]uint16, 8)
		choose(ids, call, layer)

		slices.Sort(ids)
		expect.Equal(t, "distinct experts of a token", len(slices.Compact(slices.Clone(ids))), 8)
		for _, id := range ids {
			touched[id] = true
		}
	}
	return len(touched)
}

func TestABatchTouchesTheStatedNumberOfExperts(t *testing.T) {
	hybrid := modelsOn(t, "h200-sxm")[2]

	for _, want := range []int{95, 117} {
		choose := newRecordingMaker(hybrid).touchingChoice(want)
		for layer := range hybrid.Depth() {
			expect.Equal(t, "touched experts", countTouchedExperts(t, choose, layer), want)
		}
	}
}

func TestAnEvenChoiceTouchesAsManyExpertsAsChanceGives(t *testing.T) {
	const steps = 200
	choose := newRecordingMaker(modelsOn(t, "h200-sxm")[2]).evenChoice()

	total := 0
	for range steps {
		total += countTouchedExperts(t, choose, 0)
	}

	// Each of 32 tokens misses an expert with a chance of 248 in 256.
	want := 256 * (1 - math.Pow(248.0/256, 32))
	if mean := float64(total) / steps; math.Abs(mean-want) > 1.5 {
		t.Errorf("a step touches %.1f experts, and chance gives %.1f", mean, want)
	}
}
