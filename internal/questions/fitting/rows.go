package fitting

import (
	"context"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/trace"
)

// Rows simulates the calls of a measurement. One instance has no routing decision, so a load without prompts runs on
// it even if the router of its fleet reads them.
func Rows(ctx context.Context, plan run.Plan, t trace.Trace, row func(*metrics.Row)) error {
	plan.Pools = slices.Clone(plan.Pools)
	for i := range plan.Pools {
		p := &plan.Pools[i]
		isAlone := p.Instances == 1 && p.Scaling.Policy == fleet.None
		if isAlone && run.LengthsOnly(t) && p.Router.Without(routing.Content) != nil {
			p.Router = routing.Defaults()
		}
	}
	_, err := run.Rows(ctx, &plan, t, run.Options{Row: row, Workers: 1})
	return err
}
