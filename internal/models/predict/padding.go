package predict

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// paddingSkipsExperts reports whether the server is known to route the rows that pad a pass to no expert. vLLM's
// routers give those rows the expert -1 (VLLM_MOE_SKIP_PADDING, get_moe_padding_mask). That is the default since 0.27,
// but before 0.29 most MoE models had a model runner that marks no rows. AMD's AITER routers ignore the marks.
func paddingSkipsExperts(d latency.Deployment, setup *roofline.Setup) bool {
	defaults := findServerDefaults(d)
	isVLLM := defaults != nil && defaults.backend == "vllm" && setup.Engine.Name == "vllm"
	if !isVLLM || setup.Scope().Vendor != calibration.NVIDIA {
		return false
	}

	release := releases.Engine{Version: d.Version, Rules: d.Rules}
	isAfter034 := !release.IsUpTo(0, 34, math.MaxInt)
	modelType := setup.Deployment.Model.Type
	switch {
	case setup.RoutesInKernel(): // only data parallelism brings the router back (MoERunner._apply_quant_method)
		return setup.Deployment.Layout.DP > 1 && isAfter034
	case slices.Contains(typesWithOwnRouter, modelType):
		return false
	case slices.Contains(typesWithGroupedRouter, modelType):
		return isAfter034
	case modelType == "gemma4": // its own router reads the marks too
		return release.IsSince(0, 34)
	}
	return release.IsSince(0, 29)
}

// The model types that vLLM 0.36 builds with use_grouped_topk, and with a custom_routing_function that ignores the marks.
var (
	typesWithGroupedRouter = []string{
		"afmoe", "bailing_hybrid", "bailing_moe", "deepseek_v2", "deepseek_v3", "deepseek_v32", "dots3_note",
		"exaone_moe", "glm4_moe", "glm4_moe_lite", "glm4v_moe", "glm5_next", "glm_moe_dsa", "hy_v3", "hy_v4",
		"hy_v4_flash", "kimi_k2", "kimi_k25", "kimi_k31", "kimi_linear", "lfm2_moe", "mimo_v2", "mimo_v2_flash",
		"minicpm5_moe", "mistral4", "mistral_large4", "nemotron_h",
	}
	typesWithOwnRouter = []string{
		"cohere2_moe", "inkling", "inkling2", "inkling2_loop", "inkling2_model", "inkling_mm_model", "llama4", "phimoe",
	}
)
