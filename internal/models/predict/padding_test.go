package predict

import (
	"cmp"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestPaddingSkipsExpertsOnlyWhereVLLMMasksIt(t *testing.T) {
	cases := []struct {
		name, model, gpu, kernel, preset string
		server                           latency.Deployment
		skips                            bool
	}{
		{name: "the newest vLLM", skips: true},
		{name: "0.29", server: latency.Deployment{Rules: "vllm-0.32", Version: "0.29.0"}, skips: true},
		{name: "0.28", server: latency.Deployment{Rules: "vllm-0.32", Version: "0.28.1"}},
		{name: "any version up to 0.33", server: latency.Deployment{Rules: "vllm-0.32"}},
		{name: "an old preset", preset: "vllm-0.12"},
		{name: "AISimulate's rules", server: latency.Deployment{Rules: "aisimulate-0.13"}},
		{name: "SGLang", server: latency.Deployment{Backend: "sglang"}},
		{name: "AMD", gpu: "mi300x"},

		{name: "groups in 0.35", model: "deepseek-v2-lite", server: latency.Deployment{Rules: "vllm-0.35"}, skips: true},
		{name: "groups in 0.34", model: "deepseek-v2-lite", server: latency.Deployment{Rules: "vllm-0.35", Version: "0.34.1"}},
		{name: "a router of its own", model: "llama-4-scout"},

		{name: "TensorRT-LLM's kernel", gpu: "b200"},
		{name: "that kernel with DP ranks", gpu: "b200", server: latency.Deployment{DataParallel: 2}, skips: true},
		{name: "another kernel on Blackwell", gpu: "b200", kernel: "cutlass", skips: true},
		{name: "gpt-oss on Hopper", model: "gpt-oss-20b"},
		{name: "gpt-oss on Ampere", model: "gpt-oss-20b", gpu: "a100-sxm-80", skips: true},
	}

	for _, c := range cases {
		s := onHardware(cmp.Or(c.gpu, "h200"), cmp.Or(c.model, "qwen3-30b-a3b"))
		s.MoEBackend, s.Engine = c.kernel, c.preset
		server := c.server
		server.Backend = cmp.Or(server.Backend, "vllm")
		server.TensorParallel, server.DataParallel = 1, max(1, server.DataParallel)

		setup, err := Setup(s, server)

		expect.NoError(t, err)
		expect.Equal(t, c.name, setup.PaddingSkipsExperts, c.skips)
	}
}

// Five decodes run in the graph for eight.
func TestMaskedPaddingCostsAllButItsExperts(t *testing.T) {
	setup, err := Setup(onHardware("h200", "qwen3-30b-a3b"), latency.Deployment{Backend: "vllm", TensorParallel: 1, DataParallel: 1})
	expect.NoError(t, err)
	pass := latency.Pass{DecodeSeqs: 5, DecodeNew: 5, DecodeContext: 500, Sampled: 5}

	predict := func(skips bool, graphTokens int) (expertMs, otherMs float64) {
		setup.PaddingSkipsExperts, setup.GraphTokens = skips, &graphTokens
		m, err := roofline.New(setup)
		expect.NoError(t, err)
		for _, line := range m.Explain(&pass) {
			if line.Name == "experts" {
				expertMs += line.Ms
			}
		}

		cost, err := m.Cost(&pass)
		expect.NoError(t, err)
		return expertMs, cost.Ms() - expertMs
	}

	maskedMs, otherMs := predict(true, 512)
	paddedMs, paddedOtherMs := predict(false, 512)
	unpaddedMs, _ := predict(false, 5)

	expect.Near(t, "experts, against a graph for five", maskedMs, unpaddedMs)
	expect.Near(t, "all else, against the graph for eight", otherMs, paddedOtherMs)
	if paddedMs < 1.2*maskedMs {
		t.Errorf("the experts of eight tokens take %v ms, and those of five %v ms", paddedMs, maskedMs)
	}
}
