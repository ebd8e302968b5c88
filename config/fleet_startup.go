package config

import (
	"strings"

	"github.com/reprise-sim/reprise/metrics"
)

// startupFindings says why the user's own servers would not start, for reasons that no key expresses. A container's
// problems are reported only if the run's instances use as many GPUs as the container's command.
func (s serverKeySync) startupFindings(pools []*pool) (findings metrics.Findings) {
	if s.fleet == nil || len(s.fleet.Pools) != len(pools) {
		return nil
	}

	for i, serverPool := range s.fleet.Pools {
		command := serverPool.Command()
		reasons := []string{command.Refusal()}
		if pools[i].Engine.Speculative != nil && pools[i].Engine.Backend == command.Engine() {
			reasons = append(reasons, command.DraftRefusal(pools[i].deployment().Checkpoint()))
		}
		instanceGPUs := int(pools[i].deployment().GPUs())

		// Independent data-parallel ranks count as instances, so one command may start several.
		sameSize := instanceGPUs == command.GPUs() || instanceGPUs*command.Ranks() == command.GPUs()
		if s.deployment != nil && sameSize {
			reasons = append(reasons, s.deployment.Sites[i].Refusal())
		}

		for _, reason := range reasons {
			if reason != "" {
				findings.Add("would_not_start", "Your %s would not start: %s.",
					strings.TrimSpace(serverPool.Role+" server"), reason)
			}
		}
	}
	return findings
}
