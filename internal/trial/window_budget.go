package trial

import (
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

// windowBudget is the [budget] of assumed traffic at a rate, of which only a window is measured.
type windowBudget struct {
	sla    *metrics.SLA
	target *study.Target
	abort  func()

	startMs, endMs float64
	calls          int // of the whole run
	// smooth says that arrivals have no bursts, so that the warm-up has no more load than the window.
	smooth bool
	seen   windowCounts
}

// windowCounts counts the calls whose outcome is sure.
type windowCounts struct {
	early, earlyMissed int // completed, or were overdue, in the warm-up
	earlyCompleted     int // these are surely not measured
	missed             int // arrived and ended in the window
}

// newWindowBudget returns nil unless the trial may stop early and has such traffic. Call begin before the run.
func newWindowBudget(s *Spec, abort func()) *windowBudget {
	p := s.Plan
	if !s.Abort || p.SLA == nil || p.Assumed == nil || p.Arrival.Mode != workload.ModeTrace {
		return nil
	}
	if warmUp := p.Window.WarmUp; warmUp != nil && warmUp.Seconds == nil {
		return nil
	}
	a := &p.Arrival
	return &windowBudget{sla: p.SLA, target: s.Target, abort: abort, smooth: a.CV == nil && a.Smoothness == nil && p.Window.WarmUp == nil}
}

// begin takes the window and the calls that a simulation has drawn.
func (b *windowBudget) begin(s *run.Simulation) {
	w := &s.Plan().Window
	b.startMs = float64(1000 * *w.WarmUp.Seconds)
	b.endMs = b.startMs + float64(1000**w.Seconds)
	b.calls = s.Calls()
}

// add counts a call that has ended.
func (b *windowBudget) add(c *windowCounts, r *metrics.Row) {
	missed := missOf(b.sla, r) != 0
	switch {
	case r.EndMs < b.startMs:
		c.early++
		if missed {
			c.earlyMissed++
		}
		if r.Status == metrics.Completed {
			c.earlyCompleted++
		}
	case missed && r.ArrivalMs > b.startMs && r.EndMs < b.endMs:
		c.missed++
	}
}

// review aborts a trial whose window has more misses than the target allows. It also aborts one that is
// swamped while its load still builds up: most calls of the warm-up miss, and they alone are more than
// the target allows of the whole run.
func (b *windowBudget) review(nowMs float64, l *metrics.Ledger) {
	c := b.seen
	warming := nowMs < b.startMs
	l.Held(func(r *metrics.Row) bool {
		overdue := r.Admissions == 0 && nowMs-r.ArrivalMs > deadline(b.sla, r.Class)
		switch {
		case r.Status != metrics.Open:
			if r.Handoff == nil { // the times of a hand-off are complete only when it is handed out
				b.add(&c, r)
			}
		case overdue && warming:
			c.early++
			c.earlyMissed++
		}
		return true
	})
	reaches := func(calls, missed int) bool { return b.target.Reaches(float64(calls-missed) / float64(calls)) }
	swamped := b.smooth && 2*c.earlyMissed > c.early && !reaches(b.calls, c.earlyMissed)
	if swamped || !reaches(max(1, b.calls-c.earlyCompleted), c.missed) {
		b.abort()
	}
}
