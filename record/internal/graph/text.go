package graph

import (
	"encoding/json"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/record/internal/chathistory"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// text is a call's conversation as a trace stores it: the messages that are new relative to another
// call, and the reply.
type text struct {
	API     string `json:"api"`
	Extends string `json:"extends,omitempty"` // the call whose first Keep messages it begins with
	Keep    int    `json:"keep,omitempty"`
	// System holds the leading system messages and Tools the tool definitions. If absent, they are
	// inherited from Extends.
	System   json.RawMessage   `json:"system,omitempty"`
	Tools    json.RawMessage   `json:"tools,omitempty"`
	Messages []json.RawMessage `json:"messages,omitempty"`
	Prompt   string            `json:"prompt,omitempty"`
	Reply    json.RawMessage   `json:"reply,omitempty"`
	// Hidden counts the reply's tokens of reasoning, if it withholds them or has only their summary.
	Hidden int32 `json:"hidden_reasoning,omitempty"`
	// Previous is the call whose conversation the server holds and continues, or the id of its response if the
	// call is unknown. Conversation is the server's id for it, if the request names that instead.
	Previous     string `json:"previous,omitempty"`
	Conversation string `json:"conversation,omitempty"`
	// SamplingVersion says which sampling parameters the recorder kept: see wire.SamplingVersion.
	SamplingVersion int `json:"sampling_version,omitempty"`
}

// text returns a call's conversation for the trace, or nil. The journal stores messages relative to any earlier call,
// but the trace stores them relative to the call's predecessor in its task. call is it.call with its text loaded.
func (c *journalReader) text(it *pendingNode, call *journal.Call) (json.RawMessage, error) {
	t := call.Talk
	hasText := t != nil && (len(t.Messages) > 0 || t.Prompt != "" || t.Reply != nil)
	if !hasText {
		return nil, nil
	}
	kept := text{API: call.API, Prompt: t.Prompt, Reply: t.Reply, Hidden: call.Hidden, Conversation: call.Who.Conversation}
	kept.SamplingVersion = call.SamplingVersion
	o := it.followed()
	if o != nil && o.call.Talk != nil {
		kept.Keep = lists.CommonPrefixLen(it.call.Talk.Joined().Chain, o.call.Talk.Joined().Chain)
	}
	if kept.Keep > 0 {
		kept.Extends = o.id
		kept.System, kept.Tools = c.changed(t.System, o.call.Talk.System), c.changed(t.Offered, o.call.Talk.Offered)
	} else {
		kept.System, kept.Tools = c.shared(t.System.Digest), c.shared(t.Offered.Digest)
	}
	kept.Previous, kept.Messages = call.Who.Previous, t.Messages
	if it.matchedBy == Response {
		kept.Previous = it.continues.id
	}
	if kept.Keep != t.Keep {
		kept.Messages = c.messages(it, call, kept.Keep)
	}
	return json.Marshal(kept)
}

// changed returns a shared text if it differs from before, or an empty list if it was removed.
func (c *journalReader) changed(now, before journal.Shared) json.RawMessage {
	switch {
	case now.Digest == before.Digest:
		return nil
	case now.Digest == 0:
		return json.RawMessage("[]")
	}
	return c.shared(now.Digest)
}

// messages returns the messages of a call from index first on. The journal omits a call's first Keep messages, so they
// are fetched from the call Base, and so on. Missing messages are null. call is it.call with its text loaded.
func (c *journalReader) messages(it *pendingNode, call *journal.Call, first int) []json.RawMessage {
	all := slices.Repeat([]json.RawMessage{json.RawMessage("null")}, max(first, len(it.call.Talk.Joined().Chain)))
	end := len(all)
	for range len(c.bySeq) { // bounded, in case a damaged journal has a cycle
		from := min(max(0, call.Talk.Keep), end)
		copy(all[from:end], call.Talk.Messages)
		end = from
		base := c.bySeq[call.Talk.Base]
		if end <= first || base == nil || base.call.Talk == nil {
			break
		}
		call = c.loader.Text(base.call)
	}
	return all[first:]
}

// resultOf returns the result of a tool call in messages, or nil. It knows the forms of the chat, Responses and
// Anthropic APIs.
func resultOf(messages []json.RawMessage, id string) json.RawMessage {
	for _, m := range slices.Backward(messages) {
		v := gjson.ParseBytes(m)
		switch {
		case v.Get("tool_call_id").Str == id, v.Get("role").Str == "function" && v.Get("name").Str == id:
			return chathistory.JSON(v.Get("content").Raw)
		case wire.CallID(v).Str == id && v.Get("output").Exists():
			return chathistory.JSON(v.Get("output").Raw)
		}
		var found json.RawMessage
		v.Get("content").ForEach(func(_, block gjson.Result) bool {
			if block.Get("tool_use_id").Str == id {
				found = chathistory.JSON(block.Get("content").Raw)
			}
			return found == nil
		})
		if found != nil {
			return found
		}
	}
	return nil
}
