package metrics

import (
	"fmt"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// A stretch of arrivals is overloaded if most of its requests or prompt tokens wait long for a scheduler:
// the queue stands, where that of a burst drains.
const (
	stretchMs = 10_000
	// A client sees no admission, and its wait for the first token includes the prefill.
	longTTFTMs = 10_000
)

// Periods of overload count, in a run and in an engine's log, if they delay LeastDelayed requests and 1 % of all by over
// LongWaitMs.
const (
	LongWaitMs   = 2_000
	LeastDelayed = 20
)

// period is a time of arrivals.
type period struct {
	fromMs, toMs          float64
	requests, delayed     int64
	tokens, delayedTokens int64   // uncached prompt tokens
	longestMs             float64 // wait
}

func (p *period) extend(by period) {
	if p.requests == 0 {
		p.fromMs = by.fromMs
	}
	p.toMs = by.toMs
	p.requests = p.requests + by.requests
	p.delayed = p.delayed + by.delayed
	p.tokens += by.tokens
	p.delayedTokens += by.delayedTokens
	p.longestMs = max(p.longestMs, by.longestMs)
}

// when formats the period: in seconds, or in hours and minutes after the first hour.
func (p *period) when() string {
	const hourMs = 3_600_000
	from, to := human.Short(p.fromMs/1000)+" s", human.Short(p.toMs/1000)+" s"
	if p.fromMs >= hourMs {
		from = human.Clock(p.fromMs)
		to = human.Clock(p.toMs)
	}
	if from == to {
		return "at " + to
	}
	return "from " + strings.Fields(from)[0] + " to " + to
}

// overload finds the periods of overload among requests that come in order of arrival.
type overload struct {
	stretch, open period // the latest arrivals, and the overloaded stretches just before them
	worst         period // with the most delayed requests
	periods       int
	delayed       int64 // in all periods
}

// add records a request that was not refused.
func (o *overload) add(r *Row) {
	if o.stretch.requests > 0 && r.ArrivalMs >= o.stretch.fromMs+stretchMs {
		o.endStretch()
	}
	ms, long := r.waitMs()
	one := period{fromMs: r.ArrivalMs, toMs: r.ArrivalMs, requests: 1, longestMs: ms}
	if !math.IsNaN(r.AdmitMs) { // to a client, a long prefill looks like a wait
		one.tokens = int64(r.uncachedTokens())
	}
	if long {
		one.delayed = 1
		one.delayedTokens = one.tokens
	}
	o.stretch.extend(one)
}

// waitMs returns the time for which a request waited to be served, and whether that is long.
func (r *Row) waitMs() (ms float64, long bool) {
	until := func(atMs float64) float64 {
		return optional.IfNaN(atMs, r.EndMs)
	}
	switch h := r.Handoff; {
	case math.IsNaN(r.AdmitMs) && r.Status == Completed && math.IsNaN(r.FirstMs): // not streamed
		return 0, false
	case math.IsNaN(r.AdmitMs):
		ms = until(r.FirstMs) - r.ArrivalMs
		return ms, ms > longTTFTMs
	case h != nil && !math.IsNaN(h.HeldMs):
		ms = until(h.DecodeAdmitMs) - h.HeldMs
	}
	ms += r.AdmitMs - r.ArrivalMs
	return ms, ms > LongWaitMs
}

func (o *overload) endStretch() {
	if 2*o.stretch.delayed > o.stretch.requests || 2*o.stretch.delayedTokens > o.stretch.tokens {
		o.open.extend(o.stretch)
	} else {
		o.endPeriod()
	}
	o.stretch = period{}
}

func (o *overload) endPeriod() {
	if o.open.delayed >= LeastDelayed {
		o.periods, o.delayed = o.periods+1, o.delayed+o.open.delayed
		if o.open.delayed > o.worst.delayed {
			o.worst = o.open
		}
	}
	o.open = period{}
}

// countsAmong reports whether the periods delay enough of so many requests.
func (o *overload) countsAmong(requests int64) bool {
	delayed := o.delayed
	if o.open.delayed >= LeastDelayed {
		delayed += o.open.delayed
	}
	return delayed > 0 && 100*delayed >= requests
}

// Overloads reports whether the periods of overload in the tally would also count in a longer run with the
// same buckets, if it had no others. Once it holds, no further row undoes it.
func (t *Tally) Overloads(longer *Summary) bool {
	for i, g := range t.groups {
		if g.overload.countsAmong(longer.PerBucket[i].Requests) {
			return true
		}
	}
	return false
}

// finding describes the overload of a bucket. where names it, or is "" if it is the only one.
func (o *overload) finding(b *BucketSummary, where, advice string, found *Findings) {
	o.endStretch()
	o.endPeriod()
	w := &o.worst
	isJob := w.fromMs == w.toMs && w.requests > 0 && 10*w.requests >= 9*b.Requests
	switch saturated := b.Saturation.State; {
	case isJob:
		found.Add("overload", "%d requests%s arrived at once and waited up to %s for their turn: judge a batch job by the time at which it ends.",
			w.requests, where, human.Duration(w.longestMs))
	case o.countsAmong(b.Requests):
		others := ""
		if o.periods > 1 {
			others = fmt.Sprintf(", the worst of %d such periods", o.periods)
		}
		found.Add("overload", "The load%s exceeded the capacity %s%s, when %d requests arrived and waited up to %s: %s.",
			where, w.when(), others, w.requests, human.Duration(w.longestMs), advice)
	case saturated != nil && *saturated:
		found.Add("overload", "The load%s exceeds the capacity, and a longer run would be slower still (%s): %s.", where, b.Saturation.Reason, advice)
	}
}

// Overloaded reports whether the fleet cannot keep up: its queue grows or stands, or its rate is not sustainable.
func (s *Summary) Overloaded() bool { return s.Queue != nil || optional.Or(s.Saturation.State, false) }

// weighOverload makes a note of the periods of overload that the target allows: the run reaches it, its
// queue does not keep growing, and no quarter of an hour is far worse.
func (s *Summary) weighOverload() {
	const rounding = 1e-12
	reached := s.Goodput != nil && s.LowestAttainment() >= s.Goodput.SLA.Share()-rounding
	saturated := optional.Or(s.Saturation.State, false)
	if !reached || saturated || s.Findings.Has("peak_missed") {
		return
	}
	for i, f := range s.Findings {
		if f.Code == "overload" {
			s.Findings[i] = f.AtMost(Note)
		}
	}
}
