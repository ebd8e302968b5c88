package checkpoint

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/latency/arch"
)

// mtpModelTypes lists the model types whose checkpoints usually have layers for multi-token prediction, which vLLM
// runs as drafts (MTPModelTypes in vllm/config/speculative.py).
var mtpModelTypes = []string{
	"bailing_hybrid", "deepseek_ref", "deepseek_v3", "deepseek_v32",
	"deepseek_v4", "ernie4_5_moe", "glm4_moe", "glm4_moe_lite",
	"glm5_next", "glm_moe_dsa", "hy_v3", "hy_v4", "longcat_flash", "mimo",
	"mimo_v2", "mimo_v2_flash", "minimax_m3", "minimax_m3_vl",
	"qwen3_5", "qwen3_5_moe", "qwen3_next", "qwen4_exp", "step3p5", "step5",
}

// HasMTPLayers reports whether a model's family has layers for multi-token prediction. [DrafterOf] knows the
// checkpoints that lack them.
func HasMTPLayers(m *arch.Model) bool {
	// Some Kimi checkpoints have DeepSeek's model type, but not its MTP layers.
	borrowsType := strings.Contains(strings.ToLower(m.Name), "kimi")
	return slices.Contains(mtpModelTypes, strings.TrimSuffix(m.Type, "_text")) && !borrowsType
}

// gemmaSizeByHidden names the sizes of Gemma 4 by their hidden size, which an assistant must share with its model.
var gemmaSizeByHidden = map[int]string{1536: "E2B", 2560: "E4B", 3840: "12B", 2816: "26B-A4B", 5376: "31B"}

// AssistantOf returns the separate checkpoint that holds the MTP layers of a Gemma 4 model, or else "". m may be nil.
func AssistantOf(m *arch.Model) string {
	if m == nil || !strings.HasPrefix(m.Type, "gemma4") || gemmaSizeByHidden[m.Hidden] == "" {
		return ""
	}
	return "google/gemma-4-" + gemmaSizeByHidden[m.Hidden] + "-it-assistant"
}

// DraftsWithMTP reports whether an engine is known to run the method mtp for a model's family. vLLM runs Gemma 4's
// assistants that way (hf_config_override in vllm/config/speculative.py).
func DraftsWithMTP(m *arch.Model, backend string) bool {
	return HasMTPLayers(m) || (backend == "vllm" && AssistantOf(m) != "")
}
