package fitting

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// numAdaptersOf returns trace.adapters for a load. Unless the user has set it, a replay that sent everything to one
// model used no LoRA adapter, or the one that this model is.
func numAdaptersOf(plan *run.Plan, load *measurement.Load) *int {
	if plan.NumAdapters != nil || load.Replay == nil || load.Replay.Models != nil {
		return plan.NumAdapters
	}

	for _, target := range load.Replay.Targets {
		if slices.Contains(plan.ListedAdapters, target.Model) {
			return new(1)
		}
	}
	return new(0)
}

// assumedAdapterFindings says how many LoRA adapters a load is taken to have used, if nothing states that.
func assumedAdapterFindings(plan *run.Plan, load *measurement.Load) (findings metrics.Findings) {
	if plan.Pools[0].Engine.MaxLoRAs == 0 || numAdaptersOf(plan, load) != nil || len(load.Parts) == 0 {
		return nil
	}

	assignment, err := plan.AdaptersOf(load.Parts[0].Trace) // the simulation reports an error
	if err == nil && assignment.IsDrawn {
		findings.Add("trace_reading", "%s names no LoRA adapter, so its requests are assumed to have used %s: %s.",
			load.Name, human.Plural(len(assignment.Names), "adapter"),
			advice.On("trace.adapters", "set trace.adapters to their number, or to 0 for the base model"))
	}
	return findings
}
