package metrics

import (
	"math"

	"github.com/reprise-sim/reprise/setting"
)

// SLA bounds the latencies of a request: the section `sla` of a configuration. A nil bound is not
// checked.
type SLA struct {
	TTFTMs *float64 `yaml:"ttft_ms" json:"ttft_ms,omitempty" doc:"maximum time to first token"`
	ITLMs  *float64 `yaml:"itl_ms" json:"itl_ms,omitempty" doc:"maximum TPOT: a request's mean gap between tokens; you may write tpot_ms"`
	E2EMs  *float64 `yaml:"e2e_ms" json:"e2e_ms,omitempty" doc:"maximum end-to-end latency"`
}

// Validate reports every invalid setting as a [setting.Error].
func (s *SLA) Validate() error {
	var p setting.Problems
	for _, b := range []struct {
		key   string
		bound *float64
	}{{"ttft_ms", s.TTFTMs}, {"itl_ms", s.ITLMs}, {"e2e_ms", s.E2EMs}} {
		if b.bound != nil {
			p.Check(*b.bound > 0 && *b.bound <= math.MaxFloat64, b.key, *b.bound, "a finite number above 0")
		}
	}
	p.Check(s.TTFTMs != nil || s.ITLMs != nil || s.E2EMs != nil, "sla", "no bound", "at least one of ttft_ms, tpot_ms and e2e_ms")
	return p.Err()
}

// Good reports whether a completed request is at or below every bound. A request without tokens can
// only meet an end-to-end bound, measured to its end.
func (s *SLA) Good(r *Row) bool {
	if r.OutputTokens == 0 {
		return s.E2EMs != nil && s.TTFTMs == nil && s.ITLMs == nil && r.EndMs-r.ArrivalMs <= *s.E2EMs
	}
	ttft, e2e := r.TTFTMs(), r.E2EMs()
	switch {
	case s.TTFTMs != nil && !(ttft <= *s.TTFTMs): // an unknown TTFT misses the bound
		return false
	case s.ITLMs != nil && r.OutputTokens > 1 && !((e2e-ttft)/float64(r.OutputTokens-1) <= *s.ITLMs):
		return false
	case s.E2EMs != nil && e2e > *s.E2EMs:
		return false
	}
	return true
}
