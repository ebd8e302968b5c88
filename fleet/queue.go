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
	// Sums over the ticks since the latest evidence.
	ticks, pressures, loads float64
}

// queueSamples is the number of queue lengths whose mean is evidence.
const queueSamples = 6

// wanted is the policy's rule. The pressure is the queue of a ready instance ÷ its target. Its mean moves the load
// limit of the [margin], which turns the demand into a size (docs/design/scaling.md, section 3).
func (q *queue) wanted(s *Snapshot, have int) int {
	p := &s.Pools[0]
	pressure := float64(p.backlog()) / float64(max(p.Count(Ready), 1)) / q.WaitingPerInstance
	if q.watch(s) {
		q.ticks++
		q.pressures += pressure
		q.loads += p.load()
	} else {
		q.dropEvidence()
	}
	if q.ticks == queueSamples {
		mean, load := q.pressures/q.ticks, q.loads/q.ticks
		q.learn(s, load, loadFor(load, 1/mean), mean > 1+q.Hysteresis)
		q.dropEvidence()
	}
	n := q.size(&q.Setup, p, have)
	// Where decode blocks are reserved first, the queue of an overloaded prefill pool forms in the decode pool.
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
