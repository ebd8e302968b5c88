package graph

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// match is what a prompt has in common with an earlier one. Without token ids, the common prefix is measured in bytes,
// and gets the same share of the prompt's tokens. Prompts are compared by parts: the model, the tools and the system
// prompt, which together are the preamble, and then each message.
type match struct {
	with     *pendingNode // the earlier call; nil if nothing is shared
	messages int          // the number of equal leading messages
	tokens   int32        // the estimated length of the common prefix
}

// runsOf returns a digest for each prefix of a conversation: element i covers messages 0 to i. A prompt without
// messages has one digest, that of the whole request.
func runsOf(it *pendingNode) []uint64 {
	if chain := it.call.Talk.Joined().Chain; len(chain) > 0 || it.call.Body == 0 {
		return chain
	}
	return []uint64{it.call.Body}
}

// longest indexes a prompt, and returns the earlier prompt with the longest common prefix. A prompt of the same task
// needs no block ids, so one of another task wins only if it shares over a block more, or alone has the same preamble.
func (s *openings) longest(it *pendingNode, texts *journalReader) (best match) {
	scopes := []*sessionTree{it.family}
	if s.blocks {
		scopes = append(scopes, nil) // nil stands for all tasks
	}
	for _, scope := range scopes {
		if s.earlier[scope] == nil {
			s.earlier[scope] = prefixIndex{}
		}
		o, parts := s.earlier[scope].longest(it, texts)
		if o == nil || o == best.with {
			continue
		}
		m := s.measure(it, o, parts, texts)
		gainsPreamble := best.with == nil || parts >= preambleParts && preambleOf(best.with) != preambleOf(it)
		if m.with != nil && (gainsPreamble || m.tokens > best.tokens+blockSize) {
			best = m
		}
	}
	return best
}

// measure estimates the common prefix of a new prompt and o's prompt, which have so many equal leading parts. It
// returns no match if the new call already keeps about as much of its own previous turn, since that count is exact.
func (s *openings) measure(it, o *pendingNode, parts int, texts *journalReader) match {
	m := match{with: o, messages: max(0, parts-preambleParts)}
	var within int32                                    // common tokens in the first part that differs
	if m.messages > 0 && m.messages == len(runsOf(o)) { // the new prompt starts with all of o's
		m.tokens = o.inputTokens
	} else if parts >= systemPart {
		m.tokens, within = texts.commonTokens(it, o, parts)
	}
	if parts >= preambleParts {
		m.tokens = max(m.tokens, s.preambleTokens[preambleOf(it)])
	}
	m.tokens = min(m.tokens, it.inputTokens, o.inputTokens)
	if it.keep > 0 && it.repeated { // the request repeats all of the previous turn, it.extends
		further := m.messages - it.extends.call.Talk.Len() - 1 // messages beyond the extended call's request and response
		if further < 0 || further == 0 && within <= blockSize {
			return match{}
		}
	}
	return m
}

// hitsOwnHistory is for a prompt that shares no whole message with a recorded one. It reports whether the prompt has
// earlier turns, and the server's cached tokens exceed the preamble and the first message by over a tenth, a margin for
// the estimate. The conversation then began before the recording.
func (c *journalReader) hitsOwnHistory(it *pendingNode) bool {
	first := it.tokensIn(it.call.Talk.Preamble + c.endOf(it, 0))
	return strings.Contains(it.call.Talk.Joined().Roles, "a") && it.call.Cached > first+first/10
}

// tokensIn estimates the tokens in the first bytes of a call's conversation, assuming equal tokens per byte throughout.
func (it *pendingNode) tokensIn(bytes int) int32 {
	total := it.call.Talk.Bytes
	if total <= 0 || bytes <= 0 {
		return 0
	}
	return int32(float64(it.inputTokens) * float64(min(bytes, total)) / float64(total))
}

// commonTokens estimates the tokens in the common prefix of two prompts with so many equal leading parts. within counts
// the common tokens in the first differing part, and is 0 in a redacted recording, which has no text.
func (c *journalReader) commonTokens(it, o *pendingNode, parts int) (all, within int32) {
	t := it.call.Talk
	own := wire.Weighed(c.part(it, parts), t.ImageBytes) // each image becomes as many bytes as its tokens are worth
	common := lists.CommonPrefixLen(own, wire.Weighed(c.part(o, parts), t.ImageBytes))
	switch {
	case parts == systemPart:
		within = it.tokensIn(min(common, t.Preamble))
		return within, within
	case t.Len() == 0: // a plain text prompt, without messages
		within = int32(int(it.inputTokens) * common / max(1, len(own)))
		return within, within
	}
	from := c.endOf(it, parts-preambleParts-1)
	common = max(0, c.endOf(it, parts-preambleParts)-from) * common / max(1, len(own)) // scale to the recorded size
	return it.tokensIn(t.Preamble + from + common), it.tokensIn(common)
}

// holder returns the call whose line in the journal has message i of a conversation, and the message's index there. A
// line omits its first Keep messages, which are those of the call Base.
func (c *journalReader) holder(it *pendingNode, i int) (*pendingNode, int) {
	for range len(c.bySeq) { // bounded, in case a damaged journal has a cycle
		t := it.call.Talk
		base := c.bySeq[t.Base]
		if i >= t.Keep || base == nil || base.call.Talk == nil {
			break
		}
		it = base
	}
	return it, i - max(0, it.call.Talk.Keep)
}

// endOf returns the bytes of a conversation's messages up to and including message i, or 0 if that is not known.
func (c *journalReader) endOf(it *pendingNode, i int) int {
	if i < 0 {
		return 0
	}
	o, at := c.holder(it, i)
	if ends := o.call.Talk.Ends; at >= 0 && at < len(ends) {
		return max(0, min(ends[at], it.call.Talk.Bytes))
	}
	return 0
}

// message returns the JSON of message i of a conversation, or "".
func (c *journalReader) message(it *pendingNode, i int) string {
	o, at := c.holder(it, i)
	if messages := c.loader.Text(o.call).Talk.Messages; at >= 0 && at < len(messages) {
		return string(messages[at])
	}
	return ""
}
