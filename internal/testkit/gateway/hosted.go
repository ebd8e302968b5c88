package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/gjson"
)

// The true figures of a [Hosted] API.
const (
	Model          = "vendor/m"
	TemplateTokens = 12
	CachedFraction = 0.5 // of every prompt
	TokenMs        = 20
)

// Reasoning says how a model's reasoning shows in a stream. It always counts against the output limit.
type Reasoning string

// The ways to show reasoning.
const (
	// Streamed is in reasoning_content, as LiteLLM passes it on.
	Streamed Reasoning = "streamed"
	// InContent is part of the answer's text, as with LiteLLM's merge_reasoning_content_in_choices.
	InContent Reasoning = "in the content"
	// InDetails is only in OpenRouter's reasoning_details.
	InDetails Reasoning = "in reasoning_details"
	// Summarized is one summary and one encrypted block, as OpenRouter passes on OpenAI's reasoning.
	Summarized Reasoning = "summarized"
	// Hidden is only counted, in completion_tokens and in reasoning_tokens, as by OpenAI and Azure OpenAI.
	Hidden Reasoning = "hidden"
	// OnlyInTotal is counted only in total_tokens, as by Gemini.
	OnlyInTotal Reasoning = "only in the total"
	// SummedUp is one chunk of reasoning_content when the reasoning ends, as LiteLLM passes on OpenAI's summaries.
	SummedUp Reasoning = "summed up"
)

// Habits say in which ways a [Hosted] API is awkward. The zero value is a plain chat server under /v1.
type Habits struct {
	BasePath string   // replaces /v1
	Query    string   // that every request must have
	Models   []string // the list of models; nil if there is no such page
	// AnswersAnyModel is set if the name of the model is ignored, as under the URL of an Azure deployment.
	AnswersAnyModel bool

	Reasoning       Reasoning
	ReasoningTokens []int // of the replay's calls in turn; a test call has as many as the first

	// RefusesExtensions refuses the fields that OpenAI's API lacks, and max_tokens, as its reasoning models do.
	RefusesExtensions bool
	NaturalTokens     int  // the length of an answer without ignore_eos; 0: the limit
	OmitsDetails      bool // every second answer of a replay has no details in its usage

	ChunkTokens   int  // of the answer in each chunk; 0 means 1
	BufferTokens  int  // the events are held back, and released after so many tokens, as by Azure's content filter
	CountsZero    bool // the usage counts no token as reasoning, as from LiteLLM 1.88
	RefusesEffort bool // refuses reasoning_effort; otherwise its value "none" turns the reasoning off

	// The request with the number BusyAt, from 1, gets BusyStatus. Calls of a replay are not counted.
	BusyAt, BusyStatus int
	StaysBusy          bool // so do all later ones
	BusyInStream       bool // a call gets that status in an event after status 200, as from OpenRouter
}

// Hosted is a chat API that needs [TokenMs] for every output token, however many calls it has.
type Hosted struct {
	Habits

	mu             sync.Mutex
	numProbes      int
	numReplayCalls int
	busyUntil      time.Time
}

// NumProbes counts the requests that were no calls of a replay.
func (h *Hosted) NumProbes() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.numProbes
}

// Target returns the base URL that OpenAI's SDK would get for a server at origin, without a final /v1.
func (h *Habits) Target(origin string) string {
	return strings.TrimSuffix(origin+strings.TrimSuffix(h.BasePath, "/v1")+"?"+h.Query, "?")
}

// HidesReasoning reports whether some output tokens are in no chunk.
func (h *Habits) HidesReasoning() bool {
	return slices.Contains([]Reasoning{Summarized, Hidden, OnlyInTotal, SummedUp}, h.Reasoning)
}

// DistortsStreams reports whether a TPOT may differ from the truth, even if every answer has its details.
func (h *Habits) DistortsStreams() bool {
	return h.ChunkTokens > 1 || h.BufferTokens > 1 || h.CountsZero || h.Reasoning == SummedUp
}

// ServeHTTP implements [http.Handler].
func (h *Hosted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a cut body has no fields
	call := gjson.ParseBytes(body)
	route, isInAPI := strings.CutPrefix(r.URL.Path, cmp.Or(h.BasePath, "/v1"))
	isChat := isInAPI && route == "/chat/completions"
	callIndex, isBusy := h.admit(r)

	switch {
	case isBusy && isChat && h.BusyInStream:
		w.Header().Set("Content-Type", "text/event-stream")
		sendEvent(w, errorObject(h.BusyStatus, "rate limit"))
	case isBusy:
		w.Header().Set("Retry-After", "2")
		refuse(w, h.BusyStatus, "rate limit")
	case r.URL.RawQuery != h.Query, !isInAPI:
		refuse(w, http.StatusNotFound, "no such page: "+r.URL.RequestURI())
	case route == "/models" && h.Models != nil:
		h.listModels(w)
	case !isChat:
		refuse(w, http.StatusNotFound, "no such page: "+r.URL.RequestURI())
	case call.Get("model").Str != Model && !h.AnswersAnyModel:
		refuse(w, http.StatusNotFound, "the model does not exist")
	case h.refusedField(call) != "":
		refuse(w, http.StatusBadRequest, "unknown parameter: "+h.refusedField(call))
	default:
		h.stream(r.Context(), w, call, callIndex)
	}
}

// admit counts a request. callIndex is its place among the calls of a replay, or 0. A client that does not wait as long
// as Retry-After asks finds the server still busy.
func (h *Hosted) admit(r *http.Request) (callIndex int, isBusy bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.Header.Get("X-Request-Id") != "" {
		h.numReplayCalls++
		return h.numReplayCalls - 1, false
	}

	h.numProbes++
	isBusy = h.numProbes == h.BusyAt || (h.StaysBusy && h.numProbes > h.BusyAt)
	isScrape := strings.HasSuffix(r.URL.Path, "/metrics")
	if isBusy && !h.BusyInStream && !isScrape {
		h.busyUntil = time.Now().Add(2 * time.Second)
	}
	return 0, isBusy || time.Now().Before(h.busyUntil)
}

type object = map[string]any

func errorObject(status int, message string) object {
	return object{"error": object{"code": status, "message": message}}
}

func refuse(w http.ResponseWriter, status int, message string) {
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(errorObject(status, message))
}

func sendEvent(w http.ResponseWriter, event object) {
	text, _ := json.Marshal(event) // texts and numbers
	fmt.Fprintf(w, "data: %s\n\n", text)
	w.(http.Flusher).Flush()
}

func sendDelta(w http.ResponseWriter, delta object) {
	sendEvent(w, object{"choices": []object{{"index": 0, "delta": delta}}})
}

func (h *Hosted) listModels(w http.ResponseWriter) {
	entries := []object{}
	for _, id := range h.Models {
		entries = append(entries, object{"id": id, "owned_by": "openai"})
	}
	json.NewEncoder(w).Encode(object{"data": entries})
}

func (h *Hosted) refusedField(call gjson.Result) string {
	if h.RefusesEffort && call.Get("reasoning_effort").Exists() {
		return "reasoning_effort"
	}
	for _, field := range []string{"ignore_eos", "min_tokens", "cache_salt", "max_tokens"} {
		if h.RefusesExtensions && call.Get(field).Exists() {
			return field
		}
	}
	return ""
}

func (h *Hosted) stream(ctx context.Context, w http.ResponseWriter, call gjson.Result, callIndex int) {
	tokens := int(cmp.Or(call.Get("max_tokens").Int(), call.Get("max_completion_tokens").Int()))
	finish := "length"
	if !call.Get("ignore_eos").Bool() && h.NaturalTokens > 0 && h.NaturalTokens < tokens {
		tokens, finish = h.NaturalTokens, "stop"
	}
	reasoningTokens := 0
	if h.Reasoning != "" && call.Get("reasoning_effort").Str != "none" {
		reasoningTokens = min(tokens, h.ReasoningTokens[callIndex%len(h.ReasoningTokens)])
	}

	// Before any token, OpenRouter sends comments, Azure an event without choices, and OpenAI the role.
	w.Header().Set("Content-Type", "text/event-stream")
	io.WriteString(w, ": PROCESSING\n\n")
	sendEvent(w, object{"choices": []object{}, "prompt_filter_results": []object{{"prompt_index": 0}}})
	sendDelta(w, object{"role": "assistant", "content": "", "refusal": nil})

	var heldDeltas []object
	text := ""
	for i := range tokens {
		select {
		case <-time.After(TokenMs * time.Millisecond):
		case <-ctx.Done():
			return
		}

		completes := func(size int) bool { return (i+1)%max(1, size) == 0 || i+1 == tokens }
		if i >= reasoningTokens {
			text += " a"
		} else if delta := h.reasoningDelta(i, reasoningTokens); delta != nil {
			heldDeltas = append(heldDeltas, delta)
		}
		if text != "" && completes(h.ChunkTokens) {
			heldDeltas = append(heldDeltas, object{"content": text})
			text = ""
		}

		if completes(h.BufferTokens) {
			for _, delta := range heldDeltas {
				sendDelta(w, delta)
			}
			heldDeltas = nil
		}
	}
	sendEvent(w, object{"choices": []object{{"index": 0, "delta": object{}, "finish_reason": finish}}})

	if call.Get("stream_options.include_usage").Bool() {
		promptTokens := TemplateTokens + len(strings.Fields(call.Get("messages.0.content").Str))
		hasDetails := !h.OmitsDetails || callIndex%2 == 0
		sendEvent(w, object{"choices": []object{}, "usage": h.usage(promptTokens, tokens, reasoningTokens, hasDetails)})
	}
	io.WriteString(w, "data: [DONE]\n\n")
}

// reasoningDelta returns what a stream has for the reasoning token with an index, or nil.
func (h *Hosted) reasoningDelta(index, reasoningTokens int) object {
	switch {
	case h.Reasoning == Streamed:
		return object{"content": nil, "reasoning_content": " r"}
	case h.Reasoning == InContent:
		return object{"content": " r"}
	case h.Reasoning == InDetails:
		return object{"content": "", "reasoning_details": []object{{"type": "reasoning.text", "text": " r"}}}
	case h.Reasoning == SummedUp && index == reasoningTokens-1:
		return object{"reasoning_content": "I planned the answer."}
	case h.Reasoning == Summarized && index == reasoningTokens-1:
		return object{"content": "", "reasoning_details": []object{{"type": "reasoning.encrypted", "data": "AAAA"}}}
	case h.Reasoning == Summarized && index == reasoningTokens/2:
		return object{"reasoning": "gist", "reasoning_details": []object{{"type": "reasoning.summary", "summary": "gist"}}}
	}
	return nil
}

func (h *Hosted) usage(promptTokens, outputTokens, reasoningTokens int, hasDetails bool) object {
	usage := object{
		"prompt_tokens":     promptTokens,
		"completion_tokens": outputTokens,
		"total_tokens":      promptTokens + outputTokens,
	}
	if hasDetails {
		usage["prompt_tokens_details"] = object{"cached_tokens": int(CachedFraction * float64(promptTokens))}
	}

	switch {
	case h.Reasoning == OnlyInTotal:
		usage["completion_tokens"] = outputTokens - reasoningTokens
	case h.CountsZero:
		usage["completion_tokens_details"] = object{"reasoning_tokens": 0}
	case hasDetails:
		usage["completion_tokens_details"] = object{"reasoning_tokens": reasoningTokens}
	}
	return usage
}
