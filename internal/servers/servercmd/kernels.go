package servercmd

import (
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/precision"
)

// The keys that choose kernels.
const (
	graphKey       = "latency.max_cudagraph_capture_size"
	promptGraphKey = "latency.max_prefill_cudagraph_size"
	moeKey         = "latency.moe_backend"
	linearKey      = "latency.linear_backend"
)

// kernelFlags holds an engine's names for the flags that choose kernels.
// mxfp8 is the value of moe for mxfp4 experts with fp8 activations.
type kernelFlags struct{ eager, graph, moe, mxfp8 string }

var kernelFlagsOf = map[string]kernelFlags{
	"vllm":   {"enforce-eager", "max-cudagraph-capture-size", "moe-backend", "flashinfer_trtllm_afp8"},
	"sglang": {"disable-cuda-graph", "cuda-graph-max-bs-decode", "moe-runner-backend", "flashinfer_mxfp4"},
}

// moeBackends pairs both engines' names of the experts' kernels with those of [moeKey].
var moeBackends = [][2]string{
	{"flashinfer_trtllm", "trtllm"}, {"flashinfer_trtllm_routed", "trtllm"}, {"flashinfer_cutlass", "cutlass"}, {"cutlass", "cutlass"},
	{"triton", "triton"}, {"marlin", "marlin"},
}

// kernels translates the flags and variables that choose kernels. It must see --quantization.
func (t *translation) kernels(c *Command) {
	names := kernelFlagsOf[c.server.name]
	t.graphsSGLang()
	if t.left[names.eager] != "" {
		t.take(names.graph)
		t.set(names.eager, graphKey, 0)
	}
	method := t.left["quantization"]
	if method == "awq" {
		t.Settings = append(t.Settings, Setting{"--quantization", linearKey, "awq"})
	}
	var experts precision.Format
	if t.model != nil && t.model.MoE() {
		experts = t.model.Weights[arch.Experts]
	}
	usual := t.left[names.moe] == "" || t.left[names.moe] == names.mxfp8
	switch i := slices.IndexFunc(moeBackends, func(b [2]string) bool { return b[0] == t.left[names.moe] }); {
	case usual && t.left[mxfp4Precision] == "bf16":
		t.take(names.moe)
		t.set(mxfp4Precision, moeKey, "trtllm")
	case t.left[names.moe] == names.mxfp8:
		t.set(names.moe, moeKey, "trtllm_mxfp8")
	case i >= 0:
		t.set(names.moe, moeKey, moeBackends[i][1])
	case t.left[names.moe] != "":
	case c.server.name == "vllm":
		t.moeVariables(c, experts)
	case method == "modelopt" && experts == precision.NVFP4:
		// SGLang picks flashinfer_trtllm by the method's name, and this one is not in its list (arg_groups/overrides.py).
		t.Settings = append(t.Settings, Setting{"--quantization", moeKey, "cutlass"})
	}
}

// mxfp4Precision is SGLang's flag for the activations of mxfp4 experts.
const mxfp4Precision = "flashinfer-mxfp4-moe-precision"

// largestChunk is the largest of SGLang's defaults for chunked_prefill_size, and so for the graphs of prompts.
const largestChunk = 16384

// graphsSGLang translates SGLang's flags that turn off the CUDA graphs of prompts or of decodes alone. A
// [graphKey] of 0 turns off both, unless [promptGraphKey] is set.
func (t *translation) graphsSGLang() {
	const prompts, backend, size, decodes = "disable-prefill-cuda-graph", "cuda-graph-backend-prefill", "cuda-graph-max-bs-prefill", "disable-decode-cuda-graph"
	switch {
	case t.left["disable-cuda-graph"] != "":
		t.take(prompts)
		t.take(size)
		t.take(decodes)
	case t.left[backend] == "disabled":
		t.take(prompts)
		t.take(size)
		t.set(backend, promptGraphKey, 0)
	case t.left[prompts] != "":
		t.take(size)
		t.set(prompts, promptGraphKey, 0)
	case t.left[decodes] != "" && t.left[size] == "":
		t.Settings = append(t.Settings, Setting{"--" + decodes, promptGraphKey, strconv.Itoa(largestChunk)})
	}
	if t.left[decodes] != "" {
		t.take(kernelFlagsOf["sglang"].graph)
		t.set(decodes, graphKey, 0)
	}
}

// moeVariables translates the variables that chose the experts' kernel before vLLM had --moe-backend.
func (t *translation) moeVariables(c *Command, experts precision.Format) {
	const prefix, variant = "VLLM_USE_FLASHINFER_MOE_", "VLLM_FLASHINFER_MOE_BACKEND"
	values := c.Variables()
	on := "trtllm"
	if values[variant].Text() == "throughput" {
		on = "cutlass"
	}
	for _, v := range []struct {
		name    string
		format  precision.Format
		on, off string
	}{
		{prefix + "FP16", precision.BF16, on, "triton"},
		{prefix + "FP8", precision.FP8, on, "triton"},
		{prefix + "FP8", precision.FP8Block, on, ""},
		{prefix + "FP4", precision.NVFP4, on, "cutlass"},
		{prefix + "MXFP4_BF16", precision.MXFP4, "trtllm", ""},
		{prefix + "MXFP4_MXFP8", precision.MXFP4, "trtllm_mxfp8", ""},
		{"VLLM_MXFP4_USE_MARLIN", precision.MXFP4, "marlin", ""},
	} {
		backend := map[string]string{"1": v.on, "0": v.off}[values[v.name].Text()]
		if backend == "" || v.format != experts {
			continue
		}
		t.Settings = append(slices.DeleteFunc(t.Settings, func(s Setting) bool { return s.Key == moeKey }), Setting{v.name, moeKey, backend})
		t.Unmodelled = slices.DeleteFunc(t.Unmodelled, func(name string) bool { return name == v.name || name == variant })
	}
}

// kernels writes the flags that choose kernels.
func (c *commandBuilder) kernels() {
	names := kernelFlagsOf[c.server.name]
	if c.server.name == "sglang" {
		c.graphsSGLang()
	}
	if c.peek(graphKey) == "0" {
		c.take(graphKey)
		c.add(names.eager)
	}
	m, err := arch.Find(c.model)
	mxfp4 := err == nil && m.Weights[arch.Experts] == precision.MXFP4
	switch backend := c.peek(moeKey); {
	case backend == "trtllm_mxfp8":
		c.take(moeKey)
		c.add(names.moe, names.mxfp8)
	case backend == "trtllm" && mxfp4 && c.server.name == "sglang":
		c.take(moeKey)
		c.add(mxfp4Precision, "bf16")
	}
	if i := slices.IndexFunc(moeBackends, func(b [2]string) bool { return b[1] == c.peek(moeKey) }); i >= 0 {
		c.take(moeKey)
		c.add(names.moe, moeBackends[i][0])
	}
	if c.take(linearKey) == "awq" {
		c.take("latency.weights")
		c.add("quantization", "awq")
	}
}

// graphsSGLang is the inverse of [translation.graphsSGLang]. Version 0.5 has one flag for all graphs.
func (c *commandBuilder) graphsSGLang() {
	if c.peek("engine.rules") == "sglang-0.5" {
		c.take(promptGraphKey) // these rules have no graphs for prompts
		return
	}
	noDecodes := c.peek(graphKey) == "0"
	if noDecodes {
		c.take(graphKey)
		c.add("disable-decode-cuda-graph")
	}
	prompts := c.peek(promptGraphKey)
	if prompts == "0" || prompts == "" && noDecodes {
		c.take(promptGraphKey)
		c.add("disable-prefill-cuda-graph")
	}
}
