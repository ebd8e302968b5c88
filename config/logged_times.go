package config

import (
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/metrics"
)

// sampleLog lets the run compare its latencies with those logged in the trace,
// if the trace has any and the load is comparable.
func (s *Simulation) sampleLog(o *run.Options) (err error) {
	if !measurement.Comparable(s.trace, s.config.Arrival) {
		return nil
	}

	s.loggedTimes, err = measurement.NewSample(s.trace, s.config.SLA)
	observe := o.Row
	o.Row = func(r *metrics.Row) {
		s.loggedTimes.Add(r)
		if observe != nil {
			observe(r)
		}
	}
	return err
}

// describeLog adds the measured medians to a summary, and how to correct a prediction that misses them.
func (s *Simulation) describeLog(summary *metrics.Summary) {
	if s.loggedTimes != nil {
		s.loggedTimes.Describe(summary, false)
	}
}
