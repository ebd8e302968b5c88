package live

import (
	"testing"

	"github.com/reprise-sim/reprise/metrics"
)

func TestAStallCountsForTheCallsThatWereOpen(t *testing.T) {
	w := &stallWatch{nextBeatMs: heartbeatMs}
	// The third beat was due at 60 ms, so the client stalled from then until 1,060 ms.
	for _, ms := range []float64{20, 40, 1060, 1080} {
		w.beat(ms)
	}

	for _, c := range []struct{ fromMs, toMs, want float64 }{
		{0, 50, 0},
		{0, 1070, 1000},
		{560, 1070, 500},
		{1060, 1100, 0},
		{1070, 1400, 300}, // the call ends before the late beat comes
	} {
		if got := w.longestStallMs(c.fromMs, c.toMs); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestAStallIsNotChargedToTheServer(t *testing.T) {
	for _, c := range []struct {
		stallMs, limitMs   float64
		cautioned, invalid bool
	}{
		{50, 0, false, false},
		{4000, 0, true, false},
		{4000, 100, true, true},
		{4000, 5000, false, false},
	} {
		r := &Repetition{
			Summary: &metrics.Summary{},
			Lag:     lagOf(make([]float64, 10), []float64{c.stallMs}, c.limitMs),
		}

		r.addFindings()

		if r.Summary.Findings.Has("client_lag") != c.cautioned || (r.Invalid() != nil) != c.invalid {
			t.Errorf("%+v: %v", c, r.Summary.Findings)
		}
	}
}
