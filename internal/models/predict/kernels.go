package predict

import (
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/precision"
	"github.com/reprise-sim/reprise/internal/models/roofline"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// mxfp8Backend is the value of latency.moe_backend that also quantises the activations.
const mxfp8Backend = "trtllm_mxfp8"

// expertKernel returns [roofline.Setup.MoEBackend]. On Ampere and Ada cards, 4-bit experts are timed as Marlin runs
// them, whichever kernel the settings name.
func expertKernel(rules setupRules, s latency.Settings, setup *roofline.Setup) string {
	switch {
	case !support.HasGDDRMarlin(&setup.GPU, setup.Deployment.Weights[arch.Experts]):
		return strings.TrimSuffix(s.MoEBackend, "_mxfp8")
	case rules.borrowsExpertTimes:
		return ""
	}
	return support.Marlin
}

// quantizesActivations reports whether a server on data-centre Blackwell multiplies mxfp4 experts by fp8
// activations. TensorRT-LLM always does (ModelConfig.get_mxfp4_quant_algo), and SGLang unless it is told
// otherwise (flashinfer_mxfp4_moe_precision). vLLM needs a flag for gpt-oss only (fused_moe/oracle/mxfp4.py).
func quantizesActivations(s latency.Settings, d latency.Deployment, m *arch.Model) bool {
	engine, _, _ := strings.Cut(enginePreset(s, d), "-")
	switch s.MoEBackend {
	case "":
		return engine == "trtllm" || engine == "sglang" || m.Type != "gpt_oss"
	case "trtllm":
		return engine == "trtllm"
	}
	return s.MoEBackend == mxfp8Backend
}

// expandsExperts reports whether the server converts MXFP4 experts to BF16 as it loads them. SGLang 1.0 has no kernel
// for them on Ampere and Ada, and falls back to Triton's for BF16 (Mxfp4MoEMethod.process_weights_after_loading).
// Checkpoints of FP8 with such experts, such as MiMo's, do not pass through that method (Fp8Config.get_quant_method).
func expandsExperts(w *work.Deployment, d latency.Deployment, gpu *hardware.GPU) bool {
	defaults := findServerDefaults(d)
	if defaults == nil || !defaults.isSGLang1() {
		return false
	}

	lacksKernel := gpu.Generation == "ampere" || gpu.Generation == "ada"
	isFP8Checkpoint := w.Weights[arch.AttentionProj].Unit == precision.FP8Unit
	return lacksKernel && w.Model.MoE() && w.Weights[arch.Experts] == precision.MXFP4 && !isFP8Checkpoint
}

// widenMXFP4 gives the experts the format BF16. Components that the model lacks follow them, or the name of the weights
// would list those as exceptions.
func widenMXFP4(w *work.Deployment) {
	for component, params := range w.Model.Params() {
		isUnused := params == 0 && w.Weights[component] == precision.MXFP4
		if arch.Component(component) == arch.Experts || isUnused {
			w.Weights[component] = precision.BF16
		}
	}
}

// applyCurrentSGLang lowers the factors where SGLang 1.0 is faster than the versions in the calibration.
func applyCurrentSGLang(s latency.Settings, d latency.Deployment, setup *roofline.Setup) {
	if defaults := findServerDefaults(d); defaults == nil ||
		!defaults.isSGLang1() ||
		setup.Engine.Name != "sglang" {
		return
	}
	factors := &setup.Factors

	// All passes of the draft model run in one CUDA graph, which the host prepares while the GPU verifies
	// (EAGLEDraftCudaGraphRunner). So only the verification pays the host's time.
	eager := s.GraphTokens != nil && *s.GraphTokens == 0
	isEagle := d.Draft.Method == "eagle" || d.Draft.Method == "mtp"
	if isEagle && !eager && !d.Serial {
		factors[roofline.Drafting] /= float64(1 + d.Draft.Tokens)
	}

	// Triton's kernel has tuned down projections with TMA on Hopper, and sums the experts in CUDA
	// (triton_utils/fused_moe.py). It is assumed to be at least as fast as its benchmark table.
	if setup.GPU.Generation == "hopper" && setup.Deployment.Weights[arch.Experts] == precision.FP8Block {
		factors[roofline.Experts] = min(factors[roofline.Experts], 1)
		factors[roofline.ExpertSorting] = min(factors[roofline.ExpertSorting], 1)
	}
}

func promptGraphTokens(s latency.Settings, d latency.Deployment, setup *roofline.Setup) *int {
	defaults := findServerDefaults(d)
	breakable := defaults != nil && defaults.hasBreakableGraphs && setup.Engine.Name == "sglang"
	allOff := s.PromptGraphTokens == nil && s.GraphTokens != nil && *s.GraphTokens == 0
	switch {
	case setup.Engine.Piecewise:
		return s.PromptGraphTokens
	case !breakable, allOff, d.Unchunked, !capturesLayout(setup),
		modelDefaults(d, setup.Deployment.Model, &setup.GPU).NoPromptGraphs:
		return nil
	}

	tokens := math.MaxInt32 // the graphs go up to chunked_prefill_size, and so hold every pass
	if anyLayer(setup.Deployment.Model, func(a *arch.Attention) bool { return a.Latent != nil }) {
		tokens = latentGraphTokens
	}
	if s.PromptGraphTokens != nil {
		tokens = min(tokens, *s.PromptGraphTokens)
	}
	return &tokens
}

// latentGraphTokens is SGLang's largest graph for prompts under latent attention (arg_groups/memory_hook.py).
const latentGraphTokens = 8192

// capturesLayout reports whether SGLang 1.0 runs prompts in CUDA graphs with these GPUs and this layout
// (default_prefill_backend, arg_groups/cuda_graph_hook.py, _handle_a2a_moe). Attention ranks replay a graph only if all
// of them can. A decoding rank can do so only without an all-to-all, drafts and linear-attention states
// (_local_prefill_cuda_graph_vote). Reprise assumes that some rank always decodes.
func capturesLayout(s *roofline.Setup) bool {
	w := s.Deployment
	if s.Scope().Vendor != calibration.NVIDIA ||
		w.Layout.PP > 1 ||
		w.Layout.DCP > 1 ||
		s.TwoBatches ||
		w.Exchange == work.HighThroughput {
		return false
	}

	hasStates := anyLayer(w.Model, func(a *arch.Attention) bool { return a.Linear != nil })
	decodesJoin := w.Exchange == work.Gather && s.Draft.Tokens == 0 && !hasStates
	return w.Layout.DP <= 1 || decodesJoin
}

func anyLayer(m *arch.Model, matches func(*arch.Attention) bool) bool {
	return slices.ContainsFunc(m.Layers, func(l arch.Layer) bool { return matches(&l.Attention) })
}
