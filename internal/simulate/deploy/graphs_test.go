package deploy_test

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// The sizes are worked out from VllmConfig._set_cudagraph_sizes and _split_cudagraph_capture_sizes of vLLM 0.36.
func TestGraphsHaveTheSizesOfVLLM(t *testing.T) {
	const hopper, blackwell, gptOSS = "vllm h200 qwen3-8b 1", "vllm b200 qwen3-8b 1", "vllm h200 gpt-oss-20b 1"
	for name, c := range map[string]struct {
		server, rules            string
		seqs, budget, drafts     int
		size, prompts, decodes   *int
		wantTokens, wantInPrompt int
	}{
		"the usual limit":       {server: hopper, wantTokens: 512, wantInPrompt: 512},
		"twice the batch":       {server: hopper, seqs: 64, wantTokens: 128, wantInPrompt: 128},
		"between two sizes":     {server: hopper, seqs: 50, wantTokens: 96, wantInPrompt: 96},
		"a batch with drafts":   {server: hopper, seqs: 32, drafts: 2, wantTokens: 192, wantInPrompt: 192},
		"a small budget":        {server: hopper, budget: 300, wantTokens: 300, wantInPrompt: 300},
		"Blackwell":             {server: blackwell, seqs: 64, wantTokens: 8192, wantInPrompt: 8192},
		"Blackwell's budget":    {server: blackwell, budget: 2048, drafts: 3, wantTokens: 2048, wantInPrompt: 2048},
		"gpt-oss":               {server: gptOSS, seqs: 8, wantTokens: 1024, wantInPrompt: 1024},
		"gpt-oss with a size":   {server: gptOSS, prompts: new(64), wantTokens: 512, wantInPrompt: 64},
		"one size for both":     {server: blackwell, size: new(16), wantTokens: 16, wantInPrompt: 16},
		"larger for prompts":    {server: hopper, prompts: new(2048), wantTokens: 2048, wantInPrompt: 2048},
		"only decodes":          {server: blackwell, drafts: 3, prompts: new(0), wantTokens: 4096},
		"more decodes":          {server: hopper, drafts: 3, decodes: new(400), wantTokens: 1600, wantInPrompt: 512},
		"fewer decodes":         {server: hopper, decodes: new(8), wantTokens: 512, wantInPrompt: 512},
		"before 0.35":           {server: hopper, rules: "vllm-0.32", seqs: 64, wantTokens: 512, wantInPrompt: 512},
		"Blackwell before 0.35": {server: blackwell, rules: "vllm-0.32", wantTokens: 1024, wantInPrompt: 1024},
		"another engine":        {server: "sglang b200 qwen3-8b 1"},
	} {
		d := mustResolve(t, c.server, func(s *serverSpec) {
			s.Rules = c.rules
			s.latency.GraphTokens, s.latency.PromptGraphTokens = c.size, c.prompts
			s.facts.DecodeGraphs.Requests = c.decodes
			if c.seqs > 0 {
				s.MaxNumSeqs = c.seqs
			}
			if c.budget > 0 {
				s.MaxNumBatchedTokens = c.budget
				s.set = []string{"engine.max_num_batched_tokens"}
			}
			if c.drafts > 0 {
				s.Speculative = &engine.Speculative{Method: "ngram", NumTokens: c.drafts}
			}
		})

		expect.Equal(t, name, d.Graphs(), deploy.Graphs{Tokens: c.wantTokens, PromptTokens: c.wantInPrompt})
		if setup, _ := d.Roofline(); c.wantTokens > 0 {
			expect.Equal(t, name, [2]int{*setup.GraphTokens, *setup.PromptGraphTokens}, [2]int{c.wantTokens, c.wantInPrompt})
		}
	}
}

func TestTheServersVersionDecidesWhetherPaddingReadsExperts(t *testing.T) {
	for version, skips := range map[string]bool{"": true, "0.29.0": true, "0.28.1": false} {
		d := mustResolve(t, "vllm h200 qwen3-30b-a3b 1", func(s *serverSpec) { s.facts.Version = version })

		setup, err := d.Roofline()

		expect.NoError(t, err)
		expect.Equal(t, "version "+version, setup.PaddingSkipsExperts, skips)
	}
}

func TestOnlyRecentWorkersOfOneLauncherShareALatentHostCache(t *testing.T) {
	for name, c := range map[string]struct {
		facts      deploy.Facts
		wantCopies float64
	}{
		"the newest": {wantCopies: 1},
		"0.27":       {facts: deploy.Facts{Version: "0.27.0"}, wantCopies: 1},
		"0.26":       {facts: deploy.Facts{Version: "0.26.0"}, wantCopies: 8},
		"Ray":        {facts: deploy.Facts{HasOtherExecutor: true}, wantCopies: 8},
	} {
		d := mustResolve(t, "vllm h200 deepseek-v3 8", func(s *serverSpec) { s.facts = c.facts })

		expect.Near(t, name, d.HostTokenBytes(false), c.wantCopies*deepSeekBytes)
	}
}

// A host cache with the bytes of the GPUs' pools holds as many tokens as they do.
func TestSGLangDividesItsHostCacheLikeTheGPUsPools(t *testing.T) {
	for _, server := range []string{"sglang h200 qwen3.5-27b 1", "sglang h200 qwen3.5-27b 8", "sglang h200 gpt-oss-120b 2"} {
		d := mustResolve(t, server, nil)
		poolBytes := d.Memory.Bytes(d.Engine.NumGPUBlocks) * float64(d.GPUs())

		tokens := math.Round(poolBytes / d.HostTokenBytes(false))
		expect.Equal(t, server, int(tokens), d.Engine.NumGPUBlocks*d.Engine.BlockSize)
	}

	old := mustResolve(t, "sglang h200 qwen3.5-27b 1", func(s *serverSpec) { s.facts.Version = "0.5.16" })
	expect.Near(t, "the whole size for each pool", old.HostTokenBytes(false), old.TokenBytes())
}

func TestSGLangTakesOnlyARatioForTheHostCacheOfDeepSeekV4(t *testing.T) {
	d := resolveForUse(t, "sglang b200 deepseek-v4-flash 4", standaloneUse)
	bySize, byRatio := d.For(deploy.Use{Host: true, HostInBytes: true}), d.For(deploy.Use{Host: true})

	checkRefusal(t, "a size", bySize.Refusals(), "_deepseek_v4_num_host_pages")
	expect.Equal(t, "a ratio", len(byRatio.Refusals()), 0)
}
