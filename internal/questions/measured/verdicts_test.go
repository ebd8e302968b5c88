package measured

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/metrics"
)

func TestALogDiffersOnlyByTwiceTheMissesAndEnoughOfThem(t *testing.T) {
	for _, c := range []struct {
		requests, measured, simulated int
		sameFleet, want               bool
	}{
		{800, 40, 0, true, true},
		{800, 0, 40, true, true},
		{800, 40, 0, false, false},
		{800, 40, 20, true, true},
		{800, 40, 21, true, false},
		{800, 9, 0, true, false},
		{2000, 19, 0, true, false},
	} {
		v := verdicts{sla: &metrics.SLA{TTFTMs: new(1.0)}, requests: c.requests, measured: c.measured, simulated: c.simulated}
		s := &metrics.Summary{Logged: &metrics.Logged{}}
		v.describe(s, c.sameFleet)
		if s.Findings.Has("log_differs") != c.want || s.Logged.Attainment.Differs != c.want {
			t.Errorf("%+v: %v", c, s.Findings)
		}
	}
}

func TestBothSidesAreJudgedOnlyByTheBoundsThatTheLogHasTimesFor(t *testing.T) {
	v := verdicts{sla: &metrics.SLA{TTFTMs: new(100.0), E2EMs: new(1000.0)}}
	lateFirstToken := &metrics.Row{Status: metrics.Completed, OutputTokens: 2, RequestedTokens: 2, FirstMs: 500, LastMs: 600, EndMs: 600}
	nan := math.NaN()
	v.add(Times{nan, nan, 2000}, lateFirstToken)
	if v.requests != 1 || v.partial != 1 || v.measured != 1 || v.simulated != 0 {
		t.Errorf("with only the time to the last token: %+v", v)
	}
	v = verdicts{sla: &metrics.SLA{TTFTMs: new(100.0)}}
	v.add(Times{nan, nan, 2000}, lateFirstToken)
	if v.requests != 0 {
		t.Errorf("without a time for any bound: %+v", v)
	}
}
