package engine

import (
	"math"

	"github.com/reprise-sim/reprise/engine/internal/chacha"
)

// Acceptance decides how many draft tokens are accepted in speculative decoding.
type Acceptance interface {
	// Tokens verifies drafts for a request that has generated outputs tokens, and returns the number
	// of new tokens, from 1 to drafts + 1. A rank calls it once per verification, in scheduling
	// order, and always passes the same copy of the request.
	Tokens(r *Request, outputs, drafts int32) int32
}

// Drafter is an [Acceptance] whose drafter may offer fewer tokens than configured, as
// an n-gram lookup does. Only synchronous scheduling can make use of that.
type Drafter interface {
	// Drafts returns how many tokens are offered for the request's next pass.
	Drafts(r *Request, most int32) int32
}

// Speculator is a rank that supports speculative decoding. Until Speculate is called, it uses
// acceptance stream 0 of its settings.
type Speculator interface{ Speculate(Acceptance) }

// NewAcceptance returns the acceptance of one rank. Each rank draws from its own stream, numbered
// instance × dp_size + rank.
func (s *Speculative) NewAcceptance(stream int) Acceptance {
	a := &rates{stream: chacha.New(s.seed() + uint64(stream)), bounds: make([]uint64, s.NumTokens)}
	for i, p := range s.rates() {
		a.bounds[i] = certain
		if p < 1 {
			a.bounds[i] = uint64(p * (1 << 64)) // a uniform uint64 is below this with probability p
		}
	}
	if s.Acceptance.Recorded {
		return recorded{a}
	}
	return a
}

// rates accepts each draft with its own probability, if all drafts before it were accepted.
type rates struct {
	stream *chacha.Stream
	bounds []uint64 // a draw below the bound accepts
}

// certain marks a rate of 1. It takes no draw, as in Bernoulli of Rust's rand 0.9.
const certain = math.MaxUint64

func (a *rates) Tokens(_ *Request, _, drafts int32) int32 {
	n := int32(1)
	for _, bound := range a.bounds[:drafts] {
		if bound != certain && a.stream.Uint64() >= bound {
			break
		}
		n++
	}
	return n
}

// recorded replays a trace's acceptance lengths, the tokens that each pass yielded. It looks them up by output
// position, so that a preemption, a truncated burst or a different batch does not shift later entries.
type recorded struct{ fallback *rates }

// recordCursor is a place in [Request.Accepted]: the index of an entry, and the output position at which it starts.
type recordCursor struct {
	entry, from int32
	started     bool
}

// Tokens returns what is left of the recorded pass that covers the next output, or 1 outside the record.
func (a recorded) Tokens(r *Request, outputs, drafts int32) int32 {
	if r.Accepted == nil {
		return a.fallback.Tokens(r, outputs, drafts)
	}
	c := &r.cursor
	if !c.started || outputs < c.from { // the first call, or the request has started over
		*c = recordCursor{from: r.recordStart(), started: true}
	}
	for int(c.entry) < len(r.Accepted) && r.Accepted[c.entry] <= outputs-c.from {
		c.from += r.Accepted[c.entry]
		c.entry++
	}
	if outputs < c.from || int(c.entry) == len(r.Accepted) {
		return 1
	}
	return min(r.Accepted[c.entry]-(outputs-c.from), drafts+1)
}

// recordStart returns the output position of the record's first entry. A record that is one token
// short of the output omits the first token, which no verification yields.
func (r *Request) recordStart() int32 {
	missing := int64(r.MaxTokens)
	for _, n := range r.Accepted {
		missing -= int64(n)
	}
	if missing == 1 {
		return 1
	}
	return 0
}
