package simulate

import (
	"cmp"
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/radix"
)

// HostBlocks returns how many KV blocks the host memory of one rank holds. ranks is the number of ranks that share the
// host memory of an instance.
func HostBlocks(d *deploy.Deployment, cache *cluster.CacheSettings, ranks int) int {
	e, blocks := &d.Engine, float64(cache.L1Blocks)
	tokenBytes, resumeBytes := d.StoredBytes()
	switch {
	case cache.L1Ratio > 0:
		blocks = cache.L1Ratio * float64(deviceBlocks(e))
	case cache.L1GiB > 0:
		blocks = cache.L1GiB * (1 << 30) / float64(ranks) / (d.HostTokenBytes(cache.L1PerGPU) * float64(e.BlockSize))
	case resumeBytes > 0: // the configured blocks have all attention layers
		blocks *= d.TokenBytes() / tokenBytes
	}
	return int(min(blocks, math.MaxInt32))
}

// HostGiB returns the host memory that an instance needs to hold cache.L1Ratio times the KV cache on its GPUs. It is 0
// if the size of a token is not known.
func (p *Pool) HostGiB(cache *cluster.CacheSettings) float64 {
	tokens := cache.L1Ratio * float64(deviceBlocks(&p.Engine)*p.Engine.BlockSize*p.Engine.DPSize)
	return tokens * p.HostTokenBytes(cache.L1PerGPU) / (1 << 30)
}

// hostStates returns how many Mamba states SGLang keeps in the host memory of a rank, or 0. Their pool grows by the same
// ratio as that of the KV cache (MambaPoolHost).
func (p *Pool) hostStates(plan *Plan) int {
	e, cache := &p.Engine, p.cacheSettings(plan)
	if !cache.Host() || p.ModelDefaults().UnsplitHostCache {
		return 0
	}

	hostBlocks := HostBlocks(&p.Deployment, &cache, max(e.DPSize, p.replicasPerInstance))
	return int(math.Round(float64(e.Layout.States) * float64(hostBlocks) / float64(deviceBlocks(e))))
}

// deviceBlocks returns how many blocks of the lower tiers would fill the KV cache of a rank.
func deviceBlocks(e *engine.Settings) int {
	return e.Layout.Tokens(e.NumGPUBlocks, e.BlockSize) / e.BlockSize
}

// cacheSettings adapts the plan's cache tiers to the pool, which may derive its own host bandwidth. A decode pool has
// no store, and under SGLang or without prefix caching it has no host cache either.
func (p *Pool) cacheSettings(plan *Plan) cluster.CacheSettings {
	cache := plan.Cache
	if plan.DerivesHostGBps {
		cache.L1GBps = cmp.Or(setting.Rate(p.HostGBps()), cluster.CacheDefaults().L1GBps)
	}

	if p.Role == metrics.DecodePool {
		cache.Store = nil
	}

	if p.Role == metrics.DecodePool && (p.underSGLang() || !p.Engine.EnablePrefixCaching) {
		cache.L1Blocks = 0
		cache.L1GiB = 0
		cache.L1Ratio = 0
	}
	return cache
}

func (p *Pool) tierSettings(plan *Plan) *cluster.TierSettings {
	cache := p.cacheSettings(plan)
	cache.L1Blocks = HostBlocks(&p.Deployment, &cache, max(p.Engine.DPSize, p.replicasPerInstance))
	tokenBytes, resumeBytes := p.StoredBytes()

	tiers := cluster.Tiers(&cache, &plan.MetaStore, p.Engine.BlockSize, tokenBytes)
	tiers.Wires.SeparateLoads = plan.SeparateLoads
	tiers.Store = p.storeSetup(&cache)
	tiers.KeepsOutputs = p.underSGLang()
	tiers.KeepsHits = p.UnderVLLM()

	// Under write-back, the host first evicts blocks that the GPU also holds, so the two capacities add up. The room
	// that the engine keeps free on the GPU holds nothing.
	if cache.Host() && cache.WritesBack() {
		numBlocks, blockSize := deviceBlocks(&p.Engine), p.Engine.BlockSize
		tiers.DeviceBlocks = numBlocks - radix.MeanTokensFreedAhead(&p.Engine, numBlocks*blockSize)/blockSize
		tiers.HostBlocks = min(tiers.HostBlocks+tiers.DeviceBlocks, math.MaxInt32)
	}
	if resumeBytes > 0 {
		tiers.Wires.ResumeBlocks = int32(min(math.Ceil(resumeBytes/tiers.Wires.BlockBytes), 1<<30))
		tiers.Split = p.TokenBytes() / tokenBytes
	}
	return tiers
}

// underSGLang reports whether the pool follows SGLang's own rules, and so those of HiCache.
func (p *Pool) underSGLang() bool { return strings.HasPrefix(p.Engine.Rules, "sglang") }

// StoreMs returns the time that a pass waits for each prompt token to reach the host memory, as under LMCache
// (LMCacheConnectorV1.wait_for_save). Saved runs may have an L1StoreGBps of 0. On a named GPU that means the bandwidth
// of loads, unless the model has sliding windows or recurrent states.
func (p *Pool) StoreMs(plan *Plan) float64 {
	cache := p.cacheSettings(plan)
	gbps := cache.L1StoreGBps
	tokenBytes, resumeBytes := p.StoredBytes()
	if gbps == 0 && p.Latency.GPU != "" && resumeBytes == 0 {
		gbps = cache.L1GBps
	}

	if !cache.Host() || gbps == 0 {
		return 0
	}
	return tokenBytes / (float64(gbps) * 1e6)
}
