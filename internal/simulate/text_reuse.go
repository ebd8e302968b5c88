package simulate

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/trace"
)

// textReuseFindings warns if the tokenized text of a trace gives a hit rate that real servers may not get. t may be nil.
func (p *Plan) textReuseFindings(t trace.Trace, hitRate float64) (findings metrics.Findings) {
	const minSimulatedRate, maxLoggedRate = 0.1, 0.01
	if hasHits := hitRate >= minSimulatedRate; !hasHits || t == nil || t.Header().Depth != trace.Tokens {
		return nil
	}

	report := t.Report()
	rates := "The run has " + human.Percent(hitRate) + " of prefix cache hits"
	logged := report.LoggedHitRatio
	if logged != nil {
		rates += ", and your log " + human.Percent(*logged)
	}

	hasSGLang := slices.ContainsFunc(p.Pools, func(pool Pool) bool { return pool.Engine.Backend == "sglang" })
	switch {
	case hasSGLang && report.LacksBillingLines: // https://github.com/sgl-project/sglang/pull/21064 was not merged
		findings.Add("reuse_differs",
			"%s. The run leaves out Claude Code's changing billing line, but SGLang keeps it, and reuses no prefix after it%s.",
			rates, advice.On(tunable.PrefixCaching,
				"unless a gateway removes that line, set engine.enable_prefix_caching=false").Tail())

	// A worse router or a smaller cache explains fewer hits, but not none.
	case logged != nil && *logged < maxLoggedRate:
		findings.Add("reuse_differs", "%s, so your servers either reuse no prefixes or do not report them%s.",
			rates, advice.On(tunable.PrefixCaching, "if they reuse none, set engine.enable_prefix_caching=false").Tail())
	}
	return findings
}
