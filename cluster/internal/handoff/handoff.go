// Package handoff is the protocol that moves a prompt's KV from a prefill pool to a decode pool. It
// is a pure state machine that takes events ([Fact]) and returns actions ([Errand]).
//
// The order of steps follows AISimulate 0.13's hand-off coordinator; docs/disaggregation.md shows it.
package handoff

// First names the pool that gets a request first.
type First uint8

const (
	Source      First = iota // vLLM and TensorRT-LLM prefill, then look for decode blocks
	Destination              // SGLang reserves decode blocks, then prefills
)

// Fact is an event in a request's hand-off.
type Fact uint8

const (
	Arrived   Fact = 1 << iota
	Held           // the prompt is computed, and the source keeps its blocks
	Reserved       // the destination has blocks for it
	Moved          // the transfer is complete
	Activated      // the destination can admit it
	Released       // the source has freed its blocks
	Lost           // it ended before it was activated
)

// Errand is an action that the pools must perform.
type Errand uint8

const (
	Prefill Errand = 1 << iota
	Reserve
	Move
	Activate
	Release
	Finish // forget the hand-off
)

// rule issues an errand once every fact in after has occurred, provided that none in unless has.
type rule struct {
	errand        Errand
	after, unless Fact
}

var (
	openings = [...][2]rule{
		Source:      {{Prefill, Arrived, Lost}, {Reserve, Held, Lost}},
		Destination: {{Reserve, Arrived, Lost}, {Prefill, Reserved, Lost}},
	}
	sequel = [...]rule{
		{Move, Held | Reserved, Lost},
		{Activate, Moved, Lost},
		{Release, Activated, 0},
		{Release, Held | Lost, 0},
		{Finish, Released, 0},
		{Finish, Lost, Held},
	}
)

// State is the progress of one hand-off. Set First and leave the rest zero.
type State struct {
	First  First
	facts  Fact
	issued Errand
}

// Knows reports whether a fact has been recorded.
func (s *State) Knows(f Fact) bool { return s.facts&f != 0 }

// Take records a fact and returns the errand that it allows, if any. No errand is issued
// twice.
func (s *State) Take(f Fact) (Errand, bool) {
	s.facts |= f
	for _, rules := range [...][]rule{openings[s.First][:], sequel[:]} {
		for _, r := range rules {
			if s.issued&r.errand == 0 && s.facts&r.after == r.after && !s.Knows(r.unless) {
				s.issued |= r.errand
				return r.errand, true
			}
		}
	}
	return 0, false
}

// Void reports whether an issued errand is obsolete.
func (s *State) Void(e Errand) bool { return s.Knows(Lost) && e != Release && e != Finish }
