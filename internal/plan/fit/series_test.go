package fit

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAFitOfSeveralLoadsOpensWithEachFigure(t *testing.T) {
	outcome := &Outcome{Card: &regression.Card{Requests: &regression.RequestCard{}}, Comparisons: []Comparisons{
		{TPOTName: {10, 10.25}, TTFTName: {100, 110}, ThroughputName: {100, 100}},
		{TPOTName: {20, 18.9}, TTFTName: {100, 130}},
		{TPOTName: {40, 40}, TTFTName: {100, 50}, ThroughputName: {1000, 1015}},
	}}
	for _, clients := range []int{1, 8, 64} {
		outcome.Loads = append(outcome.Loads, &measurement.Load{Pace: measurement.Pace{Concurrency: clients}})
	}

	// The largest errors are 5.5 % and 1.5 %, and the last two TTFTs are over a quarter off.
	expect.Equal(t, "the opening", outcome.Opening(),
		"The fit matches the TPOT of all 3 loads within 6 % and the throughput of 2 of the loads within 2 %. "+
			"It does not match the TTFT at 8 and 64 clients, so do not rely on simulated TTFTs.")
}
