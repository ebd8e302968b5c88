package servegen

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/trace"
)

func TestEachImageAddsItsTokensToTheText(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a-trace.csv": "0,0.1,1,Gamma,1,1\n",
		"a-dataset.json": `{"0": {"text_tokens": "{50: 1.0}", "output_tokens": "{5: 1.0}", "image_count": "{0: 0.5, 3: 0.5}", "image_tokens": "{100: 1.0}",
			"audio_count": "{0: 1.0}", "video_count": "{0: 1.0}"}}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}

	drawn, err := New([]string{filepath.Join(dir, "a-trace.csv")}, 1)
	if err != nil {
		t.Fatal(err)
	}

	kinds := map[[3]int32]bool{}
	err = trace.Each(drawn, func(task *trace.Task) error {
		images, tokens := task.Nodes[0].Images()
		kinds[[3]int32{task.Nodes[0].InputTokens, images, tokens}] = true
		return nil
	})

	if err != nil || len(kinds) != 2 || !kinds[[3]int32{50, 0, 0}] || !kinds[[3]int32{350, 3, 300}] || strings.Contains(drawn.Report().Notes[0], "audio") {
		t.Errorf("prompts, images and their tokens: %v; notes %q, error %v", kinds, drawn.Report().Notes, err)
	}
}
