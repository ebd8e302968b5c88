package graph

import (
	"cmp"
	"slices"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/record/internal/wire"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// blockSize is the granularity, in tokens, at which prompts without token ids share a prefix.
const blockSize = 16

// preamble identifies what comes before a conversation's messages.
type preamble struct {
	model         string
	system, tools uint64
}

func preambleOf(it *item) preamble {
	t := it.call.Talk
	if it.held != nil {
		return *it.held
	}
	if t == nil {
		return preamble{model: it.call.Model}
	}
	return preamble{it.call.Model, t.System.Digest, t.Offered.Digest}
}

// inherit gives a call the system prompt and the tools that it leaves to the server. Anthropic's threads keep
// them, whereas OpenAI's stored responses do not.
func (it *item) inherit() {
	if it.matchedBy != Response || wire.API(it.call.API) != wire.Messages {
		return
	}
	own, before := preambleOf(it), preambleOf(it.continues)
	it.held = &preamble{own.model, cmp.Or(own.system, before.system), cmp.Or(own.tools, before.tools)}
}

// opening is a prompt that extends no call, described by block ids. These show what it shares with other sessions
// although the recording has no token ids.
//
// Without token ids, a trace can state a shared prefix in two ways. Within a task, a call extends an earlier one and
// keeps some of its tokens. Between tasks, prompts have equal block ids, which the prefix cache takes for equal blocks.
type opening struct {
	tokens int32
	runs   []blockRun
}

// blockRun gives the blocks up to a position ids that depend only on scope and their position.
type blockRun struct {
	end   int32
	scope uint64
}

// head returns the runs of the blocks within the first tokens.
func (p *opening) head(tokens int32) []blockRun {
	var runs []blockRun
	for _, r := range p.runs {
		runs = extendRuns(runs, min(r.end*blockSize, tokens), r.scope)
	}
	return runs
}

// extendRuns appends a run if it reaches further than the others.
func extendRuns(runs []blockRun, tokens int32, scope uint64) []blockRun {
	end := tokens / blockSize
	if end <= 0 || len(runs) > 0 && end <= runs[len(runs)-1].end {
		return runs
	}
	return append(runs, blockRun{end, scope})
}

// blocks returns the prompt of the node with this id.
func (p *opening) blocks(id string) *token.Seq {
	ids := make([]uint64, 0, p.tokens/blockSize)
	for _, r := range p.runs {
		for len(ids) < int(r.end) {
			ids = append(ids, tasks.BlockID(r.scope, uint64(len(ids))))
		}
	}
	full := len(ids) * blockSize
	prompt := token.Blocks(ids, blockSize, full, 0)
	if rest := int(p.tokens) - full; rest > 0 {
		prompt = prompt.Extend(full, trace.PrivatePrompt(id, rest))
	}
	return prompt
}

// maxOpening is more than any model's context, in tokens. A longer prompt gets no block ids.
const maxOpening = 1 << 24

// openings remembers the prompts with which later ones may share a prefix.
type openings struct {
	earlier        map[*family]prefixIndex // for each task, and under nil for all
	preambleTokens map[preamble]int32      // as estimated in its first prompt
	blocks         bool                    // prompts may get block ids, since none has token ids
	shared         bool                    // some prompt has a preamble or shares a block
}

// sharePrefixes lets each prompt without token ids share what its text shares with an earlier one. Within a task it
// extends that call. Other tasks can share only through block ids.
func (b *builder) sharePrefixes() {
	if !slices.ContainsFunc(b.calls, func(it *item) bool { return it.prompt != hasIDs }) {
		return
	}
	all := openings{earlier: map[*family]prefixIndex{}, preambleTokens: map[preamble]int32{}}
	all.blocks = !slices.ContainsFunc(b.calls, func(it *item) bool { return it.prompt == hasIDs })
	for _, it := range b.calls {
		isWhole := it.call.Talk != nil && it.call.Who.Previous == "" && it.matchedBy != Response
		if isWhole && it.inputTokens >= blockSize && it.inputTokens <= maxOpening {
			all.add(it, b.content)
		}
	}
	for _, it := range b.calls {
		if !all.shared {
			it.opening = nil
		} else if it.opening != nil {
			b.recording.BlockSize = blockSize
			it.extends = nil
			it.keep = 0
		}
	}
}

// add finds what a prompt shares, and remembers it for later ones. Tokens that the server reported as cached count as
// shared, unless they come from before the recording, as a hit on all of a new preamble does.
func (s *openings) add(it *item, texts *content) {
	m := s.longest(it, texts)
	key := preambleOf(it)
	length, known := s.preambleTokens[key]
	if !known {
		length = it.tokensIn(it.call.Talk.Preamble)
		s.preambleTokens[key] = length
	}
	// The match is estimated from bytes, so correct it by the server's count of cached tokens.
	switch cached := min(it.call.Cached, it.inputTokens); {
	case m.with == nil:
	case known && (m.messages > 0 || !texts.hitsOwnHistory(it)):
		m.tokens = max(m.tokens, min(cached, m.with.inputTokens+m.with.outputTokens))
	case !known && cached >= blockSize && (cached < length || it.call.Talk.Bytes == 0):
		m.tokens = min(cached, m.with.inputTokens)
	}
	switch {
	case it.prompt == hasIDs: // its ids show what it shares
	case known || !s.blocks:
		s.share(it, m)
	case it.keep < blockSize && (it.keep == 0 || key != preambleOf(it.extends)):
		// This is the first prompt with its preamble, whose block ids later prompts will share.
		s.open(it, extendRuns(s.blocksOf(m.with, m.tokens), length, texts.preambleScope(it)))
	}
}

// share lets a prompt start with the tokens of a match, unless it keeps more of its own conversation.
func (s *openings) share(it *item, m match) {
	switch {
	case m.with == nil || m.tokens < it.keep:
	case m.with.family == it.family && (m.messages > 0 || it.keep > 0 || !s.blocks):
		it.extends, it.keep = m.with, m.tokens
	case s.blocks:
		tokens := min(m.tokens, m.with.inputTokens)
		// Stop at the blocks that exist if further ones would gain no more reuse than they cost.
		if reach, cost := m.with.blocksReach(tokens); tokens-max(reach, it.keep) <= cost+blockSize {
			tokens = reach
		}
		if tokens > it.keep || it.keep == 0 {
			s.open(it, s.blocksOf(m.with, tokens))
		}
	}
}

// inherited returns the tokens that a prompt without block ids keeps of an earlier prompt.
func (it *item) inherited() int32 {
	if it.opening != nil || it.extends == nil {
		return 0
	}
	return min(it.keep, it.extends.inputTokens)
}

// blocksReach returns how many of the first tokens of a prompt have block ids. To give the others some, the calls of
// its conversation must cease to extend one another. cost counts the output tokens that they then no longer reuse.
func (it *item) blocksReach(tokens int32) (reach, cost int32) {
	for reach = tokens; it.inherited() > 0; it = it.extends {
		if it.inherited() < reach {
			cost = min(maxOpening, cost+min(maxOpening, it.keep-it.inherited()))
		}
		reach = min(reach, it.inherited())
	}
	return reach, cost
}

// blocksOf returns the blocks of the first tokens of a prompt, and gives block ids to the prompts that they come from.
func (s *openings) blocksOf(it *item, tokens int32) []blockRun {
	switch {
	case tokens < blockSize || it.inputTokens > maxOpening: // it is nil only for 0 tokens
		return nil
	case tokens <= it.inherited():
		return s.blocksOf(it.extends, tokens)
	case it.opening == nil:
		s.open(it, s.blocksOf(it.extends, it.inherited()))
	}
	return it.opening.head(tokens)
}

// open gives a prompt block ids: first those that it shares, and then its own.
func (s *openings) open(it *item, shared []blockRun) {
	s.shared = s.shared || len(shared) > 0
	own := it.call.Body
	if it.call.Talk != nil {
		if chain := it.call.Talk.Joined().Chain; len(chain) > 0 {
			own ^= chain[len(chain)-1]
		}
	}
	it.opening = &opening{tokens: it.inputTokens, runs: extendRuns(shared, it.inputTokens, tasks.BlockID(own, uint64(it.call.Seq)))}
}

// preambleScope identifies a call's preamble by its text, so that other recordings share it too. A redacted
// recording has only its own digests.
func (c *content) preambleScope(it *item) uint64 {
	key := preambleOf(it)
	system, tools := c.shared(key.system), c.shared(key.tools)
	scope := token.Identity(key.model)
	if system == nil && tools == nil {
		return tasks.BlockID(tasks.BlockID(scope, key.system), key.tools)
	}
	for _, m := range gjson.ParseBytes(system).Array() {
		for _, part := range wire.Parts(wire.API(it.call.API), m.Raw) {
			scope = tasks.BlockID(scope, part.Digest)
		}
	}
	return tasks.BlockID(scope, xxh3.HashString(wire.Canonical(string(tools))+wire.SchemaOrder(tools)))
}
