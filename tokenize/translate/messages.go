package translate

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Messages holds the prompt fields of an Anthropic Messages request.
type Messages struct {
	System    union[block]    `json:"system"`
	Turns     []message       `json:"messages"`
	Tools     []messagesTool  `json:"tools"`
	Thinking  thinking        `json:"thinking"`
	Output    output          `json:"output_config"`
	Arguments json.RawMessage `json:"chat_template_kwargs"` // vLLM extension
}

type message struct {
	Role    string       `json:"role"`
	Content union[block] `json:"content"`
}

type thinking struct {
	Type string `json:"type"`
}

type output struct {
	Effort string `json:"effort"`
}

// block is a content block. Type determines which fields are set.
type block struct {
	Type     string          `json:"type"`
	Text     string          `json:"text"`
	Thinking string          `json:"thinking"`
	ID       string          `json:"id"`
	Name     string          `json:"name"`
	Input    json.RawMessage `json:"input"`
	Answers  string          `json:"tool_use_id"`
	Content  union[block]    `json:"content"` // tool_result only
}

type messagesTool struct {
	Name        string          `json:"name"`
	Description *string         `json:"description"`
	Schema      json.RawMessage `json:"input_schema"`
	Strict      *bool           `json:"strict"`
}

// Billing is the prefix of a per-request header in Claude Code's system prompt. It is stripped,
// because it would defeat prefix caching.
const Billing = "x-anthropic-billing-header"

// Chat converts the request. systemFirst moves later system messages to the front, as some
// templates require.
func (q *Messages) Chat(systemFirst bool) (*Chat, error) {
	system := ""
	if text := q.System.text; text != nil {
		system = *text
	} else {
		system = systemText(&q.System)
	}
	var turns []turn
	for i := range q.Turns {
		m := &q.Turns[i]
		if m.Role != "system" {
			more, err := m.turns()
			if err != nil {
				return nil, fieldError("messages", "[%d]: %v", i, err)
			}
			turns = append(turns, more...)
			continue
		}
		switch text := systemText(&m.Content); {
		case systemFirst:
			system += text
		case text != "":
			turns = append(turns, turn{Role: "system", Content: text})
		}
	}
	if system != "" {
		turns = append([]turn{{Role: "system", Content: system}}, turns...)
	}
	if turns == nil {
		return nil, fieldError("messages", " must hold at least one message")
	}
	tools, err := q.functions()
	if err != nil {
		return nil, err
	}
	effort := q.Output.Effort
	if q.Thinking.Type == "disabled" {
		effort = "none"
	}
	return chat(turns, tools, q.Arguments, effort), nil
}

// systemText concatenates the text of a system prompt, without the billing header.
func systemText(content *union[block]) string {
	if content.text != nil {
		content = &union[block]{list: []block{{Type: "text", Text: *content.text}}}
	}
	return join(content.list, "", func(b *block) string {
		if b.Type != "text" || strings.HasPrefix(b.Text, Billing) {
			return ""
		}
		return b.Text
	})
}

// turns converts a message to chat messages. Each tool result becomes its own message, before the
// user's other content.
func (m *message) turns() (list []turn, err error) {
	if m.Role != "user" && m.Role != "assistant" {
		return nil, fmt.Errorf("role must be user, assistant or system, but is %q", m.Role)
	}
	own := turn{Role: m.Role}
	if m.Content.text != nil {
		own.Content = *m.Content.text
		return []turn{own}, nil
	}
	var parts []textPart
	for i := range m.Content.list {
		switch b := &m.Content.list[i]; {
		case b.Type == "text":
			if b.Text != "" {
				parts = append(parts, textPart{"text", b.Text})
			}
		case b.Type == "thinking":
			thoughts := b.Thinking
			if own.Reasoning != nil {
				thoughts = *own.Reasoning + thoughts
			}
			own.Reasoning = &thoughts
		case b.Type == "redacted_thinking": // encrypted; ignored
		case b.Type == "tool_use":
			own.Calls = append(own.Calls, call{b.ID, "function", function{b.Name, object(b.Input)}})
		case b.Type == "tool_result" && m.Role == "user":
			text, err := b.result()
			if err != nil {
				return nil, err
			}
			list = append(list, turn{Role: "tool", Content: text, Answers: b.Answers})
		default:
			return nil, fmt.Errorf("content has a block of type %q, which the role %s does not support here; send it as text", b.Type, m.Role)
		}
	}
	switch len(parts) {
	case 0:
		if m.Role == "user" {
			return list, nil
		}
	case 1:
		own.Content = parts[0].Text
	default:
		own.Content = parts
	}
	return append(list, own), nil
}

// result returns the text of a tool's result.
func (b *block) result() (string, error) {
	if b.Content.text != nil {
		return *b.Content.text, nil
	}
	for _, part := range b.Content.list {
		if part.Type != "text" {
			return "", fmt.Errorf("a tool result has a block of type %s, but only text is supported", part.Type)
		}
	}
	return join(b.Content.list, "\n", func(part *block) string { return part.Text }), nil
}

// object returns the arguments of a tool call, or "{}" if they are missing.
func object(raw json.RawMessage) string {
	if len(raw) == 0 || string(raw) == "null" {
		return "{}"
	}
	return string(raw)
}

// functions converts the tools. It returns nil if there are none.
func (q *Messages) functions() (list []tool, err error) {
	for _, t := range q.Tools {
		var schema map[string]json.RawMessage
		if json.Unmarshal(t.Schema, &schema) != nil || schema == nil {
			return nil, fieldError("tools", ": the input_schema of %s must be an object", t.Name)
		}
		if _, ok := schema["type"]; !ok {
			t.Schema = withType(t.Schema, len(schema) == 0)
		}
		list = append(list, tool{"function", definition{t.Name, t.Description, t.Schema, t.Strict}})
	}
	return list, nil
}

// withType appends "type":"object" to a schema.
func withType(schema json.RawMessage, empty bool) json.RawMessage {
	const kind = `"type":"object"}`
	inner := strings.TrimSuffix(strings.TrimSpace(string(schema)), "}")
	if !empty {
		inner += ","
	}
	return json.RawMessage(inner + kind)
}
