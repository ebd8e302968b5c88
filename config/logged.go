package config

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measured"
	"github.com/reprise-sim/reprise/metrics"
)

// sampleLog lets the run compare its times with those of the trace, if that has some for this load.
func (s *Simulation) sampleLog(o *run.Options) (err error) {
	if !measured.Comparable(s.trace, s.config.Arrival) {
		return nil
	}
	s.logged, err = measured.NewSample(s.trace, s.config.SLA)
	observe := o.Row
	o.Row = func(r *metrics.Row) {
		s.logged.Add(r)
		if observe != nil {
			observe(r)
		}
	}
	return err
}

// describeLog adds the measured medians to a summary, and how to correct a prediction that misses them.
func (s *Simulation) describeLog(summary *metrics.Summary) {
	if s.logged == nil {
		return
	}
	s.logged.Describe(summary, false)
	if summary.Logged == nil {
		return
	}
	open := *summary.Logged
	if !slices.ContainsFunc(summary.Deployments, func(d metrics.Deployment) bool { return d.Correction == 0 || d.CorrectionAssumed }) {
		open.TTFT = nil // another fit would not change it
	}
	if open.Differs() {
		summary.Logged.Advice = "if this fleet wrote the log, reprise fit --requests LOG corrects the prediction"
	}
}
