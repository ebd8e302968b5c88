package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// The command under "Before you buy" works for a winner with any router.
func TestEveryWinnerCanBeMeasured(t *testing.T) {
	slow.Skip(t)
	script := "exec reprise trace generate --tasks 30 --turns 2 --rate 1 --input 200 --output 10 --out t.jsonl\n"
	for _, policy := range routing.Policies() {
		if policy.Mode != routing.Program {
			script += strings.ReplaceAll("exec reprise recommend t.jsonl --model qwen3-8b --gpu h100 --tp 1 --slo ttft<=2s"+
				" --router MODE --vary seed=1 -q --out MODE\nstdout 'fit --target URL --config MODE/'\n", "MODE", policy.Mode)
		}
	}

	file := filepath.Join(t.TempDir(), "winners.txtar")
	expect.NoError(t, os.WriteFile(file, []byte(script), 0o666))

	testscript.Run(t, testscript.Params{Files: []string{file}, Setup: scriptSetup(t)})
}

// The bash blocks that name a server or the recorder run in order, with a simulated server for each address.
// A text block after one is an excerpt of what they print.
func TestBlocksThatNeedAServerRun(t *testing.T) {
	slow.Skip(t)
	address := regexp.MustCompile(`http://\w+:8000`)
	for _, page := range manualPages(t) {
		served := slices.DeleteFunc(fencedBlocks(t, page, "bash"), func(block string) bool {
			return !strings.Contains(block, ":80") && !strings.Contains(block, "reprise record")
		})
		if len(served) == 0 {
			continue
		}

		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			script := strings.Join(served, "\n")
			for _, program := range []string{"bash", "curl", "python3"} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(err)
				}
			}

			servers := map[string]string{}
			script = address.ReplaceAllStringFunc(script, func(shown string) string {
				if servers[shown] == "" {
					servers[shown] = startServeWith(t, "--model", "tiny")
				}
				return servers[shown]
			})

			cmd := exec.Command("bash", "-ec", "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\nreprise init\n"+script)
			cmd.Dir = t.TempDir()
			said, err := cmd.CombinedOutput()
			noiseFailsGate := strings.Contains(script, "--fail-on-regression") && cmd.ProcessState.ExitCode() == 3
			if err != nil && !noiseFailsGate {
				t.Errorf("%v\n%s\n%s", err, script, said)
			}

			text, err := os.ReadFile(page)
			expect.NoError(t, err)
			for _, block := range served {
				if _, rest, showsOutput := strings.Cut(string(text), block+"\n```\n\n```text\n"); showsOutput {
					shown, _, _ := strings.Cut(rest, "```")
					expect.Equal(t, "the excerpt", excerptLike(shown, string(said)), shown)
				}
			}
		})
	}
}
