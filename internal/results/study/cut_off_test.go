package study

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// The p95 of 200 requests allows about 10 of them over its limit. The end of the run has made misses of 4.
func TestCutOffCallsExplainOnlyTheirOwnPartOfAMissedObjective(t *testing.T) {
	const numRequests = 200
	for name, c := range map[string]struct {
		metric     string
		statistic  string
		budgetUsed float64
		failsByEnd bool
	}{
		"about 12 are over the limit": {metric: "e2e", statistic: "p95", budgetUsed: 1.2, failsByEnd: true},
		"about 20 are over the limit": {metric: "e2e", statistic: "p95", budgetUsed: 2},
		"a mean leaves them out":      {metric: "e2e", statistic: "mean", budgetUsed: 1.01},
		"they have kept their TTFT":   {metric: "ttft", statistic: "p95", budgetUsed: 1.2},
	} {
		trial := Trial{Status: OK, CutOff: &CutOff{Calls: 4, Share: 4.0 / numRequests}}
		trial.Attainment = new(1 - trial.CutOff.Share)
		trial.Objectives = metrics.ObjectiveResults{{
			Objective:  metrics.Objective{Metric: c.metric, Statistic: c.statistic, LimitMs: 1000},
			Samples:    numRequests,
			BudgetUsed: &c.budgetUsed,
		}}

		expect.Equal(t, name, trial.FailsByEnd(&Target{SLA: &metrics.SLA{}, Attain: 0.99}), c.failsByEnd)
	}
}

// Of 50 requests, 99 % allow no miss.
func TestOnlyOneMissBesideTheCutOffCallsMayBeChance(t *testing.T) {
	const numRequests = 50
	for name, c := range map[string]struct {
		numMissed, numCutOff int64
		mayBeChance          bool
	}{
		"no miss":             {},
		"one":                 {numMissed: 1, mayBeChance: true},
		"two":                 {numMissed: 2},
		"one and two cut off": {numMissed: 3, numCutOff: 2, mayBeChance: true},
		"two and two cut off": {numMissed: 4, numCutOff: 2},
	} {
		trial := Trial{Status: OK, Summary: []byte(`{"measured": {"calls": 50}}`)}
		trial.CutOff = &CutOff{Calls: c.numCutOff, Share: float64(c.numCutOff) / numRequests}
		trial.Attainment = new(1 - float64(c.numMissed)/numRequests)

		expect.Equal(t, name, trial.MayMissByChance(&Target{SLA: &metrics.SLA{}, Attain: 0.99}), c.mayBeChance)
	}
}
