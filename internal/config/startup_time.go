package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

const startupKey = "cluster.scaling.startup_ms"

// AssumedStartupMs is the time from the creation of a pod until it is ready, unless the user states it. Tensorfuse measured
// 82 s with all caches and 294 s without, for Llama 3.1 8B on an L40S ("Reducing GPU Cold Start Time when using vLLM"), and
// llm-d/llm-d-autoscaling#1071 reports 2 to 8 minutes.
const AssumedStartupMs = 180_000

func (p *pool) hasAutoscaler() bool { return p.Cluster.Scaling.Policy != fleet.None }

// leavesStartupOpen reports whether an autoscaler of the pool has the assumed start-up time, or would have it.
func (p *pool) leavesStartupOpen() bool {
	return !p.isSet(startupKey) && p.deployment().HasHardware()
}

// assumesStartup reports whether the pool's new instances take [AssumedStartupMs].
func (p *pool) assumesStartup() bool { return p.hasAutoscaler() && p.leavesStartupOpen() }

// needsInstantPilot reports whether a pilot with instant starts chooses the size at which the pool begins. The user gives
// a start by stating both the size and the start-up time. A stated time needs no pilot if it is 0, or if a schedule sets
// the sizes.
func (p *pool) needsInstantPilot() bool {
	scaling := &p.Cluster.Scaling
	switch {
	case p.assumesStartup():
		return true
	case !p.hasAutoscaler(), p.isSet(p.sizeKey()):
		return false
	}
	return scaling.StartupMs > 0 && scaling.Policy != "schedule"
}

// deriveStartupTimes gives each pool that assumes a start-up time that time, in the section from which it has its scaling.
func (c *Config) deriveStartupTimes() {
	for _, p := range c.pools() {
		if !p.assumesStartup() {
			continue
		}

		settings := &c.Cluster.Scaling.Settings
		for _, l := range p.layers {
			if l.Scaling != nil {
				settings = &l.Scaling.Settings
			}
		}
		settings.StartupMs = AssumedStartupMs
	}
}

// statesInstantStartup reports whether a key is a start-up time of 0 without which a file would get the assumed one.
func (c *Config) statesInstantStartup(key string) bool {
	return key == startupKey && c.namesFleet() && slices.ContainsFunc(c.pools(), (*pool).hasAutoscaler)
}

func (p *pool) sizeKey() string { return p.sectionKey() + ".num_instances" }

// storePilotedSizes writes the sizes that a pilot with instant starts has raised into the copy of c for a run.json.
func (c *Config) storePilotedSizes(plan *simulate.Plan, stored *Config) {
	for i, p := range c.pools() {
		if pool := &plan.Pools[i]; pool.NumAddedByPilot > 0 {
			field, _ := keys.Lookup(stored, p.sizeKey())
			if field.Kind() == reflect.Pointer {
				field.Set(reflect.ValueOf(new(pool.Instances)))
			} else { // that of a bucket
				field.SetInt(int64(pool.Instances))
			}
		}
	}
}

// recordPilotedSizes lists those sizes as derived, and keeps the stated ones that they replace.
func (c *Config) recordPilotedSizes(plan *simulate.Plan, info *rundir.Info) {
	for i, p := range c.pools() {
		pool := &plan.Pools[i]
		if pool.NumAddedByPilot == 0 {
			continue
		}

		info.Derived = sortedSet(append(info.Derived, p.sizeKey()))
		if pool.HasStatedSize {
			if info.SizesBeforePilot == nil {
				info.SizesBeforePilot = map[string]int{}
			}
			info.SizesBeforePilot[p.sizeKey()] = pool.Instances - pool.NumAddedByPilot
		}
	}
}

// restoreSizesBeforePilot states the sizes again that the user gave the stored run.
func (c *Config) restoreSizesBeforePilot(info *rundir.Info) {
	for _, key := range slices.Sorted(maps.Keys(info.SizesBeforePilot)) {
		c.keyTracker.SetAs(keys.File, c.storedRun.file, fmt.Sprint(key, "=", info.SizesBeforePilot[key]))
	}
}
