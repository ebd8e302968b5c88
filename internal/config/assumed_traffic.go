package config

import (
	"cmp"
	"errors"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
)

const spreadKey = "trace.spread"

// The seeds of a run whose inputs state none.
const (
	usualSeed = 42
	// All runs at a rate begin with the same draws, so a lucky sample would be a bias. Of the first 3,000 prompts of
	// usualSeed, only 10 exceed six times the mean, where 16 are typical. Its p99 TTFT is therefore about 15 % too low.
	// The sample of this seed is typical at a rate, but has too many misses in a closed loop.
	seedAtRate = 5
)

// DefaultSeed returns the seed of traffic that is generated from means, if no input states one. spread is that of its
// lengths.
func DefaultSeed(load *workload.Settings, spread float64) int64 {
	if spread > 0 && load.Rate != nil && !frommeans.IsJob(load) {
		return seedAtRate
	}
	return usualSeed
}

// defaultSeed returns the seed that the configuration has if no input states one.
func (c *Config) defaultSeed() int64 {
	if c.isServing || !c.Trace.isAssumed() {
		return usualSeed
	}
	return DefaultSeed(&c.Arrival, optional.Or(c.Trace.Spread, frommeans.DefaultSpread))
}

// runSeed returns the seed of a run, also before the configuration is resolved.
func (c *Config) runSeed() int64 {
	if c.isSet(tunable.Seed) {
		return c.Seed
	}
	return c.defaultSeed()
}

// Seed returns the seed of a run of b. Unless b states it, it depends on the traffic and its load.
func (b *Base) Seed() int64 { return b.config.runSeed() }

// isAssumed reports whether the traffic is assumed: described by mean values, such as trace.input, instead of a trace.
func (t *Trace) isAssumed() bool {
	return cmp.Or(t.Input, t.Output, t.Cached, t.Spread, t.PauseS) != nil
}

func (t *Trace) firstAssumedKey() usererr.Sibling {
	switch {
	case t.Input != nil:
		return "input"
	case t.Output != nil:
		return "output"
	case t.Cached != nil:
		return "cached"
	case t.Spread != nil:
		return "spread"
	}
	return "pause_s"
}

// checkAssumed validates the keys of assumed traffic.
func (t *Trace) checkAssumed() error {
	var p setting.Problems
	if len(t.Path) > 0 {
		conflict := usererr.Conflict(t.firstAssumedKey(), "the trace "+t.Path[0]).Because("both describe the traffic").
			Remedy("Remove the trace, or the settings that stand in for one, such as %s.", t.firstAssumedKey())
		p.Add(setting.Invalid("path", t.Path[0], conflict))
		return p.Err()
	}

	p.Check(t.Context >= 0, "context", t.Context, "at least 0 tokens")
	askForMean := func(key, length string, example int) {
		needs := usererr.Needs("traffic without a trace", usererr.This).
			Remedy("Add the mean %s length in tokens, such as %s.", length, usererr.This.To(example))
		p.Add(setting.Invalid(key, "not set", needs))
	}
	if t.Input == nil {
		askForMean("input", "prompt", 1000)
	}
	if t.Output == nil {
		askForMean("output", "output", 200)
	}
	if p.Err() != nil {
		return p.Err()
	}

	return t.assumedTraffic(0).Validate()
}

// assumedTraffic returns the traffic that the keys describe. Unless trace.context is set, calls are limited to
// contextTokens, where 0 means no limit.
func (t *Trace) assumedTraffic(contextTokens int) *frommeans.Traffic {
	prefixFraction := min(float64(t.SharedPrefix)/max(1, *t.Input), frommeans.MaxCached)
	return &frommeans.Traffic{
		Input:        *t.Input,
		Output:       *t.Output,
		Cached:       *cmp.Or(t.Cached, &prefixFraction),
		Spread:       *cmp.Or(t.Spread, new(frommeans.DefaultSpread)),
		PauseS:       *cmp.Or(t.PauseS, new(frommeans.DefaultPauseS)),
		SystemPrompt: t.SharedPrefix,
		Context:      cmp.Or(t.Context, contextTokens),
	}
}

// assumedTraffic returns the assumed traffic, or nil if the calls come from a trace or from a server's clients. The
// trace section must be valid. By default, the longest call fits the pool with the longest context.
func (c *Config) assumedTraffic() *frommeans.Traffic {
	if c.isServing || !c.Trace.isAssumed() {
		return nil
	}

	traffic := c.Trace.assumedTraffic(c.longestContext())
	if n := c.Trace.imagesPerRequest(); n > 0 {
		traffic.Images = n
		traffic.ImageTokens = n * c.imageTokens(&c.pools()[0].Latency)
		traffic.Cached = *cmp.Or(c.Trace.Cached, new(float64(traffic.SystemPrompt)/traffic.Prompt()))
	}

	if frommeans.IsJob(&c.Arrival) {
		traffic.AsJob()
	}
	traffic.MayRunBriefly = !c.needsUsualDuration()
	traffic.SendsCount = c.limitIsRequestCount()

	// A spread that the user has not set may be lowered when the calls are sampled.
	traffic.OpenSpread = c.Trace.Spread == nil || !c.isSet(spreadKey)
	if c.Trace.Spread == nil && frommeans.DefaultsToFixedLengths(&c.Arrival, c.Metrics, c.Limits) {
		traffic.Spread = 0
	}
	return traffic
}

// AssumedTraffic returns the traffic that is generated from means, or nil if the calls come from a trace.
func (p Point) AssumedTraffic() *frommeans.Traffic { return p.assumedTraffic() }

// needsUsualDuration reports whether a brief run could end before a limit, a fault or an autoscaler has had its effect.
func (c *Config) needsUsualDuration() bool {
	hasLimit := c.Limits.Requests != nil || c.Limits.MaxSimTimeMs != nil
	hasAutoscaler := slices.ContainsFunc(c.pools(), (*pool).hasAutoscaler)
	return hasLimit || hasAutoscaler || len(c.Cluster.Faults) > 0
}

// longestContext returns the largest context length among the pools, in tokens, or 0 if some pool has no known limit. It
// ignores a lowered context, so that setups on different GPUs get the same traffic.
func (c *Config) longestContext() (longest int) {
	for _, p := range c.pools() {
		contextTokens := 0
		if p.Engine.MaxModelLen != nil && c.loweredByEngine[p.engineKey()].Context == 0 {
			contextTokens = *p.Engine.MaxModelLen
		} else if p.Latency.Positions > 0 {
			contextTokens = p.Latency.Positions
		} else if p.Latency.ModelName != "" {
			if m, err := c.loader.Model(p.Latency.ModelName); err == nil { // Resolve reports an unknown model
				contextTokens = m.Positions
			}
		}

		if contextTokens <= 0 {
			return 0
		}
		longest = max(longest, contextTokens)
	}
	return longest
}

// checkTraffic rejects assumed traffic that does not fit the context, or that has no load.
func (c *Config) checkTraffic() error {
	t := c.assumedTraffic()
	if t == nil {
		return nil
	}
	if scenario := c.Arrival.Scenario; scenario != "" {
		needsTrace := usererr.Needs(usererr.This, "a trace").Because("the benchmark plays recorded sessions").
			Remedy("Give its corpus in place of %s and %s, or remove %s.",
				usererr.Key("trace.input"), usererr.Key("trace.output"), usererr.This)
		return setting.Invalid("arrival.scenario", scenario, needsTrace)
	}
	return errors.Join(setting.InSection("trace", t.Validate()), frommeans.CheckLoad(&c.Arrival, c.Limits))
}

// sampleTraffic returns a sample of the calls of assumed traffic.
// A run samples again, to get as many calls as its load needs.
func (c *Config) sampleTraffic(t *frommeans.Traffic) (sample trace.Trace, err error) {
	err = t.Validate()
	if err == nil {
		sample, err = t.Sample(uint64(c.runSeed()))
	}
	return sample, setting.InSection("trace", err)
}

// trafficFindings reports the keys for reading a trace, which have no effect if the traffic is assumed.
func (c *Config) trafficFindings() (findings metrics.Findings) {
	if c.assumedTraffic() == nil {
		return nil
	}

	trafficKeys := []string{
		"path", "input", "output", "cached", "spread", "pause_s", "context", "shared_prefix", "images", "image_size",
		"adapters",
	}
	for _, key := range keys.Diff(Defaults().Trace, c.Trace) {
		if !slices.Contains(trafficKeys, key) {
			reason := "the traffic is assumed, so no trace is read" +
				textIf(key == "block_size", ", and only engine.block_size sizes the blocks of the KV cache")
			findings.Join(metrics.NoEffect(c.nameOf("trace."+key), reason))
		}
	}
	return findings
}

// errNoTrace rejects assumed traffic in commands that need the calls outside a simulation.
var errNoTrace = usererr.Needs("this command", "a trace").
	Because("only a simulation can generate requests from mean lengths").
	Remedy("Write one with your figures, and use that: reprise trace generate --input 1000 --output 200 --cached 0 --rate 2 --out t.jsonl")
