package config

import (
	"strings"

	"github.com/reprise-sim/reprise/metrics"
)

// refusals says why the user's own servers would not start, for reasons that no key holds. A container
// counts only while the run's instances need all the GPUs of its command.
func (s serverKeySync) refusals(pools []*pool) (found metrics.Findings) {
	if s.fleet == nil || len(s.fleet.Pools) != len(pools) {
		return nil
	}
	for i, own := range s.fleet.Pools {
		command := own.Command()
		reasons := []string{command.Refusal()}
		size := int(pools[i].deployment().GPUs())
		sameSize := size == command.GPUs() || size*command.Ranks() == command.GPUs() // independent ranks are instances
		if s.deployment != nil && sameSize {
			reasons = append(reasons, s.deployment.Sites[i].Refusal())
		}
		for _, reason := range reasons {
			if reason != "" {
				found.Add("would_not_start", "Your %s would not start: %s.", strings.TrimSpace(own.Role+" server"), reason)
			}
		}
	}
	return found
}
