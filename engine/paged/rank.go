package paged

import (
	"fmt"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/token"
)

// Rank is one scheduler with its pool. It implements [engine.Rank].
type Rank struct {
	rules
	roster
	kv       manager
	interval int // prefill cadence; 1: off

	waiting  queue
	backlog  int64   // prompt tokens of waiting requests
	partials []int32 // partially prefilled running requests, in order
	dec      decodes

	step  step
	steps int // walks so far

	lower    engine.Lower // nil: no tiers below the pool
	loads    loads
	inFlight outcomes

	spec       speculation
	handoffs   handoffs
	candidates []candidate // scratch space for sortWindow

	// blocked: the head of the queue was refused for a reason that lasts until a
	// running request ends or loses its blocks.
	blocked bool
	// backlogged: the last step that could admit left requests waiting. This suspends the prefill cadence.
	backlogged bool
}

var _ engine.Rank = (*Rank)(nil)

// New creates an empty rank from settings that Resolve has accepted.
func New(s *engine.Settings) *Rank {
	r := &Rank{rules: rulesOf(s), interval: s.PrefillScheduleInterval}
	r.running = list{head: none, tail: none}
	r.kv, r.dec.all = newManager(s, r.rules, &r.roster), &r.roster
	if s.Speculative != nil {
		r.Speculate(s.Speculative.NewAcceptance(0))
	}
	r.waiting = &fcfsQueue{}
	if r.byPriority {
		r.waiting = &priorityQueue{less: r.moreUrgent}
	}
	return r
}

// Submit implements [engine.Rank].
func (r *Rank) Submit(e *engine.Request) {
	s := r.slot(e)
	r.waiting.push(s)
	r.backlog += int64(e.InputTokens)
	if r.byPriority && r.waiting.head() == s {
		r.blocked = false
	}
}

// Depth implements [engine.Rank].
func (r *Rank) Depth() int { return r.depth }

// Rest implements [engine.Rester].
func (r *Rank) Rest(n int) { r.pass += n }

// Quiet implements [engine.Rank].
func (r *Rank) Quiet() bool {
	if r.window > 0 || r.interval > 1 { // the queue matters even while no request is admitted
		return false
	}
	if r.running.n >= r.maxRunning {
		return true
	}
	return r.blocked && !r.byPriority && r.admissible() > 0
}

// Stuck implements [engine.Rank].
func (r *Rank) Stuck() (row int32, reason string, ok bool) {
	if r.running.n > 0 || r.loads.n > len(r.loads.ready) || r.waiting.len()+r.loads.n == 0 ||
		len(r.handoffs.held)+len(r.handoffs.receiving) > 0 {
		return 0, "", false
	}
	var q *request
	if r.loads.n > 0 {
		q = r.requests[r.loads.ready[0]]
	} else {
		q = r.requests[r.waiting.head()]
	}
	if whole := r.kv.most(q.known()); whole > r.kv.size() {
		return q.row, r.oversized(q.known()), true
	}
	return q.row, fmt.Sprintf("needs_budget: %d of %d", q.known(), r.budget), true
}

// Load implements [engine.Rank].
func (r *Rank) Load() engine.Load {
	return engine.Load{
		Waiting:       r.waiting.len() + r.loads.n + r.handoffs.incoming(),
		Running:       r.running.n,
		BlocksUsed:    int(r.kv.pool.Active()),
		BlocksCached:  int(r.kv.pool.Idle()),
		BlocksTotal:   int(r.kv.size()),
		PrefillTokens: r.prefillTokens(),
	}
}

// prefillTokens counts the uncomputed prompt tokens of waiting and running requests, including the
// chunks of in-flight passes.
func (r *Rank) prefillTokens() int {
	n := r.backlog
	for _, s := range r.partials {
		q := r.requests[s]
		n += int64(max(0, q.prompt-q.computed))
	}
	return int(n + r.inFlight.chunkTokens(r.requests))
}

// Resident implements [engine.Rank].
func (r *Rank) Resident(prompt *token.Seq) int { return r.kv.resident(prompt) }
