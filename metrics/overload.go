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

// Period is the time of arrivals in which a bucket delayed the most requests: `worst_period` in summary.json.
type Period struct {
	FromMs        float64 `json:"from_ms"`
	ToMs          float64 `json:"to_ms"`
	Requests      int64   `json:"requests"` // that arrived in it
	LongestWaitMs float64 `json:"longest_wait_ms"`
	Periods       int     `json:"periods"` // of overload in the bucket, with this one
}

// isBatchOf reports whether nearly all of so many requests arrived in the period, and at once.
func (p *Period) isBatchOf(requests int64) bool {
	return p.FromMs == p.ToMs && 10*p.Requests >= 9*requests
}

// when formats the period: in seconds, or in hours and minutes after the first hour.
func (p *Period) when() string {
	const hourMs = 3_600_000
	from, to := human.Short(p.FromMs/1000)+" s", human.Short(p.ToMs/1000)+" s"
	if p.FromMs >= hourMs {
		from = human.Clock(p.FromMs)
		to = human.Clock(p.ToMs)
	}
	text := "at " + to
	if from != to {
		text = "from " + strings.Fields(from)[0] + " to " + to
	}
	if p.Periods > 1 {
		text += fmt.Sprintf(", the worst of %d such periods", p.Periods)
	}
	return text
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

// worstAmong returns the worst period of a bucket with so many requests, or nil if its periods do not count.
func (o *overload) worstAmong(requests int64) *Period {
	o.endStretch()
	o.endPeriod()
	w := &o.worst
	p := &Period{FromMs: w.fromMs, ToMs: w.toMs, Requests: w.requests, LongestWaitMs: w.longestMs, Periods: o.periods}
	if o.periods > 0 && (p.isBatchOf(requests) || o.countsAmong(requests)) {
		return p
	}
	return nil
}
