package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
)

// handoff holds the requests whose KV goes to another pool or comes from one (SGLang's prefill/decode disaggregation).
// Each list has the requests in the state of its name. An outgoing request is held until its pages are released. An
// incoming one waits for pages (reserving), for its KV (reserved), and for a running slot (prebuilt).
type handoff struct {
	held      []*request
	reserving []*request // first come, first served
	reserved  []*request
	prebuilt  []*request
	due       bool // the head of reserving has not been tried since pages were freed
}

// pending reports whether a reservation is worth trying.
func (h *handoff) pending() bool { return h.due && len(h.reserving) > 0 }

// joins reports whether a received request can take one of the given free slots.
func (h *handoff) joins(freeSlots int) bool { return len(h.prebuilt) > 0 && freeSlots > 0 }

func (h *handoff) enqueue(q *request) {
	h.due = h.due || len(h.reserving) == 0 // a new head has not been tried yet
	h.reserving = append(h.reserving, q)
}

// headReserved moves the first request of reserving on to reserved.
func (h *handoff) headReserved() {
	h.reserved = append(h.reserved, h.reserving[0])
	h.reserving[0] = nil
	h.reserving = h.reserving[1:]
}

// takePrebuilt removes and returns up to n received requests.
func (h *handoff) takePrebuilt(n int) []*request {
	taken := h.prebuilt[:max(0, min(n, len(h.prebuilt)))]
	h.prebuilt = h.prebuilt[len(taken):]
	return taken
}

// dropGone removes the incoming requests that have ended.
func (h *handoff) dropGone() {
	h.reserving = slices.DeleteFunc(h.reserving, isGone)
	h.reserved = slices.DeleteFunc(h.reserved, isGone)
	h.prebuilt = slices.DeleteFunc(h.prebuilt, isGone)
}

// heldPrefix returns the longest prefix of c, at most limit tokens, that some outgoing request still holds.
func (h *handoff) heldPrefix(c *kvcache.Content, limit int) (tokens int) {
	for _, q := range h.held {
		tokens = max(tokens, c.Mismatch(&q.claim.Content.Runs, 0, min(limit, q.promptLen)))
	}
	return tokens
}

var (
	_ engine.Source      = (*Rank)(nil)
	_ engine.Destination = (*Rank)(nil)
)

// Release implements [engine.Source]. A request that is not done yet will end normally.
func (r *Rank) Release(row int32, fx *engine.Effects) {
	q := findIn(r.handoff.held, row)
	if q == nil {
		q = r.requests.find(row)
	}
	if q == nil {
		return
	}
	q.Hold = false
	if q.state == held {
		r.planner.cacheRequest(q, min(q.kvLen, q.seqLen()), r.passes.done-1)
		r.remove(q)
		r.handoff.held = slices.DeleteFunc(r.handoff.held, isGone)
		r.planner.wake()
		r.cache.emitStored(fx)
	}
}

// Hopeless implements [engine.Destination].
func (r *Rank) Hopeless(e *engine.Request) string {
	if reason := r.Refuse(e); reason != "" {
		return reason
	}
	q := request{Request: *e, promptLen: int(e.InputTokens)}
	r.planner.setLengths(&q)
	return q.refusal
}

// Reserve implements [engine.Destination].
func (r *Rank) Reserve(e *engine.Request, fx *engine.Effects) {
	r.handoff.enqueue(r.newRequest(e, reserving))
	r.reserveIfIdle(fx)
}

// reserveIfIdle tries pending reservations if no pass is in flight. Otherwise Complete does.
func (r *Rank) reserveIfIdle(fx *engine.Effects) {
	if r.passes.inFlight() == 0 && r.handoff.pending() {
		r.planner.reserve(fx)
	}
}

// reserveHead gives the first incoming request the pages of its prompt, if headroom tokens stay available after that.
// The request shares whatever prefix the tree has, and needs pages only for the rest.
func (r *Rank) reserveHead(headroom int, fx *engine.Effects) {
	h := &r.handoff
	q := h.reserving[0]
	r.pool.Lock(&q.claim, r.pool.Match(q.claim.Content, q.promptLen))
	missing := r.pool.Missing(&q.claim, q.promptLen)
	fits := missing+headroom <= r.pool.Available() && r.allocateReceived(q, q.promptLen, r.recurrent.statesPerRequest)
	h.due = fits // the next request is worth trying only after a success
	if !fits {
		r.pool.Release(&q.claim)
		return
	}
	h.headReserved()
	r.requests.move(q, reserved)
	hit := r.pool.Up(q.promptLen) - missing
	r.cache.emitUsed(q, hit, hit, fx)
	q.emit(fx, engine.Event{Kind: engine.Reserved, N: int32(missing)})
}

// allocateReceived gives q pages for tokens that were computed elsewhere. In a hybrid model q also gets the last
// sliding window of those tokens, or the given number of Mamba states. It returns false if eviction cannot free enough.
func (r *Rank) allocateReceived(q *request, tokens, states int) bool {
	if r.sliding.enabled() {
		r.pool.Retire(&q.claim, tokens-r.sliding.kept) // take no window pages for the earlier tokens
	}
	if r.recurrent.enabled() && !r.pool.HoldStates(&q.claim, states) {
		return false
	}
	return r.pool.Allocate(&q.claim, tokens)
}

// Activate implements [engine.Destination].
func (r *Rank) Activate(row int32, fx *engine.Effects) {
	q := findIn(r.handoff.reserved, row)
	before := r.pool.Free()
	r.handoff.reserved = slices.DeleteFunc(r.handoff.reserved, func(o *request) bool { return o == q })
	q.kvLen = q.promptLen
	r.planner.cacheRequest(q, q.promptLen, r.passes.done-1)
	r.requests.move(q, prebuilt)
	r.handoff.prebuilt = append(r.handoff.prebuilt, q)
	r.handoff.due = r.handoff.due || r.pool.Free() > before // caching frees duplicate pages, so a reservation may fit
	r.cache.emitStored(fx)
	r.reserveIfIdle(fx)
}

// admitPrebuilt moves completed hand-offs into free slots of the decode batch and
// returns them (get_new_prebuilt_batch).
func (r *Rank) admitPrebuilt(slots int, fx *engine.Effects) []*request {
	admitted := r.handoff.takePrebuilt(slots)
	for _, q := range admitted {
		r.admit(q, 0, fx)
		r.running = append(r.running, q)
	}
	return admitted
}
