package metrics

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
)

// The measured requests are counted in quarters of an hour from the first arrival. On the public traces, shorter
// periods would cause warnings about healthy fleets.
const (
	minuteMs           = 60_000
	quarterMs          = 15 * minuteMs
	minQuarterRequests = 100 // a quarter with fewer does not count
	minQuarterDip      = 0.1 // a quarter must be this much worse than the whole run to get a finding
)

var windowAdvice = advice.On("", "to meet the SLO in every such period, give sweep or recommend --window 15m")

// Quarter is a quarter of an hour of arrivals: `worst_quarter` in summary.json. The last one of a run may be shorter or
// longer; see [quarterTracker.endLastQuarter].
type Quarter struct {
	StartMs    float64 `json:"start_ms"`
	LengthMs   float64 `json:"length_ms"`
	Requests   int64   `json:"requests"`
	Attainment float64 `json:"attainment"`
}

// Noun names the period by its length: "quarter of an hour", or for example "18 minutes".
func (q *Quarter) Noun() string {
	if q.LengthMs == quarterMs || q.LengthMs == 0 {
		return "quarter of an hour"
	}
	return q.length()
}

func (q *Quarter) length() string {
	if q.LengthMs < 2*minuteMs {
		return human.Duration(q.LengthMs)
	}
	return human.Count(q.LengthMs/minuteMs) + " minutes"
}

// quarterTracker finds the worst quarter of an hour among requests that come in order of arrival.
type quarterTracker struct {
	firstArrivalMs, lastArrivalMs float64
	numQuarters                   int     // quarters with a request
	quarterIndex                  float64 // of the current quarter
	current                       periodCounts
	previous                      periodCounts // of the quarter just before the current one
	currentLoad, totalLoad        offeredLoad
	worst                         *Quarter
	countsByDay                   map[int]periodCounts // of the quarters that have ended

	// These describe the last period, once the run has ended.
	last           Quarter
	lastIsJoined   bool // it includes the quarter before
	lastIsShortEnd bool // it is less than a quarter of an hour
}

// offeredLoad is what the requests of a period have asked for.
type offeredLoad struct{ requests, inputTokens, outputTokens float64 }

func (l *offeredLoad) add(r *Row) {
	l.requests++
	l.inputTokens += float64(r.InputTokens)
	l.outputTokens += float64(r.RequestedTokens)
}

// add counts a measured request.
func (q *quarterTracker) add(r *Row, good bool) {
	arrivalMs := r.ArrivalMs
	if q.numQuarters == 0 {
		q.firstArrivalMs = arrivalMs
		q.numQuarters = 1
	}
	if index := math.Floor((arrivalMs - q.firstArrivalMs) / quarterMs); index > q.quarterIndex {
		q.judge(q.wholeQuarter(q.quarterIndex), q.current)
		q.addToDay()

		q.previous = periodCounts{}
		if index == q.quarterIndex+1 {
			q.previous = q.current
		}
		q.current = periodCounts{}
		q.currentLoad = offeredLoad{}
		q.quarterIndex = index
		q.numQuarters++
	}

	q.lastArrivalMs = max(q.lastArrivalMs, arrivalMs)
	q.currentLoad.add(r)
	q.totalLoad.add(r)
	q.current.requests++
	if good {
		q.current.good++
	}
}

func (q *quarterTracker) wholeQuarter(index float64) Quarter {
	return Quarter{StartMs: q.firstArrivalMs + float64(index*quarterMs), LengthMs: quarterMs}
}

// judge keeps a period if it is the worst so far.
func (q *quarterTracker) judge(period Quarter, counts periodCounts) {
	period.Requests, period.Attainment = counts.requests, Ratio(float64(counts.good), float64(counts.requests))
	if period.Requests >= minQuarterRequests && (q.worst == nil || period.Attainment < q.worst.Attainment) {
		q.worst = &period
	}
}

func (q *quarterTracker) addToDay() {
	if q.countsByDay == nil {
		q.countsByDay = map[int]periodCounts{}
	}
	day := int(q.quarterIndex) / quartersPerDay
	q.countsByDay[day] = q.countsByDay[day].plus(q.current)
}

// endLastQuarter judges the last period of a run. A few minutes of steady traffic vary far more than a quarter of an hour
// does, so an unfinished quarter joins the one before it. It stands alone, with its own length, if it is a peak, or if
// it may show that a closed loop falls behind.
func (q *quarterTracker) endLastQuarter(closedLoop bool) {
	const minFinishedMs = 14 * minuteMs
	q.addToDay()

	q.last = q.wholeQuarter(q.quarterIndex)
	counts := q.current
	if lengthMs := q.lastArrivalMs - q.last.StartMs; lengthMs < minFinishedMs && q.quarterIndex > 0 {
		q.lastIsShortEnd = closedLoop || q.endsInPeak(lengthMs)
		q.lastIsJoined = !q.lastIsShortEnd
		q.last.LengthMs = lengthMs
	}

	if q.lastIsJoined {
		q.last.StartMs -= quarterMs
		q.last.LengthMs += quarterMs
		counts = counts.plus(q.previous)
	}
	q.judge(q.last, counts)
}

// endsInPeak reports whether the current quarter, which has lasted lengthMs, has requests or their tokens at a clearly
// higher rate than the time before it.
func (q *quarterTracker) endsInPeak(lengthMs float64) bool {
	const peakFactor = 1.5
	exceedsEarlierRate := func(last, total float64) bool {
		earlierPerMs := (total - last) / (q.quarterIndex * quarterMs)
		return last > 0 && last >= peakFactor*earlierPerMs*lengthMs
	}

	last, total := q.currentLoad, q.totalLoad
	isHeavier := exceedsEarlierRate(last.requests, total.requests) ||
		exceedsEarlierRate(last.inputTokens, total.inputTokens) ||
		exceedsEarlierRate(last.outputTokens, total.outputTokens)
	return isHeavier && q.current.requests >= minQuarterRequests
}

// describe names a period of the run after the word "in".
func (q *quarterTracker) describe(period *Quarter) string {
	if q.lastIsShortEnd && period.StartMs == q.last.StartMs {
		return "the last " + human.Counted(q.current.requests, "request")
	}
	return "the " + period.length() + " from " + human.Clock(period.StartMs)
}

// addToSummary sets s.WorstQuarter in a run that has an SLO and several quarters, and adds a finding if the mean
// attainment hides that quarter. A run whose mean is below minMean is obviously failing, and needs no finding. A closed
// loop has no peaks, so if its last quarter is the worst, the fleet may be falling behind permanently.
func (q *quarterTracker) addToSummary(s *Summary, closedLoop bool) {
	const minMean, rounding = 0.8, 1e-12
	q.endLastQuarter(closedLoop)
	if s.Goodput == nil || q.numQuarters < 2 || q.worst == nil {
		return
	}

	s.WorstQuarter = q.worst
	mean := s.Measured.Attainment()
	if isHidden := mean >= minMean && mean-q.worst.Attainment >= minQuarterDip-rounding; !isHidden {
		return
	}

	// A stricter SLO cannot help a run that misses this one.
	var remedy advice.Advice
	if mean >= s.Goodput.SLA.Share()-AttainmentTolerance {
		remedy = windowAdvice
	}

	requests, attainment := human.Count(float64(q.worst.Requests)), human.Attainment(q.worst.Attainment)
	switch isLast := q.worst.StartMs == q.last.StartMs; {
	case isLast && closedLoop:
		s.Findings.Add("peak_missed",
			"The last %s requests have an SLO attainment of only %s, against %s in the whole run, so this load may not be sustainable%s.",
			requests, attainment, human.Attainment(mean),
			advice.On("metrics.window_s",
				"measure for hours, as with --set metrics.window_s=10800, or take a lower load").Tail())
	case isLast && q.lastIsShortEnd:
		s.Findings.Add("peak_missed",
			"The last %s requests, which arrive in a peak, have an SLO attainment of only %s, against %s in the whole run%s.",
			requests, attainment, human.Attainment(mean), remedy.Tail())
	default:
		s.Findings.Add("peak_missed", "In %s, only %s of the %s requests meet the SLO, against %s in the whole run%s.",
			q.describe(q.worst), attainment, requests, human.Attainment(mean), remedy.Tail())
	}
}

// LowestAttainment returns the attainment that decides whether the SLO is met: that of the run, or of its lowest class
// if classes have their own bounds. It is NaN without an SLO.
func (s *Summary) LowestAttainment() float64 {
	if c := s.LowestClass(); c != nil && s.HasClassSLOs() {
		return min(s.Attainment(), c.Measured.Attainment())
	}
	return s.Attainment()
}
