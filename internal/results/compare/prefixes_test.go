package compare

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestWithoutAnyCachedTokenGatesJudgeTheSharedPrefixes(t *testing.T) {
	for name, c := range map[string]struct {
		base, new      *float64
		failed, saysSo bool
	}{
		"a time in the system prompt": {new(0.9), new(0.0), true, true},
		"as much is shared":           {new(0.9), new(0.9), false, true},
		"nothing is shared":           {new(0.0), new(0.0), false, false},
		"one has cached tokens":       {new(0.9), nil, false, false},
	} {
		for _, key := range []string{uncachedTokensKey, cacheHitRatioKey} {
			both := recordingsWithHits(t, "live", 0, 1e-12) // the ratio is their digest
			both[0].PrefixHitRatio, both[1].PrefixHitRatio = c.base, c.new
			r, err := Runs(both[:1], both[1:], Options{Gates: []Gate{{key, 0.05}}})

			expect.NoError(t, err)
			expect.Same(t, name+": "+key, len(r.Regressions) > 0, c.failed)
			expect.Same(t, name+": finding", r.Findings.Has("reuse_differs"), c.saysSo)
		}
	}
}
