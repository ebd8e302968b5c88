package paged

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/engine"
)

// Refuse implements [engine.Rank]. It refuses requests that would wait or preempt themselves
// forever, except those that the rules reject during a pass.
func (r *Rank) Refuse(e *engine.Request) string {
	if e.InputTokens == 0 {
		return "empty_prompt"
	}
	if e.MaxTokens == 0 && !r.endsWithoutTokens {
		return "empty_output"
	}
	reason := r.Hopeless(e)
	switch {
	case reason != "" && r.refusesInPass && reason == r.unservable(e.InputTokens, r.limit(e)):
		return ""
	case reason == "" && !r.chunking && e.InputTokens > r.budget:
		return fmt.Sprintf("needs_budget: %d of %d", e.InputTokens, r.budget)
	}
	return reason
}

// Hopeless implements [engine.Destination].
func (r *Rank) Hopeless(e *engine.Request) string {
	limit := r.limit(e)
	peak := r.peak(e.InputTokens, limit)
	if peak > math.MaxInt32 { // token counts are int32
		return fmt.Sprintf("max_model_len: %d of %d", peak, math.MaxInt32)
	}
	if r.refusesInPass {
		return cmp.Or(r.unservable(e.InputTokens, limit), r.oversized(int32(peak)))
	}
	return cmp.Or(r.overlong(e.InputTokens), r.oversized(int32(peak)))
}

// unservable returns the rejection reason under the refusesInPass rule, or "".
func (r *Rank) unservable(prompt, limit int32) string {
	tokens := prompt
	if r.cutsOutput {
		tokens += limit
	}
	return cmp.Or(r.overlong(prompt), r.oversized(tokens))
}

// overlong returns a rejection reason if the prompt leaves no room for output.
func (r *Rank) overlong(prompt int32) string {
	if r.maxModelLen > 0 && prompt >= r.maxModelLen {
		return fmt.Sprintf("max_model_len: %d of %d", prompt, r.maxModelLen)
	}
	return ""
}

// oversized returns a rejection reason if the tokens exceed the whole pool.
func (r *Rank) oversized(tokens int32) string {
	if n := r.kv.most(tokens); n > r.kv.size() {
		return fmt.Sprintf("needs_blocks: %d of %d", n, r.kv.size())
	}
	return ""
}

// limit returns how many tokens a request may generate.
func (r *Rank) limit(e *engine.Request) int32 {
	n := e.MaxTokens
	if r.maxModelLen > 0 {
		n = max(0, min(n, r.maxModelLen-e.InputTokens))
	}
	if room := int64(r.kv.size())*int64(r.blockSize) - int64(e.InputTokens); r.cutsOutput && room > 0 {
		n = int32(min(int64(n), room))
	}
	return n
}
