package roofline

import (
	"math"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/precision"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// moeBackend returns the experts' kernel, or "" for the default. Apart from Marlin on cards with GDDR memory, only
// data-centre Blackwell has tables of several kernels. Its default is TensorRT-LLM's kernel, which vLLM and SGLang reach
// through FlashInfer.
func (s *Setup) moeBackend() string {
	d, scope := s.Deployment, s.Scope()
	format := d.Weights[arch.Experts]
	optIn := scope.Family() == "vllm" && scope.Version() > 0 // by VLLM_USE_FLASHINFER_MOE_FP4 and others
	switch {
	case s.MoEBackend == support.Marlin && support.HasGDDRMarlin(&s.GPU, format):
		return support.Marlin
	case s.GPU.Generation != "blackwell":
		return ""
	case s.MoEBackend != "":
		return s.MoEBackend
	case scope.Family() == "trtllm":
		return ""
	case format == precision.FP8 && scalesByChannel(d.Model):
		return "triton"
	case optIn && format == precision.NVFP4:
		return "cutlass"
	case optIn && (format == precision.BF16 || format == precision.FP8):
		return "triton"
	}
	return ""
}

// RoutesInKernel reports whether vLLM's kernel for the experts also chooses them, in place of vLLM's router. Such are
// TensorRT-LLM's kernels, and OpenAI's Triton kernels for gpt-oss (vLLM 0.36, FusedMoEExpertsMonolithic, and
// _get_priority_backends_for_gpt_oss).
func (s *Setup) RoutesInKernel() bool {
	isGPTOSS := s.Deployment.Model.Type == "gpt_oss" && s.Deployment.Weights[arch.Experts] == precision.MXFP4
	switch s.GPU.Generation {
	case "blackwell":
		backend := s.moeBackend()
		return backend == "" || backend == "trtllm" || (backend == "triton" && isGPTOSS)
	case "hopper":
		return isGPTOSS && (s.MoEBackend == "" || s.MoEBackend == "triton")
	}
	return false
}

// scalesByChannel reports whether a model's fp8 checkpoint has a scale for each channel, as those of
// GLM-4.5 to 4.7 and llm-compressor's FP8-dynamic have. FlashInfer's kernels do not support such scales
// (vLLM 0.35, _supports_quant_scheme in fused_moe/experts).
func scalesByChannel(m *arch.Model) bool {
	return m.Type == "glm4_moe" || strings.HasSuffix(m.Name, "-fp8-dynamic")
}

// awqKernel is the way in which --quantization awq multiplies by 4-bit weights.
type awqKernel uint8

const (
	awqMarlin    awqKernel = iota // reads the weights once
	awqUnpacking                  // writes them out in 16 bits, and reads those (SGLang 1.0, awq_kernels.py)
	awqTiled                      // reads them for every awqTile tokens, and unpacks from awqUnpackFrom on (vLLM, awq_gemm)
)

const awqTile, awqUnpackFrom = 16, 256

// awqKernel returns the kernel of the dense GEMMs. Recent vLLM takes Marlin whatever the flag says
// (AutoAWQConfig.override_quantization_method).
func (s *Setup) awqKernel() awqKernel {
	switch scope := s.Scope(); {
	case s.LinearBackend != "awq":
		return awqMarlin
	case scope.Family() == "sglang":
		return awqUnpacking
	case scope.Family() == "vllm" && scope.Version() > 0:
		return awqTiled
	}
	return awqMarlin
}

// trafficFactor returns the ratio of the bytes that the kernel moves in a GEMM to the minimum, o.Bytes().
func (k awqKernel) trafficFactor(o *work.Op) float64 {
	if k == awqMarlin || o.Format != precision.INT4 {
		return 1
	}
	extra := float64(2 * precision.BF16.Bytes * o.Shape.N * o.Shape.K)
	if k == awqTiled && o.Shape.M < awqUnpackFrom {
		extra = float64((math.Ceil(o.Shape.M/awqTile) - 1) * o.Weights)
	}
	return 1 + extra/o.Bytes()
}

// Marlin converts the weights to 16 bits anew for each tile of tokens, and on an A100 reaches only these fractions of
// the peak. Each fraction follows from the mean time that Marlin adds to bf16 in two of GPUStack's benchmarks of vLLM:
// 0.56 and 0.65 for 4 bits, and 0.47 and 0.56 for 8 bits, with Qwen3-8B and Qwen3-14B.
const marlinEfficiency4Bit, marlinEfficiency8Bit = 0.60, 0.51

// a100Peak is the bf16 peak of the A100 and the A800. The other Amperes have at most about half of it.
const a100Peak = 312e12

// weightOnlyEfficiency returns the highest fraction of the peak that a dense GEMM reaches while it converts
// its weights, or 1. With slower matrix units, Marlin is as fast as bf16 (vLLM's pull requests 24722 and
// 29901). Hopper has Machete and Humming, and TensorRT-LLM its own kernels.
func (m *Model) weightOnlyEfficiency(f precision.Format) float64 {
	isA100 := m.gpu.Generation == "ampere" && m.gpu.BF16 >= a100Peak
	converts := f.Bytes < precision.BF16.Bytes && m.gpu.Peak(f.Unit) == m.gpu.BF16
	usesMarlin := (m.isVLLM || m.isSGLang) && (m.awq == awqMarlin || f != precision.INT4)
	switch {
	case !isA100 || !converts || !usesMarlin:
		return 1
	case f.Bytes < 1:
		return marlinEfficiency4Bit
	}
	return marlinEfficiency8Bit
}
