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
		Path: Completions.Path, Prompt: "prompt", Usage: true, Cold: llamaNoCache,
		Renamed: map[string]string{"min_tokens": "", "repetition_penalty": "repeat_penalty", "cache_salt": ""},
	}, { // only this endpoint returns the ids of an answer
		Path: "/completion", Prompt: "prompt", Options: []Member{{"return_tokens", "true"}}, Cold: llamaNoCache,
		Renamed: map[string]string{
			"max_tokens":         "n_predict",
			"min_tokens":         "",
			"repetition_penalty": "repeat_penalty",
			"cache_salt":         "",
		},
	}},
	ByGrammar: &Endpoint{
		Path: "/completion", Prompt: "prompt", Options: []Member{{"return_tokens", "true"}}, Cold: llamaNoCache,
		Renamed: map[string]string{
			"max_tokens":         "n_predict",
			"logit_bias":         "",
			"repetition_penalty": "repeat_penalty",
			"cache_salt":         "",
		},
	},
	Pages: []string{"/props"},
	describePage: func(page gjson.Result, a *About) bool {
		a.Context = cmp.Or(intOrZero(page.Get("n_ctx")), a.Context)
		a.Vocabulary = cmp.Or(intOrZero(page.Get("n_vocab")), a.Vocabulary)
		if kind := page.Get("vocab_type").Int(); kind == llamaSentencePiece || kind == llamaBPE {
			a.SpellsBytes = true
		}
		a.Version = page.Get("build_info").Str
		return a.Version != ""
	},
	ChecksIDs:     true,
	memberReaders: map[string]func(gjson.Result, *Reply){"timings": readLlamaTimings},
	Ask:           askTokenIDs,
	Metrics: Metrics{
		Waiting: "llamacpp:requests_deferred",
		Running: "llamacpp:requests_processing",
		Outputs: "llamacpp:tokens_predicted_total",
	},
	Advice: Advice{Cold: "--cache-ram 0"},
}

// Values of llama_vocab_type (include/llama.h).
const llamaSentencePiece, llamaBPE = 1, 2

var llamaNoCache = &Member{"cache_prompt", "false"}

// readLlamaTimings reads the last chunk's timings, which come unasked. prompt_n excludes the cached tokens.
// draft_n_accepted is missing if nothing was drafted (result_timings::to_json).
func readLlamaTimings(v gjson.Result, r *Reply) {
	r.Counted = true
	r.Prompt = -1
	r.Output = tokenCount(v.Get("predicted_n"))
	r.Cached = tokenCount(v.Get("cache_n"))
	if computed := tokenCount(v.Get("prompt_n")); computed >= 0 && r.Cached >= 0 {
		r.Prompt = int32(min(int64(computed)+int64(r.Cached), math.MaxInt32))
	}

	r.Drafted = true
	r.Accepted = max(0, min(tokenCount(v.Get("draft_n_accepted")), r.Output))

	r.Timed = true
	r.QueueMs = math.NaN()
	r.PrefillMs = numberOrNaN(v.Get("prompt_ms"))
	r.DecodeMs = numberOrNaN(v.Get("predicted_ms"))
}
