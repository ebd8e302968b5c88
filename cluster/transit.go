package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// transitQueue holds routed requests that the router's probes or the front end still delay. It is a binary heap by
// (due time, row).
type transitQueue []delayedRequest

// delayedRequest is a request that reaches its instance at dueMs.
type delayedRequest struct {
	dueMs    float64
	instance int32
	request  engine.Request
}

func (u *delayedRequest) compare(o *delayedRequest) int {
	return cmp.Or(
		cmp.Compare(u.dueMs, o.dueMs),
		cmp.Compare(u.request.Row, o.request.Row),
	)
}

func (o *transitQueue) push(delayed delayedRequest) {
	q := append(*o, delayed)
	i := len(q) - 1
	for ; i > 0 && delayed.compare(&q[(i-1)/2]) < 0; i = (i - 1) / 2 {
		q[i] = q[(i-1)/2]
	}
	q[i] = delayed
	*o = q
}

// pop removes the earliest request. The last one takes its place, and sinks to where it belongs.
func (o *transitQueue) pop() delayedRequest {
	q := *o
	i := 0
	first := q[0]
	last := len(q) - 1
	for child := 1; child < last; i, child = child, 2*child+1 {
		if child+1 < last && q[child+1].compare(&q[child]) < 0 {
			child++
		}
		if q[last].compare(&q[child]) < 0 {
			break
		}
		q[i] = q[child]
	}
	q[i] = q[last]
	*o = q[:last]
	return first
}

func (o *transitQueue) remove(row int32) (delayed delayedRequest, ok bool) {
	o.removeFunc(func(d delayedRequest) bool {
		if d.request.Row == row {
			delayed = d
			ok = true
		}
		return d.request.Row == row
	})
	return delayed, ok
}

// removeFunc removes the matching requests.
func (o *transitQueue) removeFunc(matches func(delayedRequest) bool) {
	before := len(*o)
	*o = slices.DeleteFunc(*o, matches)
	if len(*o) < before { // a sorted list is a heap
		slices.SortFunc(*o, func(a, b delayedRequest) int { return a.compare(&b) })
	}
}

// nextMs returns the next arrival time, or +Inf.
func (o transitQueue) nextMs() float64 {
	if len(o) == 0 {
		return math.Inf(1)
	}
	return o[0].dueMs
}
