package config

import (
	"os"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/example"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/workload"
)

// ForSizing returns the configuration that reprise fleet runs, or says why the fleet cannot be sized. It is c itself,
// or a copy without a deployment's Planner, if that Planner sizes two pools.
func (c *Config) ForSizing() (*Config, error) {
	if c.hasDeployedPlanner() && c.plansTwoPools() {
		c = new(keys.Copy(*c))
		c.unresolve()
		c.dropPlanner("it cannot size one pool while the other is fixed")
		if err := c.resolveAndReport(); err != nil {
			return nil, err
		}
	}

	if err := c.checkSizing(); err != nil {
		return nil, c.locateErrors(err)
	}
	return c, nil
}

// plansTwoPools reports whether one Planner sizes a prefill and a decode pool.
func (c *Config) plansTwoPools() bool {
	first := c.pools()[0]
	return first.usesPlanner() && first.role != metrics.Aggregated
}

func (c *Config) checkSizing() error {
	var p setting.Problems
	const useRecommend = "Remove it and name a trace with its times, or find that fleet with reprise recommend."
	if c.SLA == nil {
		needs := usererr.Needs("sizing a fleet", "an SLO").Remedy(example.AddSLO)
		p.Add(setting.Invalid("sla", "missing", needs))
	}
	if n := c.Arrival.Users; n != nil {
		conflict := usererr.Conflict(usererr.This, "reprise fleet").
			Because("a constant number of users needs the same fleet at all times").
			Remedy(useRecommend)
		p.Add(setting.Invalid("arrival.users", *n, conflict))
		return p.Err()
	}

	if c.plansTwoPools() {
		conflict := usererr.New("%s is planner, but the Planner cannot size one pool while the other is fixed",
			usererr.This).
			Remedy("Choose another policy, or compare the Planner with fixed fleets in reprise sweep.")
		p.Add(setting.Invalid(c.pools()[0].keyOf(scalingPolicyKey), "planner", conflict))
	}
	if c.Trace.isAssumed() {
		conflict := usererr.Conflict(usererr.This, "reprise fleet").
			Because("assumed traffic needs the same fleet at all times").
			Remedy(useRecommend)
		p.Add(setting.Invalid("trace.input", "set", conflict))
	}
	if c.Arrival.Mode == workload.ModeConcurrency {
		conflict := usererr.Conflict("a closed loop", "reprise fleet").
			Because("its arrivals in a window depend on the fleet").
			Remedy("Remove %s to use the trace's times, or size the fleet with reprise recommend.",
				usererr.Key("arrival.concurrency"))
		p.Add(setting.Invalid("arrival.mode", c.Arrival.Mode, conflict))
	}

	for _, path := range c.Trace.Path {
		info, err := os.Stat(path)
		if path == "-" || (err == nil && info.Mode()&os.ModeNamedPipe != 0) {
			isPipe := usererr.New("the trace %q is a pipe, but each size of the fleet reads the trace again", path).
				Remedy("Save it to a file, and name that.")
			p.Add(setting.Invalid("trace.path", path, isPipe))
		}
	}
	return p.Err()
}

// CheckPoolSize rejects a size of one pool that makes the fleet too large for the simulator's memory.
func (c *Config) CheckPoolSize(poolIndex, instances int) error {
	pools := c.pools()
	p := pools[poolIndex]
	p.numInstances, p.Cluster.Scaling.Policy = instances, fleet.None
	if ranks, _ := sumOverInstances(pools, (*pool).ranksPerInstance); ranks > cluster.MaxRanks {
		return usererr.Invalid("--instances", instances,
			cluster.FewerRanks(p.keyOf("engine.dp_size"), p.ranksPerInstance(), ranks))
	}
	return nil
}

// HasDefaultSize reports whether the fleet is one instance only because nothing states its size.
func (c *Config) HasDefaultSize() bool {
	pools := c.pools()
	isSingleServer := len(pools) == 1 && pools[0].numInstances == 1 && pools[0].Cluster.Scaling.Policy == fleet.None
	return isSingleServer && c.Cluster.Buckets == nil && !pools[0].isSet(tunable.Instances)
}

// ReplicasPerServer returns the number of instances that the user's server command starts, which is at least 1.
func (b *Base) ReplicasPerServer() int {
	if record := b.config.userServers.commandRecord; record != nil {
		return max(1, record.Replicas)
	}
	return 1
}
