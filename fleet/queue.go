package fleet

func init() {
	Register(Builder{
		Name: "queue",
		Doc:  "keep the waiting requests per instance below a target",
		Keys: trackerKeys("waiting_per_instance"),
		New: func(s Setup) (Policy, error) {
			q := &queue{Setup: s, margin: newMargin()}
			return &tracker{Setup: s, rule: q.wanted}, nil
		},
	})
}

// queue grows a pool while its queue is above the target, and shrinks it while it is below.
type queue struct {
	Setup
	margin
	// These are sums over the ticks since the margin last learned, which it does from their means.
	ticks, pressures, loads float64
}

// queueSamples is the number of ticks whose queue lengths are averaged for one update of the margin.
const queueSamples = 6

// wanted is the policy's rule. The pressure is the mean queue of a ready instance ÷ the target queue, so above 1 the
// target is missed. The mean pressure moves the load limit of the [margin], which turns the demand into a size. The
// pool normally grows only while its present queue is above the target (docs/design/scaling.md, section 3).
func (q *queue) wanted(s *Snapshot, have int) int {
	p := &s.Pools[0]
	pressure := float64(p.backlog()) / float64(max(p.Count(Ready), 1)) / q.WaitingPerInstance
	if q.watch(s) { // no earlier backlog distorts the queue
		q.ticks++
		q.pressures += pressure
		q.loads += p.load()
	} else {
		q.dropEvidence()
	}
	if q.ticks == queueSamples {
		mean, load := q.pressures/q.ticks, q.loads/q.ticks
		q.learn(s, load, loadFor(load, 1/mean), mean > 1+q.Hysteresis) // waits may grow by the factor 1 ÷ mean
		q.dropEvidence()
	}
	n := q.size(&q.Setup, p, have)
	// An engine that reserves decode blocks before the prefill, as SGLang does, queues requests in the decode pool even
	// if the prefill pool is the bottleneck. An overloaded prefill pool must therefore grow without a queue.
	overloadedPrefill := p.Job == Prefill && p.load() > 1 && p.Load().Busy >= saturated
	if pressure > 1+q.Hysteresis || overloadedPrefill {
		return n
	}
	return min(n, have)
}

func (q *queue) dropEvidence() {
	q.ticks = 0
	q.pressures = 0
	q.loads = 0
}
