package cluster

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/routing"
)

// life holds an instance's lifecycle and fault state. Only this file changes the field state.
type life struct {
	pool    *managedPool // nil without a fleet
	state   fleet.State
	fromMs  float64
	readyMs float64 // end of the start-up
	goneMs  float64
	// successorMs is the start-up time of the instance's replacement, or nil if none is planned.
	successorMs *float64
	known       bool // announced to the placement and not yet removed
	passes      int  // scheduled before the last crash

	fault     *fleet.Fault // the active fault
	down      bool         // dead, but not yet detected
	hangEndMs float64      // end of the last hang; no pass or transfer starts earlier
	factor    float64      // slowdown factor; 0: none
	sent      []tracked    // submitted requests that may still be open, if the pool tracks them
	lost      []tracked    // requests to retry or fail once the crash is detected
	// sentWhileDown holds requests sent to the dead instance. They count as load from their arrival,
	// which may be in the future.
	sentWhileDown inbox

	leftMs  float64                        // when a request last finished its work here
	traffic fleet.Traffic                  // the requests that have ended here since the last tick
	seen    struct{ atMs, busyMs float64 } // at the last tick
}

// State returns the lifecycle state of the instance.
func (in *Instance) State() fleet.State { return in.life.state }

// setState changes the state of an instance and reports it.
func (p *managedPool) setState(in *Instance, s fleet.State, kind fleet.OrderKind, why fleet.Order) {
	f := p.fleet
	if in.life.state == fleet.Draining {
		f.draining = without(f.draining, in)
	}
	p.sizes[in.life.state]--
	p.sizes[s]++
	switch in.life.state = s; s {
	case fleet.Draining:
		f.draining = append(f.draining, in)
	case fleet.Gone:
		in.life.goneMs = f.nowMs
	}
	p.order(kind, in.id, why)
}

func without(list []*Instance, in *Instance) []*Instance {
	return slices.DeleteFunc(list, func(other *Instance) bool { return other == in })
}

// start adds an instance with a new id and an empty cache.
func (p *managedPool) start(startupMs float64, why fleet.Order) {
	nowMs := p.fleet.nowMs
	in := p.New(int32(len(p.instances)))
	in.life, in.draining, in.sampled.atMs = life{pool: p, state: fleet.Gone, fromMs: nowMs}, true, nowMs
	p.addInstance(in)
	if p.tiers != nil {
		p.tiers.grow()
	}
	p.connect(in)
	p.fleet.service.relist()
	p.setState(in, fleet.Starting, fleet.Start, why)
	p.readyAt(in, nowMs+startupMs)
}

// addInstance appends an instance to the pool's per-instance tables.
func (c *Cluster) addInstance(in *Instance) {
	c.instances, c.live = append(c.instances, in), append(c.live, in)
	c.loadsUntilMs = append(c.loadsUntilMs, math.Inf(-1))
	in.round, in.rounds = &c.round, c.round.n
	c.loads = append(c.loads, make([]engine.Load, c.ranks)...)
	c.view.prefix = append(c.view.prefix, make([]int32, c.ranks)...)
}

// connect wires a new engine to the pool.
func (p *managedPool) connect(in *Instance) {
	in.subscribed, in.everyPass = p.placement.Needs(), p.fleet.listens
	if p.tiers != nil {
		p.fleet.check(p.tiers.attach(in))
	}
}

// readyAt sets or reschedules the end of an instance's start-up.
func (p *managedPool) readyAt(in *Instance, ms float64) {
	in.life.readyMs = ms
	p.at(ms, startupEnds, func() {
		if in.life.state == fleet.Starting && in.life.readyMs == ms {
			in.life.seen.atMs, in.life.seen.busyMs = ms, in.busyUntil(ms)
			p.setState(in, fleet.Ready, fleet.Join, fleet.Order{})
			p.announce(in, routing.Ready)
		}
	})
}

// announce notifies the placement of an instance's routing state, if it has changed.
func (p *managedPool) announce(in *Instance, s routing.State) {
	if s == routing.Removed && !in.life.known || s != routing.Removed && in.draining == (s == routing.Draining) {
		return
	}
	in.draining, in.life.known, p.changed = s != routing.Ready, s != routing.Removed, true
	p.revisit(int(in.id))
	change := routing.Change{State: s, Worker: in.id, Targets: in.targets()}
	if at, listed := slices.BinarySearch(p.ready, in.target(0)); listed {
		p.ready = slices.Delete(p.ready, at, at+p.ranks)
	} else if s == routing.Ready {
		p.ready = slices.Insert(p.ready, at, change.Targets...)
	}
	f := p.fleet
	f.check(p.release(p.placement.Topology(change, f.nowMs, nil), f.nowMs))
}

// stop drains an instance. A starting or dead instance is removed at once.
func (p *managedPool) stop(in *Instance, why fleet.Order) {
	if in.life.state == fleet.Starting || in.life.down {
		p.remove(in, why)
		return
	}
	p.advance(in)
	p.setState(in, fleet.Draining, fleet.Drain, why)
	p.announce(in, routing.Draining)
}

// advance brings an instance to the current time and delivers its notices.
func (p *managedPool) advance(in *Instance) {
	f := p.fleet
	f.check(in.AdvanceTo(f.nowMs))
	p.touch(int(in.id))
	f.check(p.deliverNotices(int(in.id), f.nowMs))
	p.pollPair()
}

// empty reports whether no request and no transfer needs an instance.
func (p *managedPool) empty(in *Instance) bool {
	if !in.Idle() || in.life.down || in.life.hangEndMs > p.fleet.nowMs {
		return false
	}
	l, pair := in.Load(p.fleet.nowMs), p.bucket.pair
	return l.Waiting+l.Running == 0 && (p.tiers == nil || !p.tiers.net.Uses(in.has)) && (pair == nil || !pair.uses(in))
}

// remove takes an instance that is empty or dead out of the pool.
func (p *managedPool) remove(in *Instance, why fleet.Order) {
	f := p.fleet
	if in.life.state != fleet.Gone {
		p.setState(in, fleet.Gone, fleet.Leave, why)
	}
	p.deregister(in)
	p.report(in)
	p.ended = append(p.ended, in.ended...)
	p.instances[in.id], p.live = nil, without(p.live, in)
	p.loadsUntilMs[in.id] = math.Inf(1)
	p.touched.remove(int(in.id))
	p.stale.add(int(in.id))
	clear(p.loads[in.target(0):][:p.ranks])
	f.retired = append(f.retired, in)
	f.service.relist()
	if in.life.fault = nil; in.life.successorMs != nil {
		p.start(*in.life.successorMs, fleet.Order{Cause: string(fleet.Restart)})
	}
}

// relist rebuilds the instance lists without modifying slices that callers hold.
func (b *Buckets) relist() {
	b.instances = make([]*Instance, 0, len(b.instances)+1)
	for _, k := range b.buckets {
		from := len(b.instances)
		for _, c := range k.pools {
			b.instances = append(b.instances, c.live...)
		}
		if k.pair != nil {
			k.pair.instances = b.instances[from:]
		}
	}
}
