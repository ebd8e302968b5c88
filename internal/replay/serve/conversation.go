package serve

import (
	"encoding/json"
	"errors"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace/tokenize/translate"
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
func (s *Server) chatPrompt(conv *conversation, images []promptImage) ([]uint32, *apiError) {
	switch {
	case !isSet(conv.Messages) || string(conv.Messages) == "[]":
		return nil, badRequest("messages", "messages must hold at least one message.")
	case string(conv.Tools) == "[]":
		return nil, badRequest("tools",
			"`tools` must not be an empty array. Either provide at least one tool or omit the field entirely.")
	case isSet(conv.ToolChoice) && string(conv.ToolChoice) != `"none"` && !isSet(conv.Tools):
		return nil, badRequest("tool_choice", "When using `tool_choice`, `tools` must be set.")
	case isSet(conv.Template):
		return nil, badRequest("chat_template",
			"chat_template is not supported, because this server uses only its tokenizer's template.")
	case bool(conv.Continue):
		return nil, badRequest("continue_final_message", "continue_final_message is not supported")
	case conv.Special != nil && bool(*conv.Special):
		return nil, badRequest("add_special_tokens",
			"add_special_tokens is not supported for messages: the template adds them")
	}

	addsGenerationPrompt := conv.Generate == nil || bool(*conv.Generate)
	arguments := translate.Arguments(conv.Arguments, conv.Effort, conv.Documents)
	ids, err := s.options.Tokenizer.Chat(conv.Messages, conv.Tools, arguments, addsGenerationPrompt)
	if err != nil {
		return nil, badRequest("messages", "%s", usererr.Of(err).OneLine())
	}
	return s.expandImages(ids, images)
}

// chatCalls builds the calls for a conversation from any of the chat-like APIs.
func (s *Server) chatCalls(
	c *call, conv *conversation, trunc *truncationParams, params *samplingParams,
) ([]*call, *apiError) {
	prompt, apiErr := s.chatPrompt(conv, c.images)
	if apiErr == nil {
		prompt, apiErr = s.truncatePrompt(prompt, trunc)
	}
	if apiErr != nil {
		return nil, apiErr
	}
	return s.expandChoices(c, [][]uint32{prompt}, params, &params.Xargs, true)
}

// toConversation converts the result of package translate to a conversation or an API error.
func toConversation(c *translate.Chat, err error) (*conversation, *apiError) {
	if translateErr, ok := errors.AsType[*translate.Error](err); ok {
		return nil, badRequest(translateErr.Field, "%s", usererr.Of(err).OneLine())
	}
	return &conversation{Messages: c.Messages, Tools: c.Tools, Arguments: c.Arguments}, nil
}

// probeSystemFirst returns a function that reports whether the chat template requires system messages to come first.
// Like vLLM, it finds out by rendering a test conversation, which it does on the first call.
func probeSystemFirst(t Tokenizer) func() bool {
	return sync.OnceValue(func() bool {
		_, err := t.Chat(
			[]byte(`[{"role":"system","content":"t"},{"role":"user","content":"t"},{"role":"system","content":"t"},{"role":"user","content":"t"}]`),
			nil, nil, false)
		return err != nil
	})
}
