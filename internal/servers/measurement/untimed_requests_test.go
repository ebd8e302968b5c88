package measurement

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestUntimedRequestsGetACautionOnlyIfTheyDecide(t *testing.T) {
	const numRequests = 1000
	nan := math.NaN()
	timely := Times{TTFTMs: 50, TPOTMs: 10, E2EMs: 500}
	notStreamed := Times{TTFTMs: nan, TPOTMs: nan, E2EMs: 500}
	onTTFT := &metrics.SLA{TTFTMs: new(100.0)}
	objectiveOn := func(statistic string) *metrics.SLA {
		return &metrics.SLA{Objectives: &[]metrics.Objective{{Metric: "ttft", Statistic: statistic, LimitMs: 100}}}
	}

	for _, c := range []struct {
		name                string
		sla                 *metrics.SLA
		untimed             Times
		numUntimed, numSlow int
		mayMiss, hasCaution bool
	}{
		{name: "a fifth", sla: onTTFT, untimed: unknownTimes(), numUntimed: 200, mayMiss: true, hasCaution: true},
		{name: "0.2 %", sla: onTTFT, untimed: unknownTimes(), numUntimed: 2},
		{name: "the allowed misses", sla: onTTFT, untimed: unknownTimes(), numUntimed: 4, numSlow: 6},
		{name: "one more", sla: onTTFT, untimed: unknownTimes(), numUntimed: 5, numSlow: 6, mayMiss: true, hasCaution: true},
		{name: "the log misses anyway", sla: onTTFT, untimed: unknownTimes(), numUntimed: 200, numSlow: 50, mayMiss: true},
		{name: "a third is not streamed", sla: onTTFT, untimed: notStreamed, numUntimed: 333, mayMiss: true, hasCaution: true},
		{name: "none is streamed", sla: onTTFT, untimed: notStreamed, numUntimed: numRequests, mayMiss: true},
		{name: "only their E2E is limited", sla: &metrics.SLA{E2EMs: new(1000.0)}, untimed: notStreamed, numUntimed: 333},
		{name: "within a percentile's budget", sla: objectiveOn("p90"), untimed: notStreamed, numUntimed: 50},
		{name: "beyond it", sla: objectiveOn("p90"), untimed: notStreamed, numUntimed: 200, mayMiss: true, hasCaution: true},
		{name: "a few beside a mean", sla: objectiveOn("mean"), untimed: notStreamed, numUntimed: 2},
		{name: "many beside a mean", sla: objectiveOn("mean"), untimed: notStreamed, numUntimed: 200, mayMiss: true, hasCaution: true},
	} {
		sample := Sample{
			slo:     sloComparison{c.sla, map[string]*missCounts{}, newObjectiveComparison(c.sla)},
			untimed: newUntimedTally(c.sla),
		}
		simulated := &metrics.Row{Status: metrics.Completed, OutputTokens: 46, RequestedTokens: 46, FirstMs: 50, LastMs: 500, EndMs: 500}
		for i := range numRequests {
			logged := timely
			if i < c.numUntimed {
				logged = c.untimed
			} else if i < c.numUntimed+c.numSlow {
				logged.TTFTMs = 200
			}
			sample.judge(logged, simulated)
		}

		summary := &metrics.Summary{Logged: &metrics.Logged{}}
		sample.slo.addToSummary(summary, true)
		sample.untimed.addToSummary(summary, 1)

		expect.Equal(t, c.name+": may miss", summary.Logged.Untimed.MayMiss(0.99), c.mayMiss)
		expect.Equal(t, c.name+": caution", summary.Findings.Has("untimed_requests"), c.hasCaution)
		if pair := summary.Logged.Attainment; c.numSlow == 0 && pair != nil {
			expect.Equal(t, c.name+": the log's attainment", pair.Measured, 1)
			expect.Equal(t, c.name+": the log differs", pair.Differs, false)
		}
	}
}
