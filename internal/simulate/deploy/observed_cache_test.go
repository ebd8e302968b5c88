package deploy_test

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAStoredCacheMayNameItsModelAfterASnapshot(t *testing.T) {
	d, _, err := tryResolve("vllm h100 llama-3.1-8b 1", func(*serverSpec) {})
	expect.NoError(t, err)
	model, sharded := *d.Sharded.Model, *d.Sharded
	model.Source = "hub/models--acme--llama-3.1-8b/snapshots/abcd/config.json"
	sharded.Model = &model
	d.Sharded = &sharded

	observed := d.Observe("server.log", d.Memory.Blocks, true)
	setup := strings.TrimPrefix(observed.Of, model.Name)
	d.Facts.Cache = observed

	for owner, applies := range map[string]bool{
		model.Name + setup:        true,
		"abcd" + setup:            true,
		"ef01" + setup:            false,
		"abcd" + setup + ", LoRA": false,
	} {
		observed.Of = owner
		expect.Equal(t, owner, d.ObservedCache() != nil, applies)
	}
}

func TestAnObservedCacheHoldsForAllReleasesOfSGLang1(t *testing.T) {
	measured := resolveForUse(t, "sglang h100 llama-3.1-8b 1 rules=sglang-1.0", standaloneUse)
	observed := measured.Observe("server.log", measured.Memory.Blocks, true)

	for rules, applies := range map[string]bool{"sglang-1.0": true, "sglang-1.0.1": true, "sglang-0.5": false} {
		d := resolveForUse(t, "sglang h100 llama-3.1-8b 1 rules="+rules, standaloneUse)
		d.Facts.Cache = observed

		expect.Equal(t, rules, d.ObservedCache() != nil, applies)
	}
}
