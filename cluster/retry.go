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
	resumes bool // set when the instance dies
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

// keepForRetry remembers a request that goes to an instance, if a schedule or a caller may crash that.
func (p *managedPool) keepForRetry(in *Instance, r *routing.Request, e *engine.Request) {
	if p.mayCrash[in.id] || p.fleet.listens {
		in.faults.remember(p, r, e)
	}
}

// faultState is what faults do to an instance, apart from its pass times, which the [timeline] keeps. It
// outlasts a crash.
//
// A crash moves the open requests from sent to lost. They stay there while the instance is down, and are
// retried or fail when the router detects the crash.
type faultState struct {
	active        *fleet.Fault // nil: none
	down          bool         // dead, but not yet detected
	earlierPasses int          // scheduled before the last crash
	sent          []retryCopy  // submitted requests that may still be open, if the instance may crash
	lost          []retryCopy
}

// remember adds a request to sent. Those that have ended are removed only when the list is full.
func (f *faultState) remember(p *managedPool, r *routing.Request, e *engine.Request) {
	if len(f.sent) == cap(f.sent) {
		f.sent = p.stillOpen(f.sent)
		f.sent = slices.Grow(f.sent, len(f.sent)/2+8)
	}
	f.sent = append(f.sent, p.spare.copyOf(r, e))
}

// markLost adds requests to lost, and empties sent.
func (f *faultState) markLost(calls []retryCopy, resumes bool) {
	f.lost = slices.Grow(f.lost, len(calls))
	for _, c := range calls {
		c.resumes = resumes
		f.lost = append(f.lost, c)
	}
	f.sent = f.sent[:0]
}

// detect ends the time of being down, and returns the lost requests that are still open, in arrival order.
func (f *faultState) detect(p *managedPool) []retryCopy {
	lost := p.stillOpen(f.lost)
	slices.SortFunc(lost, func(a, b retryCopy) int { return cmp.Compare(a.row, b.row) })
	f.lost = f.lost[:0]
	f.down = false
	return lost
}

// stillOpen removes the requests that have ended.
func (p *managedPool) stillOpen(list []retryCopy) []retryCopy {
	return slices.DeleteFunc(list, func(t retryCopy) bool {
		ended := !p.ledger.IsOpen(t.row)
		if ended {
			p.spare.put(t.routedRequest)
		}
		return ended
	})
}
