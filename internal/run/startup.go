package run

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/engine/paged"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/predict"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/metrics"
)

// Memory returns the memory breakdown of one rank of an engine on its named GPU and model. If the
// model does not fit, it returns an error as well.
func Memory(e engine.Settings, l latency.Settings) (capacity.Breakdown, error) {
	if independentRanks(&e, &l) {
		e.DPSize = 1
	}
	return predict.Memory(l, Deployment(e), capacity.Settings{
		Utilization: e.GPUMemoryUtilization, BlockSize: e.BlockSize, MaxTokens: TokenBudget(&e), MaxSeqs: e.MaxNumSeqs,
		Pools: separatePools(&e),
	})
}

// StartUp finds the reasons for which the real server would not start with a pool's settings. All
// commands share this check.
func StartUp(p *Pool) (found metrics.Findings) {
	refuse := func(format string, args ...any) {
		server := "The real server"
		if p.Name != "" {
			server += " of " + p.Name
		}
		found.Add("would_not_start", "%s would not start: %s.", server, fmt.Sprintf(format, args...))
	}
	e, d := &p.Engine, p.deployed()
	var memory capacity.Breakdown
	if d != nil {
		checkShards(d, refuse)
	}
	if d != nil && p.Latency.GPU != "" {
		var err error
		memory, err = Memory(*e, p.Latency)
		if short, ok := errors.AsType[*capacity.Shortage](err); ok {
			refuse("%s", short.Text)
			return found
		}
		if e.NumGPUBlocks > memory.Blocks+memory.Blocks/20 { // real servers are within 5 % of the estimate
			refuse("engine.num_gpu_blocks is %d, but %d fit; leave the key out to get that many", e.NumGPUBlocks, memory.Blocks)
		}
	}
	if strings.HasPrefix(e.Rules, "vllm") {
		checkVLLM(e, d, &memory, refuse)
	}
	return found
}

// Longest returns the tokens of the longest request that the KV cache of a rank holds.
func Longest(e *engine.Settings) int {
	if e.Layout.Grouped() {
		return paged.Longest(e)
	}
	return (e.NumGPUBlocks - 1) * e.BlockSize // one block is reserved
}

// quantizationBlock is the side of the square of weights that share a scale in fp8-block.
const quantizationBlock = 128

// checkShards finds weights that the engines cannot split as the layout asks. Sources: vLLM's
// Fp8MoEMethod.create_weights and validate_fp8_block_shape, SGLang's Fp8MoEMethod, and the attention
// layers of both.
func checkShards(d *work.Deployment, refuse func(string, ...any)) {
	l := d.Layout
	splitsBlock := func(c arch.Component, width, over int) bool {
		return d.Weights[c] == precision.FP8Block && over > 1 && width%(over*quantizationBlock) != 0
	}
	for i := range d.Model.Layers {
		a, f := &d.Model.Layers[i].Attention, &d.Model.Layers[i].FFN
		switch {
		case splitsBlock(arch.Experts, f.ExpertWidth, l.ExpertTP):
			refuse("a shard of an expert is %d ÷ %d wide, no multiple of the quantization block of %d; use expert parallelism (latency.expert_parallel_size=%d) or fewer GPUs",
				f.ExpertWidth, l.ExpertTP, quantizationBlock, l.TP*l.DP)
		case splitsBlock(arch.MLP, f.Width, l.TP):
			refuse("a shard of an MLP is %d ÷ %d wide, no multiple of the quantization block of %d; choose another --tp", f.Width, l.TP, quantizationBlock)
		case a.Latent == nil && a.Linear == nil && a.KVHeads > 0 && a.KVHeads%l.TP != 0 && l.TP%a.KVHeads != 0:
			refuse("%d KV heads can be neither split nor replicated over %d GPUs; choose another --tp", a.KVHeads, l.TP)
		}
	}
}

// checkVLLM applies vLLM's check_enough_kv_cache_memory and SchedulerConfig.verify_max_model_len. d is
// nil without a named model, and memory is zero without a named GPU.
func checkVLLM(e *engine.Settings, d *work.Deployment, memory *capacity.Breakdown, refuse func(string, ...any)) {
	if e.MaxNumBatchedTokens < e.MaxNumSeqs && d != nil {
		refuse("vLLM needs a token for each sequence in a pass; raise engine.max_num_batched_tokens from %d to engine.max_num_seqs, %d", e.MaxNumBatchedTokens, e.MaxNumSeqs)
	}
	context, limit := 0, "engine.max_model_len"
	if e.MaxModelLen != nil {
		context = *e.MaxModelLen
	} else if d != nil {
		context, limit = d.Model.Positions, "the model's context"
	}
	if !e.EnableChunkedPrefill && e.MaxNumBatchedTokens < context {
		refuse("without chunked prefill vLLM needs a pass for %s, %d tokens; set engine.max_model_len to at most %d", limit, context, e.MaxNumBatchedTokens)
	}
	held := Longest(e)
	if e.Layout.Grouped() && e.Layout.Has(capacity.State) && e.MaxNumSeqs > e.NumGPUBlocks {
		refuse("with CUDA graphs vLLM needs a block for the state of each sequence, and has %d; lower engine.max_num_seqs from %d, which also frees memory", e.NumGPUBlocks, e.MaxNumSeqs)
	}
	if context <= held {
		return
	}
	// Approximated windows and states need less than the whole context.
	room := float64(float64(held)*memory.TokenBytes) + memory.States
	if room > 0 && e.Layout == nil && capacity.Hybrid(d) && capacity.RequestBytes(d, context, e.MaxNumBatchedTokens) <= room {
		return
	}
	refuse("vLLM needs KV cache for one request of %s, %d tokens, and has room for %d; lower engine.max_model_len or use more GPUs", limit, context, held)
}
