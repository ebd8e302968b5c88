package record

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// lookup holds what is needed to find a finished call's token ids, if its response had none. The server's /tokenize or
// the local tokenizer then supplies them. A lookup can wait in the journal, as JSON.
type lookup struct {
	Seq   int64           `json:"seq"`
	API   wire.API        `json:"api"`
	Path  string          `json:"path"`
	Model string          `json:"model,omitempty"`
	Body  json.RawMessage `json:"body"`
	// Replies holds a complete response as a chat message, with and without the white space around its text, in the
	// order in which to try them. Text is the response's text if it has no tool calls.
	Replies []json.RawMessage `json:"replies,omitempty"`
	Text    string            `json:"text,omitempty"`
	AtLimit bool              `json:"at_limit,omitempty"`
	// The server's counts, which ids must match; -1 if there is none.
	PromptTokens int32 `json:"prompt_tokens"`
	OutputTokens int32 `json:"output_tokens"`
	// Known holds the call's ids that the journal has already, and Prompt the ids of the whole prompt if it has those.
	Known  journal.IDs  `json:"known"`
	Prompt []uint32     `json:"prompt,omitempty"`
	Images promptImages `json:"images,omitzero"`
	// Vital is set if a length of the call is unknown, so that the trace cannot have the call unless the lookup
	// succeeds.
	Vital bool `json:"vital,omitempty"`

	header http.Header // the client's credentials
}

// newLookup describes a call that has the journal entry e and the ids found.
func newLookup(c *call, e *journal.Call, found ids) *lookup {
	a := c.reply
	l := &lookup{
		Seq: c.seq, API: c.api, Path: c.path, Model: c.request.Model, Body: c.body, AtLimit: a.AtLimit(),
		PromptTokens: a.PromptTokens, OutputTokens: a.OutputTokens,
		Prompt: found.input, Images: found.images, header: credentials(c.header),
		Vital: found.lacksLength(e.Input, e.Output),
	}
	if e.IDs != nil {
		l.Known = *e.IDs
	}
	if !a.Ended || c.request.Choices != 1 {
		l.OutputTokens = -1 // the count is partial or covers several choices
	}
	if a.Ended {
		l.Replies = []json.RawMessage{a.TrimmedMessage()}
		if l.OutputTokens >= 0 { // some servers keep the newline before a tool call in the text
			l.Replies = append(l.Replies, a.ChatMessage())
		}
		// In a plain answer all white space is the model's own, so try the untrimmed text first. The count would not
		// reveal a wrong choice, because a word may be one token with or without a space.
		if len(a.Tools) == 0 && !a.Reasoned() {
			slices.Reverse(l.Replies)
		}
	}
	if len(a.Tools) == 0 {
		l.Text = a.Text()
	}
	return l
}

// size estimates a lookup's memory in bytes.
func (l *lookup) size() int {
	n := len(l.Body) + len(l.Text) + len(l.Known.Own) + len(l.Known.Output) + 4*len(l.Prompt)
	for _, r := range l.Replies {
		n += len(r)
	}
	return n
}

// credentials returns the headers that hold credentials, or nil.
func credentials(all http.Header) (h http.Header) {
	for name, values := range all {
		if isSecret(name) {
			if h == nil {
				h = http.Header{}
			}
			h[name] = values
		}
	}
	return h
}
