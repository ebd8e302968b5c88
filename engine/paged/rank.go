package paged

import (
	"fmt"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/token"
)

// Rank is one scheduler with its pool. It implements [engine.Rank].
//
// Rank's own methods decide who runs, waits and is preempted. The embedded parts, which the package comment lists, keep
// their own state and never call back into Rank.
type Rank struct {
	rules
	requestTable // requests, running, pass, done
	kv           *manager
	waiting      waitlist
	frontEnd
	batch // partials, decodes, step, inFlight, spec
	loads
	handoffs
	rounds rounds
	// computeInStep is batch.compute for the current step. It is made once, so that a pass allocates no closure.
	computeInStep func(s, n int32)

	interval int // prefill_schedule_interval, the prefill cadence; 1: off
	walks    int // times that the running requests were served one by one
	// capacityBound: the last step that could admit left requests waiting. This suspends the prefill
	// cadence (vLLM prefill_capacity_bound).
	capacityBound bool
}

var (
	_ engine.Rank        = (*Rank)(nil)
	_ engine.Source      = (*Rank)(nil)
	_ engine.Destination = (*Rank)(nil)
	_ engine.Tiered      = (*Rank)(nil)
	_ engine.Speculator  = (*Rank)(nil)
	_ engine.Progressive = (*Rank)(nil)
)

// New creates an empty rank from settings that Resolve has accepted.
func New(s *engine.Settings) *Rank {
	r := &Rank{rules: rulesOf(s), interval: s.PrefillScheduleInterval}
	r.running = list{head: none, tail: none}
	r.kv = newManager(s, r.rules, &r.requestTable)
	r.waiting = waitlist{queue: &fcfsQueue{}, all: &r.requestTable}
	if r.byPriority {
		r.waiting.queue = &priorityQueue{less: r.moreUrgent}
	}
	r.frontEnd = frontEnd{&r.rules, r.kv}
	r.batch = batch{rules: &r.rules, requestTable: &r.requestTable, kv: r.kv, decodes: decodes{all: &r.requestTable}}
	r.computeInStep = func(s, n int32) { r.batch.compute(s, n, &r.step) }
	r.loads = loads{rules: &r.rules, requestTable: &r.requestTable, kv: r.kv, waiting: &r.waiting}
	r.handoffs = handoffs{rules: &r.rules, requestTable: &r.requestTable, kv: r.kv, waiting: &r.waiting}
	if s.Speculative != nil {
		r.Speculate(s.Speculative.NewAcceptance(0))
	}
	return r
}

// Submit implements [engine.Rank].
func (r *Rank) Submit(e *engine.Request) {
	s := r.newRequest(e)
	r.waiting.add(s)
	if r.byPriority && r.waiting.head() == s { // the new head may fit where the old one did not
		r.waiting.blocked = false
	}
}

// Reserve implements [engine.Destination].
func (r *Rank) Reserve(e *engine.Request, fx *engine.Effects) { r.handoffs.expect(r.newRequest(e), fx) }

// newRequest allocates a slot for a new request.
func (r *Rank) newRequest(e *engine.Request) int32 {
	s := r.allocSlot()
	q := r.requests[s]
	*q = request{
		row: e.Row, id: e.ID, priority: e.Priority, arrival: e.Arrival,
		prompt: e.InputTokens, history: e.History, maxOutputs: r.frontEnd.maxOutputs(e),
		images: e.Images, imageTokens: e.ImageTokens,
		promptSeq: e.Prompt, outputSeq: e.Output, holdsKV: e.Hold, mayReturn: e.MayReturn,
		state: waiting, prev: none, next: none, lastToken: -1,
	}
	// A lease Grows if others may look up the output and the request will be in the decode set, which registers its
	// generated blocks lazily. Under speculation or in a pipeline (oneByOne) there is no decode set.
	q.lease.Grows = e.Output != nil && r.caching && !r.oneByOne()
	if r.oneByOne() {
		r.spec.open(s, e)
	}
	return s
}

// Recycle implements [engine.Recycler].
func (r *Rank) Recycle(abandoned engine.Rank) {
	if old, ok := abandoned.(*Rank); ok {
		r.slabs = old.slabs
		r.requests = old.requests[:0]
		r.unused = old.unused[:0]
		r.kv.hasher.arena = old.kv.hasher.arena
		r.kv.pool.Recycle(old.kv.pool)
	}
}

// Depth implements [engine.Rank].
func (r *Rank) Depth() int { return r.depth }

// Rest implements [engine.Rester].
func (r *Rank) Rest(n int) { r.pass += n }

// Quiet implements [engine.Rank]. An arrival changes nothing if no running slot is free, or if it would queue behind a
// request that is blocked.
func (r *Rank) Quiet() bool {
	if r.sortWindow > 0 || r.interval > 1 { // cache-aware admission and the prefill cadence always read the queue
		return false
	}
	if r.running.n >= r.maxRunning {
		return true
	}
	return r.waiting.blocked && !r.byPriority && r.admissible() > 0 // under priorities, an arrival may overtake
}

// Stuck implements [engine.Rank].
func (r *Rank) Stuck() (row int32, reason string, ok bool) {
	loading := r.loads.n > len(r.loads.ready)
	transferring := len(r.handoffs.held)+len(r.handoffs.receiving) > 0
	mayProgress := r.running.n > 0 || loading || transferring
	if mayProgress || r.waiting.len()+r.loads.n == 0 {
		return 0, "", false
	}
	var q *request
	if r.loads.n > 0 {
		q = r.requests[r.loads.ready[0]]
	} else {
		q = r.requests[r.waiting.head()]
	}
	if whole := r.kv.peakBlocks(q.numTokens()); whole > r.kv.size() {
		return q.row, r.frontEnd.oversized(q.numTokens()), true
	}
	return q.row, fmt.Sprintf("needs_budget: %d of %d", q.numTokens(), r.budget), true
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
	n := r.waiting.promptTokens
	for _, s := range r.partials {
		q := r.requests[s]
		n += int64(max(0, q.prompt-q.computed))
	}
	return int(n + r.inFlight.chunkTokens(r.requests))
}

// Resident implements [engine.Rank].
func (r *Rank) Resident(prompt *token.Seq) int { return r.kv.resident(prompt) }

// Words implements [engine.Namer].
func (r *Rank) Words(dst []uint64, seq *token.Seq) []uint64 {
	return r.kv.hasher.blockHashes(dst, seq)
}

// Secure implements [engine.Tiered]: all requests run, and would fit at their full lengths together.
func (r *Rank) Secure() bool {
	if r.waiting.len()+r.loads.n+r.handoffs.incoming()+len(r.handoffs.held) > 0 {
		return false
	}
	left := r.kv.size()
	for s := r.running.head; s != none && left >= 0; s = r.requests[s].next {
		q := r.requests[s]
		// Its full length includes the drafts of all passes in flight, and the KV slots of the draft model.
		left -= r.kv.peakBlocks(q.prompt + q.maxOutputs + int32(r.depth)*r.drafts + r.lookahead)
	}
	return left >= 0
}
