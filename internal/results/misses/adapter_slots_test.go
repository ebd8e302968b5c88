package misses

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAdapterSlotsAreACauseAboveHalfOfTheTTFT(t *testing.T) {
	for waitMs, want := range map[float64]string{600: "[load]", 601: "[adapter_slots]"} {
		r := newRun()
		call := r.addTimedCall(0, 0, 1100, 100, 30)
		call.partsMs[partAdapterSlot] = waitMs
		call.partsMs[partQueue] -= waitMs

		expect.Says(t, waitMs, causesOf(r), want)
	}
}
