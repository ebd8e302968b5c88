package dialect

import (
	"cmp"
	"math"

	"github.com/tidwall/gjson"
)

// LlamaCpp is llama-server b9222. It ignores unknown fields, cache_salt among them.
var LlamaCpp = &Dialect{
	Name: "llama.cpp", Provider: "llama.cpp", Owner: "llamacpp",
	Plain: []*Endpoint{{
		Path: Completions.Path, Prompt: "prompt", Usage: true, Cold: llamaCold,
		Renamed: map[string]string{"min_tokens": "", "repetition_penalty": "repeat_penalty", "cache_salt": ""},
	}},
	ByGrammar: &Endpoint{
		Path: "/completion", Prompt: "prompt", Options: []Member{{"return_tokens", "true"}}, Cold: llamaCold,
		Renamed: map[string]string{"max_tokens": "n_predict", "logit_bias": "", "repetition_penalty": "repeat_penalty", "cache_salt": ""},
	},
	Pages: []string{"/props"},
	describe: func(page gjson.Result, a *About) bool {
		a.Context, a.Vocabulary = cmp.Or(size(page.Get("n_ctx")), a.Context), cmp.Or(size(page.Get("n_vocab")), a.Vocabulary)
		if kind := page.Get("vocab_type").Int(); kind == llamaSentencePiece || kind == llamaBPE {
			a.SpellsBytes = true
		}
		a.Version = page.Get("build_info").Str
		return a.Version != ""
	},
	ChecksIDs: true,
	members:   map[string]func(gjson.Result, *Reply){"timings": llamaTimings},
	Ask:       askTokenIDs,
	Metrics: Metrics{
		Waiting: "llamacpp:requests_deferred", Running: "llamacpp:requests_processing", Outputs: "llamacpp:tokens_predicted_total",
	},
	Advice: Advice{Cold: "--cache-ram 0"},
}

// Values of llama_vocab_type (include/llama.h).
const llamaSentencePiece, llamaBPE = 1, 2

var llamaCold = &Member{"cache_prompt", "false"}

// llamaTimings reads the last chunk's timings, which come unasked. prompt_n excludes the cached tokens.
// draft_n_accepted is missing if nothing was drafted (result_timings::to_json).
func llamaTimings(v gjson.Result, r *Reply) {
	r.Counted = true
	r.Prompt = -1
	r.Output = count(v.Get("predicted_n"))
	r.Cached = count(v.Get("cache_n"))
	if computed := count(v.Get("prompt_n")); computed >= 0 && r.Cached >= 0 {
		r.Prompt = int32(min(int64(computed)+int64(r.Cached), math.MaxInt32))
	}
	r.Drafted = true
	r.Accepted = max(0, min(count(v.Get("draft_n_accepted")), r.Output))
	r.Timed = true
	r.QueueMs = math.NaN()
	r.PrefillMs = number(v.Get("prompt_ms"))
	r.DecodeMs = number(v.Get("predicted_ms"))
}
