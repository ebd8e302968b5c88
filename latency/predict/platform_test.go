package predict

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
)

func TestDefaultsFollowPlatformAndAttentionBackend(t *testing.T) {
	for _, c := range []struct {
		rules, gpu, model, cache string
		block                    int
		share                    float64
	}{
		{"vllm-0.35", "h100-sxm", "llama-3.1-8b", "", 64, 1},
		{"vllm-0.35", "mi300x", "llama-3.1-8b", "", 16, 1},
		{"vllm-0.35", "mi300x", "gpt-oss-120b", "", 64, 1},
		{"vllm-0.35", "mi300x", "deepseek-v3", "", 64, 1},
		{"vllm-0.35", "b60", "llama-3.1-8b", "", 64, 0.92},
		{"vllm-0.32", "b60", "llama-3.1-8b", "", 64, 0.92},
		{"vllm-0.32", "h200", "deepseek-v3", "", 16, 0.92},
		{"vllm-0.32", "h200", "deepseek-v3", "fp8", 64, 0.92},
		{"vllm-0.32", "b200", "deepseek-v3", "", 32, 0.92},
		{"vllm-0.32", "h200", "deepseek-v3.2", "", 64, 0.92},
		{"vllm-0.32", "mi300x", "deepseek-v3.2", "", 16, 0.92},
	} {
		s := latency.Defaults()
		s.GPU, s.ModelName, s.KVCache = c.gpu, c.model, c.cache
		got, err := Choose(s, latency.Deployment{Backend: "vllm", Rules: c.rules, TensorParallel: 8, DataParallel: 1}, capacity.Settings{})

		if err != nil || got.BlockSize != c.block || got.Utilization != c.share {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

// The shares follow SGLang 1.0's handle_mem_fraction_static, without prefill graphs. 32 ranks use DeepEP.
func TestSGLangSizesItsGraphsByTheRunningRequestsOfARank(t *testing.T) {
	for _, c := range []struct {
		rules        string
		ranks, seqs  int
		graphs, rest int // rest: MiB that are set aside
	}{
		{"sglang-1.0", 8, 0, 512, 512 + 12288 + 1024 + 1024 + 18432},
		{"sglang-1.0", 32, 64, 64, 512 + 12288 + 4096 + 128 + 6144 + 2048},
		{"sglang-0.5", 8, 64, 512, 512 + 12288 + 1024 + 1024 + 18432},
	} {
		s := latency.Defaults()
		s.GPU, s.ModelName, s.AllExpertGPUs = "h100-sxm", "deepseek-v3", true
		got, err := Choose(s, latency.Deployment{Backend: "sglang", Rules: c.rules, TensorParallel: 1, DataParallel: c.ranks}, capacity.Settings{MaxSeqs: c.seqs})

		gpu, _ := GPU(s.GPU)
		if want := 1 - float64(c.rest<<20)/gpu.Memory; err != nil || got.RankGraphs != c.graphs || math.Abs(got.Utilization-want) > 0.001 {
			t.Errorf("%+v: got %+v, %v, want a share of %.3f", c, got, err, want)
		}
	}
}

func TestVLLMLeavesALargerMarginUnderROCm(t *testing.T) {
	for c, gib := range map[[2]string]float64{{"vllm-0.36", "h200"}: 1, {"vllm-0.36", "mi300x"}: 2, {"vllm-0.35", "mi300x"}: 3} {
		s := latency.Defaults()
		s.GPU = c[1]
		s.ModelName = "llama-3.1-8b"
		d := latency.Deployment{Backend: "vllm", Rules: c[0], TensorParallel: 1, DataParallel: 1}

		b, err := Memory(s, d, capacity.Settings{
			Utilization: 1,
			BlockSize:   16,
			MaxTokens:   256,
			MaxSeqs:     1,
		})

		if got := (b.Total - 0.5e9 - b.Usable) / (1 << 30); err != nil || got != gib {
			t.Errorf("%v: %v GiB, %v: want %v", c, got, err, gib)
		}
	}
}
