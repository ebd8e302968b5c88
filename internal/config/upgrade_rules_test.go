package config

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestStoredServersKeepTheRulesOfTheirRelease(t *testing.T) {
	for _, c := range []struct{ name, version, reportedVersion, decodeVersion, keys, overridden, wantRules string }{
		{name: "1.0.1", version: "1.0.1", keys: `"engine.rules"`, wantRules: "sglang-1.0.1"},
		{name: "1.0.2", version: "1.0.2", keys: `"engine.rules"`, wantRules: "sglang-1.0"},
		{name: "two releases", version: "1.0.1", decodeVersion: "1.0.2", keys: `"engine.rules"`, wantRules: "sglang-1.0"},
		{name: "a report", reportedVersion: "1.0.1", keys: `"engine.rules"`, wantRules: "sglang-1.0.1"},
		{name: "no version", wantRules: "sglang-1.0"},
		{name: "the user's rules", version: "1.0.1", wantRules: "sglang-1.0"},
		{name: "replaced rules", version: "1.0.1", keys: `"engine.rules"`, overridden: `"engine.rules"`, wantRules: "sglang-1.0"},
	} {
		const pool = `{"role": %q, "program": "serve", "engine": "sglang", "version": %q, "arguments": ["--model-path", "M"]}`
		pools := fmt.Sprintf(pool, "prefill", c.version) + "," + fmt.Sprintf(pool, "decode", cmp.Or(c.decodeVersion, c.version))
		record := fmt.Sprintf(`{"keys": [%s], "servers": {"version": %q, "overridden": [%s], "fleet": {"pools": [%s]}}}`,
			c.keys, cmp.Or(c.reportedVersion, c.version), c.overridden, pools)
		runFile := filepath.Join(t.TempDir(), "run.json")
		runText := `{"schema": "reprise.run", "version": 1, "derived": [], "server_command": ` + record + `,
			"config": {"engine": {"backend": "sglang", "rules": "sglang-1.0"}}}`
		expect.NoError(t, os.WriteFile(runFile, []byte(runText), 0o666))

		repeated, err := Load(Sources{File: runFile, Traceless: true})
		expect.NoError(t, err)
		correction, err := parseDescription([]byte(`{"keys": {"engine.rules": "sglang-1.0"}, "server_command": ` + record + `}`))
		expect.NoError(t, err)

		expect.Equal(t, c.name+": a run", repeated.Engine.Rules, c.wantRules)
		expect.Equal(t, c.name+": a correction", string(correction.valuesByKey[rulesKey]), strconv.Quote(c.wantRules))
	}
}
