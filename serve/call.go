package serve

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/simulate"
	"github.com/reprise-sim/reprise/token"
)

// call is one choice of a request, in a form that is common to all APIs.
type call struct {
	envelope
	class          string // traffic class
	id             string // the request id
	created        int64  // Unix time, s
	name           string // the call's name in the cluster
	choice         int    // index in the response
	variant        int    // index among the choices for the same prompt
	prompt, output []uint32
	images         []promptImage
	cacheable      int32    // prompt tokens in full blocks
	finish         string   // finish reason
	stopped        *stopped // nil if no stop condition matched
	tokenized      bool     // the prompt came as token ids
	returnIDs      bool
	keepSpecial    bool           // include special tokens in the text
	logprobs       *logprobWriter // nil unless requested
}

// defaultMaxTokens is vLLM's default max_tokens outside the chat endpoints.
const defaultMaxTokens = 16

// maxChoices bounds the work of one request. vLLM allows more (16,384 per prompt).
const maxChoices = 1024

// choices expands c into n calls per prompt, in prompt order. open is set for chats, which generate
// until the model stops unless max_tokens is given.
func (s *Server) choices(c *call, prompts [][]uint32, q *sampling, force *forcing, open bool) ([]*call, *apiError) {
	n := q.choices()
	switch {
	case n < 1:
		return nil, refuse("n", "n must be at least 1, got %d.", n)
	case n > maxChoices/len(prompts):
		return nil, refuse("n", "A request may have at most %d choices in all, but this one has %s with n=%d.",
			maxChoices, human.Plural(len(prompts), "prompt"), n)
	}
	if f := s.check(q); f != nil {
		return nil, f
	}
	c.returnIDs, c.keepSpecial = bool(q.ReturnIDs), q.SkipSpecial != nil && !bool(*q.SkipSpecial)
	var calls []*call
	for _, prompt := range prompts {
		if f := s.checkPrompt(prompt); f != nil {
			return nil, f
		}
		for variant := range n {
			one := *c
			one.prompt = prompt
			one.choice = len(calls)
			one.variant = variant
			one.name = c.id
			if b := s.options.BlockSize; s.options.Caching && b > 0 {
				one.cacheable = int32(len(prompt) / b * b)
			}
			if len(prompts)*n > 1 {
				one.name = fmt.Sprintf("%s-%d", c.id, one.choice)
			}
			var f *apiError
			one.logprobs, f = s.parseLogprobs(q, open)
			if f == nil {
				f = s.plan(&one, q, force, open)
			}
			if f != nil {
				return nil, f
			}
			calls = append(calls, &one)
		}
	}
	return calls, nil
}

// plan sets the output tokens and finish reason of c.
func (s *Server) plan(c *call, q *sampling, force *forcing, open bool) *apiError {
	room := s.options.ContextTokens - len(c.prompt)
	n, finish := defaultMaxTokens, "length"
	switch {
	case q.MaxTokens != nil:
		n = int(*q.MaxTokens)
	case open:
		n, finish = max(s.options.OutputTokens, int(q.MinTokens)), "stop"
	}
	if n >= room {
		n, finish = room, "length"
	}
	forced, f := s.forcedNatively(q, len(c.prompt))
	if f == nil && forced == nil {
		forced, f = s.forcedByPlugin(force, q, len(c.prompt), n)
	}
	switch {
	case f != nil:
		return f
	case forced != nil:
		c.output, c.finish = forced, "length"
	default:
		c.output, c.finish = syntheticOutput(c.prompt, n, s.words, s.options.Seed+uint64(c.variant)), finish
		s.applyStops(c, q)
	}
	return nil
}

// dropLargeLimit ignores a max_tokens above the configured output length. The newer APIs expect a
// limit in every request, and agents send the largest one allowed.
func (s *Server) dropLargeLimit(q *sampling) {
	if q.MaxTokens != nil && int(*q.MaxTokens) > s.options.OutputTokens && q.Xargs.Tokens == nil {
		q.MaxTokens = nil
	}
}

// checkPrompt validates the length and token ids of a prompt.
func (s *Server) checkPrompt(ids []uint32) *apiError {
	if len(ids) == 0 {
		return refuse("prompt", "The decoder prompt cannot be empty")
	}
	for _, id := range ids {
		if s.outOfVocabulary(int64(id)) {
			return refuse("prompt", "Token id %d is out of vocabulary", id)
		}
	}
	if most := s.options.ContextTokens; len(ids) >= most {
		return refuse("input_tokens", "This model's maximum context length is %d tokens. However, your request has %d input tokens. "+
			"Please reduce the length of the input messages.", most, len(ids))
	}
	return nil
}

// Headers that are alternatives to body fields.
const (
	requestHeader  = "X-Request-Id"
	sessionHeader  = "X-Session-Id"
	priorityHeader = "X-Vllm-Priority"
)

// classHeader names the traffic class of a request.
const classHeader = "X-Request-Class"

// initCall validates the envelope and sets the id, session and priority of c. q enables the extra
// checks of vLLM's OpenAI-compatible endpoints, and is nil for other endpoints.
func (s *Server) initCall(c *call, r *http.Request, prefix string, q *sampling) *apiError {
	most := s.options.ContextTokens
	switch {
	case c.Model != "" && c.Model != s.options.Model:
		return unknownModel(c.Model)
	case c.StreamInterval != nil && *c.StreamInterval < 1:
		return malformed("stream_interval", "%s", invalidValue("stream_interval", *c.StreamInterval, "at least 1"))
	case q != nil && c.StreamOptions != nil && !bool(c.Stream):
		return refuse("stream_options", "Stream options can only be defined when `stream=True`.")
	case q != nil && q.MaxTokens != nil && int(*q.MaxTokens) > most:
		name := cmp.Or(q.limit, "max_tokens")
		return refuse(name, "%s=%d cannot be greater than max_model_len=%d. Please request fewer output tokens.", name, *q.MaxTokens, most)
	}
	if id := r.Header.Get(requestHeader); id != "" {
		c.RequestID = id
	}
	if c.RequestID == "" {
		c.RequestID = s.nextID()
	}
	if c.SessionID == "" {
		c.SessionID = r.Header.Get(sessionHeader)
	}
	if n, err := strconv.Atoi(r.Header.Get(priorityHeader)); err == nil {
		c.Priority = new(integer(n))
	}
	c.class = strings.ToValidUTF8(r.Header.Get(classHeader), "\uFFFD")
	c.id = prefix + c.RequestID
	c.created = s.options.Now().Unix()
	return nil
}

// offer converts c for the simulator.
func (c *call) offer() *simulate.Offer {
	return &simulate.Offer{
		Images: int32(len(c.images)), ImageTokens: c.imageTokens(),
		Label: metrics.Label{Request: c.name, Task: c.id, Session: c.SessionID, Class: c.class}, Class: c.class,
		Prompt: token.IDs(salted(c.prompt, c.CacheSalt)), Output: token.IDs(salted(c.output, c.CacheSalt)),
		MaxTokens: int32(len(c.output)), Priority: int32(max(math.MinInt32, min(math.MaxInt32, optional.Or(c.Priority, 0)))),
		NoPriority: c.Priority == nil, Tokenized: c.tokenized,
	}
}
