package roofline

import (
	"math"

	"github.com/reprise-sim/reprise/internal/models/latency"
)

// Scale names a multiplier by which a correction adapts one part of a pass to a measured server.
//
// The GPU's time is the sum of these parts: what the lightest pass takes without attention, what the pass's tokens add
// to that, the attention of its decodes, and that of its prompts. The tokens' part has a curve of scales over the tokens
// of the busiest rank, because no model knows how many experts a batch touches, or how well a kernel suits each size.
// The host launches the kernels meanwhile: see [Model.withLaunches].
type Scale uint8

// The scales. A number in a name is the number of tokens at which that scale applies alone.
const (
	FixedScale Scale = iota // of a pass without prompts
	Batch4Scale
	Batch16Scale
	Batch64Scale
	Batch256Scale
	ContextScale // the attention of decodes

	PrefillFixedScale // of a pass with prompts
	Prefill64Scale
	Prefill256Scale
	Prefill1024Scale
	Prefill4096Scale
	PairsScale // the attention of prompts

	LaunchScale // of a pass without CUDA graphs
	// GraphLaunchScale is the time to launch a pass with prompts in piecewise graphs, as a fraction of the built-in time
	// without graphs. The built-in model has no such time.
	GraphLaunchScale

	NumScales
)

// ScaleNames holds the name under which each scale is stored.
var ScaleNames = [NumScales]string{
	"fixed", "batch-4", "batch-16", "batch-64", "batch-256", "context",
	"prefill-fixed", "prefill-64", "prefill-256", "prefill-1024", "prefill-4096", "pairs",
	"launches", "graph-launches",
}

// Scales holds a value for each [Scale].
type Scales [NumScales]float64

// Unscaled leaves the built-in times as they are.
var Unscaled = FlatScales(1, 1, 1)

// FlatScales returns the scales with one value for the fixed part of all passes, one for all other work of decodes, and
// one for that of prompts with their launches.
func FlatScales(fixed, decodes, prompts float64) (s Scales) {
	for scale := Batch4Scale; scale <= ContextScale; scale++ {
		s[scale] = decodes
	}
	for scale := Prefill64Scale; scale <= LaunchScale; scale++ {
		s[scale] = prompts
	}
	s[FixedScale], s[PrefillFixedScale] = fixed, fixed
	return s
}

// Times returns the scales multiplied by a factor.
func (s Scales) Times(factor float64) Scales {
	for i := range s {
		s[i] *= factor
	}
	return s
}

// curvePoints is the number of scales in a curve. Each has four times the tokens of the one before it.
const curvePoints = 4

// onCurve interpolates between the scales of a curve, whose first applies at firstTokens. It is flat beyond its ends. The
// square root of the tokens stands in for their logarithm, which would be slow.
func (s *Scales) onCurve(first Scale, firstTokens, tokens int64) float64 {
	scale, lowTokens := first, firstTokens
	for scale < first+curvePoints-1 && tokens >= 4*lowTokens {
		scale++
		lowTokens *= 4
	}
	if tokens <= lowTokens || scale == first+curvePoints-1 {
		return s[scale]
	}

	fraction := math.Sqrt(float64(tokens)/float64(lowTokens)) - 1
	return s[scale] + float64(fraction*(s[scale+1]-s[scale]))
}

// ofStep returns the scales of a step's fixed part, and of what its tokens add.
func (s *Scales) ofStep(st *stepState) (fixed, tokens float64) {
	if st.hasPrompts {
		return s[PrefillFixedScale], s.onCurve(Prefill64Scale, 64, st.maxWorkTokens)
	}
	return s[FixedScale], s.onCurve(Batch4Scale, 4, st.maxWorkTokens)
}

// scaling is what a corrected model has beyond the built-in one.
type scaling struct {
	Scales
	builtIn *Model
	fixedMs float64 // see [Model.lightestMs]
}

// Scaled returns the model with a correction, which replaces any that it has. The two share their caches.
func (m *Model) Scaled(scales Scales) *Model {
	builtIn := m.BuiltIn()
	if scales == Unscaled {
		return builtIn
	}

	scaled := *builtIn
	scaled.scaling = &scaling{Scales: scales, builtIn: builtIn, fixedMs: builtIn.lightestMs()}
	return &scaled
}

// BuiltIn returns the model without its correction.
func (m *Model) BuiltIn() *Model {
	if m.scaling == nil {
		return m
	}
	return m.scaling.builtIn
}

// LightestPass returns the pass that decodes one token without context.
func (m *Model) LightestPass() *latency.Pass {
	pass := &latency.Pass{Sampled: 1, Window: m.Window()}
	pass.AddDecode(1)
	return pass
}

// lightestMs returns the built-in time of the lightest pass on the GPU, without its attention.
func (m *Model) lightestMs() float64 {
	pass := m.LightestPass()
	shape := m.newShape(pass)
	return m.withExchange(&shape.step, shape.fixedMs+m.drafter.draftMs(pass))
}

// scaledMs corrects a step's time on the GPU. The attention in that time must have passed [Model.weighAttention]. The
// result grows with the time, so a lower bound remains one.
func (s *scaling) scaledMs(st *stepState, gpuMs float64) float64 {
	fixedScale, tokensScale := s.ofStep(st)
	return float64(fixedScale*min(gpuMs, s.fixedMs)) + float64(tokensScale*max(0, gpuMs-s.fixedMs))
}

// weighAttention returns what stands for the attention of a rank's pass until [scaling.scaledMs] multiplies it, along with
// all else, by the scale of the step's tokens.
func (m *Model) weighAttention(st *stepState, p *latency.Pass, attentionMs float64) float64 {
	if m.scaling == nil {
		return attentionMs
	}
	return m.weighScaledAttention(st, p, attentionMs)
}

func (m *Model) weighScaledAttention(st *stepState, p *latency.Pass, attentionMs float64) float64 {
	scales := &m.scaling.Scales
	_, tokensScale := scales.ofStep(st)
	decodesMs, promptsMs := m.splitAttention(p, attentionMs)
	return float64(scales[ContextScale]/tokensScale*decodesMs) + float64(scales[PairsScale]/tokensScale*promptsMs)
}

// splitAttention divides the attention time of a pass between its decodes and its prompts.
func (m *Model) splitAttention(p *latency.Pass, attentionMs float64) (decodesMs, promptsMs float64) {
	switch {
	case p.PrefillNew == 0:
		return attentionMs, 0
	case p.DecodeNew == 0:
		return 0, attentionMs
	}

	decodes := latency.Pass{
		DecodeSeqs: p.DecodeSeqs, DecodeNew: p.DecodeNew, DecodeContext: p.DecodeContext, DecodeLongest: p.DecodeLongest,
		Window: p.Window, WindowDecodes: p.WindowDecodes, WindowOpen: p.WindowOpen,
	}
	decodesMs = min(attentionMs, m.passAttentionMs(&decodes))
	return decodesMs, attentionMs - decodesMs
}

// launchScale returns the scale of a step's launches. On a server without CUDA graphs, those of a decode step are most of
// its fixed time.
func (m *Model) launchScale(st *stepState) float64 {
	scales := &Unscaled
	if m.scaling != nil {
		scales = &m.scaling.Scales
	}

	switch {
	case m.runsInGraphs(st):
		return scales[GraphLaunchScale]
	case !st.hasPrompts && m.engine.GraphTokens == 0:
		return scales[FixedScale]
	}
	return scales[LaunchScale]
}
