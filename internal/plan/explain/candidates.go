package explain

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/shell"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

// setting is a configuration key with its value as YAML text.
type setting struct{ key, value string }

func newSetting(key string, value any) setting { return setting{key, fmt.Sprint(value)} }

// flag returns the setting as reprise simulate takes it.
func (s setting) flag() string {
	if s.key == concurrencyKey { // the only key of a change that is not the fleet's
		return "--concurrency " + s.value
	}
	return tunable.Setter(s.key) + shell.Quote(s.value)
}

// candidate is a change before its trial.
type candidate struct {
	settings []setting
	tradeoff string // what it costs besides GPUs
	poolName string // the pool that it changes; "" for the whole fleet
}

func newCandidate(settings ...setting) candidate { return candidate{settings: settings} }

func (c candidate) withTradeoff(tradeoff string) candidate {
	c.tradeoff = tradeoff
	return c
}

// tunablePool is a pool of the run, with the facts that decide which changes are tried on it.
type tunablePool struct {
	*simulate.Pool

	// section is the configuration section that holds this pool's own keys.
	section string

	missFraction      float64 // the fraction of the misses that were delayed in this pool
	peakInstances     int
	replicasPerServer int  // a server with data-parallel replicas is that many instances
	heldBack          bool // the run has the cause held_back
	missesAlone       bool // the run has the cause alone
	limitsGaps        bool // the SLO limits single gaps
	lengthsOnly       bool // the trace has no shared prefixes

	missesOnlyDecoding    bool // see [Diagnosis.missesOnlyDecoding]
	mayBeInLockStep       bool // see [diagnoser.mayBeInLockStep]
	hasDeployedAutoscaler bool // its scaling policy comes from a manifest
}

// scopedKey turns a key that applies to all pools into the matching key for this pool alone.
func (p *tunablePool) scopedKey(name string) string { return tunable.PoolKey(p.section, name) }

// modelContextLen returns the context length of the pool's model, or the largest int if that is unknown.
func (p *tunablePool) modelContextLen() int {
	if p.Sharded == nil || p.Sharded.Model.Positions == 0 {
		return math.MaxInt
	}
	return p.Sharded.Model.Positions
}

func (p *tunablePool) isAutoscaled() bool { return p.Scaling.Policy != fleet.None }

func (d *diagnoser) pools() (pools []*tunablePool) {
	for i := range d.runPoint.Plan.Pools {
		p := &tunablePool{Pool: &d.runPoint.Plan.Pools[i], section: d.runPoint.Sections[i]}
		p.missFraction = d.ShareIn(p.Bucket, p.Role)
		p.peakInstances = p.Instances
		p.lengthsOnly = d.playedTrace != nil && simulate.LengthsOnly(d.playedTrace)
		p.limitsGaps = d.Target.LimitsGaps()
		p.heldBack = d.Has(misses.HeldBack)
		p.missesAlone = d.Has(misses.Alone)
		p.missesOnlyDecoding = d.missesOnlyDecoding()
		p.mayBeInLockStep = d.mayBeInLockStep()

		p.replicasPerServer = d.runPoint.Base.ReplicasPerServer()

		base, policyKey := d.runPoint.Base, p.scopedKey("cluster.scaling.policy")
		p.hasDeployedAutoscaler = p.isAutoscaled() && base.Mentions(policyKey) && !base.Fixes(policyKey)

		if s := d.run.Summary.Scaling; s != nil && p.isAutoscaled() && i < len(s.Pools) && !p.IndependentRanks() {
			p.peakInstances = max(1, s.Pools[i].Max)
		}
		pools = append(pools, p)
	}
	return pools
}

// missesOnlyDecoding reports whether every missed limit is on TPOT or ITL. A limit on a user's tokens per second is
// one on TPOT.
func (d *Diagnosis) missesOnlyDecoding() bool {
	isMissed := func(l *misses.Latency) bool { return l != nil && l.Missed > 0 }
	if !isMissed(d.TPOT) || slices.ContainsFunc([]*misses.Latency{d.TTFT, d.E2E, d.Makespan}, isMissed) {
		return false
	}

	// The breakdowns above cover only the tightest objective.
	return !slices.ContainsFunc(d.Objectives, func(r metrics.ObjectiveResult) bool {
		return r.Missed() && !r.LimitsDecoding()
	})
}

// mayBeInLockStep reports whether the run's requests may keep arriving together, as those of a batch job or of a fixed
// number of clients do. Random arrivals, logged ones and users who pause do not.
func (d *diagnoser) mayBeInLockStep() bool {
	load := d.run.Summary.Load
	if load == nil || load.Concurrency != nil || load.IsJob() {
		return true
	}
	return d.Findings.Has("lock_step") || d.Findings.Has("no_pauses")
}

// bottlenecks returns up to four pools whose settings are varied, starting with the one that delayed the most misses. A
// pool qualifies if it delayed at least a tenth of the misses. If lost calls are a cause, every pool qualifies.
func (d *diagnoser) bottlenecks(pools []*tunablePool) []*tunablePool {
	const minMissFraction, maxPools = 0.1, 4
	list := slices.DeleteFunc(slices.Clone(pools), func(p *tunablePool) bool {
		return p.missFraction < minMissFraction && !d.Has(misses.Lost)
	})
	slices.SortStableFunc(list, func(a, b *tunablePool) int {
		return cmp.Compare(b.missFraction, a.missFraction)
	})
	return list[:min(len(list), maxPools)]
}

// candidates lists the single changes that apply to the run.
func (d *diagnoser) candidates() (list []candidate) {
	pools := d.pools()
	bottlenecks := d.bottlenecks(pools)
	add := func(p *tunablePool, candidates []candidate) {
		for _, c := range candidates {
			c.poolName = p.Name
			list = append(list, c)
		}
	}

	for _, p := range bottlenecks {
		add(p, d.adapterSlotCandidates(p))
		add(p, slices.Concat(p.routerCandidates(), p.schedulerCandidates(), p.kvCacheCandidates(),
			p.cudaGraphCandidates(), p.tpCandidates(), p.sizeCandidates(), p.rebalanceCandidates(pools)))
	}

	// Also resize the other pool of a bottleneck's bucket, so that the table shows whether prefill or decode lacks
	// capacity. Behind a concurrency limit, any pool may lack it without having delayed a request.
	for _, p := range pools {
		inSameBucket := func(bottleneck *tunablePool) bool { return bottleneck.Bucket == p.Bucket }
		mayLackCapacity := d.overload.IsAtLimit || slices.ContainsFunc(bottlenecks, inSameBucket)
		if !slices.Contains(bottlenecks, p) && mayLackCapacity {
			add(p, p.sizeCandidates())
		}
	}

	return slices.Concat(d.concurrencyCandidates(), list,
		d.priorityCandidates(pools), d.contextCandidates(pools), d.tierCandidates(), d.transferCandidates())
}

// adapterSlotCandidates raises a pool's LoRA slots, if any request waited for one.
func (d *diagnoser) adapterSlotCandidates(p *tunablePool) (list []candidate) {
	if d.run.Summary.AdapterWait == nil {
		return nil
	}

	traffic := d.trialBuilder.Trace(d.runPoint.Base)
	for _, slots := range sweep.MoreAdapterSlots(d.runPoint.Plan, p.Pool, traffic) {
		list = append(list, newCandidate(newSetting(p.scopedKey(tunable.MaxLoRAs), slots)))
	}
	return list
}

// routerCandidates tries other routers if there are several ranks to choose from. It skips those that look for cached
// prefixes in a decode pool, which computes no prompts, and for a trace with only lengths, which has no cache hits.
func (p *tunablePool) routerCandidates() (list []candidate) {
	if p.peakInstances*p.Engine.DPSize == 1 {
		return nil
	}

	modes := []string{"least_loaded"}
	if p.Role != metrics.DecodePool && !p.lengthsOnly {
		modes = append(modes, "cache_aware", "kv_router")
	}

	for _, mode := range modes {
		if mode != p.Router.Mode {
			list = append(list, newCandidate(newSetting(p.scopedKey(tunable.Router), mode)))
		}
	}
	return list
}

// schedulerCandidates varies the limits of a pass. It raises max_num_seqs to 256, or doubles a value of 256 or more if
// calls were held back. A pool that computes prompts gets chunked prefill if that is off and the engine is not SGLang.
// Otherwise such a pool gets token budgets of 512, 2,048 and 8,192 for each rank, vLLM's cap on one prompt at a quarter
// of the budget, and SGLang's mixed chunks.
//
// If only decoding is too slow, it does not try the cap, nor a larger budget for clients in lock step. Both lower their
// TPOT by letting equal prompts prefill together, which moves the wait into the TTFT. Under independent arrivals a
// larger budget can really help, because a prompt then takes fewer passes, each of which reads the weights.
func (p *tunablePool) schedulerCandidates() (list []candidate) {
	const usualSeqs, minChunk = 256, 256
	engine := &p.Engine
	if engine.MaxNumSeqs < usualSeqs {
		list = append(list, newCandidate(newSetting(p.scopedKey(tunable.MaxNumSeqs), usualSeqs)))
	} else if p.heldBack {
		list = append(list, newCandidate(newSetting(p.scopedKey(tunable.MaxNumSeqs), 2*engine.MaxNumSeqs)))
	}

	if p.Role == metrics.DecodePool {
		return list
	}
	if !engine.EnableChunkedPrefill && engine.Backend != "sglang" {
		return append(list, newCandidate(newSetting(p.scopedKey("engine.enable_chunked_prefill"), true)))
	}

	key, sharedByRanks := tunable.TokenBudget(engine.Backend)
	ranks := 1
	if sharedByRanks {
		ranks = engine.DPSize
	}

	budgets := tunable.TokenBudgets()
	if p.limitsGaps {
		budgets = append(budgets, tunable.ShortGapBudget)
	}
	isChunked := engine.EnableChunkedPrefill && p.TokenBudget() > 0
	if p.missesOnlyDecoding && p.mayBeInLockStep && isChunked {
		budgets = slices.DeleteFunc(budgets, func(budget int) bool { return budget*ranks > p.TokenBudget() })
	}
	for _, budget := range budgets {
		if budget*ranks != p.TokenBudget() {
			list = append(list, newCandidate(newSetting(p.scopedKey(key), budget*ranks)))
		}
	}

	chunk := max(minChunk, p.TokenBudget()/4)
	if p.UnderVLLM() && chunk < p.TokenBudget() && !p.missesOnlyDecoding {
		list = append(list, newCandidate(newSetting(p.scopedKey("engine.vllm.long_prefill_token_threshold"), chunk)))
	}
	if engine.Backend == "sglang" &&
		!engine.SGLang.MixedChunk &&
		p.Role == metrics.Aggregated &&
		engine.Speculative == nil {
		list = append(list, newCandidate(newSetting(p.scopedKey("engine.sglang.enable_mixed_chunk"), true)))
	}
	return list
}

// kvCacheCandidates turns on prefix caching, and enlarges the KV cache: with 90 % of the GPU's memory, with all blocks
// that fit, or with fp8. The pools of a prefill/decode pair must agree on the format, so fp8 for both is left to
// transferCandidates.
func (p *tunablePool) kvCacheCandidates() (list []candidate) {
	engine := &p.Engine
	if !engine.EnablePrefixCaching && p.Role != metrics.DecodePool {
		list = append(list, newCandidate(newSetting(p.scopedKey("engine.enable_prefix_caching"), true)))
	}

	if p.Memory == nil {
		return list
	}

	const usualUtilization = 0.9
	if engine.GPUMemoryUtilization < usualUtilization && p.UnderVLLM() {
		list = append(list, newCandidate(newSetting(p.scopedKey(tunable.GPUMemoryUtilization), usualUtilization)))
	}

	// Enlarge a cache that is well below what fits. If SGLang's max_total_tokens caps the cache, raise that key instead
	// of the number of blocks.
	if fittingBlocks := p.Memory.Blocks; float64(engine.NumGPUBlocks) < usualUtilization*float64(fittingBlocks) {
		largerCache := newSetting(p.scopedKey(tunable.Blocks), fittingBlocks)
		if maxTokens := engine.SGLang.MaxTotalTokens; maxTokens != nil &&
			*maxTokens/engine.BlockSize == engine.NumGPUBlocks {
			largerCache = newSetting(p.scopedKey("engine.sglang.max_total_tokens"), fittingBlocks*engine.BlockSize)
		}
		list = append(list, newCandidate(largerCache))
	}

	if p.fp8HalvesCache() && p.Role == metrics.Aggregated {
		list = append(list, newCandidate(newSetting(p.scopedKey(tunable.KVCache), "fp8")).withTradeoff(fp8Tradeoff))
	}
	return list
}

// cudaGraphCandidates turns CUDA graphs on for a pool that runs without them.
func (p *tunablePool) cudaGraphCandidates() []candidate {
	if size := p.Latency.GraphTokens; size == nil || *size > 0 {
		return nil
	}
	c := newCandidate(newSetting(p.scopedKey("latency.max_cudagraph_capture_size"), "null"))
	return []candidate{c.withTradeoff("CUDA graphs need memory; remove --enforce-eager, -O0, the graph mode NONE or --disable-cuda-graph")}
}

const fp8Tradeoff = "an FP8 KV cache can change outputs"

// fp8HalvesCache reports whether the pool has a 16-bit KV cache, and can be simulated with an fp8 one instead.
func (p *tunablePool) fp8HalvesCache() bool {
	return p.UsesRoofline() &&
		p.GPU != nil &&
		p.GPU.FP8 > 0 &&
		p.Sharded != nil &&
		slices.Contains([]string{"bf16", "fp16"}, p.Sharded.Cache.Name)
}

// tpCandidates doubles and halves the tensor parallelism, on the same GPUs if possible: 4 instances at TP 2 become 2 at
// TP 4, or 8 at TP 1. An instance stays within one node or NVLink domain. Only the roofline can predict the times
// of another layout, so pools with other latency models get none.
func (p *tunablePool) tpCandidates() (list []candidate) {
	if !p.UsesRoofline() || p.GPU == nil || p.isAutoscaled() {
		return nil
	}

	addLayout := func(tp, instances int) {
		c := newCandidate(newSetting(p.scopedKey(tunable.TensorParallel), tp))
		if instances != p.Instances {
			c.settings = append(c.settings, newSetting(p.scopedKey(tunable.Instances), instances))
		}
		list = append(list, c)
	}

	tp := p.Engine.TensorParallelSize
	if 2*tp <= max(deploy.NodeGPUs(nil), p.GPU.Domain) {
		addLayout(2*tp, (p.Instances+1)/2)

		// Calls that miss even alone need faster instances, and the load may still need as many as before.
		if p.missesAlone && p.Instances > 1 {
			addLayout(2*tp, p.Instances)
		}
	}
	if tp%2 == 0 {
		addLayout(tp/2, 2*p.Instances)
	}
	return list
}

func quarterMore(n int) int { return n + (n+3)/4 }

// sizeCandidates tries a quarter more instances, in whole servers, and twice as many. For an autoscaled pool, it counts from
// the peak and makes that number the minimum. It also tries the peak itself as the minimum.
func (p *tunablePool) sizeCandidates() (list []candidate) {
	serverSize := max(1, p.replicasPerServer)
	numServers := (quarterMore(p.peakInstances) + serverSize - 1) / serverSize
	counts := slices.Compact([]int{numServers * serverSize, 2 * p.peakInstances})
	if p.isAutoscaled() && p.peakInstances > p.Scaling.Min {
		counts = append(counts, p.peakInstances)
	}

	for _, n := range counts {
		list = append(list, p.sizeCandidate(n))
	}
	return list
}

// sizeCandidate gives the pool n instances, or at least n if it is autoscaled.
func (p *tunablePool) sizeCandidate(n int) candidate {
	if p.Scaling.Policy == "planner" {
		return p.plannerFloor(n)
	}

	// A number of instances would replace a deployment's autoscaler, whose pool starts at its minimum anyway.
	var c candidate
	if !p.hasDeployedAutoscaler {
		c = newCandidate(newSetting(p.scopedKey(tunable.Instances), n))
	}

	if p.isAutoscaled() {
		c.settings = append(c.settings, newSetting(p.scopedKey("cluster.scaling.min"), n))
	}
	if maxInstances := p.Scaling.Max; p.isAutoscaled() && maxInstances != nil && *maxInstances < n {
		c.settings = append(c.settings, newSetting(p.scopedKey("cluster.scaling.max"), n))
	}
	return c
}

// plannerFloor makes Dynamo's Planner keep at least n instances. If the Planner has a GPU budget, the budget grows by
// the GPUs of the instances beyond the run's peak.
func (p *tunablePool) plannerFloor(n int) candidate {
	const section = "cluster.scaling.planner."
	role := map[metrics.Pool]string{metrics.PrefillPool: "prefill_", metrics.DecodePool: "decode_"}[p.Role]
	c := newCandidate(newSetting(section+role+"min_endpoint", n))
	if budget := p.Scaling.Planner.MaxGPUBudget; budget >= 0 && n > p.peakInstances {
		c.settings = append(c.settings,
			newSetting(section+"max_gpu_budget", budget+(n-p.peakInstances)*int(p.GPUs())))
	}
	return c
}

// rebalanceCandidates moves GPUs to the pool from a donor. Among the pools that have the same GPU type and delayed less
// than a tenth of the misses, the donor is the one with the most spare GPUs. It keeps at least one instance. A small
// move grows the pool by up to a quarter, and a large move by up to its present size. Autoscaled pools take no part.
func (p *tunablePool) rebalanceCandidates(pools []*tunablePool) (list []candidate) {
	const donorMissLimit = 0.1
	spareGPUs := func(o *tunablePool) int64 { return int64(o.Instances-1) * o.GPUs() }
	donors := slices.DeleteFunc(slices.Clone(pools), func(o *tunablePool) bool {
		return o == p ||
			o.missFraction >= donorMissLimit ||
			o.isAutoscaled() ||
			o.GPUName() != p.GPUName() ||
			spareGPUs(o) < p.GPUs()
	})
	if p.isAutoscaled() || len(donors) == 0 {
		return nil
	}

	donor := slices.MaxFunc(donors, func(a, b *tunablePool) int {
		return cmp.Compare(spareGPUs(a), spareGPUs(b))
	})
	maxAdded := int(spareGPUs(donor) / p.GPUs())
	for _, added := range slices.Compact([]int{
		min(quarterMore(p.Instances)-p.Instances, (maxAdded+1)/2),
		min(p.Instances, maxAdded),
	}) {
		// The donor gives up whole instances, so round up.
		removed := int((int64(added)*p.GPUs() + donor.GPUs() - 1) / donor.GPUs())
		list = append(list, newCandidate(
			newSetting(p.scopedKey(tunable.Instances), p.Instances+added),
			newSetting(donor.scopedKey(tunable.Instances), donor.Instances-removed),
		))
	}
	return list
}

// priorityCandidates turns on priority scheduling in all pools that lack it, if the calls differ in their priorities.
func (d *diagnoser) priorityCandidates(pools []*tunablePool) []candidate {
	var c candidate
	for _, p := range pools {
		switch e := &p.Engine; {
		case e.Backend == "vllm" && e.VLLM.Policy != "priority":
			c.settings = append(c.settings, newSetting(p.scopedKey("engine.vllm.policy"), "priority"))
		case e.Backend == "sglang" && !e.SGLang.Priorities:
			c.settings = append(c.settings, newSetting(p.scopedKey("engine.sglang.enable_priority_scheduling"), true))
		}
	}

	if c.settings == nil || len(d.priorities) < 2 {
		return nil
	}
	return []candidate{c}
}

// contextCandidates lifts max_model_len in all pools where it is below the longest call. It removes the limit, or sets
// the limit to the model's context length if the call is longer still. No change lengthens the model's own context.
func (d *diagnoser) contextCandidates(pools []*tunablePool) []candidate {
	var c candidate
	for _, p := range pools {
		limit := p.Engine.MaxModelLen
		longest := d.maxTokensByBucket[p.Bucket]
		modelContextLen := p.modelContextLen()
		switch key := p.scopedKey(tunable.MaxModelLen); {
		case limit == nil || *limit >= min(longest, modelContextLen):
		case longest > modelContextLen:
			c.settings = append(c.settings, newSetting(key, modelContextLen))
		default:
			c.settings = append(c.settings, newSetting(key, "null"))
		}
	}

	if c.settings == nil {
		return nil
	}
	return []candidate{c}
}

// transferCandidates changes what the prefill and decode pools share: the format of the KV cache and, if the transfer
// is a cause, the speed of the link between them.
func (d *diagnoser) transferCandidates() (list []candidate) {
	var fp8 candidate
	for _, p := range d.pools() {
		if p.Role != metrics.Aggregated && p.fp8HalvesCache() {
			fp8.settings = append(fp8.settings, newSetting(p.scopedKey(tunable.KVCache), "fp8"))
		}
	}
	if fp8.settings != nil {
		list = append(list, fp8.withTradeoff(fp8Tradeoff))
	}

	if !d.Has(misses.SlowTransfer) {
		return list
	}
	if gbps := d.runPoint.Plan.Transfer.GBps; gbps != nil {
		list = append(list, newCandidate(newSetting("cluster.transfer.gbps", linkSpeedup**gbps)).
			withTradeoff("links that are four times as fast"))
		if d.runPoint.Plan.Pools[0].GPU != nil {
			list = append(list, newCandidate(newSetting("cluster.transfer.gbps", "null")).
				withTradeoff("KV moves over the network cards of all GPUs"))
		}
	}
	return list
}
