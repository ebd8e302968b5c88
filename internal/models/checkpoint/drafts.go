package checkpoint

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/latency/arch"
)

// mtpModelTypes lists the model types whose checkpoints all have layers for multi-token prediction, which vLLM
// runs as drafts (MTPModelTypes in vllm/config/speculative.py).
var mtpModelTypes = []string{
	"bailing_hybrid", "deepseek_ref", "deepseek_v3", "deepseek_v32",
	"deepseek_v4", "ernie4_5_moe", "glm4_moe", "glm4_moe_lite",
	"glm5_next", "glm_moe_dsa", "hy_v3", "hy_v4", "longcat_flash", "mimo",
	"mimo_v2", "mimo_v2_flash", "minimax_m3", "minimax_m3_vl",
	"qwen3_5", "qwen3_5_moe", "qwen3_next", "qwen4_exp", "step3p5", "step5",
}

// HasMTPLayers reports whether a model is known to have layers for multi-token prediction.
func HasMTPLayers(m *arch.Model) bool {
	// Some Kimi checkpoints have DeepSeek's model type, but not its MTP layers.
	borrowsType := strings.Contains(strings.ToLower(m.Name), "kimi")
	return slices.Contains(mtpModelTypes, strings.TrimSuffix(m.Type, "_text")) && !borrowsType
}
