package roofline

import (
	"math"

	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/work"
)

// step holds the state shared by all ranks in one step.
type step struct {
	ranks   int64
	prompts bool    // some rank computes prompt tokens
	graphed bool    // all ranks run a CUDA graph; if one cannot, all run eagerly
	pads    bool    // the ranks compute [latency.Pass.Padded] tokens
	largest int64   // tokens of the largest rank
	batches float64 // 2 under two-batch overlap, otherwise 1
	// Tokens of all ranks as the expert layers see them, padding included.
	prefill, decode int64
	exchangeMs      float64

	routed *latency.Routed // their expert ids; nil: unknown
}

// uniformStep returns the step in which every rank computes p.
func (m *Model) uniformStep(p *latency.Pass) step {
	tokens := p.PrefillNew + p.DecodeNew
	st := step{prompts: p.PrefillNew > 0, graphed: m.graphed(p), largest: max(tokens, p.Padded)}
	m.arrange(&st, tokens, tokens)
	m.join(&st, p)
	m.exchange(&st)
	return st
}

// newStep returns the step of the given ranks.
func (m *Model) newStep(ranks []latency.Pass) step {
	st := step{graphed: true}
	fewest := int64(math.MaxInt64)
	sum := int64(0)
	for i := range ranks {
		p := &ranks[i]
		tokens := p.PrefillNew + p.DecodeNew
		st.prompts = st.prompts || p.PrefillNew > 0
		// Unpadded ranks need equal batches, and an idle one has a dummy request (maybe_get_cuda_graph).
		uneven := m.unpadded && max(1, p.DecodeSeqs) != max(1, ranks[0].DecodeSeqs)
		st.graphed = st.graphed && m.graphed(p) && !uneven
		st.largest = max(st.largest, tokens, p.Padded)
		fewest = min(fewest, tokens)
		sum = sum + tokens
	}
	m.arrange(&st, fewest, sum/int64(max(1, len(ranks))))
	for i := range ranks {
		m.join(&st, &ranks[i])
	}
	m.exchange(&st)
	return st
}

// arrange decides whether a step is split and padded, given the tokens of its smallest and mean rank.
// A CUDA graph has one size on all ranks. vLLM also pads for two batches (_synchronize_dp_ranks), and
// SGLang pads decodes that fill half of the padded size (DpPaddingMode).
func (m *Model) arrange(st *step, fewest, mean int64) {
	st.batches = 1
	if m.splits(st, fewest) {
		st.batches = 2
	}
	vllmPads := m.vllm && st.batches > 1
	sglangPads := m.sglang && !st.prompts && 2*mean >= st.largest
	st.pads = m.captured(st) || vllmPads || sglangPads
}

// captured reports whether a step runs in CUDA graphs, whole or piecewise.
func (m *Model) captured(st *step) bool {
	return st.graphed || st.prompts && st.largest <= m.promptGraph
}

func (m *Model) join(st *step, p *latency.Pass) {
	st.ranks++
	if p.Routed != nil {
		st.routed = p.Routed
	}
	prefill, tokens := p.PrefillNew-m.d.SkippedPrefill(p), m.paddedTokens(p, st)
	st.prefill += prefill
	st.decode += tokens - prefill
	st.largest = max(st.largest, tokens)
}

// exchange prices the exchange of a step that all ranks have joined.
func (m *Model) exchange(st *step) {
	if m.decodeExchange != nil && st.prefill+st.decode > 0 {
		st.exchangeMs = m.exchangeMs(st)
	}
}

func (m *Model) graphed(p *latency.Pass) bool {
	// Without padding, graphs exist for 1 to 32 requests and for powers of two (_generate_cuda_graph_batch_sizes).
	if n := p.DecodeSeqs; m.unpadded && n > 32 && n&(n-1) != 0 {
		return false
	}
	return m.engine.graphed(p.PrefillNew, max(p.DecodeNew, p.Padded))
}

// paddedTokens returns the number of tokens that a rank computes in all layers but attention.
func (m *Model) paddedTokens(p *latency.Pass, st *step) int64 {
	tokens := p.PrefillNew + p.DecodeNew
	if st.pads {
		tokens = max(tokens, p.Padded)
	}
	tokens -= m.d.SkippedPrefill(p)
	if st.graphed && !m.unpadded {
		return m.engine.padded(tokens)
	}
	return tokens
}

// PaddedTokens returns the tokens that each rank of a step computes outside attention.
func (m *Model) PaddedTokens(ranks []latency.Pass) []int64 {
	st, tokens := m.newStep(ranks), make([]int64, len(ranks))
	for i := range ranks {
		tokens[i] = m.paddedTokens(&ranks[i], &st)
	}
	return tokens
}

// batch returns the part of a rank's tokens that one batch has.
func (st *step) batch(tokens int64) int64 {
	if st.batches > 1 {
		return (tokens + 1) / 2
	}
	return tokens
}

// perRank returns the mean number of prefill and decode tokens of a rank in one batch.
func (st *step) perRank() (prefill, decode float64) {
	n := float64(st.ranks) * st.batches
	return float64(st.prefill) / n, float64(st.decode) / n
}

// sharedMs returns the price of the expert layers, which run once for each batch, over the tokens of
// all ranks.
func (m *Model) sharedMs(st *step) float64 {
	switch {
	case m.experts == nil || st.prefill+st.decode == 0:
		return 0
	case st.batches > 1: // the recorded ids do not say in which batch a token is
		return 2 * m.expertMs(st.perRank())
	case st.routed != nil && m.d.Placement != nil:
		prefill, decode := st.perRank()
		return m.placedMs(prefill, decode, st.routed)
	case !st.prompts && st.decode%st.ranks == 0:
		return m.routed.at(st.decode/st.ranks, m.decodeExpertMs)
	}
	return m.expertMs(st.perRank())
}

// complete reports whether neither an exchange nor launches add to the price of the step.
func (st *step) complete() bool { return st.graphed && st.exchangeMs == 0 }

// duration reports the price of a step as prefill time if it has prompts, otherwise as decode time.
// ms lacks the exchange and the launches.
func (m *Model) duration(st *step, ms float64) latency.Duration {
	if !st.complete() {
		ms = m.withExchange(st, ms)
	}
	if !st.graphed {
		ms = m.withLaunches(st, ms)
	}
	if st.prompts {
		return latency.Duration{PrefillMs: ms}
	}
	return latency.Duration{DecodeMs: ms}
}

// finishAll adds the exchange and the launches to the prices of consecutive decode steps.
func (m *Model) finishAll(st *step, prices []float64) {
	if st.complete() {
		return
	}
	for i, ms := range prices {
		prices[i] = m.withExchange(st, ms)
		if !st.graphed {
			prices[i] = m.withLaunches(st, prices[i])
		}
	}
}

// Step implements [latency.Grouped]: the slowest rank plus the expert layers.
func (m *Model) Step(ranks []latency.Pass) (latency.Duration, error) {
	st := m.newStep(ranks)
	_, ms := m.slowest(ranks, &st)
	return m.duration(&st, ms), nil
}

// slowest returns the rank that the others wait for, and the price of the step.
func (m *Model) slowest(ranks []latency.Pass, st *step) (rank int, ms float64) {
	shared := m.sharedMs(st)
	for i := range ranks {
		s := work.Of(&ranks[i], 1)
		if own := m.fixed(&ranks[i], st, shared) + m.attentionMs(&s) + m.drafter.ms(&ranks[i]); own > ms {
			rank, ms = i, own
		}
	}
	return rank, ms
}

// hasNoWork reports whether a rank computes at most padding.
func hasNoWork(p *latency.Pass) bool { return p.Idle() && p.PrefillNew|p.DecodeNew|p.Sampled == 0 }

// StepDecodes implements [latency.GroupedDecodes].
func (m *Model) StepDecodes(first []latency.Pass, dst []float64) error {
	st := m.newStep(first)
	shared := m.sharedMs(&st)
	clear(dst)
	idlePadding := int64(-1) // padding of the last idle rank, whose price counts already
	for i := range first {
		p := &first[i]
		if hasNoWork(p) {
			if p.Padded == idlePadding {
				continue
			}
			idlePadding = p.Padded
		}
		m.raise(*p, m.fixed(p, &st, shared), dst)
	}
	m.finishAll(&st, dst)
	return nil
}
