package cluster

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/cluster/internal/handoff"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// pollPair makes the pool's pair, if any, process the events of a fleet change.
func (p *managedPool) pollPair() {
	if pair := p.bucket.pair; pair != nil {
		pair.nowMs = p.fleet.nowMs
		p.fleet.check(pair.poll())
	}
}

// involves reports whether an instance is the source or the destination of a hand-off.
func (h *pendingHandoff) involves(in *Instance) bool {
	id, _ := h.row.Seat(in.role)
	diedSince := h.sourceLost && in.role == metrics.PrefillPool // a restart keeps the crashed source's id
	return *id == in.id && !diedSince
}

// uses reports whether an open hand-off needs an instance.
func (p *Pair) uses(in *Instance) bool {
	for _, h := range p.handoffs {
		if h.involves(in) {
			return true
		}
	}
	return false
}

// delay makes the running transfers from and to an instance end later.
func (p *Pair) delay(in *Instance, ms float64) {
	p.linksOf(in).reschedule(in.id, func(wasMs float64) float64 { return wasMs + ms })
	for _, h := range p.transfers {
		if h.involves(in) {
			h.transferEndMs += ms
		}
	}
	slices.SortStableFunc(p.transfers, func(a, b *pendingHandoff) int { return cmp.Compare(a.transferEndMs, b.transferEndMs) })
}

// abortHandoffs aborts the hand-offs that depend on a dead instance. It returns their requests and the
// requests that the instance was decoding.
func (p *Pair) abortHandoffs(in *Instance) (lost []retryCopy, err error) {
	p.actions = in.handoff.takeDeferred(p.actions)
	in.handoff = handoffQueue{}
	p.linksOf(in).reschedule(in.id, func(float64) float64 { return 0 }) // its links become free
	lost = in.faults.sent
	var affected []*pendingHandoff
	for _, h := range p.handoffs {
		if h.involves(in) {
			affected = append(affected, h)
		}
	}
	// Sort the hand-offs, so that the order of the map does not reach the results.
	slices.SortFunc(affected, func(a, b *pendingHandoff) int { return cmp.Compare(a.request.Row, b.request.Row) })
	for _, h := range affected {
		source := in.role == metrics.PrefillPool
		kvHasLeft := source && h.Reached(handoff.Transferred)
		switch {
		case h.row.Status == metrics.Open && !kvHasLeft: // the request must start over
			lost = append(lost, in.life.pool.spare.copyOf(&h.routed, &h.request))
			err = cmp.Or(err, p.abort(h, in))
		case source && h.Reached(handoff.Held): // only the release was left, and the crash has freed the blocks
			h.sourceLost = true // so the Release action is skipped
			in.notify(routing.Ends, engine.Finished, h.request.Row)
		}
	}
	return lost, cmp.Or(err, p.poll())
}

// abort ends a hand-off of which one instance is dead, by removing the request from the other pool. The request stays
// open, so that it can be retried.
func (p *Pair) abort(h *pendingHandoff, dead *Instance) (err error) {
	h.aborted = true
	p.transfers = slices.DeleteFunc(p.transfers, func(m *pendingHandoff) bool { return m == h })
	c := p.decode        // the surviving pool
	inside := h.inDecode // whether the request is in that pool
	if dead.role == metrics.DecodePool {
		c = p.prefill
		inside = h.inPrefill && !h.sourceLost
	}
	id, rank := h.row.Seat(c.role)
	if inside && *id >= 0 { // the request's instance there may lag, so collect its events first
		err = c.instances[*id].AdvanceTo(p.nowMs)
		c.unpolled.add(int(*id))
		p.pollPools()
	}
	switch row := h.request.Row; {
	case !inside:
	case c == p.prefill && h.Reached(handoff.Held): // the prefill is done, and only its blocks are left
		in := c.instances[*id]
		if !h.Reached(handoff.Released) {
			in.changeRank(*rank, p.nowMs, func(r engine.Rank) { p.release(h, r, &in.effects) })
		}
		in.notify(routing.Ends, engine.Finished, row)
		c.touch(int(*id))
	default:
		err = cmp.Or(err, c.Cancel(row, metrics.Open, "", p.nowMs)) // removes the request without ending it
	}
	if inside && *id >= 0 {
		err = cmp.Or(err, c.deliverNotices(int(*id), p.nowMs))
	}
	p.pollPools()
	if c == p.decode {
		*id = -1 // the retry chooses a decode instance anew
	}
	h.row.Handoff.Pending = false
	delete(p.handoffs, h.request.Row)
	return err
}

// retry begins a new hand-off for a lost request. Unlike an arrival, it does not wait for the next round.
func (p *Pair) retry(c *routedRequest, nowMs float64) error {
	err := p.Place(&c.routed, &c.request, nowMs)
	last := len(p.arrivals) - 1
	p.record(p.arrivals[last], handoff.Arrived)
	p.arrivals = p.arrivals[:last]
	return err
}
