package livefit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

// withoutHits hides the cached tokens of an answer, as vLLM does by default.
type withoutHits struct{ http.ResponseWriter }

func (w withoutHits) Write(text []byte) (int, error) {
	return w.ResponseWriter.Write(bytes.ReplaceAll(text, []byte("tokens_details"), []byte("tokens_unknown")))
}

func (w withoutHits) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestLaterRunsGetTheMeasuredCache(t *testing.T) {
	// The estimate is about 1,400 blocks. 256 sequences are the default only without a GPU.
	described := []string{gpuSetting, modelSetting, "engine.rules=vllm-0.32", "engine.max_model_len=400", "engine.max_num_seqs=256", "engine.gpu_memory_utilization=0.24"}
	var card *regression.Card
	synctest.Test(t, func(t *testing.T) {
		engine := simulatedServer(t, append(described, "engine.num_gpu_blocks=2200")...)
		s := newSite(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			engine.ServeHTTP(withoutHits{w}, r)
		}))

		server, err := QueryServer(t.Context(), "http://server", "", &s.options.Live)
		expect.NoError(t, err)
		p, err := New(t.Context(), baseOf(t, described...), server, s.dir, 4)
		expect.NoError(t, err)

		expect.NoError(t, p.Measure(t.Context(), s.options))
		o := mustSolve(t, p)
		expect.Same(t, "findings", fmt.Sprint(o.Findings), "[]")
		card = o.Card
	})

	later := func(set string) string {
		path := filepath.Join(t.TempDir(), "mine.json")
		text, _ := json.Marshal(card)
		expect.NoError(t, os.WriteFile(path, text, 0o666))

		plan, err := planOf(baseOf(t, append(strings.Fields(set), "latency.model=fitted", "latency.path="+path)...))
		expect.NoError(t, err)

		p := &plan.Pools[0]
		expect.Same(t, set, len(p.Refusals()), 0)
		return fmt.Sprintf("%s: %d blocks (%s), %d sequences, share %v, calibration %q",
			p.Engine.Rules, p.Engine.NumGPUBlocks, p.CacheOrigin(),
			p.Engine.MaxNumSeqs, p.MemoryShare(), p.Latency.Calibration)
	}

	for set, want := range map[string]string{
		"":                                   "vllm-0.32: 2200 blocks (measured), 256 sequences, share 0.24",
		strings.Join(described, " "):         "2200 blocks (measured)",
		"engine.num_gpu_blocks=2200":         "2200 blocks",
		"engine.num_gpu_blocks=100":          " 100 blocks ()",
		"engine.block_size=32":               "1100 blocks (measured)",
		"engine.gpu_memory_utilization=0.25": ": 260*(extrapolated)", // 1 % of 85 GB are 405 more blocks of 2 MiB
		"engine.tensor_parallel_size=2":      "vllm-0.32*()*share 0.24",
		"latency.gpu=h200":                   "()",
		"latency.kv_cache_dtype=fp8":         "()",
		"engine.rules=vllm-0.36":             "vllm-0.36*()",
		"engine.backend=sglang":              "sglang*()",
	} {
		expect.Says(t, set, later(set), want)
	}

	card.Description = nil
	expect.Says(t, "a file of 0.7", later(""), "vllm-0.32: 2200 blocks (measured), 256 sequences, share 0.24")
	expect.Says(t, "its other layouts", later("engine.tensor_parallel_size=2"), "vllm-0.32*()*share 0.24")

	card.Settings.Calibration = "off"
	expect.Says(t, "the measured calibration", later(""), `calibration "off"`)
	expect.Says(t, "the user's", later("latency.calibration=engine"), `calibration "engine"`)

	card.Server = nil
	expect.Says(t, "an earlier file", later(""), "vllm-0.36*(), 1024 sequences")
}

// vLLM reports the smallest block of such a model's groups, and blocks times their size are not its tokens.
func TestAnApproximatedCacheIsTakenInTokens(t *testing.T) {
	given := baseOf(t, "latency.gpu=b200", "latency.model_name=deepseek-v4-flash", "engine.tensor_parallel_size=4")
	estimate, err := planOf(given)
	expect.NoError(t, err)

	for tokens, want := range map[string]int{"2560000": 2560000, "null": cacheTokens(estimate)} {
		args := map[string]json.RawMessage{"block_size": []byte("4"), "kv_cache_size_tokens": []byte(tokens)}
		reported := trace.Server{Engine: "vllm", BlockSize: 4, NumBlocks: 46812, Args: args}
		p := &Probe{Server: &Server{Settings: reported}}

		expect.NoError(t, p.mergeServerSettings(given))

		if size := p.plan.Pools[0].Engine.BlockSize; cacheTokens(p.plan) != want || size == 4 {
			t.Errorf("%s tokens reported: %d in blocks of %d, want %d", tokens, cacheTokens(p.plan), size, want)
		}
	}
}

func TestASimulatedServerTellsItsShareCheckpointAndCache(t *testing.T) {
	const id = "RedHatAI/Qwen2.5-14B-Instruct-quantized.w8a8"
	args := map[string]json.RawMessage{
		"model":                  []byte(`"` + id + `"`),
		"gpu_memory_utilization": []byte("0.3"),
	}
	p := &Probe{Server: &Server{
		Simulated: true,
		Settings:  trace.Server{Engine: "vllm", BlockSize: 64, NumBlocks: 600, Args: args},
	}}

	expect.NoError(t, p.mergeServerSettings(baseOf(t, gpuSetting, "engine.num_gpu_blocks=600")))

	expect.Same(t, "share", p.plan.Pools[0].MemoryShare(), 0.3)
	command := p.mergedConfig.Fleet().Pools[0].Command()
	expect.Same(t, "checkpoint", command.Model(), id)
	expect.Same(t, "the size is a key", p.mergedConfig.Mentions(tunable.Blocks), false)
	expect.Same(t, "blocks", p.plan.Pools[0].Engine.NumGPUBlocks, 600)
}
