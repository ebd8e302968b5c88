package fleetsize

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAWindowThatNoSizeMeetsIsBelowWithLessThanTheLargestSize(t *testing.T) {
	missed := Attainment{WindowMs: 1000, windows: []countsByClass{{"": {requests: 10, good: 1}}}}
	for had, below := range map[int]int{1: 1, 2: 0, 3: 0} {
		runs := comparison{
			Attain: 0.99,
			Trials: []Trial{{1, missed, 0}, {2, missed, 0}},
			Actual: missed,
			Sizes:  fleet.Sizes{{Ready: had}},
			EndMs:  1000,
		}

		if d := runs.Ideal(); d.Unmet != 1 || d.Below != below {
			t.Errorf("had %d: %d unmet and %d below, want 1 and %d", had, d.Unmet, d.Below, below)
		}
	}
}

func TestTheBacklogOfTheConfiguredFleetDoesNotLengthenTheIdealOne(t *testing.T) {
	met := Attainment{WindowMs: hourMs, windows: []countsByClass{{"": {requests: 10, good: 10}}}}
	for _, configuredMs := range []float64{hourMs / 4, hourMs / 2, 3 * hourMs} {
		runs := comparison{
			Pool:   fleet.PoolInfo{GPUs: 4},
			Attain: 0.99,
			Trials: []Trial{{7, met, hourMs / 4}},
			Actual: met,
			Sizes:  fleet.Sizes{{Ready: 1}},
			EndMs:  configuredMs,
		}

		// The trial has 7 instances of 4 GPUs for a quarter of an hour.
		if got := runs.Ideal().NeededGPUHours; got != 7 {
			t.Errorf("configured run of %v ms: %v GPU-hours needed, want 7", configuredMs, got)
		}
	}
}

func TestAWarmUpIsNotJudgedAndBothFleetsPayForIt(t *testing.T) {
	const warmUpMs = hourMs / 4
	run := Attainment{SLA: &metrics.SLA{TTFTMs: new(100.0)}, WindowMs: hourMs, StartMs: warmUpMs}
	run.Row(&metrics.Row{Status: metrics.Rejected, ArrivalMs: warmUpMs - 1})
	run.Task(warmUpMs-1, false)
	for _, atMs := range []float64{warmUpMs, warmUpMs + hourMs - 1} {
		run.Row(&metrics.Row{Status: metrics.Completed, ArrivalMs: atMs, FirstMs: atMs, LastMs: atMs, EndMs: atMs, OutputTokens: 1})
	}
	runs := comparison{
		Pool:   fleet.PoolInfo{GPUs: 1},
		Attain: 0.99,
		Trials: []Trial{{Instances: 1, Attainment: run}},
		Actual: run,
		Sizes:  fleet.Sizes{{Ready: 9}, {TimeMs: warmUpMs, Ready: 2}},
		EndMs:  warmUpMs + hourMs,

		GPUHours: 4.25,
	}

	ideal := runs.Ideal()

	expect.Equal(t, "windows", len(ideal.Windows), 1)
	expect.Equal(t, "attainment", *ideal.Within, 1)
	expect.Equal(t, "needed GPU-hours", ideal.NeededGPUHours, 1.25)
	expect.Equal(t, "GPU-hours", ideal.HadGPUHours, 4.25)
}

func TestAFleetOfTheNeededSizeUsesWhatTheTrafficNeeds(t *testing.T) {
	// The last request ends half an hour after the second window.
	const endMs = 2.5 * hourMs
	met := Attainment{WindowMs: hourMs, windows: []countsByClass{{"": {requests: 10, good: 10}}, {"": {requests: 10, good: 10}}}}
	runs := comparison{
		Pool:           fleet.PoolInfo{GPUs: 1},
		Attain:         0.99,
		Trials:         []Trial{{1, met, endMs}},
		HasDefaultSize: true,
		Actual:         met,
		Sizes:          fleet.Sizes{{Ready: 1}},
		GPUHours:       2.5,
		EndMs:          endMs,
	}

	expect.Equal(t, "headline", runs.Ideal().headline(),
		"The default fleet of 1 instance met the SLO in every window. It used 2.50 GPU-hours, which is what the traffic needed.")
}
