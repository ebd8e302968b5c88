package chathistory

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
)

// HistoryIndex indexes the conversations in a journal: their prefixes, their system prompts and tool lists, and recent
// responses. [HistoryIndex.Entry] encodes a call without indexing it. The caller passes the entry to
// [HistoryIndex.Learn] only after writing it, so no entry refers to a call that the journal lacks. A HistoryIndex is
// not safe for concurrent use.
type HistoryIndex struct {
	redacted       bool
	prefixByDigest map[uint64]messagePrefix
	forms          wire.Forms
	storedItems    wire.StoredItems
	storedTexts    map[uint64]bool // digests of texts that the journal has
	outputs        outputIndex
	results        outputIndex // the results within responses, which a framework may pass on alone
}

// maxComparedAnswers is how many of a request's assistant messages are matched to earlier responses.
const maxComparedAnswers = 8

// maxTextDigests limits the digests of a request's prompts, and of a tool call's arguments.
const maxTextDigests = 256

// messagePrefix refers to the first numMessages messages of the call numbered seq.
type messagePrefix struct {
	seq         int64
	numMessages int
}

// New returns an empty HistoryIndex. If redacted is set, its entries contain no text.
func New(redacted bool) *HistoryIndex {
	return &HistoryIndex{
		redacted:       redacted,
		prefixByDigest: map[uint64]messagePrefix{},
		forms:          wire.Forms{},
		storedTexts:    map[uint64]bool{},
		outputs:        newOutputIndex(),
		results:        newOutputIndex(),
	}
}

// Entry encodes a request and its response. It returns nil without messages or a text prompt.
func (h *HistoryIndex) Entry(request *wire.Request, reply *wire.Reply) *journal.ChatHistory {
	if len(request.Messages) == 0 && request.Prompt == "" {
		return nil
	}

	request.Link(h.forms, &h.storedItems)
	h.storedItems.Add(request, reply)
	prefix := h.longestKnownPrefix(request.Chain)
	history := &journal.ChatHistory{
		System:  journal.SharedJSON{Digest: request.SystemDigest()},
		Offered: journal.SharedJSON{Digest: request.ToolsDigest()},
		Chain:   request.Chain,
		Roles:   request.Roles(),
		Next:    request.After(reply),
		Answers: request.Answers(),
		Base:    prefix.seq,
		Keep:    prefix.numMessages,
		Said:    request.Said(maxComparedAnswers),
		Answer:  request.Answer(reply),
		Copied:  isCopiedFromPrompt(request, reply),
	}

	history.Asked = request.PromptDigest()
	history.Result = extractResult(request, reply)
	history.ImageBytes = request.ImageBytes(reply)
	history.Preamble, history.Bytes, history.Ends = request.Sizes(history.ImageBytes)
	history.Ends = history.Ends[prefix.numMessages:]
	history.Reasoned = reply.Reasoned()
	history.Stripped = request.Stripped()

	h.addQuotesAndPrompts(request, history)
	// A request that repeats no known answer may follow a compaction, so look for a summary that a model wrote.
	if !strings.ContainsRune(history.Roles[:prefix.numMessages], wire.Assistant) {
		history.Quotes = append(history.Quotes,
			h.outputs.findSummaries(request, !h.storedTexts[history.System.Digest])...)
	}

	for i := range prefix.numMessages {
		history.Answered += len(request.Messages[i].Answers)
	}

	for i := range reply.Tools {
		tool := &reply.Tools[i]
		if tool.Server { // the server runs this tool, so its time is part of the call
			continue
		}
		call := journal.ToolCall{ID: tool.ID, Name: tool.Name, Ms: tool.Ms, Output: tool.Output}
		for _, arg := range tool.Words() {
			call.Words = appendDigest(call.Words, request, arg)
		}
		if !h.redacted {
			call.Args = JSON(tool.Args)
		}
		history.Tools = append(history.Tools, call)
	}

	// The remaining fields hold text. A system prompt or a tool list is stored only with the first call that has it.
	if h.redacted {
		return history
	}
	if !h.storedTexts[history.System.Digest] {
		history.System.Text = jsonArray(rawMessages(request.System))
	}
	if !h.storedTexts[history.Offered.Digest] {
		history.Offered.Text = request.Offered()
	}
	history.Messages = rawMessages(request.Messages[prefix.numMessages:])
	history.Prompt, history.Reply = request.Prompt, reply.ChatMessage()
	return history
}

// addQuotesAndPrompts records which earlier responses a request quotes, in its new messages and in all messages after
// its last assistant message. It also records the user texts after that assistant message as Prompts, because one of
// them may be a tool argument of a parent agent.
func (h *HistoryIndex) addQuotesAndPrompts(request *wire.Request, history *journal.ChatHistory) {
	firstUnanswered := strings.LastIndexByte(history.Roles, wire.Assistant) + 1
	for i := min(history.Keep, firstUnanswered); i < len(request.Messages); i++ {
		for _, input := range request.Messages[i].Heard() {
			fullyQuoted := h.outputs.quotedCalls(input)
			for _, seq := range fullyQuoted {
				history.Quotes = append(history.Quotes, journal.Quote{
					Of:     seq,
					Result: input.Result,
					Again:  i < history.Keep,
				})
			}

			for _, seq := range h.results.quotedCalls(input) {
				if !slices.Contains(fullyQuoted, seq) {
					history.Parts = append(history.Parts, journal.Quote{
						Of:     seq,
						Result: input.Result,
						Again:  i < history.Keep,
					})
				}
			}

			if i >= firstUnanswered && request.Messages[i].Role != wire.System && input.Result == "" {
				history.Prompts = appendDigest(history.Prompts, request, input.Text)
			}
		}
	}
}

// appendDigest appends the digest of a text, unless the text is short enough to recur by chance or the list is full.
func appendDigest(digests []uint64, request *wire.Request, text string) []uint64 {
	text = strings.TrimSpace(text)
	if len(text) < minExactLen || len(digests) == maxTextDigests {
		return digests
	}
	return append(digests, request.TextDigest(text))
}

// Learn adds the conversation of a call whose entry has been written.
func (h *HistoryIndex) Learn(seq int64, history *journal.ChatHistory, reply *wire.Reply) {
	h.storedTexts[history.System.Digest], h.storedTexts[history.Offered.Digest] = true, true

	// The walk stops at the first known prefix, because all shorter ones are then known too.
	for i := len(history.Chain) - 1; i >= 0; i-- {
		if _, ok := h.prefixByDigest[history.Chain[i]]; ok {
			break
		}
		h.prefixByDigest[history.Chain[i]] = messagePrefix{seq, i + 1}
	}

	h.outputs.add(outputText{seq, wire.VisibleText(reply.Text()), len(reply.Tools) == 0}, history.Copied)
	h.results.add(outputText{seq, history.Result, true}, false)
}

// longestKnownPrefix returns the longest prefix of a conversation that is already in the journal.
func (h *HistoryIndex) longestKnownPrefix(chain []uint64) messagePrefix {
	for i := len(chain) - 1; i >= 0; i-- {
		if p, ok := h.prefixByDigest[chain[i]]; ok {
			return p
		}
	}
	return messagePrefix{}
}

func rawMessages(messages []wire.Message) []json.RawMessage {
	raw := make([]json.RawMessage, len(messages))
	for i := range messages {
		raw[i] = JSON(messages[i].Raw)
	}
	return raw
}

// jsonArray joins values into a JSON array. It returns nil if there are none.
func jsonArray(values []json.RawMessage) json.RawMessage {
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
	if wire.ValidJSON(text) {
		return json.RawMessage(text)
	}
	quoted, _ := json.Marshal(laxjson.Original(text)) // a string can always be quoted
	return quoted
}
