package deploy

import (
	"errors"
	"fmt"

	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/metrics"
)

// Refusal is a reason for which a real server would not start.
type Refusal struct {
	Rule string // equal for refusals that differ only in their figures
	Text string
}

// Refusals finds the reasons for which the real server would not start. All commands share this check.
func (d *Deployment) Refusals() (list []Refusal) {
	refuse := func(format string, args ...any) {
		list = append(list, Refusal{Rule: format, Text: fmt.Sprintf(format, args...)})
	}
	if d.Sharded != nil {
		checkShards(d.Sharded, refuse)
	}
	if short, ok := errors.AsType[*capacity.Shortage](d.Shortage); ok {
		refuse("%s", short.Text)
		return list
	}
	if m := d.Memory; m != nil && d.Engine.NumGPUBlocks > m.Blocks+m.Blocks/20 { // real servers are within 5 % of the estimate
		refuse("engine.num_gpu_blocks is %d, but %d fit; leave the key out to get that many", d.Engine.NumGPUBlocks, m.Blocks)
	}
	if d.UnderVLLM() {
		d.checkVLLM(refuse)
	}
	return list
}

// StartUp returns the refusals as findings. pool is the name of the deployment's pool, or "".
func (d *Deployment) StartUp(pool string) (found metrics.Findings) {
	server := "The real server"
	if pool != "" {
		server += " of " + pool
	}
	for _, r := range d.Refusals() {
		found.Add("would_not_start", "%s would not start: %s.", server, r.Text)
	}
	return found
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
				f.ExpertWidth, l.ExpertTP, quantizationBlock, l.StageGPUs())
		case splitsBlock(arch.MLP, f.Width, l.TP):
			refuse("a shard of an MLP is %d ÷ %d wide, no multiple of the quantization block of %d; choose another --tp", f.Width, l.TP, quantizationBlock)
		case a.Latent == nil && a.Linear == nil && a.KVHeads > 0 && a.KVHeads%l.TP != 0 && l.TP%a.KVHeads != 0:
			refuse("%d KV heads can be neither split nor replicated over %d GPUs; choose another --tp", a.KVHeads, l.TP)
		}
	}
}
