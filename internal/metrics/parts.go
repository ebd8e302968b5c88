package metrics

import "math"

// Parts splits the time that a request spends in an engine. A simulated instance reports
// each change of phase. Times are rounded to whole nanoseconds first, so the parts are
// integer differences and never exceed the latency that they split.
type Parts struct {
	ownPrefillNs, othersPrefillNs, decodeNs, recomputeNs int64

	phaseStart     Mark  // start of the decoding or recomputing phase
	computedTokens int32 // peak tokens in the KV cache
	phase          requestPhase
}

type requestPhase uint8

const (
	phaseUnmeasured requestPhase = iota
	phasePrefill
	phaseDecode
	phaseRecompute
	phaseCompleted
)

// Mark is a point on an instance's timeline.
type Mark struct {
	AtNs int64
	// PrefillNs is the cumulative delay that prefills have imposed on a decoding request.
	PrefillNs int64
}

// Nanoseconds rounds milliseconds to whole nanoseconds.
func Nanoseconds(ms float64) int64 { return int64(math.Round(ms * 1e6)) }

// Admit records an admission. A request that another instance has prefilled starts to decode.
func (p *Parts) Admit(at Mark) {
	switch p.phase {
	case phaseUnmeasured:
		p.phase = phasePrefill
	case phaseDecode:
		p.phaseStart = at
	}
}

// Prefilling reports whether the request's next chunk counts as its own prefill.
func (p *Parts) Prefilling() bool { return p.phase == phasePrefill }

// Prefill adds a pass that computes a chunk of the prompt.
func (p *Parts) Prefill(ownNs, othersNs int64) {
	p.ownPrefillNs += ownNs
	p.othersPrefillNs += othersNs
}

// Computed records that the KV cache holds n tokens of the request at the end of a pass, and
// whether the pass yields an output token. It reports whether the request begins to decode there.
func (p *Parts) Computed(end Mark, n int32, yields bool) (beginsDecoding bool) {
	// A recomputation ends when the request has regained the tokens that it lost, or yields a token.
	if p.phase == phaseRecompute && (yields || n >= p.computedTokens) {
		p.enterPhase(phasePrefill, end)
	}
	if p.phase != phasePrefill {
		return false
	}

	p.computedTokens = n
	if yields {
		p.computedTokens = math.MaxInt32
		p.enterPhase(phaseDecode, end)
	}
	return yields
}

// Postpone records that other requests' prompts have delayed the start of the decoding or recomputing phase.
func (p *Parts) Postpone(ns int64) {
	p.othersPrefillNs += ns
	p.phaseStart.AtNs += ns
	p.phaseStart.PrefillNs += ns
}

// Preempt records that the request has lost its KV blocks.
func (p *Parts) Preempt(at Mark) { p.enterPhase(phaseRecompute, at) }

// Complete records the end of the request's last pass.
func (p *Parts) Complete(at Mark) {
	if p.phase != phaseUnmeasured {
		p.enterPhase(phaseCompleted, at)
	}
}

// enterPhase accounts for the current phase and starts the next one.
func (p *Parts) enterPhase(next requestPhase, at Mark) {
	spanNs := max(0, at.AtNs-p.phaseStart.AtNs)
	switch p.phase {
	case phaseDecode:
		othersNs := min(max(0, at.PrefillNs-p.phaseStart.PrefillNs), spanNs)
		p.othersPrefillNs += othersNs
		p.decodeNs += spanNs - othersNs
	case phaseRecompute:
		p.recomputeNs += spanNs
	}
	p.phase, p.phaseStart = next, at
}

// Ms returns the parts in milliseconds. They are NaN unless the request completed on an
// instance that measured them.
func (p *Parts) Ms() (ownPrefill, othersPrefill, decode, recompute float64) {
	if p.phase != phaseCompleted {
		return math.NaN(), math.NaN(), math.NaN(), math.NaN()
	}
	return float64(p.ownPrefillNs) / 1e6, float64(p.othersPrefillNs) / 1e6,
		float64(p.decodeNs) / 1e6, float64(p.recomputeNs) / 1e6
}
