package serve

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
)

// sampling has the fields common to all requests: output limits, unsupported options, and values
// whose range vLLM checks. Nothing is sampled.
type sampling struct {
	MaxTokens     *integer        `json:"max_tokens"`
	MinTokens     integer         `json:"min_tokens"`
	N             *integer        `json:"n"`
	Structured    json.RawMessage `json:"structured_outputs"`
	BadWords      []string        `json:"bad_words"`
	DecodeTokens  *tokenIDs       `json:"trace_decode_token_ids"` // generate API
	ReturnIDs     lenientBool     `json:"return_token_ids"`
	SkipSpecial   *lenientBool    `json:"skip_special_tokens"`
	ExtraArgs     forcing         `json:"extra_args"` // generate API
	Xargs         forcing         `json:"vllm_xargs"` // other APIs
	StopTokenIDs  tokenIDs        `json:"stop_token_ids"`
	Stop          stops           `json:"stop"`
	IncludeStop   lenientBool     `json:"include_stop_str_in_output"`
	PromptLogprob json.RawMessage `json:"prompt_logprobs"`
	Logprobs      json.RawMessage `json:"logprobs"`
	TopLogprobs   json.RawMessage `json:"top_logprobs"` // chat APIs
	AsIDs         lenientBool     `json:"return_tokens_as_token_ids"`

	logitParams

	limit string // the API's name for MaxTokens; "" means max_tokens
}

// logitParams holds the parameters that shape a real model's token distribution.
type logitParams struct {
	Temperature       *number `json:"temperature"`
	TopP              *number `json:"top_p"`
	TopK              *number `json:"top_k"`
	MinP              *number `json:"min_p"`
	PresencePenalty   *number `json:"presence_penalty"`
	FrequencyPenalty  *number `json:"frequency_penalty"`
	RepetitionPenalty *number `json:"repetition_penalty"`
}

// forcing holds the arguments for Reprise's vLLM plug-in.
type forcing struct {
	Tokens *tokenIDs `json:"reprise_tokens"`
}

// envelope holds the request fields that do not affect the tokens.
type envelope struct {
	Model          string         `json:"model"`
	Stream         lenientBool    `json:"stream"`
	StreamOptions  *streamOptions `json:"stream_options"`
	StreamInterval *integer       `json:"stream_interval"` // minimum tokens per chunk
	Priority       *integer       `json:"priority"`
	RequestID      string         `json:"request_id"`
	SessionID      string         `json:"session_id"`
	CacheSalt      salt           `json:"cache_salt"`
}

type streamOptions struct {
	IncludeUsage lenientBool `json:"include_usage"`
	Continuous   lenientBool `json:"continuous_usage_stats"` // report usage in every chunk
}

// salt isolates a request's prefix cache entries from requests with another salt.
type salt string

// UnmarshalJSON implements [json.Unmarshaler].
func (s *salt) UnmarshalJSON(raw []byte) error {
	var text *string
	switch err := json.Unmarshal(raw, &text); {
	case err != nil || text != nil && *text == "":
		return refuse("cache_salt", "cache_salt must be a string that is not empty.")
	case text == nil:
		return nil
	case len([]rune(*text)) > 128 || strings.ContainsAny(*text, "@/\\\x00"):
		return refuse("cache_salt", "cache_salt must have at most 128 characters, and none of @, /, \\ and NUL.")
	}
	*s = salt(*text)
	return nil
}

// check validates the sampling parameters.
func (s *Server) check(q *sampling) *apiError {
	above := math.SmallestNonzeroFloat64 // 0 is excluded
	for _, r := range []struct {
		field      string
		value      *number
		low, high  float64
		wantedText string
	}{
		{"temperature", q.Temperature, 0, 2, "in [0, 2]"},
		{"top_p", q.TopP, above, 1, "in (0, 1]"},
		{"top_k", q.TopK, -1, math.Inf(1), "0 (disable), or at least 1"},
		{"min_p", q.MinP, 0, 1, "in [0, 1]"},
		{"presence_penalty", q.PresencePenalty, -2, 2, "in [-2, 2]"},
		{"frequency_penalty", q.FrequencyPenalty, -2, 2, "in [-2, 2]"},
		{"repetition_penalty", q.RepetitionPenalty, above, math.Inf(1), "greater than zero"},
	} {
		if r.value != nil && !(float64(*r.value) >= r.low && float64(*r.value) <= r.high) {
			return refuse(r.field, "%s must be %s, got %v.", r.field, r.wantedText, *r.value)
		}
	}
	switch bad := slices.IndexFunc(q.StopTokenIDs, s.outOfVocabulary); {
	case bad >= 0:
		return refuse("stop_token_ids", "stop_token_ids has the id %d, which is outside the vocabulary of %d.",
			q.StopTokenIDs[bad], s.options.Vocabulary)
	case q.MaxTokens != nil && *q.MaxTokens < 1:
		return refuse("max_tokens", "max_tokens must be at least 1, got %d.", *q.MaxTokens)
	case q.MinTokens < 0:
		return refuse("min_tokens", "min_tokens must be greater than or equal to 0, got %d.", q.MinTokens)
	case q.MaxTokens != nil && q.MinTokens > *q.MaxTokens:
		return refuse("min_tokens", "min_tokens must be less than or equal to max_tokens=%d, got %d.", *q.MaxTokens, q.MinTokens)
	case slices.Contains(q.Stop, ""):
		return refuse("stop", "stop cannot contain an empty string.")
	case q.choices() > 1 && q.Temperature != nil && *q.Temperature < 1e-5:
		return refuse("n", "n must be 1 when using greedy sampling, got %d.", *q.N)
	}
	return nil
}

// choices returns n, which defaults to 1.
func (q *sampling) choices() int {
	if q.N == nil {
		return 1
	}
	return int(*q.N)
}
