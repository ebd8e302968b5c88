package translate

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"strings"
)

type chatMessage struct {
	Role      string     `json:"role"`
	Reasoning *string    `json:"reasoning,omitempty"`
	Content   any        `json:"content,omitempty"` // a string or a list of parts
	Calls     []toolCall `json:"tool_calls,omitempty"`

	// Answers is the id of the tool call whose result this message holds.
	Answers string `json:"tool_call_id,omitempty"`
}

type toolCall struct {
	ID       string       `json:"id"`
	Type     string       `json:"type"`
	Function functionCall `json:"function"`
}

type functionCall struct {
	Name      string `json:"name"`
	Arguments string `json:"arguments"` // JSON
}

type textPart struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

type chatTool struct {
	Type     string             `json:"type"`
	Function functionDefinition `json:"function"`
}

type functionDefinition struct {
	Name        string          `json:"name"`
	Description *string         `json:"description,omitempty"`
	Parameters  json.RawMessage `json:"parameters,omitempty"` // a JSON schema
	Strict      *bool           `json:"strict,omitempty"`
}

type union[T any] struct {
	text *string
	list []T
}

var errUnion = errors.New("each input, system, content or output must be a string or a list of objects")

// UnmarshalJSON implements [json.Unmarshaler].
func (u *union[T]) UnmarshalJSON(raw []byte) error {
	raw = bytes.TrimSpace(raw)
	if len(raw) > 0 && raw[0] == '[' {
		return json.Unmarshal(raw, &u.list)
	}
	if json.Unmarshal(raw, &u.text) != nil {
		return errUnion
	}
	return nil
}

func newChat(messages []chatMessage, tools []chatTool, arguments json.RawMessage, effort string) *Chat {
	c := &Chat{Messages: mustMarshal(messages), Arguments: Arguments(arguments, effort, nil)}
	if tools != nil {
		c.Tools = mustMarshal(tools)
	}
	return c
}

// Arguments adds a request's reasoning effort and documents to its chat_template_kwargs, as
// vLLM 0.32 does in ChatCompletionRequest.build_chat_params. Each may be empty.
func Arguments(kwargs json.RawMessage, effort string, documents json.RawMessage) json.RawMessage {
	hasDocuments := bytes.HasPrefix(documents, []byte("[")) && json.Valid(documents)
	if effort == "" && !hasDocuments {
		return kwargs
	}

	merged := map[string]json.RawMessage{}
	if json.Unmarshal(kwargs, &merged) != nil || merged == nil {
		merged = map[string]json.RawMessage{}
	}

	if hasDocuments {
		merged["documents"] = documents
	}
	if effort != "" {
		merged["reasoning_effort"] = mustMarshal(effort)
		if _, ok := merged["enable_thinking"]; !ok {
			merged["enable_thinking"] = mustMarshal(effort != "none")
		}
	}
	return mustMarshal(merged)
}

func mustMarshal(v any) json.RawMessage {
	text, err := jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))
	if err != nil {
		panic(err) // unreachable: v holds only strings and valid JSON
	}
	return text
}

func joinTexts[T any](list []T, separator string, text func(*T) string) string {
	texts := make([]string, len(list))
	for i := range list {
		texts[i] = text(&list[i])
	}
	return strings.Join(texts, separator)
}
