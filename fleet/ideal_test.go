package fleet

import "testing"

func TestAWindowThatNoSizeMeetsIsBelowWithLessThanTheLargestSize(t *testing.T) {
	missed := Attainment{WindowMs: 1000, windows: []countsByClass{{"": {requests: 10, good: 1}}}}
	for had, below := range map[int]int{1: 1, 2: 0, 3: 0} {
		s := Study{
			Attain: 0.99,
			Trials: []Trial{{1, missed, 0}, {2, missed, 0}},
			Actual: missed,
			Sizes:  Sizes{{Ready: had}},
			EndMs:  1000,
		}

		if d := s.Ideal(); d.Unmet != 1 || d.Below != below {
			t.Errorf("had %d: %d unmet and %d below, want 1 and %d", had, d.Unmet, d.Below, below)
		}
	}
}

func TestTheBacklogOfTheConfiguredFleetDoesNotLengthenTheIdealOne(t *testing.T) {
	met := Attainment{WindowMs: hourMs, windows: []countsByClass{{"": {requests: 10, good: 10}}}}
	for _, configuredMs := range []float64{hourMs / 4, hourMs / 2, 3 * hourMs} {
		s := Study{
			Pool:   PoolInfo{GPUs: 4},
			Attain: 0.99,
			Trials: []Trial{{7, met, hourMs / 4}},
			Actual: met,
			Sizes:  Sizes{{Ready: 1}},
			EndMs:  configuredMs,
		}

		// The trial has 7 instances of 4 GPUs for a quarter of an hour.
		if got := s.Ideal().NeededGPUHours; got != 7 {
			t.Errorf("configured run of %v ms: %v GPU-hours needed, want 7", configuredMs, got)
		}
	}
}
