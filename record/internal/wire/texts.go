package wire

import (
	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"
)

// Heard is a text that the model is given rather than one that it wrote: a text of a system, user or tool message.
type Heard struct {
	Text   string
	Result string // tool call id if the text is part of a tool result
}

// Heard returns the texts of a message, or nil for an assistant message.
func (m *Message) Heard() (all []Heard) {
	if m.Role == Assistant {
		return nil
	}
	v := gjson.Parse(m.Raw)
	result := v.Get("tool_call_id").Str + v.Get("call_id").Str // each API sets only one
	for _, name := range []string{"content", "output"} {
		if content := v.Get(name); content.Exists() {
			return appendTexts(nil, content, result)
		}
	}
	return appendTexts(nil, v, result)
}

func appendTexts(all []Heard, content gjson.Result, result string) []Heard {
	if content.Type == gjson.String {
		return append(all, Heard{content.Str, result})
	}
	content.ForEach(func(_, part gjson.Result) bool {
		if part.Get("type").Str == "tool_result" {
			all = appendTexts(all, part.Get("content"), part.Get("tool_use_id").Str)
		} else if text := part.Get("text"); text.Type == gjson.String {
			all = append(all, Heard{text.Str, result})
		}
		return true
	})
	return all
}

// Words returns the strings in the arguments of a tool call, also in lists and objects.
func (t *ToolCall) Words() []string {
	const depth = 4
	return appendStrings(nil, gjson.Parse(t.Args), depth)
}

func appendStrings(all []string, v gjson.Result, depth int) []string {
	if v.Type == gjson.String {
		return append(all, v.Str)
	}
	if v.Type == gjson.JSON && depth > 0 {
		for _, inner := range v.ForEach {
			all = appendStrings(all, inner, depth-1)
		}
	}
	return all
}

// TextDigest hashes a text with the request's salt.
func (r *Request) TextDigest(text string) uint64 { return xxh3.HashStringSeed(text, r.salt) }

// Sizes returns the bytes of the preamble (tool definitions and leading system messages), the bytes of the whole
// conversation, and the running total of the other messages' bytes. An image counts as imageBytes.
func (r *Request) Sizes(imageBytes int) (preamble, all int, ends []int) {
	preamble = len(r.Tools)
	for i := range r.System {
		preamble += r.System[i].size(imageBytes)
	}
	for i := range r.Messages {
		all += r.Messages[i].size(imageBytes)
		ends = append(ends, all)
	}
	return preamble, preamble + all, ends
}
