package serve

import (
	"encoding/json"
	"errors"
	"sync"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/tokenize/translate"
)

// conversation holds the request fields that determine a chat prompt.
type conversation struct {
	Messages   json.RawMessage `json:"messages"`
	Tools      json.RawMessage `json:"tools"`
	ToolChoice json.RawMessage `json:"tool_choice"`
	Template   json.RawMessage `json:"chat_template"`
	Arguments  json.RawMessage `json:"chat_template_kwargs"`
	Special    *lenientBool    `json:"add_special_tokens"`
	Generate   *lenientBool    `json:"add_generation_prompt"`
	Continue   lenientBool     `json:"continue_final_message"`
	Effort     string          `json:"reasoning_effort"`
	Documents  json.RawMessage `json:"documents"`
}

// chatPrompt validates, renders and tokenizes a conversation.
func (s *Server) chatPrompt(q *conversation, images []promptImage) ([]uint32, *apiError) {
	switch {
	case !isSet(q.Messages) || string(q.Messages) == "[]":
		return nil, refuse("messages", "messages must hold at least one message.")
	case string(q.Tools) == "[]":
		return nil, refuse("tools", "`tools` must not be an empty array. Either provide at least one tool or omit the field entirely.")
	case isSet(q.ToolChoice) && string(q.ToolChoice) != `"none"` && !isSet(q.Tools):
		return nil, refuse("tool_choice", "When using `tool_choice`, `tools` must be set.")
	case isSet(q.Template):
		return nil, refuse("chat_template", "chat_template is not supported, because this server uses only its tokenizer's template.")
	case bool(q.Continue):
		return nil, refuse("continue_final_message", "continue_final_message is not supported")
	case q.Special != nil && bool(*q.Special):
		return nil, refuse("add_special_tokens", "add_special_tokens is not supported for messages: the template adds them")
	}
	addsGenerationPrompt := q.Generate == nil || bool(*q.Generate)
	arguments := translate.Arguments(q.Arguments, q.Effort, q.Documents)
	ids, err := s.options.Tokenizer.Chat(q.Messages, q.Tools, arguments, addsGenerationPrompt)
	if err != nil {
		return nil, refuse("messages", "%s", usererr.Of(err).OneLine())
	}
	return s.withImages(ids, images)
}

// chatCalls builds the calls for a conversation from any of the chat-like APIs.
func (s *Server) chatCalls(c *call, conv *conversation, trunc *truncation, q *sampling) ([]*call, *apiError) {
	prompt, f := s.chatPrompt(conv, c.images)
	if f == nil {
		prompt, f = s.truncate(prompt, trunc)
	}
	if f != nil {
		return nil, f
	}
	return s.choices(c, [][]uint32{prompt}, q, &q.Xargs, true)
}

// translated converts the result of package translate to a conversation or an API error.
func translated(c *translate.Chat, err error) (*conversation, *apiError) {
	if wrong := (*translate.Error)(nil); errors.As(err, &wrong) {
		return nil, refuse(wrong.Field, "%s", usererr.Of(err).OneLine())
	}
	return &conversation{Messages: c.Messages, Tools: c.Tools, Arguments: c.Arguments}, nil
}

// systemFirst lazily probes whether the chat template requires system messages to come first, as
// vLLM does.
func systemFirst(t Tokenizer) func() bool {
	return sync.OnceValue(func() bool {
		_, err := t.Chat([]byte(`[{"role":"system","content":"t"},{"role":"user","content":"t"},{"role":"system","content":"t"},{"role":"user","content":"t"}]`), nil, nil, false)
		return err != nil
	})
}
