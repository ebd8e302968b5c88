package cluster

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// applyEffects passes on what the engine has just reported in in.effects: block events go to the tiers, and the
// events of requests into their rows and to the placement.
func (in *Instance) applyEffects(nowMs float64) {
	for i := range in.effects.Blocks {
		e := &in.effects.Blocks[i]
		at := nowMs
		if e.Kind == engine.Stored { // blocks are cached when the pass that computes them ends
			at = in.timeline.log.End(e.Pass)
		}
		in.tiers.applyEvent(in, e, at)
	}
	for i := range in.effects.Events {
		e := &in.effects.Events[i]
		row := in.ledger.Row(e.Row)
		if in.parts != nil { // the run splits each request's latency by cause
			in.parts.meterEvent(&in.timeline, e, row, nowMs)
		}
		if in.role != metrics.Aggregated && !in.applyHandoff(e, row.Handoff, nowMs) { // skips a prefill pool's tokens
			continue
		}
		switch e.Kind {
		case engine.Admitted:
			in.waiting.remove(e.Row)
			row.Admit(nowMs, e.N)
			in.tiers.recordAdmission(e.Row, row, in.blockSize)
			in.notify(routing.Admission, e.Kind, e.Row)
		case engine.Preempted:
			row.Preemptions++
			in.noteWaiting(e.Row, waitingPrompt{row.InputTokens, in.role == metrics.DecodePool})
		case engine.Reserved:
			in.noteWaiting(e.Row, waitingPrompt{row.InputTokens, true})
		case engine.Held:
			in.waiting.remove(e.Row)
		case engine.First:
			row.First(e.Pass, &in.timeline.log)
			in.notify(routing.FirstToken, e.Kind, e.Row)
		case engine.Tokens: // N tokens, one in each pass
			row.Tokens(e.Pass, e.N)
		case engine.Burst: // N tokens in one pass, as with speculative decoding
			row.Burst(e.Pass, e.N, e.Drafted, e.Accepted, &in.timeline.log, in.ledger.KeepTokens)
		case engine.Discarded:
			in.timeline.log.Discard(e.Pass)
		case engine.Finished:
			in.end(e.Row, metrics.Completed, "", in.timeline.log.End(e.Pass))
		case engine.Rejected:
			in.end(e.Row, metrics.Rejected, e.Reason, in.timeline.log.End(e.Pass))
		}
	}
}

// end closes row n and reports the end to the placement, the scaling policies and the client. With status Open the
// request only leaves this instance, and only the placement is told.
func (in *Instance) end(n int32, status metrics.Status, reason string, atMs float64) {
	in.tiers.creditStore(n, nil) // forget its prefetch from the shared store
	in.waiting.remove(n)
	row := in.ledger.Row(n)
	if row.Status != metrics.Open || status == metrics.Open { // it has ended in the pair's other pool, or will be retried
		in.notify(routing.Ends, engine.Finished, n)
		return
	}
	row.End(status, in.withPoolName(reason), atMs, &in.timeline.log, in.wantedGaps(), in.ledger.KeepTokens)
	in.notify(routing.Ends, engine.Finished, n)
	if status == metrics.Completed && row.OutputTokens < row.RequestedTokens {
		row.Reason = metrics.ContextClipped
	}
	if in.life.hasScaler() {
		in.scaling.recordEnd(in.life.pool, row, in.hasCompany(n))
	}
	in.ended = append(in.ended, Ended{n, status, row.OutputTokens, atMs})
}

// notify queues a notice for the placement, if it asked for that kind.
func (in *Instance) notify(need routing.Needs, kind engine.Kind, row int32) {
	if in.subscribed&need != 0 {
		in.notices = append(in.notices, in.noticeOf(kind, row))
	}
}

func (in *Instance) noticeOf(kind engine.Kind, row int32) routing.Notice {
	r := in.ledger.Row(row)
	_, rank := r.Seat(in.role)
	n := routing.Notice{Kind: kind, Row: row, Target: in.target(*rank), CachedTokens: r.CachedTokens, OutputTokens: r.OutputTokens}
	if r.Admissions == 0 {
		n.CachedTokens = -1
	}
	if kind == engine.First { // the row counts a run of tokens only when the run ends
		n.OutputTokens++
	}
	return n
}

// Ended visits the requests that have ended since the last call.
func (in *Instance) Ended(visit func(Ended)) {
	for _, e := range in.ended {
		visit(e)
	}
	in.ended = in.ended[:0]
}
