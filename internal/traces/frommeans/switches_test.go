package frommeans

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

func TestABenchmarkHasAtMostFiveMillionRequests(t *testing.T) {
	for requests, want := range map[int]bool{5_000_000: true, 5_000_001: false} {
		expect.Equal(t, requests, IsBenchmark(loadOf(sevenSlots), metrics.Window{}, workload.Limits{Requests: &requests}), want)
	}
}

// A call is assumed to take 30 s, and the pilot run has measured 1 s.
func TestOneClientIsMeasuredOnlyFor1500OfItsOwnTurns(t *testing.T) {
	for _, c := range []struct {
		clients        int
		turnS, windowS float64
	}{
		{1, 1, 1500},
		{2, 1, 3000 * 30 / 2},
		{1, 0, 3000 * 30},
	} {
		traffic := Traffic{Input: 10_000, Output: 1160, TurnS: c.turnS}
		a := loadOf(sevenSlots)
		a.Concurrency = &c.clients

		var w metrics.Window
		_, err := traffic.Load(a, &w, 1, true)

		expect.NoError(t, err)
		expect.Equal(t, c, *w.Seconds, c.windowS)
	}
}

// Whether a spread fits depends on the draw. These prompts lie on both sides of three such places.
func TestAnOpenSpreadIsTheWidestThatFits(t *testing.T) {
	drawn := func(input, spread float64, isOpen bool) (float64, error) {
		traffic := Traffic{Input: input, Output: 20, Cached: 0.8, Context: 1024, Spread: spread, OpenSpread: isOpen}
		_, err := traffic.drawSample(300, 1)
		return traffic.Spread, err
	}

	for input, want := range map[float64]float64{
		805: 1,
		806: 0.5,
		850: 1,
		851: 0.25,
		854: 1,
		855: 0,
	} {
		spread, err := drawn(input, 1, true)
		expect.NoError(t, err)
		expect.Equal(t, input, spread, want)

		for _, given := range []float64{1, 0.5, 0.25} {
			if given <= want {
				break
			}
			if _, err := drawn(input, given, false); err == nil {
				t.Errorf("%v tokens got a spread of %v, although %v fits", input, spread, given)
			}
		}
	}
}
