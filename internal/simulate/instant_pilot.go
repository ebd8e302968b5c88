package simulate

import (
	"context"
	"slices"

	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
)

// instantPilotMs is how long a pool with instant starts gets to find its size. A longer pilot would let it foresee more of
// the traffic's rises.
const instantPilotMs = 120_000

// sizeByInstantStarts raises each pool that needs this pilot to the largest size that it reaches in the opening of
// the traffic, if its instances start at once. The real pool was running before that traffic began. A simulated one that
// grew from its minimum would miss the SLO only because of its first minutes. A batch job has no earlier traffic, so its
// pools keep their sizes.
func (p *Plan) sizeByInstantStarts(ctx context.Context, t trace.Trace, o Options) error {
	instant := new(*p)
	instant.Pools = slices.Clone(p.Pools)
	instant.Faults = nil
	instant.SLA = withoutTaskBounds(p.SLA)
	for i := range instant.Pools {
		if pool := &instant.Pools[i]; pool.NeedsInstantPilot {
			pool.Scaling.StartupMs = 0
		}
	}

	pilot, err := NewContext(ctx, instant, t, pilotOptions(o))
	if err != nil {
		return err
	}
	if pilot.startsAllTasksAtOnce() {
		return pilot.close()
	}

	loop := pilot.newLoop()
	loop.CapMs = min(loop.CapMs, p.instantPilotEndMs()+1) // the decision at the end still counts
	pilot.playOpening(ctx, loop)

	for _, scaler := range pilot.fleet.scalers {
		for i, size := range pilot.fleet.largestSizes(scaler) {
			poolIndex := scaler.Pools[i]
			if pool := &p.Pools[poolIndex]; pool.NeedsInstantPilot {
				pool.startWithAtLeast(pilot.plan.Pools[poolIndex].configuredInstances(size))
			}
		}
	}
	return pilot.close()
}

func (s *Simulation) startsAllTasksAtOnce() bool {
	report := s.work.Timed.Report()
	return work.IsOpenLoop(s.work.Arrival) && report.Tasks > 1 && report.FirstMs == report.LastMs
}

// instantPilotEndMs extends [instantPilotMs] to a Planner's first forecast, before which it does not know its size.
func (p *Plan) instantPilotEndMs() float64 {
	endMs := float64(instantPilotMs)
	for i := range p.Pools {
		if scaling := &p.Pools[i].Scaling; scaling.Policy == plannerPolicy {
			endMs = max(endMs, scaling.Planner.FirstForecastMs())
		}
	}
	return endMs
}

func (p *Pool) startWithAtLeast(instances int) {
	p.NumAddedByPilot = max(0, instances-p.Instances)
	p.Instances += p.NumAddedByPilot
	p.HasAssumedSize = p.NumAddedByPilot > 0 || !p.HasStatedSize
}

// largestSizes returns the sizes of a scaler's pools when they had the most GPUs so far. The pools of a Planner share a
// budget, which their separate peaks could exceed.
func (f *fleetRun) largestSizes(scaler cluster.Scaler) (largest []int) {
	maxGPUs := -1
	for _, changedPool := range scaler.Pools {
		for _, change := range f.bill.Sizes(changedPool) {
			var sizes []int
			gpus := 0
			for _, pool := range scaler.Pools {
				size := f.bill.Sizes(pool).At(change.TimeMs)
				sizes = append(sizes, size.Ready+size.Starting)
				gpus += (size.Ready + size.Starting) * f.pools[pool].GPUs
			}

			if gpus > maxGPUs {
				largest, maxGPUs = sizes, gpus
			}
		}
	}
	return largest
}
