package serve

import "net/http"

// chatRequest is the body of /v1/chat/completions.
type chatRequest struct {
	envelope
	sampling
	conversation
	truncation
	MaxCompletionTokens *integer `json:"max_completion_tokens"`
}

func (s *Server) chat(c *call, r *http.Request, body []byte) ([]*call, dialect, *apiError) {
	var q chatRequest
	images, f := s.parseWithImages(body, "messages", &q)
	c.images = images
	c.envelope = q.envelope
	if q.MaxCompletionTokens != nil {
		q.MaxTokens = q.MaxCompletionTokens
	}
	if f == nil {
		f = s.initCall(c, r, "chatcmpl-", &q.sampling)
	}
	if f != nil {
		return nil, nil, f
	}
	calls, f := s.chatCalls(c, &q.conversation, &q.truncation, &q.sampling)
	return calls, chatDialect{model: s.options.Model}, f
}

// chatCompletion is a response or chunk of /v1/chat/completions. Prompt ids are at the top level.
type chatCompletion struct {
	ID        string       `json:"id"`
	Object    string       `json:"object"`
	Created   int64        `json:"created"`
	Model     string       `json:"model"`
	Choices   []chatChoice `json:"choices"`
	Usage     *usage       `json:"usage,omitempty"`
	Metrics   *times       `json:"metrics,omitempty"`
	PromptIDs []uint32     `json:"prompt_token_ids,omitempty"`
}

type chatChoice struct {
	Index        int           `json:"index"`
	Message      *chatMessage  `json:"message,omitempty"`
	Delta        *chatMessage  `json:"delta,omitempty"`
	Logprobs     *chatLogprobs `json:"logprobs"`
	FinishReason *string       `json:"finish_reason"`
	StopReason   any           `json:"stop_reason"`
	TokenIDs     []uint32      `json:"token_ids,omitempty"`
}

type chatMessage struct {
	Role    string  `json:"role,omitempty"`
	Content *string `json:"content,omitempty"`
}

type chatDialect struct {
	openAI
	model string
}

func (d chatDialect) frame(c *call, object string, choices ...chatChoice) *chatCompletion {
	return &chatCompletion{ID: c.id, Object: object, Created: c.created, Model: d.model, Choices: choices}
}

const chatChunk = "chat.completion.chunk"

// begin sends the role. The first choice also carries the prompt ids.
func (d chatDialect) begin(c *call) any {
	nothing := ""
	f := d.frame(c, chatChunk, chatChoice{Index: c.choice, Delta: &chatMessage{"assistant", &nothing}})
	f.Usage = c.partialUsage(0)
	if c.returnIDs && c.choice == 0 {
		f.PromptIDs = c.prompt
	}
	return f
}

func (d chatDialect) chunk(c *call, p *piece) any {
	choice := chatChoice{
		Index: c.choice, Delta: &chatMessage{Content: &p.text},
		FinishReason: p.finish, StopReason: c.stopReason(p), Logprobs: c.logprobs.chat(p.ids),
	}
	if c.returnIDs {
		choice.TokenIDs = p.ids
	}
	f := d.frame(c, chatChunk, choice)
	f.Usage = c.partialUsage(p.upTo)
	return f
}

func (d chatDialect) finalUsage(calls []*call, states []State) any {
	f := d.frame(calls[0], chatChunk)
	f.Choices = []chatChoice{} // not null
	f.Usage, f.Metrics = usageOf(calls, states), timesOf(states)
	return f
}

func (d chatDialect) whole(calls []*call, pieces []piece, states []State) any {
	f := d.finalUsage(calls, states).(*chatCompletion)
	f.Object = "chat.completion"
	for i, c := range calls {
		p := &pieces[i]
		choice := chatChoice{
			Index: c.choice, Message: &chatMessage{"assistant", &p.text},
			FinishReason: p.finish, StopReason: c.stopReason(p), Logprobs: c.logprobs.chat(p.ids),
		}
		if c.returnIDs {
			choice.TokenIDs, f.PromptIDs = p.ids, c.prompt
		}
		f.Choices = append(f.Choices, choice)
	}
	return f
}
