package measured

import (
	"math"
	"reflect"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// sampleSize is about the most requests that a [Sample] holds.
const sampleSize = 100_000

// Sample pairs the measured times of a log's requests with those of a simulation. Of a long log it
// takes the requests whose hashed ids are multiples of a step.
type Sample struct {
	step      uint64
	waiting   map[uint64]sampled
	timeSet   timeSet
	simulated []Times
	verdicts  verdicts
}

type sampled struct {
	times    Times
	unusable string
}

// Comparable reports whether a simulation can be compared with the measured times of its trace. The trace must
// have such times, and the arrival settings must start each request when the log says that it started.
func Comparable(t trace.Trace, a workload.Settings) bool {
	recorded := workload.Defaults()
	recorded.Origin = a.Origin
	recorded.Turns = a.Turns
	r := t.Report()
	return r.Measured > 0 && reflect.DeepEqual(a, recorded) && (r.Independent || a.Turns == workload.TurnsRecorded)
}

// NewSample reads the measured times of a trace. sla may be nil.
func NewSample(t trace.Trace, sla *metrics.SLA) (*Sample, error) {
	s := &Sample{step: uint64(t.Report().Measured/sampleSize + 1), waiting: map[uint64]sampled{}, verdicts: verdicts{sla, map[string]*tally{}}}
	return s, eachCall(t, func(c call) error {
		if id := token.Identity(c.ID); id%s.step == 0 {
			times, unusable := timesOf(c.Node)
			s.waiting[id] = sampled{times, unusable}
		}
		return nil
	})
}

// Add takes a simulated request that has ended.
func (s *Sample) Add(r *metrics.Row) {
	one, ok := s.waiting[token.Identity(r.Request)]
	if ok && one.unusable == "" {
		s.verdicts.add(one.times, r)
	}
	if ok && one.unusable == reasonFailed {
		s.verdicts.addFailed(r)
	}
	if ok && r.Status == metrics.Completed && s.timeSet.add(one.times, one.unusable, r.RequestedTokens) {
		s.simulated = append(s.simulated, one.times.Of(r))
	}
}

// Describe adds the measured and the simulated medians and attainment to the simulation's summary. If the measured
// times are in doubt, it adds a finding instead. wroteLog says that the simulated fleet is the one that wrote the
// log.
func (s *Sample) Describe(summary *metrics.Summary, wroteLog bool) {
	if d := s.timeSet.doubt(); d.Text != "" {
		summary.Findings.Add("times_in_doubt", "In the log, %s.", d.Text)
		return
	}
	if len(s.simulated) == 0 {
		return
	}
	measured, simulated := Quantiles(s.timeSet.times, 0.5), Quantiles(s.simulated, 0.5)
	pair := func(measuredMs, simulatedMs float64) *metrics.MedianPair {
		if math.IsNaN(measuredMs) || math.IsNaN(simulatedMs) {
			return nil
		}
		return &metrics.MedianPair{MeasuredMs: measuredMs, SimulatedMs: simulatedMs}
	}
	summary.Logged = &metrics.Logged{
		Requests: len(s.simulated),
		TTFT:     pair(measured.TTFTMs, simulated.TTFTMs),
		TPOT:     pair(measured.TPOTMs, simulated.TPOTMs),
		E2E:      pair(measured.E2EMs, simulated.E2EMs),
	}
	s.verdicts.describe(summary, wroteLog || !summary.Logged.Differs())
}
