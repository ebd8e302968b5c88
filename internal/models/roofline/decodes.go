package roofline

import (
	"math"

	"github.com/reprise-sim/reprise/internal/models/kernel"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// This file predicts consecutive decode passes, which make up most of a simulation. The results are bit-identical to
// those of single passes.

// raiseToRankTimes raises each dst[i] to at least the time of one rank's i-th decode pass, counting from p.
func (m *Model) raiseToRankTimes(st *stepState, p latency.Pass, fixedMs float64, dst []float64) {
	var buffer [32]float64
	attentionWeight := m.weighAttention(st, &p, 1)
	for len(dst) > 0 {
		attention := buffer[:min(len(dst), len(buffer))]
		m.fillDecodeAttention(&p, attention)
		for i, ms := range attention {
			ms = float64(attentionWeight*ms) + fixedMs
			if m.drafter != nil {
				later := p
				later.Advance(int64(i))
				ms += m.drafter.draftMs(&later)
			}
			if ms > dst[i] {
				dst[i] = ms
			}
		}

		p.Advance(int64(len(attention)))
		dst = dst[len(attention):]
	}
}

// fillDecodeAttention stores the attentionMs of p and the decode passes after it.
func (m *Model) fillDecodeAttention(p *latency.Pass, dst []float64) {
	clear(dst)
	s := work.Of(p, 1)
	switch {
	case s.Tokens() == 0:
	case m.measuredTables != nil:
		for i, later := 0, *p; i < len(dst); i++ {
			s.Grow(&later, 1)
			dst[i] = m.attentionMs(&s)
			later.Advance(1)
		}
	default:
		for i := range m.attentionCosts {
			m.attentionCosts[i].addDecodes(p, &s, dst)
		}
	}
}

// addDecodes adds the group's time in p and the decode passes after it. s holds the sums of p.
func (a *attentionCost) addDecodes(p *latency.Pass, s *work.Sums, dst []float64) {
	isPlainDecode := a.indexer.law == nil && p.PrefillNew == 0
	switch {
	case a.linearState.law != nil,
		isPlainDecode && a.window > 0 && a.isWindowFull(*p, s, len(dst)):
		ms := a.ms(s) // states and full windows do not grow
		for i := range dst {
			dst[i] += ms
		}
	case isPlainDecode && a.window == 0 && p.DecodeLongest > 0:
		a.addGrowingDecodes(s, s.DecodeNew, math.Inf(1), dst)
	case isPlainDecode && int64(a.window) == p.Window && p.DecodeLongest > 0:
		a.addGrowingDecodes(s, float64(p.WindowOpen), float64(a.window), dst)
	default:
		later, sums := *p, *s
		for i := range dst {
			sums.Grow(&later, 1)
			dst[i] += a.ms(&sums)
			later.Advance(1)
		}
	}
}

// isWindowFull reports whether p and the n-th decode pass after it read equally much of the group's window.
func (a *attentionCost) isWindowFull(p latency.Pass, s *work.Sums, n int) bool {
	p.Advance(int64(n))
	later := *s
	later.Grow(&p, 1)
	return later.Within(a.window).Decode == s.Within(a.window).Decode &&
		later.Longest(a.window) == s.Longest(a.window)
}

// addGrowingDecodes is [attentionCost.addDecodes] for plain attention, with the constant terms moved out of the loop.
// growth is the increase in tokens read from one pass to the next, and window limits the length of one sequence.
func (a *attentionCost) addGrowingDecodes(s *work.Sums, growth, window float64, dst []float64) {
	r, absorbMs := a.decode, a.absorb.ms(s.DecodeNew)
	reads, longest := s.Within(a.window).Decode, s.Longest(a.window)
	for i := range dst {
		flops, bytes := r.PairFLOPs*s.DecodePairs(reads), r.bytes(reads, s.DecodeNew)
		paidBytes := bytes + float64(a.keyBytes*r.law.ExtraKeys(reads, s.DecodeSeqs, longest, a.inverseKVHeads))
		ms := r.launchMs + kernel.Overlap(r.msPerFLOP*flops, r.msPerByte*paidBytes)
		if r.minMsPerFLOP*flops > ms || r.minMsPerByte*bytes > ms {
			ms = r.ms(flops, bytes, flops, paidBytes)
		}
		dst[i] += r.atLeastUnsplit(ms, s, longest) + absorbMs

		reads += growth
		if longest < window {
			longest++
		}
	}
}
