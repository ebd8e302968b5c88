package measurement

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
		v := sloComparison{
			sla: &metrics.SLA{TTFTMs: new(1.0)},
			countsByClass: map[string]*missCounts{"": {
				requests:        c.requests,
				loggedMisses:    c.measured,
				simulatedMisses: c.simulated,
			}},
		}
		s := &metrics.Summary{Logged: &metrics.Logged{}}

		v.addToSummary(s, c.sameFleet)

		if s.Findings.Has("log_differs") != c.want || s.Logged.Attainment.Differs != c.want {
			t.Errorf("%+v: %v", c, s.Findings)
		}
	}
}

func TestBothSidesAreJudgedOnlyByTheBoundsThatTheLogHasTimesFor(t *testing.T) {
	v := sloComparison{
		sla:           &metrics.SLA{TTFTMs: new(100.0), E2EMs: new(1000.0)},
		countsByClass: map[string]*missCounts{},
	}
	lateFirstToken := &metrics.Row{
		Status:          metrics.Completed,
		OutputTokens:    2,
		RequestedTokens: 2,
		FirstMs:         500,
		LastMs:          600,
		EndMs:           600,
	}
	nan := math.NaN()

	v.add(Times{nan, nan, 2000}, lateFirstToken)
	if *v.countsByClass[""] != (missCounts{requests: 1, partlyTimed: 1, loggedMisses: 1}) {
		t.Errorf("with only the time to the last token: %+v", v)
	}

	v = sloComparison{sla: &metrics.SLA{TTFTMs: new(100.0)}, countsByClass: map[string]*missCounts{}}
	v.add(Times{nan, nan, 2000}, lateFirstToken)
	if len(v.countsByClass) != 0 {
		t.Errorf("without a time for any bound: %+v", v)
	}
}

func TestWithTargetsForClassesALogIsJudgedByItsLowestClass(t *testing.T) {
	sla := &metrics.SLA{Classes: &[]metrics.ClassSLA{
		{Name: "chat", TTFTMs: new(100.0)},
		{Name: "batch", TTFTMs: new(1000.0)},
	}}
	v := sloComparison{sla: sla, countsByClass: map[string]*missCounts{}}
	for i := range 8 {
		ms := []float64{50, 500}[i/4]
		row := &metrics.Row{Status: metrics.Completed, OutputTokens: 1, FirstMs: ms, LastMs: ms, EndMs: ms}
		row.Class = []string{"chat", "batch"}[i%2]
		v.add(Times{ms, 1, ms}, row)
	}

	s := &metrics.Summary{Logged: &metrics.Logged{}}
	v.addToSummary(s, true)

	if got, want := *s.Logged.Attainment, (metrics.AttainmentPair{Class: "chat", Measured: 0.5, Simulated: 0.5, Requests: 4}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
