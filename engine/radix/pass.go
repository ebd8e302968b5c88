package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

func (r *Rank) newBatch(passes int) *batch {
	b := r.passes.newBatch(passes)
	b.cost.PoolTokens = int64(r.pool.Size())
	b.cost.Window = r.pricedWindow
	return b
}

// Schedule implements [engine.Rank]. The planner fills a batch, which becomes the next pass unless it is empty.
// Rejections are reported when a pass completes, so they get an empty pass if none is in flight.
func (r *Rank) Schedule(p *engine.Pass, fx *engine.Effects) engine.Decision {
	if planner, isSGLang := r.planner.(*sglangPlanner); isSGLang && r.grouped && planner.empty() {
		return planner.rest() // a shortcut, since most ranks of a large group are empty
	}
	b := r.newBatch(1)
	retry := r.planner.plan(b, fx)
	if r.crash != "" {
		return engine.Died
	}
	tokens := int(b.cost.PrefillNew + b.cost.DecodeNew)
	decision := engine.Idle
	rejectionsNeedPass := len(r.rejections.Events) > 0 && r.passes.inFlight() == 0
	if len(b.entries) > 0 || rejectionsNeedPass {
		p.Index = r.passes.scheduled
		p.Cost = b.cost
		p.Tokens = tokens
		p.Continued = b.continued
		r.passes.push(b)
		decision = engine.Decided
	} else {
		r.passes.recycle(b)
		if retry || r.unblock(fx) {
			decision = engine.Changed
		}
	}
	r.inStep = true
	if !r.grouped { // otherwise the group calls Stepped, once all its ranks have planned
		r.Stepped(b.cost.PrefillNew > 0, tokens > 0)
	}
	return decision
}

// unblock is the last resort of a rank that has requests and nothing to compute. It drops a cancelled request, or else
// releases the prefixes that loads have locked. It reports whether it did either.
func (r *Rank) unblock(fx *engine.Effects) bool {
	q := r.stuckRequest()
	switch {
	case q == nil:
		return false
	case q.cancelled:
		r.remove(q)
		r.waiting = slices.DeleteFunc(r.waiting, isGone)
		return true
	}
	r.reserveIfIdle(fx)
	return r.unlockLoaded()
}

// Stepped implements [engine.Coupled].
func (r *Rank) Stepped(prefills, computes bool) {
	r.inStep = false
	if prefills {
		r.intervalLeft = r.prefillInterval // prefill_decode_interval starts anew
	}
	r.planner.stepped(prefills, computes)
}

// Rest implements [engine.Rester]. Between Schedule and Stepped (inStep), the plan has already accounted for the pass.
func (r *Rank) Rest(n int) {
	r.passes.scheduled += n
	if !r.inStep {
		r.planner.afterPasses(n)
	}
}

// Complete implements [engine.Rank].
func (r *Rank) Complete(n int, fx *engine.Effects) {
	oldest := r.passes.done
	r.passes.done += n
	for len(r.passes.batches) > 0 && r.passes.batches[0].from < r.passes.done {
		b := r.passes.batches[0]
		r.processResult(b, min(b.to, r.passes.done), fx)
		if b.from == b.to {
			r.passes.dropOldest()
		}
	}
	for _, e := range r.rejections.Events {
		e.Pass = oldest
		fx.Add(e)
	}
	r.rejections.Reset()
	r.cache.emitStored(fx)
	if r.handoff.pending() {
		r.planner.reserve(fx)
	}
}

// processResult applies the results of passes [b.from, end) (Scheduler.process_batch_result). A batch from a stretch
// stands for many passes, and may be completed in parts.
func (r *Rank) processResult(b *batch, end int, fx *engine.Effects) {
	pass := end - 1
	for i := range b.entries {
		entry := &b.entries[i]
		q := entry.request
		if !q.validIn(b) {
			continue
		}
		if q.outputsDone == 0 && entry.outputs > 0 {
			q.emit(fx, engine.Event{Kind: engine.First, Pass: pass})
		}
		if r.sampler.drafts > 0 && entry.outputs > 0 {
			q.emit(fx, entry.burst(pass))
		}
		q.outputsDone += int(entry.outputs) * (end - b.from)
		ends := !entry.partial && (q.outputsDone >= q.outputLen || q.cancelled)
		if r.recurrent.buffered() && b.prefills == 0 { // a decoding request saves Mamba states at intervals
			r.recurrent.trackDecodes(q, int(entry.outputs)*(end-b.from))
		}
		if i < b.prefills {
			r.requests.setComputed(q, int(entry.before+entry.tokens))
			keepsPages := !ends || q.Hold // Hold: another pool will fetch the KV
			if !entry.partial && keepsPages {
				r.planner.prefilled(q, int(entry.before+entry.tokens), pass)
			}
		}
		if ends {
			r.finish(q, pass, fx)
		}
	}
	b.from = end
}

// finish reports the end of a request. It caches and frees the pages, unless a hand-off still needs them.
func (r *Rank) finish(q *request, pass int, fx *engine.Effects) {
	q.flushTokens(fx)
	switch {
	case q.refusal != "": // it ran only as a placeholder for an overlong prompt
		q.emit(fx, engine.Event{Kind: engine.Rejected, Pass: pass, Reason: q.refusal})
		q.outputsDone = 1 // the client gets no token, but the cache may
	case q.Hold:
		q.emit(fx, engine.Event{Kind: engine.Held, Pass: pass})
		r.requests.move(q, held)
		r.handoff.held = append(r.handoff.held, q)
		return
	default:
		q.emit(fx, engine.Event{Kind: engine.Finished, Pass: pass})
	}
	r.planner.cacheRequest(q, min(q.kvLen, q.seqLen()), pass)
	r.remove(q)
}

func hasStopped(q *request) bool { return q.state != running }

// NextEffect implements [engine.Rank].
func (r *Rank) NextEffect(first bool) (pass int, ok bool) {
	if len(r.rejections.Events) > 0 || r.handoff.pending() { // Complete handles both at the end of the oldest pass
		return r.passes.done, r.passes.inFlight() > 0
	}
	for _, b := range r.passes.batches {
		for i := range b.entries {
			entry := &b.entries[i]
			if !entry.validIn(b) || entry.partial {
				continue
			}
			// outputsPlanned covers all batches in flight, so the last token may belong to a later batch. Returning too
			// early a pass is safe, and only costs an extra call.
			ends := entry.outputsPlanned >= entry.outputLen || entry.cancelled
			if ends || first && entry.outputsDone == 0 {
				return b.to - 1, true
			}
		}
	}
	return 0, false
}
