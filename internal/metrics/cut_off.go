package metrics

import (
	"math"

	"github.com/reprise-sim/reprise/internal/base/optional"
)

// SlowestCalls holds the longest times among a run's completed calls.
type SlowestCalls struct {
	E2EMs, TPOTMs float64
}

// Add counts a completed call. Its TPOT may be NaN.
func (s *SlowestCalls) Add(e2eMs, tpotMs float64) {
	s.E2EMs = max(s.E2EMs, e2eMs)
	if tpotMs > s.TPOTMs {
		s.TPOTMs = tpotMs
	}
}

// ShowsStall reports whether the server has stalled or starved an unfinished call. Such a call has taken longer than
// every completed one, by more than its own output explains.
func (s SlowestCalls) ShowsStall(tookMs, outputTokens float64) bool {
	const slack = 2 // a longer context makes each token slower

	isExplained := tookMs <= s.E2EMs+float64(slack*outputTokens*s.TPOTMs) // false if a figure is unknown
	return !isExplained
}

// CutOffCall is a call that was still open at the planned end of its run.
type CutOffCall struct {
	ArrivalMs, EndMs float64
	FirstMs          float64 // NaN without a token
	OutputTokens     float64
	Class            string
}

// TTFTMs is NaN without a token.
func (c CutOffCall) TTFTMs() float64 { return c.FirstMs - c.ArrivalMs }

// AsCutOff returns the row as a call that the planned end of the run has stopped.
func (r *Row) AsCutOff() CutOffCall {
	return CutOffCall{
		ArrivalMs:    r.ArrivalMs,
		EndMs:        r.EndMs,
		FirstMs:      r.FirstMs,
		OutputTokens: float64(r.OutputTokens),
		Class:        r.Class,
	}
}

// CutOffRule decides which of the calls that the planned end of a run has cut off count as lost.
type CutOffRule struct {
	Measured  *Measurement
	Slowest   SlowestCalls
	LoadEndMs float64 // [Profile].CutOffMs, or NaN in a run without a duration
	SLA       *SLA    // may be nil
}

// CutOffRule returns the rule of the summary's run under an SLA, which may be nil.
func (s *Summary) CutOffRule(slowest SlowestCalls, sla *SLA) CutOffRule {
	rule := CutOffRule{Measured: &s.Measured, Slowest: slowest, LoadEndMs: math.NaN(), SLA: sla}
	if s.Tasks != nil && s.Tasks.Profile != nil {
		rule.LoadEndMs = s.Tasks.Profile.CutOffMs
	}
	return rule
}

// Loses reports whether a call counts as lost. It does if it had taken longer than every completed call, which is often
// the only sign that a run is too short. In a window, it also does if it was starved, or was over its E2E limit, because
// otherwise only the short calls would be held to that limit.
func (rule *CutOffRule) Loses(call CutOffCall) bool {
	tookMs := call.EndMs - call.ArrivalMs
	outlastsAll := tookMs > rule.Slowest.E2EMs

	switch {
	case !rule.Measured.countsByFirstToken():
		return outlastsAll
	case rule.streamsFromWarmUp(call):
		return false
	case outlastsAll, rule.starvedThroughWindow(call):
		return true
	case rule.SLA == nil:
		return false
	}

	limitMs := rule.SLA.For(call.Class).E2EMs
	beganInWindow := rule.Measured.Contains(optional.IfNaN(call.FirstMs, call.ArrivalMs))
	return beganInWindow && limitMs != nil && tookMs > *limitMs
}

// IsOverdue reports whether a call is lost only because of its E2E limit. Such a call misses that limit and any
// objective on the E2E latency. In the percentiles of TTFT and TPOT, it is left out like a call that the rule spares.
func (rule *CutOffRule) IsOverdue(call CutOffCall) bool {
	withoutLimits := *rule
	withoutLimits.SLA = nil
	return rule.Loses(call) && !withoutLimits.Loses(call)
}

// KeepsTTFT reports whether a lost call counts with its own TTFT in the percentiles, because it had its first token. Its
// TPOT and its E2E latency are infinite, and so is the TTFT of a call that was still waiting.
func (rule *CutOffRule) KeepsTTFT(call CutOffCall) bool {
	return !math.IsNaN(call.FirstMs) && rule.Loses(call) && !rule.IsOverdue(call)
}

// starvedThroughWindow reports whether a call has waited longer for its first token than the window lasts. No window of
// that length could measure such a call, so a scheduler would look better the more calls it left waiting.
func (rule *CutOffRule) starvedThroughWindow(call CutOffCall) bool {
	window := rule.Measured
	servedMs := optional.IfNaN(call.FirstMs, call.EndMs)
	return window.Windowed && servedMs >= window.EndMs && servedMs-call.ArrivalMs > window.EndMs-window.StartMs
}

// streamsFromWarmUp reports whether a call got its first token in the warm-up, and was still getting tokens when a time
// limit stopped it without a grace period. It then belongs to the warm-up, as it would if it had completed.
func (rule *CutOffRule) streamsFromWarmUp(call CutOffCall) bool {
	const minGraceMs = 1000 // a client of real servers needs a moment to cancel its calls
	hadGrace := call.EndMs > rule.LoadEndMs+minGraceMs
	beganInWarmUp := rule.Measured.StartMs > 0 && call.FirstMs <= rule.Measured.StartMs

	// The output alone must explain the time since the first token.
	decoding := SlowestCalls{TPOTMs: rule.Slowest.TPOTMs}
	return beganInWarmUp && !hadGrace && !decoding.ShowsStall(call.EndMs-call.FirstMs, call.OutputTokens)
}
