package cluster

import (
	"sync"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// Price returns a function that predicts the prefill time of one uncached prompt, in passes of at most budget tokens.
// The function caches the times of the full passes, so that its cost does not grow with the prompt.
func Price(m latency.Model, budget int) func(tokens int64) (float64, bool) {
	var mutex sync.Mutex
	cumulativeMs := []float64{0} // entry i is the total time of the first i full passes
	return func(tokens int64) (float64, bool) {
		mutex.Lock()
		defer mutex.Unlock()

		passTokens := int64(budget)
		fullPasses := max(tokens, 0) / passTokens
		for k := int64(len(cumulativeMs)) - 1; k < fullPasses; k++ {
			ms, ok := prefillMs(m, budget, passTokens, k*passTokens)
			if !ok {
				return 0, false
			}
			cumulativeMs = append(cumulativeMs, cumulativeMs[k]+ms)
		}

		// The remaining tokens take one shorter pass.
		ms, ok := prefillMs(m, budget, tokens-fullPasses*passTokens, fullPasses*passTokens)
		if !ok {
			return 0, false
		}
		return cumulativeMs[fullPasses] + ms, true
	}
}

// Environment describes a pool's engine and latency model to its placement.
func Environment(s *engine.Settings, m latency.Model, seed uint64) routing.Environment {
	return routing.Environment{
		Draws: routing.Draws(seed), BlockSize: s.BlockSize, BatchTokens: s.MaxNumBatchedTokens,
		PrefillMs: func(tokens, prefixLen int64) (float64, bool) {
			return prefillMs(m, s.MaxNumBatchedTokens, tokens, prefixLen)
		},
	}
}

// prefillMs predicts the time of a chunked prefill of tokens that follow a prefix, alone on an instance.
func prefillMs(m latency.Model, budget int, tokens, prefixLen int64) (ms float64, ok bool) {
	for end := prefixLen + tokens; prefixLen < end; {
		n := min(end-prefixLen, int64(budget))
		p := latency.Pass{Window: latency.Window(m)}
		p.AddPrefill(n, prefixLen)
		cost, err := m.Cost(&p)
		if err != nil {
			return 0, false
		}
		ms += cost.PrefillMs
		prefixLen += n
	}
	return ms, true
}
