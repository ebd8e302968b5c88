package run

import (
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// assumedAcceptanceFindings warns of each pool that uses speculative decoding with default acceptance rates. The
// finding is only a note if the defaults come from measurements and the model is not suspected of lacking MTP layers.
func assumedAcceptanceFindings(p *Plan, findings *metrics.Findings) {
	const code = "assumed_acceptance"
	remedy := advice.On("engine.speculative.acceptance", "set engine.speculative.acceptance to your server's rates.")

	for i := range p.Pools {
		pool := &p.Pools[i]
		rates, measured := pool.AssumedAcceptance()
		if rates == nil {
			continue
		}

		spec := pool.Engine.Speculative
		if pool.MayLackDrafts() {
			findings.Add(code, "%s is not known to have MTP layers, so a server may not load a draft model, and the acceptance rate is a guess: check your checkpoint, and %s",
				pool.ModelName(), remedy)
		} else if measured {
			findings.AddAtMost(metrics.Note, code,
				"The acceptance rate of draft tokens is assumed to be %.0f %%, as was measured for DeepSeek-R1's MTP: %s",
				100*rates[0], remedy)
		} else {
			findings.Add(code, "The acceptance rate of %.0f %% for draft tokens is a guess, because Reprise has no measurements of %s with %s: %s",
				100*rates[0], spec.Method, human.Plural(spec.NumTokens, "draft token"), remedy)
		}
	}
}

// AssumedAcceptance returns the default acceptance rates of the pool's draft tokens, and whether those defaults come
// from measurements. It returns nil if the pool does not speculate, or if its rates are configured or recorded.
func (p *Pool) AssumedAcceptance() (rates []float64, measured bool) {
	s := p.Engine.Speculative
	if s == nil || s.NumTokens < 1 || s.Acceptance.Rates != nil || s.Acceptance.Recorded {
		return nil, false
	}
	return calibration.Acceptance(s.Method, s.NumTokens)
}

// MayLackDrafts reports whether the pool drafts with MTP layers that its model is not known to have. The pool must use
// speculative decoding.
func (p *Pool) MayLackDrafts() bool {
	return p.Engine.Speculative.Method == "mtp" && p.Sharded != nil && !checkpoint.HasMTPLayers(p.Checkpoint())
}
