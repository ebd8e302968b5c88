package simulate

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestHostMemoryIsCountedInBlocksOfOneRank(t *testing.T) {
	const blocksPerGiB = (1 << 30) / (16 * llamaTokenBytes) // 512
	one := rooflinePool(t, llamaOnH100)
	replicated := rooflinePool(t, "vllm h100 llama-3.1-8b 16") // two GPUs for each KV head

	for name, c := range map[string]struct {
		pool  Pool
		cache cluster.CacheSettings
		ranks int
		want  int
	}{
		"blocks":           {one, cluster.CacheSettings{L1Blocks: 77}, 4, 77},
		"ratio":            {one, cluster.CacheSettings{L1Ratio: 3}, 4, 3 * one.Engine.NumGPUBlocks},
		"GiB":              {one, cluster.CacheSettings{L1GiB: 10}, 1, 10 * blocksPerGiB},
		"GiB of 4 ranks":   {one, cluster.CacheSettings{L1GiB: 10}, 4, 10 * blocksPerGiB / 4},
		"replicated heads": {replicated, cluster.CacheSettings{L1GiB: 10}, 1, 10 * blocksPerGiB / 2},
		"endless":          {one, cluster.CacheSettings{L1GiB: 1e12}, 1, math.MaxInt32},
		// Half of its layers have windows, which the host keeps only at resume points.
		"windows": {rooflinePool(t, "vllm h100 gpt-oss-20b 1"), cluster.CacheSettings{L1Blocks: 100}, 1, 200},
	} {
		got := HostBlocks(&c.pool.Deployment, &c.cache, c.ranks)
		expect.Same(t, name, got, c.want)
	}

	// Each of 3 ranks has a cache of 1 GiB, which the host holds twice.
	replicated.Engine.DPSize = 3
	replicated.Engine.NumGPUBlocks = blocksPerGiB
	expect.Near(t, "GiB for 5 times the cache", replicated.HostGiB(&cluster.CacheSettings{L1Ratio: 5}), 5*3*2)
}

func TestOnlyPoolsThatReusePrefixesHaveLowerTiers(t *testing.T) {
	uncached := func(p *Pool) { p.Engine.EnablePrefixCaching = false }
	type tiers struct{ host, store bool }
	for want, pools := range map[tiers][]Pool{
		{host: true, store: true}: {
			fixedLatencyPool(t, 1),
			fixedLatencyPool(t, 1, asPrefill, underSGLang),
			fixedLatencyPool(t, 1, uncached),
		},
		{host: true, store: false}: {fixedLatencyPool(t, 1, asDecode)},
		{host: false, store: false}: {
			fixedLatencyPool(t, 1, asDecode, underSGLang),
			fixedLatencyPool(t, 1, asDecode, uncached),
		},
	} {
		for i, p := range pools {
			plan := SingleBucketPlan(p)
			plan.Cache = cluster.CacheSettings{
				L1Blocks: 10,
				L1GBps:   1,
				Store:    &cluster.StoreSettings{GiB: new(1.0)},
			}

			cache := p.cacheSettings(plan)
			expect.Equal(t, i, tiers{cache.Host(), cache.Store.On()}, want)
		}
	}
}

func TestTheHostsLinkSetsTheTimeOfLoadsAndStores(t *testing.T) {
	p := rooflinePool(t, llamaOnH100)
	plan := SingleBucketPlan(p)
	plan.Cache.L1GBps = 10
	plan.Cache.L1StoreGBps = 4
	expect.Near(t, "a store without host memory", p.StoreMs(plan), 0)

	plan.Cache.L1Blocks = 10
	expect.Near(t, "a store", p.StoreMs(plan), 1000*llamaTokenBytes/4e9)
	expect.Near(t, "vLLM loads outside the batch", p.LoadMs(plan), 0)

	plan.Cache.L1StoreGBps = 0
	expect.Near(t, "a store at the rate of loads", p.StoreMs(plan), 1000*llamaTokenBytes/10e9)

	for name, other := range map[string]Pool{
		"no GPU":  fixedLatencyPool(t, 1),
		"windows": rooflinePool(t, "vllm h100 gpt-oss-20b 1"),
	} {
		expect.Near(t, name, other.StoreMs(plan), 0)
	}

	sglang := fixedLatencyPool(t, 1, underSGLang)
	expect.Near(t, "16 MB at 10 GB/s", sglang.LoadMs(plan), 1.6)
	expect.Near(t, "no host memory", sglang.LoadMs(SingleBucketPlan(sglang)), 0)

	plan.DerivesHostGBps = true
	expect.Near(t, "75 % of 64 GB/s", float64(p.cacheSettings(plan).L1GBps), 48)
}

func TestAWriteBackCacheGainsNothingFromRoomThatSGLangKeepsFree(t *testing.T) {
	for _, c := range []struct {
		name, rules             string
		chunkTokens, freeBlocks int
	}{
		{"half of a budget is free", "sglang-1.0", 2048, 64},
		{"at most half of the cache is free", "sglang-1.0", 8192, 96},
		{"earlier releases keep nothing free", "sglang-1.0.1", 2048, 0},
	} {
		p := fixedLatencyPool(t, 1, underSGLang, func(p *Pool) {
			p.Engine.Rules = c.rules
			p.Engine.BlockSize = 16
			p.Engine.NumGPUBlocks = 192
			p.Engine.SGLang.ChunkedPrefillSize = c.chunkTokens
		})
		plan := SingleBucketPlan(p)
		plan.Cache = cluster.CacheSettings{L1Blocks: 100, L1GBps: 1, L1Write: "back"}

		expect.Same(t, c.name, p.tierSettings(plan).HostBlocks, 100+192-c.freeBlocks)
	}
}

func TestAWriteBackCacheAddsToThatOfTheGPU(t *testing.T) {
	p := fixedLatencyPool(t, 1, func(p *Pool) { p.Engine.NumGPUBlocks = 30 })
	plan := SingleBucketPlan(p)
	for _, c := range []struct {
		blocks               int
		write                string
		wantHost, wantDevice int
	}{
		{blocks: 100, write: "through", wantHost: 100, wantDevice: 0},
		{blocks: 100, write: "back", wantHost: 130, wantDevice: 30},
		{blocks: 0, write: "back", wantHost: 0, wantDevice: 0},
	} {
		plan.Cache = cluster.CacheSettings{L1Blocks: c.blocks, L1GBps: 1, L1Write: c.write}
		tiers := p.tierSettings(plan)
		expect.Same(t, c, tiers.HostBlocks, c.wantHost)
		expect.Same(t, c, tiers.DeviceBlocks, c.wantDevice)
		expect.Equal(t, "resume blocks without windows", tiers.Wires.ResumeBlocks, 0)
		expect.Equal(t, "split without windows", tiers.Split, 0)
	}

	// A window of 128 tokens fills 8 blocks, in as many layers as have full attention.
	windows := rooflinePool(t, "vllm h100 gpt-oss-20b 1")
	tiers := windows.tierSettings(plan)
	expect.Equal(t, "resume blocks", tiers.Wires.ResumeBlocks, 8)
	expect.Equal(t, "split", tiers.Split, 2)

	p.replicasPerInstance = 4
	plan.Cache = cluster.CacheSettings{L1GiB: 64e8 / (1 << 30), L1GBps: 1}
	expect.Same(t, "6.4 GB for four replicas", p.tierSettings(plan).HostBlocks, 100)
}

// A GiB holds 512 blocks of 2 MiB.
func TestAStoreHoldsOneCopyOfEachBlock(t *testing.T) {
	p := rooflinePool(t, "vllm h100 llama-3.1-8b 2")
	cache := cluster.CacheSettings{Store: &cluster.StoreSettings{GiB: new(3.0)}}
	s := p.storeSetup(&cache)
	expect.Equal(t, "blocks", s.Blocks, 1536)
	expect.Equal(t, "blocks per instance", s.BlocksPerInstance, 0)
	expect.Equal(t, "shared by", s.SharedBy, 0)
	expect.Equal(t, "GB/s", s.GBps, 100)
	expect.Equal(t, "total GB/s", s.TotalGBps, math.Inf(1))
	expect.Equal(t, "latency", s.LatencyMs, 1)
	expect.Equal(t, "smallest read", s.MinBlocks, 0)

	cache.Store = &cluster.StoreSettings{GiBPerGPU: new(5.0), SharedBy: new(3)}
	expect.Same(t, "unsplit", p.storeSetup(&cache).SharedBy, 3)

	p.replicasPerInstance = 2
	s = p.storeSetup(&cache)
	expect.Equal(t, "for each GPU: blocks", s.Blocks, 0)
	expect.Equal(t, "for each GPU: blocks per instance", s.BlocksPerInstance, 5120)
	expect.Equal(t, "for each GPU: shared by", s.SharedBy, 6)

	for page, want := range map[int]int32{
		1:   256,
		64:  4,
		85:  4,
		255: 2,
		256: 1,
	} {
		sglang := fixedLatencyPool(t, 1, underSGLang)
		sglang.Engine.BlockSize = page
		cache.L1Blocks = 0
		expect.Same(t, "without host memory", sglang.storeSetup(&cache).MinBlocks, 0)

		cache.L1Blocks = 1
		cache.L1GBps = 1
		expect.Same(t, "pages for 256 tokens", sglang.storeSetup(&cache).MinBlocks, want)
	}
}

// The run lasts 2 s, and the store's link carries 2 GB/s.
func TestAStoreThatIsBusyForMostOfARunIsNamed(t *testing.T) {
	for _, c := range []struct {
		use  cluster.StoreUse
		want string
	}{
		{cluster.StoreUse{LinkBusyMs: 1000, ReaderBusyMs: 1000, Written: 4e9}, ""},
		{cluster.StoreUse{LinkBusyMs: 1200, ReaderBusyMs: 1800}, "store_bound*busy for 60 % "},
		{cluster.StoreUse{LinkBusyMs: 3000}, "busy for 100 % "},
		{cluster.StoreUse{ReaderBusyMs: 1800}, "store_bound*store for 90 % "},
		{cluster.StoreUse{Written: 5e9}, "store_writes*at 2.5 GB/s"},
	} {
		var found metrics.Findings
		storeBandwidthFindings(&cluster.StoreSetup{TotalGBps: 2}, &c.use, 2000, &found)
		expect.Says(t, c.use, textOf(found), c.want)
	}
}

func TestApproximatedStoresAreNamed(t *testing.T) {
	fixed := &cluster.StoreSettings{GiB: new(1.0)}
	pooled := &cluster.StoreSettings{GiBPerGPU: new(1.0)}

	for i, c := range []struct {
		pool    Pool
		cache   cluster.CacheSettings
		stopped bool
		want    string
	}{
		{pool: fixedLatencyPool(t, 1), cache: cluster.CacheSettings{Store: fixed, L1Write: "back"}, stopped: true},
		{
			pool:  fixedLatencyPool(t, 1),
			cache: cluster.CacheSettings{Store: fixed, L1Write: "back", L1Blocks: 1, L1GBps: 1},
			want:  "write-back",
		},
		{
			pool:  fixedLatencyPool(t, 1, underSGLang),
			cache: cluster.CacheSettings{Store: pooled, L1Blocks: 1, L1GBps: 1},
		},
		{pool: fixedLatencyPool(t, 1, underSGLang), cache: cluster.CacheSettings{Store: fixed}, want: "only through its CPU offload"},
		{pool: fixedLatencyPool(t, 1), cache: cluster.CacheSettings{Store: pooled}, stopped: true, want: "when instances leave"},
	} {
		var found metrics.Findings
		c.pool.approximateStoreFindings(&c.cache, c.stopped, &found)
		expect.Says(t, i, textOf(found), c.want)
	}
}

func TestOnlyTiersThatWereComparedCountAsChecked(t *testing.T) {
	host := func(change func(*cluster.CacheSettings)) cluster.CacheSettings {
		c := cluster.CacheSettings{L1Blocks: 1, L1GBps: 1}
		change(&c)
		return c
	}
	through := host(func(*cluster.CacheSettings) {})
	back := host(func(c *cluster.CacheSettings) { c.L1Write = "back" })
	backToStore := back
	backToStore.Store = &cluster.StoreSettings{GiB: new(1.0)}

	rules := func(name string) func(*Pool) { return func(p *Pool) { p.Engine.Rules = name } }
	vllm := fixedLatencyPool(t, 1, rules("vllm-0.35"))
	sglang := fixedLatencyPool(t, 1, underSGLang, rules("sglang-1.0"))

	const timing, all = "the timing of cache tiers", "cache tiers"
	for i, c := range []struct {
		pool  Pool
		cache cluster.CacheSettings
		want  string
	}{
		{vllm, cluster.CacheSettings{}, ""},
		{fixedLatencyPool(t, 1, asDecode), through, ""},
		{vllm, through, timing},
		{sglang, back, timing},
		{vllm, back, all},
		{sglang, backToStore, all},
		{fixedLatencyPool(t, 1, rules("vllm-0.32")), through, all},
		{vllm, host(func(c *cluster.CacheSettings) { c.RemoteGBps = 1 }), all},
		{vllm, host(func(c *cluster.CacheSettings) { c.LoadPolicy = "cheaper" }), all},
		{rooflinePool(t, "vllm h100 gpt-oss-20b 1"), cluster.CacheSettings{}, ""},
		{rooflinePool(t, "vllm h100 gpt-oss-20b 1"), through, "sliding-window and Mamba layers in KV transfers and cache tiers"},
		{rooflinePool(t, "vllm h100 gpt-oss-20b 1", rules("vllm-0.32")), through, "this model's sliding-window or Mamba layers"},
	} {
		plan := SingleBucketPlan(c.pool)
		plan.Cache = c.cache
		expect.Same(t, i, c.pool.uncheckedCache(plan), c.want)
	}
}

func TestTransfersShareTheLinksOfTheirPool(t *testing.T) {
	aisimulate := func(p *Pool) { p.Engine.Rules = "aisimulate" }
	for i, c := range []struct {
		pool          Pool
		transfer      cluster.TransferSettings
		link, finding string
	}{
		{rooflinePool(t, llamaOnH100), cluster.TransferSettings{GBps: new(7.0)}, "", ""},
		{rooflinePool(t, llamaOnH100), cluster.TransferSettings{}, "", ""},
		{rooflinePool(t, llamaOnH100, asPrefill), cluster.TransferSettings{GBps: new(7.0)}, "7 GB/s per instance", ""},
		{fixedLatencyPool(t, 1, asPrefill, aisimulate), cluster.TransferSettings{GBps: new(7.0)}, "7 GB/s per transfer", ""},
		{rooflinePool(t, "vllm h100 llama-3.1-8b 2", asDecode, aisimulate), cluster.TransferSettings{}, "100 GB/s per instance", ""},
		{rooflinePool(t, llamaOnH100, asDecode, withRanks(2)), cluster.TransferSettings{}, "50 GB/s per DP rank", ""},
		{rooflinePool(t, "vllm rtx-4090 llama-3.1-8b 1", asDecode), cluster.TransferSettings{}, "32 GB/s per instance", "assumed_link*32 GB/s"},
		{fixedLatencyPool(t, 1, asPrefill), cluster.TransferSettings{}, "", "free_transfer*are 1,000 MB"},
		{fixedLatencyPool(t, 1, asPrefill), cluster.TransferSettings{LatencyMs: 1}, "", ""},
		{fixedLatencyPool(t, 1, asDecode), cluster.TransferSettings{}, "", ""},
	} {
		expect.Says(t, i, c.pool.DescribeLink(&c.transfer), c.link)

		var found metrics.Findings
		transferFindings(&c.pool, &c.transfer, &found)
		expect.Says(t, i, textOf(found), c.finding)
	}
}
