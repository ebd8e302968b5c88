package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
)

// kserveService returns an LLMInferenceService of a model, whose container has some further fields.
func kserveService(model, fields string) string {
	return fmt.Sprintf("kind: LLMInferenceService\nmetadata: {name: chat}\n"+
		"spec: {model: {uri: 'hf://Qwen/%s'}, template: {containers: [{name: main, %s}]}}\n", model, fields)
}

// On an H100, the KV cache of Qwen3-32B holds the model's context of 40,960 tokens only since vLLM 0.34.
func TestAnAssumedVersionIsACautionIfItDecidesTheStart(t *testing.T) {
	for _, c := range []struct{ name, model, fields, set, rules, caution string }{
		{
			name:    "KServe's preset",
			model:   "Qwen3-32B",
			rules:   "vllm-0.32",
			caution: "vllm-0.36 or vllm-0.35, the server would start*assumes vLLM 0.26.0",
		},
		{
			name:    "an unknown image",
			model:   "Qwen3-32B",
			fields:  "image: ours",
			rules:   "vllm-0.36",
			caution: "vllm-0.32, the server would not start*assumes*vllm-0.36",
		},
		{name: "a known image", model: "Qwen3-32B", fields: "image: 'llm-d-cuda:v0.9.0'", rules: "vllm-0.32"},
		{name: "stated rules", model: "Qwen3-32B", set: "engine.rules=vllm-0.35", rules: "vllm-0.35"},
		{name: "a context that always fits", model: "Qwen3-32B", set: "engine.max_model_len=8192", rules: "vllm-0.32"},
		{name: "a small model", model: "Qwen3-8B", fields: "image: ours", rules: "vllm-0.36"},
		{
			name:    "a hybrid model",
			model:   "Qwen3.5-9B",
			rules:   "vllm-0.32",
			caution: "Prefix caching is off*assumes vLLM 0.26.0",
		},
	} {
		base, err := deployedBase(t, kserveService(c.model, c.fields), strings.Fields("latency.gpu=h100 "+c.set)...)

		point, ofEachTrial := readingOf(t, base, err, metrics.Caution)

		var cautions string
		for _, f := range point.WeighAssumedVersion(point.findings(), "").Of(metrics.Caution) {
			if strings.Contains(f.Text, "assumes v") || strings.Contains(f.Text, "assumes the rules") {
				cautions += f.Text
			}
		}
		expect.Equal(t, c.name, point.Engine.Rules, c.rules)
		expect.Says(t, c.name, cautions, c.caution)
		expect.Equal(t, c.name+": a plan tries other versions", strings.Contains(ofEachTrial, "Under the rules"), false)
	}
}

func TestRulesThatAreSetLaterRemoveTheNoteOnTheVersion(t *testing.T) {
	base, err := deployedBase(t, kserveService("Qwen3-32B", "image: ours"), "latency.gpu=h100")
	expect.NoError(t, err)

	base, err = base.With(keys.Assign("--set", rulesKey, "vllm-0.35"))
	_, notes := readingOf(t, base, err, metrics.Note)

	expect.Equal(t, "names a version", strings.Contains(notes, "assumes the rules"), false)
}

func TestAReportedVersionReplacesThatOfKServesPreset(t *testing.T) {
	for _, c := range []struct {
		reported, rules, version string
		caches                   bool
	}{
		{reported: "0.35.1", rules: "vllm-0.35", version: "0.35.1", caches: true},
		{reported: "", rules: "vllm-0.32", version: "0.26.0"},
	} {
		base, err := deployedBase(t, kserveService("Qwen3.5-9B", ""), "latency.gpu=h100")
		expect.NoError(t, err)

		report := &serverinfo.Report{Name: "the server", Server: trace.Server{Engine: "vllm", Version: c.reported}}
		base, err = base.WithReport(report)
		point, cautions := readingOf(t, base, err, metrics.Caution)

		expect.Equal(t, "rules", point.Engine.Rules, c.rules)
		expect.Equal(t, "version", point.Plan().Pools[0].Facts.Version, c.version)
		expect.Equal(t, "prefix caching", point.Engine.EnablePrefixCaching, c.caches)
		expect.Equal(t, "names the guess", strings.Contains(cautions, "0.26"), !c.caches)
	}
}

func TestEachVersionedRuleSetHasItsReleases(t *testing.T) {
	for _, builder := range engine.Builders() {
		var names []string
		for _, set := range builder.RuleSets {
			if strings.HasPrefix(set.Name, builder.Backend+"-") {
				names = append(names, set.Name)
			}
		}

		expect.Equal(t, builder.Backend, releases.RuleSetsOf(builder.Backend), names)
	}
}
