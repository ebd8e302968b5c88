package graph

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
	"github.com/reprise-sim/reprise/token"
)

// inBlocks gives each letter 64 bytes, which stand for one block of tokens.
func inBlocks(letters string) (text string) {
	for _, letter := range letters {
		text += strings.Repeat(string(letter), 64)
	}
	return text
}

// chat returns a call without token ids. Its messages take turns, the user's first, and its response is "R".
func chat(session, system string, messages ...string) *journal.Call {
	t := &journal.ChatHistory{Preamble: 64 * len(system), Bytes: 64 * len(system)}
	if system != "" {
		t.System = journal.SharedJSON{Digest: token.Identity(system), Text: fmt.Appendf(nil, `[{"role":"system","content":%q}]`, inBlocks(system))}
	}
	for i, m := range messages {
		t.Chain = append(t.Chain, token.Identity(strings.Join(messages[:i+1], " ")))
		t.Roles += string("ua"[i%2])
		t.Bytes += 64 * len(m)
		t.Ends = append(t.Ends, t.Bytes-t.Preamble)
		t.Messages = append(t.Messages, json.RawMessage(inBlocks(m)))
	}
	t.Next = token.Identity(strings.Join(messages, " ") + " R")
	return &journal.Call{API: "chat", Who: journal.Identity{Session: session}, Outcome: journal.Done, Input: int32(t.Bytes / 4), Output: 16, Cached: -1, Talk: t}
}

// completion returns a call with a text for its prompt.
func completion(session, prompt string) *journal.Call {
	c := chat(session, "", prompt)
	c.Talk = &journal.ChatHistory{Prompt: inBlocks(prompt)}
	c.Body = token.Identity(prompt)
	return c
}

func cached(tokens int32, c *journal.Call) *journal.Call {
	c.Cached = tokens
	return c
}

func redacted(c *journal.Call) *journal.Call {
	c.Talk.Messages = nil
	c.Talk.System.Text = nil
	return c
}

// with sets fields of a call, which are given as in a journal.
func with(fields string, c *journal.Call) *journal.Call {
	if err := json.Unmarshal([]byte("{"+fields+"}"), c); err != nil {
		panic(err)
	}
	return c
}

// oneByOne builds a journal in which calls follow each other.
func oneByOne(calls ...*journal.Call) *Recording {
	for i, c := range calls {
		c.StartMs = float64(1000 * i)
		c.EndMs = c.StartMs + 100
	}
	return built(calls...)
}

// promptOf returns a number for each token of a prompt. Equal tokens have equal numbers.
func promptOf(it *pendingNode) (tokens []uint64) {
	fill := func(end int32, id uint64) {
		for len(tokens) < int(end) {
			tokens = append(tokens, id)
		}
	}
	if it.blockPrompt != nil {
		for _, r := range it.blockPrompt.runs {
			fill(16*r.endBlock, r.scope)
		}
	} else if o := it.extendedCall; o != nil {
		tokens = promptOf(o)
		fill(o.inputTokens+o.outputTokens, uint64(100+o.call.Seq))
		tokens = tokens[:it.keepTokens]
	}
	fill(it.inputTokens, uint64(it.call.Seq))
	return tokens
}

func TestPromptsWithoutIDsShareWhatTheirTextsShare(t *testing.T) {
	type calls = []*journal.Call
	const tools = `"talk":{"offered":{"digest":9,"text":[{"name":"ls"}]}}`
	offering := func(session, function string) *journal.Call {
		c := chat(session, "SS", "a")
		c.Talk.Offered = journal.SharedJSON{Digest: token.Identity(function), Text: []byte(`[{"function":{` + function + `}}]`)}
		return c
	}
	const ab, ba = `"parameters":{"properties":{"a":{},"b":{}}}`, `"parameters":{"properties":{"b":{},"a":{}}}`
	for name, c := range map[string]struct {
		calls calls
		want  string // the tokens that the last prompt shares with each earlier one
	}{
		"the system prompt":             {calls{chat("1", "SS", "abc"), chat("2", "SS", "xyz")}, "[32]"},
		"the start of a message":        {calls{chat("1", "SS", "abc"), chat("2", "SS", "abde")}, "[64]"},
		"the same without system":       {calls{chat("1", "", "abc"), chat("2", "", "abde")}, "[32]"},
		"the same in one session":       {calls{chat("1", "SS", "abc"), chat("1", "SS", "abd")}, "[64]"},
		"the same, redacted":            {calls{redacted(chat("1", "SS", "abc")), redacted(chat("2", "SS", "abd"))}, "[32]"},
		"a single block":                {calls{chat("1", "", "a"), chat("2", "", "a")}, "[16]"},
		"everything":                    {calls{chat("1", "SS", "abc"), chat("2", "SS", "abc")}, "[80]"},
		"examples":                      {calls{chat("1", "SS", "a", "b", "cd"), chat("2", "SS", "a", "b", "cef")}, "[80]"},
		"examples in one session":       {calls{chat("1", "SS", "a", "b", "c"), chat("1", "SS", "a", "b", "d")}, "[64]"},
		"with an older prompt":          {calls{chat("1", "SS", "a", "b", "c"), chat("2", "SS", "x"), chat("3", "SS", "a", "b", "d")}, "[64 32]"},
		"with one between others":       {calls{chat("1", "SS", "x"), chat("2", "SS", "a", "b", "c"), chat("3", "SS", "y"), chat("4", "SS", "a", "b", "d")}, "[32 64 32]"},
		"its own task, if almost equal": {calls{chat("1", "SS", "ab"), chat("2", "SS", "acd"), chat("1", "SS", "ace")}, "[48 48]"},
		"another task, if it has more":  {calls{chat("1", "SS", "ab"), chat("2", "SS", "acde"), chat("1", "SS", "acdf")}, "[48 80]"},
		"documents take turns":          {calls{chat("1", "S", "aaq"), chat("1", "S", "bbr"), chat("1", "S", "aas")}, "[48 16]"},
		"system prompts take turns":     {calls{chat("1", "AAQ", "x"), chat("2", "BBR", "x"), chat("3", "AAS", "x")}, "[32 0]"},
		"the longest of several":        {calls{chat("1", "", "abcd"), chat("2", "", "ax"), chat("3", "", "aby"), chat("4", "", "abcz")}, "[48 16 32]"},
		"after a shorter conversation":  {calls{chat("1", "", "a", "b", "ccq"), chat("2", "", "a", "b"), chat("3", "", "a", "b", "ccr")}, "[64 32]"},
		"prompts without messages":      {calls{completion("1", "aaq"), completion("2", "bbr"), completion("3", "aas")}, "[32 0]"},
		"another model":                 {calls{chat("1", "SS", "abc"), with(`"model":"m"`, chat("2", "SS", "abc"))}, "[0]"},
		"other tools":                   {calls{chat("1", "SS", "a"), with(tools, chat("2", "SS", "a"))}, "[0]"},
		"a schema in another order":     {calls{offering("1", ab), offering("2", ba)}, "[0]"},
		"a tool in another spelling":    {calls{offering("1", `"name":"f",`+ab), offering("2", ab+`, "name": "f"`)}, "[32]"},
		"other tools and a hit":         {calls{chat("1", "SS", "a"), cached(16, with(tools, chat("2", "SS", "a")))}, "[16]"},
		"a similar system prompt":       {calls{chat("1", "SST", "a"), chat("2", "SSU", "a")}, "[32]"},
		"the same with a smaller hit":   {calls{chat("1", "SST", "a"), cached(16, chat("2", "SSU", "a"))}, "[16]"},
		"a hit in a new preamble":       {calls{chat("1", "SST", "a"), cached(47, chat("2", "XYZ", "a"))}, "[32]"},
		"a hit on all of it":            {calls{chat("1", "SST", "a"), cached(48, chat("2", "XYZ", "a"))}, "[0]"},
		"a hit beyond the known text":   {calls{redacted(chat("1", "SS", "abc")), cached(64, redacted(chat("2", "SS", "abd")))}, "[64]"},
		"a hit beyond the other prompt": {calls{chat("1", "SS", "a"), cached(96, chat("2", "SS", "wxyz"))}, "[48]"},
		"a hit on its first message":    {calls{chat("1", "SS", "abc"), cached(52, chat("2", "SS", "x", "R", "y"))}, "[48]"},
		"a hit on its own history":      {calls{chat("1", "SS", "abc"), cached(53, chat("2", "SS", "x", "R", "y"))}, "[32]"},
		"a hit after a common message":  {calls{chat("1", "SS", "a", "b", "c"), cached(64, chat("2", "SS", "a", "x", "y"))}, "[64]"},
		"a prompt that is not whole":    {calls{chat("1", "SS", "a"), with(`"who":{"previous":"r"}`, chat("2", "SS", "a"))}, "[0]"},
		"a changed system prompt":       {calls{chat("1", "SST", "a"), chat("1", "SSU", "a", "R", "b")}, "[32]"},
		"the same under a known one":    {calls{chat("1", "SS", "x"), chat("2", "T", "a"), chat("2", "SS", "a", "R", "b")}, "[32 0]"},
		// To share a later turn, that turn gives up the 16 tokens of output that it reuses.
		"a short later turn": {calls{chat("1", "SS", "a"), chat("1", "SS", "a", "R", "b"), chat("2", "SS", "a", "R", "b", "R", "c")}, "[48 48]"},
		"a long later turn":  {calls{chat("1", "SS", "a"), chat("1", "SS", "a", "R", "bb"), chat("2", "SS", "a", "R", "bb", "R", "c")}, "[48 96]"},
		"an edited turn":     {calls{chat("1", "SS", "a"), chat("1", "SS", "a", "R", "b", "c", "d"), chat("1", "SS", "a", "R", "b", "c", "e")}, "[48 96]"},
	} {
		r := oneByOne(c.calls...)
		last := promptOf(r.reader.callsBySeq[int64(len(c.calls))])
		var got []int
		for _, call := range c.calls[:len(c.calls)-1] {
			other, n := promptOf(r.reader.callsBySeq[call.Seq]), 0
			for n < min(len(last), len(other)) && last[n] == other[n] {
				n++
			}
			got = append(got, n)
		}
		expect.Same(t, name, got, c.want)
	}
}

func TestBlockIDsAreGivenOnlyWhereTheyCanShare(t *testing.T) {
	withIDs := chat("3", "", "z")
	withIDs.IDs = &journal.IDs{InputFrom: journal.FromServer, Own: journal.PackIDs([]uint32{1})}
	expect.Same(t, "nothing in common", oneByOne(chat("1", "", "a"), chat("2", "", "b")).BlockSize, 0)
	expect.Same(t, "a system prompt", oneByOne(chat("1", "S", "a")).BlockSize, 16)
	r := oneByOne(chat("1", "SS", "abc"), chat("1", "SS", "abd"), chat("2", "SS", "abd"), withIDs)
	expect.Same(t, "beside token ids", []any{r.BlockSize, r.Calls[1].Extends, r.Calls[1].Keep, r.Calls[2].Keep}, "[0 1 64 0]")
	r = oneByOne(chat("1", "SS", "a"), chat("1", "SS", "a", "R", "b"))
	expect.Same(t, "a next turn keeps the output too", []any{r.Calls[1].Extends, r.Calls[1].Keep}, "[1 64]")
}

func TestAnOpeningHasWholeBlocksAndAPrivateRest(t *testing.T) {
	p := &blockPrompt{numTokens: 70, runs: []blockRun{{2, 7}, {4, 8}}}
	for tokens, want := range map[int32]string{15: "[]", 16: "[{1 7}]", 47: "[{2 7}]", 48: "[{2 7} {3 8}]", 200: "[{2 7} {4 8}]"} {
		expect.Same(t, tokens, p.prefixRuns(tokens), want)
	}
	own, other := p.tokenSeq("a"), (&blockPrompt{numTokens: 64, runs: []blockRun{{3, 7}, {4, 8}}}).tokenSeq("b")
	a, b := own.Keys(nil, 16), other.Keys(nil, 16)
	expect.Same(t, "lengths and equal blocks", []any{own.Len(), other.Len(), a[1] == b[1], a[2] == b[2]}, "[70 64 true false]")
}

func TestAPreambleIsKnownByItsTextOrElseByItsDigest(t *testing.T) {
	scope := func(c *journal.Call) uint64 { return promptOf(oneByOne(c).reader.callsBySeq[1])[0] }
	const salted = `"talk":{"system":{"digest":5}}`
	plain, hidden := scope(chat("1", "S", "a")), scope(redacted(chat("1", "S", "a")))
	expect.Same(t, "another salt", scope(with(salted, chat("1", "S", "b"))) == plain, true)
	expect.Same(t, "another text", scope(chat("1", "T", "a")) == plain, false)
	expect.Same(t, "redacted", []bool{scope(redacted(chat("1", "S", "b"))) == hidden, scope(redacted(chat("1", "T", "a"))) == hidden}, "[true false]")
}

func TestOnlyAThreadKeepsItsPreambleOnTheServer(t *testing.T) {
	before := &pendingNode{call: with(`"model":"m","talk":{"system":{"digest":1},"offered":{"digest":2}}`, &journal.Call{})}
	for _, c := range []struct {
		api            wire.API
		evidence, want string
	}{{wire.Messages, Response, "{m 1 3}"}, {wire.Messages, RepeatedMessages, "{m 0 3}"}, {"chat", Response, "{m 0 3}"}} {
		it := &pendingNode{continuedCall: before, matchedBy: c.evidence, call: with(`"model":"m","talk":{"offered":{"digest":3}}`, &journal.Call{API: string(c.api)})}
		it.inheritPreamble()
		expect.Same(t, c, preambleOf(it), c.want)
	}
}

func TestTokensAreInProportionToBytes(t *testing.T) {
	for _, c := range [][3]int{{400, 100, 25}, {400, 7, 1}, {400, 500, 100}, {400, -8, 0}, {0, 100, 0}} {
		it := &pendingNode{inputTokens: 100, call: &journal.Call{Talk: &journal.ChatHistory{Bytes: c[0]}}}
		expect.Same(t, c, it.tokensIn(c[1]), c[2])
	}
}

func TestKeptMessagesAreReadFromTheCallThatHoldsThem(t *testing.T) {
	second := chat("1", "", "a", "R", "bc")
	second.Talk.Ends = second.Talk.Ends[1:]
	second.Talk.Messages = second.Talk.Messages[1:]
	texts := oneByOne(chat("1", "", "a"), with(`"talk":{"base":1,"keep":1}`, second)).reader
	it := texts.callsBySeq[2]
	for i, want := range []struct {
		end  int
		text string
	}{{64, "a"}, {128, "R"}, {256, "bc"}, {0, ""}} {
		expect.Same(t, i, []any{texts.messageEndOffset(it, i), texts.messageJSON(it, i)}, []any{want.end, inBlocks(want.text)})
	}
	all := chat("1", "", "a", "R", "bc").Talk.Messages
	for first := range 4 {
		got := texts.loadMessages(it, second, first)
		expect.Same(t, first, slices.Concat(got...), slices.Concat(all[first:]...))
	}
}

func TestAPromptWithoutMessagesIsOneRun(t *testing.T) {
	for fields, want := range map[string]string{`"body":7,"talk":{"chain":[1,2]}`: "[1 2]", `"body":7,"talk":{}`: "[7]", `"talk":{}`: "[]"} {
		expect.Same(t, fields, prefixDigests(&pendingNode{call: with(fields, &journal.Call{})}), want)
	}
}

func TestTextThatIsNotSharedTakesNoRoomInTheIndex(t *testing.T) {
	const turns = 50
	index := prefixIndex{}
	texts := newJournalReader(&journal.Journal{})
	for i := range turns { // the system prompt changes in each turn of a growing conversation
		call := chat("1", string(rune('A'+i))+"SSSSSSSS", slices.Repeat([]string{"aaaa"}, 1+2*i)...)
		texts.indexSharedTexts(call)
		index.addAndMatch(&pendingNode{call: call}, texts)
	}
	if len(index) > 3*turns {
		t.Errorf("%d keys for %d prompts", len(index), turns)
	}
}
