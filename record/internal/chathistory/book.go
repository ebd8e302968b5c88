package chathistory

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// HistoryIndex indexes the conversations in a journal: their prefixes, their system prompts and tool lists, and recent
// responses. [HistoryIndex.Entry] adds no call to it. The caller passes an entry to [HistoryIndex.Learn] only once it is written, so no
// entry refers to a call that the journal lacks. It is not safe for concurrent use.
type HistoryIndex struct {
	redacted bool
	talks    map[uint64]prefix // by prefix digest
	forms    wire.Forms
	items    wire.StoredItems
	shared   map[uint64]bool // digests of texts that the journal has
	outputs  outputIndex
	results  outputIndex // the results within responses, which a framework may pass on alone
}

// comparedAnswers is how many of a request's assistant messages are matched to earlier responses.
const comparedAnswers = 8

// maxWords limits the digests of a request's prompts, and of a tool call's arguments.
const maxWords = 256

// prefix stands for the first messages of the call seq.
type prefix struct {
	seq      int64
	messages int
}

// New returns an empty Book. If redacted is set, its entries contain no text.
func New(redacted bool) *HistoryIndex {
	return &HistoryIndex{
		redacted: redacted, talks: map[uint64]prefix{}, forms: wire.Forms{}, shared: map[uint64]bool{},
		outputs: newOutputIndex(), results: newOutputIndex(),
	}
}

// Entry encodes a request and its response. It returns nil without messages or a text prompt.
func (b *HistoryIndex) Entry(q *wire.Request, a *wire.Reply) *journal.Talk {
	if len(q.Messages) == 0 && q.Prompt == "" {
		return nil
	}
	q.Link(b.forms, &b.items)
	b.items.Add(q, a)
	known := b.known(q.Chain)
	t := &journal.Talk{
		System: journal.Shared{Digest: q.SystemDigest()}, Offered: journal.Shared{Digest: q.ToolsDigest()},
		Chain: q.Chain, Roles: q.Roles(), Next: q.After(a), Answers: q.Answers(),
		Base: known.seq, Keep: known.messages, Said: q.Said(comparedAnswers), Answer: q.Answer(a), Copied: copied(q, a),
	}
	t.Asked = q.PromptDigest()
	t.Result = resultOf(q, a)
	t.ImageBytes = q.ImageBytes(a)
	t.Preamble, t.Bytes, t.Ends = q.Sizes(t.ImageBytes)
	t.Ends = t.Ends[known.messages:]
	t.Reasoned = a.Reasoned()
	t.Stripped = q.Stripped()
	b.listen(q, t)
	// A request that repeats no known answer may follow a compaction, so look for a summary that a model wrote.
	if !strings.ContainsRune(t.Roles[:known.messages], wire.Assistant) {
		t.Quotes = append(t.Quotes, b.outputs.summaries(q, !b.shared[t.System.Digest])...)
	}
	for i := range known.messages {
		t.Answered += len(q.Messages[i].Answers)
	}
	for i := range a.Tools {
		tool := &a.Tools[i]
		if tool.Server { // the server runs this tool, so its time is part of the call
			continue
		}
		call := journal.ToolCall{ID: tool.ID, Name: tool.Name, Ms: tool.Ms, Output: tool.Output}
		for _, word := range tool.Words() {
			call.Words = appendDigest(call.Words, q, word)
		}
		if !b.redacted {
			call.Args = JSON(tool.Args)
		}
		t.Tools = append(t.Tools, call)
	}
	if b.redacted {
		return t
	}
	if !b.shared[t.System.Digest] {
		t.System.Text = list(texts(q.System))
	}
	if !b.shared[t.Offered.Digest] {
		t.Offered.Text = q.Offered()
	}
	t.Messages = texts(q.Messages[known.messages:])
	t.Prompt, t.Reply = q.Prompt, a.ChatMessage()
	return t
}

// listen notes which earlier responses a request quotes, in its new messages and in all after its last assistant
// message. It also notes the user texts after that message as Prompts, one of which may be a parent's tool argument.
func (b *HistoryIndex) listen(q *wire.Request, t *journal.Talk) {
	unanswered := strings.LastIndexByte(t.Roles, wire.Assistant) + 1
	for i := min(t.Keep, unanswered); i < len(q.Messages); i++ {
		for _, heard := range q.Messages[i].Heard() {
			whole := b.outputs.quoted(heard)
			for _, of := range whole {
				t.Quotes = append(t.Quotes, journal.Quote{Of: of, Result: heard.Result, Again: i < t.Keep})
			}
			for _, of := range b.results.quoted(heard) {
				if !slices.Contains(whole, of) {
					t.Parts = append(t.Parts, journal.Quote{Of: of, Result: heard.Result, Again: i < t.Keep})
				}
			}
			if i >= unanswered && q.Messages[i].Role != wire.System && heard.Result == "" {
				t.Prompts = appendDigest(t.Prompts, q, heard.Text)
			}
		}
	}
}

// appendDigest appends the digest of a text, unless the text is short enough to recur by chance or the list is full.
func appendDigest(digests []uint64, q *wire.Request, text string) []uint64 {
	text = strings.TrimSpace(text)
	if len(text) < minExactLen || len(digests) == maxWords {
		return digests
	}
	return append(digests, q.TextDigest(text))
}

// Learn adds the conversation of a call whose entry has been written.
func (b *HistoryIndex) Learn(seq int64, t *journal.Talk, a *wire.Reply) {
	b.shared[t.System.Digest], b.shared[t.Offered.Digest] = true, true
	for i := len(t.Chain) - 1; i >= 0; i-- {
		if _, ok := b.talks[t.Chain[i]]; ok {
			break
		}
		b.talks[t.Chain[i]] = prefix{seq, i + 1}
	}
	b.outputs.add(answer{seq, wire.Visible(a.Text()), len(a.Tools) == 0}, t.Copied)
	b.results.add(answer{seq, t.Result, true}, false)
}

// known returns the longest prefix of a conversation that is already in the journal.
func (b *HistoryIndex) known(chain []uint64) prefix {
	for i := len(chain) - 1; i >= 0; i-- {
		if p, ok := b.talks[chain[i]]; ok {
			return p
		}
	}
	return prefix{}
}

// texts returns the JSON of each message.
func texts(messages []wire.Message) []json.RawMessage {
	all := make([]json.RawMessage, len(messages))
	for i := range messages {
		all[i] = JSON(messages[i].Raw)
	}
	return all
}

// list joins values into a JSON array. It returns nil if there are none.
func list(values []json.RawMessage) json.RawMessage {
	if len(values) == 0 {
		return nil
	}
	text, _ := json.Marshal(values) // all of them are JSON
	return text
}

// JSON returns text unchanged if it is valid JSON, nil if it is empty, and otherwise quoted.
func JSON(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	if wire.Valid(text) {
		return json.RawMessage(text)
	}
	quoted, _ := json.Marshal(text) // a string can always be quoted
	return quoted
}
