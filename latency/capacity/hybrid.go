package capacity

import (
	"math"

	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/work"
)

// latentBlock is the block size of MLA kernels, in tokens.
const latentBlock = 128

// HybridBlock returns the smallest multiple of block whose page holds one linear-attention state,
// as in vLLM's Platform._align_hybrid_block_size. Both count the tokens on one GPU.
func HybridBlock(d *work.Deployment, block int) int {
	state := 0.0
	token := 0.0
	unit := block
	for i := range d.Model.Layers {
		a := &d.Model.Layers[i].Attention
		token = max(token, layerBytes(d, a)*float64(d.ContextShards(a)))
		if a.Linear != nil {
			state = float64(a.Linear.StateBytes()) / float64(d.Layout.TP)
		}
		if a.Latent != nil {
			unit = max(block, latentBlock)
		}
	}
	if state == 0 || token == 0 {
		return block
	}
	return unit * int(math.Ceil(state/(token*float64(unit))))
}

// Sequences halves s.MaxSeqs until the reserved linear-attention states are no larger than the KV
// cache. Only the scheme Reserved needs that.
func Sequences(d *work.Deployment, g *hardware.GPU, s Settings) int {
	s.SampledSeqs = s.serverSeqs()
	for ; s.MaxSeqs > 1 && s.Scheme.For(d) == Reserved; s.MaxSeqs /= 2 {
		if b := allocate(d, g, s, noWindow, s.MaxSeqs); b.States <= b.Cache {
			break
		}
	}
	return s.MaxSeqs
}

// RequestBytes returns the cache that one request of the given length needs on the fullest GPU. A
// sliding window holds its own tokens and those of one pass, as in vLLM's max_memory_usage_bytes.
// It is an estimate for models without a [Layout].
func RequestBytes(d *work.Deployment, tokens, passTokens int) float64 {
	sum := 0.0
	for _, l := range d.Model.Caches() {
		held := tokens
		if w := l.Attention.Window; w > 0 {
			held = min(tokens, w-1+passTokens)
		}
		sum += float64(float64(l.Count) * float64(held) * layerBytes(d, &l.Attention))
	}
	return sum/float64(d.Layout.PP) + states(d, 0, 1, noWindow)
}
