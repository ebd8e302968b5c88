package trial

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/metrics"
)

// budget aborts a trial once so many calls are sure to miss that the rest cannot reach the target.
type budget struct {
	scorer *Scorer
	calls  int     // the most that the run can measure
	dueMs  float64 // the shortest bound on the time to a token
	abort  func()
}

// newBudget returns nil if the trial must run whole, or if misses may fall outside its measurement.
func newBudget(s *Spec, scorer *Scorer, abort func()) *budget {
	p := s.Plan
	if !s.Abort || p.SLA == nil || p.Assumed != nil || p.Window != (metrics.Window{}) || p.Arrival.Profile != nil || p.Arrival.SnapshotSeed != nil || p.Arrival.Users != nil {
		return nil
	}
	copies := min(math.Ceil(*cmp.Or(p.Arrival.Scale, new(1.0))), math.MaxInt32) // of a call, at most
	b := &budget{scorer: scorer, calls: min(int(copies)*s.Trace.Report().Calls, *cmp.Or(p.Limits.Requests, new(math.MaxInt))), dueMs: deadline(p.SLA, ""), abort: abort}
	for _, class := range p.SLA.OwnTargets() {
		b.dueMs = min(b.dueMs, deadline(p.SLA, class.Name))
	}
	return b
}

// deadline returns the time after its arrival by which a call of a class needs its first token.
func deadline(sla *metrics.SLA, class string) float64 {
	bounds, never := sla.For(class), math.Inf(1)
	return min(*cmp.Or(bounds.TTFTMs, &never), *cmp.Or(bounds.E2EMs, &never))
}

// review adds to the scorer's misses those that it has not seen yet: calls that have ended behind an
// open one, and calls that no scheduler had admitted by their deadline.
func (b *budget) review(nowMs float64, l *metrics.Ledger) {
	missed, sla := b.scorer.missed, b.scorer.sla
	l.Held(func(r *metrics.Row) bool {
		waitedMs := nowMs - r.ArrivalMs
		switch {
		case r.Status != metrics.Open:
			if r.Handoff == nil && missOf(sla, r) != 0 { // the times of a hand-off are complete only when it is handed out
				missed++
			}
		case r.Admissions == 0 && waitedMs > deadline(sla, r.Class):
			missed++
		}
		return waitedMs > b.dueMs
	})
	if !b.scorer.target.Reaches(float64(b.calls-missed) / float64(b.calls)) {
		b.abort()
	}
}
