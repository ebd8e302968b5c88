package wire

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

// assistantTurn is the part of a response that clients send back: its text and the tool calls that
// they run. They may drop reasoning and server-side tools.
type assistantTurn struct {
	text              string
	callIDs, callArgs []string // ids and arguments of the tool calls
	// restDigest is the digest of the other parts of the response that a request repeats, except reasoning: the names
	// of tools, references to stored items, server-side tools, compactions and media. It is the same in every process.
	restDigest uint64

	// references has the digests of the ids of the stored items that the request refers to. [StoredItems.resolve] sets
	// numKnownReferences to the number that refer to known texts or tool calls, and storedSignature to the signature of
	// the response that the turn repeats.
	references         []uint64
	numKnownReferences int
	storedSignature    uint64
}

func (t *assistantTurn) addToRest(v gjson.Result) {
	if isPresent(v) {
		t.restDigest = chainDigest(t.restDigest, inputDigest(Assistant, v, 0), 0)
	}
}

// addPartsToRest adds the parts of a content that are neither text, reasoning nor a tool call of the client.
func (t *assistantTurn) addPartsToRest(content gjson.Result) {
	for _, p := range content.Array() {
		isKnown := slices.Contains([]string{"thinking", "redacted_thinking", "reasoning", "tool_use"},
			p.Get("type").Str)
		if p.IsObject() && !isKnown && !isPresent(firstPresent(p, "text", "refusal")) {
			t.addToRest(p)
		}
	}
}

func (t *assistantTurn) addToolCall(id, args gjson.Result) {
	t.callIDs = append(t.callIDs, id.Str)
	t.callArgs = append(t.callArgs, laxjson.Original(args.String()))
}

func (r *Reply) assistantTurn() assistantTurn {
	turn := assistantTurn{text: r.Text()}
	for _, t := range r.Tools {
		if !t.Server {
			turn.addToolCall(asText(t.ID), asText(t.Args))
		}
	}
	return turn
}

func (t assistantTurn) toMessage(raw string, salt uint64) Message {
	m := Message{
		Role:       Assistant,
		Raw:        raw,
		assistant:  t,
		digest:     t.digest(salt),
		formDigest: t.restDigest,
	}
	for _, args := range t.callArgs {
		m.formDigest = xxh3.HashStringSeed(args, m.formDigest)
	}
	return m
}

// digest identifies a response within its conversation. It is 0 for an empty response.
func (t assistantTurn) digest(salt uint64) uint64 {
	text := strings.TrimSpace(t.text)
	if text == "" && len(t.callIDs) == 0 {
		return 0
	}

	h := xxh3.NewSeed(salt)
	hashText(h, Assistant, text)
	for _, id := range t.callIDs {
		hashText(h, 'c', id)
	}
	return h.Sum64()
}

// signature identifies a response without its conversation. It includes the arguments, because some
// servers number tool calls from 0 in every response.
func (t assistantTurn) signature(salt uint64) uint64 {
	if t.storedSignature != 0 {
		return t.storedSignature
	}

	t.text = VisibleText(t.text)
	for _, args := range t.callArgs {
		t.text += CanonicalJSON(cmp.Or(args, "{}"))
	}
	return t.digest(salt)
}

// VisibleText returns the trimmed text after any </think> tag. Servers without a reasoning parser leave
// the reasoning in the text, and agents then remove it.
func VisibleText(text string) string {
	if _, after, found := strings.Cut(text, "</think>"); found {
		text = after
	}
	return strings.TrimSpace(text)
}

// Text returns the text of an assistant message.
func (m *Message) Text() string { return m.assistant.text }

// Reasoned reports whether the response has reasoning, shown or hidden.
func (r *Reply) Reasoned() bool { return r.reasoning.Len() > 0 || r.Hidden() > 0 }

var (
	// reasoningFields hold reasoning in a chat message: vLLM's and DeepSeek's text, OpenRouter's and
	// LiteLLM's blocks, and Gemini's signature.
	reasoningFields = []string{
		"reasoning", "reasoning_content", "reasoning_details.0", "thinking_blocks.0", "tool_calls.0.extra_content",
	}
	// reasoningKinds are the types of the blocks and items that hold reasoning.
	reasoningKinds = []string{"thinking", "redacted_thinking", "reasoning"}
)

// Stripped reports whether the request repeats its last answer without any reasoning.
func (r *Request) Stripped() bool {
	for _, m := range slices.Backward(r.Messages) {
		if m.Role == Assistant {
			mayReferToReasoning := len(m.assistant.references) > m.assistant.numKnownReferences
			return !mayReferToReasoning && !hasReasoning(gjson.Parse(m.Raw))
		}
	}
	return false
}

// hasReasoning inspects an assistant message, or the list of a response's items.
func hasReasoning(message gjson.Result) bool {
	parts := message
	if message.IsObject() {
		if slices.ContainsFunc(reasoningFields, func(name string) bool { return message.Get(name).String() != "" }) {
			return true
		}
		parts = message.Get("content")
	}

	isReasoning := func(p gjson.Result) bool { return slices.Contains(reasoningKinds, p.Get("type").Str) }
	return parts.IsArray() && slices.ContainsFunc(parts.Array(), isReasoning)
}
