package enginelog

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// places counts the strings with each mark in the sources of vLLM 0.36 and SGLang 1.0.2. If a count changes, read
// those places: the reader may have lost a message, or take another one for it. Unlisted marks are those of older
// versions and of libraries.
var places = map[string]map[string]int{
	VLLM: {
		"Avg prompt throughput: ": 1, "Received request ": 1, "SpecDecoding metrics": 1, "non-default args: ": 1,
		"vLLM server version ": 1, "█  version ": 1, "LLM engine (v": 2, "Checkpoint size: ": 1, "KV cache size: ": 1,
		"Available KV cache memory: ": 1, "Extended KV cache to ": 1, "disabling stats logging": 1,
		"To serve at least one request": 1, "No available memory for the cache blocks": 1, "exceeds available Mamba cache": 1,
		"Free memory on device": 3, "out of memory": 5, "EngineCore encountered a": 3, "EngineCore failed to start": 1,
		"hit an exception": 1, "Fatal Python error: ": 1,
		"API server: shutdown triggered": 1, "EngineCore: trigger received signal": 1, "Shutting down": 3,
	},
	SGLang: {
		"Decode batch": 2, "Prefill batch": 1, "Received request ": 1, "Receive: obj=": 1, "server_args=": 3, "max_total_num_tokens=": 3,
		"Not enough memory": 2, "Not enough GPU memory": 1, "leave no GPU memory for the KV cache": 1,
		"out of memory. Try to lower your batch size": 2, "out of memory": 7,
		"hit an exception": 6, "watchdog timeout": 3, "SIGTERM received": 5, "Shutting down": 2,
	},
}

func TestMarksMatchOnlyTheKnownPlacesOfTheEnginesSource(t *testing.T) {
	for engine, folder := range map[string]string{VLLM: "vllm", SGLang: "sglang/srt"} {
		t.Run(engine, func(t *testing.T) {
			root := filepath.Join(externaldata.Folder("REPRISE_ENGINES"), engine, folder)
			if _, err := os.Stat(root); err != nil {
				t.Skip("make reference installs the source")
			}

			found := map[string]int{}
			expect.NoError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
				if err != nil || filepath.Ext(path) != ".py" {
					return err
				}
				source, err := os.ReadFile(path)
				countMarks(strings.ReplaceAll(string(source), "${r}", ""), found) // a colour in vLLM's logo
				return err
			}))

			expect.Equal(t, "places", found, places[engine])
		})
	}
}

func countMarks(source string, found map[string]int) {
	for _, m := range messageKinds {
		mark := strings.TrimPrefix(strings.TrimPrefix(m.marker, "] "), "Error: ") // Python adds these
		if !strings.Contains(source, mark) {
			continue
		}

		for line := range strings.Lines(source) {
			before, _, has := strings.Cut(line, mark)
			if has && strings.Count(before, `"`)%2 == 1 && !strings.Contains(line, `"""`) {
				found[mark]++
			}
		}
	}
}
