package paged

import (
	"github.com/reprise-sim/reprise/engine"
)

// Stretch implements [engine.Rank]. If all running requests decode and none can be admitted, passes
// only decode until a request ends or blocks run out (docs/design/schedulers.md 10).
func (r *Rank) Stretch(limit int, s *engine.Stretch) bool {
	allDecode := r.decodes.n > 0 && len(r.partials) == 0 && r.decodes.n <= int(r.budget)
	if !allDecode || r.queueMoves() {
		return false
	}
	last, _ := r.decodes.nextEnding()
	limit = min(limit, last-r.pass+1)
	if len(r.inFlight.list) > 0 { // a request whose last token is in flight frees its slot depth passes later
		for i := range r.inFlight.list {
			if o := &r.inFlight.list[i]; o.ends {
				limit = min(limit, o.pass+r.depth-r.pass)
				break
			}
		}
	}
	limit = r.kv.beforeShortage(limit, r.decodes.n)
	if limit <= 0 {
		return false
	}
	limit = min(limit, r.batch.decodePass(r.decodes.n, &s.First)) // also stop where a sliding window fills
	s.Passes = limit
	s.Continued = r.decodes.n
	s.Ends = r.pass+limit > last
	s.Peers = nil
	return true
}

// queueMoves reports whether the next pass may change anything about waiting requests: admit one, reserve blocks for
// one, reorder them, or change whether they suspend the prefill cadence.
func (r *Rank) queueMoves() bool {
	n := r.admissible()
	mayAdmit := n > 0 && !r.waiting.blocked && r.running.n < r.maxRunning
	cadenceMatters := r.interval > 1 && (n > 0 || r.capacityBound) // prefill_schedule_interval
	maySort := r.sortWindow > 0 && n > 1                           // cache_aware_admission_window
	return mayAdmit || cadenceMatters || maySort || r.handoffs.reservationDue()
}

// Skip implements [engine.Rank]. It commits n passes of the last stretch, and visits only the requests
// that end in them or, in a hybrid model, whose block tables change.
func (r *Rank) Skip(n int) {
	r.kv.allocateStretch(n, r.decodes.n)
	r.decodes.context += int64(r.decodes.n) * int64(n)
	r.pass += n
	if r.batch.endDecodes(r.pass - 1) {
		r.waiting.blocked = false
	}
}

// PassesWithinBlocks implements [engine.Blockwise].
func (r *Rank) PassesWithinBlocks(limit int) int { return r.kv.beforeGrowth(limit) }
