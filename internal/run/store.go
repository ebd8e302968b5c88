package run

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
)

const gib = 1 << 30

// StoreBlocks returns how many KV blocks a shared store holds by itself, and how many more for each instance
// that shares it. It has one copy of a block.
func StoreBlocks(d *deploy.Deployment, s *cluster.StoreSettings) (own, perInstance float64) {
	token, _ := d.StoredBytes()
	perGiB := gib / (token * float64(d.Engine.BlockSize))
	size, perGPU := s.Sizes()
	return size * perGiB, perGPU * float64(d.GPUs()) * perGiB
}

// prefetchThreshold is the least hit in tokens that SGLang 1.0 reads from its storage.
const prefetchThreshold = 256

// store returns the pool's shared stores, or nil.
func (p *Pool) store(cache *cluster.CacheSettings) *cluster.StoreSetup {
	s := cache.Store
	if !s.On() {
		return nil
	}
	unlimited := math.Inf(1)
	setup := &cluster.StoreSetup{
		SharedBy:  *cmp.Or(s.SharedBy, new(0)) * max(1, p.replicas),
		GBps:      float64(*cmp.Or(s.GBps, new(setting.Rate(cmp.Or(p.NetworkGBps(), unlimited))))),
		TotalGBps: float64(*cmp.Or(s.TotalGBps, new(setting.Rate(unlimited)))),
		LatencyMs: *cmp.Or(s.LatencyMs, new(1.0)),
	}
	setup.Blocks, setup.BlocksPerInstance = StoreBlocks(&p.Deployment, s)
	if p.underSGLang() && cache.Host() {
		setup.MinBlocks = int32((prefetchThreshold + p.Engine.BlockSize - 1) / p.Engine.BlockSize)
	}
	return setup
}

// summarizeStores adds the figures and the findings of a pool's shared stores to the summary.
func (s *service) summarizeStores(pool int, clockMs float64, summary *metrics.Summary) {
	p := &s.plan.Pools[pool]
	cache := p.cache(s.plan)
	setup := p.store(&cache)
	if setup == nil {
		return
	}
	token, _ := p.StoredBytes()
	blockGiB := token * float64(p.Engine.BlockSize) / gib
	var busiest cluster.StoreUse
	all := new(metrics.StorageSummary)
	for _, u := range s.buckets.StoreUses(int(p.Bucket)) {
		all.Stores++
		all.GiB += float64(float64(u.Size) * blockGiB)
		all.UsedGiB += float64(float64(u.Used) * blockGiB)
		all.WrittenGiB += float64(u.Written / gib)
		all.ReadGiB += float64(u.Read / gib)
		all.RewrittenBlocks += u.Rewritten
		busiest.Written = max(busiest.Written, u.Written)
		busiest.LinkBusyMs = max(busiest.LinkBusyMs, u.LinkBusyMs)
		busiest.ReaderBusyMs = max(busiest.ReaderBusyMs, u.ReaderBusyMs)
		busiest.SlowPrefetches += u.SlowPrefetches
	}
	summary.PerBucket[p.Bucket].Storage = all
	found := &summary.Findings
	if clockMs > 0 {
		all.LinkBusyShare = min(1, busiest.LinkBusyMs/clockMs)
		rateFindings(setup, &busiest, clockMs, found)
	}
	if all.RewrittenBlocks > 0 {
		found.Add("store_evicts", "The shared store evicted at least %s that were requested again, and real stores lose more hits than this LRU once they overflow: %s.",
			human.Plural(all.RewrittenBlocks*int64(p.Engine.BlockSize), "token"),
			advice.On("cluster.cache.storage.gib", "to see what a larger one gains under this load, run reprise sweep with --vary cluster.cache.storage.gib=A,B"))
	}
	if n := busiest.SlowPrefetches; n > 0 && p.underSGLang() {
		found.Add("store_timeout", "%s of the shared store outlasted SGLang's timeout of 1 s plus 0.25 s per 1,024 tokens, after which it computes the rest: the run holds only for --hicache-storage-prefetch-policy wait_complete.",
			human.Plural(n, "read"))
	}
	p.storeLimits(&cache, summary.Scaling.Pools[pool].Stopped > 0 || summary.Faults != nil, found)
}

// rateFindings says where the bandwidth of the busiest store or reader decides a run.
func rateFindings(s *cluster.StoreSetup, busiest *cluster.StoreUse, clockMs float64, found *metrics.Findings) {
	const mostly = 0.5
	if share := busiest.LinkBusyMs / clockMs; share > mostly {
		found.Add("store_bound", "The link of a shared store was busy for %.0f %% of the run, so reads queue: %s.", 100*min(share, 1),
			advice.On("cluster.cache.storage.total_gbps", "check cluster.cache.storage.total_gbps"))
	} else if share := busiest.ReaderBusyMs / clockMs; share > mostly {
		found.Add("store_bound", "A data-parallel rank read from the shared store for %.0f %% of the run, so reads queue: %s.", 100*min(share, 1),
			advice.On("cluster.cache.storage.gbps", "check cluster.cache.storage.gbps"))
	}
	if gbps := busiest.Written / clockMs / 1e6; gbps > s.TotalGBps {
		found.Add("store_writes", "A shared store was written at %.3g GB/s, above its total_gbps of %g, and writes take no time here: a real one would fall behind and give fewer hits.", gbps, s.TotalGBps)
	}
}

// storeLimits names the combinations with a shared store that the simulation only approximates.
func (p *Pool) storeLimits(cache *cluster.CacheSettings, stopped bool, found *metrics.Findings) {
	if cache.Host() && cache.WritesBack() {
		found.Add("approximate_store", "The shared store gets each block when it is computed, whereas under write-back a real one gets it only when the GPU evicts it: the hit rate across instances may be too high.")
	}
	if !cache.Host() && p.underSGLang() {
		found.Add("approximate_store", "SGLang reaches a store only through its CPU offload cache, which this run lacks: %s.",
			advice.On("cluster.cache.l1_ratio", "set cluster.cache.l1_ratio or l1_gib"))
	}
	if _, perGPU := cache.Store.Sizes(); perGPU > 0 && stopped {
		found.Add("approximate_store", "The shared store keeps its size and its blocks when instances leave, whereas one that pools their memory loses their share: the hit rate may be too high.")
	}
}
