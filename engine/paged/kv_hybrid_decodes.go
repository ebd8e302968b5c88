package paged

import "slices"

// With sliding windows or Mamba states, decoding requests return blocks as well as take them, and the order of the two
// decides what is evicted. Sums cannot capture that order. So a [hybridCoordinator] works out the next pass in which each
// request's block tables change, where the request is "due", and visits it only then, in running order.

func (h *hybridCoordinator) join(s int32) {
	q := h.requests[s]
	q.tables.slot = s
	q.tables.due = -1
	h.visitAt(q, q.joinPass)
}

// leave notes the tokens that the request may still have in flight. They are not tracked while it is in the decode set.
func (h *hybridCoordinator) leave(q *request, p int) {
	for pass := max(q.joinPass, p-h.depth); pass < p; pass++ {
		h.noteInFlight(q, pass, 1)
	}
}

// decode updates the tables of a decoding request for pass p, and notes when they change next.
func (h *hybridCoordinator) decode(q *request, p int) {
	t := q.tables
	done := max(h.done, p-h.depth+1) // passes complete by then, if as many as possible are in flight
	computed := q.computedAt(p)
	h.groups.Trim(&t.Table, q.completedTokens(p, done))
	h.groups.Grow(&t.Table, q.chunk(computed, 1))
	h.registerGroups(q, int(computed)+1-(p-done), p) // a token in flight is not known yet
	next := p + 1
	if p > q.joinPass || h.depth == 1 { // otherwise its last chunk is in flight, so visit it in the next pass
		next += h.groups.Unchanged(int(computed)+1, h.depth-1)
	}
	h.visitAt(q, next)
}

// visitAt makes p the pass in which a request is due. Its earlier mark in the heap becomes stale.
func (h *hybridCoordinator) visitAt(q *request, p int) {
	if t := q.tables; t.due != p {
		t.due = p
		h.due.push(mark{p, q.order, t.slot})
	}
}

// nextDue returns the decoding request whose tables change next, or nil.
func (h *hybridCoordinator) nextDue() *request {
	for ; len(h.due) > 0; h.due.pop() {
		e := h.due[0]
		if q := h.requests[e.slot]; e.isOf(q) && q.tables.due == e.pass {
			return q
		}
	}
	return nil
}

// drained reports whether fewer passes are in flight than decode assumed when it worked out the due passes. Tokens have
// then completed sooner, so the tables of any request may change now.
func (h *hybridCoordinator) drained() bool { return h.pass-h.done < h.depth-1 }

// decodeDemand moves the requests that are due in the next pass to h.now, and returns how many blocks they may take.
// The caller must then serve them: by allocateForAll, or by a walk, which visits every running request.
func (h *hybridCoordinator) decodeDemand() (blocks int32) {
	if h.drained() {
		return h.size() + 1 // more than can be available, which forces a walk
	}
	for q := h.nextDue(); q != nil && q.tables.due == h.pass; q = h.nextDue() {
		q.tables.due = -1
		h.now = append(h.now, q)
		blocks += h.blocksToAllocate(q, q.computedAt(h.pass), 1)
	}
	slices.Reverse(h.now) // decodeBefore takes them from the end
	return blocks
}

// decodeBefore serves the requests in h.now that precede a place in the running list.
func (h *hybridCoordinator) decodeBefore(order int) {
	for n := len(h.now); n > 0 && h.now[n-1].order < order; n-- {
		h.decode(h.now[n-1], h.pass)
		h.now = h.now[:n-1]
	}
}

func (h *hybridCoordinator) allocateForAll(_ int32, partials, wants []int32, compute func(s, n int32)) {
	for i, want := range wants {
		if want == 0 {
			continue
		}
		q := h.requests[partials[i]]
		h.decodeBefore(q.order)
		h.removeSkippedBlocks(q)
		h.allocateSlots(q, q.computed, want)
		compute(partials[i], want)
	}
	h.decodeBefore(afterAll)
}

func (h *hybridCoordinator) allocateStretch(n, _ int) {
	for q := h.nextDue(); q != nil && q.tables.due < h.pass+n; q = h.nextDue() {
		h.pool.At(q.tables.due)
		h.decode(q, q.tables.due)
	}
	h.pool.At(h.pass + n - 1)
}

// beforeShortage returns a lower bound, since it counts no returned blocks. It takes the better of two: the passes for
// which each member's even share of the available blocks lasts, and the passes until the first request is due.
func (h *hybridCoordinator) beforeShortage(limit, members int) int {
	if h.drained() {
		return 0
	}
	tokens, groups := h.groups.Steady() // a member takes at most groups blocks in that many tokens
	return min(limit, max(int(h.available())/(members*groups)*tokens, h.nextDue().tables.due-h.pass))
}

func (*hybridCoordinator) beforeGrowth(int) int { return 0 }
