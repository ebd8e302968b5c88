package manifest

import (
	"cmp"
	"errors"
	"slices"
)

var errNoSchedulerConfigMap = errors.New("the files lack the entry of a ConfigMap that the scheduler's config.ref names")

// llmScheduler is the spec.router.scheduler of an LLMInferenceService, from which KServe makes llm-d's endpoint picker.
type llmScheduler struct {
	declaredAt yamlNode
	// holders lists the service and its presets in the files, from the highest precedence down.
	holders []*manifestObject
}

// findScheduler returns the scheduler that an LLMInferenceService has itself or through a preset, or nil.
func (o *manifestObject) findScheduler() *llmScheduler {
	if o.kind != llmServiceKind {
		return nil
	}

	scheduler := &llmScheduler{holders: []*manifestObject{o}}
	for _, name := range slices.Backward(o.presetRefs()) {
		if preset := o.findPreset(name.text()); preset != nil {
			scheduler.holders = append(scheduler.holders, preset)
		}
	}

	for _, holder := range scheduler.holders {
		if section := holder.schedulerSection(); section.exists() {
			scheduler.declaredAt = section
			return scheduler
		}
	}
	if o.namesBuiltInPreset("scheduler") {
		scheduler.declaredAt = o.get("spec", "baseRefs")
		return scheduler
	}
	return nil
}

func (o *manifestObject) schedulerSection() yamlNode { return o.get("spec", "router", "scheduler") }

// configHolder returns the service or the preset whose configuration the picker gets, or nil if it gets KServe's.
func (s *llmScheduler) configHolder() *manifestObject {
	for _, holder := range s.holders {
		section := holder.schedulerSection()
		if section.get("config", "inline").exists() ||
			section.get("config", "ref").exists() ||
			section.containsMatch(pickerConfig) {
			return holder
		}
	}
	return nil
}

// configRef returns the entry of a ConfigMap that holds the picker's configuration, or the zero value.
func (s *llmScheduler) configRef() configMapEntry {
	const defaultKey = "epp"
	holder := s.configHolder()
	if holder == nil {
		return configMapEntry{}
	}

	ref := holder.schedulerSection().get("config", "ref")
	if !ref.exists() {
		return configMapEntry{}
	}
	return configMapEntry{ref.get("name").text(), cmp.Or(ref.get("key").text(), defaultKey)}
}

// relationOfConfig judges a configuration in a preset or a ConfigMap, which applies only if the scheduler leads to it.
// Any other configuration is possible.
func (s *llmScheduler) relationOfConfig(file pickerFile, pickers []*pickerContainer) relation {
	switch holder := file.object; {
	case holder.kind == llmPresetKind && holder == s.configHolder():
		return own
	case holder.kind == llmPresetKind:
		return foreign
	case holder.kind != configMapKind:
		return possible
	case slices.ContainsFunc(pickers, file.isMountedBy):
		return own
	}

	ref := s.configRef()
	if file.key == ref.key && slices.Contains(s.holders[0].configMapsNamed(ref.name), file.object) {
		return own
	}
	return foreign
}

// whyConfigIsMissing says why the files yield none of the configuration that the scheduler names. It returns nil if the
// scheduler names none.
func (s *llmScheduler) whyConfigIsMissing() error {
	switch {
	case s.configHolder() == nil:
		return nil
	case s.configRef() != configMapEntry{}:
		return errNoSchedulerConfigMap
	}
	return errPickerSyntax
}
