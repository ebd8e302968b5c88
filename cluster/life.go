package cluster

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/routing"
)

// life is an instance's lifecycle state in its fleet. Only this file changes the field state.
//
//	Starting ──▶ Ready ──▶ Draining ──▶ Gone
//	    ▲──crash───┘
//
// A crash without a restart leads to Gone from any state, and so does stopping an instance that is starting.
// The placement learns of faults late, so the fields known and draining keep its belief apart from the true state.
type life struct {
	pool    *managedPool // nil without a fleet
	state   fleet.State
	fromMs  float64
	readyMs float64 // end of the start-up
	goneMs  float64
	// successorMs is the start-up time of the instance's replacement, or nil if none is planned.
	successorMs *float64

	known    bool // announced to the placement and not yet removed
	draining bool // as far as the placement knows, it takes no requests and serves no blocks
}

// hasScaler reports whether a scaling policy watches the instance's bucket.
func (l *life) hasScaler() bool { return l.pool != nil && len(l.pool.bucket.windows) > 0 }

// announce records the state that the placement is to be told, and reports whether the placement believed otherwise.
func (l *life) announce(s routing.State) (news bool) {
	if s == routing.Removed {
		news = l.known
	} else {
		news = l.draining != (s == routing.Draining)
	}
	if news {
		l.draining = s != routing.Ready
		l.known = s != routing.Removed
	}
	return news
}

// State returns the lifecycle state of the instance.
func (in *Instance) State() fleet.State { return in.life.state }

// setState changes the state of an instance, and reports that as an order of the given kind.
func (p *managedPool) setState(in *Instance, s fleet.State, kind fleet.OrderKind, why fleet.Order) {
	f := p.fleet
	if in.life.state == fleet.Draining {
		f.draining = without(f.draining, in)
	}
	p.sizes[in.life.state]--
	p.sizes[s]++
	in.life.state = s
	switch s {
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
	// The instance begins as Gone, which setState changes below. It counts as draining until it is announced as ready,
	// so that the placement does not choose it.
	in.life = life{pool: p, state: fleet.Gone, fromMs: nowMs, draining: true}
	in.sampled.atMs = nowMs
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
	c.instances = append(c.instances, in)
	c.live = append(c.live, in)
	c.loadsUntilMs = append(c.loadsUntilMs, math.Inf(-1))
	in.rounds = roundCursor{pool: &c.rounds, seen: c.rounds.n}
	c.loads = append(c.loads, make([]engine.Load, c.ranks)...)
	c.view.prefix = append(c.view.prefix, make([]int32, c.ranks)...)
}

// connect wires a new engine to the pool.
func (p *managedPool) connect(in *Instance) {
	in.subscribed = p.placement.Needs()
	in.stopsEachPass = p.fleet.listens
	if p.tiers != nil {
		p.fleet.check(p.tiers.attach(in))
	}
}

// readyAt sets or reschedules the end of an instance's start-up.
func (p *managedPool) readyAt(in *Instance, ms float64) {
	in.life.readyMs = ms
	p.at(ms, startupEnds, func() {
		if in.life.state == fleet.Starting && in.life.readyMs == ms { // else it was stopped or rescheduled
			in.scaling.busy.read(&in.timeline, ms) // scaling policies measure its busy share from now on
			p.setState(in, fleet.Ready, fleet.Join, fleet.Order{})
			p.announce(in, routing.Ready)
		}
	})
}

// announce notifies the placement of an instance's routing state, if it has changed.
func (p *managedPool) announce(in *Instance, s routing.State) {
	if !in.life.announce(s) {
		return
	}
	p.changed = true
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
	if in.life.state == fleet.Starting || in.faults.down {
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
	if !in.Idle() || in.faults.down || in.timeline.hangEndMs > p.fleet.nowMs {
		return false
	}
	l := in.Load(p.fleet.nowMs)
	pair := p.bucket.pair
	if l.Waiting+l.Running > 0 {
		return false
	}
	movesBlocks := p.tiers != nil && p.tiers.net.Uses(in.has)
	return !movesBlocks && (pair == nil || !pair.uses(in))
}

// remove takes an instance that is empty or dead out of the pool.
func (p *managedPool) remove(in *Instance, why fleet.Order) {
	f := p.fleet
	if in.life.state != fleet.Gone {
		p.setState(in, fleet.Gone, fleet.Leave, why)
	}
	p.deregister(in)
	p.report(in) // hands its last completions to the scaling policies
	p.ended = append(p.ended, in.ended...)
	p.instances[in.id] = nil
	p.live = without(p.live, in)
	p.loadsUntilMs[in.id] = math.Inf(1) // its cached loads, cleared below, never expire
	p.touched.remove(int(in.id))
	p.stale.add(int(in.id))
	clear(p.loads[in.target(0):][:p.ranks])
	f.retired = append(f.retired, in)
	f.service.relist()
	in.faults.active = nil
	if in.life.successorMs != nil { // the instance was drained for a restart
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
