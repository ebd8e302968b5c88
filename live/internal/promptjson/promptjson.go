// Package promptjson holds tokens as they stand in a request's JSON. It knows where each token ends, so that a prompt
// can be encoded ahead of time, and parts of it can be replaced by copying bytes when its call is due.
package promptjson

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"
)

// Tokens is a list of either ids or pieces of text. Adding to it leaves its earlier copies intact.
type Tokens struct {
	encoded []byte
	widths  []uint16 // bytes of each token
}

// New returns an empty list with room for about numTokens tokens.
func New(numTokens int) Tokens {
	const bytesPerToken = 7
	return Tokens{encoded: make([]byte, 0, bytesPerToken*numTokens), widths: make([]uint16, 0, numTokens)}
}

// Len returns the number of tokens.
func (t Tokens) Len() int { return len(t.widths) }

// MemoryBytes returns the size of the list's buffers.
func (t Tokens) MemoryBytes() int { return cap(t.encoded) + 2*cap(t.widths) }

// Compact returns a copy without spare room.
func (t Tokens) Compact() Tokens {
	return Tokens{encoded: slices.Clone(t.encoded), widths: slices.Clone(t.widths)}
}

// AddID adds a token id.
func (t *Tokens) AddID(id uint32) {
	start := len(t.encoded)
	t.encoded = append(strconv.AppendUint(t.encoded, uint64(id), 10), ',')
	t.widths = append(t.widths, uint16(len(t.encoded)-start))
}

// maxPieceBytes exceeds the text of any real token, and fits a width even if every byte is escaped.
const maxPieceBytes = 10_000

// AddText adds the text of a token, which may begin or end inside a character.
func (t *Tokens) AddText(piece string) {
	start := len(t.encoded)
	for i := range min(len(piece), maxPieceBytes) {
		switch b := piece[i]; {
		case b == '"' || b == '\\':
			t.encoded = append(t.encoded, '\\', b)
		case b == '\n':
			t.encoded = append(t.encoded, `\n`...)
		case b < ' ':
			t.encoded = fmt.Appendf(t.encoded, `\u%04x`, b)
		default:
			t.encoded = append(t.encoded, b)
		}
	}
	t.widths = append(t.widths, uint16(len(t.encoded)-start))
}

// Replacement puts the first Length tokens of Source in place of as many tokens, from the position Start on.
type Replacement struct {
	Start, Length int
	Source        Tokens
}

// Replace returns a copy of t with the replacements, which must be in order and must not overlap.
func (t Tokens) Replace(replacements []Replacement) Tokens {
	result := New(t.Len())
	rest := t
	for _, r := range replacements {
		result.add(rest.cutFirst(r.Start - result.Len()))
		result.add(r.Source.cutFirst(r.Length))
		rest.cutFirst(r.Length)
	}
	result.add(rest)
	return result
}

func (t *Tokens) add(more Tokens) {
	t.encoded = append(t.encoded, more.encoded...)
	t.widths = append(t.widths, more.widths...)
}

// cutFirst removes the first n tokens, and returns them.
func (t *Tokens) cutFirst(n int) Tokens {
	numBytes := 0
	for _, width := range t.widths[:n] {
		numBytes += int(width)
	}

	first := Tokens{encoded: t.encoded[:numBytes], widths: t.widths[:n]}
	t.encoded, t.widths = t.encoded[numBytes:], t.widths[n:]
	return first
}

// AppendList appends ids as a JSON list.
func (t Tokens) AppendList(dst []byte) []byte {
	dst = append(dst, '[')
	dst = append(dst, bytes.TrimSuffix(t.encoded, []byte(","))...)
	return append(dst, ']')
}

// AppendString appends pieces of text as a JSON string. Each byte of an incomplete character becomes U+FFFD.
func (t Tokens) AppendString(dst []byte) []byte {
	text := t.encoded
	if !utf8.Valid(text) {
		text = []byte(string(bytes.Runes(text)))
	}

	dst = append(dst, '"')
	dst = append(dst, text...)
	return append(dst, '"')
}
