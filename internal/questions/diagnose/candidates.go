package diagnose

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/metrics"
)

// setting gives a key a value, which is a YAML text.
type setting struct{ key, value string }

func set(key string, value any) setting { return setting{key, fmt.Sprint(value)} }

// candidate is a change before its trial.
type candidate struct {
	settings []setting
	price    string // what it costs besides GPUs
	pool     string // the name of the pool that it is for; "" for the whole fleet
}

func change(settings ...setting) candidate { return candidate{settings: settings} }

func (c candidate) withPrice(price string) candidate {
	c.price = price
	return c
}

// pool is a pool of the run, with the section of its own keys.
type pool struct {
	*run.Pool
	section     string
	share       float64 // the share of the misses that were delayed in this pool
	peak        int     // the most instances that it had
	heldBack    bool    // the run has the cause held_back
	missesAlone bool    // the run has the cause alone
	lengthsOnly bool    // the trace has no shared prefixes
}

// key turns a key for all pools into the key that sets the same for this pool alone.
func (p *pool) key(name string) string { return tunable.In(p.section, name) }

// positions returns the context length of the pool's model, or the largest int if that is unknown.
func (p *pool) positions() int {
	if p.Sharded == nil || p.Sharded.Model.Positions == 0 {
		return math.MaxInt
	}
	return p.Sharded.Model.Positions
}

func (p *pool) scales() bool { return p.Scaling.Policy != fleet.None }

// pools describes the pools of the run.
func (d *diagnoser) pools() (all []*pool) {
	for i := range d.point.Plan.Pools {
		p := &pool{Pool: &d.point.Plan.Pools[i], section: d.point.Sections[i]}
		p.share = d.ShareIn(p.Bucket, p.Role)
		p.peak = p.Instances
		p.lengthsOnly = d.played != nil && run.LengthsOnly(d.played)
		p.heldBack = d.Has(misses.HeldBack)
		p.missesAlone = d.Has(misses.Alone)
		if s := d.run.Summary.Scaling; s != nil && p.scales() && i < len(s.Pools) && !p.IndependentRanks() {
			p.peak = max(1, s.Pools[i].Max)
		}
		all = append(all, p)
	}
	return all
}

// bottlenecks returns up to four pools whose settings are varied, those that delayed most misses first. A pool
// counts if it delayed a tenth of the misses. If calls were lost, every pool counts.
func (d *diagnoser) bottlenecks(all []*pool) []*pool {
	const leastShare, most = 0.1, 4
	list := slices.DeleteFunc(slices.Clone(all), func(p *pool) bool { return p.share < leastShare && !d.Has(misses.Lost) })
	slices.SortStableFunc(list, func(a, b *pool) int { return cmp.Compare(b.share, a.share) })
	return list[:min(len(list), most)]
}

// candidates lists the single changes that apply to the run.
func (d *diagnoser) candidates() (list []candidate) {
	all := d.pools()
	bottlenecks := d.bottlenecks(all)
	add := func(p *pool, own []candidate) {
		for _, c := range own {
			c.pool = p.Name
			list = append(list, c)
		}
	}
	for _, p := range bottlenecks {
		add(p, slices.Concat(p.routers(), p.scheduling(), p.memory(), p.graphs(), p.layouts(), p.sizes(), p.rebalance(all)))
	}
	for _, p := range all {
		partner := func(s *pool) bool { return s.Bucket == p.Bucket }
		if !slices.Contains(bottlenecks, p) && slices.ContainsFunc(bottlenecks, partner) {
			add(p, p.sizes()) // The table then shows whether prefill or decode is short.
		}
	}
	return slices.Concat(list, d.byPriority(all), d.contexts(all), d.tiers(), d.links())
}

// routers tries least_loaded and cache_aware if there are several ranks to choose from. A decode pool computes no
// prompts, and a trace with only lengths has no cache hits, so these get only the first.
func (p *pool) routers() (list []candidate) {
	if p.peak*p.Engine.DPSize == 1 {
		return nil
	}
	mayHit := p.Role != metrics.DecodePool && !p.lengthsOnly
	for _, mode := range []string{"least_loaded", "cache_aware"} {
		if mode != p.Router.Mode && (mode != "cache_aware" || mayHit) {
			list = append(list, change(set(p.key(tunable.Router), mode)))
		}
	}
	return list
}

// scheduling varies the limits of a pass. It raises max_num_seqs to 256, or doubles a higher one if calls were
// held back. A pool that computes prompts gets chunked prefill if that is off. Otherwise it gets token budgets of
// 512, 2,048 and 8,192 for each rank, vLLM's cap on one prompt at a quarter of the budget, and SGLang's mixed
// chunks.
func (p *pool) scheduling() (list []candidate) {
	const usualSeqs, leastChunk = 256, 256
	e := &p.Engine
	if e.MaxNumSeqs < usualSeqs {
		list = append(list, change(set(p.key(tunable.Sequences), usualSeqs)))
	} else if p.heldBack {
		list = append(list, change(set(p.key(tunable.Sequences), 2*e.MaxNumSeqs)))
	}
	if p.Role == metrics.DecodePool {
		return list
	}
	if !e.EnableChunkedPrefill && e.Backend != "sglang" {
		return append(list, change(set(p.key("engine.enable_chunked_prefill"), true)))
	}
	key, shared := tunable.TokenBudget(e.Backend)
	ranks := 1
	if shared {
		ranks = e.DPSize
	}
	for _, budget := range tunable.TokenBudgets() {
		if budget*ranks != p.TokenBudget() {
			list = append(list, change(set(p.key(key), budget*ranks)))
		}
	}
	if chunk := max(leastChunk, p.TokenBudget()/4); p.UnderVLLM() && chunk < p.TokenBudget() {
		list = append(list, change(set(p.key("engine.vllm.long_prefill_token_threshold"), chunk)))
	}
	if e.Backend == "sglang" && !e.SGLang.MixedChunk && p.Role == metrics.Aggregated && e.Speculative == nil {
		list = append(list, change(set(p.key("engine.sglang.enable_mixed_chunk"), true)))
	}
	return list
}

// memory turns on prefix caching, and enlarges the KV cache: with 90 % of the GPU's memory, with all blocks that
// fit, or with fp8. The pools of a prefill/decode pair must agree on the format, so links changes theirs.
func (p *pool) memory() (list []candidate) {
	e := &p.Engine
	if !e.EnablePrefixCaching && p.Role != metrics.DecodePool {
		list = append(list, change(set(p.key("engine.enable_prefix_caching"), true)))
	}
	if p.Memory == nil {
		return list
	}
	const usualShare = 0.9
	if e.GPUMemoryUtilization < usualShare && p.UnderVLLM() {
		list = append(list, change(set(p.key(tunable.MemoryShare), usualShare)))
	}
	if fit := p.Memory.Blocks; float64(e.NumGPUBlocks) < usualShare*float64(fit) {
		more := set(p.key(tunable.Blocks), fit)
		if most := e.SGLang.MaxTotalTokens; most != nil && *most/e.BlockSize == e.NumGPUBlocks {
			more = set(p.key("engine.sglang.max_total_tokens"), fit*e.BlockSize)
		}
		list = append(list, change(more))
	}
	if p.halvesCache() && p.Role == metrics.Aggregated {
		list = append(list, change(set(p.key(tunable.KVCache), "fp8")).withPrice(fp8Price))
	}
	return list
}

// graphs turns CUDA graphs on for a pool that runs without them.
func (p *pool) graphs() []candidate {
	if size := p.Latency.GraphTokens; size == nil || *size > 0 {
		return nil
	}
	c := change(set(p.key("latency.max_cudagraph_capture_size"), "null"))
	return []candidate{c.withPrice("CUDA graphs need memory; remove --enforce-eager or --disable-cuda-graph")}
}

const fp8Price = "an FP8 KV cache can change outputs"

// halvesCache reports whether an fp8 KV cache is possible, and smaller than the pool's.
func (p *pool) halvesCache() bool {
	return p.UsesRoofline() && p.GPU != nil && p.GPU.FP8 > 0 && p.Sharded != nil && slices.Contains([]string{"bf16", "fp16"}, p.Sharded.Cache.Name)
}

// layouts doubles and halves the tensor parallelism, on the same GPUs if possible: 4 instances at TP 2 become 2 at
// TP 4, or 8 at TP 1. An instance stays within one node or NVLink domain. Only the roofline can predict the times
// of another layout, so pools with other latency models get none.
func (p *pool) layouts() (list []candidate) {
	if !p.UsesRoofline() || p.GPU == nil || p.scales() {
		return nil
	}
	layout := func(tp, instances int) {
		c := change(set(p.key(tunable.TensorParallel), tp))
		if instances != p.Instances {
			c.settings = append(c.settings, set(p.key(tunable.Instances), instances))
		}
		list = append(list, c)
	}
	tp := p.Engine.TensorParallelSize
	if 2*tp <= max(deploy.NodeGPUs(nil), p.GPU.Domain) {
		layout(2*tp, (p.Instances+1)/2)
		if p.missesAlone && p.Instances > 1 { // The instances must be faster, and the load may still need them all.
			layout(2*tp, p.Instances)
		}
	}
	if tp%2 == 0 {
		layout(tp/2, 2*p.Instances)
	}
	return list
}

func quarterMore(n int) int { return n + (n+3)/4 }

// sizes tries a quarter more instances, rounded up, and twice as many. For an autoscaled pool, it counts from the
// peak and makes that number the minimum. It also tries the peak itself as the minimum.
func (p *pool) sizes() (list []candidate) {
	counts := slices.Compact([]int{quarterMore(p.peak), 2 * p.peak})
	if p.scales() && p.peak > p.Scaling.Min {
		counts = append(counts, p.peak)
	}
	for _, n := range counts {
		if p.Scaling.Policy == "planner" {
			list = append(list, p.plannerFloor(n))
			continue
		}
		c := change(set(p.key(tunable.Instances), n))
		if p.scales() {
			c.settings = append(c.settings, set(p.key("cluster.scaling.min"), n))
		}
		if most := p.Scaling.Max; p.scales() && most != nil && *most < n {
			c.settings = append(c.settings, set(p.key("cluster.scaling.max"), n))
		}
		list = append(list, c)
	}
	return list
}

// plannerFloor makes Dynamo's Planner keep n instances, and adds those beyond the peak to its budget.
func (p *pool) plannerFloor(n int) candidate {
	const section = "cluster.scaling.planner."
	role := map[metrics.Pool]string{metrics.PrefillPool: "prefill_", metrics.DecodePool: "decode_"}[p.Role]
	c := change(set(section+role+"min_endpoint", n))
	if budget := p.Scaling.Planner.MaxGPUBudget; budget >= 0 && n > p.peak {
		c.settings = append(c.settings, set(section+"max_gpu_budget", budget+(n-p.peak)*int(p.GPUs())))
	}
	return c
}

// rebalance moves GPUs to the pool from a donor: the pool with the most spare GPUs of the same type among those
// that delayed less than a tenth of the misses. The donor keeps at least one instance. A small move adds up to a
// quarter to the pool, and a large one up to doubles it. Autoscaled pools take no part.
func (p *pool) rebalance(all []*pool) (list []candidate) {
	const spareShare = 0.1
	gpus := func(o *pool) int64 { return int64(o.Instances-1) * o.GPUs() }
	donors := slices.DeleteFunc(slices.Clone(all), func(o *pool) bool {
		return o == p || o.share >= spareShare || o.scales() || o.GPUName() != p.GPUName() || gpus(o) < p.GPUs()
	})
	if p.scales() || len(donors) == 0 {
		return nil
	}
	donor := slices.MaxFunc(donors, func(a, b *pool) int { return cmp.Compare(gpus(a), gpus(b)) })
	most := int(gpus(donor) / p.GPUs())
	for _, n := range slices.Compact([]int{min(quarterMore(p.Instances)-p.Instances, (most+1)/2), min(p.Instances, most)}) {
		given := int((int64(n)*p.GPUs() + donor.GPUs() - 1) / donor.GPUs())
		list = append(list, change(set(p.key(tunable.Instances), p.Instances+n), set(donor.key(tunable.Instances), donor.Instances-given)))
	}
	return list
}

// byPriority turns on priority scheduling in all pools that lack it, if the calls differ in their priorities.
func (d *diagnoser) byPriority(all []*pool) []candidate {
	var c candidate
	for _, p := range all {
		switch e := &p.Engine; {
		case e.Backend == "vllm" && e.VLLM.Policy != "priority":
			c.settings = append(c.settings, set(p.key("engine.vllm.policy"), "priority"))
		case e.Backend == "sglang" && !e.SGLang.Priorities:
			c.settings = append(c.settings, set(p.key("engine.sglang.enable_priority_scheduling"), true))
		}
	}
	if c.settings == nil || len(d.priorities) < 2 {
		return nil
	}
	return []candidate{c}
}

// contexts lifts max_model_len in all pools where it is below the longest call. It removes the limit, or sets the
// model's whole context if the call exceeds even that. No change lengthens the model's own context.
func (d *diagnoser) contexts(all []*pool) []candidate {
	var c candidate
	for _, p := range all {
		limit := p.Engine.MaxModelLen
		longest := d.longest[p.Bucket]
		positions := p.positions()
		switch key := p.key(tunable.Context); {
		case limit == nil || *limit >= min(longest, positions):
		case longest > positions:
			c.settings = append(c.settings, set(key, positions))
		default:
			c.settings = append(c.settings, set(key, "null"))
		}
	}
	if c.settings == nil {
		return nil
	}
	return []candidate{c}
}

// links changes what the prefill and decode pools share: the format of the KV cache and, if the transfer is a
// cause, the speed of the link between them.
func (d *diagnoser) links() (list []candidate) {
	var fp8 candidate
	for _, p := range d.pools() {
		if p.Role != metrics.Aggregated && p.halvesCache() {
			fp8.settings = append(fp8.settings, set(p.key(tunable.KVCache), "fp8"))
		}
	}
	if fp8.settings != nil {
		list = append(list, fp8.withPrice(fp8Price))
	}
	if !d.Has(misses.SlowTransfer) {
		return list
	}
	if gbps := d.point.Plan.Transfer.GBps; gbps != nil {
		list = append(list, change(set("cluster.transfer.gbps", speedup**gbps)).withPrice("links that are four times as fast"))
		if d.point.Plan.Pools[0].GPU != nil {
			list = append(list, change(set("cluster.transfer.gbps", "null")).withPrice("KV moves over the network cards of all GPUs"))
		}
	}
	return list
}
