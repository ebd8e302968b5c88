package recommend

import (
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// configureBatchJob treats a trace whose tasks all start together as a batch job, if the target has a deadline for
// their ends. The job arrives as one burst, so the deadline includes every wait. All tasks must be done by then, unless
// the user has named an attainment or a statistic.
func (s *Study) configureBatchJob() (err error) {
	t, c := s.trialBuilder.Trace(s.Base), s.Base.Written()

	// The bound on E2E is a deadline for tasks only if each task is a single call.
	isDeadline := func(e2eMs *float64) bool {
		return c.SLA.MakespanMs != nil || (e2eMs != nil && t.Report().Calls == t.Report().Tasks)
	}
	hasDeadline := c.SLA != nil && isDeadline(c.SLA.Limits("").E2EMs)
	isBurst := c.Arrival.Process == "burst" && !c.Arrival.Capped()
	startsTogether := isBurst || space.StartsAtOnce(t, c)
	if !hasDeadline || !startsTogether {
		return nil
	}

	if !s.NamesShare && isDeadline(c.SLA.E2EMs) {
		s.trialBuilder.Target.Attain = 1
	}
	s.Base, err = s.Base.With(space.Assign("arrival.process", "burst"))
	return err
}

// cheaperJobFindings warns if one of the compared fleets completes the batch job at a clearly lower total cost than the
// best fleet. The search ranks fleets by their hourly price, but a more expensive fleet may finish much sooner.
func cheaperJobFindings(answer *Answer) (findings metrics.Findings) {
	const maxCostRatio = 0.95
	if answer.Best.Job == nil {
		return nil
	}

	var rivals []*study.Fleet
	for _, c := range answer.Comparisons {
		rivals = append(rivals, c.Fleet)
	}
	for _, other := range answer.Alternatives {
		if !other.Advisory { // an advisory fleet lost because of its router, not its price
			rivals = append(rivals, other.Fleet)
		}
	}

	best := answer.AsSized()
	cheapest := best
	for _, f := range rivals {
		if f != nil && f.Job != nil && f.Job.Cost() < cheapest.Job.Cost() {
			cheapest = f
		}
	}

	if costRatio := cheapest.Job.Cost() / best.Job.Cost(); costRatio < maxCostRatio {
		findings.Add("cheaper_job",
			"The answer has the lowest price for an hour, but another fleet ends the job after %s, and so costs %.0f %% less in all: %s. Take that one if you pay only while the job runs.",
			human.Duration(cheapest.Job.EndMs), 100*(1-costRatio), cheapest.System)
	}
	return findings
}
