package wire

import (
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/tokenize/translate"
)

// anthropic is Anthropic's messages API, also as vLLM serves it.
var anthropic = dialect{
	path: "/v1/messages",
	request: func(body object, r *Request) {
		if system := body.get("system"); system.Exists() && system.Type != gjson.Null {
			r.add(Message{Role: System, Raw: system.Raw, digest: inputDigest(System, withoutBilling(system), r.salt)})
		}
		body.get("messages").ForEach(func(_, m gjson.Result) bool {
			r.add(anthropicMessage(m, r.salt))
			return true
		})
		r.Previous = previousMessage(body)
		if id, ok := sessionOf(body.get("metadata").Get("user_id").Str); ok && r.Session == "" {
			r.Session, r.Field = id, "metadata.user_id"
		}
	},
	parseResponse: func(body object, a *Reply) {
		a.head(body)
		a.addUsage(body.get("usage"))
		index := int64(0)
		body.get("content").ForEach(func(_, block gjson.Result) bool {
			a.block(index, block)
			index++
			return true
		})
		setString(&a.Finish, body.get("stop_reason"))
		a.restoreAbortReason()
	},
	event: anthropicEvent,
}

// previousMessage returns the id of the response whose thread on the server a request continues, or ""
// (BetaThreadContinueParams in Anthropic's SDK 2.25). The field of the same name under "diagnostics" holds no state.
func previousMessage(body object) string { return body.get("thread").Get("previous_message_id").Str }

// anthropicMessage reads a message of a conversation.
func anthropicMessage(v gjson.Result, salt uint64) Message {
	m := Message{Role: User, Raw: v.Raw}
	content := v.Get("content")
	if v.Get("role").Str == "assistant" {
		s := assistantTurn{text: textOf(content)}
		for _, b := range content.Array() {
			if b.Get("type").Str == "tool_use" {
				s.call(b.Get("id"), b.Get("input"))
				s.note(b.Get("name"))
			}
		}
		s.noteParts(content)
		return s.message(v.Raw, salt)
	}
	if v.Get("role").Str == "system" {
		m.Role = System
	}
	if content.IsArray() {
		content.ForEach(func(_, b gjson.Result) bool {
			if b.Get("type").Str == "tool_result" {
				m.Role = Tool
				m.addResult(b.Get("tool_use_id"))
			}
			return true
		})
	}
	m.digest = inputDigest(m.Role, v, salt)
	return m
}

// withoutBilling removes the billing block, which the model does not see, from a system prompt.
func withoutBilling(system gjson.Result) gjson.Result {
	if !strings.Contains(system.Raw, translate.Billing) || !system.IsArray() {
		return system
	}
	var parts []string
	system.ForEach(func(_, p gjson.Result) bool {
		if !strings.HasPrefix(p.Get("text").Str, translate.Billing) {
			parts = append(parts, p.Raw)
		}
		return true
	})
	return gjson.Parse("[" + strings.Join(parts, ",") + "]")
}

// sessionOf extracts the session from Claude Code's user id, which is either "user_…_session_<id>"
// or a JSON object with session_id.
func sessionOf(user string) (string, bool) {
	if v := gjson.Get(user, "session_id"); strings.HasPrefix(user, "{") && v.Str != "" {
		return v.Str, true
	}
	_, id, ok := strings.Cut(user, "_session_")
	return id, ok && id != ""
}

// block parses a content block, or the start of one.
func (a *Reply) block(index int64, b gjson.Result) {
	switch kind := b.Get("type").Str; kind {
	case "text":
		a.addText(b.Get("text"))
	case "thinking":
		a.addReasoning(b.Get("thinking"))
		a.thought = true
	case "tool_use", "server_tool_use", "mcp_tool_use":
		a.tool(index, b.Get("id"), b.Get("name"), b.Get("input")).Server = kind != "tool_use"
	case "compaction":
		a.addReasoning(b.Get("content"))
	case "redacted_thinking":
		a.content = true
		a.thought = true
	}
}

// restoreAbortReason completes a message that has ended. vLLM 0.32 makes a message of a chat completion, whose id it keeps,
// and gives an aborted one no stop reason (_to_anthropic_stop_reason).
func (a *Reply) restoreAbortReason() {
	if a.Finish == "" && strings.HasPrefix(a.ID, "chatcmpl-") {
		a.Finish = "abort"
	}
}

// anthropicEvent parses a stream event.
func anthropicEvent(data object, a *Reply) {
	switch data.get("type").Str {
	case "message_start":
		m := object(nil).read(data.get("message"))
		a.head(m)
		a.addUsage(m.get("usage"))
	case "content_block_start":
		a.block(data.get("index").Int(), data.get("content_block"))
	case "content_block_delta":
		d := data.get("delta")
		a.addText(d.Get("text"))
		a.addReasoning(firstOf(d, "thinking", "content"))
		if args := d.Get("partial_json"); args.Exists() {
			a.tool(data.get("index").Int(), gjson.Result{}, gjson.Result{}, args)
		}
	case "message_delta":
		setString(&a.Finish, data.get("delta").Get("stop_reason"))
		a.addUsage(data.get("usage"))
	case "message_stop":
		a.restoreAbortReason()
		a.Ended = true
	}
}
