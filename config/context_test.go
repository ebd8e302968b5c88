package config_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/metrics"
)

// onEight returns the settings of a model on eight GPUs. In more, DCP stands for the key.
func onEight(backend, model, more string) config.Sources {
	set := []string{"latency.gpu=b300-sxm", "engine.tensor_parallel_size=8", "engine.backend=" + backend, "latency.model_name=" + model}
	return config.Sources{Traceless: true, Set: append(set, strings.Fields(strings.ReplaceAll(more, "DCP", deploy.DCPKey))...)}
}

func TestADividedContextKeepsTheBlocksAndWidensThem(t *testing.T) {
	for _, c := range []struct {
		backend, model string
		dcp            int
		growth         float64 // of the tokens in the cache
	}{
		{"vllm", "kimi-k2.5", 8, 8},
		{"vllm", "kimi-k2.5", 2, 2},
		{"sglang", "kimi-k2.5", 8, 8},
		{"vllm", "qwen3-235b-a22b", 2, 2},
		{"sglang", "llama-3.1-70b", 2, 1}, // each GPU gets two KV heads instead
		{"vllm", "deepseek-v3.2", 8, 8},
		{"sglang", "deepseek-v3.2", 8, (576 + 132) / (576/8 + 132.0)}, // its cache is fp8
		{"vllm", "kimi-linear-48b-a3b", 8, 8},
		{"sglang", "kimi-linear-48b-a3b", 8, 8},
		{"vllm", "kimi-k3", 8, 8},
	} {
		whole, divided := mustLoad(t, onEight(c.backend, c.model, "")), mustLoad(t, onEight(c.backend, c.model, fmt.Sprint("DCP=", c.dcp)))
		before, after := whole.Plan().Pools[0], divided.Plan().Pools[0]
		if divided.Engine.BlockSize != whole.Engine.BlockSize || after.Engine.BlockSize != c.dcp*before.Engine.BlockSize || after.GPUs() != 8 {
			t.Errorf("%+v: blocks of %d tokens, stated as %d, on %d GPUs", c, after.Engine.BlockSize, divided.Engine.BlockSize, after.GPUs())
		}
		tiers, _ := divided.CacheTiers()
		earlier, _ := whole.CacheTiers()
		was, _ := capacity.Copies(before.Sharded)
		is, _ := capacity.Copies(after.Sharded)
		if growth := float64(tiers[0].Tokens) / float64(earlier[0].Tokens); math.Abs(growth/c.growth-1) > 0.001 || math.Abs(was/is/c.growth-1) > 0.001 {
			t.Errorf("%+v: the cache grows %.3f times, and its copies fall from %v to %v", c, growth, was, is)
		}

		again, err := divided.With("seed=5")
		if err != nil || again.Plan().Pools[0].Engine.BlockSize != after.Engine.BlockSize {
			t.Errorf("%+v: resolving again changes the blocks: %v", c, err)
		}
	}
}

func TestOnlySizesThatStartAreAccepted(t *testing.T) {
	const pools, host = "cluster.prefill.num_instances=1 cluster.decode.num_instances=1 ", "cluster.cache.l1_ratio=2 "
	for _, c := range []struct {
		backend, model, set string
		largest             int    // without the key
		want                string // in the error
	}{
		{"vllm", "kimi-k2.5", "DCP=3", 8, "cannot be 3, because the size must divide*Use 1, 2, 4 or 8."},
		{"vllm", "kimi-k2.5", "DCP=0", 8, "must be from 1 to*is 0"},
		{"vllm", "llama-3.1-70b", "DCP=2", 1, "vLLM divides the context only among GPUs with the same KV head*Use 1."},
		{"vllm", "qwen3-235b-a22b", "DCP=4", 2, "Use 1 or 2."},
		{"sglang", "llama-3.1-70b", "DCP=2", 1, ""},
		{"vllm", "gemma-3-1b", "engine.tensor_parallel_size=4 DCP=2", 1, "sliding windows"},
		{"sglang", "gpt-oss-120b", "DCP=2", 1, "sliding windows"},
		{"trtllm", "kimi-k2.5", "DCP=8", 1, "only vLLM and SGLang"},
		{"vllm", "qwen3-235b-a22b", host + "DCP=2", 2, ""},
		{"sglang", "qwen3-235b-a22b", host + "DCP=2", 1, "SGLang's HiCache*Use 1."},
		{"vllm", "qwen3-235b-a22b", pools + "DCP=2", 1, "only with MLA"},
		{"vllm", "kimi-k2.5", pools + "cluster.decode.DCP=4", 8, "cluster.decode.engine.decode_context_parallel_size cannot be 4*vLLM's NIXL*Use 1 or 8."},
		{"vllm", "kimi-k2.5", pools + "cluster.decode.DCP=8", 8, ""},
		{"vllm", "kimi-linear-48b-a3b", pools + "cluster.decode.DCP=8", 8, "Mamba states"},
		{"sglang", "kimi-k2.5", pools + "cluster.decode.DCP=4", 8, ""},
		{"sglang", "kimi-k2.5", pools + "cluster.prefill.DCP=4", 8, "the prefill pool's 4"},
		{"sglang", "deepseek-v3.2", pools + "DCP=8", 1, ""},
	} {
		_, err := config.Load(onEight(c.backend, c.model, c.set))
		expect.Says(t, c, err, c.want)

		plan := mustLoad(t, onEight(c.backend, c.model, c.set[:strings.LastIndex(c.set, " ")+1])).Plan()
		if p := &plan.Pools[0]; p.LargestDCP(run.Use(p.Role, &plan.Cache)) != c.largest {
			t.Errorf("%+v: the largest size is %d", c, p.LargestDCP(run.Use(p.Role, &plan.Cache)))
		}
	}
}

func TestARefusedEngineIsOneProblem(t *testing.T) {
	const store = "cluster.cache.storage.gib=1PiB "
	for _, s := range []config.Sources{
		onEight("vllm", "qwen3-235b-a22b", "DCP=4"),
		onEight("trtllm", "kimi-k2.5", store+"DCP=8"),
		onEight("vllm", "kimi-k2.5", store+"engine.tensor_parallel_size=1"),
	} {
		_, err := config.Load(s)
		if problems, _ := errors.AsType[keys.Problems](err); len(problems) != 1 {
			t.Errorf("%v: %v; want one problem", s.Set, err)
		}
	}
}

func TestWhatADividedContextDoesNotModelIsAFinding(t *testing.T) {
	for code, s := range map[string]config.Sources{
		"would_not_start":   onEight("sglang", "deepseek-v3.2", "cluster.cache.l1_ratio=2 DCP=8"),
		"approximate_cache": onEight("vllm", "kimi-linear-48b-a3b", "DCP=8"),
		"unmeasured":        onEight("vllm", "kimi-k2.5", "DCP=8"),
		"unpriced_dcp":      {Set: []string{"engine.tensor_parallel_size=8", deploy.DCPKey + "=8"}},
	} {
		s.Traceless = false
		s.Trace = []string{writeSteadyTrace(t, 3)}

		found := mustSimulate(t, s, config.Options{}).Summary.Findings

		if !slices.ContainsFunc(found, func(f metrics.Finding) bool {
			return f.Code == code && strings.Contains(f.Text, "context parallelism")
		}) {
			t.Errorf("no finding %s in %v", code, found)
		}
	}
}
