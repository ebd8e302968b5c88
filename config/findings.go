package config

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/metrics"
)

// findings returns what can be said of the resolved configuration from the keys that the user set.
func (c *Config) findings() (found metrics.Findings) {
	pools := c.pools()
	for _, p := range pools {
		found.Join(c.derivations[p.engineKey()].notes.Findings...)
		if b := p.deployment().Memory; c.earlier.keepsDerived(c.keyTracker) && b != nil && b.Blocks != p.Engine.NumGPUBlocks {
			found.Add("kept_blocks", "The run keeps the %d KV blocks of an older run.json, although %d fit with the changed settings: start from your configuration, or set engine.num_gpu_blocks=%[2]d.",
				p.Engine.NumGPUBlocks, b.Blocks)
		}
	}
	if c.program != nil && len(c.policies().programUses()) == 0 {
		unused := metrics.NoEffect(policyFlag, "the run uses the program neither for routing nor for scaling")
		unused.Setting = policyFlag
		found.Join(unused)
	}
	found.Join(c.servers().findings(pools)...)
	if r := c.described.report; r != nil && !c.wrote(tunable.Blocks) {
		found.Join(r.cacheDoubts...)
	}
	found.Join(c.namedFindings(pools)...)
	found.Join(keptPrice(c)...)
	found.Join(c.ofFlags...)
	found.Join(c.trafficFindings()...)
	found.Join(c.withoutEffect(pools)...)
	return found
}

// keptPrice warns if an argument has replaced the GPU of a file, but not the price that the file gives for it.
func keptPrice(c *Config) (found metrics.Findings) {
	price := c.Cluster.USDPerGPUHour
	if c.pricedGPU == "" || price == nil || slices.Contains(c.keyTracker.Overrides(), tunable.Price) {
		return nil
	}
	was, errWas := c.loader.GPU(c.pricedGPU)
	now, errNow := c.loader.GPU(c.Latency.GPU)
	if errWas == nil && errNow == nil && was.Name != now.Name {
		found.Add("kept_price", "The cost on %s uses the price of %s, $%g an hour, which your configuration or earlier run gives: %s.", now.Name, was.Name, *price, advice.On("cluster.usd_per_gpu_hour", "add --price"))
	}
	return found
}

// The advice in the notes on a deployment.
var (
	checkOrDescribe  = advice.On("latency.gpu", "check the GPU, --tp and the number formats, or give --server-command")
	checkLayout      = advice.On("latency.gpu", "check the GPU, --tp and the number formats")
	describeScaling  = advice.On("cluster.scaling", "describe it with cluster.scaling")
	followAutoscaler = advice.On("cluster.num_instances", "without --instances and cluster.scaling it follows the autoscaler")
	countTimeouts    = advice.On("sla.ttft_ms", "To count slower requests as missed, put it into --slo, as e2e or, for a wait between bytes, as ttft")
	describePicker   = advice.On("cluster.router.mode", "set them under cluster.router, or name the nearest --router")
	nameVersion      = advice.On("engine.rules", "for an older one, set engine.rules")
	giveOptions      = advice.On("", "Give yours with --set")
	nameRouter       = advice.On("cluster.router.mode", "name yours with --router, or for recommend in a configuration file")
)
