package cluster

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/routing"
)

// retryCopy is a copy of a request, kept for a retry if its instance dies.
type retryCopy struct {
	*routedRequest
	row     int32
	resumes bool // whether it is retried or fails; set when the instance dies
}

// freeRequests is a free list of copies. Every request to an instance that may crash needs one, so they are reused.
type freeRequests []*routedRequest

func (o *freeRequests) take() *routedRequest {
	if len(*o) == 0 {
		slab := new([64]routedRequest)
		for i := range slab {
			o.put(&slab[i])
		}
	}
	last := (*o)[len(*o)-1]
	*o = (*o)[:len(*o)-1]
	return last
}

func (o *freeRequests) put(unused *routedRequest) { *o = append(*o, unused) }

// copyOf copies a request into a free entry.
func (o *freeRequests) copyOf(r *routing.Request, e *engine.Request) retryCopy {
	kept := o.take()
	kept.routed = *r
	kept.request = *e
	return retryCopy{routedRequest: kept, row: e.Row}
}

// keepForRetry copies a request that goes to an instance, if a scheduled fault or [Fleet.Fail] may crash the instance.
func (p *managedPool) keepForRetry(in *Instance, r *routing.Request, e *engine.Request) {
	if p.mayCrash[in.id] || p.fleet.listens {
		in.faults.remember(p, r, e)
	}
}

// faultState holds the effects of faults on an instance, except those on pass times, which the [timeline] keeps. The
// state outlasts a crash.
//
// A crash moves the open requests from the list sent to the list lost. They stay there while the instance is down, and
// are retried or fail when the router detects the crash.
type faultState struct {
	active        *fleet.Fault // nil: none
	down          bool         // dead, but not yet detected
	earlierPasses int          // scheduled before the last crash
	sent          []retryCopy  // submitted requests that may still be open, if the instance may crash
	lost          []retryCopy
}

// remember adds a request to f.sent. Ended requests are removed only when the list is full, and the list then grows by
// a share of its length, so that the cost for each request stays constant.
func (f *faultState) remember(p *managedPool, r *routing.Request, e *engine.Request) {
	if len(f.sent) == cap(f.sent) {
		f.sent = p.stillOpen(f.sent)
		f.sent = slices.Grow(f.sent, len(f.sent)/2+8)
	}
	f.sent = append(f.sent, p.spare.copyOf(r, e))
}

// markLost adds requests to f.lost, and empties f.sent.
func (f *faultState) markLost(calls []retryCopy, resumes bool) {
	f.lost = slices.Grow(f.lost, len(calls))
	for _, c := range calls {
		c.resumes = resumes
		f.lost = append(f.lost, c)
	}
	f.sent = f.sent[:0]
}

// detect records that the router has noticed the crash. It returns the lost requests that are still open, in arrival
// order.
func (f *faultState) detect(p *managedPool) []retryCopy {
	lost := p.stillOpen(f.lost)
	slices.SortFunc(lost, func(a, b retryCopy) int { return cmp.Compare(a.row, b.row) })
	f.lost = f.lost[:0]
	f.down = false
	return lost
}

// stillOpen removes the ended requests from a list, and returns their copies to the free list.
func (p *managedPool) stillOpen(list []retryCopy) []retryCopy {
	return slices.DeleteFunc(list, func(t retryCopy) bool {
		ended := !p.ledger.IsOpen(t.row)
		if ended {
			p.spare.put(t.routedRequest)
		}
		return ended
	})
}
