package fleet

import "math"

// trackerKeys are the settings of all policies that track a target.
func trackerKeys(own ...string) []string {
	return append(own, "min", "max", "interval_ms", "startup_ms", "cooldown_ms", "hysteresis")
}

// tracker is the part that the policies utilization, queue and slo share. Each has a rule that gives a size, and the
// tracker decides when to apply that size. The tracker scales up at once, counting instances that are still starting.
// It scales down after the pool has been too large for the whole cooldown, to the largest size wanted in that time.
type tracker struct {
	Setup
	// rule returns the size that the pool should have. have includes starting instances.
	rule func(s *Snapshot, have int) int

	neededMs float64 // the start of the cooldown: when the pool last changed, or was last not too large
	peak     int     // largest size wanted since neededMs
}

// FirstMs implements [Policy].
func (t *tracker) FirstMs() float64 { return t.IntervalMs }

// Tick implements [Policy].
func (t *tracker) Tick(s *Snapshot, targets []int) float64 {
	most := t.Most(t.Pool.Initial)
	have := min(targets[0], most)
	t.peak = max(t.peak, t.Min, min(t.wanted(s, have), most))
	targets[0] = have
	if t.peak >= have || s.AtMs-t.neededMs >= t.CooldownMs { // the pool is not too large, or the cooldown is over
		targets[0] = t.peak
		t.neededMs = s.AtMs
		t.peak = 0
	}
	return s.AtMs + t.IntervalMs
}

// wanted returns the desired size before the cooldown applies. Whatever the rule says, a pool does not shrink while no
// instance is ready, and keeps one while it has work.
func (t *tracker) wanted(s *Snapshot, have int) int {
	p := &s.Pools[0]
	n := t.rule(s, have)
	if p.Count(Ready) == 0 {
		n = max(n, have)
	}
	if l := p.Load(); s.Traffic.Offered+l.Waiting+l.Running > 0 {
		return max(n, 1)
	}
	if n == 1 && p.Count(Starting) == 0 { // an idle pool may empty, although old arrivals still leave a little demand
		return 0
	}
	return n
}

// sized rounds a need up to whole instances. If the need exceeds the present size (have) by no more than the share
// Hysteresis, the size stays.
func (s *Setup) sized(need float64, have int) int {
	if n := instances(need); n <= have || need > float64(have)*(1+s.Hysteresis) {
		return n
	}
	return have
}

// instances rounds a need up to whole instances, and ignores an excess that is only a floating-point error.
func instances(need float64) int {
	const rounding = 1e-9 // 3 × (7 ÷ 3) must not ask for 8
	return int(math.Ceil(min(need, MaxTarget) - rounding))
}
