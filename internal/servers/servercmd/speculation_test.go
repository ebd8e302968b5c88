package servercmd

import (
	"encoding/json"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency/arch"
)

func TestAnAssistantOfGemma4MeansMTP(t *testing.T) {
	for _, c := range []struct{ model, fields, want string }{
		{model: "gemma-4-31b", fields: `"model": "google/gemma-4-31B-it-assistant"`, want: "mtp"},
		{model: "gemma-4-e4b", fields: `"model": "/models/assistant", "method": "draft_model"`, want: "mtp"},
		{model: "/models/local", fields: `"model": "google/gemma-4-12B-it-assistant"`, want: "mtp"},
		{model: "gemma-4-31b", fields: `"model": "org/gemma-4-assistant", "method": "eagle3"`, want: "eagle"},
		{model: "gemma-4-31b", fields: `"model": "google/gemma-4-E2B-it"`},
		{model: "llama-3.1-8b", fields: `"model": "org/assistant-1b"`},
	} {
		command, err := parseOne("vllm serve "+c.model+` -sc '{"num_speculative_tokens": 4, `+c.fields+`}'`, readFile)
		expect.NoError(t, err)
		model, _ := arch.Find(c.model)

		settings, _, err := command.settings(model)

		expect.NoError(t, err)
		expect.Equal(t, c, string(settings[tunable.DraftMethod]), c.want)
	}
}

func TestAnotherNumberOfDraftsKeepsTheDraftModel(t *testing.T) {
	for flags, want := range map[string]string{
		`-sc '{"method":"eagle3","model":"org/d","num_speculative_tokens":3}'`: `--speculative-config={"method":"eagle3","model":"org/d","num_speculative_tokens":5}`,
		"--spec-method eagle3 --spec-model org/d --spec-tokens 3":              "--spec-tokens=5",
	} {
		command, err := parseOne("vllm serve llama-3.1-8b "+flags, readFile)
		expect.NoError(t, err)

		revision, err := command.Changes(nil, map[string]json.RawMessage{tunable.DraftTokens: json.RawMessage("5")}, 1)

		expect.NoError(t, err)
		expect.Equal(t, flags, len(revision.Changes), 1)
		expect.Equal(t, flags, revision.Changes[0].Word(), want)
	}
}
