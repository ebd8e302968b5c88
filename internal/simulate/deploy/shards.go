package deploy

import (
	"cmp"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/precision"
)

// A quantization group is the weights along a row that share a scale. usualGroupSize is its size in fp8-block and in
// most int4 checkpoints, and minGroupSize is the smallest size that kernels accept.
const (
	usualGroupSize = 128
	minGroupSize   = 32
)

// checkShards adds a refusal for the first layer that the engine cannot shard as the layout asks.
func (d *Deployment) checkShards(refusals *refusalList) {
	sharded, layout := d.Sharded, d.Sharded.Layout

	// A shard must hold whole quantization groups.
	cutsGroup := func(width, shards, group int) bool {
		return group > 0 && shards > 1 && width%(shards*group) != 0
	}

	for i := range sharded.Model.Layers {
		attn, ffn := &sharded.Model.Layers[i].Attention, &sharded.Model.Layers[i].FFN
		switch {
		case cutsGroup(ffn.ExpertWidth, layout.ExpertTP, d.expertGroupSize()):
			refusals.add(BadShard,
				"a shard of an expert is %d ÷ %d wide, no multiple of the quantization block of %d; %s",
				ffn.ExpertWidth, layout.ExpertTP, d.expertGroupSize(),
				advice.On("latency.expert_parallel_size",
					"use expert parallelism (latency.expert_parallel_size=%d) or fewer GPUs",
					layout.StageGPUs()))
		case cutsGroup(d.storedWidth(ffn), layout.TP, d.denseGroupSize(ffn)):
			refusals.add(BadShard, "a shard of an MLP is %d ÷ %d wide, no multiple of the quantization block of %d; %s",
				d.storedWidth(ffn), layout.TP, d.denseGroupSize(ffn),
				advice.On("engine.tensor_parallel_size", "choose another --tp"))
		case attn.Latent == nil && attn.Linear == nil && attn.KVHeads > 0 &&
			attn.KVHeads%layout.TP != 0 && layout.TP%attn.KVHeads != 0:
			refusals.add(BadShard, "%d KV heads can be neither split nor replicated over %d GPUs; %s",
				attn.KVHeads, layout.TP, advice.On("engine.tensor_parallel_size", "choose another --tp"))
		case d.Engine.Backend == "sglang" && d.hasUnevenExperts(ffn): // FusedMoE
			refusals.add(BadShard, "SGLang cannot divide %d experts evenly among %d EP ranks; %s",
				ffn.Experts+d.redundantExperts(), layout.ExpertEP,
				advice.On("latency.expert_parallel_size", "choose another latency.expert_parallel_size"))
		default:
			continue
		}
		return
	}
}

// redundantExperts returns the extra copies of experts in each layer.
func (d *Deployment) redundantExperts() int {
	if d.Latency.Experts == nil {
		return 0
	}
	return d.Latency.Experts.Redundant
}

// hasUnevenExperts reports whether the ranks cannot hold equally many of a layer's experts and their copies.
// A placement file lists its own copies.
func (d *Deployment) hasUnevenExperts(f *arch.FFN) bool {
	listed := d.Latency.Experts != nil && d.Latency.Experts.Listed()
	return f.Experts > 0 && !listed && (f.Experts+d.redundantExperts())%d.Sharded.Layout.ExpertEP != 0
}

// expertGroupSize returns the number that must divide the width of an expert's shard, or 0 if any width works. vLLM
// and SGLang split int4 groups (MoeWNA16Method.create_weights).
func (d *Deployment) expertGroupSize() int {
	switch f := d.Sharded.Weights[arch.Experts]; {
	case f == precision.INT4:
		return minGroupSize
	case f != precision.FP8Block:
		return 0
	case d.Engine.Backend == "vllm" || d.Engine.Backend == "sglang":
		// A preset such as vllm-0.12 names a version too.
		dated := *d
		dated.Facts.Version = cmp.Or(d.Facts.Version, strings.TrimPrefix(d.Latency.Engine, d.Engine.Backend+"-"))
		return dated.ModelDefaults().FP8ExpertGroup
	}
	return usualGroupSize
}

// denseGroupSize is expertGroupSize for an MLP (vLLM's validate_fp8_block_shape, and create_weights of AWQ in both
// engines). The few MLPs of an int4 model with experts are often not quantized, so they are not checked.
func (d *Deployment) denseGroupSize(f *arch.FFN) int {
	sharded := d.Sharded
	switch format := sharded.Weights[arch.MLP]; {
	case format == precision.FP8Block && d.Engine.Backend == "vllm" && sharded.Model.Type == "dots3_note":
		return 0 // _padded_mlp_size pads each shard to whole blocks
	case d.Engine.Backend == "sglang" && sharded.Model.Type == "step5":
		return 0 // Step5MLP takes no quantization config
	case format == precision.FP8Block:
		return usualGroupSize
	case format != precision.INT4 || sharded.Model.MoE():
		return 0
	case sharded.Model.Bits[arch.MLP] > 0 || d.storedWidth(f)%usualGroupSize != 0: // its groups may be smaller
		return minGroupSize
	}
	return usualGroupSize
}

// storedWidth returns the width of an MLP in the checkpoint. Qwen pads the MLPs of its 72B models before it quantizes
// them to integers, so that they can be sharded.
func (d *Deployment) storedWidth(f *arch.FFN) int {
	if sharded := d.Sharded; strings.HasPrefix(sharded.Model.Type, "qwen2") &&
		f.Width == 29568 && sharded.Weights[arch.MLP] == precision.INT4 {
		return 29696
	}
	return f.Width
}

// onROCm reports whether the GPU is one of AMD's.
func (d *Deployment) onROCm() bool {
	return d.GPU != nil && strings.HasPrefix(d.GPU.Generation, "cdna")
}
