package health

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/explain"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// writeBlindLog writes a log of conversations with four turns. Among four servers, turn n finds its history by chance
// with a probability of 1 - 0.75^n.
func writeBlindLog(t *testing.T) string {
	const sessions, firstTokens, outputTokens = 48, 8192, 32
	hitsIn16 := []int{0, 4, 7, 9}

	jitter := rand.New(rand.NewPCG(1, 2))
	text := "timestamp,session_id,input_tokens,output_tokens,cached_tokens,ttft_ms,e2e_ms\n"
	for session := range sessions {
		for turn := range hitsIn16 {
			cachedTokens, ttftMs := 0, 280
			if session%16 < hitsIn16[turn] {
				cachedTokens, ttftMs = firstTokens, 50
			}
			seconds := float64(8*session+2*turn) + jitter.Float64()
			text += fmt.Sprintf("%.2f,s%d,%d,%d,%d,%d,%d\n",
				1.7e9+seconds, session, firstTokens+128*turn, outputTokens, cachedTokens, ttftMs, ttftMs+7*outputTokens)
		}
	}

	path := filepath.Join(t.TempDir(), "log.csv")
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return path
}

func TestTheLogOfARouterThatSeesNoPromptsShowsWhatSightGains(t *testing.T) {
	base, err := config.LoadBase(config.Sources{
		ServerCommand: "vllm serve Qwen/Qwen3-8B & vllm-router --worker-urls http://a:1 http://b:1 http://c:1 http://d:1",
		Set:           []string{"latency.gpu=h100-sxm"},
		Traceless:     true,
	})
	expect.NoError(t, err)

	options := explain.Options{Target: &metrics.SLA{TTFTMs: new(150.0)}, Attain: 0.99}
	speed, err := OfSpeed(t.Context(), base, []string{writeBlindLog(t)}, measurement.Pace{}, options)
	expect.NoError(t, err)

	expect.Equal(t, "a caution", speed.Findings.Of(metrics.Caution).Has("deployment_reading"), true)
	changes := speed.Diagnosis.Changes
	i := slices.IndexFunc(changes, func(c *explain.Change) bool { return c.Flags == "--router cache_aware" })
	if i < 0 {
		t.Fatal("routing by cache was not tried")
	}

	// Only a hit is fast enough. Every later turn then has one, where the log has 20 in 64 requests.
	expect.Equal(t, "the attainment by cache", changes[i].Attainment, 0.75)
}
