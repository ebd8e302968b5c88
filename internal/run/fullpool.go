package run

import (
	"math"

	"github.com/reprise-sim/reprise/metrics"
)

// poolWaitsMs returns how long a request has waited for the prefill pool and for the decode pool. Both are NaN unless it
// has passed through both pools.
func poolWaitsMs(r *metrics.Row) (prefill, decode float64) {
	h := r.Handoff
	if h == nil || math.IsNaN(h.DecodeAdmitMs) {
		return math.NaN(), math.NaN()
	}

	blockWaitMs := max(0, h.ReservedMs-h.HeldMs)
	if h.ReservedMs <= r.SubmitMs { // SGLang reserves the decode rank's blocks before it computes the prompt
		blockWaitMs = h.ReservedMs - r.ArrivalMs
	}
	return r.AdmitMs - r.SubmitMs, blockWaitMs + h.DecodeAdmitMs - h.ActivatedMs
}

// fullPool returns the pool that limited a P/D split at full load, or [metrics.Aggregated] if no call was handed off. A
// full decode pool also holds up the prefill pool, which keeps each prompt's blocks until they are fetched. And a full
// decode pool may have no queue, but just slow down as its batches grow. So the prefill pool counts as full only if
// calls wait for it and not for the decode pool.
func fullPool(calls []requestSpan) metrics.Pool {
	const longWaitMs = 1000 // far more than the wait for the current pass, which calls have in any pool
	var handedOff, prefillMs, decodeMs float64
	for _, c := range calls {
		if !math.IsNaN(float64(c.decodeWaitMs)) {
			handedOff++
			prefillMs += float64(c.prefillWaitMs)
			decodeMs += float64(c.decodeWaitMs)
		}
	}

	switch {
	case handedOff == 0:
		return metrics.Aggregated
	case prefillMs/handedOff > longWaitMs && decodeMs/handedOff < longWaitMs:
		return metrics.PrefillPool
	}
	return metrics.DecodePool
}
