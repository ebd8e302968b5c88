package record

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// lookup is what it takes to find the missing ids of a finished call. It can wait in the journal. A lookup is needed if
// the response had no token ids: the server's /tokenize or the local tokenizer then supplies them.
type lookup struct {
	Seq   int64           `json:"seq"`
	API   wire.API        `json:"api"`
	Path  string          `json:"path"`
	Model string          `json:"model,omitempty"`
	Body  json.RawMessage `json:"body"`
	// Replies holds the forms of a complete response as a chat message, and Text a response that has
	// no tool calls.
	Replies []json.RawMessage `json:"replies,omitempty"`
	Text    string            `json:"text,omitempty"`
	AtLimit bool              `json:"at_limit,omitempty"`
	// The server's counts, which ids must match; -1 if there is none.
	PromptTokens int32 `json:"prompt_tokens"`
	OutputTokens int32 `json:"output_tokens"`
	// Known holds the ids that are in the journal, and Prompt the whole prompt if it is among them.
	Known  journal.IDs  `json:"known"`
	Prompt []uint32     `json:"prompt,omitempty"`
	Images promptImages `json:"images,omitzero"`
	// Vital is set if the trace cannot have the call without the lookup, as a length is unknown.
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
		if len(a.Tools) == 0 && !a.Reasoned() { // all white space is the model's, and a word may be one token with or without it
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
