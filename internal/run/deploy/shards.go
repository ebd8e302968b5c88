package deploy

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/precision"
)

// The weights along a row that share a scale: in fp8-block and in most int4 checkpoints, and the fewest
// that kernels take.
const (
	usualGroup    = 128
	smallestGroup = 32
)

// checkShards finds the first weights that the engine cannot split as the layout asks.
func (d *Deployment) checkShards(list *refusals) {
	w, l := d.Sharded, d.Sharded.Layout
	splits := func(width, over, group int) bool { return group > 0 && over > 1 && width%(over*group) != 0 }
	for i := range w.Model.Layers {
		a, f := &w.Model.Layers[i].Attention, &w.Model.Layers[i].FFN
		switch {
		case splits(f.ExpertWidth, l.ExpertTP, d.expertGroup()):
			list.add(BadShard, "a shard of an expert is %d ÷ %d wide, no multiple of the quantization block of %d; %s",
				f.ExpertWidth, l.ExpertTP, d.expertGroup(), advice.On("latency.expert_parallel_size", "use expert parallelism (latency.expert_parallel_size=%d) or fewer GPUs", l.StageGPUs()))
		case splits(d.storedWidth(f), l.TP, d.denseGroup(f)):
			list.add(BadShard, "a shard of an MLP is %d ÷ %d wide, no multiple of the quantization block of %d; %s", d.storedWidth(f), l.TP, d.denseGroup(f),
				advice.On("engine.tensor_parallel_size", "choose another --tp"))
		case a.Latent == nil && a.Linear == nil && a.KVHeads > 0 && a.KVHeads%l.TP != 0 && l.TP%a.KVHeads != 0:
			list.add(BadShard, "%d KV heads can be neither split nor replicated over %d GPUs; %s", a.KVHeads, l.TP, advice.On("engine.tensor_parallel_size", "choose another --tp"))
		case d.Engine.Backend == "sglang" && d.hasUnevenExperts(f): // FusedMoE
			list.add(BadShard, "SGLang cannot divide %d experts evenly among %d EP ranks; %s", f.Experts+d.redundantExperts(), l.ExpertEP,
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

// expertGroup returns the number of which an expert's shard must be a multiple, or 0. vLLM divides the
// scales of fp8 blocks further (refine_fp8_moe_block_shape), and both engines those of integers
// (MoeWNA16Method.create_weights). SGLang pads fp8 blocks on AMD's GPUs, and otherwise refuses
// (Fp8MoEMethod.create_weights).
func (d *Deployment) expertGroup() int {
	switch f := d.Sharded.Weights[arch.Experts]; {
	case f == precision.INT4, f == precision.FP8Block && d.Engine.Backend == "vllm":
		return smallestGroup
	case f == precision.FP8Block && !(d.Engine.Backend == "sglang" && d.onROCm()):
		return usualGroup
	}
	return 0
}

// denseGroup is expertGroup for an MLP (vLLM's validate_fp8_block_shape, and create_weights of AWQ in both
// engines). The few MLPs of an int4 model with experts are often not quantized, so they are not checked.
func (d *Deployment) denseGroup(f *arch.FFN) int {
	w := d.Sharded
	switch format := w.Weights[arch.MLP]; {
	case format == precision.FP8Block:
		return usualGroup
	case format != precision.INT4 || w.Model.MoE():
		return 0
	case w.Model.Bits[arch.MLP] > 0 || d.storedWidth(f)%usualGroup != 0: // its groups may be smaller
		return smallestGroup
	}
	return usualGroup
}

// storedWidth returns the width of an MLP in the checkpoint. Qwen pads that of its 72B models before it
// quantizes them to integers, so that they can be sharded.
func (d *Deployment) storedWidth(f *arch.FFN) int {
	if w := d.Sharded; strings.HasPrefix(w.Model.Type, "qwen2") && f.Width == 29568 && w.Weights[arch.MLP] == precision.INT4 {
		return 29696
	}
	return f.Width
}

// onROCm reports whether the GPU is one of AMD's.
func (d *Deployment) onROCm() bool {
	return d.GPU != nil && strings.HasPrefix(d.GPU.Generation, "cdna")
}
