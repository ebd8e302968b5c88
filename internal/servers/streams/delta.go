package streams

import (
	"strings"

	"github.com/tidwall/gjson"
)

// Delta is what one event of a stream shows of the model's output.
type Delta struct {
	Bytes        int // of its answer, its reasoning and the arguments of its tool calls
	HasAnswer    bool
	HasReasoning bool
	// HasDigest is set for a summary or an encrypted block that is marked as such. It stands for reasoning that was
	// generated earlier, and times no token.
	HasDigest bool
	// IsPreamble is set if the event stands for no token unless it has text. Many servers send the role as soon as they
	// have accepted a request.
	IsPreamble bool

	content string
}

// HasText reports whether the event shows tokens.
func (d *Delta) HasText() bool { return d.HasAnswer || d.HasReasoning }

// ChatDelta reads a delta or a message of a chat completion. The fields of reasoning are those of vLLM, SGLang, LiteLLM
// and OpenRouter's guide "Reasoning Tokens".
func ChatDelta(message gjson.Result) (d Delta) {
	reasoningBytes := 0 // a server may repeat the reasoning under each of its names
	for name, v := range message.ForEach {
		switch name.Str {
		case "role":
			d.IsPreamble = v.Str != ""
		case "content":
			d.content = v.Str
			fallthrough
		case "refusal":
			d.HasAnswer = d.HasAnswer || isFilled(v)
			d.Bytes += len(v.Str)
		case "tool_calls":
			d.HasAnswer = d.HasAnswer || isFilled(v)
			for _, call := range v.ForEach {
				d.Bytes += len(call.Get("function.name").Str) + len(call.Get("function.arguments").Str)
			}
		case "reasoning", "reasoning_content":
			d.HasReasoning = d.HasReasoning || isFilled(v)
			reasoningBytes = max(reasoningBytes, len(v.Str))
		case "reasoning_details":
			for _, detail := range v.Array() {
				kind, text := detail.Get("type").Str, detail.Get("text").Str
				d.HasDigest = d.HasDigest || kind == "reasoning.summary" || kind == "reasoning.encrypted"
				d.HasReasoning = d.HasReasoning || text != ""
				reasoningBytes = max(reasoningBytes, len(text))
			}
		}
	}

	if d.HasDigest {
		d.HasReasoning = false
	} else {
		d.Bytes += reasoningBytes
	}
	return d
}

func isFilled(v gjson.Result) bool { return v.Str != "" || (v.IsArray() && v.Get("0").Exists()) }

// Shape sums up the events of a stream, beyond the times and the ids of its chunks. A recording stores it. Its times
// are on the clock of the chunks.
type Shape struct {
	// SilentMs is the time from the first event with a token to the first chunk. Some tokens have no text.
	SilentMs float64 `json:"silent_ms,omitempty"`
	FinishMs float64 `json:"finish_ms"` // of the finish reason

	FirstBytes int `json:"first_bytes"` // of the first chunk
	Bytes      int `json:"bytes"`

	Reasoning Span `json:"reasoning,omitzero"`
	Answer    Span `json:"answer,omitzero"`
	HasDigest bool `json:"digest,omitempty"` // see [Delta]

	// ReasoningTokens is the server's count, or -1.
	ReasoningTokens int32 `json:"reasoning_tokens"`

	isOpen, isFinished, isInThinkTags bool
	openMs                            float64
}

// Span counts the chunks of one kind.
type Span struct {
	Chunks  int     `json:"chunks"`
	FirstMs float64 `json:"first_ms"`
	LastMs  float64 `json:"last_ms"`
}

func (s *Span) add(atMs float64) {
	if s.Chunks == 0 {
		s.FirstMs = atMs
	}
	s.Chunks++
	s.LastMs = atMs
}

func (s *Span) meanGapMs() float64 { return (s.LastMs - s.FirstMs) / float64(s.Chunks-1) }

// Add takes an event. isChunk says whether it has text or token ids.
func (s *Shape) Add(atMs float64, d *Delta, isChunk bool) {
	s.HasDigest = s.HasDigest || d.HasDigest
	if !s.isOpen && (isChunk || !d.IsPreamble) {
		s.isOpen = true
		s.openMs = atMs
	}
	if !isChunk {
		return
	}

	if s.Reasoning.Chunks+s.Answer.Chunks == 0 {
		s.SilentMs = atMs - s.openMs
		s.FirstBytes = d.Bytes
	}
	s.Bytes += d.Bytes

	// A server without a parser of reasoning leaves it in the content, between tags.
	isTagged := s.isInThinkTags || strings.HasPrefix(d.content, "<think>")
	s.isInThinkTags = isTagged && !strings.Contains(d.content, "</think>")
	if d.HasReasoning || isTagged {
		s.Reasoning.add(atMs)
	} else {
		s.Answer.add(atMs)
	}
}

// Finish takes the time of a finish reason. A server may repeat it beside the usage, so only the first counts.
func (s *Shape) Finish(atMs float64) {
	if !s.isFinished {
		s.isFinished = true
		s.FinishMs = atMs
	}
}

// ShowsReasoning reports whether the stream has any text or count of reasoning.
func (s *Shape) ShowsReasoning() bool {
	return s.Reasoning.Chunks > 0 || s.HasDigest || s.ReasoningTokens > 0
}
