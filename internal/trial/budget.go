package trial

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/metrics"
)

// budget aborts a trial once so many measured calls are sure to miss that the rest cannot reach the target.
type budget struct {
	sla    *metrics.SLA
	target *study.Target
	abort  func()
	run    *run.Simulation

	dueMs float64 // the shortest bound on the time to a token
	calls int     // the most that the run can send
	pace  *pace   // nil unless the run repeats its tasks for a time, so that calls does not bound it
	// whole says that every call is measured, so that one which is overdue has missed.
	whole bool
	// smooth says that assumed arrivals have no bursts, so that the warm-up has no more load than the window.
	smooth bool

	known          bool // where the window lies
	startMs, endMs float64
	seen           counts
	mostlyTPOT     bool // most misses that aborted the trial exceeded the TPOT limit
}

// counts holds the calls whose outcome is sure.
type counts struct {
	earlyMissed    int // ended, or were overdue, in the warm-up
	earlyCompleted int // these are surely not measured
	missed         int // arrived and ended in the window
	late, slow     int // missed the bound on TTFT, and that on TPOT
}

// newBudget returns nil if the trial must run whole. Call begin before the run.
func newBudget(s *Spec, abort func()) *budget {
	p := s.Plan
	if !s.Abort || p.SLA == nil {
		return nil
	}
	b := &budget{sla: p.SLA, target: s.Target, abort: abort, dueMs: deadline(p.SLA, "")}
	for _, class := range p.SLA.OwnTargets() {
		b.dueMs = min(b.dueMs, deadline(p.SLA, class.Name))
	}
	a := &p.Arrival
	b.smooth = p.Assumed != nil && a.Rate != nil && !a.Capped() && a.CV == nil && a.Smoothness == nil && p.Window.WarmUp == nil
	return b
}

// begin takes the calls that a simulation has drawn.
func (b *budget) begin(s *run.Simulation) {
	p := s.Plan()
	b.run = s
	b.calls = min(s.Calls(), *cmp.Or(p.Limits.Requests, new(math.MaxInt)))
	if p.Arrival.Profile != nil {
		b.pace = &pace{}
	}
	b.whole = p.Window == metrics.Window{} && p.Arrival.Profile == nil && p.Arrival.SnapshotSeed == nil
}

// deadline returns the time after its arrival by which a call of a class needs its first token.
func deadline(sla *metrics.SLA, class string) float64 {
	bounds, never := sla.For(class), math.Inf(1)
	return min(*cmp.Or(bounds.TTFTMs, &never), *cmp.Or(bounds.E2EMs, &never))
}

// row counts a call that the run has handed out.
func (b *budget) row(r *metrics.Row) {
	if b.locate() {
		b.add(&b.seen, r)
	}
}

// locate reports whether the window is known by now.
func (b *budget) locate() bool {
	if !b.known {
		b.startMs, b.endMs, b.known = b.run.Window()
	}
	return b.known
}

// add counts a call that has ended.
func (b *budget) add(c *counts, r *metrics.Row) {
	how := missOf(b.sla, r)
	missed := how != 0
	if how&lateFirst != 0 {
		c.late++
	}
	if how&slowTokens != 0 {
		c.slow++
	}
	isInWindow := r.ArrivalMs > b.startMs && r.EndMs < b.endMs
	switch {
	case r.EndMs < b.startMs:
		if missed {
			c.earlyMissed++
		}
		if r.Status == metrics.Completed {
			c.earlyCompleted++
		}
	case missed && (b.whole || isInWindow):
		c.missed++
	}
}

// review adds the misses that have not been handed out yet: calls that have ended behind an open one, and
// calls that no scheduler had admitted by their deadline.
//
// It also aborts a trial that is swamped while its load still builds up: the misses of the warm-up alone
// are more than the target allows of the window.
func (b *budget) review(nowMs float64, l *metrics.Ledger) {
	if b.pace != nil {
		b.pace.see(nowMs, l.Len())
	}
	if !b.locate() {
		return
	}
	c, warming := b.seen, nowMs < b.startMs
	l.Held(func(r *metrics.Row) bool {
		waitedMs := nowMs - r.ArrivalMs
		overdue := r.Admissions == 0 && waitedMs > deadline(b.sla, r.Class)
		switch {
		case r.Status != metrics.Open:
			if r.Handoff == nil { // the times of a hand-off are complete only when it is handed out
				b.add(&c, r)
			}
		case overdue && b.whole:
			c.late++
			c.missed++
		case overdue && warming:
			c.late++
			c.earlyMissed++
		}
		return warming || waitedMs > b.dueMs
	})
	calls := float64(b.calls)
	if b.pace != nil {
		calls = float64(l.Len()) + b.pace.most(b.endMs-nowMs)
	}
	reaches := func(calls float64, missed int) bool { return b.target.Reaches(1 - float64(missed)/max(1, calls)) }
	swamped := b.smooth && !reaches(calls*(1-b.startMs/b.endMs), c.earlyMissed)
	if swamped || !reaches(calls-float64(c.earlyCompleted), c.missed) {
		b.mostlyTPOT = c.slow > c.late
		b.abort()
	}
}

// pace follows how fast a steady population sends its calls. That depends on the fleet, but users who
// have not been held up yet, as at the start, send as fast as they ever will.
type pace struct {
	sinceMs float64
	calls   int     // until sinceMs
	peak    float64 // calls per ms in the busiest minute
}

// see takes the number of calls so far.
func (p *pace) see(nowMs float64, calls int) {
	const minuteMs = 60e3
	if nowMs-p.sinceMs < minuteMs {
		return
	}
	p.peak = max(p.peak, float64(calls-p.calls)/(nowMs-p.sinceMs))
	p.sinceMs = nowMs
	p.calls = calls
}

// most returns more calls than the users will send in a time.
func (p *pace) most(ms float64) float64 {
	const allowance = 1.5
	if p.peak == 0 {
		return math.Inf(1)
	}
	return float64(allowance * p.peak * max(0, ms))
}
