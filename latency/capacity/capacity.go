package capacity

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// Rule defines what an engine's memory fraction applies to.
type Rule uint8

const (
	OfAll    Rule = iota // total memory, for all allocations (vLLM up to 0.33)
	OfFree               // free memory, for the KV cache only (TensorRT-LLM)
	Static               // total memory, for all but activations (SGLang's mem_fraction_static)
	Measured             // like OfAll, but a margin stays free (vLLM's extensible KV cache)
)

// Settings are an engine's memory settings.
type Settings struct {
	Rule   Rule
	Scheme Scheme
	Pools  Pools
	// Utilization is the fraction of the memory that the engine may use.
	Utilization float64
	BlockSize   int // tokens on one GPU; see [work.Layout.BlockSpan]
	MaxTokens   int // per pass
	MaxSeqs     int // concurrent sequences
	// SampledSeqs is the server's own limit on sequences, if MaxSeqs is a lower one for reserved states.
	SampledSeqs int
	// ReserveBytes is the memory used by neither weights nor cache. If it is 0, it is estimated.
	ReserveBytes float64
	// Drafter is the draft model of speculative decoding, or nil. It has weights and a cache of its own.
	Drafter *work.Deployment
	// Fused is set if the engine samples without sorting the logits, and fuses all-reduces (recent vLLM).
	Fused bool
	// Compiles is set if the engine compiles the model while it measures its peak, and Graphs if its CUDA graphs
	// count towards Utilization.
	Compiles, Graphs bool
	// Workspace is the part of Utilization that the engine gives to its attention kernels instead.
	Workspace float64
	// Connector is set if the KV cache is registered for transfers to another pool.
	Connector bool
	// MarginBytes raises the least margin of the rule Measured, which is 1 GiB.
	MarginBytes float64
	// WholeEncoder is set if every GPU holds the whole image encoder (--mm-encoder-tp-mode data).
	WholeEncoder bool
}

func (s *Settings) underVLLM() bool { return s.Rule == OfAll || s.Rule == Measured }

// Breakdown is the memory use of the fullest GPU, in bytes.
type Breakdown struct {
	Total  float64 `json:"total"`  // as the driver reports it
	Usable float64 `json:"usable"` // by the engine

	Weights     float64 `json:"weights"`
	Activations float64 `json:"activations"` // peak of the largest pass, of sampling or of the image encoder
	Runtime     float64 `json:"runtime"`     // driver context, CUDA graphs, and buffers of collectives and experts
	Positions   float64 `json:"positions"`   // RoPE table
	States      float64 `json:"states"`      // linear-attention states and sliding windows

	Cache      float64 `json:"cache"` // remainder, for KV blocks
	TokenBytes float64 `json:"token_bytes"`
	BlockBytes float64 `json:"block_bytes"`
	Blocks     int     `json:"blocks"`

	// Layout is nil for full attention, and under the scheme Reserved.
	Layout *Layout `json:"-"`
	// Reserved is, under the scheme Grouped, the breakdown in whose blocks earlier versions counted.
	Reserved *Breakdown `json:"-"`
}

// Bytes returns the size of a cache with the given number of blocks, with its reserved states.
func (b *Breakdown) Bytes(blocks int) float64 {
	return float64(float64(blocks)*b.BlockBytes) + b.States
}

// Shortage is the error for a model that does not fit into the memory of its GPUs.
type Shortage struct {
	Text string // the shortfall, as a sentence without its full stop

	Model, GPU string
	Memory     Breakdown
	Needs      float64 // bytes on a GPU, with the smallest cache

	// Each of these alone makes the model fit, unless it is zero. GPUs are those of an instance with that TP.
	Utilization float64
	MaxSeqs     int
	TP, GPUs    int
	Weights     string
}

func (e *Shortage) Error() string { return e.Text }

// minBlocks is the smallest usable pool, since engines reserve one block.
const minBlocks = 2

// Plan returns the memory breakdown of a deployment. If the model does not fit, it returns both the
// breakdown and a [*Shortage].
func Plan(d *work.Deployment, g *hardware.GPU, s Settings) (Breakdown, error) {
	b := plan(d, g, s)
	if b.Blocks < minBlocks {
		return b, tooLarge(d, g, s, b)
	}
	return b, nil
}

// plan returns the breakdown under the settings' scheme.
func plan(d *work.Deployment, g *hardware.GPU, s Settings) Breakdown {
	switch s.Scheme.For(d) {
	case Grouped:
		return grouped(d, g, s)
	case Separate:
		return separate(d, g, s)
	}
	return reserved(d, g, s)
}

// reserved tries two layouts and returns the one with more blocks: reserving the sliding windows for
// every sequence, or treating all layers as full attention. The second wins with many sequences,
// little memory or no full-attention layer.
func reserved(d *work.Deployment, g *hardware.GPU, s Settings) Breakdown {
	apart, whole := allocate(d, g, s, smallWindow, s.MaxSeqs), allocate(d, g, s, noWindow, s.MaxSeqs)
	if apart.Blocks > whole.Blocks {
		return apart
	}
	return whole
}

// allocate computes the breakdown. It reserves the states of seqs sequences, and their windows in the
// layers that aside selects.
func allocate(d *work.Deployment, g *hardware.GPU, s Settings, aside func(*arch.Attention) bool, seqs int) Breakdown {
	b := Breakdown{
		Total: g.Memory, Usable: s.Utilization * (1 - s.Workspace) * g.Memory,
		Weights: weights(d, s.expertPadding(d, g)) + s.draftWeights(d), States: states(d, s.BlockSize, seqs, aside),
		TokenBytes: tokenBytes(d, aside),
	}
	b.Weights += s.encoderCopies(d)
	if b.TokenBytes > 0 {
		b.TokenBytes += s.draftTokenBytes()
	}
	if s.ReserveBytes > 0 {
		b.Runtime = s.ReserveBytes
	} else {
		b.Activations = activations(d, s)
		b.Runtime = runtime(d.Layout, g, s) + s.graphBytes(d) + s.expertWorkspace(d)
		b.Positions = s.rotaryTables(d)
	}
	if s.Rule == Static {
		b.Activations = 0
	}
	others := b.nonCache()
	switch s.Rule {
	case Measured: // vLLM 0.35 KV_CACHE_MARGIN_FLOOR_BYTES and KV_CACHE_MARGIN_FRACTION
		b.Usable = min(b.Usable, b.Total-startBytes-max(1<<30, s.MarginBytes, 0.75*b.Activations))
	case OfFree:
		b.Usable = min(others, b.Total) + float64(s.Utilization*max(0, b.Total-others))
	}
	b.Cache = max(0, b.Usable-others)
	b.BlockBytes = b.TokenBytes * float64(s.BlockSize*d.Layout.BlockSpan())
	if b.BlockBytes > 0 {
		b.Blocks = int(math.Floor(b.Cache / b.BlockBytes))
	}
	return b
}

// nonCache returns the bytes used outside the KV cache.
func (b *Breakdown) nonCache() float64 {
	return b.Weights + b.Activations + b.Runtime + b.Positions + b.States
}

// tooLarge reports the shortfall, and the settings with which the model fits. Its text recommends none of them,
// because a server needs more than the smallest cache to start.
func tooLarge(d *work.Deployment, g *hardware.GPU, s Settings, b Breakdown) *Shortage {
	e := &Shortage{Model: d.Model.Name, GPU: g.Name, Memory: b, Needs: b.nonCache() + float64(minBlocks*b.BlockBytes)}
	e.Text = e.describe(d.Layout.GPUs())

	fuller := s
	fuller.Utilization = 0.9
	if plan(d, g, fuller).Blocks >= minBlocks {
		e.Utilization = fuller.Utilization
		return e
	}

	fewer := s
	fewer.SampledSeqs = 0
	for fewer.MaxSeqs = s.MaxSeqs / 2; b.States > 0 && fewer.MaxSeqs > 0; fewer.MaxSeqs /= 2 {
		if plan(d, g, fewer).Blocks >= minBlocks {
			e.MaxSeqs = fewer.MaxSeqs
			return e
		}
	}

	if l, ok := sharded(d, g, s); ok {
		e.TP, e.GPUs = l.TP, l.GPUs()
	}
	e.Weights = quantized(d, g, s)
	return e
}

// describe words the shortfall of an instance with so many GPUs.
func (e *Shortage) describe(numGPUs int) string {
	count, onEach := "one", ""
	if numGPUs > 1 {
		count, onEach = fmt.Sprint(numGPUs, " ×"), " on each"
	}

	usableGB := e.Memory.Usable / 1e9
	neededGB := max(e.Needs/1e9, usableGB+0.1) // the rounded figures must differ
	return fmt.Sprintf("%s does not fit on %s %s: it needs %.1f GB%s (%.1f for weights), and %.1f GB are usable",
		e.Model, count, e.GPU, neededGB, onEach, e.Memory.Weights/1e9, usableGB)
}

// sharded doubles the tensor parallelism until the model fits.
func sharded(d *work.Deployment, g *hardware.GPU, s Settings) (_ work.Layout, fits bool) {
	for n := 2 * d.Layout.TP; n <= 1024; n *= 2 {
		larger := *d
		larger.Layout.TP = n
		if d.Model.MoE() {
			larger.Layout.ExpertTP = larger.Layout.StageGPUs() / d.Layout.ExpertEP
		}
		if more, err := work.New(larger); err == nil && plan(more, g, s).Blocks >= minBlocks {
			return more.Layout, true
		}
	}
	return work.Layout{}, false
}

// quantized returns the widest usual format of the weights in which the model fits, or "".
func quantized(d *work.Deployment, g *hardware.GPU, s Settings) string {
	for _, format := range []precision.Format{precision.FP8, precision.INT4} {
		smaller := *d
		smaller.Weights = arch.Uniform(format)
		if format.Bytes < d.Weights[arch.Experts].Bytes && plan(&smaller, g, s).Blocks >= minBlocks {
			return format.Name
		}
	}
	return ""
}

// Weights returns the bytes of sharded and replicated weights on the fullest GPU. For a pipeline it
// assumes the stage with the most layers also holds the embedding or the LM head.
func Weights(d *work.Deployment) float64 { return weights(d, usualPadding(d)) }

// weights is [Weights] for experts that their kernel enlarges by a factor.
func weights(d *work.Deployment, padding float64) float64 {
	l := d.Layout
	layers := float64(layerWeights(d, padding) * checkpoint.LayerScale(d.Model, d.Weights))
	bytes := componentBytes(d)
	others := 2 * float64(d.Model.Others) / float64(l.TP)
	first, last := bytes(arch.Embedding, l.TP), bytes(arch.Head, l.TP)
	if l.PP == 1 {
		return layers + first + last + others
	}
	depth := d.Model.Depth()
	return layers*float64((depth+l.PP-1)/l.PP)/float64(depth) + max(first, last) + others
}

// componentBytes returns a function that gives the bytes of a component on each of some GPUs.
func componentBytes(d *work.Deployment) func(c arch.Component, over int) float64 {
	n := d.Model.Params()
	return func(c arch.Component, over int) float64 {
		return checkpoint.Bytes(d.Model, &d.Weights, c, n[c]) / float64(over)
	}
}

// usualPadding returns the factor by which kernels enlarge MXFP4 experts: a shard's width to a multiple
// of 128, and the hidden size to one of 256 (vLLM's mxfp4_round_up_hidden_size_and_intermediate_size).
func usualPadding(d *work.Deployment) float64 {
	format := d.Weights[arch.Experts]
	isMXFP4 := format == precision.MXFP4 || format == precision.MXFP4FP8
	if !isMXFP4 || !d.Model.MoE() {
		return 1
	}
	f := d.Model.Routed()
	return padded(float64(f.ExpertWidth)/float64(d.Layout.ExpertTP), 128) * padded(float64(f.ExpertInput(d.Model.Hidden)), 256)
}

// padded returns the factor that rounds a size up to a multiple of a unit.
func padded(size, unit float64) float64 { return math.Ceil(size/unit) * unit / size }

// expertPadding is [usualPadding], except for gpt-oss under vLLM on Hopper. That runs in Triton's kernel, which
// pads the inputs of each matrix to a multiple of 128, and its outputs to one of 256 (HopperMXValueLayout).
func (s *Settings) expertPadding(d *work.Deployment, g *hardware.GPU) float64 {
	if !s.underVLLM() || g.Generation != "hopper" || d.Model.Type != "gpt_oss" || d.Weights[arch.Experts] != precision.MXFP4 {
		return usualPadding(d)
	}
	hidden := float64(d.Model.Hidden)
	width := float64(d.Model.Routed().ExpertWidth) / float64(d.Layout.ExpertTP)
	gateAndUp := float64(2 * padded(hidden, 128) * padded(2*width, 256))
	down := float64(padded(width, 128) * padded(hidden, 256))
	return (gateAndUp + down) / 3
}

// layerWeights returns a GPU's bytes of all layers, without regard to stages.
func layerWeights(d *work.Deployment, padding float64) float64 {
	l, bytes := d.Layout, componentBytes(d)
	layers := bytes(arch.AttentionProj, l.TP) + bytes(arch.LatentDown, 1) + bytes(arch.MLP, l.TP) + bytes(arch.Router, 1) +
		bytes(arch.SharedExperts, l.TP)
	if d.Model.MoE() {
		layers += float64(bytes(arch.Experts, l.ExpertTP*l.ExpertEP) * d.Placement.Resident() * padding)
	}
	return layers
}

// draftWeights returns a GPU's bytes of the draft model: its layer, any head of its own, and the bf16 projection that
// joins a token's embedding and the target's hidden state.
func (s *Settings) draftWeights(target *work.Deployment) float64 {
	if s.Drafter == nil {
		return 0
	}
	hidden := s.Drafter.Model.Hidden
	head := 0.0
	if vocab := s.Drafter.Model.Vocab; vocab < target.Model.Vocab {
		head = float64(bf16*vocab*hidden) / float64(target.Layout.TP)
	}
	return layerWeights(s.Drafter, usualPadding(s.Drafter)) + head + float64(2*2*hidden*hidden)
}

// draftTokenBytes returns a GPU's bytes per token in the draft model's cache.
func (s *Settings) draftTokenBytes() float64 {
	if s.Drafter == nil {
		return 0
	}
	return tokenBytes(s.Drafter, noWindow)
}

// tokenBytes returns the KV cache bytes per token on the fullest GPU. KV heads are sharded down to
// one per GPU; latent vectors are replicated. Layers selected by aside count as states instead.
func tokenBytes(d *work.Deployment, aside func(*arch.Attention) bool) float64 {
	sum := 0.0
	for _, l := range d.Model.Caches() {
		if !aside(&l.Attention) {
			sum += float64(float64(l.Count) * layerBytes(d, &l.Attention))
		}
	}
	return sum / float64(d.Layout.PP)
}

// Copies returns how often the GPUs of a rank together hold the cache of a token, and whether the
// cache has latent vectors.
func Copies(d *work.Deployment) (copies float64, latent bool) {
	none, single := func(*arch.Attention) bool { return false }, *d
	single.Layout.TP = 1
	single.Layout.DCP = 0
	for _, l := range d.Model.Caches() {
		latent = latent || l.Attention.Latent != nil
	}
	if once := tokenBytes(&single, none); once > 0 {
		return tokenBytes(d, none) * float64(d.Layout.KVShards()) / once, latent
	}
	return 1, latent
}

// smallWindow reports whether a layer's sliding window is small enough to reserve per sequence.
// Sequences seldom fill wider windows, so those count as full attention.
func smallWindow(a *arch.Attention) bool { return a.Window > 0 && a.Window <= 4096 }

func noWindow(*arch.Attention) bool { return false }

// layerBytes returns a GPU's cache bytes per token in one layer.
func layerBytes(d *work.Deployment, a *arch.Attention) float64 {
	shards, index := d.ContextShards(a), a.StoredIndexBytes()/float64(d.IndexShards(a))
	switch {
	case a.Linear != nil:
		return 0
	case a.Latent != nil:
		return float64(float64(a.CachedPerToken())*a.Entries()*d.Cache.Bytes)/float64(shards) + index
	}
	heads := max(1, float64(a.KVHeads)/float64(d.Layout.KVShards()/shards))
	return float64(2*heads*float64(a.HeadDim)*a.Entries()*d.Cache.Bytes)/float64(shards) + index
}

// states returns the memory that is independent of sequence length: linear-attention states, and
// the windows of the layers selected by aside, whose older blocks the engine frees.
func states(d *work.Deployment, block, seqs int, aside func(*arch.Attention) bool) float64 {
	sum := 0.0
	for _, l := range d.Model.Caches() {
		switch a := &l.Attention; {
		case a.Linear != nil:
			sum += float64(l.Count*a.Linear.StateBytes()) / float64(d.Layout.TP)
		case aside(a):
			sum += float64(float64(l.Count) * float64(a.Window+block) * layerBytes(d, a))
		}
	}
	return sum * float64(seqs) / float64(d.Layout.PP)
}
