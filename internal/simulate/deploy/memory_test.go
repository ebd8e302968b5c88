package deploy_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// tryResolve is like mustResolve, but returns the notes and the error. Without a GPU it has no hardware.
func tryResolve(what string, change func(*serverSpec)) (deploy.Deployment, deploy.Notes, error) {
	s := serverSpec{Settings: engine.Defaults(), latency: latency.Defaults()}
	fmt.Sscan(what, &s.Backend, &s.latency.GPU, &s.latency.ModelName, &s.TensorParallelSize)
	if s.latency.GPU != "" {
		s.latency.Model = "roofline"
	}
	change(&s)

	isSet := func(key string) bool { return slices.Contains(s.set, key) }
	return deploy.Resolve(nil, s.Settings, s.latency, s.job, isSet)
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
		{what: llama, gb: 4.5, context: 4096, want: "0 false", finding: ""},
		{what: llama, gb: 4, context: 4096, want: "3e+09 false", finding: "Only about 4.0 GB*by 1 GB. Set *Available KV cache"},
		{what: llama, gb: 2, context: 15_992, want: "1e+09 false", finding: "about 2.0 GB*by 1 GB. Set"}, // half of 1,999 blocks
		{
			what:    llama,
			gb:      2,
			context: 15_993,
			want:    "1e+09 true",
			finding: "about 2.0 GB*by 1 GB. With less, the server may not start",
		},
		{what: "sglang h100 llama-3.1-8b 1", gb: 2, context: 30_000, want: "1e+09 false", finding: "KV Cache is allocated"},
		{what: "trtllm h100 llama-3.1-8b 1", gb: 1, context: 16, want: "0 true", finding: "paged KV cache"},
		{what: "trtllm h100 llama-3.1-8b 1", gb: 0.5, context: 16, want: "0 true", finding: "about 0.5 GB"},
		// Hopper has no FP4, so the server repacks these experts. Their 16 GB outweigh a cache up to that size.
		{
			what:    "sglang h200 deepseek-v4-flash 4",
			gb:      16,
			context: 16,
			want:    "0 true",
			finding: "Only about 16.0 GB*such weights (16.0 GB)",
		},
		{what: "sglang h200 deepseek-v4-flash 4", gb: 17, context: 16, want: "0 false", finding: ""},
		{what: "sglang b200 deepseek-v4-flash 4", gb: 16, context: 16, want: "0 false", finding: ""},
		{what: "sglang h200 gpt-oss-120b 4", gb: 16, context: 16, want: "0 false", finding: ""},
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
	for gb, maxBlocks := range map[float64]int{10: 11_000, 40: 42_000} {
		d := withCache(resolveForUse(t, "vllm h100 llama-3.1-8b 1", standaloneUse), gb)
		d.Engine.NumGPUBlocks = maxBlocks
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
		{budget: 256, sequences: 256, context: 1600, blocks: 101, chunked: true, want: ""},
		{budget: 255, sequences: 256, context: 1600, blocks: 101, chunked: true, want: "a token for each sequence"},
		{budget: 256, sequences: 256, context: 1601, blocks: 101, chunked: true, want: "of at most 1,600"},
		{budget: 1600, sequences: 256, context: 1600, blocks: 101, chunked: false, want: ""},
		{budget: 1599, sequences: 256, context: 1600, blocks: 101, chunked: false, want: "without chunked prefill"},
		{budget: 256, sequences: 256, context: 131072, blocks: 9000, chunked: true, want: ""},
	} {
		d := resolveForUse(t, "vllm h100 llama-3.1-8b 1", standaloneUse)
		d = withCache(d, 10)
		e := &d.Engine
		e.MaxNumBatchedTokens = c.budget
		e.MaxNumSeqs = c.sequences
		e.MaxModelLen = &c.context
		e.NumGPUBlocks = c.blocks
		e.EnableChunkedPrefill = c.chunked

		checkRefusal(t, fmt.Sprint(c), d.Refusals(), c.want)
		want := 0
		if c.context == 1601 { // Only this context exceeds its cache.
			want = 1024
		}
		if got := d.ContextThatFits(); got != want {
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

	spare := (d.Longest() - fits) * tokenBytes
	if fits%1024 != 0 || spare < 0.999e9 || spare > 1e9+1024*tokenBytes {
		t.Errorf("a context of %d leaves %d bytes", fits, spare)
	}
}

func TestThePoolStatesTheLimitsThatItRunsWith(t *testing.T) {
	d := resolveForUse(t, "vllm h100 llama-3.1-8b 1 seqs=8 budget=512", standaloneUse)
	d.Engine.GPUMemoryUtilization = 0.8
	d.Engine.MaxModelLen = nil

	var got metrics.Deployment
	d.DescribeLimits(&got)
	want := metrics.Deployment{MaxModelLen: 131072, MaxNumSeqs: 8, TokenBudget: 512, MemoryShare: 0.8, KVCacheDtype: "bf16"}
	expect.Same(t, "limits", got, want)

	d.Engine.KVCacheMemoryBytes = 1e9
	got = metrics.Deployment{}
	d.DescribeLimits(&got)
	expect.Same(t, "the share beside a stated cache", got.MemoryShare, 0)
}

func TestTheCacheFollowsFromWhatTheUserStates(t *testing.T) {
	const llama = "vllm h100 llama-3.1-8b 1"
	const blockBytes = 64 * llamaBytes
	defaults := engine.Defaults()
	statedBlocks := func(n int) func(*serverSpec) {
		return func(s *serverSpec) {
			s.NumGPUBlocks = n
			s.set = []string{"engine.num_gpu_blocks"}
		}
	}
	tokensInBlocksOfFour := func(n int) func(*serverSpec) {
		return func(s *serverSpec) {
			s.BlockSize = 4
			s.set = []string{"engine.block_size"}
			s.SGLang.MaxTotalTokens = &n
		}
	}

	for i, c := range []struct {
		what   string
		change func(*serverSpec)
		blocks int
		says   string // in the notes or the error
	}{
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes = 10*blockBytes + 1 }, 10, "10 blocks of 64 tokens"},
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes = 2 * blockBytes }, 2, "2 blocks"},
		{llama, func(s *serverSpec) { s.KVCacheMemoryBytes = 2*blockBytes - 1 }, 0, "at least 16,777,216 bytes"},
		{llama, func(s *serverSpec) {
			s.KVCacheMemoryBytes = 10 * blockBytes
			s.VLLM.AutoFit = true
		}, 10, "context: 576 tokens instead of 131,072"},
		{llama, func(s *serverSpec) { s.GPUMemoryUtilization = 1 }, 0, "engine.num_gpu_blocks"},
		{llama, func(s *serverSpec) { s.GPUMemoryUtilization = 1.01 }, 0, "at most 1"},
		{llama, func(s *serverSpec) { s.GPUMemoryUtilization = 0 }, 0, "above 0"},
		{llama, func(s *serverSpec) { s.EnableChunkedPrefill = false }, 0, "max_num_batched_tokens 131072"},
		{"vllm l4 llama-3.1-8b 1", func(s *serverSpec) { s.EnableChunkedPrefill = false }, 0, "does not fit*holds the whole context, 131,072 tokens"},
		{"vllm l4 llama-3.1-70b 1", func(s *serverSpec) { s.KVCacheMemoryBytes = 1e9 }, 0, "does not fit"},
		{"vllm l4 llama-3.1-70b 1", statedBlocks(7), 7, "defaults of"},
		{"vllm h100 llama-3.1-8b 3", func(*serverSpec) {}, 0, "tensor_parallel_size"},
		{"vllm no-such-gpu llama-3.1-8b 1", func(*serverSpec) {}, 0, "latency.gpu"},
		{"sglang mi300x llama-3.1-8b 1", func(*serverSpec) {}, 0, "15 % of --mem-fraction-static"},
		{"sglang b200 deepseek-v3.2 8", func(*serverSpec) {}, 0, "kv_cache_dtype fp8"},
		{"sglang h200 deepseek-v3 8", func(s *serverSpec) {
			s.Speculative = &engine.Speculative{Method: "mtp", NumTokens: 1}
		}, 0, "speculative_batch*128 requests"},
		// Without a GPU, every backend has the memory of the default blocks of 64 tokens.
		{"trtllm", func(*serverSpec) {}, defaults.NumGPUBlocks * 2, "{[] []}"},
		{"trtllm", statedBlocks(10), 10, "The 10 KV blocks hold 320 tokens*32 tokens"},
		{"vllm", func(s *serverSpec) {
			s.EnableChunkedPrefill = false
			s.MaxModelLen = new(99_999)
		}, defaults.NumGPUBlocks, "max_num_batched_tokens: 99999"},
		{"sglang", tokensInBlocksOfFour(8), 2, "2, by engine.sglang.max_total_tokens"},
		{"sglang", tokensInBlocksOfFour(7), 0, "at least 8"},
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
	for _, c := range []struct{ chunk, ranks, rounded int }{
		{chunk: 200, ranks: 1, rounded: 192},
		{chunk: 100, ranks: 4, rounded: 256},
		{chunk: -1, ranks: 1, rounded: -1},
	} {
		d, _, err := tryResolve("sglang", func(s *serverSpec) {
			s.job = metrics.DecodePool
			s.set = []string{"engine.block_size"}
			s.BlockSize = 64
			s.SGLang.ChunkedPrefillSize = c.chunk
			s.DPSize = c.ranks
		})

		expect.NoError(t, err)
		expect.Same(t, c, d.TokenBudget(), c.rounded)
	}
}

func TestReservedStatesThatLeaveNoCacheTakeHalfOfTheRoom(t *testing.T) {
	const what, room = "vllm h100 qwen3.5-27b 1", 10e9
	sequences := func(n int) deploy.Deployment {
		return mustResolve(t, what, func(s *serverSpec) {
			s.Rules = "vllm-0.32"
			s.MaxModelLen = new(4096)
			s.KVCacheMemoryBytes = room
			s.MaxNumSeqs = n
			s.set = []string{"engine.max_num_seqs"}
		})
	}

	few := sequences(10)
	stateBytes := few.Memory.States / 10
	expect.Same(t, "few", few.Engine.MaxNumSeqs, 10)
	checkRefusal(t, "few", few.Refusals(), "")

	many := sequences(100)
	expect.Equal(t, "lowered", many.Engine.MaxNumSeqs, int(room/2/stateBytes))
	expect.Equal(t, "stated", many.Stated().MaxNumSeqs, 100)
	bytesLeft := room - stateBytes*float64(many.Engine.MaxNumSeqs)
	expect.Same(t, "blocks", many.Engine.NumGPUBlocks, int(bytesLeft/many.Memory.BlockBytes))
	expect.Same(t, "findings", many.StartUp("").Codes(), "[approximate_cache]")

	// A block of vLLM holds the states of 16 of the 48 Mamba layers.
	blocks := int(room / (stateBytes / 3))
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
		s.DPSize = 2
		s.SGLang.MaxStates = new(100)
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
	for _, c := range []struct{ sequences, drafts, limit int }{
		{sequences: 128, drafts: 0, limit: 0},
		{sequences: 129, drafts: 0, limit: 129},
		{sequences: 999, drafts: 7, limit: 128},
	} {
		d.Engine.MaxNumSeqs = c.sequences
		d.Engine.Speculative = &engine.Speculative{Method: "mtp", NumTokens: c.drafts}
		expect.Same(t, c, d.SequenceLimit(), c.limit)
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
	const bufferBytes = 256 * 4 * 7168 * 2 * 256 * 65 / 64
	expect.Near(t, "buffers", low.Memory.Usable-larger.Usable, bufferBytes)

	for budget, want := range map[int]string{511: "[]", 512: "[{NVSHMEM_QP_DEPTH 1026 }]"} {
		low.Engine.MaxNumBatchedTokens = budget
		expect.Same(t, budget, low.Needs(), want)
	}
}

func TestWeightsAreRefusedWhereAShardSplitsTheirGroups(t *testing.T) {
	redundant := func(n int) func(*serverSpec) {
		return func(s *serverSpec) {
			s.MaxModelLen = new(4096)
			s.latency.ExpertGPUs = 8
			s.latency.Experts = &latency.Experts{Redundant: n, Placement: "balanced"}
		}
	}
	format := func(name string) func(*serverSpec) {
		return func(s *serverSpec) {
			s.MaxModelLen = new(4096)
			s.latency.Weights = name
		}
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
