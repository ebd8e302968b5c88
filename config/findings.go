package config

import "github.com/reprise-sim/reprise/metrics"

// findings returns what can be said of the resolved configuration from the keys that the user set.
func (c *Config) findings() (found metrics.Findings) {
	pools := c.pools()
	for _, p := range pools {
		found.Join(c.derivations[p.engineKey()].notes.Findings...)
		if b := p.deployment().Memory; c.earlier.keepsDerived(c.reading) && b != nil && b.Blocks != p.Engine.NumGPUBlocks {
			found.Add("kept_blocks", "The run keeps the %d KV blocks of an older run.json, although %d fit with the changed settings: start from your configuration, or set engine.num_gpu_blocks=%[2]d.",
				p.Engine.NumGPUBlocks, b.Blocks)
		}
	}
	if c.program != nil && len(c.policies().programUses()) == 0 {
		unused := metrics.NoEffect(policyFlag, "the run gives the program none of its roles")
		unused.Setting = policyFlag
		found.Join(unused)
	}
	found.Join(c.servers().findings(pools)...)
	found.Join(c.ofFlags...)
	found.Join(c.trafficFindings()...)
	found.Join(c.withoutEffect(pools)...)
	return found
}
