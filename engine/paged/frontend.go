package paged

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/engine"
)

// frontEnd judges a request by its lengths alone, before it is scheduled.
type frontEnd struct {
	*rules
	kv *manager
}

// Refuse implements [engine.Rank]. It refuses requests that would wait or preempt themselves forever, except those that
// AISimulate's scheduler rejects in a pass (refusesInPass).
func (f *frontEnd) Refuse(e *engine.Request) string {
	if e.InputTokens == 0 {
		return "empty_prompt"
	}
	if e.MaxTokens == 0 && !f.endsWithoutTokens { // only AISimulate's rules run a request without output
		return "empty_output"
	}
	reason := f.Hopeless(e)
	switch {
	case reason != "" && f.refusesInPass && reason == f.unservable(e.InputTokens, f.maxOutputs(e)):
		return "" // the scheduler will reject it, once it heads the queue
	case reason == "" && !f.chunking && e.InputTokens > f.budget:
		return fmt.Sprintf("needs_budget: %d of %d", e.InputTokens, f.budget)
	}
	return reason
}

// Hopeless implements [engine.Destination].
func (f *frontEnd) Hopeless(e *engine.Request) string {
	limit := f.maxOutputs(e)
	peak := f.peakTokens(e.InputTokens, limit)
	if peak > math.MaxInt32 { // token counts are int32
		return fmt.Sprintf("max_model_len: %d of %d", peak, math.MaxInt32)
	}
	if f.refusesInPass {
		return cmp.Or(f.unservable(e.InputTokens, limit), f.oversized(int32(peak)))
	}
	return cmp.Or(f.overlong(e.InputTokens), f.oversized(int32(peak)))
}

// unservable returns why AISimulate's scheduler rejects a request with the given prompt length and output limit, or "".
func (f *frontEnd) unservable(prompt, limit int32) string {
	tokens := prompt
	if f.cutsOutput { // TensorRT-LLM counts the output too
		tokens += limit
	}
	return cmp.Or(f.overlong(prompt), f.oversized(tokens))
}

// overlong returns a rejection reason if the prompt leaves no room for output.
func (f *frontEnd) overlong(prompt int32) string {
	if f.maxModelLen > 0 && prompt >= f.maxModelLen {
		return fmt.Sprintf("max_model_len: %d of %d", prompt, f.maxModelLen)
	}
	return ""
}

// oversized returns a rejection reason if the tokens exceed the whole pool.
func (f *frontEnd) oversized(tokens int32) string {
	if n := f.kv.peakBlocks(tokens); n > f.kv.size() {
		return fmt.Sprintf("needs_blocks: %d of %d", n, f.kv.size())
	}
	return ""
}

// maxOutputs returns how many tokens a request may generate: its own limit, cut to max_model_len and, under
// TensorRT-LLM (cutsOutput), to what the whole pool holds beside the prompt.
func (f *frontEnd) maxOutputs(e *engine.Request) int32 {
	n := e.MaxTokens
	if f.maxModelLen > 0 {
		n = max(0, min(n, f.maxModelLen-e.InputTokens))
	}
	if room := int64(f.kv.size())*int64(f.blockSize) - int64(e.InputTokens); f.cutsOutput && room > 0 {
		n = int32(min(int64(n), room))
	}
	return n
}
