package trial

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/metrics"
)

// WindowCalls is the least number of arrivals with which a window of a target counts.
const WindowCalls = 100

// miss is a set of the ways in which a call can miss its SLA.
type miss uint8

const (
	lateFirst miss = 1 << iota
	slowTokens
	lateEnd
	notCompleted
)

// missOf returns how a call that has ended missed an SLA, which may be nil.
func missOf(sla *metrics.SLA, r *metrics.Row) (m miss) {
	switch {
	case r.Status != metrics.Completed || r.Reason == metrics.ContextClipped:
		return notCompleted
	case sla == nil || sla.Good(r):
		return 0
	}
	b := sla.For(r.Class)
	for i, one := range []metrics.SLA{{TTFTMs: b.TTFTMs}, {ITLMs: b.ITLMs}, {E2EMs: b.E2EMs}} {
		if one != (metrics.SLA{}) && !one.Good(r) {
			m |= 1 << i
		}
	}
	return m
}

// call is what a score needs of a request.
type call struct {
	arrivalMs, endMs float64
	prompt           int32
	miss             miss
}

// Scorer turns the requests and the summary of a run into a trial.
type Scorer struct {
	sla    *metrics.SLA
	target *study.Target
	calls  []call
	tasks  []call // those with a bound, by their start; kept only for a target with windows

	log *measurement.Sample // nil unless the run is set beside the measured times of its trace
}

// NewScorer returns the scorer of a run with an SLA, which may be nil.
func NewScorer(sla *metrics.SLA, target *study.Target) *Scorer {
	return &Scorer{sla: sla, target: target}
}

// Add counts a request that has ended.
func (s *Scorer) Add(r *metrics.Row) {
	s.calls = append(s.calls, call{r.ArrivalMs, r.EndMs, r.InputTokens, missOf(s.sla, r)})
	if s.log != nil {
		s.log.Add(r)
	}
}

// Task counts a task that was held against the bounds for tasks.
func (s *Scorer) Task(startMs float64, good bool) {
	if s.target.WindowMs == nil {
		return
	}
	task := call{arrivalMs: startMs}
	if !good {
		task.miss = lateEnd
	}
	s.tasks = append(s.tasks, task)
}

// Trial returns the trial of a run that has ended with a summary.
func (s *Scorer) Trial(digest string, summary *metrics.Summary) (t *study.Trial, err error) {
	t = &study.Trial{Digest: digest, Status: study.OK, Calls: len(s.calls), Drained: drained(s.calls) || ebbs(s.calls)}
	if s.log != nil {
		s.log.Describe(summary, true)
		t.Logged = summary.Logged
	}
	brief, measured := *summary, &summary.Measured
	brief.PerInstance = nil
	brief.Meets = nil // the target of a study is not that of its plans
	t.Summary, err = json.Marshal(&brief)
	if err != nil {
		return nil, err
	}
	t.Load = summary.Load
	t.Queue = summary.Queue
	t.Saturated = summary.Saturation.State != nil && *summary.Saturation.State
	t.Misses.NotCompleted = measured.Lost + measured.Clipped
	if tasks := summary.Tasks; tasks != nil && tasks.Targets != nil {
		t.Misses.Tasks = tasks.Targets.Tasks - tasks.Targets.Good
	}
	calls := slices.DeleteFunc(s.calls, func(c call) bool { return !measured.Contains(c.endMs) })
	firstMs, lastMs := math.Inf(1), math.Inf(-1)
	for _, c := range calls {
		firstMs, lastMs = min(firstMs, c.arrivalMs), max(lastMs, c.arrivalMs)
		for i, count := range []*int64{&t.Misses.TTFT, &t.Misses.TPOT, &t.Misses.E2E} {
			*count += int64(c.miss >> i & 1)
		}
	}
	t.MostlyTPOT = t.Misses.TPOT > t.Misses.TTFT
	t.SpanMs, t.Attainment = max(0, lastMs-firstMs), study.Known(summary.Attainment())
	if t.Attainment == nil || len(calls) == 0 {
		return t, nil
	}
	lowest := summary.LowestAttainment()
	if summary.Findings.Has("peak_missed") {
		t.MissedPeak = summary.WorstQuarter
	}
	const hourMs = 3_600_000
	switch ms, q := s.target.WindowMs, summary.WorstQuarter; {
	case ms == nil && q != nil && t.SpanMs > hourMs:
		t.WorstWindow = &study.Window{StartMs: q.StartMs, LengthMs: q.LengthMs, Attainment: q.Attainment}
	case ms == nil:
		t.WorstWindow = worstWindow(calls, firstMs, t.SpanMs/4, 3, 1)
	default:
		for _, arrivals := range [][]call{calls, s.tasks} {
			worst := worstWindow(arrivals, 0, *ms, math.Inf(1), WindowCalls)
			if worst != nil && (t.WorstWindow == nil || worst.Attainment < t.WorstWindow.Attainment) {
				t.WorstWindow, lowest = worst, min(lowest, worst.Attainment)
			}
		}
	}
	slices.SortStableFunc(calls, func(a, b call) int { return cmp.Compare(b.prompt, a.prompt) })
	var long tally
	shortest := calls[(len(calls)-1)/20].prompt // its ties count too, or else the order of arrival would choose
	for _, c := range calls {
		if c.prompt >= shortest {
			long = long.with(c)
		}
	}
	t.Lowest, t.LongPrompts = &lowest, new(long.share())
	return t, nil
}

const quarterMs = 900e3

// drained reports whether no queue can outlast some calls, which come in the order of their arrival. That is so
// if the fleet falls idle after its busiest quarter of an hour, in which calls spent the most time, or if it
// stays idle for that long anywhere.
func drained(calls []call) bool {
	var untilMs, fromMs, spentMs, peakMs, earlierPeakMs float64
	for i, c := range calls {
		idleMs := c.arrivalMs - untilMs
		if i > 0 && idleMs >= quarterMs {
			return true
		}
		if idleMs > 0 {
			earlierPeakMs = max(earlierPeakMs, peakMs)
			peakMs = 0
		}
		if idleMs > 0 || c.arrivalMs >= fromMs+quarterMs {
			fromMs = c.arrivalMs
			spentMs = 0
		}
		untilMs = max(untilMs, c.endMs) // after a call without an end, the fleet is never idle
		spentMs += c.endMs - c.arrivalMs
		peakMs = max(peakMs, spentMs)
	}
	return earlierPeakMs > peakMs
}

// ebbs reports whether calls spend less than half as much time in some quarter of an hour after the busiest. A large
// service shows in this way that it has caught up, since it is never idle. The last quarter may be cut short, and
// does not count.
func ebbs(calls []call) (ebbed bool) {
	var fromMs, spentMs, peakMs float64
	for i, c := range calls {
		if i == 0 || c.arrivalMs >= fromMs+quarterMs {
			ebbed = ebbed || 2*spentMs < peakMs
			fromMs = c.arrivalMs
			spentMs = 0
		}
		spentMs += c.endMs - c.arrivalMs
		ebbed = ebbed && spentMs <= peakMs // not after a new peak, or a call without an end
		peakMs = max(peakMs, spentMs)
	}
	return ebbed
}

type tally struct{ calls, good int }

func (t tally) with(c call) tally {
	t.calls++
	if c.miss == 0 {
		t.good++
	}
	return t
}

func (t tally) share() float64 { return float64(t.good) / float64(t.calls) }

// worstWindow returns the earliest window with the lowest attainment among those with enough calls, or
// nil. Calls after the window with the number last count in that one.
func worstWindow(calls []call, fromMs, lengthMs, last float64, enough int) (worst *study.Window) {
	windows := map[float64]tally{}
	for _, c := range calls {
		number := 0.0
		if lengthMs > 0 {
			number = min(math.Floor((c.arrivalMs-fromMs)/lengthMs), last)
		}
		windows[number] = windows[number].with(c)
	}
	for _, number := range slices.Sorted(maps.Keys(windows)) {
		if w := windows[number]; w.calls >= enough && (worst == nil || w.share() < worst.Attainment) {
			worst = &study.Window{StartMs: fromMs + float64(number*lengthMs), LengthMs: lengthMs, Attainment: w.share()}
		}
	}
	return worst
}

// Cost returns the GPUs of pools and their price, which is nil unless every pool has one.
func Cost(pools []run.Pool) (gpus, usdPerHour *float64) {
	var totalGPUs, usd float64
	for i := range pools {
		poolGPUs := float64(int64(pools[i].Instances) * pools[i].GPUs())
		price := *cmp.Or(pools[i].USDPerGPUHour, new(math.NaN()))
		totalGPUs += poolGPUs
		usd += float64(poolGPUs * price)
	}
	return &totalGPUs, study.Known(Round(usd))
}

// Round removes the rounding errors from a sum of prices, so that equal costs compare as equal.
func Round(usd float64) float64 { return math.Round(usd*1e9) / 1e9 }
