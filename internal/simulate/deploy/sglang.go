package deploy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// separatePools returns the settings that size SGLang's memory pools for sliding windows and Mamba states.
func (d *Deployment) separatePools(e *engine.Settings) capacity.Pools {
	sglang := &e.SGLang
	pools := capacity.Pools{WindowRatio: sglang.WindowRatio, StateRatio: sglang.StateRatio}
	if sglang.NoWindowPool {
		pools.WindowRatio = 0
	}
	if sglang.MaxStates != nil {
		pools.States = max(1, *sglang.MaxStates/max(1, e.DPSize))
	}
	return pools
}

// explainGraphs says why SGLang's default leaves little memory beside the CUDA graphs of many ranks.
func (d *Deployment) explainGraphs(chosen *predict.Choice) string {
	text := fmt.Sprintf("SGLang's default leaves room for chunks of %d tokens, and for CUDA graphs of %d requests on each of %d DP ranks",
		chosen.MaxTokens, chosen.RankGraphs, d.Engine.DPSize)
	if sinceSGLang1.appliesTo(d) {
		text += ", which a lower engine.max_num_seqs shrinks"
	}
	return text
}

// aiterWorkspaceFraction returns the part of --mem-fraction-static, explicit or not, that SGLang sets aside for the
// attention backend AITER if the context is above 8,192 tokens (handle_mem_fraction_static). AITER is the default on
// AMD's GPUs, except for sparse attention, and for latent attention with other than 16 or 128 heads on a GPU
// (get_default_attn_backend).
func (d *Deployment) aiterWorkspaceFraction() float64 {
	context, _ := d.contextLimit()
	if d.Engine.Backend != "sglang" || !d.onROCm() || d.Sharded == nil || context <= 8192 {
		return 0
	}

	gpus := d.Sharded.Layout.StageGPUs()
	otherBackend := func(a *arch.Attention) bool {
		return isSparseLatent(a) || (a.Latent != nil && !slices.Contains([]int{16, 128}, a.Heads/gpus))
	}
	backend := d.Facts.AttentionBackend
	isUnknown := backend == "" || strings.Contains(backend, "$") // an unexpanded shell variable
	usesAITER := backend == "aiter" || (isUnknown && !anyAttention(d.Sharded.Model, otherBackend))
	if !usesAITER {
		return 0
	}
	return 0.15
}

// applyMaxTotalTokens applies SGLang's max_total_tokens. On a named GPU, it can only shrink the cache
// (KVCacheConfigurator).
func (r *resolver) applyMaxTotalTokens() error {
	e := &r.Engine
	if e.SGLang.MaxTotalTokens == nil ||
		e.Backend != "sglang" ||
		r.isUserSet("engine.num_gpu_blocks") ||
		e.BlockSize < 1 {
		return nil
	}

	tokens := *e.SGLang.MaxTotalTokens
	if tokens < 2*e.BlockSize {
		return &setting.Error{
			Field: "engine.sglang.max_total_tokens",
			Value: tokens,
			Want:  fmt.Sprintf("at least %d tokens, for two pages", 2*e.BlockSize),
		}
	}

	if blocks := tokens / e.BlockSize; blocks < e.NumGPUBlocks || r.Memory == nil {
		e.NumGPUBlocks = blocks
		r.notes.Lines = append(r.notes.Lines, fmt.Sprintf(
			"engine.num_gpu_blocks: %d, by engine.sglang.max_total_tokens",
			blocks))
	}
	return nil
}

// hasUserBlockCount reports whether the user has sized a cache of SGLang in blocks. Unless the block size is set too,
// such blocks keep the size of one token that they have without a named GPU.
func (r *resolver) hasUserBlockCount() bool {
	return r.Engine.Backend == "sglang" &&
		slices.ContainsFunc([]string{"engine.num_gpu_blocks", "cluster.cache.l1_blocks"}, r.isUserSet)
}
