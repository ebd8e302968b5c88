package config

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/work"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
)

// The values of cluster.topology.
const (
	topologyAggregated    = "aggregated"
	topologyDisaggregated = "disaggregated"
)

func (c *Cluster) isDisaggregated() bool {
	return c.Prefill != nil || c.Decode != nil ||
		slices.ContainsFunc(c.Buckets, func(b cluster.BucketSettings) bool { return b.Paired() })
}

const topologyKey = "cluster.topology"

// resolveTopology validates the prefill and decode sections and sets the topology.
func (c *Config) resolveTopology(problems *setting.Problems) {
	clusterCfg := &c.Cluster
	problems.Under("cluster.transfer", clusterCfg.Transfer.Validate())

	if !clusterCfg.isDisaggregated() {
		if clusterCfg.Topology == topologyDisaggregated {
			needs := usererr.Needs(usererr.Words("%s disaggregated", usererr.This), "a prefill and a decode pool").
				Remedy("Remove it, or add the pools: %s", pairSizes("cluster", 1))
			problems.Add(setting.Invalid(topologyKey, clusterCfg.Topology, needs))
		} else {
			setting.CheckName(problems, topologyKey, "topology", clusterCfg.Topology,
				topologyAggregated, topologyDisaggregated)
		}
		return
	}

	problems.Check(clusterCfg.Topology == topologyDisaggregated || !c.isSet(topologyKey), topologyKey, clusterCfg.Topology,
		"disaggregated with prefill and decode pools")
	clusterCfg.Topology = topologyDisaggregated

	if firstPoolKey := c.checkPoolSizes(problems, "cluster", clusterCfg.Prefill, clusterCfg.Decode); firstPoolKey != "" {
		if clusterCfg.NumInstances != nil {
			problems.Add(countBesidePair("cluster", *clusterCfg.NumInstances, firstPoolKey))
		}
		if clusterCfg.Buckets != nil {
			conflict := usererr.Conflict(usererr.This, firstPoolKey).
				Remedy("Give each bucket its own prefill and decode instead.")
			problems.Add(setting.Invalid("cluster.buckets", "a list", conflict))
		}
	}

	for i, b := range clusterCfg.Buckets {
		key := fmt.Sprintf("cluster.buckets.%d", i)
		if firstPoolKey := c.checkPoolSizes(problems, key, b.Prefill, b.Decode); firstPoolKey != "" && b.NumInstances != 0 {
			problems.Add(countBesidePair(key, b.NumInstances, firstPoolKey))
		}
	}
}

const transferModeKey = "cluster.transfer.mode"

// deriveTransferMode sets the default transfer mode. vLLM's NIXL connector pulls only the blocks that the decode rank
// lacks (get_num_new_matched_tokens), and so does a decode server of SGLang with a radix cache (decode_prefix_len).
func (c *Config) deriveTransferMode() {
	skipsCached := func(p *pool) bool {
		if p.isSGLangDecode() {
			return p.Engine.EnablePrefixCaching
		}
		return p.role == metrics.DecodePool && p.deployment().UnderVLLM()
	}
	if c.allLayers() != nil && !c.isSet(transferModeKey) && slices.ContainsFunc(c.pools(), skipsCached) {
		c.Cluster.Transfer.Mode = "missing"
	}
}

// pairSizes returns the arguments that give both pools under a section a number of instances.
func pairSizes(section string, instances int) fmt.Stringer {
	prefill := usererr.Key(section + ".prefill.num_instances")
	decode := usererr.Key(section + ".decode.num_instances")
	return usererr.Words("%s %s", prefill.To(instances), decode.To(instances))
}

// countBesidePair returns the error for a section that has both num_instances and a prefill or decode pool.
func countBesidePair(section string, instances int, pool usererr.Key) error {
	conflict := usererr.Conflict(usererr.This, pool).Because("each pool has its own number of instances").
		Advise(section+".num_instances", "Remove %s, and size the pools instead: %s", usererr.This, pairSizes(section, max(1, instances/2)))
	return setting.Invalid(section+".num_instances", instances, conflict)
}

// checkPoolSizes validates the prefill and decode pools under key, and gives one instance to a pool without a size. It
// returns the key of the first pool present, or "".
func (c *Config) checkPoolSizes(
	problems *setting.Problems, key string, prefill, decode *cluster.PoolSettings,
) (firstPoolKey usererr.Key) {
	names, pools := [...]string{"prefill", "decode"}, [...]*cluster.PoolSettings{prefill, decode}
	for i, s := range pools {
		if s == nil {
			continue
		}
		thisKey, otherKey := key+"."+names[i], key+"."+names[1-i]
		if firstPoolKey == "" {
			firstPoolKey = usererr.Key(thisKey)
		}

		if s.NumInstances == nil {
			s.NumInstances = new(1)
		}
		cluster.CheckInstances(problems, thisKey+".num_instances", *s.NumInstances)

		if pools[1-i] == nil && c.keyTracker != nil {
			c.keyTracker.Blame(otherKey, thisKey)
		}
		if pools[1-i] == nil {
			needs := usererr.Needs(thisKey, usererr.This).Because("disaggregated serving takes both pools").
				Remedy("Add the %s pool, as in %s", names[1-i], usererr.Key(otherKey+".num_instances").To(1))
			problems.Add(setting.Invalid(otherKey, "missing", needs))
		}
	}
	return firstPoolKey
}

// checkPair rejects pools that cannot transfer KV to each other.
func checkPair(prefill, decode *pool) error {
	var problems setting.Problems
	requireSame := func(key string, valueOf func(*pool) any) bool {
		// The error names the decode pool only if that pool overrides the key.
		blamed, other := decode, prefill
		if decode.keyOf(key) == key {
			blamed, other = prefill, decode
		}
		if valueOf(blamed) != valueOf(other) {
			differs := usererr.Invalid(usererr.This, valueOf(blamed),
				fmt.Sprintf("%v as in the %s pool", valueOf(other), other.role)).
				Remedy("Give both pools the same value, since the KV cache moves only between equal engines.")
			problems.Add(setting.Invalid(blamed.keyOf(key), valueOf(blamed), differs))
		}
		return valueOf(blamed) == valueOf(other)
	}

	if requireSame("engine.backend", func(p *pool) any { return p.Engine.Backend }) {
		requireSame("engine.block_size", func(p *pool) any { return p.Engine.BlockSize })
	}
	problems.Add(decode.renameErrorKeys(prefill.deployment().CheckHandOff(decode.deployment())))
	if differentModels(prefill.deployment().Sharded, decode.deployment().Sharded) {
		requireSame("latency.model_name", func(p *pool) any { return p.Latency.ModelName })
	}

	// Named hardware either supplies the bytes per token or reports its own error.
	knowsTokenBytes := predict.Hardware(prefill.Latency) || prefill.Engine.KVCacheBytesPerToken != nil
	if t := prefill.Cluster.Transfer; t.GBps != nil && t.Validate() == nil && !knowsTokenBytes {
		problems.Add(setting.Invalid("cluster.transfer.gbps", *t.GBps,
			needsTokenBytes("the time of a transfer depends on it")))
	}
	return problems.Err()
}

// differentModels reports whether two known models differ in width or depth. Comparing names would
// fail on aliases and quantized checkpoints.
func differentModels(a, b *work.Deployment) bool {
	return a != nil && b != nil && (a.Model.Hidden != b.Model.Hidden || a.Model.Depth() != b.Model.Depth())
}
