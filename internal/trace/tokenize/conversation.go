package tokenize

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
)

// message has the fields that vLLM passes to a chat template, in the same order (vLLM
// renderers/chat_utils.py).
type message struct {
	Role       string          `json:"role"`
	Content    json.RawMessage `json:"content"`
	ToolCalls  []toolCall      `json:"tool_calls,omitempty"`        // assistant only
	Reasoning  *string         `json:"reasoning,omitempty"`         // assistant only
	Thoughts   *string         `json:"reasoning_content,omitempty"` // alias of Reasoning
	ToolCallID *string         `json:"tool_call_id,omitempty"`      // tool only
	Name       *string         `json:"name,omitempty"`
}

type toolCall struct {
	ID       string `json:"id"`
	Function struct {
		Arguments json.RawMessage `json:"arguments"`
		Name      string          `json:"name"`
	} `json:"function"`
	Type string `json:"type"`
}

type toolDefinition struct {
	Type     string `json:"type"`
	Function struct {
		Name        string          `json:"name"`
		Description *string         `json:"description"`
		Parameters  json.RawMessage `json:"parameters"`
		Strict      *bool           `json:"strict,omitempty"`
	} `json:"function"`
}

type contentPart struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

// templateFeatures describes the inputs that a chat template accepts.
type templateFeatures struct {
	acceptsParts     bool // content as a list of parts
	acceptsDeveloper bool // the developer role
}

// Normalize converts messages and tools as vLLM does for a template that accepts only string
// content. It joins content parts with newlines, parses tool call arguments into objects, and drops
// fields that templates do not see. t is nil if there are no tools.
func Normalize(messages, tools json.RawMessage) (m, t json.RawMessage, err error) {
	return templateFeatures{}.normalize(messages, tools)
}

func (f templateFeatures) normalize(messages, tools json.RawMessage) (json.RawMessage, json.RawMessage, error) {
	var list []message
	if err := decodeClientJSON(messages, &list); err != nil {
		return nil, nil, fmt.Errorf("messages: %w", err)
	}
	list, err := f.normalizeMessages(list)
	if err != nil {
		return nil, nil, err
	}

	tools, err = normalizeTools(tools)
	if err != nil {
		return nil, nil, err
	}
	return mustMarshal(list), tools, nil
}

func (f templateFeatures) normalizeMessages(list []message) ([]message, error) {
	// For a template without the developer role, such messages are merged into the system message, which needs their
	// content as strings.
	mergeSystem := !f.acceptsDeveloper && slices.ContainsFunc(list, func(m message) bool { return m.Role == "developer" })
	for i := range list {
		if err := list[i].normalize(f.acceptsParts && !(mergeSystem && list[i].isSystem())); err != nil {
			return nil, fmt.Errorf("messages: %w", err)
		}
	}
	if mergeSystem {
		list = withSystemFirst(list)
	}
	return list, nil
}

func normalizeTools(tools json.RawMessage) (json.RawMessage, error) {
	if len(tools) == 0 || string(tools) == "null" {
		return nil, nil
	}

	var definitions []toolDefinition
	if err := decodeClientJSON(tools, &definitions); err != nil {
		return nil, fmt.Errorf("tools: %w", err)
	}

	for i := range definitions {
		if definitions[i].Function.Name == "" {
			return nil, fmt.Errorf("tools[%d] has no function.name", i)
		}
		definitions[i].Type = "function"
	}
	return mustMarshal(definitions), nil
}

// decodeClientJSON returns errors that do not mention Go types.
func decodeClientJSON(text json.RawMessage, into any) error {
	err := jsonfield.Unmarshal(text, into)
	typeErr, isTypeErr := errors.AsType[*json.UnmarshalTypeError](err)

	switch {
	case isTypeErr && typeErr.Field != "":
		return fmt.Errorf("%s cannot be a JSON %s in the chat API", typeErr.Field, typeErr.Value)
	case isTypeErr:
		return errors.New("the value must be a list of objects")
	default:
		return err
	}
}

func mustMarshal(v any) json.RawMessage {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // unreachable: v holds only strings and valid JSON
	}
	return text
}

// normalize prepares m for a template. keepParts is set if the template accepts lists of parts.
func (m *message) normalize(keepParts bool) error {
	if m.Role == "" {
		return errors.New("a message has no role")
	}
	if err := m.readContent(keepParts && m.Role != "tool"); err != nil {
		return err
	}

	// Drop the fields that do not belong to the message's role.
	if m.Role != "tool" {
		m.ToolCallID = nil
	}
	m.Thoughts = m.Reasoning
	if m.Role != "assistant" {
		m.ToolCalls = nil
		m.Reasoning = nil
		m.Thoughts = nil
	}

	for i := range m.ToolCalls {
		c := &m.ToolCalls[i]
		c.Function.Arguments, c.Type = argumentsObject(c.Function.Arguments), "function"
	}
	return nil
}

// readContent converts the content to a string. If keepParts is set, a list stays a list.
func (m *message) readContent(keepParts bool) error {
	var text string
	if len(m.Content) == 0 || json.Unmarshal(m.Content, &text) == nil {
		m.Content = mustMarshal(m.stripBillingHeader(text))
		return nil
	}

	var list []contentPart
	if json.Unmarshal(m.Content, &list) != nil {
		return errors.New("content must be a string or a list of parts")
	}

	rawParts := gjson.ParseBytes(m.Content).Array()
	var texts, keptParts []string
	for i, p := range list {
		if p.Type != "text" {
			return fmt.Errorf("content has a part of type %s, but only text is supported", p.Type)
		}

		rawPart := rawParts[i].Raw
		stripped := m.stripBillingHeader(p.Text)
		if stripped != p.Text {
			if stripped == "" { // vLLM drops a part that holds only the header
				continue
			}
			rawPart = withText(rawPart, stripped)
		}
		texts = append(texts, stripped)
		keptParts = append(keptParts, rawPart)
	}

	if keepParts {
		m.Content = json.RawMessage("[" + strings.Join(keptParts, ",") + "]")
	} else {
		m.Content = mustMarshal(strings.Join(texts, "\n"))
	}
	return nil
}

// withText replaces the text in a content part's JSON. The other fields keep their order.
func withText(rawPart, text string) string {
	old := gjson.Get(rawPart, "text")
	if !old.Exists() { // encoding/json also matches "Text"
		return rawPart
	}
	return rawPart[:old.Index] + string(mustMarshal(text)) + rawPart[old.Index+len(old.Raw):]
}

// stripBillingHeader removes the per-request line that Claude Code prepends to its system prompt.
func (m *message) stripBillingHeader(text string) string {
	if m.Role == "system" && strings.HasPrefix(text, "x-anthropic-billing-header") {
		_, text, _ = strings.Cut(text, "\n")
	}
	return text
}

// argumentsObject parses a tool's JSON arguments. Anything but an object becomes an empty object.
func argumentsObject(arguments json.RawMessage) json.RawMessage {
	var text string
	if json.Unmarshal(arguments, &text) == nil {
		arguments = json.RawMessage(text)
	}

	var members map[string]json.RawMessage
	if json.Unmarshal(arguments, &members) != nil || members == nil {
		return json.RawMessage("{}")
	}
	return arguments
}

func (m *message) isSystem() bool { return m.Role == "system" || m.Role == "developer" }

// withSystemFirst merges the text of system and developer messages into a leading system message.
func withSystemFirst(list []message) []message {
	var systemTexts []string
	var others []message
	for _, m := range list {
		var text string
		switch {
		case !m.isSystem():
			others = append(others, m)
		case json.Unmarshal(m.Content, &text) == nil && text != "":
			systemTexts = append(systemTexts, text)
		}
	}
	return append([]message{{Role: "system", Content: mustMarshal(strings.Join(systemTexts, "\n\n"))}}, others...)
}
