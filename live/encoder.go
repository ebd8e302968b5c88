package live

import (
	"runtime"
	"slices"
	"sync"

	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/experts"
)

// leadMs is how far ahead a request body is encoded. Encoding 100,000 ids takes several ms, which
// must not delay the call.
const leadMs = 1000

// batchMs is the window in which bodies are encoded together. Waking up for each call often costs
// more than encoding it.
const batchMs = 100

// encoder builds request bodies in background goroutines before they are due. Only the loop's
// goroutine may call its methods.
type encoder struct {
	build    func(nodeRef, *payload) error
	modes    []force.Mix // forcing modes of each target
	payloads map[nodeRef]*payload
	dropped  map[*trace.Task]bool // tasks that send no more calls
	busy     chan struct{}        // semaphore that leaves one CPU for reading streams
	pending  sync.WaitGroup       // bodies being encoded
}

// nodeRef identifies a call of a task.
type nodeRef struct {
	task *trace.Task
	node int32
}

// payload is a request being encoded. Its fields may be read once ready is closed.
type payload struct {
	ready    chan struct{}
	modes    []force.Mode // forcing mode of each target; set from the start
	call     *force.Call
	table    *experts.Table // experts to force, or nil
	prefixes []prefix       // hashes with which to detect a warm cache (warm.go)
	bodies   [][]byte       // request body of each target; targets with the same mode share one
	err      error
}

func newEncoder(modes []force.Mix, write func(nodeRef, *payload) error) *encoder {
	return &encoder{
		build: write, modes: modes, payloads: map[nodeRef]*payload{}, dropped: map[*trace.Task]bool{},
		busy: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)),
	}
}

// begin starts encoding a call's body, unless it has already started.
func (d *encoder) begin(p nodeRef) *payload {
	s := d.payloads[p]
	if s != nil {
		return s
	}
	s = &payload{ready: make(chan struct{})}
	for _, m := range d.modes {
		s.modes = append(s.modes, m.Of(&p.task.Nodes[p.node]))
	}
	d.payloads[p] = s
	d.pending.Go(func() {
		d.busy <- struct{}{}
		defer func() { <-d.busy; close(s.ready) }()
		s.err = d.build(p, s)
		if s.err == nil {
			s.encode()
		}
	})
	return s
}

// encode writes a body for each target, since the router chooses one only when the call is due.
func (s *payload) encode() {
	const digits = 7 // bytes per id, including the comma
	for i, m := range s.modes {
		if first := slices.Index(s.modes, m); first < i {
			s.bodies = append(s.bodies, s.bodies[first])
		} else {
			size := 1000 + digits*(len(s.call.Prompt)+len(s.call.Output))
			s.bodies = append(s.bodies, m.Append(make([]byte, 0, size), s.call))
		}
	}
}

// take removes and returns the payload of a call that is due.
func (d *encoder) take(p nodeRef) *payload {
	s := d.begin(p)
	delete(d.payloads, p)
	return s
}

// offer starts encoding a call unless its task has been dropped.
func (d *encoder) offer(p nodeRef) {
	if !d.dropped[p.task] {
		d.begin(p)
	}
}

// drop discards the payloads of a task that sends no more calls.
func (d *encoder) drop(t *trace.Task) {
	d.dropped[t] = true
	for i := range t.Nodes {
		delete(d.payloads, nodeRef{t, int32(i)})
	}
}
