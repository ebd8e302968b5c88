package force

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// use classifies a recorded parameter, which determines the modes that send it.
type use uint8

const (
	shape       use = 1 << iota // shapes the distribution; always sent, to keep the work the same
	seed                        // sent unless tokens are forced
	end                         // stop conditions; sent unless the length is forced
	grammar                     // output constraints, which conflict with forcing
	extraOutput                 // extra choices or prompt echo; refused unless disabled
	unused                      // API options and server state, which token ids make redundant
)

// parameters classifies the parameters of the serving APIs (vLLM 0.32, llama.cpp b9222).
var parameters = map[string]use{
	"temperature": shape, "top_p": shape, "top_k": shape, "min_p": shape, "frequency_penalty": shape, "presence_penalty": shape,
	"repetition_penalty": shape, "logit_bias": shape, "allowed_token_ids": shape, "logprobs": shape,
	"seed": seed,
	"stop": end, "stop_token_ids": end, "min_tokens": end, "ignore_eos": end,
	"response_format": grammar, "structured_outputs": grammar, "guided_json": grammar, "guided_regex": grammar, "guided_choice": grammar,
	"guided_grammar": grammar, "text": grammar, "tool_choice": grammar, "bad_words": grammar, "repetition_detection": grammar,
	"thinking_token_budget": grammar, "grammar": grammar, "json_schema": grammar,
	"n": extraOutput, "best_of": extraOutput, "use_beam_search": extraOutput, "echo": extraOutput, "suffix": extraOutput, "prompt_logprobs": extraOutput,
	"max_tokens": unused, "max_completion_tokens": unused, "max_output_tokens": unused, "stop_sequences": unused, "top_logprobs": unused,
	"length_penalty": unused, "parallel_tool_calls": unused, "reasoning_effort": unused, "reasoning": unused, "thinking": unused,
	"stream": unused, "stream_options": unused, "skip_special_tokens": unused, "spaces_between_special_tokens": unused,
	"truncate_prompt_tokens": unused, "truncation": unused, "cache_salt": unused, "priority": unused, "detokenize": unused,
	"return_token_ids": unused, "user": unused,
}

// Sampling holds a call's recorded sampling parameters.
type Sampling struct {
	values map[string]json.RawMessage
	names  []string // sorted
}

// ParseSampling parses recorded parameters, which may be empty.
func ParseSampling(recorded json.RawMessage) (*Sampling, error) {
	s := &Sampling{}
	if len(recorded) > 0 {
		if json.Unmarshal(recorded, &s.values) != nil {
			return nil, fmt.Errorf("sampling must be an object, but is %s", short(recorded))
		}
	}
	if penalty := s.values["repeat_penalty"]; penalty != nil { // llama.cpp's name
		s.values["repetition_penalty"] = penalty
		delete(s.values, "repeat_penalty")
	}
	s.names = slices.Sorted(maps.Keys(s.values))
	return s, nil
}

// Unknown lists parameters that Reprise does not know and does not send.
func (s *Sampling) Unknown() (names []string) {
	for _, name := range s.names {
		if _, known := parameters[name]; !known {
			names = append(names, name)
		}
	}
	return names
}

// WithoutGrammar returns s without output constraints.
func (s *Sampling) WithoutGrammar() *Sampling {
	free := &Sampling{values: s.values}
	for _, name := range s.names {
		if parameters[name] != grammar {
			free.names = append(free.names, name)
		}
	}
	return free
}

// each visits the parameters of the given uses, skipping no-op values.
func (s *Sampling) each(uses use, visit func(name, value string)) {
	for _, name := range s.names {
		switch value := s.values[name]; {
		case parameters[name]&uses == 0, isNeutral(name, value):
		case name == "logprobs" && string(value) == "true":
			visit(name, strconv.Itoa(s.topLogprobs()))
		default:
			visit(name, string(value))
		}
	}
}

// Merge adds to s the seed and the distribution parameters of other that s does not have yet. Merging all calls gives
// one set of parameters, with which a single probe can ask a server about the whole trace.
func (s *Sampling) Merge(other *Sampling) {
	other.each(shape|seed, func(name, value string) {
		if s.values[name] == nil {
			if s.values == nil {
				s.values = map[string]json.RawMessage{}
			}
			s.values[name], s.names = json.RawMessage(value), append(s.names, name)
			slices.Sort(s.names)
		}
	})
}

// Limited reports whether an output limit was recorded.
func (s *Sampling) Limited() bool { return s.maxTokens(0) > 0 }

// Empty reports whether s has no parameters.
func (s *Sampling) Empty() bool { return len(s.names) == 0 }

// topLogprobs returns a chat request's top_logprobs. The completions API takes that count in
// logprobs, which is a boolean in the chat API.
func (s *Sampling) topLogprobs() (n int) {
	if json.Unmarshal(s.values["top_logprobs"], &n) != nil {
		return 0
	}
	return n
}

// maxTokens returns the recorded output limit, or n if there is none.
func (s *Sampling) maxTokens(n int) int {
	for _, name := range []string{"max_tokens", "max_completion_tokens", "max_output_tokens"} {
		var most int
		if json.Unmarshal(s.values[name], &most) == nil && most > 0 {
			return most
		}
	}
	return n
}

// refuseForced describes the first parameter that conflicts with forcing the tokens or the length, or returns "".
func (s *Sampling) refuseForced() string {
	for _, name := range s.names {
		value := s.values[name]
		switch u := parameters[name]; {
		case u == extraOutput && !isNeutral(name, value):
			return notNeutralReason(name, value)
		case u == grammar && !isNeutral(name, value):
			return fmt.Sprintf("sampling.%s constrains the output to %s, unless --ignore-grammar drops it", name, short(value))
		case u == shape && !isNumeric(name, value):
			return notNumericReason(name, value)
		}
	}
	return ""
}

// refuseFree is for the mode that forces nothing. It describes the first parameter that a completion request cannot
// express, or that was redacted in the recording, or returns "".
func (s *Sampling) refuseFree() string {
	for _, name := range s.names {
		notInCompletions := name == "tool_choice" || name == "text"
		value := s.values[name]
		switch u := parameters[name]; {
		case (u == extraOutput || notInCompletions) && !isNeutral(name, value):
			return notNeutralReason(name, value)
		case u&(shape|seed|end|grammar) != 0 && isRedacted(value):
			return fmt.Sprintf("sampling.%s was redacted, so it cannot be sent as recorded", name)
		case u&(shape|seed) != 0 && !isNumeric(name, value):
			return notNumericReason(name, value)
		}
	}
	return ""
}

// neutral lists the values for which a parameter has no effect.
var neutral = map[string][]string{
	"n": {"1"}, "best_of": {"1"}, "use_beam_search": {"false"}, "echo": {"false"}, "suffix": {`""`},
	"response_format": {`{"type":"text"}`}, "text": {`{"format":{"type":"text"}}`, `{}`, `{"verbosity":"medium"}`},
	"tool_choice": {`"auto"`, `"none"`}, "bad_words": {"[]"}, "logprobs": {"false"}, "grammar": {`""`},
}

// notNeutralReason refuses a parameter that a replay supports only with a value that has no effect.
func notNeutralReason(name string, value json.RawMessage) string {
	supported := "absent"
	if values := neutral[name]; len(values) > 0 {
		supported = values[0]
	}
	return fmt.Sprintf("sampling.%s must be %s in a replay, but is %s", name, supported, short(value))
}

func notNumericReason(name string, value json.RawMessage) string {
	return fmt.Sprintf("sampling.%s must be numeric, but is %s", name, short(value))
}

// isNeutral reports whether the value has no effect.
func isNeutral(name string, value json.RawMessage) bool {
	if isNull(value) {
		return true
	}
	compact := strings.NewReplacer(" ", "", "\n", "", "\t", "").Replace(string(value))
	return slices.Contains(neutral[name], compact)
}

func isNull(value json.RawMessage) bool { return string(value) == "null" }

func isRedacted(value json.RawMessage) bool { return string(value) == `"redacted"` }

// isNumeric reports whether a value contains no strings. Booleans pass, which logprobs needs.
func isNumeric(name string, value json.RawMessage) bool {
	if name == "logit_bias" {
		return value[0] == '{' || isNull(value)
	}
	return !strings.ContainsRune(string(value), '"')
}

// short truncates a value for an error message.
func short(value json.RawMessage) string {
	const most = 60
	if len(value) > most {
		return string(value[:most]) + "…"
	}
	return string(value)
}
