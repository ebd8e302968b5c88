package simulate

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// hitRateProbe is a policy that keeps the hit rate of its last tick.
type hitRateProbe struct {
	reportingPolicy
	hitRate float64
}

func (p *hitRateProbe) Tick(s *fleet.Snapshot, _ []int) float64 {
	p.hitRate = s.Traffic.Mean(fleet.HitRate)
	return fleet.Never
}

func TestThePlannerSeesOnlyTheHitsThatTheKVRouterCounts(t *testing.T) {
	for _, c := range []struct {
		policy, router string
		credit, want   float64
	}{
		{policy: plannerPolicy, router: "kv_router", credit: 1, want: 0.75},
		{policy: plannerPolicy, router: "kv_router", credit: 0, want: 0},
		{policy: plannerPolicy, router: "round_robin", credit: 1, want: 0},
		{policy: plannerPolicy, router: "cache_aware", credit: 1, want: 0},
		{policy: "slo", router: "round_robin", credit: 1, want: 0.75},
	} {
		pool := Pool{Instances: 1, Scaling: fleet.Scaling{Policy: c.policy}}
		pool.Router.Mode = c.router
		pool.Router.OverlapScoreCredit = c.credit
		plan := &Plan{Pools: []Pool{pool}, Buckets: []routing.Bucket{{}}}

		probe := new(hitRateProbe)
		f, err := newFleet(plan, func(string, fleet.Setup) (fleet.Policy, error) { return probe, nil })
		expect.NoError(t, err)

		traffic := fleet.Traffic{Completed: []fleet.Completion{{InputTokens: 400, CachedTokens: 300}}}
		f.scalers[0].Policy.Tick(&fleet.Snapshot{Traffic: traffic}, []int{1})
		expect.Equal(t, c, probe.hitRate, c.want)
	}
}
