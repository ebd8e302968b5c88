package wire

import (
	"strings"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
)

// InputText is a text that the model is given rather than one that it wrote: a text of a system, user or tool message.
type InputText struct {
	Text   string
	Result string // tool call id if the text is part of a tool result
}

// Heard returns the texts of a message, or nil for an assistant message.
func (m *Message) Heard() (texts []InputText) {
	if m.Role == Assistant {
		return nil
	}

	v := gjson.Parse(m.Raw)
	callID := v.Get("tool_call_id").Str + v.Get("call_id").Str // each API sets only one
	for _, name := range []string{"content", "output"} {
		if content := v.Get(name); content.Exists() {
			return appendTexts(nil, content, callID)
		}
	}
	return appendTexts(nil, v, callID)
}

// PlainText joins the texts in the JSON of a message, or of a list of messages.
func PlainText(messages string) string {
	var lines []string
	for _, value := range gjson.Parse(messages).Array() {
		message := Message{Raw: value.Raw}
		for _, input := range message.Heard() {
			lines = append(lines, input.Text)
		}
	}
	return strings.Join(lines, "\n")
}

func appendTexts(texts []InputText, content gjson.Result, callID string) []InputText {
	if content.Type == gjson.String {
		return append(texts, InputText{content.Str, callID})
	}
	content.ForEach(func(_, part gjson.Result) bool {
		if part.Get("type").Str == "tool_result" {
			texts = appendTexts(texts, part.Get("content"), part.Get("tool_use_id").Str)
		} else if text := part.Get("text"); text.Type == gjson.String {
			texts = append(texts, InputText{text.Str, callID})
		}
		return true
	})
	return texts
}

// Words returns the strings in the arguments of a tool call, also in lists and objects.
func (t *ToolCall) Words() []string {
	const maxDepth = 4
	return appendStrings(nil, laxjson.Parse(t.Args), maxDepth)
}

func appendStrings(texts []string, v gjson.Result, depth int) []string {
	if v.Type == gjson.String {
		return append(texts, v.Str)
	}
	if v.Type == gjson.JSON && depth > 0 {
		for _, inner := range v.ForEach {
			texts = appendStrings(texts, inner, depth-1)
		}
	}
	return texts
}

// TextDigest hashes a text with the request's salt.
func (r *Request) TextDigest(text string) uint64 { return xxh3.HashStringSeed(text, r.salt) }

// NumberDigest hashes a number with the request's salt.
func (r *Request) NumberDigest(n uint64) uint64 { return chainDigest(0, n, r.salt) }

// Sizes returns the bytes of the preamble (tool definitions and leading system messages), the bytes of the whole
// conversation, and the running total of the other messages' bytes. An image counts as imageBytes.
func (r *Request) Sizes(imageBytes int) (preamble, total int, ends []int) {
	preamble = len(r.Tools)
	for i := range r.System {
		preamble += r.System[i].sizeBytes(imageBytes)
	}
	for i := range r.Messages {
		total += r.Messages[i].sizeBytes(imageBytes)
		ends = append(ends, total)
	}
	return preamble, preamble + total, ends
}
