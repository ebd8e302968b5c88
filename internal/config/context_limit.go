package config

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/trace"
)

// This file gives the servers the context that real ones would have: their model's, or less if only that lets them start.

// AsMeasured returns a copy of b for servers whose measurements are at hand. These show that the servers have started, and
// which requests they took. So none of their defaults is lowered, and only a stated context limits a request. They also
// show the cache hits that the servers had, of which the user's router therefore loses none.
func (b *Base) AsMeasured() *Base {
	measured := b.clone()
	measured.config.isOfMeasuredServers = true
	if measured.config.userServers.Prompts.ReadsSessions {
		measured.config.unsetKey(sharingKey)
	}
	return measured.WithShownPrompts()
}

// longestCallFunc returns the most tokens of a prompt and its output, among the calls whose prompt is within a bound.
type longestCallFunc = func(maxPromptTokens int32) int

// LowerDefaults lowers the engine's defaults of max_model_len and max_num_seqs in each pool whose servers start only then.
// They must still hold the longest call of the trace, for which it asks only if they do not start.
func (c *Config) LowerDefaults(longestCall longestCallFunc) error {
	// A command, a manifest or a report describes servers as they are.
	if c.isOfMeasuredServers || c.userServers.commandRecord != nil || c.descriptions.report != nil {
		return nil
	}
	if c.assumedTraffic() != nil {
		longestCall = c.longestAssumedCall
	}

	limitsByEngine := map[string]deploy.Limits{}
	pools := c.pools()
	for i, p := range pools {
		engineKey := p.engineKey()
		if slices.ContainsFunc(pools[:i], func(other *pool) bool { return other.engineKey() == engineKey }) {
			continue
		}
		if limits, ok := c.limitsThatStart(p, longestCall); ok {
			limitsByEngine[engineKey] = limits
		}
	}

	if len(limitsByEngine) == 0 {
		return nil
	}
	return c.resolveWithLimits(limitsByEngine)
}

// limitsThatStart returns lower limits for the engine of a pool. ok is false if it needs none, or if none help.
func (c *Config) limitsThatStart(p *pool, longestCall longestCallFunc) (_ deploy.Limits, ok bool) {
	asResolved := p.deployment()
	if !asResolved.HasHardware() || asResolved.Corrected() || asResolved.Refusals() == nil {
		return deploy.Limits{}, false
	}

	repair := asResolved.RepairOfDefaults()
	repair.Start = func(limits deploy.Limits) *deploy.Deployment {
		probe := new(*c)
		if probe.resolveWithLimits(map[string]deploy.Limits{p.engineKey(): limits}) != nil {
			return nil
		}

		lowered := &probe.derivedEngines[p.engineKey()].Deployment
		if lowered.Refusals() != nil || lowered.Longest() < min(repair.LongestCall, lowered.LongestRequest()) {
			return nil
		}
		return lowered
	}

	// Spare the pass over the trace if even the shortest call would not help.
	repair.LongestCall = 1
	if !repair.IsPossible() {
		return deploy.Limits{}, false
	}
	repair.LongestCall = max(1, longestCall(c.longestPromptOfEngine(p.engineKey())))
	return repair.Limits()
}

// longestPromptOfEngine returns the bound that their buckets put on the prompts of the pools with that engine.
func (c *Config) longestPromptOfEngine(engineKey string) (tokens int32) {
	if _, isByLength := routing.NewGlobal(c.Cluster.GlobalRouter).(routing.Homebound); !isByLength {
		return math.MaxInt32
	}

	buckets := c.bucketRanges()
	for _, p := range c.pools() {
		if p.engineKey() == engineKey {
			tokens = max(tokens, buckets[p.bucket].Max)
		}
	}
	return tokens
}

// longestAssumedCall is the [longestCallFunc] of assumed traffic. A run samples more calls, so the longest prompt of a
// sample is taken to meet its longest output.
func (c *Config) longestAssumedCall(maxPromptTokens int32) int {
	sample, err := c.sampleTraffic(c.assumedTraffic())
	if err != nil { // the run reports it
		return 0
	}

	var promptTokens, outputTokens int32
	_ = trace.Each(sample, func(task *trace.Task) error { // the sample is in memory
		for i := range task.Nodes {
			promptTokens = max(promptTokens, task.Nodes[i].InputTokens)
			outputTokens = max(outputTokens, task.Nodes[i].OutputTokens)
		}
		return nil
	})
	return int(min(promptTokens, maxPromptTokens)) + int(outputTokens)
}

// planThatStarts lowers c's defaults for a trace, which is nil for a server. It returns the plan with these values, or
// the given one if they have not changed.
func (c *Config) planThatStarts(plan *simulate.Plan, t trace.Trace) (*simulate.Plan, error) {
	longestCall := func(int32) int { return 0 }
	if t != nil {
		longestCall = plan.Work(t).LongestCallUpTo
	}
	if err := c.LowerDefaults(longestCall); err != nil || c.loweredByEngine == nil {
		return plan, err
	}

	plan = c.Plan()
	return plan, plan.BuildModels()
}

// LoweredSettings returns assignments that state what [Config.LowerDefaults] has lowered.
func (p Point) LoweredSettings() (assignments []keys.Assignment) {
	pools := p.pools()
	allShareEngine := !slices.ContainsFunc(pools, (*pool).overridesEngine)
	for _, pool := range pools {
		section := pool.sectionKey()
		if allShareEngine {
			section = "cluster"
		}
		assign := func(key string, value int) {
			if value > 0 {
				assignment := keys.Assign(tunable.SearchOrigin, tunable.PoolKey(section, key), fmt.Sprint(value))
				assignments = append(assignments, assignment)
			}
		}

		limits := p.loweredByEngine[pool.engineKey()]
		assign(tunable.MaxNumSeqs, limits.Sequences)
		assign(tunable.MaxModelLen, limits.Context)
	}
	return assignments
}

// defaultContextsByKey returns the [simulate.Plan.DefaultContext] of each engine that has one, by its key in a run.json.
func (c *Config) defaultContextsByKey(plan *simulate.Plan) map[string]int {
	contextsByKey := map[string]int{}
	for i, p := range c.pools() {
		if tokens := plan.DefaultContext(&plan.Pools[i]); tokens > 0 {
			contextsByKey[human.Join(".", p.engineKey(), tunable.MaxModelLen)] = tokens
		}
	}
	return contextsByKey
}
