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
		"a time in the system prompt": {base: new(0.9), new: new(0.0), failed: true, saysSo: true},
		"as much is shared":           {base: new(0.9), new: new(0.9), failed: false, saysSo: true},
		"nothing is shared":           {base: new(0.0), new: new(0.0), failed: false, saysSo: false},
		"one has cached tokens":       {base: new(0.9), new: nil, failed: false, saysSo: false},
	} {
		for _, key := range []string{uncachedTokensKey, cacheHitRatioKey} {
			both := recordingsWithHits(t, "live", 0, 1e-12) // the ratio is their digest
			both[0].PrefixHitRatio, both[1].PrefixHitRatio = c.base, c.new
			options := Options{Gates: []Gate{{key, 0.05}}}

			r, err := Runs(both[:1], both[1:], options)

			expect.NoError(t, err)
			expect.Same(t, name+": "+key, len(r.Regressions) > 0, c.failed)
			expect.Same(t, name+": finding", r.Findings.Has("reuse_differs"), c.saysSo)
		}
	}
}
