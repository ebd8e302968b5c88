package translate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
)

// Responses holds the prompt fields of an OpenAI Responses request.
type Responses struct {
	Instructions string          `json:"instructions"`
	Input        *union[item]    `json:"input"`
	Tools        []responsesTool `json:"tools"`
	Reasoning    output          `json:"reasoning"`
	Arguments    json.RawMessage `json:"chat_template_kwargs"` // vLLM extension
}

// item is an input item. Type determines which fields are set.
type item struct {
	Type      string          `json:"type"` // "" is a message
	Role      string          `json:"role"`
	Status    string          `json:"status"`
	Content   union[textPart] `json:"content"`
	Summary   []textPart      `json:"summary"`
	Encrypted string          `json:"encrypted_content"`
	CallID    string          `json:"call_id"`
	Namespace string          `json:"namespace"`
	Name      string          `json:"name"`
	Arguments string          `json:"arguments"`
	Input     string          `json:"input"`
	Output    union[textPart] `json:"output"`
}

// Chat converts the request. It merges consecutive assistant items into one message where possible.
func (q *Responses) Chat() (*Chat, error) {
	var list []turn
	if q.Instructions != "" {
		list = append(list, turn{Role: "system", Content: q.Instructions})
	}
	input := cmp.Or(q.Input, &union[item]{})
	if input.text != nil {
		list = append(list, turn{Role: "user", Content: *input.text})
	}
	for i := range input.list {
		next, err := input.list[i].turn()
		if err != nil {
			return nil, fieldError("input", "[%d]: %v", i, err)
		}
		if n := len(list); n == 0 || !list[n-1].merge(&next) {
			list = append(list, next)
		}
	}
	if n := len(input.list); n > 0 {
		if s := input.list[n-1].Status; s == "in_progress" || s == "incomplete" {
			return nil, fieldError("input", "[%d] has the status %s, but an output cannot be continued", n-1, s)
		}
	}
	if list == nil {
		return nil, fieldError("input", " must hold at least one message")
	}
	tools, err := functions(nil, "", q.Tools)
	if err != nil {
		return nil, err
	}
	return chat(list, tools, q.Arguments, q.Reasoning.Effort), nil
}

// merge merges the assistant message next into t and reports whether that was possible.
func (t *turn) merge(next *turn) bool {
	switch {
	case t.Role != "assistant" || next.Role != "assistant":
		return false
	case next.Calls != nil:
		t.Calls = append(t.Calls, next.Calls...)
	case next.Reasoning != nil && t.Reasoning == nil:
		t.Reasoning = next.Reasoning
	case next.Content != nil && t.Content == nil:
		t.Content = next.Content
	default:
		return false
	}
	return true
}

// turn converts an item to a chat message.
func (it *item) turn() (t turn, err error) {
	switch it.Type {
	case "", "message":
		if it.Role == "" {
			return t, errors.New("the message has no role")
		}
		t = turn{Role: it.Role}
		t.Content, err = text(&it.Content)
		if parts := it.Content.list; it.Role == "assistant" && len(parts) > 0 {
			t.Content = parts[0].Text // vLLM reads only the first part
		}
	case "reasoning":
		if it.Encrypted != "" {
			return t, errors.New("encrypted_content is not supported")
		}
		thoughts := ""
		for _, parts := range [][]textPart{it.Summary, it.Content.list} {
			if len(parts) > 0 {
				thoughts = parts[0].Text
			}
		}
		t = turn{Role: "assistant", Reasoning: &thoughts}
	case "function_call":
		t = toolCallTurn(it.CallID, inNamespace(it.Namespace, it.Name), it.Arguments)
	case "custom_tool_call":
		t = toolCallTurn(it.CallID, it.Name, string(marshal(map[string]string{"input": it.Input})))
	case "function_call_output", "custom_tool_call_output":
		t = turn{Role: "tool", Answers: it.CallID}
		t.Content, err = text(&it.Output)
	default:
		err = fmt.Errorf("the item has the type %s, but only messages, function calls and their outputs are supported", it.Type)
	}
	return t, err
}

// toolCallTurn returns an assistant message that calls a tool.
func toolCallTurn(id, name, arguments string) turn {
	return turn{Role: "assistant", Calls: []call{{id, "function", function{name, arguments}}}}
}

// text converts content to a string or a list of text parts.
func text(content *union[textPart]) (any, error) {
	if content.text != nil {
		return *content.text, nil
	}
	parts := make([]textPart, len(content.list))
	for i, p := range content.list {
		switch p.Type {
		case "text", "input_text", "output_text":
		default:
			return nil, fmt.Errorf("content has a part of type %s, but only text is supported", p.Type)
		}
		parts[i] = textPart{"text", p.Text}
	}
	return parts, nil
}

type responsesTool struct {
	Type        string          `json:"type"`
	Name        string          `json:"name"`
	Description *string         `json:"description"`
	Parameters  json.RawMessage `json:"parameters"`
	Strict      *bool           `json:"strict"`
	Tools       []responsesTool `json:"tools"` // the members of a namespace
	Format      struct {
		Type string `json:"type"`
	} `json:"format"` // input format of a custom tool
}

// freeform is the schema of a tool that takes any text.
const freeform = `{"type":"object","properties":{"input":{"type":"string","description":"The freeform text payload for this tool."}},` +
	`"required":["input"],"additionalProperties":false}`

// functions appends the function and custom tools to list, prefixed with their namespace. It skips
// built-in tools, which the server runs itself.
func functions(list []tool, namespace string, tools []responsesTool) ([]tool, error) {
	for _, t := range tools {
		name := inNamespace(namespace, t.Name)
		switch {
		case t.Type == "namespace" && namespace == "":
			var err error
			list, err = functions(list, t.Name, t.Tools)
			if err != nil {
				return nil, err
			}
		case t.Type == "custom" && t.Format.Type == "grammar":
			return nil, fieldError("tools", ": the custom tool %s has a grammar as its format, which is not supported", t.Name)
		case t.Type == "custom" && namespace == "":
			list = append(list, tool{"function", definition{name, t.Description, json.RawMessage(freeform), nil}})
		case t.Type == "function":
			list = append(list, tool{"function", definition{name, t.Description, t.Parameters, t.Strict}})
		}
	}
	return list, nil
}

// inNamespace returns the qualified tool name that the model sees.
func inNamespace(namespace, name string) string {
	if namespace == "" {
		return name
	}
	return namespace + "__" + name
}
