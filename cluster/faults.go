package cluster

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/routing"
)

// scheduleFaults sets a timer for each scheduled fault.
func (f *Fleet) scheduleFaults(faults []fleet.Fault) {
	for _, fault := range slices.Backward(faults) { // timers fire from the end of the list, so ties keep the given order
		i, err := fault.Locate(f.infos)
		f.check(err)
		if err != nil || fault.LengthMs() == 0 {
			continue
		}
		p := f.pools[i]
		f.timers = append(f.timers, timer{*fault.AtMs, faultBegins, p, func() { p.inject(&fault) }})
		if fatal(&fault) {
			p.bucket.keepsRetryCopies = true
			p.mayCrash[int32(*fault.Instance)] = true
		}
	}
	f.due = len(f.timers)
	slices.SortStableFunc(f.timers, func(a, b timer) int { return cmp.Compare(b.atMs, a.atMs) })
}

// fatal reports whether a fault loses the requests of its instance: a crash, or a hang that never ends.
func fatal(f *fleet.Fault) bool {
	return f.Kind == fleet.Crash || f.Kind == fleet.Hang && f.ForMs == nil
}

// Fail injects a fault at an instant that has been settled; its AtMs is ignored. It needs
// [Fleet.Listen].
func (f *Fleet) Fail(fault fleet.Fault, nowMs float64) error {
	if !f.listens {
		return errors.New("faults by call need Fleet.Listen")
	}
	fault.AtMs = &nowMs
	f.nowMs = nowMs
	i, err := fault.Locate(f.infos)
	if err != nil {
		return err
	}
	p := f.pools[i]
	if fault.Kind != fleet.Restart {
		if in := p.find(*fault.Instance); in != nil && in.faults.active != nil {
			return usererr.New("instance %d cannot have another fault, because its %s fault is not over", in.id, in.faults.active.Kind).
				Remedy("Choose another instance, or wait until that fault has ended.")
		}
	}
	p.inject(&fault)
	return f.Act(nowMs)
}

// find returns the instance with an id, or nil if it is gone or was never started.
func (p *managedPool) find(id int) *Instance {
	if id >= len(p.instances) || p.instances[id] == nil || p.instances[id].life.state == fleet.Gone {
		return nil
	}
	return p.instances[id]
}

// inject begins a fault, and sets the timer that ends it. The fault is reported as missed if its instance is gone. So
// is any fault but a restart if the instance already has a fault.
func (p *managedPool) inject(fault *fleet.Fault) {
	if fault.LengthMs() == 0 {
		return
	}
	if fault.Instance == nil {
		p.rollingRestart(*fault)
		return
	}
	in := p.find(*fault.Instance)
	why := fleet.Order{Cause: string(fault.Kind)}
	switch {
	case in == nil, in.faults.active != nil && fault.Kind != fleet.Restart:
		p.order(fleet.Missed, int32(*fault.Instance), why)
		return
	case fault.Kind == fleet.Restart:
		p.restart(in, *cmp.Or(fault.ForMs, &p.StartupMs), why)
		return
	}
	p.advance(in)
	in.faults.active = fault
	switch {
	case fatal(fault):
		p.crash(in, fault, why)
	case fault.Kind == fleet.Hang:
		p.hang(in, fault, why)
	default:
		why.Factor = *fault.Factor
		in.slowBy(why.Factor)
		p.order(fleet.Slow, in.id, why)
	}
	p.after(in, fault, fault.LengthMs(), func() { p.recover(in, why) })
}

// after calls do in ms from now, unless the instance's fault has ended or been replaced by then.
func (p *managedPool) after(in *Instance, fault *fleet.Fault, ms float64, do func()) {
	p.at(p.fleet.nowMs+ms, faultEnds, func() {
		if in.faults.active == fault {
			do()
		}
	})
}

// recover ends the fault of an instance.
func (p *managedPool) recover(in *Instance, why fleet.Order) {
	p.advance(in)
	in.faults.active = nil
	in.slowBy(0)
	p.order(fleet.Recover, in.id, why)
	if in.life.state == fleet.Ready {
		p.announce(in, routing.Ready)
	}
}

// slowBy multiplies the duration of passes scheduled from now on. A factor of 0 ends the slowdown.
func (in *Instance) slowBy(factor float64) {
	in.timeline.slowdown = factor
	in.plan.drop()
}

// rollingRestart restarts the instances that are ready or starting now, one every EveryMs.
func (p *managedPool) rollingRestart(fault fleet.Fault) {
	atMs := p.fleet.nowMs
	for _, in := range p.live {
		if s := in.life.state; s == fleet.Ready || s == fleet.Starting {
			one := fault
			one.Instance = new(int(in.id))
			p.at(atMs, faultBegins, func() { p.inject(&one) })
			atMs += *fault.EveryMs
		}
	}
}

// restart replaces an instance, unless it is draining already.
func (p *managedPool) restart(in *Instance, startupMs float64, why fleet.Order) {
	p.order(fleet.Restart, in.id, why)
	if in.life.state != fleet.Draining {
		in.life.successorMs = &startupMs // remove starts the replacement once the instance has drained
		p.stop(in, why)
	}
}

// hang delays everything that an instance is doing: passes, transfers and its start-up.
func (p *managedPool) hang(in *Instance, fault *fleet.Fault, why fleet.Order) {
	ms := *fault.ForMs
	in.plan.drop()
	in.timeline.hang(p.fleet.nowMs, ms)
	if in.life.state == fleet.Starting {
		p.readyAt(in, in.life.readyMs+ms)
	}
	if p.tiers != nil {
		p.tiers.net.Delay(in.has, ms)
	}
	if pair := p.bucket.pair; pair != nil {
		pair.delay(in, ms)
	}
	p.order(fleet.Hang, in.id, why)
	p.after(in, fault, fault.UnnoticedMs(), func() { // the router notices the hang, and stops sending requests
		p.order(fleet.Detect, in.id, why)
		p.announce(in, routing.Draining)
	})
}

// crash kills an instance. If the fault has a duration, the instance restarts under the same id
// unless it was draining. A permanently hung instance is billed until the router detects it.
func (p *managedPool) crash(in *Instance, fault *fleet.Fault, why fleet.Order) {
	p.kill(in, fault.OnCrash != "fail")
	returns := fault.ForMs != nil && in.life.state != fleet.Draining // the instance restarts
	if returns {
		p.setState(in, fleet.Starting, fleet.Crash, why)
		p.readyAt(in, max(in.life.readyMs, p.fleet.nowMs+*fault.ForMs))
	} else {
		in.life.readyMs = math.Inf(1)
		p.order(fault.Kind, in.id, why)
		if fault.Kind == fleet.Crash {
			p.setState(in, fleet.Gone, fleet.Leave, why)
		}
	}
	delayMs := min(fault.UnnoticedMs(), fault.LengthMs()) // the router notices at the restart at the latest
	p.after(in, fault, delayMs, func() {
		if delayMs > 0 {
			p.order(fleet.Detect, in.id, why)
		}
		if returns {
			p.deregister(in)
		} else {
			p.remove(in, why)
		}
	})
}
