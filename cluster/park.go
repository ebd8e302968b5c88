package cluster

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/routing"
)

// routedRequest holds a request in both its router and engine forms.
type routedRequest struct {
	routed  routing.Request
	request engine.Request
}

// queued is a request that has no instance yet. Either the placement has put it in its own queue, or it is parked: no
// instance was ready, so the pool keeps the request without asking the placement.
type queued struct {
	routedRequest
	sinceMs float64
}

// enqueue records the start of a request's queue time.
func enqueue(r *routing.Request, e *engine.Request, nowMs float64) queued {
	if d := r.Decision; d != nil && d.Queue == nil {
		d.Queue = &routing.Wait{EnteredMs: nowMs}
	}
	return queued{routedRequest{*r, *e}, nowMs}
}

// dequeue records the end of a request's queue time.
func (c *Cluster) dequeue(q *queued, nowMs float64) {
	c.ledger.Row(q.request.Row).RouterQueueMs += nowMs - q.sinceMs
	if d := q.routed.Decision; d != nil {
		d.Queue.ReleasedMs = nowMs
	}
}

// unpark places the parked requests once an instance is ready.
func (c *Cluster) unpark(nowMs float64) error {
	if len(c.ready) == 0 {
		return nil
	}
	parked := c.parked
	c.parked = nil
	for i := range parked {
		q := &parked[i]
		c.dequeue(q, nowMs)
		if err := c.Place(&q.routed, &q.request, nowMs); err != nil {
			return err
		}
	}
	return nil
}

// drop removes a queued or parked request and reports whether it was found.
func (c *Cluster) drop(row int32) bool {
	if _, ok := c.queued[row]; ok {
		delete(c.queued, row)
		c.placement.Cancel(row)
		return true
	}
	before := len(c.parked)
	c.parked = slices.DeleteFunc(c.parked, func(q queued) bool { return q.request.Row == row })
	return len(c.parked) < before
}
