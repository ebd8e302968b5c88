package radix

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// A prompt of 100 tokens runs in chunks of 48, 48 and 4, and has 30 output tokens. The next prompt repeats only a part
// of it. Buffers save a state at multiples of 8 tokens, so the last chunk saves none.
func TestOnlySGLang05KeepsTheStatesOfAPromptsChunks(t *testing.T) {
	for _, c := range []struct {
		rules                   string
		disablesOverlap         bool
		sharedTokens, hitTokens int
	}{
		{rules: "sglang-0.5", disablesOverlap: true, sharedTokens: 100, hitTokens: 100},
		{rules: "sglang-0.5", disablesOverlap: true, sharedTokens: 60, hitTokens: 48},
		{rules: "sglang-0.5", sharedTokens: 100, hitTokens: 96},
		{rules: "sglang-0.5", sharedTokens: 60, hitTokens: 48},
		{rules: "sglang-1.0.1", disablesOverlap: true, sharedTokens: 100, hitTokens: 0},
		{rules: "sglang-1.0.1", sharedTokens: 100, hitTokens: 0},
		{rules: "sglang-1.0", disablesOverlap: true, sharedTokens: 100, hitTokens: 100},
		{rules: "sglang-1.0", sharedTokens: 100, hitTokens: 96},
		{rules: "sglang-1.0", sharedTokens: 60, hitTokens: 0},
	} {
		recorder := newPassRecorder(t, func(s *engine.Settings) {
			s.Rules = c.rules
			s.Layout = &capacity.Layout{Layers: []capacity.Layers{{Kind: capacity.State}}, States: 60, StateChunk: 8}
			s.SGLang.TrackInterval = 8
			s.SGLang.ChunkedPrefillSize = 48
			s.SGLang.DisableOverlap = c.disablesOverlap
		}, false)
		recorder.submit(100, 30)
		recorder.runToEnd()

		nextPrompt := recorder.sequences[0].Extend(c.sharedTokens, token.Stream(1, 20))
		hitTokens := recorder.instance.(*Rank).cache.hitLen(nextPrompt)

		expect.Equal(t, fmt.Sprintf("%+v", c), hitTokens, c.hitTokens)
	}
}
