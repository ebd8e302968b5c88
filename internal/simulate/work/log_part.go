package work

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

// coldStartS returns the default warm-up of a part in the middle of a log, which finds empty caches and queues.
func (s *Spec) coldStartS(partS float64) float64 {
	stated := schedule.Stated{DurationS: &partS, MaxTimeS: s.StatedLengths().MaxTimeS}
	fitted, _ := schedule.Fit(schedule.ColdStart, stated) // a default warm-up always fits
	return fitted.WarmUpS
}

// MeasuresWholePart reports whether the part of a log at arrival.from_s has no warm-up inside it. A stated warm-up counts
// from that start, and so does a limit, which earlier traffic would use up.
func (s *Spec) MeasuresWholePart() bool {
	return !s.KeepsColdStart && s.Window.WarmUp == nil && s.Limits == workload.Limits{}
}

// warmsUpBeforePart reports whether the traffic before arrival.from_s is sent as a warm-up. A part with a duration is
// a period of the day, which that traffic has led up to.
func (s *Spec) warmsUpBeforePart() bool { return s.MeasuresWholePart() && s.hasDuration() }

// isSlice reports whether the rest of a log after arrival.from_s runs as a log of its own would, without a warm-up.
// Without a duration, the user means to leave out what came before, such as a load test.
func (s *Spec) isSlice() bool { return s.MeasuresWholePart() && !s.hasDuration() }

// earlyMs returns how much of the log before arrival.from_s is sent as the warm-up.
func (s *Spec) earlyMs() float64 {
	warmUp := s.coldStart()
	if warmUp == nil || !s.warmsUpBeforePart() {
		return 0
	}
	return min(SkippedMs(s.Arrival), float64(1000**warmUp.Seconds*s.Arrival.Speedup))
}

// sentFromMs returns the time after the log's first request at which the run begins.
func (s *Spec) sentFromMs() float64 { return SkippedMs(s.Arrival) - s.earlyMs() }

// PartStartMs returns the time of the run at which the log reaches arrival.from_s.
// The times of faults and of a scaling schedule count from there. A schedule's target at time 0 also holds during the
// warm-up, unless the user has stated a start-up time above 0.
func (p *Prepared) PartStartMs() float64 {
	earlyMs := p.spec.earlyMs()
	if earlyMs == 0 {
		return 0
	}
	return earlyMs / p.spec.Arrival.Speedup
}

// SentArrival returns the user's load with the start and the duration of all that is sent, which include a warm-up
// before the part. For example, 20 minutes from minute 30 become 25 minutes from minute 25.
func (p *Prepared) SentArrival() workload.Settings {
	sent := p.spec.Arrival
	if p.spec.earlyMs() == 0 {
		return sent
	}

	sent.FromS = new(setting.StartAt(p.spec.sentFromMs() / 1000))
	sent.Profile = new(*sent.Profile)
	sent.Profile.DurationS = new(*sent.Profile.DurationS + *p.Window.WarmUp.Seconds)
	return sent
}

// SkippedMs returns how much of a log lies before arrival.from_s. It is 0 for a peak that has not been located.
func SkippedMs(a workload.Settings) float64 {
	if a.FromS == nil {
		return 0
	}
	seconds, _ := a.FromS.Seconds()
	return float64(1000 * seconds)
}

// LocateStart checks that the trace allows arrival.from_s, and returns that start as a number. It returns nil if the
// key is not set.
func (s *Spec) LocateStart() (*setting.Start, error) {
	from := s.Arrival.FromS
	if from == nil {
		return nil, nil
	}
	if err := s.checkStart(); err != nil {
		return nil, startError(s.Arrival, err)
	}
	if *from != setting.Peak {
		return from, nil
	}

	peak, err := s.peakStart()
	return &peak, err
}

func startError(a workload.Settings, message *usererr.Error) error {
	return setting.Invalid("arrival.from_s", *a.FromS, message)
}

func (s *Spec) checkStart() *usererr.Error {
	if s.Generated != nil {
		return usererr.Needs(usererr.This, "a request log").Because("generated traffic has no peak and no parts").
			Remedy("Remove %s, or give a log.", usererr.This)
	}

	switch report := s.Trace.Report(); {
	case report.Untimed > 0:
		return usererr.Needs(usererr.This, "the arrival time of each request").
			Remedy("Remove %s, or give a log with timestamps.", usererr.This)
	case report.Calls != report.Tasks:
		return usererr.New("%s applies only to independent requests, but this trace has tasks of several calls", usererr.This).
			Remedy("Remove %s. To run some of its tasks, cut them out with reprise trace slice.", usererr.This)
	case SkippedMs(s.Arrival) > spanMs(report):
		return usererr.New("%s lies beyond the log, whose last request comes %s after its first",
			usererr.This, human.Duration(spanMs(report))).
			Remedy("Give an earlier time, or peak.")
	}
	return nil
}

func spanMs(report *trace.Report) float64 { return report.LastMs - report.FirstMs }

// peakStart returns the start from which the measured time of the run covers the log's busiest part.
func (s *Spec) peakStart() (setting.Start, error) {
	durationS := *s.Arrival.Profile.DurationS
	warmUpS := s.coldStartS(durationS)
	if warmUp := s.Window.WarmUp; warmUp != nil {
		warmUpS = min(durationS, *cmp.Or(warmUp.Seconds, new(0.0)))
	}
	if s.MeasuresWholePart() {
		warmUpS = 0
	}

	toLogMs := func(runS float64) float64 { return float64(1000 * runS * s.Arrival.Speedup) }
	latestStartMs := math.Ceil(spanMs(s.Trace.Report()) - toLogMs(durationS))
	if latestStartMs <= 0 {
		return setting.StartAt(0), nil
	}

	busiestMs, err := busiestStartMs(s.Trace, toLogMs(durationS-warmUpS))
	startMs := min(latestStartMs, math.Floor(busiestMs-toLogMs(warmUpS)))
	return setting.StartAt(max(0, startMs) / 1000), err
}

// partEndMs returns the end of the part that a log's run sends, as a time after the log's first request.
func (s *Spec) partEndMs() float64 {
	report := s.Trace.Report()
	return min(report.LastMs, traceTimeAtEnd(report, s.Arrival)) - report.FirstMs
}

// coldStart returns the default warm-up of a part of a log. So that an early burst counts, it is nil if the run begins
// with the log, and 0 for a slice. Like any other part, a slice thus has a window, and the figures of its tasks.
func (s *Spec) coldStart() *metrics.WarmUp {
	skippedMs := SkippedMs(s.Arrival)
	switch {
	case skippedMs == 0:
		return nil
	case s.isSlice():
		return &metrics.WarmUp{Seconds: new(0.0)}
	}

	partS := math.Round(s.partEndMs()-skippedMs) / 1000 / s.Arrival.Speedup
	warmUpS := s.coldStartS(partS)
	if s.warmsUpBeforePart() { // the log may begin less than that before the part
		warmUpS = min(warmUpS, skippedMs/1000/s.Arrival.Speedup)
	}
	return &metrics.WarmUp{Seconds: &warmUpS}
}

// LeadInMs returns the time of the log from the start of the run to the first request that is sent.
func (p *Prepared) LeadInMs() float64 {
	if SkippedMs(p.spec.Arrival) == 0 {
		return 0
	}
	return max(0, p.Played.Report().FirstMs-p.Timed.Report().FirstMs-p.spec.sentFromMs())
}

// LogPart returns the part of a log that the run is to send. It is nil for a whole log, and unless the tasks start at
// their recorded times.
func (p *Prepared) LogPart() (*metrics.LogPart, error) {
	spec := &p.spec
	a := &spec.Arrival
	isSampled := spec.Generated != nil || cmp.Or(spec.Process, a.DrawnArrivals()) != nil
	if isSampled || a.Mode != workload.ModeTrace {
		return nil, nil
	}

	part := &metrics.LogPart{
		FromS: SkippedMs(*a) / 1000,
		ToS:   math.Round(spec.partEndMs()) / 1000,
		LogS:  math.Round(spanMs(spec.Trace.Report())) / 1000,

		WarmUpS: spec.earlyMs() / 1000,
	}
	if part.FromS == 0 && part.ToS == part.LogS {
		return nil, nil
	}
	if a.FromS == nil || !spec.hasDuration() {
		return part, nil
	}

	// A stored run has its start as a number, and is still at the peak when it is repeated.
	peak, err := spec.peakStart()
	part.AtPeak = peak == *a.FromS
	return part, err
}

// DescribePart adds a planned part, which may be nil, to the load in s. A run that has ended early has covered less
// than that part, and a short window has measured less, so neither shows the peak.
//
// Call it after [metrics.Tally.DescribeStart].
func (p *Prepared) DescribePart(planned *metrics.LogPart, s *metrics.Summary) {
	s.Findings = p.spec.fitWarmUpQueue(s.Findings, planned)
	if planned == nil {
		return
	}

	part := *planned
	speedup := p.Arrival.Speedup
	if windowS := p.Window.Seconds; windowS != nil {
		windowEndS := s.Measured.StartMs/1000 + *windowS
		part.AtPeak = part.AtPeak && windowEndS >= *p.SentArrival().Profile.DurationS
	}
	if s.Load.Tasks < p.Played.Report().Tasks {
		lastSentS := part.FromS - part.WarmUpS + p.LeadInMs()/1000 + float64(s.Load.SpanS*speedup)
		part.ToS = min(part.ToS, max(part.FromS, lastSentS))
		part.AtPeak = false
	}
	s.SetPart(&part)
}

// fitWarmUpQueue keeps the caution on a queue in the warm-up only for a default warm-up that takes the first
// requests of a part in the middle of a log. It advises an earlier start, unless a limit could then end the run too early.
func (s *Spec) fitWarmUpQueue(findings metrics.Findings, planned *metrics.LogPart) metrics.Findings {
	isWarmUpQueue := func(f metrics.Finding) bool { return f.Code == "warm_up_queue" }
	if planned == nil || planned.FromS == 0 || s.Window.WarmUp != nil || s.MeasuresWholePart() {
		return slices.DeleteFunc(findings, isWarmUpQueue)
	}

	for i, f := range findings {
		if isWarmUpQueue(f) && s.Limits == (workload.Limits{}) {
			findings[i] = slo.WithAdvice(f, s.adviceToMeasureFrom(planned.FromS))
		}
	}
	return findings
}

// adviceToMeasureFrom returns the flags that measure a part of a log from its start at fromS. They put the warm-up
// before that start.
func (s *Spec) adviceToMeasureFrom(fromS float64) advice.Advice {
	speedup := s.Arrival.Speedup
	earlierS := max(0, 60*math.Floor((fromS-float64(schedule.ColdStart.WarmUpS*speedup))/60))
	warmUpS := (fromS - earlierS) / speedup
	flags := fmt.Sprintf("--from %s --window-after %.0fs", human.DurationFlag(1000*earlierS), math.Floor(warmUpS))
	if s.hasDuration() {
		flags += " --duration " + human.DurationFlag(1000*(warmUpS+*s.Arrival.Profile.DurationS))
	}
	return advice.On("arrival.from_s", "to judge it on warm caches, give %s", flags)
}
