package deploy_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/metrics"
)

// tryResolve is like start, but returns the notes and the error. Without a GPU it has no hardware.
func tryResolve(what string, change func(*serverSpec)) (deploy.Deployment, deploy.Notes, error) {
	s := serverSpec{Settings: engine.Defaults(), latency: latency.Defaults()}
	fmt.Sscan(what, &s.Backend, &s.latency.GPU, &s.latency.ModelName, &s.TensorParallelSize)
	if s.latency.GPU != "" {
		s.latency.Model = "roofline"
	}
	change(&s)

	return deploy.Resolve(nil, s.Settings, s.latency, s.job, func(key string) bool { return slices.Contains(s.set, key) })
}

// withCache returns the deployment with a derived cache of so many GB, in blocks of 1 MB and 16 tokens.
func withCache(d deploy.Deployment, gb float64) deploy.Deployment {
	d.Memory = &capacity.Breakdown{Weights: 16e9, BlockBytes: 1e6, Blocks: int(1000 * gb)}
	d.Engine.NumGPUBlocks = d.Memory.Blocks
	d.Engine.BlockSize = 16
	return d
}

func TestTheOppositeOfATightCacheIsOneGBSmaller(t *testing.T) {
	const llama = "vllm h100 llama-3.1-8b 1"
	for _, c := range []struct {
		what          string
		gb            float64
		context       int
		want, finding string
	}{
		{llama, 4.5, 4096, "0 false", ""},
		{llama, 4, 4096, "3e+09 false", "Only 4.0 GB*by 25 %: *Available KV cache"},
		{llama, 2, 15_992, "1e+09 false", "by 50 %: "}, // half of 1,999 blocks
		{llama, 2, 15_993, "1e+09 true", "by 50 %, and with less the server may not start"},
		{"sglang h100 llama-3.1-8b 1", 2, 30_000, "1e+09 false", "KV Cache is allocated"},
		{"trtllm h100 llama-3.1-8b 1", 1, 16, "0 true", "paged KV cache"},
		{"trtllm h100 llama-3.1-8b 1", 0.5, 16, "0 true", "by 200 %"},
		// Hopper has no FP4, so the server repacks these experts. Their 16 GB outweigh a cache up to that size.
		{"sglang h200 deepseek-v4-flash 4", 16, 16, "0 true", "Only 16.0 GB*such weights (16.0 GB)"},
		{"sglang h200 deepseek-v4-flash 4", 17, 16, "0 false", ""},
		{"sglang b200 deepseek-v4-flash 4", 16, 16, "0 false", ""},
		{"sglang h200 gpt-oss-120b 4", 16, 16, "0 false", ""},
	} {
		d := withCache(mustResolve(t, c.what, withMaxModelLen(c.context)), c.gb)
		expect.Same(t, c, fmt.Sprint(d.TightCache()), c.want)

		finding := ""
		for _, f := range d.StartUp("") {
			if f.Code == "tight_memory" {
				finding = f.Text
			}
		}
		expect.Says(t, c, finding, c.finding)
	}

	stated := withCache(mustResolve(t, llama, nil), 2)
	stated.Engine.NumGPUBlocks = 101
	expect.Same(t, "stated blocks", fmt.Sprint(stated.TightCache()), "0 false")
	expect.Same(t, "stated blocks", stated.SurelyHeld(), 1600)
}

func TestStatedBlocksMayExceedTheEstimateByItsError(t *testing.T) {
	// The error is 1 GB, or a twentieth if that is more.
	for gb, most := range map[float64]int{10: 11_000, 40: 42_000} {
		d := withCache(resolveForUse(t, "vllm h100 llama-3.1-8b 1", standaloneUse), gb)
		d.Engine.NumGPUBlocks = most
		checkRefusal(t, "at the limit", d.Refusals(), "")

		d.Engine.NumGPUBlocks++
		checkRefusal(t, "above it", d.Refusals(), "leave the key out")
	}

	d := resolveForUse(t, "vllm h100 llama-3.1-8b 1", standaloneUse)
	d.Memory = &capacity.Breakdown{Total: 80e9, Weights: 16e9, Runtime: 2e9}
	d.Engine.KVCacheMemoryBytes = 62e9
	checkRefusal(t, "all the room", d.Refusals(), "")

	d.Engine.KVCacheMemoryBytes = 63e9
	checkRefusal(t, "more", d.Refusals(), "is 63.0 GB, but the weights leave 62.0")
	expect.Says(t, "finding", d.StartUp("decode"), "The real server of decode would not start")
}

func TestVLLMRefusesLimitsThatContradictEachOther(t *testing.T) {
	for _, c := range []struct {
		budget, sequences, context, blocks int
		chunked                            bool
		want                               string
	}{
		{256, 256, 1600, 101, true, ""},
		{255, 256, 1600, 101, true, "a token for each sequence"},
		{256, 256, 1601, 101, true, "has room for 1600"},
		{1600, 256, 1600, 101, false, ""},
		{1599, 256, 1600, 101, false, "without chunked prefill"},
		{256, 256, 131072, 9000, true, ""},
	} {
		d := resolveForUse(t, "vllm h100 llama-3.1-8b 1", standaloneUse)
		d = withCache(d, 10)
		e := &d.Engine
		e.MaxNumBatchedTokens, e.MaxNumSeqs = c.budget, c.sequences
		e.MaxModelLen, e.NumGPUBlocks = &c.context, c.blocks
		e.EnableChunkedPrefill = c.chunked

		checkRefusal(t, fmt.Sprint(c), d.Refusals(), c.want)
		if got, want := d.ContextThatFits(), map[int]int{1601: 1024}[c.context]; got != want {
			t.Errorf("%v: the context that fits is %d, want %d", c, got, want)
		}
	}

	for budget, want := range map[int]string{255: "from 255 to 256", 256: ""} {
		d := resolveForUse(t, fmt.Sprint("vllm h100 gemma-3-4b 1 seqs=8 budget=", budget), standaloneUse)
		checkRefusal(t, "an image of 256 tokens", d.Refusals(), want)
	}
}

func TestTheContextThatFitsLeavesAGigabyteSpare(t *testing.T) {
	const tokenBytes = 2 * 32 * 8 * 128 * 2 // keys and values of 32 layers with 8 heads, in bf16
	d := resolveForUse(t, "vllm h100 llama-3.1-8b 1", standaloneUse)
	d.Engine.MaxModelLen = new(1 << 20)

	fits := d.ContextThatFits()

	if spare := (d.Longest() - fits) * tokenBytes; fits%1024 != 0 || spare < 0.999e9 || spare > 1e9+1024*tokenBytes {
		t.Errorf("a context of %d leaves %d bytes", fits, spare)
	}
}

func TestThePoolStatesTheLimitsThatItRunsWith(t *testing.T) {
	d := resolveForUse(t, "vllm h100 llama-3.1-8b 1 seqs=8 budget=512", standaloneUse)
	d.Engine.GPUMemoryUtilization = 0.8
	d.Engine.MaxModelLen = nil

	var got metrics.Deployment
	d.DescribeLimits(&got)
	expect.Same(t, "limits", got, metrics.Deployment{MaxModelLen: 131072, MaxNumSeqs: 8, TokenBudget: 512, MemoryShare: 0.8, KVCacheDtype: "bf16"})

	d.Engine.KVCacheMemoryBytes = 1e9
	got = metrics.Deployment{}
	d.DescribeLimits(&got)
	expect.Same(t, "the share beside a stated cache", got.MemoryShare, 0)
}

func TestTheCacheFollowsFromWhatTheUserStates(t *testing.T) {
	const llama, blockBytes = "vllm h100 llama-3.1-8b 1", 64 * llamaBytes
	defaults := engine.Defaults()
	for i, c := range []struct {
		what   string
		change func(*serverSpec)
		blocks int
		says   string // in the notes or the error
	}{
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes = 10*blockBytes + 1 }, 10, "10 blocks of 64 tokens"},
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes = 2 * blockBytes }, 2, "2 blocks"},
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes = 2*blockBytes - 1 }, 0, "at least 16,777,216 bytes"},
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes, s.VLLM.AutoFit = 10*blockBytes, true }, 10, "context: 576 tokens instead of 131072"},
		{llama, func(s *serverSpec) { s.GPUMemoryUtilization = 1 }, 0, "engine.num_gpu_blocks"},
		{llama, func(s *serverSpec) { s.GPUMemoryUtilization = 1.01 }, 0, "at most 1"},
		{llama, func(s *serverSpec) { s.GPUMemoryUtilization = 0 }, 0, "above 0"},
		{llama, func(s *serverSpec) { s.EnableChunkedPrefill = false }, 0, "max_num_batched_tokens 131072"},
		{"vllm l4 llama-3.1-8b 1", func(s *serverSpec) { s.EnableChunkedPrefill = false }, 0, "does not fit*holds the whole context, 131072 tokens"},
		{"vllm l4 llama-3.1-70b 1", func(s *serverSpec) { s.KVCacheMemoryBytes = 1e9 }, 0, "does not fit"},
		{"vllm l4 llama-3.1-70b 1", func(s *serverSpec) { s.NumGPUBlocks, s.set = 7, []string{"engine.num_gpu_blocks"} }, 7, "defaults of"},
		{"vllm h100 llama-3.1-8b 3", func(*serverSpec) {}, 0, "tensor_parallel_size"},
		{"vllm no-such-gpu llama-3.1-8b 1", func(*serverSpec) {}, 0, "latency.gpu"},
		{"sglang mi300x llama-3.1-8b 1", func(*serverSpec) {}, 0, "15 % of --mem-fraction-static"},
		{"sglang b200 deepseek-v3.2 8", func(*serverSpec) {}, 0, "kv_cache_dtype fp8"},
		{"sglang h200 deepseek-v3 8", func(s *serverSpec) {
			s.Speculative = &engine.Speculative{Method: "mtp", NumTokens: 1}
		}, 0, "speculative_batch*48 requests"},
		// Without a GPU, every backend has the memory of the default blocks of 64 tokens.
		{"trtllm", func(*serverSpec) {}, defaults.NumGPUBlocks * 2, "{[] []}"},
		{"trtllm", func(s *serverSpec) { s.NumGPUBlocks, s.set = 10, []string{"engine.num_gpu_blocks"} }, 10, "The 10 KV blocks hold 320 tokens*32 tokens"},
		{"vllm", func(s *serverSpec) { s.EnableChunkedPrefill, s.MaxModelLen = false, new(99_999) }, defaults.NumGPUBlocks, "max_num_batched_tokens: 99999"},
		{"sglang", func(s *serverSpec) {
			s.BlockSize, s.set, s.SGLang.MaxTotalTokens = 4, []string{"engine.block_size"}, new(8)
		}, 2, "2, by engine.sglang.max_total_tokens"},
		{"sglang", func(s *serverSpec) {
			s.BlockSize, s.set, s.SGLang.MaxTotalTokens = 4, []string{"engine.block_size"}, new(7)
		}, 0, "at least 8"},
	} {
		d, notes, err := tryResolve(c.what, c.change)
		expect.Says(t, i, fmt.Sprint(notes, err), c.says)
		if c.blocks > 0 {
			expect.NoError(t, err)
			expect.Same(t, i, d.Engine.NumGPUBlocks, c.blocks)
		}
	}
}

func TestADecodeServersChunkIsRoundedToItsPages(t *testing.T) {
	for _, c := range [][3]int{{200, 1, 192}, {100, 4, 256}, {-1, 1, -1}} { // chunk, ranks, rounded
		d, _, err := tryResolve("sglang", func(s *serverSpec) {
			s.job, s.set = metrics.DecodePool, []string{"engine.block_size"}
			s.BlockSize = 64
			s.SGLang.ChunkedPrefillSize, s.DPSize = c[0], c[1]
		})
		expect.NoError(t, err)
		expect.Same(t, c, d.TokenBudget(), c[2])
	}
}

func TestReservedStatesThatLeaveNoCacheTakeHalfOfTheRoom(t *testing.T) {
	const what, room = "vllm h100 qwen3.5-27b 1", 10e9
	sequences := func(n int) deploy.Deployment {
		return mustResolve(t, what, func(s *serverSpec) {
			s.Rules, s.MaxModelLen = "vllm-0.32", new(4096)
			s.KVCacheMemoryBytes = room
			s.MaxNumSeqs, s.set = n, []string{"engine.max_num_seqs"}
		})
	}

	few := sequences(10)
	each := few.Memory.States / 10
	expect.Same(t, "few", few.Engine.MaxNumSeqs, 10)
	checkRefusal(t, "few", few.Refusals(), "")

	many := sequences(100)
	expect.Same(t, "lowered and stated", fmt.Sprint(many.Engine.MaxNumSeqs, many.Stated().MaxNumSeqs), fmt.Sprint(int(room/2/each), 100))
	expect.Same(t, "blocks", many.Engine.NumGPUBlocks, int((room-each*float64(many.Engine.MaxNumSeqs))/many.Memory.BlockBytes))
	expect.Same(t, "findings", many.StartUp("").Codes(), "[approximate_cache]")

	// A block of vLLM holds the states of 16 of the 48 Mamba layers.
	blocks := int(room / (each / 3))
	for n, want := range map[int]string{
		blocks:     "",
		blocks + 1: fmt.Sprint("and has ", blocks, ";"),
	} {
		d := sequences(n)
		checkRefusal(t, "states in blocks", d.Refusals(), want)

		d = d.For(deploy.Use{NoFullGraphs: true})
		checkRefusal(t, "without full graphs", d.Refusals(), "")

		d = d.For(standaloneUse)
		d.Latency.GraphTokens = new(0)
		checkRefusal(t, "eager", d.Refusals(), "")
	}
}

func TestADecodeServerOfSGLangKeepsNoPrefixes(t *testing.T) {
	for _, model := range []string{"qwen3.5-27b", "gpt-oss-20b", "qwen3-8b"} {
		for role, caches := range map[metrics.Pool]bool{metrics.PrefillPool: true, metrics.DecodePool: false} {
			d := mustResolve(t, "sglang h100 "+model+" 1", func(s *serverSpec) { s.job = role })
			expect.Equal(t, model+" in "+role.String(), d.Engine.EnablePrefixCaching, caches)
		}
	}
}

func TestTheRanksOfSGLangDivideItsStates(t *testing.T) {
	d := mustResolve(t, "sglang h200 qwen3.5-122b-a10b 2", func(s *serverSpec) {
		s.DPSize, s.SGLang.MaxStates = 2, new(100)
	})
	expect.Same(t, "states of a rank", d.Engine.Layout.States, 50)
}

func TestDeepEPsBuffersLimitABatchAndTakeMemory(t *testing.T) {
	const wide = "sglang h200 deepseek-v3 1 dp=16"
	for what, want := range map[string]int{
		"sglang h200 deepseek-v3 8": 0, "vllm h200 deepseek-v3 1 dp=16": 0, wide + " seqs=200": 0, wide + " a2a=deepep_high_throughput": 0, wide: 256,
	} {
		d := resolveForUse(t, what, standaloneUse)
		expect.Same(t, what, d.SequenceLimit(), want)
	}

	d := resolveForUse(t, wide, standaloneUse)
	for _, c := range [][3]int{{128, 0, 0}, {129, 0, 129}, {999, 7, 128}} { // sequences, drafts, limit
		d.Engine.MaxNumSeqs = c[0]
		d.Engine.Speculative = &engine.Speculative{Method: "mtp", NumTokens: c[1]}
		expect.Same(t, c, d.SequenceLimit(), c[2])
	}

	d.Engine.Speculative = nil
	expect.Says(t, "the largest default graph", d.Needs(), " 512 ")

	d.Latency.GraphTokens = new(200)
	expect.Says(t, "a stated graph", d.Needs(), " 200 ")

	d = d.For(deploy.Use{NamesAllToAll: true})
	expect.Same(t, "another all-to-all", d.Needs(), "[]")

	for what, want := range map[string]bool{
		"sglang h200 deepseek-v3 1 dp=8": true, wide: false, "sglang b200 deepseek-v3 1 dp=8": false, "sglang h200-nvl deepseek-v3 1 dp=8": false, "sglang h200 qwen3-235b-a22b 1 dp=8": false,
	} {
		d := resolveForUse(t, what, standaloneUse)
		expect.Same(t, what, d.GainsByDeepEP(), want)
	}

	// 256 more tokens need four buffers with 7,168 values of 16 bits for each of 256 experts, and their scales.
	low := resolveForUse(t, "vllm h200 deepseek-v3 1 dp=16 a2a=deepep_low_latency", standaloneUse)
	e := low.Stated()
	e.MaxNumBatchedTokens = 512
	larger, err := low.MemoryUnder(e)
	expect.NoError(t, err)
	expect.Near(t, "buffers", low.Memory.Usable-larger.Usable, 256*4*7168*2*256*65/64)

	for budget, want := range map[int]string{511: "[]", 512: "[{NVSHMEM_QP_DEPTH 1026 }]"} {
		low.Engine.MaxNumBatchedTokens = budget
		expect.Same(t, budget, low.Needs(), want)
	}
}

func TestWeightsAreRefusedWhereAShardSplitsTheirGroups(t *testing.T) {
	redundant := func(n int) func(*serverSpec) {
		return func(s *serverSpec) {
			s.MaxModelLen, s.latency.ExpertGPUs, s.latency.Experts = new(4096), 8, &latency.Experts{Redundant: n, Placement: "balanced"}
		}
	}
	format := func(name string) func(*serverSpec) {
		return func(s *serverSpec) { s.MaxModelLen, s.latency.Weights = new(4096), name }
	}

	for i, c := range []struct {
		what   string
		change func(*serverSpec)
		want   string
	}{
		{"sglang h200 qwen3-30b-a3b 8", redundant(8), ""},
		{"sglang h200 qwen3-30b-a3b 8", redundant(4), "divide 132 experts"},
		{"vllm h200 qwen3-30b-a3b 8", redundant(4), ""},
		{"vllm h200 qwen3-30b-a3b 8", format("int4"), ""}, // 768 ÷ 8 is three groups of 32
		{"vllm h200 qwen3-30b-a3b 16", format("int4"), "768 ÷ 16 wide, no multiple of the quantization block of 32"},
		{"vllm h200 qwen2.5-7b 4", format("fp8-block"), ""}, // 18,944 is 148 blocks of 128
		{"vllm h200 qwen2.5-14b 8", format("fp8-block"), "13824 ÷ 8 wide, no multiple of the quantization block of 128"},
		{"vllm h200 qwen2.5-14b 8", format("bf16"), ""},
		{"vllm h200 phi-4 4", format("bf16"), "10 KV heads"},
		{"vllm h200 phi-4 20", format("bf16"), ""},
	} {
		d := mustResolve(t, c.what, c.change)
		checkRefusal(t, fmt.Sprint(i, " ", c.what), d.Refusals(), c.want)
	}
}
