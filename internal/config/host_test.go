package config_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
)

// writePromptTrace writes a trace of prompts of 1,025 tokens, each given as its time and the number of its content.
func writePromptTrace(t *testing.T, calls ...[2]int) string {
	var text strings.Builder
	for i, c := range calls {
		atMs, content := c[0], c[1]
		fmt.Fprintf(&text, `{"timestamp":%d,"input_length":1025,"output_length":2,"hash_ids":[%d,%d,%d]}`+"\n", atMs, 100+content, 200+content, 1000+i)
	}
	return writeFile(t, t.TempDir(), "trace.jsonl", text.String())
}

// returningPrompt is a prompt, another that evicts it from smallCache, and the first one again.
var returningPrompt = [][2]int{{0, 1}, {1000, 2}, {2000, 1}}

// smallCache holds the 16 full blocks of one such prompt, and little more. These take 102.4 MB, and a
// prefill takes 100 ms.
const smallCache = tokenBytes + " engine.block_size=64 engine.num_gpu_blocks=20 latency.model=fixed latency.prefill_ms=100 latency.decode_ms=1 "

// simulateWithTransfers returns the rows of a run, and the blocks that its transfers have moved.
func simulateWithTransfers(t *testing.T, trace, set string) (rows []metrics.Row, moved int32, s *metrics.Summary) {
	t.Helper()
	sources := config.Sources{Trace: []string{trace}, Set: strings.Fields(set)}
	s = mustSimulate(t, sources, config.Options{
		Row:       func(r *metrics.Row) { rows = append(rows, *r) },
		Transfers: func(tr *cluster.Transfer) { moved += tr.Moved },
	}).Summary
	return rows, moved, s
}

func nearlyEqual(a, b float64) bool { return math.Abs(a-b) < 1e-6 }

func TestUnderWriteBackTheCapacitiesAddUp(t *testing.T) {
	// SGLang evicts for a whole token budget, and the default one would empty so small a cache.
	const server = smallCache + "engine.backend=sglang engine.sglang.chunked_prefill_size=256 "
	trace := writePromptTrace(t, returningPrompt...)
	for policy, want := range map[string]int32{"through": 0, "back": 1024} {
		rows, _, _ := simulateWithTransfers(t, trace, server+"cluster.cache.l1_blocks=16 cluster.cache.l1_write="+policy)
		if got := rows[2].CachedTokens; got != want {
			t.Errorf("%s: %d cached tokens; want %d", policy, got, want)
		}
	}
}

func TestEachGPULoadsOverItsOwnLink(t *testing.T) {
	for set, want := range map[string]float64{
		tokenBytes:  32,
		llamaOnH100: 48,
		llamaOnH100 + "engine.tensor_parallel_size=8":                                       384,
		llamaOnH100 + "cluster.cache.l1_gbps=32":                                            32,
		"latency.gpu=h200-sxm latency.model_name=deepseek-v3 engine.tensor_parallel_size=8": 48, // each needs the whole latent cache
	} {
		c := mustLoad(t, config.Sources{Traceless: true, Set: strings.Fields(set + " cluster.cache.l1_gib=8")})
		if got := float64(c.Cluster.Cache.L1GBps); got != want {
			t.Errorf("%s: %v GB/s; want %v", set, got, want)
		}
	}
}

func TestALatentCacheIsOffloadedOnceOnlyWhereVLLMCan(t *testing.T) {
	const deepSeek = "latency.model_name=deepseek-v3 engine.tensor_parallel_size=8 engine.num_gpu_blocks=1000 cluster.cache.l1_gib=1000 "
	for set, want := range map[string]float64{
		"latency.gpu=h200-sxm": 1, "latency.gpu=mi325x": 8, "latency.gpu=h200-sxm cluster.cache.l1_per_gpu=true": 8,
		"latency.gpu=h200-sxm engine.backend=sglang": 8, "latency.gpu=h200-sxm engine.tensor_parallel_size=16": 2,
	} {
		sources := config.Sources{Traceless: true, Set: strings.Fields(deepSeek + set)}

		tiers, tokenBytes := mustLoad(t, sources).CacheTiers()

		tokensWithOneCopy := 1000 * (1 << 30) / tokenBytes
		if got := math.Round(tokensWithOneCopy / float64(tiers[2].Tokens)); got != want {
			t.Errorf("%s: %v copies; want %v", set, got, want)
		}
	}
}

func TestABurstLoadsItsPrefixOnce(t *testing.T) {
	calls := [][2]int{{0, 1}}
	for i := range 10 { // these evict it
		calls = append(calls, [2]int{1000 * (i + 1), 2 + i})
	}
	for range 8 {
		calls = append(calls, [2]int{20000, 1})
	}
	trace := writePromptTrace(t, calls...)

	// At 1 GB/s, the load takes 102.4 ms. The prefill of 100 ms follows it in vLLM, and overlaps it in SGLang.
	for backend, ttft := range map[string]float64{"vllm": 102.4 + 100, "sglang": 102.4} {
		rows, moved, _ := simulateWithTransfers(t, trace, smallCache+"engine.num_gpu_blocks=150 cluster.cache.l1_blocks=999 cluster.cache.l1_gbps=1 engine.backend="+backend)

		if moved != 16 {
			t.Errorf("%s: %d blocks were loaded; want 16", backend, moved)
		}
		for i, r := range rows[11:] {
			fromGPU := int32(16 * min(i, 1))
			tiersMatch := r.Tiers.L0 == fromGPU && r.Tiers.L1 == 16-fromGPU
			if !tiersMatch || !nearlyEqual(r.TTFTMs(), ttft) {
				t.Errorf("%s: request %d: %+v, TTFT %v; want %v", backend, i, r.Tiers, r.TTFTMs(), ttft)
			}
		}
	}
}

func TestSGLangsLoadsHideBehindALongerPass(t *testing.T) {
	trace := writePromptTrace(t, returningPrompt...)
	rows, _, _ := simulateWithTransfers(t, trace, smallCache+"engine.backend=sglang cluster.cache.l1_blocks=99 cluster.cache.l1_gbps=2")
	if r := rows[2]; r.Tiers.L1 != 16 || !nearlyEqual(r.TTFTMs(), 100) {
		t.Errorf("%+v, TTFT %v; want 16 blocks from the host in 100 ms", r.Tiers, r.TTFTMs())
	}
}

func TestAStoredRunKeepsTheRatesOfItsHostMemory(t *testing.T) {
	trace := writePromptTrace(t, [2]int{0, 1})
	out := filepath.Join(t.TempDir(), "run")
	set := strings.Fields(llamaOnH100 + "cluster.cache.l1_gib=8 cluster.cache.l1_gbps=32 cluster.cache.l1_store_gbps=0")
	former := mustSimulate(t, config.Sources{Trace: []string{trace}, Out: out, Set: set}, config.Options{})

	file := filepath.Join(out, "run.json")
	text, err := os.ReadFile(file)
	if err != nil || !json.Valid(text) || strings.Contains(string(text), "l1_store_gbps") {
		t.Fatalf("want a run.json without l1_store_gbps: %v", err)
	}

	again := mustSimulate(t, config.Sources{File: file}, config.Options{}).Summary.Latencies.TTFT.Mean
	today := summaryOf(t, trace, llamaOnH100+"cluster.cache.l1_gib=8").Latencies.TTFT.Mean

	const storeMs = 1025 * 131072 / 32e6 // 1,025 tokens of 128 KiB at 32 GB/s
	if want := former.Summary.Latencies.TTFT.Mean; again != want || !nearlyEqual(again-today, storeMs) {
		t.Errorf("TTFT %v; want %v, and %v with today's rates", again, want, today)
	}
}
