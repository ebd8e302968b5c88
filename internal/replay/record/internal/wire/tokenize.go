package wire

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

// tokenizeFields are the chat request fields that affect tokenization. /tokenize accepts the same
// fields (vLLM 0.32).
var tokenizeFields = []string{"model", "tools", "chat_template", "chat_template_kwargs", "add_special_tokens"}

// TokenizePrompt returns the /tokenize request for a call's prompt, or nil if there is no such request, as for a
// Messages or Responses call with images, files or unknown items. systemFirst moves later system messages of
// Anthropic's API to the front.
func TokenizePrompt(api API, body []byte, systemFirst bool) []byte {
	return tokenizeRequest(api, body, nil, systemFirst)
}

// TokenizeWithReply is like TokenizePrompt, but appends reply. It returns nil for APIs without messages.
func TokenizeWithReply(api API, body []byte, reply json.RawMessage, systemFirst bool) []byte {
	if api == Completions || api == Generate {
		return nil
	}
	return tokenizeRequest(api, body, reply, systemFirst)
}

// WithToolResult adds a made-up result to a request of [TokenizeWithReply], since llama.cpp leaves out the tool
// calls of a final message. It returns nil for nil.
func WithToolResult(request []byte) []byte {
	messages := gjson.GetBytes(request, "messages")
	if !messages.IsArray() {
		return nil
	}

	result := marshal(map[string]string{
		"role":         "tool",
		"content":      "a",
		"tool_call_id": messages.Get("@reverse.0.tool_calls.0.id").Str,
	})
	end := messages.Index + len(messages.Raw) - len("]")
	return slices.Concat(request[:end], []byte(","), result, request[end:])
}

// WithTextAppended returns a message of [Reply.ChatMessage] whose text goes on with more.
func WithTextAppended(reply json.RawMessage, more string) json.RawMessage {
	if more == "" {
		return reply
	}
	return editReply(reply, func(m *chatTurn) { m.Content += more })
}

// WithoutReasoning returns a message of [Reply.ChatMessage] without its reasoning.
func WithoutReasoning(reply json.RawMessage) json.RawMessage {
	return editReply(reply, func(m *chatTurn) { m.Thoughts = "" })
}

func editReply(reply json.RawMessage, edit func(*chatTurn)) json.RawMessage {
	var m chatTurn
	if json.Unmarshal(reply, &m) != nil {
		return reply
	}
	edit(&m)
	return marshal(m)
}

// TokenizeText returns the /tokenize request for generated text.
func TokenizeText(model, text string) []byte {
	return marshal(map[string]any{"model": model, "prompt": text, "add_special_tokens": false})
}

// TokenizeAnswer returns the /tokenize request for a minimal conversation whose response is text.
func TokenizeAnswer(model, text string) []byte {
	return marshal(map[string]any{
		"model":                 model,
		"messages":              []chatTurn{{Role: "user", Content: "a"}, {Role: "assistant", Content: text}},
		"add_generation_prompt": false,
	})
}

// tokenizeRequest builds the /tokenize request for a call, and appends a non-nil reply as the last message. It returns
// nil if the call cannot be converted to such a request.
func tokenizeRequest(api API, body []byte, reply json.RawMessage, systemFirst bool) []byte {
	root, ok := jsonObject(nil).parse(body)
	if !ok {
		return nil
	}

	fields := map[string]any{}
	for _, name := range tokenizeFields {
		if v := root.get(name); isPresent(v) {
			fields[name] = rawJSON(v)
		}
	}

	if api == Completions {
		prompt := root.get("prompt")
		if prompt.IsArray() && !prompt.Get("1").Exists() {
			prompt = prompt.Get("0")
		}
		if prompt.Type != gjson.String {
			return nil
		}
		fields["prompt"] = prompt.Str
		return marshal(fields)
	}

	messages, converted, ok := asChat(api, root, body, systemFirst)
	if !ok || len(messages) == 0 {
		return nil
	}
	if converted.Tools != nil {
		fields["tools"] = converted.Tools
	}
	if len(converted.Arguments) > 0 {
		fields["chat_template_kwargs"] = converted.Arguments
	}

	// The client's settings for the end of the prompt apply only if no reply is appended.
	for _, name := range []string{"add_generation_prompt", "continue_final_message"} {
		if v := root.get(name); v.Exists() && reply == nil {
			fields[name] = rawJSON(v)
		}
	}
	if reply != nil {
		messages = append(messages, reply)
		fields["add_generation_prompt"] = false
	}

	for i, m := range messages {
		messages[i] = withBothReasoningFields(m)
	}
	fields["messages"] = messages
	return marshal(fields)
}

// withBothReasoningFields sets both reasoning and reasoning_content in a message. vLLM's /tokenize reads one,
// and templates read the other.
func withBothReasoningFields(m json.RawMessage) json.RawMessage {
	v := gjson.ParseBytes(m)
	reasoning, reasoningContent := v.Get("reasoning"), v.Get("reasoning_content")
	switch {
	case reasoning.Type == gjson.String && !reasoningContent.Exists():
		return withMember(m, "reasoning_content", reasoning)
	case reasoningContent.Type == gjson.String && !reasoning.Exists():
		return withMember(m, "reasoning", reasoningContent)
	}
	return m
}

// withMember adds a member to a non-empty object.
func withMember(m json.RawMessage, name string, v gjson.Result) json.RawMessage {
	return slices.Concat([]byte(`{"`+name+`":`+v.Raw+","), bytes.TrimLeft(m, " \t\r\n{"))
}

func rawJSON(v gjson.Result) json.RawMessage { return json.RawMessage(laxjson.Original(v.Raw)) }

func marshal(v any) []byte {
	text, _ := json.Marshal(v) // nil if a raw member is invalid JSON
	return text
}

// ParseTokenIDs returns the ids in a /tokenize or /render response, or nil. The list may be empty.
func ParseTokenIDs(response []byte) []uint32 {
	body, _ := jsonObject(nil).parse(response)
	for _, name := range []string{"tokens", "token_ids"} {
		if v := body.get(name); v.IsArray() {
			if ids, ok := appendIDs([]uint32{}, v.Raw); ok {
				return ids
			}
		}
	}
	return nil
}
