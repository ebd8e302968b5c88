package config

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// recordOfEagle3 returns the record that version 0.18.0 stored for SGLang with EAGLE-3 and further arguments.
func recordOfEagle3(arguments string) string {
	return `{"keys": ["engine.backend", "engine.max_num_seqs", "engine.speculative.method",
		"engine.speculative.num_speculative_tokens", "latency.model_name"],
		"servers": {"engine": "sglang", "fleet": {"pools": [{"program": "serve", "engine": "sglang", "arguments": [
		"--model-path", "Qwen/Qwen3-8B", "--speculative-algorithm", "EAGLE3", "--speculative-draft-model-path", "org/d"` +
		arguments + `]}]}}}`
}

func TestAnOldRunLosesOnlyALimitThatItsDraftsBrought(t *testing.T) {
	const defaultLimit = 2048 // without drafts
	const todaysDraftLimit = 128
	for _, c := range []struct {
		name, record, method string
		limitWithoutDrafts   int
	}{
		{name: "a command", record: recordOfEagle3(""), method: "eagle3", limitWithoutDrafts: defaultLimit},
		{name: "a stated limit", record: recordOfEagle3(`, "--max-running-requests=48"`), method: "eagle3", limitWithoutDrafts: 48},
		{name: "single flags", record: `{"keys": ["engine.max_num_seqs"]}`, method: "eagle", limitWithoutDrafts: defaultLimit},
		{name: "keys", record: "null", method: "eagle", limitWithoutDrafts: 48},
	} {
		file := filepath.Join(t.TempDir(), "run.json")
		text := fmt.Sprintf(`{"schema": "reprise.run", "version": 1, "derived": [], "server_command": %s, "config": {
			"latency": {"gpu": "h200-sxm", "model_name": "qwen3-8b"},
			"engine": {"backend": "sglang", "max_num_seqs": 48, "speculative": {"method": "eagle", "num_speculative_tokens": 3}}}}`,
			c.record)
		expect.NoError(t, os.WriteFile(file, []byte(text), 0o666))

		repeated, err := Load(Sources{File: file, Traceless: true})
		expect.NoError(t, err)
		withoutDrafts, err := Load(Sources{File: file, Traceless: true, Set: []string{tunable.DraftTokens + "=0"}})
		expect.NoError(t, err)

		expect.Equal(t, c.name+": method", repeated.Engine.Speculative.Method, c.method)
		expect.Equal(t, c.name+": limit", repeated.Engine.MaxNumSeqs, min(c.limitWithoutDrafts, todaysDraftLimit))
		expect.Equal(t, c.name+": limit without drafts", withoutDrafts.Engine.MaxNumSeqs, c.limitWithoutDrafts)
	}
}

func TestAnOldCorrectionGetsTheDrafterOfItsCommand(t *testing.T) {
	text := `{"keys": {"engine.backend": "sglang", "engine.max_num_seqs": 48, "engine.speculative.method": "eagle"},
		"server_command": ` + recordOfEagle3("") + `}`

	description, err := parseDescription([]byte(text))

	expect.NoError(t, err)
	expect.Equal(t, "method", string(description.valuesByKey[tunable.DraftMethod]), `"eagle3"`)
	expect.Equal(t, "limit", string(description.valuesByKey[tunable.MaxNumSeqs]), "")
}
