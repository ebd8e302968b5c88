package run

import (
	"context"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

// measureAlone runs the tasks one at a time, if their slowdown has a bound. The fleet is the one that the
// run starts with, and neither scales nor fails.
func (s *Simulation) measureAlone(ctx context.Context) error {
	if s.plan.SLA == nil || s.plan.SLA.Slowdown == nil {
		return nil
	}

	p := *s.plan
	options := Options{Workers: 1, PolicyLog: s.options.PolicyLog}
	p.Arrival, options.aloneOption = workload.Alone(p.Arrival, s.unloadedMakespans)
	p.Assumed = nil // its calls have been drawn, with the pauses of this run
	p.SLA = nil
	p.Window = metrics.Window{}
	p.Faults = nil
	p.Limits = workload.Limits{}
	if s.driver.Independent() { // then the limit admits the same calls
		p.Limits.Requests = s.plan.Limits.Requests
	}

	// Without scaling, a pool that starts empty would never serve, so each gets at least one configured instance.
	p.Pools = slices.Clone(p.Pools)
	for i := range p.Pools {
		p.Pools[i].Scaling.Policy = fleet.None
		p.Pools[i].Instances = max(p.Pools[i].Instances, p.Pools[i].replicasPerInstance, 1)
	}

	if _, err := Rows(ctx, &p, s.trace, options); err != nil {
		return usererr.New("sla.slowdown needs a run of each task alone, which failed: %w", err)
	}
	return nil
}
