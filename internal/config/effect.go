package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/parameter"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/simulate/routing/kvrouter"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
	"github.com/reprise-sim/reprise/internal/workload/repeats"
)

// noEffectFindings finds the keys that the user changed from their defaults, but that nothing in this
// configuration reads.
func (c *Config) noEffectFindings(pools []*pool) (findings metrics.Findings) {
	defaults := new(Defaults())

	// A common key is without effect only if it has none in any pool.
	var unusedKeys []string
	reasons := map[string]string{}
	used := map[string]bool{}
	isUnsimulated := map[string]bool{}
	for _, p := range pools {
		for _, common := range keys.Diff(defaults, p.Config) {
			limit := p.whyKeyUnsimulated(common)
			key, why := p.keyOf(common), cmp.Or(limit, p.whyKeyUnused(common), c.whyPolicyKeyUnused(common))
			switch {
			case !c.userChose(key) || layerKeyPattern.MatchString(common):
			case keys.Within(common, "cluster.router") && c.isFromServer(key): // the servers' router was replaced
			case why == "":
				used[key] = true
			case reasons[key] == "":
				unusedKeys, reasons[key] = append(unusedKeys, key), why
				isUnsimulated[key] = limit != ""
			}
		}
	}

	for _, key := range keys.Diff(defaults, c) {
		if c.userChose(key) && !c.isFromServer(key) &&
			!slices.ContainsFunc(pools, func(p *pool) bool { return p.keyOf(key) == key }) {
			unusedKeys, reasons[key] = append(unusedKeys, key), "every pool has its own value"
		}
	}

	unusedKeys = slices.DeleteFunc(unusedKeys, func(key string) bool { return used[key] })
	for _, key := range unusedKeys {
		// Several keys of an autoscaler's block get one finding.
		before, _, inBlock := strings.Cut(key, "scaling.hpa.")
		block := before + "scaling.hpa"
		hasSameReason := func(other string) bool {
			return other != key && keys.Within(other, block) && reasons[other] == reasons[key]
		}
		name := key
		if inBlock && reasons[key] != minNotZeroReason && slices.ContainsFunc(unusedKeys, hasSameReason) {
			name = block
		}

		f := metrics.NoEffect(c.nameOf(name), reasons[key])
		if isUnsimulated[key] {
			f = f.Reworded("%s is not simulated, because %s: it can still matter on a real server.", c.nameOf(name), reasons[key])
		}
		f.Setting = name
		findings.Join(f)
	}
	return findings
}

const minNotZeroReason = "cluster.scaling.min is not 0"

// layerKeyPattern matches the keys of buckets and pools.
var layerKeyPattern = lazyregexp.New(`^cluster\.(buckets|prefill|decode)\b`)

// userChose reports whether the user is known to have set a key.
func (c *Config) userChose(key string) bool {
	return c.keyTracker.States(key) &&
		!slices.ContainsFunc(c.derivedKeys, func(d string) bool { return keys.Within(key, d) })
}

// isFromServer reports whether a key's value comes from a command or description of the user's servers. A search may
// replace such a value.
func (c *Config) isFromServer(key string) bool {
	origin, _ := c.keyTracker.Written(key)
	if origin.Kind == keys.Described && c.isSet(key) {
		return true
	}
	command := c.userServers.commandRecord
	return command != nil && slices.Contains(command.Keys, key) && !c.serverSync().isOverridden(key)
}

// replacedRouterKeys returns the keys of the servers' own router that the router in its place does not read. In a file,
// they would count as the user's.
func (b *Base) replacedRouterKeys() (unread []string) {
	record := b.config.userServers.commandRecord
	if record == nil {
		return nil
	}
	routerKeys := lists.Filter(record.Keys, func(key string) bool {
		common := toCommonKey(key)
		return keys.Within(common, "cluster.router") && common != servercmd.RouterKey && b.config.isFromServer(key)
	})
	if len(routerKeys) == 0 {
		return nil
	}

	point, err := b.Resolve()
	if err != nil {
		return nil
	}
	for _, key := range routerKeys {
		common := toCommonKey(key)
		name, _, _ := strings.Cut(strings.TrimPrefix(common, "cluster.router."), ".")
		isRead := func(p *pool) bool { return p.keyOf(common) == key && p.Cluster.Router.Unread(name) == "" }
		if !slices.ContainsFunc(point.pools(), isRead) {
			unread = append(unread, key)
		}
	}
	return unread
}

// whyKeyUnsimulated names the limit of Reprise because of which the pool ignores a key that a real server reads, or
// returns "".
func (p *pool) whyKeyUnsimulated(key string) string {
	approximates := func(kind capacity.Kind) bool {
		d := p.deployment()
		return d.Approximated() && (&capacity.Layout{Layers: capacity.Kinds(d.Sharded)}).Has(kind)
	}
	const approximated = "the hybrid cache of this model is only approximated"

	switch key {
	case "latency.moe_backend":
		d := p.deployment()
		lacksTables := d.Sharded != nil && d.GPU != nil && d.Sharded.Model.MoE() && d.GPU.Generation != "blackwell"
		return textIf(lacksTables, "only the experts' kernels on data-centre Blackwell are told apart")
	case "engine.sglang.mamba_full_memory_ratio", "engine.sglang.max_mamba_cache_size", "engine.sglang.mamba_track_interval":
		return textIf(approximates(capacity.State), approximated)
	case "engine.sglang.swa_full_tokens_ratio", "engine.sglang.disable_hybrid_swa_memory":
		return textIf(approximates(capacity.Window), approximated)
	case "engine.vllm.prefix_cache_retention_interval":
		return textIf(p.deployment().Approximated() && p.Engine.EnablePrefixCaching, approximated)
	}
	return ""
}

// whyKeyUnused says why the pool does not read a key of the common sections, or returns "" if it does.
func (p *pool) whyKeyUnused(key string) string {
	section, name, _ := strings.Cut(key, ".")
	if section == "cluster" {
		section, name, _ = strings.Cut(name, ".")
	}
	first, _, _ := strings.Cut(name, ".")

	switch section {
	case "engine":
		return p.whyEngineKeyUnused(name)
	case "latency":
		return p.whyLatencyKeyUnused(first)
	case "router":
		return p.whyRouterKeyUnused(first)
	case "global_router", "on_unroutable":
		return p.whyBucketKeyUnused(first)
	case "scaling":
		if p.usesPlanner() {
			return cmp.Or(p.whyScalingKeyUnused(first), p.whyPlannerKeyUnused(name))
		}

		// A manifest gives these three whether or not the run needs them, which is no reason for a caution.
		isUsersOwn := !p.isFromServer(p.keyOf(key))
		isForEmptyPool := name == "hpa.polling_interval" || name == "hpa.cooldown_period"
		return cmp.Or(p.whyScalingKeyUnused(first),
			textIf(p.Cluster.Scaling.Min > 0 && isForEmptyPool && isUsersOwn, minNotZeroReason),
			textIf(name == "hpa.scrape_interval_seconds" && !p.hasQuery() && isUsersOwn, "no trigger has a query"),
			textIf(name == "hpa.scrape_offsets" && !simulate.QueriesEngines(p.Cluster.Scaling.HPA.Triggers),
				"no trigger has a query on the engines' metrics"))
	case "cache", "meta_store":
		return p.whyCacheKeyUnused(name)
	case "transfer":
		return cmp.Or(textIf(p.role == metrics.Aggregated, "KV moves only from a prefill to a decode pool"),
			textIf(first == "mode" && p.Cluster.Transfer.GBps == nil && !predict.Hardware(p.Latency),
				"without cluster.transfer.gbps or a named GPU the size of a KV transfer does not matter"))
	case "arrival", "limits":
		return cmp.Or(textIf(p.isServing, "a server takes its calls as they come"),
			textIf(first == "repeat" && p.asksForRepeatsInVain(),
				"only a whole trace is repeated, under --rate, --speedup, or --concurrency with a warm-up in tasks"),
			textIf(first == "think_spread" && p.Arrival.Users == nil, "think times vary only under --users"))
	case "metrics":
		return textIf(p.isServing, "a server measures all its calls")
	case "sla":
		return textIf(p.isServing && (first == "makespan_ms" || first == "slowdown"), "a server sees no tasks")
	case "trace":
		return cmp.Or(textIf(p.isServing && first != "path", "a server reads no trace"),
			textIf(first == "pause_s" && frommeans.WithoutPauses(&p.Arrival),
				"the clients of --concurrency send each turn at once, whereas those of --users pause"),
			textIf(first == "context" && !p.Trace.isAssumed(), "it bounds only the lengths of generated traffic"))
	case "output":
		return p.whyOutputKeyUnused(first)
	}
	return ""
}

// asksForRepeatsInVain reports whether an argument sets arrival.repeat for traffic that is never repeated. A file has
// the key for whatever load it may be run with.
func (c *Config) asksForRepeatsInVain() bool {
	isArgument := slices.Contains(c.keyTracker.Overrides(), repeats.Key)

	// The argument has dropped a search's warm-up, which is chosen anew once the trace is open.
	awaitsWarmUp := c.hasSearchWarmUp && c.lengths().NumClients() > 1 && c.Arrival.Profile == nil
	mayRepeatLog := c.SLA != nil && c.namesFleet() && c.Arrival.Mode == workload.ModeTrace && c.Arrival.FromS == nil
	mayRepeat := repeats.SuitsLoad(c.Arrival) || c.lengths().MayRepeatForClients() || awaitsWarmUp || mayRepeatLog
	return isArgument && (c.Trace.isAssumed() || !mayRepeat)
}

func textIf(applies bool, text string) string {
	if applies {
		return text
	}
	return ""
}

func (p *pool) whyEngineKeyUnused(name string) string {
	engineCfg := &p.Engine
	clusterCfg := &p.Cluster
	hardware := predict.Hardware(p.Latency)

	switch name {
	case "vllm.pp_microbatch_min_tokens":
		cachesStates := engineCfg.Layout.Has(capacity.State) && engineCfg.EnablePrefixCaching
		return textIf(p.Latency.Pipeline <= 1 || !engineCfg.EnableChunkedPrefill || cachesStates,
			"it needs pipeline stages, and prompts that can be cut anywhere")
	case "max_lora_rank":
		return cmp.Or(textIf(!p.hasAdapterSlots(), "engine.max_loras is not set"),
			textIf(!hardware && !p.isFromServer(p.keyOf("engine."+name)), "adapters take memory and time only with a named GPU and model"))
	case "vllm.async_scheduling_depth":
		return textIf(!engineCfg.VLLM.AsyncScheduling, "engine.vllm.async_scheduling is off")
	case "vllm.long_prefill_token_threshold_adaptive":
		return textIf(engineCfg.VLLM.LongPrefillTokenThreshold == 0, "engine.vllm.long_prefill_token_threshold is 0")
	case "vllm.cache_aware_admission_threshold":
		return textIf(engineCfg.VLLM.CacheAwareWindow == 0, "engine.vllm.cache_aware_admission_window is 0")
	case "vllm.prefix_cache_retention_interval":
		return textIf(!engineCfg.Layout.Grouped() || !engineCfg.EnablePrefixCaching,
			"only the prefix cache of vllm-0.35 and later reads it, for a named model with sliding-window or Mamba layers")
	case "trtllm.attention_dp_config.enable_balance":
		return textIf(engineCfg.DPSize == 1, "an instance has one data-parallel rank")
	case "trtllm.attention_dp_config.timeout_iters", "trtllm.attention_dp_config.batching_wait_iters":
		return textIf(engineCfg.DPSize == 1 || !engineCfg.TRTLLM.AttentionDP.EnableBalance,
			"no data-parallel ranks are balanced")
	case "sglang.schedule_low_priority_values_first", "sglang.disable_priority_preemption",
		"sglang.priority_scheduling_preemption_threshold":
		return textIf(!engineCfg.SGLang.Priorities && engineCfg.SGLang.EvictionPolicy != "priority",
			"engine.sglang.enable_priority_scheduling is off")
	case "sglang.prefill_decode_interval_min_bs":
		return textIf(engineCfg.SGLang.PrefillDecodeInterval == 0, "engine.sglang.prefill_decode_interval is 0")
	case "sglang.disable_overlap_after_prefill":
		return textIf(engineCfg.SGLang.DisableOverlap, "engine.sglang.disable_overlap_schedule turns off all overlap")
	case "sglang.num_reserved_decode_tokens":
		return textIf(p.role != metrics.DecodePool, "only a decode pool reads it")
	case "sglang.waiting_prefix_refresh":
		return cmp.Or(p.whyEngineKeyUnused("sglang.radix_eviction_policy"),
			textIf(engineCfg.Rules == "sglang-1.0", "SGLang always refreshes from 1.0.2 on"))
	case "sglang.radix_eviction_policy":
		return textIf(!engineCfg.EnablePrefixCaching, "engine.enable_prefix_caching is off")
	case "sglang.slru_protected_threshold", "sglang.tlru_threshold", "sglang.tlru_next_prompt_estimate":
		if p.isFromServer(p.keyOf("engine." + name)) { // it belongs to the servers' order, which the user may replace
			return ""
		}
		order, _, _ := strings.Cut(strings.TrimPrefix(name, "sglang."), "_")
		return cmp.Or(p.whyEngineKeyUnused("sglang.radix_eviction_policy"),
			textIf(engineCfg.SGLang.EvictionPolicy != order, "engine.sglang.radix_eviction_policy is not "+order))
	case "sglang.swa_full_tokens_ratio":
		return textIf(!engineCfg.Layout.Has(capacity.Window), "the model has no separate KV pool for sliding-window layers")
	case "sglang.disable_hybrid_swa_memory":
		// The key matters only if the model would have a sliding-window pool without it.
		pooled := *engineCfg
		pooled.SGLang.NoWindowPool = false
		memory, _ := p.deployment().MemoryUnder(pooled)
		return textIf(!hardware || !memory.Layout.Has(capacity.Window),
			"the model has no separate KV pool for sliding-window layers")
	case "sglang.mamba_full_memory_ratio":
		return textIf(!engineCfg.Layout.Has(capacity.State) || engineCfg.SGLang.MaxStates != nil,
			"no pool of Mamba states is sized by it")
	case "sglang.max_mamba_cache_size", "sglang.mamba_track_interval":
		return textIf(!engineCfg.Layout.Has(capacity.State), "the model has no pool of Mamba states")
	case "max_num_batched_tokens":
		return textIf(engineCfg.Backend == "sglang" && clusterCfg.Router.Mode != kvrouter.Mode,
			"SGLang's budget is engine.sglang.chunked_prefill_size")
	case "gpu_memory_utilization", "kv_cache_memory_bytes":
		if name == "gpu_memory_utilization" && engineCfg.KVCacheMemoryBytes > 0 {
			return "engine.kv_cache_memory_bytes sizes the cache"
		}
		return textIf(!hardware || p.isSet("engine.num_gpu_blocks"),
			"it only serves to derive engine.num_gpu_blocks from a named GPU and model")
	case "kv_cache_bytes_per_token":
		hasTimedTransfers := p.role != metrics.Aggregated && (hardware || clusterCfg.Transfer.GBps != nil)
		return textIf(!clusterCfg.Cache.Tiered() && !hasTimedTransfers,
			"it only affects the time of cache tiers and KV transfers that have a bandwidth")
	}
	return ""
}

func (p *pool) whyLatencyKeyUnused(name string) string {
	switch name {
	case "expert_parallel_size", "enable_expert_parallel", "routing", "experts", "moe_backend":
		if name == "enable_expert_parallel" && p.Latency.ExpertGPUs > 0 {
			return textIf(!p.isFromServer(p.keyOf("latency."+name)), "latency.expert_parallel_size is set")
		}
		sharded := p.deployment().Sharded
		return textIf(sharded != nil && !sharded.Model.MoE(), "the model has no experts")
	case "all2all_backend", "two_batch_overlap":
		if sharded := p.deployment().Sharded; sharded != nil {
			return predict.NoAllToAll(sharded, p.Engine.Backend)
		}
	case "mamba_ssm_cache_dtype":
		format := p.deployment().StateFormat()
		isIgnored := format == "float32" && p.Latency.StateCache != format
		return textIf(format == "" || isIgnored, "the model has no Mamba states whose format the engine can change")
	case "checkpoint_bytes":
		if sharded := p.deployment().Sharded; sharded != nil && !checkpoint.SizeApplies(sharded.Model, sharded.Weights) {
			isLogged := p.isFromServer(p.keyOf(checkpointBytesKey))
			return textIf(!isLogged, fmt.Sprintf("the checkpoint is in %s, and this run's weights are in %s",
				sharded.Model.Weights, sharded.Weights))
		}
		return textIf(!predict.Hardware(p.Latency), "memory is planned only for a named GPU and model")
	case "outside":
		info, err := input.Stat(p.Latency.Path)
		return textIf(p.Latency.Outside == "clamp" && err == nil && info.IsDir(),
			"the roofline always fills the gaps of operator tables, unless it is error")
	case "request_us", "prompt_token_us":
		return textIf(p.role == metrics.DecodePool, "a request passes only the front end of the prefill pool")
	}
	return ""
}

func (p *pool) whyRouterKeyUnused(name string) string {
	clusterCfg := &p.Cluster
	switch {
	case name == "mode" || (name == "load_alpha" && clusterCfg.watchesBuckets()): // the global router reads it too
		return ""
	case name == "host_cache_hit_weight" && clusterCfg.Router.Mode == kvrouter.Mode:
		return textIf(!clusterCfg.Cache.Host(), "cluster.cache has no CPU offload cache")
	case name == "queue_policy" && clusterCfg.Router.Mode == kvrouter.Mode:
		return textIf(clusterCfg.Router.QueueThreshold == nil && clusterCfg.Router.Classes() == nil,
			"without cluster.router.queue_threshold the router has no queue")
	}
	return clusterCfg.Router.Unread(name)
}

func (p *pool) whyBucketKeyUnused(name string) string {
	clusterCfg := &p.Cluster
	switch {
	case clusterCfg.Buckets == nil:
		return "there are no buckets"
	case name == "", name == "mode", name == "view_delay_ms" && clusterCfg.watchesBuckets():
		return ""
	}
	return textIf(!clusterCfg.globalRouterReads(name), "the router "+clusterCfg.GlobalRouter.Mode+" does not read it")
}

func (c *Cluster) globalRouterReads(name string) bool {
	mode := c.GlobalRouter.Mode
	return slices.ContainsFunc(routing.GlobalPolicies(), func(p routing.GlobalPolicy) bool {
		return p.Mode == mode && slices.Contains(p.Keys, name)
	})
}

// watchesBuckets reports whether the global router looks at the state of buckets.
func (c *Cluster) watchesBuckets() bool {
	return c.Buckets != nil && routing.NewGlobal(c.GlobalRouter).Needs() != 0
}

func (p *pool) whyScalingKeyUnused(name string) string {
	policy := p.Cluster.Scaling.Policy
	isCommonKey := name == "min" || name == "max" || name == "startup_ms"
	// A policy that does not list its settings may read any.
	reads := policy != fleet.None && slices.ContainsFunc(fleet.Builders(), func(b fleet.Builder) bool {
		return b.Name == policy && (isCommonKey || b.Keys == nil || slices.Contains(b.Keys, name))
	})
	switch {
	case reads, name == "policy", name == "startup_ms" && len(p.Cluster.Faults) > 0: // restarts take that time
		return ""
	case policy == fleet.None:
		return "cluster.scaling.policy is none"
	}
	return "the policy " + policy + " does not read it"
}

// whyPolicyKeyUnused says why nothing reads a key of the policy section, or returns "". The keys of an unused program
// are not reported, because that program gets a finding of its own.
func (c *Config) whyPolicyKeyUnused(key string) string {
	name, ok := strings.CutPrefix(key, "policy.")
	return textIf(ok && parameter.Find(slices.Concat(c.policies().programKeys(), c.policies().usedKeys()), name) == nil,
		"no policy of this run has it")
}

func (p *pool) whyCacheKeyUnused(name string) string {
	clusterCfg := &p.Cluster
	switch name {
	case "l1_blocks", "l1_gib", "l1_ratio", "l1_gbps", "l1_store_gbps", "l1_write", "l1_per_gpu":
		return textIf(!clusterCfg.Cache.Host(), "the CPU offload cache needs both a size and a bandwidth")
	case "storage.shared_by", "storage.gbps", "storage.total_gbps", "storage.latency_ms":
		return textIf(!clusterCfg.Cache.Store.On(), "the size of the store is 0")
	case "remote_latency_us":
		return textIf(!clusterCfg.Cache.Remote(), "cluster.cache.remote_gbps is 0")
	case "load_policy":
		return textIf(!clusterCfg.Cache.Tiered(), "there is no tier to load from")
	case "ttl_seconds", "withdraw_delay_ms":
		needs := routing.New(clusterCfg.Router, 0).Needs() | routing.NewGlobal(clusterCfg.GlobalRouter).Needs()
		if p.policyProgram != nil {
			needs |= p.policyProgram.Needs()
		}
		return textIf(!clusterCfg.Cache.Remote() && needs&routing.Prefixes == 0,
			"neither the routers nor a remote tier look up blocks in the meta store")
	}
	return ""
}

func (p *pool) whyOutputKeyUnused(name string) string {
	switch o := &p.Output; {
	case name == "timeline_window" && !o.Timeline:
		return "output.timeline is off"
	case name == "sample_interval_ms" && !o.Samples:
		return "output.samples is off"
	}

	// A run.json never names an output folder, so the output keys that come from it are not reported.
	stored := p.storedRun != nil && !slices.Contains(p.keyTracker.Overrides(), "output."+name)
	return textIf(p.Output.Dir == nil && !stored && name != "tasks", "no files are written without --out")
}
