package graph

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// A call's context is its prompt followed by its output. The journal stores a prompt as the first Keep tokens of any
// earlier call's context, its base, followed by its own ids. A trace does the same with item.extends and item.keep, but
// may refer only to a call of the same task. This file turns the first form into the second.

// promptState says whether the ids of a call's prompt are known.
type promptState uint8

const (
	unchecked promptState = iota
	noIDs                 // the prompt has none, or its base is missing
	hasIDs
)

// measure sets a call's lengths and finds out whether its prompt has ids.
func (b *builder) measure(it *pendingNode) {
	if it.prompt != unchecked {
		return
	}
	c, ids := it.call, it.ids
	// These are set first, to break cycles in a damaged journal.
	it.prompt = noIDs
	it.inputTokens = c.Input
	it.outputTokens = c.Output
	if c.Choices > 1 && c.Output > 0 { // usage is the sum over all choices
		it.outputTokens = max(1, c.Output/int32(c.Choices))
	}
	if ids == nil {
		return
	}
	own, output := ids.Lengths()
	if it.hasOutput() {
		it.outputTokens = output
	}
	if ids.InputFrom == "" {
		return
	}
	if ids.Base != 0 && ids.Keep > 0 {
		base := b.bySeq[ids.Base]
		if base == nil {
			return
		}
		b.measure(base)
		if base.contextTokens() < ids.Keep {
			return
		}
		it.base = base
		it.extends = base
		it.keep = ids.Keep
	}
	it.prompt, it.inputTokens = hasIDs, it.keep+own
}

// hasOutput reports whether the ids of a call's output are known.
func (it *pendingNode) hasOutput() bool { return it.ids != nil && it.ids.OutputFrom != "" }

// contextTokens returns the length of a call's context: its prompt ids, followed by its output ids
// if they are known.
func (it *pendingNode) contextTokens() int32 {
	switch {
	case it.prompt != hasIDs:
		return 0
	case it.hasOutput():
		return it.inputTokens + it.outputTokens
	}
	return it.inputTokens
}

// sources returns the sources of a call's prompt and output ids; "" if they are missing.
func (it *pendingNode) sources() (input, output string) {
	if it.prompt == hasIDs {
		input = it.ids.InputFrom
	}
	if it.hasOutput() {
		output = it.ids.OutputFrom
	}
	return input, output
}

// context reads the positions [from, to) of a call's context into buffer. It fills the buffer from its end: with the
// call's output, then with the prompt's own ids, and then in the same way from the call's base.
func (it *pendingNode) context(buffer []uint32, from, to int32) []uint32 {
	ids := slices.Grow(buffer[:0], int(to-from)+1)[:to-from] // never nil
	for o := it; to > from; o = o.base {
		if first := max(from, o.inputTokens); to > first {
			o.loader.Output(ids[first-from:to-from], o.ids, int(first-o.inputTokens))
			to = first
		}
		inherited := int32(0)
		if o.base != nil {
			inherited = o.ids.Keep
		}
		if first := max(from, inherited); to > first {
			o.loader.Own(ids[first-from:to-from], o.ids, int(first-inherited))
			to = first
		}
	}
	return ids
}

// linkPrefix finds the call in the same task whose tokens a prompt extends. That is the journal's base, unless the base
// is in another task or not in the trace. Otherwise the prompt keeps what it shares with the call that it follows.
func (b *builder) linkPrefix(it *pendingNode) {
	if o := it.extends; o != nil && o.family == it.family && o.start < it.start {
		return
	}
	it.extends, it.keep = nil, 0
	o := it.followed()
	if o == nil {
		return
	}
	if it.prompt != hasIDs {
		it.extends, it.keep = o, kept(it, o)
		return
	}
	if n := b.common(it, o); n > 0 {
		it.extends, it.keep = o, n
	}
}

// followed returns the call whose conversation a call continues, or else the latest call of the same session among its
// dependencies, looking through tool runs and waits.
func (it *pendingNode) followed() (found *pendingNode) {
	if it.continues != nil {
		return it.continues
	}
	for _, l := range it.after {
		o := l.from.source()
		inSession := o != nil && o.session == it.session
		if inSession && (found == nil || o.end > found.end) {
			found = o
		}
	}
	return found
}

// kept estimates how many of o's tokens a prompt without ids starts with. A request that repeats o's conversation keeps
// o's prompt, and also o's output if it repeats that verbatim. If the system prompt, the tools or earlier messages have
// changed, the request keeps what the server reports as cached, unless [builder.sharePrefixes] finds more.
func kept(it, o *pendingNode) int32 {
	if !slices.Contains([]string{Said, ToolIDs, Response, Talked, Dropped}, it.matchedBy) {
		return 0
	}
	tokens := o.inputTokens + o.outputTokens
	it.repeated = repeats(it, o)
	switch {
	case !it.repeated:
		tokens = min(tokens, max(it.call.Cached, 0))
	case it.matchedBy == Talked || it.matchedBy == Dropped || lacksReasoning(it, o): // o's output is not repeated
		tokens = o.inputTokens
	}
	return min(tokens, it.inputTokens)
}

// lacksReasoning reports whether a prompt repeats o's answer without the reasoning that came first in o's output, and
// so shares none of that output. Either the prompt is too short to hold the whole output, or the client sent the answer
// back without reasoning (Stripped) and the server's cached tokens end within o's prompt.
func lacksReasoning(it, o *pendingNode) bool {
	now, then := it.call.Talk, o.call.Talk
	known := now != nil && then != nil
	reasoned := o.call.Hidden > 0 || known && then.Reasoned
	isTooShort := it.inputTokens < o.inputTokens+o.outputTokens
	isStripped := known && now.Stripped && it.matchedBy != Response && it.call.Cached <= o.inputTokens
	return reasoned && (isTooShort || isStripped)
}

// repeats reports whether a request starts with all of o's request. The first request's Talk must be whole (Joined).
func repeats(it, o *pendingNode) bool {
	now, then := it.call.Talk, o.call.Talk
	if it.matchedBy == ToolIDs && strings.HasPrefix(now.Roles, "t") { // OpenTelemetry may give only the new messages
		return true
	}
	if preambleOf(it) != preambleOf(o) {
		return false
	}
	if it.matchedBy == Response || now == nil || then == nil {
		return true
	}
	chain := then.Joined().Chain
	return lists.CommonPrefixLen(now.Chain, chain) == len(chain)
}

// common returns the length of the common prefix of a call's prompt and o's context.
func (b *builder) common(it, o *pendingNode) int32 {
	end := min(it.inputTokens, o.contextTokens())
	b.input, b.output = it.context(b.input, 0, end), o.context(b.output, 0, end)
	return int32(lists.CommonPrefixLen(b.input, b.output))
}
