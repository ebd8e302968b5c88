package diagnose

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/deploy"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/tunable"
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

func (c candidate) at(price string) candidate {
	c.price = price
	return c
}

// pool is a pool of the run, with the section of its own keys.
type pool struct {
	*run.Pool
	section string
	share   float64 // of the misses that lost their time here
	peak    int     // the most instances that it had
	full    bool    // calls were held back
	tooSlow bool    // calls miss even alone
}

// key returns the key that gives the pool alone a value of a key for all pools.
func (p *pool) key(name string) string { return tunable.In(p.section, name) }

// positions returns the context of the pool's model.
func (p *pool) positions() int {
	if p.Sharded == nil || p.Sharded.Model.Positions == 0 {
		return math.MaxInt
	}
	return p.Sharded.Model.Positions
}

func (p *pool) scales() bool { return p.Scaling.Policy != fleet.None }

// pools describes the pools of the run.
func (q *inquiry) pools() (all []*pool) {
	for i := range q.point.Plan.Pools {
		p := &pool{Pool: &q.point.Plan.Pools[i], section: q.point.Sections[i]}
		p.share = q.ShareIn(p.Bucket, p.Role)
		p.peak = p.Instances
		p.full = q.Has(misses.HeldBack)
		p.tooSlow = q.Has(misses.Alone)
		if s := q.run.Summary.Scaling; s != nil && p.scales() && i < len(s.Pools) && !p.IndependentRanks() {
			p.peak = max(1, s.Pools[i].Max)
		}
		all = append(all, p)
	}
	return all
}

// suspects returns the pools whose settings are varied: those that delayed most misses, or all if calls were lost.
func (q *inquiry) suspects(all []*pool) []*pool {
	const leastShare, most = 0.1, 4
	list := slices.DeleteFunc(slices.Clone(all), func(p *pool) bool { return p.share < leastShare && !q.Has(misses.Lost) })
	slices.SortStableFunc(list, func(a, b *pool) int { return cmp.Compare(b.share, a.share) })
	return list[:min(len(list), most)]
}

// candidates lists the single changes that apply to the run.
func (q *inquiry) candidates() (list []candidate) {
	all := q.pools()
	suspects := q.suspects(all)
	add := func(p *pool, own []candidate) {
		for _, c := range own {
			c.pool = p.Name
			list = append(list, c)
		}
	}
	for _, p := range suspects {
		add(p, slices.Concat(p.routers(), p.scheduling(), p.memory(), p.layouts(), p.sizes(), p.takes(all)))
	}
	for _, p := range all {
		partner := func(s *pool) bool { return s.Bucket == p.Bucket }
		if !slices.Contains(suspects, p) && slices.ContainsFunc(suspects, partner) {
			add(p, p.sizes()) // so that the table shows which side is short
		}
	}
	return slices.Concat(list, q.contexts(all), q.tiers(), q.links())
}

func (p *pool) routers() (list []candidate) {
	if p.peak*p.Engine.DPSize == 1 {
		return nil
	}
	for _, mode := range []string{"least_loaded", "cache_aware"} {
		if mode != p.Router.Mode && (mode != "cache_aware" || p.Role != metrics.DecodePool) {
			list = append(list, change(set(p.key(tunable.Router), mode)))
		}
	}
	return list
}

// scheduling varies the token budget and the number of running calls.
func (p *pool) scheduling() (list []candidate) {
	const usualSeqs, leastChunk = 256, 256
	e := &p.Engine
	if e.MaxNumSeqs < usualSeqs {
		list = append(list, change(set(p.key(tunable.Sequences), usualSeqs)))
	} else if p.full {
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

// memory gives the KV cache more room, and turns it on for prefixes.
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
		list = append(list, change(set(p.key("engine.gpu_memory_utilization"), usualShare)))
	}
	if fit := p.Memory.Blocks; float64(e.NumGPUBlocks) < usualShare*float64(fit) {
		list = append(list, change(set(p.key("engine.num_gpu_blocks"), fit)))
	}
	if p.halvesCache() && p.Role == metrics.Aggregated {
		list = append(list, change(set(p.key(tunable.KVCache), "fp8")).at(fp8Price))
	}
	return list
}

const fp8Price = "an fp8 KV cache can change answers"

// halvesCache reports whether an fp8 KV cache is possible, and smaller than the pool's.
func (p *pool) halvesCache() bool {
	return p.UsesRoofline() && p.GPU != nil && p.GPU.FP8 > 0 && p.Sharded != nil && slices.Contains([]string{"bf16", "fp16"}, p.Sharded.Cache.Name)
}

// layouts doubles and halves the tensor parallelism, on the same GPUs if possible. Only the roofline prices that.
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
		if p.tooSlow && p.Instances > 1 { // faster instances, and as many
			layout(2*tp, p.Instances)
		}
	}
	if tp%2 == 0 {
		layout(tp/2, 2*p.Instances)
	}
	return list
}

func quarterMore(n int) int { return n + (n+3)/4 }

// sizes adds a quarter more instances, and as many again. A pool that scales keeps them from the start.
func (p *pool) sizes() (list []candidate) {
	counts := slices.Compact([]int{quarterMore(p.peak), 2 * p.peak})
	if p.scales() && p.peak > p.Scaling.Min {
		counts = append(counts, p.peak)
	}
	for _, n := range counts {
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

// takes moves GPUs to the pool from the largest one of their kind that delayed hardly any miss.
func (p *pool) takes(all []*pool) (list []candidate) {
	const spareShare = 0.1
	gpus := func(o *pool) int64 { return int64(o.Instances-1) * o.GPUs() }
	givers := slices.DeleteFunc(slices.Clone(all), func(o *pool) bool {
		return o == p || o.share >= spareShare || o.scales() || o.GPUName() != p.GPUName() || gpus(o) < p.GPUs()
	})
	if p.scales() || len(givers) == 0 {
		return nil
	}
	giver := slices.MaxFunc(givers, func(a, b *pool) int { return cmp.Compare(gpus(a), gpus(b)) })
	most := int(gpus(giver) / p.GPUs())
	for _, n := range slices.Compact([]int{min(quarterMore(p.Instances)-p.Instances, (most+1)/2), min(p.Instances, most)}) {
		given := int((int64(n)*p.GPUs() + giver.GPUs() - 1) / giver.GPUs())
		list = append(list, change(set(p.key(tunable.Instances), p.Instances+n), set(giver.key(tunable.Instances), giver.Instances-given)))
	}
	return list
}

// contexts lifts max_model_len in all pools where it is below a call, as far as the model allows.
func (q *inquiry) contexts(all []*pool) []candidate {
	var c candidate
	for _, p := range all {
		limit, longest, positions := p.Engine.MaxModelLen, q.longest[p.Bucket], p.positions()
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

// links changes what both sides of a hand-off share: the format of the KV cache, and the link.
func (q *inquiry) links() (list []candidate) {
	var fp8 candidate
	for _, p := range q.pools() {
		if p.Role != metrics.Aggregated && p.halvesCache() {
			fp8.settings = append(fp8.settings, set(p.key(tunable.KVCache), "fp8"))
		}
	}
	if fp8.settings != nil {
		list = append(list, fp8.at(fp8Price))
	}
	if !q.Has(misses.SlowTransfer) {
		return list
	}
	if gbps := q.point.Plan.Transfer.GBps; gbps != nil {
		list = append(list, change(set("cluster.transfer.gbps", faster**gbps)).at("links that are four times as fast"))
		if q.point.Plan.Pools[0].GPU != nil {
			list = append(list, change(set("cluster.transfer.gbps", "null")).at("KV moves over the network cards of all GPUs"))
		}
	}
	return list
}
