package radix

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyEarlierReleasesCanStopRefreshingWaitingPrefixes(t *testing.T) {
	for rules, wantRefresh := range map[string]bool{"sglang-1.0": true, "sglang-1.0.1": false} {
		recorder := newPassRecorder(t, func(s *engine.Settings) {
			s.Rules = rules
			s.SGLang.RefreshWaiting = false
		}, false)

		planner := recorder.instance.(*Rank).planner.(*sglangPlanner)

		expect.Equal(t, rules, planner.sorter.refreshesPrefixes(), wantRefresh)
	}
}

// Admission reserves that many tokens for a request that it takes back after a retraction.
func TestAStartedRequestReservesOnlyTheOutputsThatItHasLeft(t *testing.T) {
	for rules, wantTokens := range map[string]int{"sglang-1.0": 20, "sglang-1.0.1": 30} {
		recorder := newPassRecorder(t, func(s *engine.Settings) {
			s.Rules = rules
			s.SGLang.DisableOverlap = true
		}, false)
		recorder.submit(100, 30)
		recorder.run(11) // the last pass stays in flight

		planner := recorder.instance.(*Rank).planner.(*sglangPlanner)

		expect.Equal(t, rules, planner.reservedOutput(planner.running[0]), wantTokens)
	}
}
