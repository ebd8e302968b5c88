package roofline

import (
	"math"

	"github.com/reprise-sim/reprise/internal/models/latency"
)

// stepState holds the state shared by all ranks in one step.
type stepState struct {
	numRanks      int64
	hasPrompts    bool // some rank computes prompt tokens
	usesFullGraph bool // all ranks run a CUDA graph; if one cannot, all run eagerly
	isPadded      bool // the ranks compute [latency.Pass.Padded] tokens
	maxRankTokens int64
	maxWorkTokens int64   // the same without padding
	numBatches    float64 // 2 under two-batch overlap, otherwise 1
	// Tokens of all ranks that enter the expert layers. Padding counts as decode tokens.
	prefillTokens, decodeTokens int64
	routedDecodeTokens          int64 // those of decodeTokens that are routed to experts
	exchangeMs                  float64

	expertIDs *latency.Routed // recorded ids of all ranks, or nil if unknown
}

// uniformStep returns the step in which every rank computes p.
func (m *Model) uniformStep(p *latency.Pass) stepState {
	tokens := p.PrefillNew + p.DecodeNew
	st := stepState{
		hasPrompts:    p.PrefillNew > 0,
		usesFullGraph: m.fitsFullGraph(p),
		maxRankTokens: max(tokens, p.Padded),
	}
	m.chooseBatching(&st, tokens, tokens)
	m.addRank(&st, p)
	m.setExchangeMs(&st)
	return st
}

func (m *Model) newStep(ranks []latency.Pass) stepState {
	st := stepState{usesFullGraph: true}
	minTokens := int64(math.MaxInt64)
	totalTokens := int64(0)
	for i := range ranks {
		p := &ranks[i]
		tokens := p.PrefillNew + p.DecodeNew
		st.hasPrompts = st.hasPrompts || p.PrefillNew > 0
		// Unpadded ranks need equal batches, and an idle one has a dummy request (maybe_get_cuda_graph).
		uneven := m.unpadded && max(1, p.DecodeSeqs) != max(1, ranks[0].DecodeSeqs)
		st.usesFullGraph = st.usesFullGraph && m.fitsFullGraph(p) && !uneven
		st.maxRankTokens = max(st.maxRankTokens, tokens, p.Padded)
		minTokens = min(minTokens, tokens)
		totalTokens = totalTokens + tokens
	}

	// Padding depends on all ranks, so their padded tokens are summed in a second loop.
	m.chooseBatching(&st, minTokens, totalTokens/int64(max(1, len(ranks))))
	for i := range ranks {
		m.addRank(&st, &ranks[i])
	}
	m.setExchangeMs(&st)
	return st
}

// chooseBatching decides whether a step is split and padded, given the minimum and mean token counts of its ranks. A
// CUDA graph has one size on all ranks. vLLM also pads for two batches (_synchronize_dp_ranks), and SGLang pads decodes
// that fill at least half of the padded size (DpPaddingMode).
func (m *Model) chooseBatching(st *stepState, minTokens, meanTokens int64) {
	st.numBatches = 1
	if m.splitsStep(st, minTokens) {
		st.numBatches = 2
	}
	vllmPads := m.isVLLM && st.numBatches > 1
	sglangPads := m.isSGLang && !st.hasPrompts && 2*meanTokens >= st.maxRankTokens
	st.isPadded = m.runsInGraphs(st) || vllmPads || sglangPads
}

// runsInGraphs reports whether a step runs in CUDA graphs, whole or piecewise.
func (m *Model) runsInGraphs(st *stepState) bool {
	return st.usesFullGraph || (st.hasPrompts && st.maxRankTokens <= m.promptGraphTokens)
}

func (m *Model) addRank(st *stepState, p *latency.Pass) {
	st.numRanks++
	if p.Routed != nil {
		st.expertIDs = p.Routed
	}
	prefill, tokens := p.PrefillNew-m.deployment.SkippedPrefill(p), m.paddedTokens(p, st)
	st.prefillTokens += prefill
	st.decodeTokens += tokens - prefill
	st.maxRankTokens = max(st.maxRankTokens, tokens)
	st.maxWorkTokens = max(st.maxWorkTokens, p.PrefillNew+p.DecodeNew)

	if m.paddingSkipsExperts {
		st.routedDecodeTokens += p.DecodeNew
	} else {
		st.routedDecodeTokens += tokens - prefill
	}
}

// setExchangeMs must be called after all ranks have been added to the step.
func (m *Model) setExchangeMs(st *stepState) {
	if m.decodeExchangeMemo != nil && st.prefillTokens+st.decodeTokens > 0 {
		st.exchangeMs = m.exchangeMs(st)
	}
}

func (m *Model) fitsFullGraph(p *latency.Pass) bool {
	// Without padding, graphs exist for 1 to 32 requests and for powers of two (_generate_cuda_graph_batch_sizes).
	if n := p.DecodeSeqs; m.unpadded && n > 32 && n&(n-1) != 0 {
		return false
	}
	return m.engine.fitsFullGraph(p.PrefillNew, max(p.DecodeNew, p.Padded))
}

// paddedTokens returns the number of tokens that a rank computes in all layers but attention.
func (m *Model) paddedTokens(p *latency.Pass, st *stepState) int64 {
	tokens := p.PrefillNew + p.DecodeNew
	if st.isPadded {
		tokens = max(tokens, p.Padded)
	}
	tokens -= m.deployment.SkippedPrefill(p)
	if !st.usesFullGraph || m.unpadded {
		return tokens
	}

	width := m.verifyGraphs.tokensPerRequest
	verifiesAllDrafts := width > 0 && tokens > 0 && p.DecodeNew == p.DecodeSeqs*width && tokens%width == 0
	if verifiesAllDrafts {
		return min(m.verifyGraphs.paddedRequests(tokens/width)*width, int64(m.engine.GraphTokens))
	}
	return m.engine.padToGraphSize(tokens)
}

// PaddedTokens returns the tokens that each rank of a step computes outside attention.
func (m *Model) PaddedTokens(ranks []latency.Pass) []int64 {
	st, tokens := m.newStep(ranks), make([]int64, len(ranks))
	for i := range ranks {
		tokens[i] = m.paddedTokens(&ranks[i], &st)
	}
	return tokens
}

// tokensPerBatch returns the part of a rank's tokens that one batch has.
func (st *stepState) tokensPerBatch(tokens int64) int64 {
	if st.numBatches > 1 {
		return (tokens + 1) / 2
	}
	return tokens
}

// tokensPerRank returns the mean number of prefill and decode tokens that a rank routes to experts in one batch.
func (st *stepState) tokensPerRank() (prefill, decode float64) {
	n := float64(st.numRanks) * st.numBatches
	return float64(st.prefillTokens) / n, float64(st.routedDecodeTokens) / n
}

// stepExpertMs returns the time of the expert layers, which run once for each batch,
// over the tokens of all ranks.
func (m *Model) stepExpertMs(st *stepState) float64 {
	switch {
	case m.expertCost == nil || st.prefillTokens+st.routedDecodeTokens == 0:
		return 0
	case st.numBatches > 1: // the recorded ids do not say in which batch a token is
		return 2 * m.expertMs(st.tokensPerRank())
	case st.expertIDs != nil && m.deployment.Placement != nil:
		prefill, decode := st.tokensPerRank()
		return m.placedExpertMs(prefill, decode, st.expertIDs)
	case !st.hasPrompts && st.routedDecodeTokens%st.numRanks == 0:
		return m.decodeExpertMemo.getOrCompute(st.routedDecodeTokens/st.numRanks, m.decodeExpertMs)
	}
	return m.expertMs(st.tokensPerRank())
}

// hasNoOverheads reports whether neither an exchange nor launches add to the time of the step.
func (st *stepState) hasNoOverheads() bool { return st.usesFullGraph && st.exchangeMs == 0 }

// stepDuration adds the exchange, the correction and the launches to ms. It returns the result as prefill time if the
// step has prompts, and otherwise as decode time.
func (m *Model) stepDuration(st *stepState, ms float64) latency.Duration {
	if !st.hasNoOverheads() {
		ms = m.withExchange(st, ms)
	}
	if m.scaling != nil {
		ms = m.scaling.scaledMs(st, ms)
	}

	if st.hasPrompts {
		return m.promptDuration(st, ms)
	}
	if !st.usesFullGraph {
		ms = m.withLaunches(st, ms)
	}
	return latency.Duration{DecodeMs: ms}
}

// addStepOverheads does the same for the times of consecutive decode steps.
func (m *Model) addStepOverheads(st *stepState, stepMs []float64) {
	if st.hasNoOverheads() && m.scaling == nil {
		return
	}
	for i, ms := range stepMs {
		stepMs[i] = m.stepDuration(st, ms).Ms()
	}
}

// Step implements [latency.Grouped]: the slowest rank plus the expert layers.
func (m *Model) Step(ranks []latency.Pass) (latency.Duration, error) {
	st := m.newStep(ranks)
	_, ms := m.slowestRank(ranks, &st)
	return m.stepDuration(&st, ms), nil
}

// slowestRank returns the rank that the others wait for, and its time without the exchange and the launches.
func (m *Model) slowestRank(ranks []latency.Pass, st *stepState) (rank int, ms float64) {
	expertMs := m.stepExpertMs(st)
	for i := range ranks {
		p := &ranks[i]
		attentionMs := m.weighAttention(st, p, m.passAttentionMs(p))
		if rankMs := m.fixedMs(p, st, expertMs) + attentionMs + m.drafter.draftMs(p); rankMs > ms {
			rank, ms = i, rankMs
		}
	}
	return rank, ms
}

// hasNoWork reports whether a rank computes at most padding.
func hasNoWork(p *latency.Pass) bool {
	return p.Idle() && p.PrefillNew|p.DecodeNew|p.Sampled == 0
}

// StepDecodes implements [latency.GroupedDecodes].
func (m *Model) StepDecodes(first []latency.Pass, dst []float64) error {
	st := m.newStep(first)
	expertMs := m.stepExpertMs(&st)
	clear(dst)

	// Idle ranks with the same padding take the same time, which need not be computed again.
	idlePadding := int64(-1) // of the last idle rank
	for i := range first {
		p := &first[i]
		if hasNoWork(p) {
			if p.Padded == idlePadding {
				continue
			}
			idlePadding = p.Padded
		}
		m.raiseToRankTimes(&st, *p, m.fixedMs(p, &st, expertMs), dst)
	}

	m.addStepOverheads(&st, dst)
	return nil
}
