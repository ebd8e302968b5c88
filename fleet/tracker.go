package fleet

import "math"

// trackerKeys are the settings of all policies that track a target.
func trackerKeys(own ...string) []string {
	return append(own, "min", "max", "interval_ms", "startup_ms", "cooldown_ms", "hysteresis")
}

// tracker scales one pool so that a signal stays at its target, by the rule of
// Kubernetes' Horizontal Pod Autoscaler:
//
//	wanted = ceil(ready instances × pressure),  pressure = signal ÷ target
//
// It scales up at once, counting instances that are still starting. It scales down after the pool
// has been too large for the whole cooldown, to the largest size wanted in that time.
type tracker struct {
	Setup
	pressure func(*Traffic, *Pool) float64
	// stepwise shrinks by one instance at a time, for signals such as queues and latencies
	// that do not tell how much capacity is spare.
	stepwise bool

	neededMs float64 // when the pool last changed or was not too large
	peak     int     // largest size wanted since neededMs
}

// FirstMs implements [Policy].
func (t *tracker) FirstMs() float64 { return t.IntervalMs }

// Tick implements [Policy].
func (t *tracker) Tick(s *Snapshot, targets []int) float64 {
	most := t.Most(t.Pool.Initial)
	have := min(targets[0], most)
	t.peak = max(t.peak, t.Min, min(t.wanted(&s.Traffic, &s.Pools[0], have), most))
	targets[0] = have
	if t.peak >= have || s.AtMs-t.neededMs >= t.CooldownMs {
		targets[0], t.neededMs, t.peak = t.peak, s.AtMs, 0
	}
	return s.AtMs + t.IntervalMs
}

// wanted returns the desired size before the cooldown applies. have includes starting instances.
func (t *tracker) wanted(traffic *Traffic, p *Pool, have int) int {
	least := 0
	if l := p.Load(); traffic.Offered+l.Waiting+l.Running > 0 {
		least = 1
	}
	ready := p.Count(Ready)
	if ready == 0 {
		return max(have, least)
	}
	const rounding = 1e-9 // 3 × (7 ÷ 3) must not ask for 8
	pressure := t.pressure(traffic, p)
	n := int(math.Ceil(min(float64(float64(ready)*pressure), MaxTarget) - rounding))
	switch {
	case pressure > 1+t.Hysteresis:
		return max(n, have)
	case pressure >= 1-t.Hysteresis:
		return have
	case t.stepwise:
		n = max(n, have-1)
	}
	return max(n, least)
}
