package run

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/metrics"
)

func TestThePrefillPoolIsFullOnlyIfCallsWaitForItAlone(t *testing.T) {
	never := math.NaN()
	for name, c := range map[string]struct {
		submitMs, admitMs, heldMs, reservedMs, decodeAdmitMs float64
		want                                                 metrics.Pool
	}{
		"prompts wait":                    {0, 9000, 9100, 9120, 9140, metrics.PrefillPool},
		"computed prompts wait":           {0, 10, 100, 9000, 9020, metrics.DecodePool},
		"and hold up the others":          {0, 30000, 30100, 35000, 35020, metrics.DecodePool},
		"calls wait for a sequence":       {0, 5000, 5100, 5120, 9000, metrics.DecodePool},
		"only the batches grow":           {0, 10, 100, 120, 140, metrics.DecodePool},
		"blocks are reserved first":       {9000, 11000, 11100, 9000, 11120, metrics.DecodePool},
		"reserved at once, and then wait": {20, 9000, 9100, 20, 9120, metrics.PrefillPool},
		"no call is decoded":              {0, 9000, 9100, never, never, metrics.Aggregated},
	} {
		h := &metrics.Handoff{
			HeldMs:        c.heldMs,
			ReservedMs:    c.reservedMs,
			ActivatedMs:   max(c.heldMs, c.reservedMs) + 10,
			DecodeAdmitMs: c.decodeAdmitMs,
		}

		prefillMs, decodeMs := poolWaitsMs(&metrics.Row{SubmitMs: c.submitMs, AdmitMs: c.admitMs, Handoff: h})
		expect.Same(t, name, fullPool([]requestSpan{{prefillWaitMs: float32(prefillMs), decodeWaitMs: float32(decodeMs)}}), c.want)
	}
}
