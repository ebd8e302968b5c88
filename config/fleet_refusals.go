package config

import (
	"strings"

	"github.com/reprise-sim/reprise/metrics"
)

// fleetRefusals says why the user's own servers would not start, for reasons that no key holds. A container
// counts only while the run's instances need all the GPUs of its command.
func (c *Config) fleetRefusals(pools []*pool) (found metrics.Findings) {
	if c.fleet == nil || len(c.fleet.Pools) != len(pools) {
		return nil
	}
	for i, own := range c.fleet.Pools {
		command := own.Command()
		reasons := []string{command.Refusal()}
		size := int(pools[i].deployment().GPUs())
		sameSize := size == command.GPUs() || size*command.Ranks() == command.GPUs() // independent ranks are instances
		if c.deployment != nil && sameSize {
			reasons = append(reasons, c.deployment.Sites[i].Refusal())
		}
		for _, reason := range reasons {
			if reason != "" {
				found.Add("would_not_start", "Your %s would not start: %s.", strings.TrimSpace(own.Role+" server"), reason)
			}
		}
	}
	return found
}
