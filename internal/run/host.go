package run

import (
	"math"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/deploy"
)

// HostBlocks returns how many KV blocks the host memory of one rank holds, if so many ranks share that of an
// instance.
func HostBlocks(d *deploy.Deployment, cache *cluster.CacheSettings, ranks int) int {
	e, blocks := &d.Engine, float64(cache.L1Blocks)
	token, resume := d.StoredBytes()
	switch {
	case cache.L1Ratio > 0:
		blocks = cache.L1Ratio * float64(e.Layout.Tokens(e.NumGPUBlocks, e.BlockSize)/e.BlockSize)
	case cache.L1GiB > 0:
		blocks = cache.L1GiB * (1 << 30) / float64(ranks) / (token * d.HostCopies() * float64(e.BlockSize))
	case resume > 0: // the given blocks have all attention layers
		blocks *= d.TokenBytes() / token
	}
	return int(min(blocks, math.MaxInt32))
}

// tiers returns the settings of the pool's cache tiers and meta store.
func (p *Pool) tiers(plan *Plan) *cluster.TierSettings {
	cache := plan.Cache
	cache.L1Blocks = HostBlocks(&p.Deployment, &cache, max(p.Engine.DPSize, p.replicas))
	token, resume := p.StoredBytes()
	t := cluster.Tiers(&cache, &plan.MetaStore, p.Engine.BlockSize, token)
	if resume > 0 {
		t.Wires.ResumeBlocks, t.Split = int32(min(math.Ceil(resume/t.Wires.BlockBytes), 1<<30)), p.TokenBytes()/token
	}
	return t
}

// storeMs returns the time that a pass waits for each prompt token to reach the host memory. By default
// it waits only on a named GPU, as under LMCache (LMCacheConnectorV1.wait_for_save). With windows or
// states it does not: vLLM keeps their groups only under its OffloadingConnector, which stores in the
// background.
func (p *Pool) storeMs(cache *cluster.CacheSettings) float64 {
	gbps := cache.L1StoreGBps
	token, resume := p.StoredBytes()
	if gbps == 0 && p.Latency.GPU != "" && resume == 0 {
		gbps = cache.L1GBps
	}
	if !cache.Host() || gbps == 0 {
		return 0
	}
	return token / (float64(gbps) * 1e6)
}
