package serve

import "net/http"

// generateRequest is the body of /inference/v1/generate (vLLM 0.32).
type generateRequest struct {
	envelope
	TokenIDs   tokenIDs    `json:"token_ids"`
	Sampling   *sampling   `json:"sampling_params"`
	ReturnIDs  lenientBool `json:"return_token_ids"`
	OutputMode string      `json:"output_mode"`
}

func (s *Server) generate(c *call, r *http.Request, body []byte) ([]*call, dialect, *apiError) {
	var q generateRequest
	f := parse(body, &q)
	c.envelope = q.envelope
	if f == nil {
		f = s.initCall(c, r, "generate-tokens-", nil)
	}
	switch {
	case f != nil:
		return nil, nil, f
	case q.Sampling == nil:
		return nil, nil, malformed("sampling_params", "sampling_params is required")
	case q.OutputMode != "" && q.OutputMode != "tokens":
		return nil, nil, refuse("output_mode", "%s", invalidValue("output_mode", q.OutputMode, "tokens"))
	}
	q.Sampling.ReturnIDs, c.tokenized = q.ReturnIDs, true
	var calls []*call
	prompt, f := s.checkIDs(q.TokenIDs)
	if f == nil {
		calls, f = s.choices(c, [][]uint32{prompt}, q.Sampling, &q.Sampling.ExtraArgs, false)
	}
	if f != nil {
		return nil, nil, f.later() // in vLLM only the engine validates these
	}
	return calls, generateDialect{model: s.options.Model}, nil
}

// generated is a response or chunk of /inference/v1/generate. Chunks omit model and created.
type generated struct {
	RequestID string            `json:"request_id"`
	Model     string            `json:"model,omitempty"`
	Created   int64             `json:"created,omitempty"`
	Choices   []generatedChoice `json:"choices"`
	PromptIDs []uint32          `json:"prompt_token_ids,omitempty"`
	Usage     *usage            `json:"usage,omitempty"`
	Metrics   *times            `json:"metrics,omitempty"`
}

type generatedChoice struct {
	Index        int                `json:"index"`
	Logprobs     *generatedLogprobs `json:"logprobs"`
	FinishReason *string            `json:"finish_reason"`
	StopReason   any                `json:"stop_reason"`
	TokenIDs     []uint32           `json:"token_ids"`
}

type generateDialect struct {
	openAI
	model string
}

func (generateDialect) begin(*call) any { return nil }

func (d generateDialect) chunk(c *call, p *piece) any {
	f := &generated{RequestID: c.id, Choices: []generatedChoice{d.choice(c, p)}, Usage: c.partialUsage(p.upTo)}
	if c.returnIDs && p.first {
		f.PromptIDs = c.prompt
	}
	return f
}

func (generateDialect) choice(c *call, p *piece) generatedChoice {
	return generatedChoice{
		Index: c.choice, FinishReason: p.finish, StopReason: c.stopReason(p),
		TokenIDs: p.ids, Logprobs: c.logprobs.generated(p.ids),
	}
}

func (generateDialect) finalUsage(calls []*call, states []State) any {
	return &generated{RequestID: calls[0].id, Choices: []generatedChoice{}, Usage: usageOf(calls, states), Metrics: timesOf(states)}
}

func (d generateDialect) whole(calls []*call, pieces []piece, states []State) any {
	f := d.finalUsage(calls, states).(*generated)
	f.Model, f.Created = d.model, calls[0].created
	for i, c := range calls {
		f.Choices = append(f.Choices, d.choice(c, &pieces[i]))
	}
	if calls[0].returnIDs {
		f.PromptIDs = calls[0].prompt
	}
	return f
}
