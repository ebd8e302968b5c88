package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/gateway"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// longAnswersLog returns three sessions of four turns, whose prompts consist mostly of earlier answers.
func longAnswersLog() string {
	log := "timestamp,session_id,prompt_tokens,completion_tokens\n"
	for row := range 12 {
		log += fmt.Sprintf("%d,s%d,%d,100\n", row, row%3, 50+130*(row/3))
	}
	return log
}

// With one call at a time, every call must have its simulated cache hit.
func TestSimulationsAndUnforcedReplaysDoTheSameWork(t *testing.T) {
	slow.Skip(t)
	dir := writeMixInputs(t)
	answersPath := filepath.Join(dir, "answers.csv")
	expect.NoError(t, os.WriteFile(answersPath, []byte(longAnswersLog()), 0o666))
	inDir(t, dir, "trace generate --tasks 3 --turns 3 --input 50 --output 100 --set keep_output=true --out turns.jsonl")
	server := startServeWith(t, strings.Fields(mixFleet+" --speed 0")...)

	for _, source := range []string{"answers.csv", "turns.jsonl", "under-way.csv --limit 12", "tenants.jsonl"} {
		for _, kind := range []gateway.Kind{gateway.WithIDs, gateway.NoIDsBack, gateway.TextOnly} {
			t.Run(source+" "+string(kind), func(t *testing.T) {
				out := filepath.Join(t.TempDir(), "run")
				load := source + mixFleet + " --concurrency 1 --idle-cap 1ms"

				inDir(t, dir, "replay "+load+" --out "+out+" --target "+gateway.Start(t, kind, server))

				// Recorded ids are never given up for text.
				losesAnswers := source == "tenants.jsonl" && kind == gateway.NoIDsBack
				warns := strings.Contains(textIn(t, filepath.Join(out, "summary.json")), "reuse_differs")
				expect.Equal(t, "the replay warns", warns, losesAnswers)
				if !losesAnswers {
					expect.Equal(t, "cached tokens", cachedByRequest(t, out), cachedByRequest(t, out+"/prediction"))
				}
			})
		}
	}
}

func cachedByRequest(t *testing.T, dir string) map[string]int32 {
	cached := map[string]int32{}
	for id, request := range requestsByID(t, dir) {
		cached[id] = request.CachedTokens
	}
	return cached
}
