package measurement

import (
	"math"
	"reflect"
	"slices"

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
	verdicts  sloComparison

	report *trace.Report
	// The simulation has ended this many of the waiting requests, whose logged starts span fromMs to toMs.
	ended        int
	fromMs, toMs float64
}

type sampled struct {
	times    Times
	unusable string
	startMs  float64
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
	s := &Sample{step: uint64(t.Report().Measured/sampleSize + 1), waiting: map[uint64]sampled{}, verdicts: sloComparison{sla, map[string]*missCounts{}}}
	s.report = t.Report()
	s.fromMs = math.Inf(1)
	return s, eachCall(t, func(c call) error {
		if id := token.Identity(c.ID); id%s.step == 0 {
			times, unusable := timesOf(c.Node)
			s.waiting[id] = sampled{times, unusable, c.startMs}
		}
		return nil
	})
}

// Add takes a simulated request that has ended.
func (s *Sample) Add(r *metrics.Row) {
	one, ok := s.waiting[token.Identity(r.Request)]
	if !ok {
		return
	}
	s.ended++
	s.fromMs = min(s.fromMs, one.startMs)
	s.toMs = max(s.toMs, one.startMs)
	switch one.unusable {
	case "":
		s.verdicts.add(one.times, r)
	case reasonFailed:
		s.verdicts.add(failedTimes, r)
	}
	if r.Status == metrics.Completed && s.timeSet.add(one.times, one.unusable, r.RequestedTokens) {
		s.simulated = append(s.simulated, one.times.Of(r))
	}
}

// addUnsimulated judges the requests that failed without output, in the part of the log that was simulated. Those
// without a known start count in proportion to that part.
func (s *Sample) addUnsimulated() {
	whole := s.ended >= len(s.waiting)
	for i, n := range s.report.Failed {
		startMs := n.Details.Recorded.StartMs
		inPart := whole || s.fromMs <= startMs && startMs <= s.toMs
		if inPart && uint64(i)%s.step == 0 {
			s.verdicts.add(failedTimes, &metrics.Row{Label: metrics.Label{Class: n.Class()}, Status: metrics.Open})
		}
	}
	unlisted := (failures(s.report) - len(s.report.Failed)) / int(s.step)
	for range unlisted * s.ended / len(s.waiting) {
		s.verdicts.add(failedTimes, &metrics.Row{Status: metrics.Open})
	}
}

// Describe adds the measured and the simulated medians and attainment to the simulation's summary. If the measured
// times are in doubt, it adds a finding instead. wroteLog says that the simulated fleet is the one that wrote the
// log.
func (s *Sample) Describe(summary *metrics.Summary, wroteLog bool) {
	if d := s.timeSet.doubt(); d.Text != "" {
		summary.Findings.Add("times_in_doubt", "In the log, %s", d.Message().OneLine())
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
	if fitWouldHelp(summary) {
		summary.Logged.Advice = "if this fleet wrote the log, reprise fit --requests LOG corrects the prediction"
	}
	s.addUnsimulated()
	s.verdicts.addToSummary(summary, wroteLog || !summary.Logged.Differs())
}

// fitWouldHelp reports whether a simulated median misses the logged one, and a fit to the log would change it.
func fitWouldHelp(summary *metrics.Summary) bool {
	open := *summary.Logged
	isUnfitted := func(d metrics.Deployment) bool { return d.Correction == 0 || d.CorrectionAssumed }
	if !slices.ContainsFunc(summary.Deployments, isUnfitted) {
		open.TTFT = nil // another fit would not change it
	}
	return open.Differs()
}
