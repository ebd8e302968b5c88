package record

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
)

// idLookup holds what is needed to find a finished call's token ids, if its response had none. The server's /tokenize
// or the local tokenizer then supplies them. A lookup can wait in the journal, as JSON.
type idLookup struct {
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
	// Stops holds the stop strings that may have ended the output, which a server counts but does not return.
	// AtStop is set if the response names one, and so rules out an end token.
	Stops  []string `json:"stops,omitempty"`
	AtStop bool     `json:"at_stop,omitempty"`
	// ShowsAll is set if Replies holds all that the model generated, with no hidden reasoning.
	ShowsAll bool `json:"shows_all,omitempty"`
	// The server's counts, which ids must match; -1 if there is none.
	PromptTokens int32 `json:"prompt_tokens"`
	OutputTokens int32 `json:"output_tokens"`
	// Known holds the call's ids as the journal has them already.
	// Prompt holds the ids of the whole prompt, if they are known.
	Known  journal.IDs  `json:"known"`
	Prompt []uint32     `json:"prompt,omitempty"`
	Images promptImages `json:"images,omitzero"`
	// Vital is set if a length of the call is unknown, so that the trace cannot have the call unless the lookup
	// succeeds.
	Vital bool `json:"vital,omitempty"`
	// Cancelled is set if the client left before the end of the response.
	Cancelled bool `json:"cancelled,omitempty"`

	credentials http.Header // the client's; not part of the JSON
}

// newIDLookup returns the lookup for a call, given its journal entry and the ids that are known so far.
func newIDLookup(c *call, entry *journal.Call, ids tokenIDs) *idLookup {
	reply := c.reply
	lookup := &idLookup{
		Seq:          c.seq,
		API:          c.api,
		Path:         c.path,
		Model:        c.request.Model,
		Body:         c.body,
		AtLimit:      reply.AtLimit(),
		ShowsAll:     reply.Ended && !reply.MayHideReasoning(),
		PromptTokens: reply.PromptTokens,
		OutputTokens: reply.OutputTokens,
		Prompt:       ids.input,
		Images:       ids.images,
		credentials:  credentialHeaders(c.header),
		Cancelled:    entry.Outcome == journal.Cancelled,
		Vital:        ids.lacksLength(entry.Input, entry.Output),
	}
	if entry.IDs != nil {
		lookup.Known = *entry.IDs
	}
	if !reply.Ended || c.request.Choices != 1 {
		lookup.OutputTokens = -1 // the count is partial or covers several choices
	}

	if reply.Ended {
		lookup.Replies = []json.RawMessage{reply.TrimmedMessage()}
		if lookup.OutputTokens >= 0 { // some servers keep the newline before a tool call in the text
			lookup.Replies = append(lookup.Replies, reply.ChatMessage())
		}

		// In a plain answer all white space is the model's own, so try the untrimmed text first. The count would not
		// reveal a wrong choice, because a word may be one token with or without a space.
		if len(reply.Tools) == 0 && !reply.Reasoned() {
			slices.Reverse(lookup.Replies)
		}
	}

	if len(reply.Tools) == 0 {
		lookup.Text = reply.Text()
		lookup.setStops(reply.StopString)
	}
	return lookup
}

// setStops sets Stops and AtStop. named is the stop string that the response names, or "".
func (l *idLookup) setStops(named string) {
	if l.AtLimit || l.OutputTokens < 0 { // only the count can confirm a stop string
		return
	}

	for _, stop := range laxjson.Get([]byte(l.Body), "[stop,stop_sequences]|@flatten").Array() {
		if stop.Str != "" {
			l.Stops = append(l.Stops, strings.Clone(stop.Str))
		}
	}
	if slices.Contains(l.Stops, named) {
		l.Stops, l.AtStop = []string{named}, true
	}
}

// replyHas reports whether the response, as a chat message, has a member.
func (l *idLookup) replyHas(member string) bool {
	return len(l.Replies) > 0 && gjson.GetBytes(l.Replies[0], member).Exists()
}

// sizeBytes is an estimate that counts only the large fields.
func (l *idLookup) sizeBytes() int {
	n := len(l.Body) + len(l.Text) + len(l.Known.Own) + len(l.Known.Output) + 4*len(l.Prompt)
	for _, r := range l.Replies {
		n += len(r)
	}
	return n
}

func credentialHeaders(header http.Header) (credentials http.Header) {
	for name, values := range header {
		if isSecret(name) {
			if credentials == nil {
				credentials = http.Header{}
			}
			credentials[name] = values
		}
	}
	return credentials
}
