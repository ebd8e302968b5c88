package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// handoffs holds the requests whose KV is in transit between a prefill pool and a decode pool. An outgoing request
// stays in held until it is released. An incoming one moves from pending to receiving to received, and is in exactly
// one of the three until it is admitted.
//
// The rule reservesSingly selects AISimulate's order: one reservation per event, even if requests are waiting. vLLM
// reserves for all prompts that fit, but only while the waiting queue is empty.
type handoffs struct {
	*rules
	*requestTable
	kv      *manager
	waiting *waitlist

	held      []int32 // computed prompts that keep their blocks
	pending   []int32 // wait for blocks, first come, first served
	receiving []int32 // have blocks and wait for the transfer
	received  []int32 // wait for admission, in the order of Reserve
	// sharedQueue holds the received and the preempted hand-offs, which wait in one queue in AISimulate.
	sharedQueue []int32
	// tried: the first pending request did not fit, and no blocks were freed since.
	tried bool
	// unstalled: see [handoffs.Unstalled].
	unstalled bool
}

// incoming counts the requests that the rank will decode and has not admitted.
func (h *handoffs) incoming() int { return len(h.pending) + len(h.receiving) + len(h.received) }

// expect queues a new request for the blocks of its prompt.
func (h *handoffs) expect(s int32, fx *engine.Effects) {
	h.orders++
	h.requests[s].state = incoming
	h.requests[s].reserveOrder = h.orders
	h.waiting.blocked = false
	h.pending = append(h.pending, s)
	h.reserveBetweenPasses(fx)
}

// reserveBetweenPasses tries pending reservations if no pass is in flight. Otherwise Complete does.
func (h *handoffs) reserveBetweenPasses(fx *engine.Effects) {
	if h.pass == h.done {
		h.reservePending(fx)
	}
}

// reservationDue reports whether the first pending request should be tried now. Under vLLM's rules it waits until the
// waiting queue is empty.
func (h *handoffs) reservationDue() bool {
	mayFit := len(h.pending) > 0 && !h.tried
	return mayFit && (h.reservesSingly || h.waiting.len() == 0)
}

// reservePending gives pending requests their blocks, in order, until one does not fit.
func (h *handoffs) reservePending(fx *engine.Effects) {
	for h.reservationDue() {
		s := h.pending[0]
		h.tried = !h.reserve(s, fx)
		if h.tried {
			return
		}
		h.pending = h.pending[1:]
		h.receiving = append(h.receiving, s)
		h.waiting.blocked = false
		if h.reservesSingly {
			return
		}
	}
}

// reserve allocates blocks for a prompt and the drafts of its first pass. It returns false if they
// do not fit or no running slot is free.
func (h *handoffs) reserve(s int32, fx *engine.Effects) bool {
	if h.running.n >= h.maxRunning {
		return false
	}
	q := h.requests[s]
	h.kv.begin()
	slots := q.prompt                                    // KV slots to reserve
	limit := h.kv.hasher.hashableTokens(q) / h.blockSize // the longest possible hit, in blocks
	if h.tokensOnCompletion {                            // add room for the drafts
		slots = int32(h.peakTokens(q.prompt, 1))
	}
	room := h.kv.receiving(q.prompt-1, slots)
	if h.reservesOutput { // guaranteed_no_evict: room for the whole output, and no cache hit here
		room = h.kv.peakBlocks(q.prompt+q.maxOutputs) + h.promised(h.pass)
		limit = 0
	}
	hit := h.kv.lookUpFull(q, limit, h.pass-1)
	need := room - hit.Blocks + hit.Idle // available() includes the hit's evictable (Idle) blocks
	if need+h.kv.owedToLoads > h.kv.available() {
		return false
	}
	h.kv.reserve(q, hit, q.prompt-1, slots)
	h.kv.log.emitUsed(q, hit.tokens/h.blockSize, hit.tokens/h.blockSize, fx)
	fx.Add(engine.Event{Kind: engine.Reserved, Row: q.row, N: h.kv.blocks(q.prompt)*h.blockSize - hit.tokens})
	return true
}

// Activate implements [engine.Destination]. It does nothing without a reservation.
func (h *handoffs) Activate(row int32, fx *engine.Effects) {
	s, ok := h.takeRow(&h.receiving, row)
	if !ok {
		return
	}
	q := h.requests[s]
	h.kv.registerPending(h.pass-1, afterAll)
	h.kv.register(q, h.kv.hasher.hashableTokens(q), h.done-1)
	h.kv.log.emitStored(fx)
	h.received = h.insertInReserveOrder(h.received, s)
	h.sharedQueue = h.insertInReserveOrder(h.sharedQueue, s)
	h.waiting.blocked = false
	h.reserveBetweenPasses(fx)
}

// nextReceived returns the received prompt to admit before the head of the queue, or none.
func (h *handoffs) nextReceived() int32 {
	switch {
	case len(h.received) == 0:
	case !h.reservesSingly || len(h.pending) > 0: // always in vLLM; in AISimulate while a reservation waits
		return h.received[0]
	case h.requests[h.sharedQueue[0]].state == incoming: // otherwise only if no preempted request is ahead
		return h.sharedQueue[0]
	}
	return none
}

// Unstalled reports whether a received prompt has ever overtaken a preempted request that was waiting for the prompt's
// blocks. AISimulate idles in that state until another reservation waits.
func (h *handoffs) Unstalled() bool { return h.unstalled }

// requeue puts a preempted request at the front of the shared queue, if it came from another pool.
func (h *handoffs) requeue(s int32) {
	if h.requests[s].reserveOrder > 0 {
		h.sharedQueue = slices.Insert(h.sharedQueue, 0, s)
	}
}

// leaveSharedQueue removes a request from the shared queue, if present.
func (h *handoffs) leaveSharedQueue(q *request) {
	if q.reserveOrder > 0 {
		h.takeRow(&h.sharedQueue, q.row)
	}
}

// cancel undoes expect.
func (h *handoffs) cancel(q *request) {
	h.tried = false
	if _, ok := h.takeRow(&h.pending, q.row); ok {
		return
	}
	h.takeRow(&h.receiving, q.row)
	h.takeRow(&h.received, q.row)
	h.kv.unreserve(q)
}

// promised returns how many more blocks the running and incoming requests need from pass p on to finish their outputs.
// guaranteed_no_evict keeps that many free.
func (h *handoffs) promised(p int) (n int32) {
	add := func(q *request) { n += h.kv.blocks(q.prompt+q.maxOutputs) - h.kv.held(q, q.computedAt(p)) }
	for s := h.running.head; s != none; s = h.requests[s].next {
		add(h.requests[s])
	}
	for _, list := range [...][]int32{h.receiving, h.received} {
		for _, s := range list {
			add(h.requests[s])
		}
	}
	return n
}
