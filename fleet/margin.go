package fleet

import "slices"

// margin learns the load, demand ÷ ready instances, up to which a pool meets its target. A queue or a
// latency tells that capacity is missing but not how much, and goes on telling so while instances
// start and a backlog drains. So such signals only move this limit, and the demand gives the size
// (docs/design/scaling.md).
type margin struct {
	limit float64 // the pool is sized for this load
	safe  float64 // the load that the latest evidence allows; the pool does not shrink beyond it
	// ceiling keeps the limit below the loads that missed the target, or the pool would try them again and again.
	ceiling float64

	behind  []int32 // ids of the instances that work off a backlog
	sinceMs float64 // when the last backlog ended; earlier signals are no evidence
	learnMs float64 // when the latest evidence came
}

const (
	// The limit starts at highestLoad, and the safe load stays between these two.
	highestLoad = 0.85
	lowestLoad  = 0.02
	// catchUpLoad leaves an instance 30 % of its time for a backlog. It also bounds a step of the limit.
	catchUpLoad = 0.7
	// riseMs is the time constant in which the limit follows good evidence.
	riseMs = 300_000
	// The ceiling is this share of a load that missed, and rises with this time constant.
	belowMiss, forgetMs = 0.9, 7_200_000
)

func newMargin() margin { return margin{limit: highestLoad, safe: highestLoad, ceiling: highestLoad} }

// load returns demand ÷ ready instances.
func (p *Pool) load() float64 { return p.Demand / float64(max(p.Count(Ready), 1)) }

// loadFor returns the load at which waits are factor times those at the given load. As in a queue with
// one server, waits are taken to grow with load ÷ (1 − load).
func loadFor(load, factor float64) float64 {
	load = min(load, 0.95)
	if !(factor < 1e9) {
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

// markBehind takes every long queue for a backlog.
func (m *margin) markBehind(s *Snapshot) {
	m.behind = m.behind[:0]
	for _, in := range s.Pools[0].Instances {
		if lags(s, &in) {
			m.behind = append(m.behind, in.ID)
		}
	}
}

// lags reports whether more requests wait for a ready instance than two, and than arrive there in a second.
func lags(s *Snapshot, in *Instance) bool {
	p := &s.Pools[0]
	n := float64(len(p.Instances))
	waiting := float64(in.backlog()) + float64(p.Queued)/n // with its share of the router's queue
	arrivalsPerS := 1000 * float64(s.Traffic.Offered) / s.WindowMs / n
	return in.State == Ready && waiting > max(2, arrivalsPerS)
}

// learn takes in evidence: at the given load the target was met or missed, and it would just be met at
// the load safe. A miss lowers the limit at once, whereas it rises slowly.
func (m *margin) learn(s *Snapshot, load, safe float64, missed bool) {
	m.safe = min(max(safe, float64(catchUpLoad*min(load, 1)), lowestLoad), highestLoad)
	m.ceiling = min(m.ceiling*(1+(s.AtMs-m.learnMs)/forgetMs), highestLoad)
	if missed {
		m.ceiling = min(m.ceiling, max(belowMiss*load, m.safe))
		m.limit = min(m.limit, m.safe, m.ceiling)
		m.markBehind(s)
	} else if goal := min(m.safe, m.ceiling); goal > m.limit {
		m.limit += float64((goal - m.limit) * min((s.AtMs-max(m.learnMs, m.sinceMs))/riseMs, 1))
	}
	m.learnMs = s.AtMs
}

// size returns the instances that the demand needs at the limit. It keeps more of those that the pool has if the load
// would otherwise exceed the safe one.
func (m *margin) size(s *Setup, p *Pool, have int) int {
	return max(s.sized(p.Demand/m.limit, have), min(instances(p.Demand/m.safe), have))
}
