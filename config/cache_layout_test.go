package config_test

import (
	"encoding/json"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

func onH200(model string, more ...string) []string {
	return append([]string{"latency.gpu=h200-sxm", "latency.model_name=" + model}, more...)
}

// rowsOf simulates a trace and returns its rows in order of their end.
func rowsOf(t *testing.T, trace string, set []string) (rows []metrics.Row) {
	sources := config.Sources{Trace: []string{trace}, Set: set}
	collect := func(r *metrics.Row) { rows = append(rows, *r) }
	mustSimulate(t, sources, config.Options{Row: collect})
	return rows
}

func TestASharedDocumentMissesTwiceOnAHybridModel(t *testing.T) {
	// Three prompts share 32 blocks of 512 tokens, which are 16,384 tokens.
	trace := writeUniformTrace(t, 3, 10_000, 18_000, 10, 32)
	for _, c := range []struct {
		set  []string
		want string
	}{
		{onH200("llama-3.1-8b"), "[0 16384 16384]"},
		{onH200("gpt-oss-120b"), "[0 0 16384]"},
		{onH200("gpt-oss-120b", "engine.vllm.prefix_cache_retention_interval=4096"), "[0 16384 16384]"},
		{onH200("gemma-4-31b"), "[0 0 16384]"},
		{onH200("qwen3.6-35b-a3b"), "[0 0 16320]"},
		{onH200("qwen3.6-35b-a3b", "engine.block_size=16"), "[0 0 15840]"}, // blocks of 1,056 tokens
	} {
		var cached []int32
		for _, r := range rowsOf(t, trace, c.set) {
			cached = append(cached, r.CachedTokens)
		}

		if got := fmt.Sprint(cached); got != c.want {
			t.Errorf("%v: %s cached tokens, want %s", c.set, got, c.want)
		}
	}
}

func TestWindowsAreNotReservedForRequestsThatDoNotExist(t *testing.T) {
	ttft := func(set ...string) float64 {
		sources := config.Sources{
			Trace: []string{writeUniformTrace(t, 16, 1, 16_000, 500, 0)},
			Set:   onH200("gemma-3-27b", set...),
		}
		return mustSimulate(t, sources, config.Options{}).Summary.Latencies.TTFT.Mean
	}

	if many, few := ttft(), ttft("engine.max_num_seqs=16"); many != few {
		t.Errorf("a mean TTFT of %v ms, but of %v with a lower limit that never binds", many, few)
	}
}

func TestTransfersCarryTheLastWindowAndTheStates(t *testing.T) {
	const prompt = 10_000
	// The keys and values take layers × bytes per token and layer × blocks × tokens per block.
	for model, bytes := range map[string]float64{
		"llama-3.1-8b":    32 * 4096 * 157 * 64,
		"gpt-oss-120b":    18*2048*157*64 + 18*2048*3*64,  // whole blocks of 64 tokens
		"qwen3.6-35b-a3b": 10*2048*10*1088 + 30*2_146_304, // and of 1,088
	} {
		e2e := func(set ...string) float64 {
			set = append(set, "cluster.prefill.num_instances=1", "cluster.decode.num_instances=1", "engine.tensor_parallel_size=2")
			trace := writeUniformTrace(t, 1, 1, prompt, 2, 0)
			sources := config.Sources{Trace: []string{trace}, Set: onH200(model, set...)}
			return mustSimulate(t, sources, config.Options{}).Summary.Latencies.E2E.Mean
		}

		// At 1 GB/s, each millisecond of the transfer is a million bytes.
		transferMs := e2e("cluster.transfer.gbps=1") - e2e("cluster.transfer.gbps=1e15")
		if got := transferMs * 1e6; math.Abs(got-bytes) > 1 {
			t.Errorf("%s: %.0f bytes, want %.0f", model, got, bytes)
		}
	}
}

func TestOlderBlockCountsKeepTheirBytes(t *testing.T) {
	trace := []string{writeSteadyTrace(t, 3)}
	check := func(name string, s config.Sources, blocks int, code, text string) {
		t.Helper()
		s.Trace = trace
		said := ""
		for _, f := range mustSimulate(t, s, config.Options{}).Findings {
			if strings.HasSuffix(f.Code, "_blocks") {
				said += f.Code + " " + f.Text
			}
		}

		expect.Equal(t, name+": blocks", mustLoad(t, s).Engine.NumGPUBlocks, blocks)
		if !strings.HasPrefix(said, code) || !strings.Contains(said, text) || (code == "" && said != "") {
			t.Errorf("%s: %q; want %s with %q", name, said, code, text)
		}
	}

	older := func(derived ...string) string {
		text, _ := json.Marshal(map[string]any{
			"schema":  "reprise.run",
			"version": 1,
			"derived": derived,
			"config": map[string]any{
				"engine":  map[string]any{"rules": "vllm-0.35", "num_gpu_blocks": 1259, "max_num_seqs": 1024, "gpu_memory_utilization": 1},
				"latency": map[string]any{"model": "roofline", "gpu": "h200-sxm", "model_name": "gemma-4-31b"},
			},
		})
		return writeFile(t, t.TempDir(), "run.json", string(text))
	}

	out := filepath.Join(t.TempDir(), "run")
	check("opaque run", config.Sources{File: older(), Out: out}, 6924, "converted_blocks", "72.6 GB")
	check("its repetition", config.Sources{File: filepath.Join(out, "run.json")}, 6924, "", "")
	check("derived count", config.Sources{File: older("engine.num_gpu_blocks")}, 6924, "converted_blocks", "72.6 GB")
	written := config.Sources{File: older("latency.model"), Set: []string{"engine.enable_prefix_caching=false"}}
	check("written count", written, 6924, "converted_blocks", "72.6 GB")
	check("overridden count", config.Sources{File: older(), Set: []string{"engine.num_gpu_blocks=1259"}}, 1259, "hybrid_blocks", "13.2 GB")
	check("configuration", config.Sources{Set: onH200("gemma-4-31b", "engine.num_gpu_blocks=1259")}, 1259, "hybrid_blocks", "engine.num_gpu_blocks=6924")
	check("full attention", config.Sources{Set: onH200("llama-3.1-8b", "engine.num_gpu_blocks=1259")}, 1259, "", "")
}
