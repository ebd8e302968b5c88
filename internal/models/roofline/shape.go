package roofline

import (
	"sync/atomic"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// passShape is the part of a single pass's time that does not depend on its contexts. Only attention and drafting
// depend on the contexts, so decode passes with equal numbers of sequences and tokens have the same shape.
type passShape struct {
	step    stepState
	fixedMs float64 // see [Model.fixedMs]

	// A cached shape links to the shapes of the same pass in other models. Each may be nil.
	firstDraft, laterDraft *passShape // see [draftModel.decodeShapes]
	borrowedShape          *passShape // see [Model.borrowedPart]

	// The remaining fields are set for a decode pass of a model that has only full attention.
	sums         work.Sums // without contexts
	tokensPerSeq float64   // new tokens only
	absorbMs     []float64 // by group of layers
}

// Largest decode passes whose shapes are cached.
const (
	maxShapeSeqs = 1 << 10
	maxShapeNew  = 32 // tokens of a sequence
)

// shapeCache caches shapes by the new tokens of each sequence, and then by the number of sequences. It is
// safe for concurrent use, since racing callers store equal shapes.
type shapeCache [maxShapeNew + 1]atomic.Pointer[shapesBySeqs]

type shapesBySeqs [maxShapeSeqs + 1]atomic.Pointer[passShape]

// onlyDecodes reports whether p has no prompts and no recorded expert ids.
func onlyDecodes(p *latency.Pass) bool { return p.PrefillSeqs|p.PrefillNew == 0 && p.Routed == nil }

func (m *Model) newShape(p *latency.Pass) passShape {
	s := passShape{step: m.uniformStep(p)}
	s.fixedMs = m.fixedMs(p, &s.step, m.stepExpertMs(&s.step))
	return s
}

// cachedShape returns the shape of p without padding, or nil if the cache does not cover p. The cache covers passes
// within its size limits that satisfy [onlyDecodes], have equally many new tokens in each sequence, and compute logits
// for all new tokens.
func (m *Model) cachedShape(p *latency.Pass) *passShape {
	seqs, tokens := p.DecodeSeqs, p.DecodeNew
	inRange := seqs > 0 && seqs <= maxShapeSeqs && tokens >= seqs && tokens <= seqs*maxShapeNew
	if !inRange || !onlyDecodes(p) || p.Logits() != tokens || m.shapeCache == nil {
		return nil
	}

	if tokens == seqs {
		return m.shapeOf(seqs, 1)
	}
	tokensPerSeq := int64(uint32(tokens) / uint32(seqs))
	if tokensPerSeq*seqs != tokens {
		return nil
	}
	return m.shapeOf(seqs, tokensPerSeq)
}

// shapeOf returns the shape of seqs sequences with tokensPerSeq new tokens each. Both must be within the cache's range.
func (m *Model) shapeOf(seqs, tokensPerSeq int64) *passShape {
	bySeqs := m.shapeCache[tokensPerSeq].Load()
	if bySeqs == nil {
		bySeqs = new(shapesBySeqs)
		m.shapeCache[tokensPerSeq].Store(bySeqs)
	}

	s := bySeqs[seqs].Load()
	if s == nil {
		s = m.decodeShape(seqs, seqs*tokensPerSeq)
		bySeqs[seqs].Store(s)
	}
	return s
}

// decodeShape builds the shape of a decode pass with the given sequences and total new tokens.
func (m *Model) decodeShape(seqs, tokens int64) *passShape {
	p := &latency.Pass{DecodeSeqs: seqs, DecodeNew: tokens, Sampled: seqs}
	s := m.newShape(p)
	s.firstDraft, s.laterDraft = m.drafter.decodeShapes(p)
	if m.borrowedModel != nil {
		s.borrowedShape = m.borrowedModel.cachedShape(p)
	}

	if m.onlyFullAttention() {
		s.tokensPerSeq = float64(tokens / seqs)
		s.sums = work.Of(p, 1)
		for i := range m.attentionCosts {
			s.absorbMs = append(s.absorbMs, m.attentionCosts[i].absorb.ms(s.sums.DecodeNew))
		}
	}
	return &s
}

// onlyFullAttention reports whether all layers read their whole context and the model has no measured tables.
func (m *Model) onlyFullAttention() bool {
	for i := range m.attentionCosts {
		if a := &m.attentionCosts[i]; a.linearState.law != nil || a.indexer.law != nil || a.window != 0 {
			return false
		}
	}
	return m.measuredTables == nil
}

func (m *Model) shapedAttentionMs(s *passShape, p *latency.Pass) (ms float64) {
	if s.absorbMs == nil || p.DecodeLongest == 0 {
		return m.passAttentionMs(p)
	}
	keys, longest := float64(p.DecodeContext), float64(p.DecodeLongest)
	for i, absorb := range s.absorbMs {
		ms += m.attentionCosts[i].decodeMs(&s.sums, keys*s.tokensPerSeq, keys, keys, longest) + absorb
	}
	return ms
}

// passAttentionMs is [Model.attentionMs] for any pass.
func (m *Model) passAttentionMs(p *latency.Pass) float64 {
	sums := work.Of(p, 1)
	return m.attentionMs(&sums)
}

func (m *Model) shapedCost(s *passShape, p *latency.Pass) latency.Duration {
	attentionMs := m.weighAttention(&s.step, p, m.shapedAttentionMs(s, p))
	return m.stepDuration(&s.step, s.fixedMs+attentionMs+m.drafter.shapedMs(s, p))
}
