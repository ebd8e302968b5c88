package fleet

import "slices"

// margin learns the highest load at which a pool meets its target, for the policies queue and slo. The load is the
// demand ÷ the ready instances, so at load 1 every instance runs full batches all the time.
//
// A long queue or a high latency shows that capacity is missing, but not how much, and it stays high while new
// instances start and a backlog drains. Scaling by such a signal would overshoot. So the signal only moves a limit on
// the load, and the size is the demand ÷ that limit (docs/design/scaling.md, section 2).
type margin struct {
	// limit is the load that the pool is sized for. It falls at once after a missed target, and rises slowly.
	limit float64
	// safe is the latest estimate of the load at which the target would just be met. The limit moves towards it, and
	// the pool never shrinks so far that its load would exceed it.
	safe float64
	// ceiling is an upper bound on the limit that remembers missed targets. Without it, the limit would rise again and
	// again to a load that has already failed.
	ceiling float64

	behind  []int32 // ids of the instances that work off a backlog
	sinceMs float64 // when the last backlog ended; queues and latencies from before then are ignored
	learnMs float64 // when learn was last called
}

const (
	// The limit starts at highestLoad, and the safe load stays between lowestLoad and highestLoad.
	highestLoad = 0.85
	lowestLoad  = 0.02
	// catchUpLoad is the highest limit during a backlog, which leaves an instance 30 % of its time to catch up. The
	// safe load is also at least this share of the observed load, so that one miss cannot lower the limit too far.
	catchUpLoad = 0.7
	// riseMs is the time constant with which the limit rises while the target is met.
	riseMs = 300_000
	// A miss lowers the ceiling to belowMiss times the load that missed, or to the safe load if that is higher. The
	// ceiling rises again with the time constant forgetMs.
	belowMiss, forgetMs = 0.9, 7_200_000
)

func newMargin() margin { return margin{limit: highestLoad, safe: highestLoad, ceiling: highestLoad} }

// load returns demand ÷ ready instances.
func (p *Pool) load() float64 { return p.Demand / float64(max(p.Count(Ready), 1)) }

// loadFor returns the load at which waits are factor times those at the given load. As in a queue with
// one server, waits are taken to grow with load ÷ (1 − load).
func loadFor(load, factor float64) float64 {
	load = min(load, 0.95) // the formula has a pole at load 1
	if !(factor < 1e9) {   // there were no waits to speak of, so any load will do
		return 1
	}
	odds := float64(factor * load / (1 - load))
	return odds / (1 + odds)
}

// watch follows the pool's backlog, and reports whether the window counts as evidence: whether its queues and latencies
// tell of the present load, and not of an earlier overload.
func (m *margin) watch(s *Snapshot) bool {
	p := &s.Pools[0]
	wasBehind := len(m.behind) > 0
	// Long queues are a backlog if the pool is overloaded, or if the other pool of a P/D pair causes them.
	heldUpByOtherPool := func(in Instance) bool { return p.blocked(&in) && lags(s, &in) }
	if p.load() > 1 || slices.ContainsFunc(p.Instances, heldUpByOtherPool) {
		m.markBehind(s)
	}
	// Forget the instances that are gone or have caught up.
	m.behind = slices.DeleteFunc(m.behind, func(id int32) bool {
		i, found := slices.BinarySearchFunc(p.Instances, id, func(in Instance, id int32) int { return int(in.ID - id) })
		return !found || !lags(s, &p.Instances[i])
	})
	if len(m.behind) > 0 {
		m.limit = min(m.limit, catchUpLoad)
	}
	if wasBehind || len(m.behind) > 0 || p.Count(Ready) == 0 {
		m.sinceMs = s.AtMs
	}
	return m.sinceMs < s.AtMs
}

// markBehind records that every instance with a long queue has a backlog to work off.
func (m *margin) markBehind(s *Snapshot) {
	m.behind = m.behind[:0]
	for _, in := range s.Pools[0].Instances {
		if lags(s, &in) {
			m.behind = append(m.behind, in.ID)
		}
	}
}

// lags reports whether a ready instance has a long queue: over two requests, and over one second of its arrivals.
func lags(s *Snapshot, in *Instance) bool {
	p := &s.Pools[0]
	n := float64(len(p.Instances))
	waiting := float64(in.backlog()) + float64(p.Queued)/n // with its share of the router's queue
	arrivalsPerS := 1000 * float64(s.Traffic.Offered) / s.WindowMs / n
	return in.State == Ready && waiting > max(2, arrivalsPerS)
}

// learn updates the three loads from one observation: the pool ran at the given load and met or missed its target, and
// the caller estimates that the target would just be met at the load safe. A miss lowers the limit at once. Otherwise
// the limit rises slowly towards the safe load, but not above the ceiling.
func (m *margin) learn(s *Snapshot, load, safe float64, missed bool) {
	m.safe = min(max(safe, float64(catchUpLoad*min(load, 1)), lowestLoad), highestLoad)
	m.ceiling = min(m.ceiling*(1+(s.AtMs-m.learnMs)/forgetMs), highestLoad) // old misses are slowly forgotten
	if missed {
		m.ceiling = min(m.ceiling, max(belowMiss*load, m.safe))
		m.limit = min(m.limit, m.safe, m.ceiling)
		m.markBehind(s)
	} else if goal := min(m.safe, m.ceiling); goal > m.limit {
		m.limit += float64((goal - m.limit) * min((s.AtMs-max(m.learnMs, m.sinceMs))/riseMs, 1))
	}
	m.learnMs = s.AtMs
}

// size returns the instances that the demand needs at the limit. The latest safe load may be below the limit, and then
// the pool keeps as many of its present instances (have) as that lower load needs, but does not grow for it.
func (m *margin) size(s *Setup, p *Pool, have int) int {
	return max(s.sized(p.Demand/m.limit, have), min(instances(p.Demand/m.safe), have))
}
