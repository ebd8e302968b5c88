package routing

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/arrival"
)

func init() {
	Register(LocalPolicy{
		Mode: "round_robin",
		Doc:  "the next instance in turn, and the next DP rank in it",
		New: func(s Settings, _ *arrival.Rand) Placement {
			rr := NewRoundRobin()
			rr.flat = s.paired // in a prefill or decode pool
			return Immediate(rr, 0)
		},
	})
}

// RoundRobin cycles through the workers by ascending id, and through the ranks within each worker.
// It ignores load and caches.
//
// The cursor is the position after the last used worker, not a request count, so the cycle
// continues from there when workers join or leave. A failed decision does not move it.
type RoundRobin struct {
	workers []worker
	cursor  int
	drained map[int32]int // rank cursors of draining workers
	// flat makes the cursor visit all ranks of a worker before the next worker, as in the prefill and decode pools of
	// AISimulate 0.13. Otherwise each request goes to the next worker, and to that worker's next rank.
	flat bool
}

// worker is an instance that takes requests.
type worker struct {
	id      int32
	targets []int32
	rank    int // rank cursor
}

// NewRoundRobin returns a round robin over no workers.
func NewRoundRobin() *RoundRobin { return &RoundRobin{drained: map[int32]int{}} }

// RouteInstance implements [LocalRouter].
func (rr *RoundRobin) RouteInstance(r *Request, _ View, _ float64) (Choice, error) {
	if len(rr.workers) == 0 {
		return Choice{}, noTargetError(r)
	}
	if ranks := len(rr.workers[0].targets); rr.flat && r.Rank < 0 {
		at := rr.cursor % (len(rr.workers) * ranks)
		rr.cursor = at + 1
		return Choice{Row: r.Row, Target: rr.workers[at/ranks].targets[at%ranks], Reason: "next_in_turn"}, nil
	}
	at := rr.cursor % len(rr.workers)
	w := &rr.workers[at]
	rank := w.rank % len(w.targets)
	if r.Rank >= 0 { // the request asks for a rank, so the rank cursor stays
		rank = int(r.Rank)
		if rank >= len(w.targets) {
			return Choice{}, noSuchRankError(r, len(w.targets))
		}
	} else {
		w.rank = rank + 1
	}
	rr.cursor = at + 1
	return Choice{Row: r.Row, Target: w.targets[rank], Reason: "next_in_turn"}, nil
}

// Worker implements [Follower].
func (rr *RoundRobin) Worker(c Change) {
	at, found := slices.BinarySearchFunc(rr.workers, c.Worker, func(w worker, id int32) int { return cmp.Compare(w.id, id) })
	switch {
	case c.State == Ready && !found:
		rr.workers = slices.Insert(rr.workers, at, worker{c.Worker, slices.Clone(c.Targets), rr.drained[c.Worker]})
		delete(rr.drained, c.Worker)
	case c.State != Ready && found:
		rr.drained[c.Worker] = rr.workers[at].rank
		rr.workers = slices.Delete(rr.workers, at, at+1)
	}
	if c.State == Removed {
		delete(rr.drained, c.Worker)
	}
}
