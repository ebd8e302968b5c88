package routing_test

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/routing"
)

// OneEach gives every target one request at a time and queues the others.
type OneEach struct {
	ready []routing.Change // workers that take requests
	busy  map[int32]bool   // by target
	queue []int32          // rows
}

func (p *OneEach) Needs() routing.Needs { return routing.Ends }

func (p *OneEach) Place(r *routing.Request, _ routing.View, nowMs float64) (routing.Choice, bool, error) {
	p.queue = append(p.queue, r.Row)
	if now := p.Settled(nowMs, nil); len(now) > 0 {
		return now[0], false, nil
	}
	return routing.Choice{}, true, nil
}

func (p *OneEach) Tell(n routing.Notice, nowMs float64, released []routing.Choice) []routing.Choice {
	delete(p.busy, n.Target)
	return p.Settled(nowMs, released)
}

func (p *OneEach) Settled(_ float64, released []routing.Choice) []routing.Choice {
	for _, worker := range p.ready {
		for _, target := range worker.Targets {
			if len(p.queue) > 0 && !p.busy[target] {
				released = append(released, routing.Choice{Row: p.queue[0], Target: target, Reason: "idle"})
				p.queue = p.queue[1:]
				p.busy[target] = true
			}
		}
	}
	return released
}

func (p *OneEach) Topology(c routing.Change, _ float64, released []routing.Choice) []routing.Choice {
	p.ready = slices.DeleteFunc(p.ready, func(w routing.Change) bool {
		return w.Worker == c.Worker
	})
	if c.State == routing.Ready {
		p.ready = append(p.ready, c)
	}
	return released
}

func (p *OneEach) Cancel(row int32) bool {
	before := len(p.queue)
	p.queue = slices.DeleteFunc(p.queue, func(r int32) bool { return r == row })
	return len(p.queue) < before
}

func (p *OneEach) Pending() int { return len(p.queue) }

func ExamplePlacement() {
	var p routing.Placement = &OneEach{busy: map[int32]bool{}}
	p.Topology(routing.Change{State: routing.Ready, Targets: []int32{0}}, 0, nil)

	for row := range int32(2) {
		_, queued, _ := p.Place(&routing.Request{Row: row, Rank: -1}, nil, 0)
		fmt.Println("request", row, "queued:", queued)
	}

	released := p.Tell(routing.Notice{Kind: engine.Finished}, 5, nil)
	fmt.Println("released:", released[0].Row)
	// Output:
	// request 0 queued: false
	// request 1 queued: true
	// released: 1
}
