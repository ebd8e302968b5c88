package manifest

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// defaultPresetImage is the image of the presets for a single node in KServe 0.21.0 and 0.22.0-rc1 (config/llmisvcconfig).
const defaultPresetImage = "ghcr.io/llm-d/llm-d-cuda:v0.9.0"

// engineVersion returns the version of the engine in the member's image, or "". If the files leave the image to a
// preset of KServe that they do not hold, the version is that of [defaultPresetImage], and is only assumed.
func (m workloadMember) engineVersion() (version string, isAssumed bool) {
	image := m.image
	if m.takesPresetImage() {
		image = m.imageOfGivenPreset()
		if image == "" {
			image, isAssumed = defaultPresetImage, true
		}
	}
	return servercmd.ImageVersion(m.pool.Command().Engine(), image), isAssumed
}

// takesPresetImage reports whether KServe's preset for a single node gives the container its image.
func (c *container) takesPresetImage() bool {
	return c.isInKServeDeployment() && c.isMainContainer() && !c.get("image").exists()
}

// isInKServeDeployment reports whether the container belongs to an LLMInferenceService whose pools KServe runs as plain
// Deployments.
func (c *container) isInKServeDeployment() bool {
	return c.llmPool() != nil && c.object.checkPresets() == nil
}

// imageOfGivenPreset returns the image in KServe's preset for the container's pool, or "" if the files lack that preset.
func (c *container) imageOfGivenPreset() string {
	presetName := builtInPreset + strings.TrimPrefix(c.llmRole()+"-template", "-")
	for _, preset := range c.object.allObjects.ofKind(llmPresetKind) {
		if !strings.HasSuffix(preset.name, presetName) {
			continue
		}

		pool := preset.get("spec")
		if c.llmRole() == servercmd.Prefill {
			pool = pool.get("prefill")
		}
		containers := pool.get("template", "containers").items()
		if i := slices.IndexFunc(containers, yamlNode.isMainContainer); i >= 0 {
			return containers[i].get("image").text()
		}
	}
	return ""
}

// engineByRuntime has the values of spec.runtime for which KServe 0.22.0-rc1 starts another program than vLLM's text server
// (selectSingleNodeTemplateNames in config_merge.go). Any other runtime only lies beneath the usual preset.
var engineByRuntime = map[string]string{
	"kserve-llm-sglang": "SGLang",
	omniRuntime:         "vLLM-Omni",
}

const omniRuntime = "kserve-llm-omni"

// checkRuntime refuses an LLMInferenceService that selects KServe's preset for another engine.
func (o *manifestObject) checkRuntime() error {
	field := o.get("spec", "runtime")
	engine := engineByRuntime[field.text()]
	if engine == "" && o.namesBuiltInPreset("omni-") {
		field, engine = o.get("spec", "baseRefs"), engineByRuntime[omniRuntime]
	}
	if engine == "" {
		return nil
	}

	err := usererr.New("the LLMInferenceService runs %s, but only KServe's presets for vLLM are read", engine).
		Remedy(giveGeneratedObjects)
	return o.doc.errorAt(field.offset(), err)
}
