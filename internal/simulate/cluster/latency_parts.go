package cluster

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
)

// partsMeter fills in the [metrics.Parts] of an instance's requests, which split a request's latency by cause.
//
// Prefill interference is the duration of a pass minus its duration without the other requests' prompts. It is the same
// for all decoding requests, so the meter keeps one running sum of it. A request is charged the difference between two
// readings (marks) of that sum. Decode-only passes add nothing, and so cost the meter no work.
//
// The launch of a pass with prompts may postpone the pass before it. That only moves interference from the later pass
// to the earlier, so it leaves the sum alone, and changes only the marks at the end of the earlier pass.
type partsMeter struct {
	prefillNs          int64          // the running sum
	inFlight           []prefillDelay // passes with prefill that may not be complete
	postponements      []prefillDelay // by which launches have postponed passes that may not be complete
	phaseStarts        []phaseStart
	pendingPreemptions []pendingPreemption
	chunks             []engine.Share
	rankPasses         []latency.Pass // scratch
}

// prefillDelay is the delay that a pass's prefills add to each decoding request.
type prefillDelay struct {
	pass int
	ns   int64
}

// phaseStart names a request that begins to decode or to recompute at the end of a pass that may not be complete.
type phaseStart struct {
	pass int
	row  int32
}

// pendingPreemption is a preemption that takes effect only when the passes in flight end. If the request finishes in
// one of those passes, the preemption never takes effect.
type pendingPreemption struct {
	row       int32
	atMs      float64
	prevParts metrics.Parts // restored if the preemption never takes effect
}

// MeasureParts makes the instance fill in [metrics.Row].Parts. No other result changes.
// It does nothing if the engine is not an [engine.Inspector].
func (in *Instance) MeasureParts() {
	if _, ok := in.engine.(engine.Inspector); ok {
		in.partsMeter = &partsMeter{}
	}
}

func (m *partsMeter) meterEvent(t *timeline, e *engine.Event, row *metrics.Row, nowMs float64) {
	switch e.Kind {
	case engine.Admitted:
		row.Parts.Admit(m.mark(nowMs))
	case engine.Preempted: // the request still takes part in the passes in flight
		atMs := max(nowMs, t.endMs)
		m.pendingPreemptions = slices.DeleteFunc(m.pendingPreemptions, func(p pendingPreemption) bool {
			return p.atMs <= nowMs
		})
		m.pendingPreemptions = append(m.pendingPreemptions, pendingPreemption{e.Row, atMs, row.Parts})
		row.Parts.Preempt(m.mark(atMs))
		m.phaseStarts = slices.DeleteFunc(m.phaseStarts, func(s phaseStart) bool { return s.row == e.Row })
		m.phaseStarts = append(m.phaseStarts, phaseStart{t.numScheduled - 1, e.Row})
	case engine.Finished:
		m.undoPreemption(e.Row, &row.Parts, t.passLog.End(e.Pass))
		endMark := m.mark(t.passLog.End(e.Pass))
		for _, c := range m.inFlight {
			if c.pass > e.Pass { // already in the sum, but after the request's end
				endMark.PrefillNs -= c.ns
			}
		}
		for _, p := range m.postponements {
			if p.pass == e.Pass {
				endMark.PrefillNs += p.ns
			}
		}
		row.Parts.Complete(endMark)
	}
}

// meterLaunch accounts for the time by which the launch of the next pass is about to postpone the passes in flight.
func (m *partsMeter) meterLaunch(in *Instance, cost latency.Duration) {
	t := &in.timeline
	m.phaseStarts = slices.DeleteFunc(m.phaseStarts, func(s phaseStart) bool { return s.pass < t.numCompleted })
	launchedMs, ok := t.launchEndMs(cost)
	if !ok {
		return
	}

	m.postponements = slices.DeleteFunc(m.postponements, func(p prefillDelay) bool { return p.pass < t.numCompleted })
	for pass := t.numCompleted; pass < t.numScheduled; pass++ {
		ns := metrics.Nanoseconds(launchedMs) - metrics.Nanoseconds(t.passLog.End(pass))
		if ns <= 0 {
			break
		}

		m.postponements = append(m.postponements, prefillDelay{pass, ns})
		for _, s := range m.phaseStarts {
			if s.pass == pass && in.ledger.IsOpen(s.row) {
				in.ledger.Row(s.row).Parts.Postpone(ns)
			}
		}
	}
}

// undoPreemption undoes the preemptions of a request that leaves the instance at atMs, before they take effect.
func (m *partsMeter) undoPreemption(row int32, parts *metrics.Parts, atMs float64) {
	for _, p := range m.pendingPreemptions {
		if p.row == row && p.atMs > atMs {
			*parts = p.prevParts
			return
		}
	}
}

// mark returns a reading of the running sum, dated ms.
func (m *partsMeter) mark(ms float64) metrics.Mark {
	return metrics.Mark{AtNs: metrics.Nanoseconds(ms), PrefillNs: m.prefillNs}
}

// meterPass accounts for the pass just scheduled. Decoding requests are charged the time that the pass's prompts add.
// For a prefilling request, the pass time is split in two: the time with only its own prompt and the decodes, and the
// time that the other prompts add.
func (m *partsMeter) meterPass(in *Instance, startMs float64) {
	passNs := metrics.Nanoseconds(in.timeline.endMs) - metrics.Nanoseconds(startMs)
	numPrompts := in.lastPass.Cost.PrefillSeqs
	for i := range in.lastPass.Peers {
		numPrompts += in.lastPass.Peers[i].PrefillSeqs
	}
	if numPrompts > 0 {
		decodesNs := m.predictAloneNs(in, engine.Share{}, startMs, passNs) // the pass without any prompt
		m.addDelay(prefillDelay{pass: in.timeline.numScheduled - 1, ns: passNs - decodesNs}, in.timeline.maxInFlight)
	}

	if rank, ok := in.engine.(engine.ChunkLister); ok {
		m.chunks = rank.Chunks(m.chunks[:0])
	} else {
		m.chunks = in.Shares(m.chunks[:0])
	}

	end := m.mark(in.timeline.endMs)
	for _, c := range m.chunks {
		if !in.ledger.IsOpen(c.Row) { // SGLang may still compute a cancelled request, whose row is gone
			continue
		}

		parts := &in.ledger.Row(c.Row).Parts
		if parts.Prefilling() {
			aloneNs := passNs
			if numPrompts > 1 {
				aloneNs = m.predictAloneNs(in, c, startMs, passNs)
			}
			parts.Prefill(aloneNs, passNs-aloneNs)
		}
		if beginsDecoding := parts.Computed(end, c.Before+c.New, c.Yields); beginsDecoding {
			m.phaseStarts = append(m.phaseStarts, phaseStart{in.timeline.numScheduled - 1, c.Row})
		}
	}
}

// addDelay adds a pass's delay to the running sum.
// It remembers the last maxInFlight delays, whose passes may be in flight.
func (m *partsMeter) addDelay(delay prefillDelay, maxInFlight int) {
	if len(m.inFlight) == maxInFlight {
		m.inFlight = append(m.inFlight[:0], m.inFlight[1:]...)
	}
	m.inFlight = append(m.inFlight, delay)
	m.prefillNs += delay.ns
}

func addImages(p *latency.Pass, chunk engine.Share, r *metrics.Row) {
	if r.Images == nil {
		return
	}
	p.AddImages(int64(chunk.New), int64(chunk.Before), r.Images.Count, r.Images.Tokens, r.InputTokens)
	if chunk.Before == r.CachedTokens { // the scheduler unpacks all images with the first chunk
		p.ImageUnpacked = int64(r.Images.Tokens)
	}
}

// predictAloneNs returns how long the last pass would take with only its decodes and one prompt chunk, which may be
// empty. The result is at most realNs, the time of the real pass from startMs.
func (m *partsMeter) predictAloneNs(in *Instance, chunk engine.Share, startMs float64, realNs int64) int64 {
	m.rankPasses = append(append(m.rankPasses[:0], in.lastPass.Cost), in.lastPass.Peers...)
	maxRankTokens := int64(0)
	for i := range m.rankPasses {
		p := &m.rankPasses[i]
		removePrefill(p)
		p.Sampled = min(p.Sampled, p.DecodeNew) // only the decodes still yield tokens
		if chunk.New > 0 && i == int(chunk.Rank) {
			p.AddPrefill(int64(chunk.New), int64(chunk.Before))
			addImages(p, chunk, in.ledger.Row(chunk.Row))
			if chunk.Yields {
				p.Sampled++
			}
		}
		p.Adapters = min(p.Adapters, p.PrefillSeqs+p.DecodeSeqs) // a bound, since the pass does not say whose they are
		maxRankTokens = max(maxRankTokens, p.PrefillNew+p.DecodeNew)
	}
	if maxRankTokens == 0 {
		return 0
	}

	// Ranks are padded to the largest one, which may have shrunk without the other prompts.
	for i := range m.rankPasses {
		m.rankPasses[i].Padded = min(m.rankPasses[i].Padded, maxRankTokens)
	}

	cost, err := in.predictor.predictHypothetical(m.rankPasses)
	if err != nil { // a latency table may lack this shape; a pass that never ran must not end the run
		return realNs
	}

	t := &in.timeline
	if _, isLaunched := t.launchEndMs(cost); isLaunched {
		return min(realNs, metrics.Nanoseconds(t.launchedPassEndMs(startMs, cost))-metrics.Nanoseconds(startMs))
	}
	return min(realNs, metrics.Nanoseconds(t.passEndMs(0, cost)))
}
