package roofline

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/models/latency"
)

// stepPricer predicts the steps of one instance. From one decode step to the next, usually only the contexts change. It
// then recomputes only attention and drafting, once for each rank that has work.
type stepPricer struct {
	model *Model

	// These describe the last step.
	sizes     []rankSize // by rank; empty if the step had prompts or recorded expert ids
	step      stepState
	busyRanks []busyRank
	fixedMs   float64 // the largest of any rank, idle ones included
}

// rankSize holds everything in a decode pass that [Model.fixedMs] depends on.
type rankSize struct{ seqs, tokens, logits, paddedTokens int64 }

func sizeOf(p *latency.Pass) rankSize {
	return rankSize{p.DecodeSeqs, p.DecodeNew, p.Logits(), p.Padded}
}

type busyRank struct {
	rank          int
	fixedMs       float64    // as part of the step
	cachedShape   *passShape // of the rank's pass without padding, or nil
	uncachedShape passShape  // used if cachedShape is nil
}

// PricerFor implements [latency.PricerMaker].
func (m *Model) PricerFor(outer latency.Model) latency.Pricer {
	if outer != latency.Model(m) {
		return nil
	}
	return &stepPricer{model: m}
}

// Step implements [latency.Pricer].
func (p *stepPricer) Step(ranks []latency.Pass, alone []latency.Duration) (latency.Duration, error) {
	p.prepare(ranks)
	clear(alone)

	m, slowestMs := p.model, p.fixedMs
	for i := range p.busyRanks {
		b := &p.busyRanks[i]
		pass, s := &ranks[b.rank], b.cachedShape
		if s == nil {
			s = &b.uncachedShape
		}

		attention, draft := m.shapedAttentionMs(s, pass), m.drafter.shapedMs(s, pass)
		if ms := b.fixedMs + m.weighAttention(&p.step, pass, attention) + draft; ms > slowestMs {
			slowestMs = ms
		}
		if !pass.Idle() {
			alone[b.rank] = m.stepDuration(&s.step, s.fixedMs+m.weighAttention(&s.step, pass, attention)+draft)
		}
	}
	return m.stepDuration(&p.step, slowestMs), nil
}

// Least implements [latency.Pricer]. It leaves out attention and drafting, which are never negative.
func (p *stepPricer) Least(ranks []latency.Pass) latency.Duration {
	if len(ranks) == 1 && ranks[0].Padded == 0 {
		if s := p.model.cachedShape(&ranks[0]); s != nil {
			return p.model.stepDuration(&s.step, s.fixedMs)
		}
	}
	p.prepare(ranks)
	return p.model.stepDuration(&p.step, p.fixedMs)
}

// repeatsLastStep reports whether a step differs from the last one only in its contexts.
func (p *stepPricer) repeatsLastStep(ranks []latency.Pass) bool {
	if len(p.sizes) != len(ranks) {
		return false
	}
	for i := range ranks {
		if r := &ranks[i]; !onlyDecodes(r) || sizeOf(r) != p.sizes[i] {
			return false
		}
	}
	return true
}

// prepare computes the parts of a step's time that do not depend on its contexts.
func (p *stepPricer) prepare(ranks []latency.Pass) {
	if p.repeatsLastStep(ranks) {
		return
	}

	model := p.model
	p.step = model.newStep(ranks)
	p.sizes = p.sizes[:0]
	p.busyRanks = p.busyRanks[:0]
	p.fixedMs = 0

	expertMs := model.stepExpertMs(&p.step)
	idlePadding := int64(-1) // of the last idle rank
	for i := range ranks {
		r := &ranks[i]
		if onlyDecodes(r) {
			p.sizes = append(p.sizes, sizeOf(r))
		}

		// Idle ranks with the same padding take the same time, which need not be computed again.
		idle := hasNoWork(r)
		if idle && r.Padded == idlePadding {
			continue
		}

		ms := model.fixedMs(r, &p.step, expertMs)
		p.fixedMs = max(p.fixedMs, ms)
		if idle {
			idlePadding = r.Padded
		} else {
			p.addBusyRank(i, r, ms)
		}
	}

	// The results can be reused only if no rank has prompts or recorded expert ids.
	if len(p.sizes) < len(ranks) {
		p.sizes = p.sizes[:0]
	}
}

func (p *stepPricer) addBusyRank(rank int, pass *latency.Pass, fixedMs float64) {
	n := len(p.busyRanks)
	p.busyRanks = slices.Grow(p.busyRanks, 1)[:n+1]
	b := &p.busyRanks[n]
	b.rank = rank
	b.fixedMs = fixedMs
	b.cachedShape = p.model.cachedShape(pass)
	if b.cachedShape == nil {
		unpadded := *pass
		unpadded.Padded = 0
		b.uncachedShape = p.model.newShape(&unpadded)
	}
}
