package translate

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
)

// turn is a message of the chat API.
type turn struct {
	Role      string  `json:"role"`
	Reasoning *string `json:"reasoning,omitempty"`
	Content   any     `json:"content,omitempty"` // a string or a list of parts
	Calls     []call  `json:"tool_calls,omitempty"`
	Answers   string  `json:"tool_call_id,omitempty"`
}

type call struct {
	ID       string   `json:"id"`
	Type     string   `json:"type"`
	Function function `json:"function"`
}

type function struct {
	Name      string `json:"name"`
	Arguments string `json:"arguments"` // JSON
}

// textPart is a text content part.
type textPart struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

// tool is a tool definition in the chat API.
type tool struct {
	Type     string     `json:"type"`
	Function definition `json:"function"`
}

type definition struct {
	Name        string          `json:"name"`
	Description *string         `json:"description,omitempty"`
	Parameters  json.RawMessage `json:"parameters,omitempty"` // a JSON schema
	Strict      *bool           `json:"strict,omitempty"`
}

// union is a field that holds either a string or a list.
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

// chat assembles a Chat.
func chat(turns []turn, tools []tool, arguments json.RawMessage, effort string) *Chat {
	c := &Chat{Messages: marshal(turns), Arguments: Arguments(arguments, effort, nil)}
	if tools != nil {
		c.Tools = marshal(tools)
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
	given := map[string]json.RawMessage{}
	if json.Unmarshal(kwargs, &given) != nil || given == nil {
		given = map[string]json.RawMessage{}
	}
	if hasDocuments {
		given["documents"] = documents
	}
	if effort != "" {
		given["reasoning_effort"] = marshal(effort)
		if _, ok := given["enable_thinking"]; !ok {
			given["enable_thinking"] = marshal(effort != "none")
		}
	}
	return marshal(given)
}

func marshal(v any) json.RawMessage {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err) // unreachable: v holds only strings and valid JSON
	}
	return bytes.TrimSpace(b.Bytes())
}

// join maps list to strings and joins them.
func join[T any](list []T, between string, text func(*T) string) string {
	texts := make([]string, len(list))
	for i := range list {
		texts[i] = text(&list[i])
	}
	return strings.Join(texts, between)
}
