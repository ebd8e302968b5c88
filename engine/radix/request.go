package radix

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/token"
)

// state is where a request is in its life; the package comment draws the transitions.
type state uint8

const (
	gone      state = iota
	waiting         // in the queue
	reserving       // waits for the pages of a hand-off
	loading         // has pages that a lower tier is filling
	reserved        // has pages that a hand-off is filling
	prebuilt        // its hand-off is complete; waits for a slot
	running         // admitted, from its first chunk to its last result
	held            // done; keeps its pages for a hand-off
	states          // their number
)

// request is a call from its submission to its end. All lengths are in tokens.
type request struct {
	claim    kvcache.Claim // its locked prefix in the tree and its private pages
	priority int           // the client's priority, or Rank.missingPriority

	promptLen      int
	maxNew         int // output limit that the scheduler sees: max_new_tokens
	outputLen      int // actual output length, which the scheduler learns only at the end
	outputsDone    int // output tokens of completed passes
	outputsPlanned int // output tokens of scheduled passes
	kvLen          int // tokens whose KV exists or is being written
	uncomputed     int // its part of requestTable.backlog

	admittedIn int // pass of its latest admission
	lastPass   int // latest pass that computes it
	// It gets one token in each of the passes [runFrom, runTo). flushTokens reports such a run as one
	// event, so that the cost follows the runs and not the tokens.
	runFrom, runTo int
	unreported     unreported

	state       state
	wasAdmitted bool
	loaded      bool   // has loaded from a lower tier since it entered the queue
	cancelled   bool   // the client is gone and gets no more events
	index       int    // index in requestTable.all
	refusal     string // why it will be rejected, if it will

	hybrid hybridProgress
	queued
	engine.Request
}

// unreported counts a request's tokens in the steady rounds that are running.
type unreported struct {
	from           int // the first pass
	passes, tokens int32
}

// seqLen returns the length of the sequence as the scheduler sees it.
func (q *request) seqLen() int { return q.promptLen + q.outputsDone }

// outputsLeft returns the remaining output tokens as the scheduler sees them.
func (q *request) outputsLeft() int { return q.maxNew - q.outputsDone }

func isGone(q *request) bool { return q.state == gone }

// newRequest registers a call. Tokens that the trace does not identify are unique to it.
func (r *Rank) newRequest(e *engine.Request, s state) *request {
	q := &request{Request: *e, promptLen: int(e.InputTokens), priority: int(e.Priority), state: s, lastPass: -1}
	if e.NoPriority {
		q.priority = r.missingPriority
	}
	r.requests.add(q)
	r.planner.setLengths(q)
	owner := uint64(e.Row)*2 + 1 // seeds the tokens that are unique to it
	switch {
	case q.Prompt == nil:
		q.Prompt = token.Stream(owner, q.promptLen)
	case q.Output != nil || q.promptLen < q.Prompt.Len():
		q.Prompt = q.Prompt.Extend(q.promptLen, q.Output) // from here on, Prompt includes the output tokens
	}
	q.claim = kvcache.Claim{Content: new(kvcache.Content), Priority: q.priority}
	q.claim.Content.Set(q.Prompt, owner)
	return q
}

// admit starts a request with the given number of cached tokens.
func (r *Rank) admit(q *request, cached int, fx *engine.Effects) {
	r.requests.move(q, running)
	r.requests.setComputed(q, q.kvLen)
	if !q.loaded { // a load has already reported its hit
		r.cache.emitUsed(q, cached, cached, fx)
	}
	q.emit(fx, engine.Event{Kind: engine.Admitted, N: int32(cached), Again: q.wasAdmitted})
	q.admittedIn = r.passes.scheduled
	q.wasAdmitted = true
	q.loaded = false
}

// retract preempts a running request (Req.reset_for_retract). Its pages are freed without entering the
// tree, so it later computes again whatever was not cached before. It keeps its output, except for tokens
// in flight: [request.validIn] makes their batches ignore it. The caller moves it between the lists.
func (r *Rank) retract(q *request, fx *engine.Effects) {
	// Take back the tokens in flight. Pass.Continued has counted all but the first token of a run, so each of those
	// needs a Discarded event.
	for q.runTo > max(q.runFrom, r.passes.done) {
		q.runTo--
		if q.runTo > q.runFrom {
			q.emit(fx, engine.Event{Kind: engine.Discarded, Pass: q.runTo})
		}
	}
	q.flushTokens(fx)
	q.emit(fx, engine.Event{Kind: engine.Preempted})
	r.free(q)
	r.requests.move(q, waiting)
	r.requests.setComputed(q, 0)
	q.outputsPlanned = q.outputsDone
}

// free releases the pages of a request without caching them.
func (r *Rank) free(q *request) {
	r.pool.Release(&q.claim)
	q.kvLen = 0
	q.hybrid = hybridProgress{}
	r.handoff.due = true // the freed pages may let a hand-off reserve
}

// remove ends a request. Batches may still list it.
func (r *Rank) remove(q *request) {
	r.free(q)
	r.requests.remove(q)
}

// reject ends a request that is in no list. The event is emitted when a pass ends.
func (r *Rank) reject(q *request, reason string) {
	q.emit(&r.rejections, engine.Event{Kind: engine.Rejected, Reason: reason})
	r.remove(q)
}

// emit reports an event of q, unless its client is gone.
func (q *request) emit(fx *engine.Effects, e engine.Event) {
	if !q.cancelled {
		e.Row = q.Row
		fx.Add(e)
	}
}

// flushTokens reports the open run of tokens as one event, and leaves an empty run.
func (q *request) flushTokens(fx *engine.Effects) {
	if q.runTo > q.runFrom {
		q.emit(fx, engine.Event{Kind: engine.Tokens, Pass: q.runFrom, N: int32(q.runTo - q.runFrom)})
	}
	q.runFrom = q.runTo
}

// continues reports whether a token in the given pass would lengthen the open run.
func (q *request) continues(pass int) bool { return q.runTo == pass && q.runFrom < pass }

// dequeue removes those of the first n waiting requests for which stays is false. It moves the others towards the back
// and cuts off the front, so its cost does not depend on the queue's length.
func dequeue(queue []*request, n int, stays func(*request) bool) []*request {
	first := n
	for _, q := range slices.Backward(queue[:n]) {
		if stays(q) {
			first--
			queue[first] = q
		}
	}
	clear(queue[:first])
	if first == len(queue) {
		return queue[:0]
	}
	return queue[first:]
}
