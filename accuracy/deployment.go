package accuracy

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// Deploy returns the uncalibrated roofline setup of a case, or an error that names the unsupported
// part. Of a prefill and a decode pool, it is the decode pool's.
func Deploy(c *Case) (roofline.Setup, error) {
	plan, err := c.plan()
	if err != nil {
		return roofline.Setup{}, err
	}
	pool := plan.Pools[len(plan.Pools)-1]
	pool.Latency.Calibration = "off"
	return pool.Roofline()
}

// findModel looks up a source's model, and returns the name under which the catalogue has it.
func findModel(published string) (string, *arch.Model, error) {
	name := modelName(published)
	model, err := arch.Find(name)
	if err != nil {
		return "", nil, fmt.Errorf("model %s: not in the catalogue", published)
	}
	return name, model, nil
}

// modelName maps a source's model name to the catalogue's by removing format suffixes and spaces.
func modelName(name string) string {
	name = strings.ToLower(name)
	name, _, _ = strings.Cut(name, " (")
	name = strings.ReplaceAll(strings.NewReplacer("llama v", "llama ", " v3", " 3").Replace(name), " ", "-")
	for _, suffix := range []string{"-fp8-kv", "-fp8", "-nvfp4"} {
		if short, ok := strings.CutSuffix(name, suffix); ok {
			name = short
			break
		}
	}
	return name
}

// preset returns the engine preset of a case.
func (c *Case) preset() (roofline.Engine, error) { return roofline.FindEngine(c.engine()) }

// engine names the preset. The Splitwise profile of 2023 ran without CUDA graphs, and vLLM
// scheduled synchronously up to 0.12. Sources that give no version of vLLM date from before that.
// NIM 1.8 and builds that are named after a day of 2025 predate TensorRT-LLM 1.1.
func (c *Case) engine() string {
	switch {
	case c.Source == "splitwise-sim-profile":
		return "vllm-eager"
	case c.Engine == "transformers":
		return "plain"
	case c.Source == sweptSource && c.Mode == "disagg": // the version is Dynamo's
		return c.Engine
	case strings.Contains(c.Engine, "trtllm") && (c.before(1, 1) || c.Engine != "trtllm" || strings.Contains(c.Version, "2025")):
		return "trtllm-1.0"
	case c.Engine == "sglang" && c.before(0, 5):
		return "sglang-0.4"
	case c.Engine == "vllm" && c.before(0, 9):
		return "vllm-0.8"
	case c.Engine == "vllm" && !c.Async && (c.Version == "" || c.before(0, 13)):
		return "vllm-0.12"
	}
	return c.Engine
}

// before reports whether the case states an engine version that is older than major.minor.
func (c *Case) before(major, minor int) bool {
	var a, b int
	n, _ := fmt.Sscanf(strings.TrimPrefix(c.Version, "v"), "%d.%d", &a, &b)
	return n == 2 && (a < major || a == major && b < minor)
}

// Price builds the latency model of a setup, with or without the built-in calibration.
func Price(s roofline.Setup, calibrated bool) (latency.Model, error) {
	if calibrated {
		s.Calibrate(true)
	}
	m, err := roofline.New(s)
	if err != nil {
		return nil, err
	}
	return latency.Scale(m, 1, 1)
}

// formats adds the number formats. If the case gives none for the cache, it follows checkpoints and
// published recipes: quantised weights imply fp8 under TensorRT-LLM (as NVIDIA's checkpoints specify)
// and under vLLM on Blackwell. DeepSeek's and Qwen's own block-scaled checkpoints specify no format.
func (c *Case) formats(s *settings, m *arch.Model, g *hardware.GPU) error {
	w, err := c.weights(m)
	if err != nil {
		return err
	}
	blackwell := g.Generation == "blackwell"
	if w[arch.Experts] == precision.MXFP4 && blackwell {
		w[arch.Experts] = precision.MXFP4FP8 // the benchmarks quantise activations on GPUs that support fp8 × mxfp4
	}
	if w != m.Weights {
		s.set("latency.weights", w.String())
	}
	cache := c.Cache
	if cache == "" && w[arch.MLP].Bytes < 2 && (strings.Contains(c.Engine, "trtllm") && c.Weights != "fp8_block" || c.Engine == "vllm" && blackwell) {
		cache = precision.FP8.Name
	}
	s.set("latency.kv_cache_dtype", cache)
	return nil
}

// weights returns the formats of the published checkpoint that a case most likely used.
func (c *Case) weights(m *arch.Model) (arch.Weights, error) {
	name := c.Weights
	switch {
	case name == "" || name == "unspecified":
		return m.Weights, nil
	case m.Weights[arch.Experts] == precision.MXFP4: // there is one checkpoint; sources call it nvfp4
		return m.Weights, nil
	}
	f, err := precision.Find(name)
	if err != nil {
		return arch.Weights{}, err
	}
	if f == m.Weights[arch.Experts] { // the catalogue's checkpoint already has this format
		return m.Weights, nil
	}
	if f == precision.FP8 && (m.Weights[arch.Experts] == precision.FP8Block || m.MoE() && m.Weights[arch.Experts] != precision.FP8) {
		f = precision.FP8Block
	}
	w := arch.Uniform(f)
	if m.MoE() && f.Bytes < 1 { // NVIDIA's and Moonshot's 4-bit checkpoints do not quantise attention
		w[arch.AttentionProj], w[arch.LatentDown] = precision.BF16, precision.BF16
	}
	if f == precision.INT4 && m.MoE() {
		w[arch.SharedExperts], w[arch.MLP] = precision.BF16, precision.BF16
	}
	return w, nil
}
