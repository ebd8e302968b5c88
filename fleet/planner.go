package fleet

import (
	"cmp"
	"fmt"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
)

func init() {
	Register(Builder{
		Name: plannerName, Keys: []string{"planner", "startup_ms"}, New: newPlanner,
		Doc: "NVIDIA Dynamo's Planner, which sizes a pool, or a prefill and a decode pool, within one GPU budget",
	})
}

// dynamoPlanner follows the Planner of NVIDIA Dynamo 1.6.1 (dynamo/planner/core) on Kubernetes. It sizes all pools of the
// service. Each pool makes a wish, and the budget grants what it can.
type dynamoPlanner struct {
	Planner
	budget
	pools    []*plannedPool
	traffic  trafficMeans
	ticks    int
	bound    sizes // under load scaling: the sizes for the last forecast
	proposed cut   // by the last decision
}

// sizes has a number for the only pool, or for the prefill and the decode pool. A wish of 0 is no wish.
type sizes [2]int

// cut is a decision to cancel the starts of some pools, with the fleet for which it was made.
type cut struct{ to, ready, starting sizes }

func newPlanner(s Setup) (Policy, error) {
	if s.All[0].Bucket != s.All[len(s.All)-1].Bucket {
		return nil, policyConflictError(plannerName, "cluster.buckets", "the Planner knows no length buckets")
	}
	p := &dynamoPlanner{Planner: s.Planner, budget: budget{limit: s.Planner.MaxGPUBudget}, traffic: trafficMeans{acceptLength: 1}}
	sla := optional.Or(s.SLA, metrics.SLA{})
	p.TTFTMs = cmp.Or(p.TTFTMs, sla.TTFTMs, new(float64(plannerTTFTMs)))
	p.ITLMs = cmp.Or(p.ITLMs, sla.ITLMs, new(float64(plannerITLMs)))
	var problems setting.Problems
	for i, info := range s.All {
		own := map[Job]*int{Prefill: p.PrefillMinEndpoint, Decode: p.DecodeMinEndpoint}
		p.floors[i] = optional.Or(own[info.Job], p.MinEndpoint)
		p.gpus[i] = info.GPUs
		limits, err := p.thresholds(&info)
		problems.Under("planner", err)
		p.pools = append(p.pools, &plannedPool{settings: &p.Planner, traffic: &p.traffic, floor: p.floors[i], limits: limits})
	}
	problems.Check(p.holds(p.floors), "planner.max_gpu_budget", p.limit,
		fmt.Sprintf("-1 (no limit) or at least %d, the GPUs of the smallest fleet", p.cost(p.floors)))
	return p, problems.Err()
}

// FirstMs implements [Policy].
func (p *dynamoPlanner) FirstMs() float64 { return float64(1000 * p.LoadAdjustmentIntervalSeconds) }

// Tick implements [Policy].
func (p *dynamoPlanner) Tick(s *Snapshot, targets []int) float64 {
	var ready, starting, draining, wishes sizes
	for i, pool := range p.pools {
		pool.observe(&s.Pools[i])
		ready[i] = len(pool.ready)
		starting[i] = pool.Count(Starting)
		draining[i] = pool.Count(Draining)
	}
	p.ticks++
	forecastIsDue := p.forecasts() && p.ticks*p.LoadAdjustmentIntervalSeconds%p.ThroughputAdjustmentIntervalSeconds == 0
	p.traffic.add(&s.Traffic)
	if forecastIsDue {
		wishes = p.sizesForForecast()
	} else if !p.forecasts() {
		p.traffic.endInterval()
	}
	if p.scalesByLoad() {
		if forecastIsDue {
			p.bound = p.fit(ready, wishes.or(ready))
		}
		for i, pool := range p.pools {
			wishes[i] = pool.wishForLoad()
		}
	}
	// While an instance drains, Dynamo's Kubernetes connector reports no starts, and only a forecast can act.
	drains, forecastDecides := draining != sizes{}, forecastIsDue && !p.scalesByLoad()
	switch {
	case drains && !forecastDecides:
		p.proposed = cut{}
	case drains || starting == sizes{}:
		p.proposed = cut{}
		if granted := p.resize(ready, wishes.or(ready)); granted != ready {
			copy(targets, granted[:])
		}
	case forecastDecides || p.scalesByLoad():
		p.cancelStarts(ready, starting, wishes, targets)
	}
	return s.AtMs + p.FirstMs()
}

// resize returns the sizes that the wishes and the budget give a fleet without starts.
func (p *dynamoPlanner) resize(ready, wanted sizes) sizes {
	if lifted := wanted.atLeast(p.bound); lifted != wanted || !p.scalesByLoad() {
		wanted = p.fit(ready, lifted)
	}
	return p.grant(ready, wanted)
}

// cancelStarts makes a cut once two decisions in a row have asked for it (_project_startup_scale_down). No pool
// grows while an instance starts.
func (p *dynamoPlanner) cancelStarts(ready, starting, wishes sizes, targets []int) {
	c := cut{ready: ready, starting: starting}
	for i, wish := range wishes.atLeast(p.bound) {
		c.to[i] = ready[i] + starting[i]
		if wishes[i] > 0 && wish <= ready[i] {
			c.to[i] = wish
		}
	}
	if c == p.proposed && p.holds(c.to) {
		copy(targets, c.to[:])
	}
	p.proposed = c
}

func (a sizes) or(b sizes) sizes      { return sizes{cmp.Or(a[0], b[0]), cmp.Or(a[1], b[1])} }
func (a sizes) atLeast(b sizes) sizes { return sizes{max(a[0], b[0]), max(a[1], b[1])} }
