package wire

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// samplingFields lists the sampling and stop parameters of all APIs.
var samplingFields = setOf(
	"temperature", "top_p", "top_k", "min_p", "n", "best_of", "seed", "max_tokens", "max_completion_tokens",
	"max_output_tokens", "min_tokens", "ignore_eos", "stop", "stop_sequences", "stop_token_ids", "frequency_penalty",
	"presence_penalty", "repetition_penalty", "length_penalty", "logit_bias", "logprobs", "top_logprobs",
	"prompt_logprobs", "echo", "suffix", "allowed_token_ids", "bad_words", "response_format", "structured_outputs",
	"guided_json", "guided_regex", "guided_choice", "guided_grammar", "text", "tool_choice", "parallel_tool_calls",
	"reasoning_effort", "reasoning", "thinking", "stream", "skip_special_tokens", "truncate_prompt_tokens",
	"cache_salt", "priority", "truncation",
)

// SamplingVersion is stored with a call to say which parameters its recorder kept: version 0 kept samplingFields, and
// later versions keep engineFields too. For version 2, see [KeepsForms]. Version 3 adds thinkingFields. Playback compares
// parameters, so keeping more of them needs a new version, or requests that send them would no longer match older
// recordings.
const SamplingVersion = 3

// KeepsForms reports whether recordings of a [SamplingVersion] have every form in which a response was sent back. Older
// recordings have only the first form: see [Forms].
func KeepsForms(version int) bool { return version >= 2 }

// engineFields lists further parameters that change the output.
var engineFields = setOf(
	// llama.cpp, tools/server
	"grammar", "grammar_lazy", "grammar_triggers", "preserved_tokens", "json_schema", "repeat_penalty", "repeat_last_n",
	"typical_p", "top_n_sigma", "min_keep", "samplers", "mirostat",
	"mirostat_tau", "mirostat_eta", "xtc_probability", "xtc_threshold",
	"dry_multiplier", "dry_base", "dry_allowed_length", "dry_penalty_last_n", "dry_sequence_breakers", "dynatemp_range",
	"dynatemp_exponent", "adaptive_target", "adaptive_decay", "n_predict",
	"n_indent", "n_keep", "n_discard", "n_cmpl", "n_probs",
	"post_sampling_probs", "t_max_predict_ms", "lora", "reasoning_format",
	"thinking_budget_tokens", "reasoning_budget_tokens",
	// SGLang, srt/entrypoints/openai/protocol.py
	"regex", "ebnf", "stop_regex", "no_stop_trim", "lora_path", "custom_logit_processor",
	"custom_params", "separate_reasoning", "stream_reasoning",
	// vLLM, entrypoints/openai
	"add_generation_prompt", "continue_final_message", "add_special_tokens",
	"include_stop_str_in_output", "include_reasoning",
	"spaces_between_special_tokens", "mm_processor_kwargs",
	"thinking_token_budget", "repetition_detection", "use_beam_search",
)

// thinkingFields are the reasoning settings of Alibaba Cloud Model Studio.
var thinkingFields = setOf("enable_thinking", "thinking_budget")

// replayFields lists those of otherFields that decide how long a model reasons or writes, and whose values a replay
// therefore needs.
var replayFields = setOf(
	"chat_template_kwargs", // vLLM, SGLang and llama.cpp
	"verbosity",            // OpenAI
	"output_config",        // Anthropic
)

// IsOnlyForReplay reports whether playback compares a kept parameter by its digest in [Request.Other] instead.
func IsOnlyForReplay(name string) bool { return replayFields[name] }

// OmitsParam reports whether recordings of a [SamplingVersion] lack a parameter that is kept today.
func OmitsParam(name string, version int) bool {
	return (version < 1 && engineFields[name]) || (version < 3 && thinkingFields[name])
}

func setOf(names ...string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func samplingParams(body jsonObject) json.RawMessage {
	var b bytes.Buffer
	if inner := body.get("sampling_params"); inner.IsObject() { // vLLM's generate API
		body = jsonObject(nil).read(inner)
	}

	for _, m := range body {
		isKept := samplingFields[m.name] || engineFields[m.name] || thinkingFields[m.name] || replayFields[m.name]
		if m.value.Type != gjson.Null && isKept && wasValid(m.value.Raw) {
			b.WriteByte(separator(&b))
			b.WriteString(`"` + m.name + `":` + m.value.Raw)
		}
	}
	return closeObject(&b)
}

// separator returns the byte that precedes the next member.
func separator(b *bytes.Buffer) byte {
	if b.Len() == 0 {
		return '{'
	}
	return ','
}

// closeObject ends the object in b and returns it, or nil if it is empty.
func closeObject(b *bytes.Buffer) json.RawMessage {
	if b.Len() == 0 {
		return nil
	}
	b.WriteByte('}')
	return b.Bytes()
}

// RedactSampling keeps numbers and booleans. It replaces a cache salt with its alias, and all other values with
// "redacted".
func RedactSampling(s json.RawMessage, cacheSalts *tasks.SaltAliases) json.RawMessage {
	var b bytes.Buffer
	gjson.ParseBytes(s).ForEach(func(key, v gjson.Result) bool {
		b.WriteByte(separator(&b))
		b.WriteString(key.Raw + ":")
		switch {
		case key.Str == tasks.SaltField && v.Str != "":
			b.WriteString(cacheSalts.JSON(v.Str))
		case v.Type == gjson.Number, v.IsBool():
			b.WriteString(v.Raw)
		default:
			b.WriteString(`"redacted"`)
		}
		return true
	})
	return closeObject(&b)
}

// secretFields hold credentials in tool definitions (OpenAI's and Anthropic's MCP tools).
// schemaFields describe tool parameters, which may have any name, so they are kept whole.
var (
	secretFields = setOf("authorization", "authorization_token", "headers", "api_key", "token")
	schemaFields = setOf("parameters", "input_schema", "output_schema", "schema")
)

// Offered returns the tool definitions as JSON without credentials, or nil if there are none.
func (r *Request) Offered() json.RawMessage {
	if r.Tools == "" || !wasValid(r.Tools) {
		return nil
	}
	var b bytes.Buffer
	copyWithoutSecrets(&b, gjson.Parse(r.Tools))
	return b.Bytes()
}

// SchemaOrder lists the keys within the schemas of tool definitions, in the order in which they reach the prompt. vLLM
// orders only a tool's own fields (model_dump), and the tojson of transformers' chat templates sorts nothing.
func SchemaOrder(tools []byte) string {
	var keys strings.Builder
	var walk func(v gjson.Result, inSchema bool)
	walk = func(v gjson.Result, inSchema bool) {
		if v.Type != gjson.JSON {
			return
		}
		for key, e := range v.ForEach {
			if inSchema {
				keys.WriteString(key.Str + ",")
			}
			walk(e, inSchema || schemaFields[key.Str])
		}
	}
	walk(gjson.ParseBytes(tools), false)
	return keys.String()
}

func copyWithoutSecrets(b *bytes.Buffer, v gjson.Result) {
	first := true
	writeComma := func() {
		if !first {
			b.WriteByte(',')
		}
		first = false
	}

	switch {
	case v.IsObject():
		b.WriteByte('{')
		v.ForEach(func(key, e gjson.Result) bool {
			switch {
			case schemaFields[key.Str]:
				writeComma()
				b.WriteString(key.Raw + ":" + e.Raw)
			case !secretFields[strings.ToLower(key.Str)]:
				writeComma()
				b.WriteString(key.Raw + ":")
				copyWithoutSecrets(b, e)
			}
			return true
		})
		b.WriteByte('}')
	case v.IsArray():
		b.WriteByte('[')
		v.ForEach(func(_, e gjson.Result) bool {
			writeComma()
			copyWithoutSecrets(b, e)
			return true
		})
		b.WriteByte(']')
	default:
		b.WriteString(v.Raw)
	}
}

// Secrets returns the credentials in the tool definitions, which a response may echo.
func (r *Request) Secrets() (secrets []string) {
	for _, tool := range gjson.Parse(r.Tools).Array() {
		for name, v := range tool.ForEach {
			if secretFields[strings.ToLower(name.Str)] {
				for _, text := range v.ForEach { // a string, or an object of headers
					secrets = append(secrets, strings.Clone(text.Str))
				}
			}
		}
	}
	return secrets
}
