package serve

import (
	"net/http"

	"github.com/reprise-sim/reprise/tokenize/translate"
)

// messagesRequest is the body of Anthropic's /v1/messages.
type messagesRequest struct {
	envelope
	translate.Messages
	MaxTokens   *integer `json:"max_tokens"`
	Stop        stops    `json:"stop_sequences"`
	Temperature *number  `json:"temperature"`
	TopP        *number  `json:"top_p"`
	TopK        *number  `json:"top_k"`
	Xargs       forcing  `json:"vllm_xargs"`
}

// sampling returns the fields shared with other APIs.
func (q *messagesRequest) sampling() *sampling {
	return &sampling{
		MaxTokens: q.MaxTokens, Stop: q.Stop,
		logitParams: logitParams{Temperature: q.Temperature, TopP: q.TopP, TopK: q.TopK}, Xargs: q.Xargs,
	}
}

func (s *Server) messages(c *call, r *http.Request, body []byte) ([]*call, dialect, *apiError) {
	var q messagesRequest
	images, f := s.parseWithImages(body, "messages", &q)
	c.images = images
	c.envelope = q.envelope
	c.StreamOptions = nil // this API has none
	p := q.sampling()
	if f == nil {
		f = s.initCall(c, r, "chatcmpl-", p)
	}
	if f == nil && q.MaxTokens == nil {
		f = malformed("max_tokens", "max_tokens is required")
	}
	if f != nil {
		return nil, nil, f
	}
	c.StreamOptions = &streamOptions{IncludeUsage: true}
	s.dropLargeLimit(p)
	conv, f := translated(q.Chat(s.systemFirst()))
	if f != nil {
		return nil, nil, f
	}
	calls, f := s.chatCalls(c, conv, &truncation{}, p)
	return calls, &messagesDialect{model: s.options.Model}, f
}

// countRequest is the body of /v1/messages/count_tokens.
type countRequest struct {
	translate.Messages
	Model string `json:"model"`
}

func (s *Server) countTokens(body []byte) (any, *apiError) {
	var q countRequest
	images, f := s.parseWithImages(body, "messages", &q)
	if f == nil && q.Model != "" && q.Model != s.options.Model {
		f = unknownModel(q.Model)
	}
	if f != nil {
		return nil, f
	}
	conv, f := translated(q.Chat(s.systemFirst()))
	if f != nil {
		return nil, f
	}
	ids, f := s.chatPrompt(conv, images)
	return map[string]any{"input_tokens": len(ids), "context_management": map[string]int{"original_input_tokens": len(ids)}}, f
}

// message is a response of /v1/messages.
type message struct {
	ID      string         `json:"id"`
	Type    string         `json:"type"`
	Role    string         `json:"role"`
	Content []messageBlock `json:"content"`
	Model   string         `json:"model"`
	messageEnd
	Usage messageUsage `json:"usage"`
}

type messageBlock struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

// messageEnd holds the stop reason. Its fields are nil until the response ends.
type messageEnd struct {
	Reason   *string `json:"stop_reason"`
	Sequence *string `json:"stop_sequence"` // the matched stop sequence
}

// messageUsage counts tokens. Input excludes cache reads and writes, except in message_start, which
// omits the cache fields.
type messageUsage struct {
	Input   int    `json:"input_tokens"`
	Output  int    `json:"output_tokens"`
	Created *int32 `json:"cache_creation_input_tokens,omitempty"`
	Cached  *int32 `json:"cache_read_input_tokens,omitempty"`
}

// messageEvent is a stream event of /v1/messages.
type messageEvent struct {
	Type    string        `json:"type"`
	Message *message      `json:"message,omitempty"`
	Index   *int          `json:"index,omitempty"`
	Block   *messageBlock `json:"content_block,omitempty"`
	Delta   any           `json:"delta,omitempty"`
	Usage   *messageUsage `json:"usage,omitempty"`
}

func (e messageEvent) event() string { return e.Type }

// anthropic is the [errorFormat] of Anthropic's API.
type anthropic struct{}

// messageFailure is an error response, or the final event of a failed stream. vLLM gives less
// detail for some failures and omits the envelope for others.
type messageFailure struct {
	Type  string    `json:"type"`
	Error *apiError `json:"error"`
}

func (messageFailure) event() string { return "error" }

func (anthropic) errorBody(f *apiError) any { return messageFailure{"error", f} }

func (a anthropic) streamError(f *apiError) any { return a.errorBody(f) }

// messagesDialect formats one response and tracks whether its text block has started.
type messagesDialect struct {
	anthropic
	model   string
	writing bool
}

func (*messagesDialect) open(*call) any { return nil }

func (d *messagesDialect) begin(c *call) any {
	m := d.message(c)
	m.Usage.Input = len(c.prompt)
	return messageEvent{Type: "message_start", Message: m}
}

func (d *messagesDialect) message(c *call) *message {
	return &message{ID: c.id, Type: "message", Role: "assistant", Content: []messageBlock{}, Model: d.model}
}

func (d *messagesDialect) chunk(_ *call, p *piece) any {
	if p.text == "" {
		return nil
	}
	var s series
	if !d.writing {
		d.writing = true
		s = series{messageEvent{Type: "content_block_start", Index: new(0), Block: &messageBlock{Type: "text"}}}
	}
	return append(s, messageEvent{Type: "content_block_delta", Index: new(0), Delta: messageBlock{"text_delta", p.text}})
}

func (d *messagesDialect) finalUsage(calls []*call, states []State) any {
	var s series
	if d.writing {
		s = series{messageEvent{Type: "content_block_stop", Index: new(0)}}
	}
	return append(s, messageEvent{Type: "message_delta", Delta: endOf(calls[0]), Usage: messageUsageOf(calls, states)})
}

func (*messagesDialect) end() any { return messageEvent{Type: "message_stop"} }

func (d *messagesDialect) whole(calls []*call, pieces []piece, states []State) any {
	m := d.message(calls[0])
	m.Content = append(m.Content, messageBlock{"text", pieces[0].text})
	m.messageEnd, m.Usage = endOf(calls[0]), *messageUsageOf(calls, states)
	return m
}

// endOf returns the stop reason of c.
func endOf(c *call) messageEnd {
	if c.finish == "length" {
		return messageEnd{Reason: new("max_tokens")}
	}
	if c.stopped != nil {
		if text, ok := c.stopped.reason.(string); ok {
			return messageEnd{new("stop_sequence"), &text}
		}
	}
	return messageEnd{Reason: new("end_turn")}
}

func messageUsageOf(calls []*call, states []State) *messageUsage {
	u := usageOf(calls, states)
	d := u.Details
	return &messageUsage{u.PromptTokens - int(d.CachedTokens+d.CreatedTokens), u.CompletionTokens, &d.CreatedTokens, &d.CachedTokens}
}
