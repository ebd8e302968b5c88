package roofline

import (
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// Shares implements [latency.Sourced]. A run calls it for every stretch of passes, so it itemises
// a pass only if there are measured tables.
func (m *Model) Shares(p *latency.Pass) (s latency.Shares) {
	switch {
	case m.scaling != nil:
		return m.BuiltIn().Shares(p)
	case m.measuredTables != nil:
		for _, l := range m.Explain(p) {
			s[l.From] += l.Ms
		}
	case m.borrowedModel == nil:
		s[latency.Analytic] = 1
	default:
		if cached := m.cachedShape(p); cached != nil && p.Padded <= p.DecodeNew {
			return m.borrowedShares(cached, cached.borrowedShape, p)
		}
		shape, borrowed := m.newShape(p), m.borrowedModel.newShape(p)
		return m.borrowedShares(&shape, &borrowed, p)
	}
	return s
}

// borrowedShares is [Model.Shares] for a pass of shape s, if some kernel constants come from another GPU.
// borrowed is its shape in the [Model.borrowedPart].
func (m *Model) borrowedShares(s, borrowed *passShape, p *latency.Pass) (shares latency.Shares) {
	rankMs := s.fixedMs + m.shapedAttentionMs(s, p) + m.drafter.shapedMs(s, p)
	shares[latency.Borrowed] = borrowed.fixedMs + m.borrowedModel.shapedAttentionMs(borrowed, p)
	if s.step.exchangeMs > 0 {
		shares[latency.Borrowed] += float64(m.exposedFraction(&s.step, rankMs) * borrowed.step.exchangeMs)
	}
	shares[latency.Analytic] = max(0, m.stepDuration(&s.step, rankMs).Ms()-shares[latency.Borrowed])
	return shares
}

// borrowedPart returns a copy of m in which only the operators with borrowed laws take time.
func (m *Model) borrowedPart() *Model {
	part := *m
	part.onlyBorrowed = true
	part.hostCost = hostCost{}
	part.attentionCosts = nil
	part.resetMemos()

	// A kernel whose law is not borrowed keeps that law, but gets costs of zero.
	for _, r := range m.deployment.Attention() {
		a := m.compileAttention(&r)
		for _, cost := range []*kernelCost{&a.prefill, &a.decode, &a.indexer, &a.linearState} {
			if cost.law != nil && !cost.law.Borrowed {
				*cost = kernelCost{Rate: cost.Rate, law: cost.law}
			}
		}
		if a.expand.enabled && !m.laws[lawKey{work.GEMM, r.Up.Name, ""}].Borrowed {
			a.expand.enabled, a.absorb.enabled = false, false
		}
		part.attentionCosts = append(part.attentionCosts, a)
	}

	if m.expertCost != nil && !m.expertCost.law.Borrowed {
		part.expertCost = nil
	}
	return &part
}

func (m *Model) lawSource(o *work.Op) (borrowed bool, source string) {
	if o.Class.Communicates() {
		law := m.collectiveLaw(o)
		return law.Borrowed, law.Source
	}
	law := m.lawOf(o)
	return law.Borrowed, law.Source
}
