package serve

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/reprise-sim/reprise/tokenize/translate"
)

// responsesRequest is the body of /v1/responses.
type responsesRequest struct {
	envelope
	translate.Responses
	logitParams
	ToolChoice   json.RawMessage `json:"tool_choice"`
	MaxTokens    *integer        `json:"max_output_tokens"`
	TopLogprobs  json.RawMessage `json:"top_logprobs"`
	Include      []string        `json:"include"`
	ShowMessages lenientBool     `json:"enable_response_messages"` // includes token ids
	Truncation   string          `json:"truncation"`
	SkipSpecial  *lenientBool    `json:"skip_special_tokens"`
	Stop         stops           `json:"stop"`
	IncludeStop  lenientBool     `json:"include_stop_str_in_output"`
	StopTokenIDs tokenIDs        `json:"stop_token_ids"`
	Structured   json.RawMessage `json:"structured_outputs"`
	Xargs        forcing         `json:"vllm_xargs"`

	// These fields need server-side state.
	Background   lenientBool     `json:"background"`
	Previous     string          `json:"previous_response_id"`
	Conversation json.RawMessage `json:"conversation"`
	Prompt       json.RawMessage `json:"prompt"`
	History      json.RawMessage `json:"previous_input_messages"`
}

// sampling returns the fields shared with other APIs.
func (q *responsesRequest) sampling() *sampling {
	p := &sampling{
		MaxTokens: q.MaxTokens, limit: "max_output_tokens", Xargs: q.Xargs, Structured: q.Structured, ReturnIDs: q.ShowMessages,
		SkipSpecial: q.SkipSpecial, Stop: q.Stop, IncludeStop: q.IncludeStop, StopTokenIDs: q.StopTokenIDs,
		logitParams: q.logitParams,
	}
	if slices.Contains(q.Include, "message.output_text.logprobs") {
		p.Logprobs, p.TopLogprobs = json.RawMessage("true"), q.TopLogprobs
	}
	return p
}

func (s *Server) responses(c *call, r *http.Request, body []byte) ([]*call, dialect, *apiError) {
	var q responsesRequest
	images, f := s.parseWithImages(body, "input", &q)
	c.images = images
	c.envelope = q.envelope
	c.StreamOptions = nil // this API's options differ
	p := q.sampling()
	if f == nil {
		f = s.initCall(c, r, "resp_", p)
	}
	if f == nil {
		f = q.check()
	}
	if f != nil {
		return nil, nil, f
	}
	conv, f := translated(q.Chat())
	if f != nil {
		return nil, nil, f
	}
	c.StreamOptions = &streamOptions{IncludeUsage: true}
	trunc := &truncation{}
	if q.Truncation == "auto" {
		trunc.Truncate = new(integer(-1))
	}
	s.dropLargeLimit(p)
	calls, f := s.chatCalls(c, conv, trunc, p)
	if f != nil {
		return nil, nil, f
	}
	room := s.options.ContextTokens - len(calls[0].prompt)
	return calls, &responsesDialect{model: s.options.Model, tokenizer: s.options.Tokenizer, echoed: parseEchoed(body, room)}, nil
}

// check rejects unsupported features, mainly those that need server-side state.
func (q *responsesRequest) check() *apiError {
	choice := string(q.ToolChoice)
	switch {
	case q.Input == nil:
		return malformed("input", "input is required")
	case len(q.Tools) == 0 && isSet(q.ToolChoice) && choice != `"auto"` && choice != `"none"`:
		return refuse("tool_choice", "tool_choice %s needs tools. Add them, or remove tool_choice.", choice)
	case bool(q.Background):
		return refuse("background", "background is not supported, because responses are not stored here.")
	case q.Previous != "":
		f := refuse("response_id", "Response with id '%s' not found: responses are not stored here.", q.Previous)
		f.Type, f.Code = "invalid_request_error", http.StatusNotFound
		return f
	case isSet(q.Conversation):
		return refuse("conversation", "conversation is not supported, because conversations are not stored here. Send all of it in input.")
	case isSet(q.Prompt):
		return refuse("prompt", "prompt template is not supported")
	case isSet(q.History):
		return refuse("previous_input_messages", "previous_input_messages is not supported")
	}
	return nil
}
