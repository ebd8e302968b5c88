package serve

import (
	"bytes"
	"encoding/json"
	"net/http"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// completionRequest is the body of /v1/completions.
type completionRequest struct {
	envelope
	sampling
	truncation
	Prompt  prompts         `json:"prompt"`
	Special *lenientBool    `json:"add_special_tokens"`
	Echo    lenientBool     `json:"echo"`
	Suffix  json.RawMessage `json:"suffix"`
}

// prompts is one prompt or a list of prompts, either all text or all token ids.
type prompts []prompt

// UnmarshalJSON implements [json.Unmarshaler].
func (p *prompts) UnmarshalJSON(raw []byte) error {
	var texts []string
	var lists []tokenIDs
	var err error
	switch inner, isList := bytes.CutPrefix(raw, []byte("[")); {
	case string(raw) == "null":
	case !isList:
		texts = make([]string, 1)
		err = json.Unmarshal(raw, &texts[0])
	case bytes.HasPrefix(bytes.TrimSpace(inner), []byte(`"`)):
		err = json.Unmarshal(raw, &texts)
	case bytes.HasPrefix(bytes.TrimSpace(inner), []byte("[")):
		err = json.Unmarshal(raw, &lists)
	default:
		lists = make([]tokenIDs, 1)
		err = lists[0].UnmarshalJSON(raw)
	}
	if err != nil {
		return malformed("prompt", "prompt must be a string, a list of token ids, or a list of one of these.")
	}
	for i := range texts {
		*p = append(*p, prompt{text: &texts[i]})
	}
	for _, ids := range lists {
		*p = append(*p, prompt{ids: ids})
	}
	return nil
}

// prompt is text or token ids.
type prompt struct {
	text *string
	ids  tokenIDs
}

// encodeAll tokenizes all prompts.
func (s *Server) encodeAll(p prompts, special *lenientBool) (all [][]uint32, f *apiError) {
	if len(p) == 0 {
		return nil, refuse("prompt", "prompt is required")
	}
	for i := range p {
		ids, f := s.encode(&p[i], special)
		if f != nil {
			return nil, f
		}
		all = append(all, ids)
	}
	return all, nil
}

// encode tokenizes a prompt. special is add_special_tokens, which defaults to true.
func (s *Server) encode(p *prompt, special *lenientBool) ([]uint32, *apiError) {
	if p.text == nil {
		return s.checkIDs(p.ids)
	}
	ids, err := s.options.Tokenizer.Encode(*p.text, special == nil || bool(*special))
	if err != nil {
		return nil, refuse("prompt", "The prompt cannot be tokenized: %s", usererr.Of(err).OneLine())
	}
	return ids, nil
}

// checkIDs converts a request's token ids and rejects any outside the vocabulary.
func (s *Server) checkIDs(ids tokenIDs) ([]uint32, *apiError) {
	for _, id := range ids {
		if s.outOfVocabulary(id) {
			return nil, refuse("prompt", "Token id %d is out of vocabulary", id)
		}
	}
	return narrow(ids), nil
}

func (s *Server) completions(c *call, r *http.Request, body []byte) ([]*call, dialect, *apiError) {
	var q completionRequest
	f := parse(body, &q)
	c.envelope = q.envelope
	if f == nil {
		f = s.initCall(c, r, "cmpl-", &q.sampling)
	}
	switch {
	case f != nil:
		return nil, nil, f
	case bool(q.Echo):
		return nil, nil, refuse("echo", "echo is not supported")
	case isSet(q.Suffix):
		return nil, nil, refuse("suffix", "suffix is not supported")
	}
	prompts, f := s.encodeAll(q.Prompt, q.Special)
	if f != nil {
		return nil, nil, f
	}
	for i := range prompts {
		prompts[i], f = s.truncate(prompts[i], &q.truncation)
		if f != nil {
			return nil, nil, f
		}
	}
	c.tokenized = q.Prompt[0].text == nil
	calls, f := s.choices(c, prompts, &q.sampling, &q.Xargs, false)
	return calls, completionDialect{model: s.options.Model}, f
}

// completion is a response or chunk of /v1/completions.
type completion struct {
	ID      string             `json:"id"`
	Object  string             `json:"object"`
	Created int64              `json:"created"`
	Model   string             `json:"model"`
	Choices []completionChoice `json:"choices"`
	Usage   *usage             `json:"usage,omitempty"`
	Metrics *times             `json:"metrics,omitempty"`
}

type completionChoice struct {
	Index        int                 `json:"index"`
	Text         string              `json:"text"`
	Logprobs     *completionLogprobs `json:"logprobs"`
	FinishReason *string             `json:"finish_reason"`
	StopReason   any                 `json:"stop_reason"`
	PromptIDs    []uint32            `json:"prompt_token_ids,omitempty"`
	TokenIDs     []uint32            `json:"token_ids,omitempty"`
}

type completionDialect struct {
	openAI
	model string
}

func (d completionDialect) frame(c *call, choices ...completionChoice) *completion {
	return &completion{ID: c.id, Object: "text_completion", Created: c.created, Model: d.model, Choices: choices}
}

func (completionDialect) begin(*call) any { return nil }

func (d completionDialect) chunk(c *call, p *piece) any {
	f := d.frame(c, d.choice(c, p))
	f.Usage = c.partialUsage(p.upTo)
	return f
}

func (completionDialect) choice(c *call, p *piece) completionChoice {
	choice := completionChoice{
		Index: c.choice, Text: p.text,
		FinishReason: p.finish, StopReason: c.stopReason(p), Logprobs: c.logprobs.completion(p.ids),
	}
	if c.returnIDs {
		choice.TokenIDs = p.ids
		if p.first {
			choice.PromptIDs = c.prompt
		}
	}
	return choice
}

func (d completionDialect) finalUsage(calls []*call, states []State) any {
	f := d.frame(calls[0])
	f.Choices = []completionChoice{} // not null
	f.Usage, f.Metrics = usageOf(calls, states), timesOf(states)
	return f
}

func (d completionDialect) whole(calls []*call, pieces []piece, states []State) any {
	f := d.finalUsage(calls, states).(*completion)
	for i, c := range calls {
		f.Choices = append(f.Choices, d.choice(c, &pieces[i]))
	}
	return f
}
