package graph

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// match is what a prompt has in common with an earlier one.
type match struct {
	with     *item // the earlier call; nil if nothing is shared
	messages int   // the number of equal leading messages
	tokens   int32 // the estimated length of the common prefix
}

// runsOf returns a digest for each prefix of a conversation: element i covers messages 0 to i. A prompt without
// messages has one digest, that of the whole request.
func runsOf(it *item) []uint64 {
	if chain := it.call.Talk.Joined().Chain; len(chain) > 0 || it.call.Body == 0 {
		return chain
	}
	return []uint64{it.call.Body}
}

// longest indexes a prompt, and returns the earlier one with which it has the longest common beginning. Its own task
// wins if it is within a block of that, because it can share without block ids.
func (s *openings) longest(it *item, texts *content) (best match) {
	scopes := []*family{it.family}
	if s.blocks {
		scopes = append(scopes, nil)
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

// measure estimates the common prefix of the prompts of it and o, whose first parts are equal: see [partKeys]. It
// returns no match if the call's own conversation shares as much, since that count is exact.
func (s *openings) measure(it, o *item, parts int, texts *content) match {
	m := match{with: o, messages: max(0, parts-preambleParts)}
	var within int32 // tokens of the next part
	if m.messages > 0 && m.messages == len(runsOf(o)) {
		m.tokens = o.inputTokens
	} else if parts >= systemPart {
		m.tokens, within = texts.commonTokens(it, o, parts)
	}
	if parts >= preambleParts {
		m.tokens = max(m.tokens, s.preambleTokens[preambleOf(it)])
	}
	m.tokens = min(m.tokens, it.inputTokens, o.inputTokens)
	if it.keep > 0 && it.repeated {
		further := m.messages - it.extends.call.Talk.Len() - 1 // messages beyond the extended call's request and response
		if further < 0 || further == 0 && within <= blockSize {
			return match{}
		}
	}
	return m
}

// hitsOwnHistory reports whether the cached tokens of a prompt that shares no whole message reach beyond its first
// one into earlier turns. Its conversation then began before the recording.
func (c *content) hitsOwnHistory(it *item) bool {
	first := it.tokensIn(it.call.Talk.Preamble + c.endOf(it, 0))
	return strings.Contains(it.call.Talk.Joined().Roles, "a") && it.call.Cached > first+first/10
}

// tokensIn estimates the tokens in the first bytes of a call's conversation, from their share of all.
func (it *item) tokensIn(bytes int) int32 {
	total := it.call.Talk.Bytes
	if total <= 0 || bytes <= 0 {
		return 0
	}
	return int32(float64(it.inputTokens) * float64(min(bytes, total)) / float64(total))
}

// commonTokens estimates the tokens in the common prefix of two prompts whose first parts are equal. within counts
// those of them that lie in the first differing part, and is 0 in a redacted recording, which has no text.
func (c *content) commonTokens(it, o *item, parts int) (all, within int32) {
	t := it.call.Talk
	own := wire.Weighed(c.part(it, parts), t.ImageBytes)
	common := lists.Common(own, wire.Weighed(c.part(o, parts), t.ImageBytes))
	switch {
	case parts == systemPart:
		within = it.tokensIn(min(common, t.Preamble))
		return within, within
	case t.Len() == 0:
		within = int32(int(it.inputTokens) * common / max(1, len(own)))
		return within, within
	}
	from := c.endOf(it, parts-preambleParts-1)
	common = max(0, c.endOf(it, parts-preambleParts)-from) * common / max(1, len(own))
	return it.tokensIn(t.Preamble + from + common), it.tokensIn(common)
}

// holder returns the call whose line in the journal has message i of a conversation, and its index there.
func (c *content) holder(it *item, i int) (*item, int) {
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
func (c *content) endOf(it *item, i int) int {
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
func (c *content) message(it *item, i int) string {
	o, at := c.holder(it, i)
	if messages := c.loader.Text(o.call).Talk.Messages; at >= 0 && at < len(messages) {
		return string(messages[at])
	}
	return ""
}
