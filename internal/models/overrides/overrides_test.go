package overrides

import (
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// A misspelt model type or generation would leave a row without effect.
func TestEveryRowHasASourceAndAppliesToAModelOfTheCatalogue(t *testing.T) {
	var servers []Server
	for _, model := range arch.All() {
		for _, generation := range hardware.Generations() {
			gpu := &hardware.GPU{Generation: generation, Memory: 80 << 30}
			servers = append(servers,
				Server{Model: model, GPU: gpu},
				Server{Model: model, GPU: gpu, Version: "0.5.0", HasDrafts: true, HasHostCache: true},
				Server{Model: model, GPU: gpu, HasDrafts: true})
		}
	}

	for backend, rows := range rowsByBackend {
		for i, row := range rows {
			if row.source == "" || !slices.ContainsFunc(servers, func(s Server) bool { return row.appliesTo(&s) }) {
				t.Errorf("row %d of %s, from %q, lacks a source or applies to no server", i, backend, row.source)
			}
		}
	}
}

func TestOnlyReleasesThatAreKnownToFailRefuseACutBlock(t *testing.T) {
	for server, want := range map[Server]int{
		{Backend: "vllm"}:                                           32,
		{Backend: "vllm", Version: "v0.16.0"}:                       128,
		{Backend: "vllm", Version: "0.26"}:                          128,
		{Backend: "vllm", Version: "0.27.0"}:                        32,
		{Backend: "vllm", Version: "0.1.dev1"}:                      32,
		{Backend: "vllm", Rules: "vllm-0.32"}:                       32,
		{Backend: "sglang", Rules: "sglang-1.0"}:                    32,
		{Backend: "sglang", Rules: "sglang-0.5"}:                    128,
		{Backend: "sglang", Rules: "sglang-0.5", Version: "0.5.24"}: 32,
	} {
		expect.Equal(t, server, For(server).FP8ExpertGroup, want)
	}
}

func TestOnlyOldVersionsOfSGLangKeepAllChunks(t *testing.T) {
	for version, want := range map[string]bool{
		"v0.5.5": true, "0.5.7": true, "0.4.10.post2": true,
		"0.5.8": false, "v0.5.22": false, "1.0.1": false, "0.0.0.dev1": false, "latest": false, "": false,
	} {
		server := Server{Backend: "sglang", Version: version, Model: &arch.Model{Type: "llama4"}}
		expect.Equal(t, version, For(server).NoWindowPool, want)
	}
}

func TestAHookIsNotClaimedForReleasesBeforeItsFirstKnownOne(t *testing.T) {
	for server, want := range map[Server]int{
		{Rules: "sglang-1.0"}:                    22,
		{Rules: "sglang-1.0.1"}:                  22,
		{Rules: "sglang-0.5", Version: "0.5.23"}: 22,
		{Rules: "sglang-0.5", Version: "0.5.22"}: 0,
		{Rules: "sglang-0.5"}:                    0,
	} {
		server.Backend = "sglang"
		server.Model = &arch.Model{Type: "qwen3_vl_moe"}
		server.GPU = &hardware.GPU{Generation: "hopper", Memory: 60 << 30}

		expect.Equal(t, server, For(server).PrefillDecodeInterval, want)
	}
}
