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

func preambleOf(it *pendingNode) preamble {
	t := it.call.Talk
	if it.held != nil {
		return *it.held
	}
	if t == nil {
		return preamble{model: it.call.Model}
	}
	return preamble{it.call.Model, t.System.Digest, t.Offered.Digest}
}

// inherit gives a call that continues a conversation on the server the system prompt and the tools of the previous
// call, unless it sends its own. Anthropic's threads keep both, whereas OpenAI's stored responses do not.
func (it *pendingNode) inherit() {
	if it.matchedBy != Response || wire.API(it.call.API) != wire.Messages {
		return
	}
	own, before := preambleOf(it), preambleOf(it.continues)
	it.held = &preamble{own.model, cmp.Or(own.system, before.system), cmp.Or(own.tools, before.tools)}
}

// opening describes a prompt by block ids, which show what the prompt shares with others although the recording has no
// token ids. A prompt with an opening extends no call in the trace.
//
// Without token ids, a trace can state a shared prefix in two ways. Within a task, a call extends an earlier call and
// keeps some of its tokens (item.extends and item.keep). Between tasks, prompts have equal block ids, which the prefix
// cache takes for equal blocks. A prompt can use only one way, and only the first can reuse an earlier call's output.
type opening struct {
	tokens int32
	runs   []blockRun
}

// blockRun is a range of a prompt's blocks, from the end of the previous run up to block end. Each block's id is a hash
// of scope and the block's position, so prompts share the blocks in which their scopes are equal.
type blockRun struct {
	end   int32
	scope uint64
}

// head returns the runs that cover the whole blocks in a prefix of so many tokens.
func (p *opening) head(tokens int32) []blockRun {
	var runs []blockRun
	for _, r := range p.runs {
		runs = extendRuns(runs, min(r.end*blockSize, tokens), r.scope)
	}
	return runs
}

// extendRuns appends a run that ends at the last whole block within tokens, unless the runs already reach that far.
func extendRuns(runs []blockRun, tokens int32, scope uint64) []blockRun {
	end := tokens / blockSize
	if end <= 0 || len(runs) > 0 && end <= runs[len(runs)-1].end {
		return runs
	}
	return append(runs, blockRun{end, scope})
}

// blocks returns the prompt of the node with this id. The tokens after the last whole block are shared with no prompt.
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
	earlier        map[*sessionTree]prefixIndex // the prompts of each task, and under nil those of all tasks
	preambleTokens map[preamble]int32           // each preamble's length, as estimated in the first prompt that has it
	blocks         bool                         // prompts may get block ids, since none has token ids
	shared         bool                         // some prompt has a preamble or shares a block
}

// sharePrefixes estimates from the texts which prefix each prompt without token ids shares with an earlier prompt. A
// prompt can extend an earlier call of its own task. Prompts of different tasks can share only through block ids.
func (b *builder) sharePrefixes() {
	if !slices.ContainsFunc(b.calls, func(it *pendingNode) bool { return it.prompt != hasIDs }) {
		return
	}
	all := openings{earlier: map[*sessionTree]prefixIndex{}, preambleTokens: map[preamble]int32{}}
	all.blocks = !slices.ContainsFunc(b.calls, func(it *pendingNode) bool { return it.prompt == hasIDs })
	for _, it := range b.calls {
		// A request that continues a conversation on the server has only the new part of its prompt.
		isWhole := it.call.Talk != nil && it.call.Who.Previous == "" && it.matchedBy != Response
		if isWhole && it.inputTokens >= blockSize && it.inputTokens <= maxOpening {
			all.add(it, b.journalReader)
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

// add finds what a prompt shares, and remembers the prompt for later ones. Tokens that the server reported as cached
// count as shared, unless they were cached before the recording began, as when a hit covers a whole new preamble.
func (s *openings) add(it *pendingNode, texts *journalReader) {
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
	case known && (m.messages > 0 || !texts.hitsOwnHistory(it)): // the hit came from the recording: a lower bound
		m.tokens = max(m.tokens, min(cached, m.with.inputTokens+m.with.outputTokens))
	case !known && cached >= blockSize && (cached < length || it.call.Talk.Bytes == 0): // a hit within a new preamble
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

// share lets a prompt start with the tokens of a match, unless the prompt keeps more tokens of its own conversation.
func (s *openings) share(it *pendingNode, m match) {
	switch {
	case m.with == nil || m.tokens < it.keep:
	// Within a task, extend the match. A new conversation that shares no whole message prefers block ids.
	case m.with.family == it.family && (m.messages > 0 || it.keep > 0 || !s.blocks):
		it.extends, it.keep = m.with, m.tokens
	case s.blocks:
		tokens := min(m.tokens, m.with.inputTokens)
		// Block ids beyond reach cost the other conversation some reuse of its outputs. Stop at reach unless this
		// prompt gains more than that cost and one block.
		if reach, cost := m.with.blocksReach(tokens); tokens-max(reach, it.keep) <= cost+blockSize {
			tokens = reach
		}
		if tokens > it.keep || it.keep == 0 {
			s.open(it, s.blocksOf(m.with, tokens))
		}
	}
}

// inherited returns how many tokens a prompt without block ids keeps of the prompt, not the output, that it extends.
func (it *pendingNode) inherited() int32 {
	if it.opening != nil || it.extends == nil {
		return 0
	}
	return min(it.keep, it.extends.inputTokens)
}

// blocksReach says what it takes to give block ids to the first tokens of a prompt. The first reach tokens come from
// the prompt at the start of its chain of extensions, and are free. For the others, the later calls of that chain must
// have block ids and so cease to extend one another. cost counts the output tokens that those calls could then not
// reuse.
func (it *pendingNode) blocksReach(tokens int32) (reach, cost int32) {
	for reach = tokens; it.inherited() > 0; it = it.extends {
		if it.inherited() < reach {
			cost = min(maxOpening, cost+min(maxOpening, it.keep-it.inherited()))
		}
		reach = min(reach, it.inherited())
	}
	return reach, cost
}

// blocksOf returns the blocks of a prompt's first tokens. The prompts in which those tokens first appeared get block
// ids too, if they have none yet, because a block is shared only if both sides have its id.
func (s *openings) blocksOf(it *pendingNode, tokens int32) []blockRun {
	switch {
	case tokens < blockSize || it.inputTokens > maxOpening: // the item is nil only for 0 tokens
		return nil
	case tokens <= it.inherited():
		return s.blocksOf(it.extends, tokens)
	case it.opening == nil:
		s.open(it, s.blocksOf(it.extends, it.inherited()))
	}
	return it.opening.head(tokens)
}

// open gives a prompt block ids: first the shared ones, and then ids of its own, from a scope that is unique to the
// call.
func (s *openings) open(it *pendingNode, shared []blockRun) {
	s.shared = s.shared || len(shared) > 0
	own := it.call.Body
	if it.call.Talk != nil {
		if chain := it.call.Talk.Joined().Chain; len(chain) > 0 {
			own ^= chain[len(chain)-1]
		}
	}
	it.opening = &opening{tokens: it.inputTokens, runs: extendRuns(shared, it.inputTokens, tasks.BlockID(own, uint64(it.call.Seq)))}
}

// preambleScope returns the scope for the blocks of a call's preamble. It hashes the text, so that other recordings get
// the same block ids. A redacted recording has no text, and uses its digests, which match in no other recording.
func (c *journalReader) preambleScope(it *pendingNode) uint64 {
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
