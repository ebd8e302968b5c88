package paged

import (
	"github.com/reprise-sim/reprise/engine"
)

// handoffs lists the requests in transit to or from another pool.
type handoffs struct {
	held      []int32 // computed prompts that keep their blocks
	pending   []int32 // wait for blocks, first come, first served
	receiving []int32 // have blocks and wait for the transfer
	received  []int32 // wait for admission, in the order of Reserve
	// sharedQueue is the queue that received and preempted requests share in AISimulate.
	sharedQueue []int32
	// tried: the first pending request did not fit, and no blocks were freed since.
	tried     bool
	unstalled bool
}

// incoming counts the requests that the rank will decode and has not admitted.
func (h *handoffs) incoming() int { return len(h.pending) + len(h.receiving) + len(h.received) }

var (
	_ engine.Source      = (*Rank)(nil)
	_ engine.Destination = (*Rank)(nil)
)

// Release implements [engine.Source]. A request that is not done yet will end normally.
func (r *Rank) Release(row int32, _ *engine.Effects) {
	if s, ok := r.takeRow(&r.handoffs.held, row); ok {
		r.releaseHeld(s)
		r.drop(s)
	} else if s, ok := r.find(row); ok {
		r.requests[s].hold = false
	}
}

func (r *Rank) releaseHeld(s int32) {
	q := r.requests[s]
	r.release(q, finished, r.pass, r.done-1)
}

// Reserve implements [engine.Destination].
func (r *Rank) Reserve(e *engine.Request, fx *engine.Effects) {
	s := r.slot(e)
	r.orders++
	r.requests[s].state, r.requests[s].ticket, r.blocked = incoming, r.orders, false
	r.handoffs.pending = append(r.handoffs.pending, s)
	r.reserveBetweenPasses(fx)
}

// reserveBetweenPasses tries pending reservations if no pass is in flight. Otherwise Complete does.
func (r *Rank) reserveBetweenPasses(fx *engine.Effects) {
	if r.pass == r.done {
		r.reservePending(fx)
	}
}

// reservationDue reports whether the first pending request should be tried now.
func (r *Rank) reservationDue() bool {
	h := &r.handoffs
	return len(h.pending) > 0 && !h.tried && (r.reservesSingly || r.waiting.len() == 0)
}

func (r *Rank) reservePending(fx *engine.Effects) {
	for h := &r.handoffs; r.reservationDue(); {
		s := h.pending[0]
		if h.tried = !r.reserve(s, fx); h.tried {
			return
		}
		h.pending, h.receiving = h.pending[1:], append(h.receiving, s)
		if r.blocked = false; r.reservesSingly {
			return
		}
	}
}

// reserve allocates blocks for a prompt and the drafts of its first pass. It returns false if they
// do not fit or no running slot is free.
func (r *Rank) reserve(s int32, fx *engine.Effects) bool {
	if r.running.n >= r.maxRunning {
		return false
	}
	q := r.requests[s]
	r.kv.begin()
	slots, limit := q.prompt, r.kv.nameable(q)/r.blockSize
	if r.verifies {
		slots = int32(r.peak(q.prompt, 1))
	}
	room := r.kv.receiving(q.prompt-1, slots)
	if r.reservesOutput { // this policy does not reuse a cached prefix at the destination
		room, limit = r.kv.most(q.prompt+q.limit)+r.promised(r.pass), 0
	}
	hit := r.kv.lookUpFull(q, limit, r.pass-1)
	if room-hit.Blocks+hit.Idle+r.loads.owed > r.kv.available() {
		return false
	}
	r.kv.setAside(q, hit, q.prompt-1, slots)
	fx.Add(engine.Event{Kind: engine.Reserved, Row: q.row, N: r.kv.blocks(q.prompt)*r.blockSize - hit.tokens})
	return true
}

// Activate implements [engine.Destination]. It does nothing without a reservation.
func (r *Rank) Activate(row int32, fx *engine.Effects) {
	h := &r.handoffs
	s, ok := r.takeRow(&h.receiving, row)
	if !ok {
		return
	}
	q := r.requests[s]
	r.kv.catchUp(r.pass-1, afterAll)
	r.kv.register(q, r.kv.nameable(q), r.done-1)
	r.kv.emitStored(fx)
	h.received, h.sharedQueue = r.insertByTicket(h.received, s), r.insertByTicket(h.sharedQueue, s)
	r.blocked = false
	r.reserveBetweenPasses(fx)
}

// nextReceived returns the received prompt to admit before the head of the queue, or none.
func (r *Rank) nextReceived() int32 {
	switch h := &r.handoffs; {
	case len(h.received) == 0:
	case !r.reservesSingly || len(h.pending) > 0:
		return h.received[0]
	case r.requests[h.sharedQueue[0]].state == incoming:
		return h.sharedQueue[0]
	}
	return none
}

// Unstalled reports whether a received prompt has ever overtaken a preempted request that
// needed its blocks. AISimulate idles in that state until another reservation waits.
func (r *Rank) Unstalled() bool { return r.handoffs.unstalled }

// leaveSharedQueue removes a request from the shared queue, if present.
func (r *Rank) leaveSharedQueue(q *request) {
	if q.ticket > 0 {
		r.takeRow(&r.handoffs.sharedQueue, q.row)
	}
}

// admitReceived tries to admit a received prompt, whose blocks are already allocated.
func (r *Rank) admitReceived(s int32, st *step, fx *engine.Effects) bool {
	q := r.requests[s]
	cached := q.prompt
	if !r.reservesSingly { // vLLM _update_waiting_for_remote_kv: sampling needs the last token's logits
		cached--
	}
	n, ok := r.firstChunk(q, cached, st)
	if r.blocked = false; !ok {
		return false
	}
	r.takeRow(&r.handoffs.received, q.row)
	r.run(s, cached, n, st, fx)
	return n > 0 || st.left > 0
}

// cancelIncoming undoes Reserve.
func (r *Rank) cancelIncoming(q *request) {
	h := &r.handoffs
	h.tried = false
	if _, ok := r.takeRow(&h.pending, q.row); ok {
		return
	}
	r.takeRow(&h.receiving, q.row)
	r.takeRow(&h.received, q.row)
	r.kv.giveUp(q)
}
