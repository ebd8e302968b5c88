package run

import (
	"github.com/reprise-sim/reprise/internal/monitoring/kube"
	"github.com/reprise-sim/reprise/internal/run/output"
)

// watchTriggers passes the decisions of each policy hpa to triggers.csv, and to the watch on its safeguards.
func (f *fleetRun) watchTriggers(files *output.Files) {
	for _, scaler := range f.scalers {
		monitor := kube.MonitorOf(scaler.Policy)
		if monitor == nil {
			continue
		}

		watch := &kube.SafeguardWatch{Safeguards: f.plan.Pools[scaler.Pools[0]].Safeguards}
		f.safeguardWatches = append(f.safeguardWatches, watch)

		write := files.TriggerLog(scaler.Pools[0])
		monitor.OnDecision = func(decision *kube.Decision) error {
			watch.Observe(decision)
			if write == nil {
				return nil
			}
			return write(decision)
		}
	}
}
