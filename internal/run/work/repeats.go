package work

import (
	"github.com/reprise-sim/reprise/internal/traces/repeats"
	"github.com/reprise-sim/reprise/metrics"
)

// repeatShortTrace applies arrival.repeat to the source.
func (p *Prepared) repeatShortTrace() (err error) {
	spec := &p.spec
	p.Arrival.Repeat = false
	if spec.Generated == nil {
		settings := repeats.Settings{Arrival: spec.Arrival, Limits: spec.Limits, SLA: spec.SLA, Seed: spec.Seed}
		p.Source, err = settings.Apply(spec.Trace)
	}
	return err
}

// Repeats returns how often the source has the user's trace.
func (p *Prepared) Repeats() int {
	if p.Generated != nil || !p.spec.Arrival.Repeat {
		return 1
	}
	return p.Source.Report().Tasks / max(1, p.spec.Trace.Report().Tasks)
}

// RepeatFindings notes that the trace is played more than once.
func (p *Prepared) RepeatFindings() (findings metrics.Findings) {
	if count := p.Repeats(); count > 1 {
		findings.AddAtMost(metrics.Note, "short_trace",
			"The trace is too short for this load, so arrival.repeat plays it %d times in a row.", count)
	}
	return findings
}
