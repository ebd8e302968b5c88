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
		"prompts wait": {
			submitMs:      0,
			admitMs:       9000,
			heldMs:        9100,
			reservedMs:    9120,
			decodeAdmitMs: 9140,
			want:          metrics.PrefillPool,
		},
		"computed prompts wait": {
			submitMs:      0,
			admitMs:       10,
			heldMs:        100,
			reservedMs:    9000,
			decodeAdmitMs: 9020,
			want:          metrics.DecodePool,
		},
		"and hold up the others": {
			submitMs:      0,
			admitMs:       30000,
			heldMs:        30100,
			reservedMs:    35000,
			decodeAdmitMs: 35020,
			want:          metrics.DecodePool,
		},
		"calls wait for a sequence": {
			submitMs:      0,
			admitMs:       5000,
			heldMs:        5100,
			reservedMs:    5120,
			decodeAdmitMs: 9000,
			want:          metrics.DecodePool,
		},
		"only the batches grow": {
			submitMs:      0,
			admitMs:       10,
			heldMs:        100,
			reservedMs:    120,
			decodeAdmitMs: 140,
			want:          metrics.DecodePool,
		},
		"blocks are reserved first": {
			submitMs:      9000,
			admitMs:       11000,
			heldMs:        11100,
			reservedMs:    9000,
			decodeAdmitMs: 11120,
			want:          metrics.DecodePool,
		},
		"reserved at once, and then wait": {
			submitMs:      20,
			admitMs:       9000,
			heldMs:        9100,
			reservedMs:    20,
			decodeAdmitMs: 9120,
			want:          metrics.PrefillPool,
		},
		"no call is decoded": {
			submitMs:      0,
			admitMs:       9000,
			heldMs:        9100,
			reservedMs:    never,
			decodeAdmitMs: never,
			want:          metrics.Aggregated,
		},
	} {
		h := &metrics.Handoff{
			HeldMs:        c.heldMs,
			ReservedMs:    c.reservedMs,
			ActivatedMs:   max(c.heldMs, c.reservedMs) + 10,
			DecodeAdmitMs: c.decodeAdmitMs,
		}

		prefillMs, decodeMs := poolWaitsMs(&metrics.Row{SubmitMs: c.submitMs, AdmitMs: c.admitMs, Handoff: h})
		span := requestSpan{prefillWaitMs: float32(prefillMs), decodeWaitMs: float32(decodeMs)}

		expect.Same(t, name, fullPool([]requestSpan{span}), c.want)
	}
}
