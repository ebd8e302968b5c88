package checkpoint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestOnlyAResultWithoutAConfigIsNoCheckpoint(t *testing.T) {
	const run = stored.RunFile + " " + stored.SamplesFile
	for files, isCheckpoint := range map[string]bool{
		run:                   false,
		run + " config.json":  true,
		"model.gguf":          true,
		"adapter_config.json": true,
	} {
		t.Chdir(t.TempDir())
		expect.NoError(t, os.Mkdir("qwen3-8b", 0o777))
		for name := range strings.FieldsSeq(files) {
			expect.NoError(t, os.WriteFile(filepath.Join("qwen3-8b", name), []byte("{}"), 0o666))
		}

		expect.Equal(t, files+": a result", IsResultFolder("qwen3-8b"), !isCheckpoint)
		expect.Equal(t, files+": served", NamedBy("qwen3-8b", nil) == "qwen3-8b", isCheckpoint)
	}
}
