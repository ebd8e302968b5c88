package paged

import "github.com/reprise-sim/reprise/engine"

// speculation is the state of a rank whose passes yield varying numbers of tokens. Its requests
// never join the decode set. They stay partial and are served one by one, so budget, order and
// preemption work as they do for prefills.
type speculation struct {
	acceptance engine.Acceptance
	drafter    engine.Drafter // nil: every pass gets all drafts
	slots      []drafting     // parallel to roster.requests
	skipped    int            // waiting requests with drafting.skipped
}

// drafting is a request's speculation state. AISimulate's speculation uses only call and unreported.
type drafting struct {
	offered  int32          // drafts for its next pass
	inFlight int32          // maximum tokens that its in-flight passes can yield
	passes   int32          // in-flight passes
	lastPass int            // last pass that scheduled it
	skipped  bool           // admission has skipped it since it last ran, because of a pass in flight
	call     engine.Request // the copy that acceptance and drafter always get

	unreported unreported
}

// unreported counts a request's tokens in the steady rounds that are running.
type unreported struct {
	from           int // the first pass
	passes, tokens int32
}

// Speculate implements [engine.Speculator].
func (b *batch) Speculate(a engine.Acceptance) {
	b.spec.acceptance = a
	b.spec.drafter, _ = a.(engine.Drafter)
}

// open initializes the state of the request in slot s.
func (sp *speculation) open(s int32, e *engine.Request) {
	if int(s) == len(sp.slots) {
		sp.slots = append(sp.slots, drafting{})
	}
	sp.slots[s] = drafting{call: *e, lastPass: -1}
}

// emit gives a request the tokens of a verification and records them in its outcome.
func (sp *speculation) emit(q *request, o *outcome) {
	o.accepted = 0
	if o.drafts > 0 {
		o.accepted = sp.acceptance.Tokens(&sp.slots[o.slot].call, q.outputs, o.drafts) - 1
	}
	o.burst = min(1+o.accepted, q.maxOutputs-q.outputs)
	o.first = q.outputs == 0 && o.burst > 0
	q.outputs += o.burst
	q.runBase = q.outputs // leave no open run: a Burst event reports these tokens
	o.ends = q.outputs == q.maxOutputs
}
