package cluster

import (
	"sync"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/routing"
)

// Price returns a function that prices the prefill of one uncached prompt, in passes of at most budget tokens. The
// function caches the times of the full passes, so that its cost does not grow with the prompt.
func Price(m latency.Model, budget int) func(tokens int64) (float64, bool) {
	var mutex sync.Mutex
	whole := []float64{0} // whole[n] is the total time of the first n full passes
	return func(tokens int64) (float64, bool) {
		mutex.Lock()
		defer mutex.Unlock()
		size := int64(budget)
		n := max(tokens, 0) / size
		for k := int64(len(whole)) - 1; k < n; k++ {
			ms, ok := prefillMs(m, budget, size, k*size)
			if !ok {
				return 0, false
			}
			whole = append(whole, whole[k]+ms)
		}
		ms, ok := prefillMs(m, budget, tokens-n*size, n*size)
		if !ok {
			return 0, false
		}
		return whole[n] + ms, true
	}
}

// Environment describes a pool's engine and latency model to its placement.
func Environment(s *engine.Settings, m latency.Model, seed uint64) routing.Environment {
	return routing.Environment{
		Draws: routing.Draws(seed), BlockSize: s.BlockSize, BatchTokens: s.MaxNumBatchedTokens,
		PrefillMs: func(tokens, before int64) (float64, bool) { return prefillMs(m, s.MaxNumBatchedTokens, tokens, before) },
	}
}

// prefillMs prices the chunked prefill of tokens that follow a prefix of length before, alone on an instance.
func prefillMs(m latency.Model, budget int, tokens, before int64) (ms float64, ok bool) {
	for end := before + tokens; before < end; {
		n := min(end-before, int64(budget))
		p := latency.Pass{Window: latency.Window(m)}
		p.AddPrefill(n, before)
		cost, err := m.Cost(&p)
		if err != nil {
			return 0, false
		}
		ms += cost.PrefillMs
		before += n
	}
	return ms, true
}
