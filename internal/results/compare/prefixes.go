package compare

import (
	"slices"
)

// fallBackToPrefixHits estimates the cached tokens from the prefixes that prompts share, if a gate checks a cache
// figure and all runs are recordings without cached tokens. Otherwise any agent would pass the gate on a mock, or on a
// server without a prefix cache.
func (c *comparison) fallBackToPrefixHits() {
	isOnCache := func(g Gate) bool { return (&Measure{Key: g.Key}).dependsOnCache() }
	mayHaveHits := func(r *comparedRun) bool { return r.PrefixHitRatio == nil }
	if !slices.ContainsFunc(c.options.Gates, isOnCache) || slices.ContainsFunc(c.allRuns, mayHaveHits) {
		return
	}
	if !slices.ContainsFunc(c.allRuns, func(r *comparedRun) bool { return *r.PrefixHitRatio > 0 }) {
		return
	}

	for _, r := range c.allRuns {
		r.usesPrefixHitRatio = true
	}
	c.Findings.Add("reuse_differs",
		"No recording has a cached token although their prompts share prefixes, so the cache hit ratio, the uncached tokens "+
			"and their gates are judged by those prefixes, as an unlimited cache would hold them; record on a real server to see what it caches.")
}

// hitRatio returns the fraction of a run's prompt tokens that count as cached, or NaN.
func (r *comparedRun) hitRatio() float64 {
	if r.usesPrefixHitRatio {
		return *r.PrefixHitRatio
	}
	return r.Figure(cacheHitRatioPath)
}
