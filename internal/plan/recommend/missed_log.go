package recommend

import (
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
)

// missedLog returns how the log's own times miss the SLO, or nil if they meet it or the answer accounts for them. The log
// that an earlier search has read is of the servers that this search has replaced.
func (s *Study) missedLog(answer *Answer) (*study.MissedLog, error) {
	scope := s.space.Scope()
	log := scope.Lab.Trace(scope.Base)
	isOfReplacedFleet := scope.Base.HasChosenFleet() && !scope.Base.IsNewToSearch(log)
	if answer.Best == nil || isOfReplacedFleet || accountsForLog(&answer.Recommendation) {
		return nil, nil
	}

	logged, err := measurement.JudgeLog(partInQuestion(log, scope.Base.Written()), scope.Base.Written().SLA)
	missed := study.MissedLogOf(logged, scope.Lab.Target.Attain)
	if missed != nil {
		mayTakeSlowdown := s.defaultMargin.isPredicted && scope.Base.Written().Latency.Path == ""
		missed.NeedsToday = mayTakeSlowdown && logged.TPOT != nil && !describesToday(scope.Base)
	}
	return missed, err
}

// partInQuestion returns the part of a log that arrival.from_s selects, or else the whole log. The user may have skipped
// a load test, whose misses say nothing of the servers.
func partInQuestion(log trace.Trace, c *config.Config) trace.Trace {
	if c.Arrival.FromS == nil {
		return log
	}

	spec := work.Spec{Trace: log, Arrival: c.Arrival, Limits: c.Limits, Window: c.Metrics}
	spec.Arrival.Scale = nil   // only the logged requests have times
	spec.KeepsColdStart = true // otherwise the traffic before the part is selected too, as a warm-up
	return spec.Selected()
}

// accountsForLog reports whether an answer names the speed in the log, or today's fleet reproduces its times and its miss.
func accountsForLog(answer *study.Recommendation) bool {
	slowdown, today := answer.MeasuredSlowdown, answer.Baseline
	namesSpeed := slowdown != nil && !slowdown.OfMetrics && !slowdown.OfEarlierSearch
	isReproduced := today != nil && today.Logged != nil && !today.Meets && !today.Logged.Differs() && !today.LogDiffers()
	return namesSpeed || isReproduced
}
