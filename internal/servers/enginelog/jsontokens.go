package enginelog

import (
	"bufio"
	"bytes"

	"github.com/tidwall/gjson"
)

// jsonTokens streams the brackets, commas and strings of a JSON text, and skips all else. Unlike encoding/json, it
// therefore accepts the comments, trailing commas and code fences of an edited download.
type jsonTokens struct {
	source     *bufio.Reader
	lastString []byte // with its quotes and escapes
	skipped    []byte // the start of the text before the last token, such as a colon and a number
	err        error  // ends the tokens; io.EOF at the end of the text
}

// noToken follows the last token.
const noToken = 0

// next returns the first byte of the next token.
func (t *jsonTokens) next() byte {
	const maxSkippedBytes = 32
	t.skipped = t.skipped[:0]

	var previous, c byte
	for t.err == nil {
		previous = c
		c, t.err = t.source.ReadByte()

		switch c {
		case '{', '}', '[', ']', ',':
			return c
		case '"':
			t.readString()
			if t.err == nil {
				return c
			}
		case '/':
			if previous == '/' {
				_, t.err = t.source.ReadBytes('\n')
			}
		default:
			if c > ' ' && len(t.skipped) < maxSkippedBytes {
				t.skipped = append(t.skipped, c)
			}
		}
	}
	return noToken
}

// readString reads what follows an opening quote, up to the closing one.
func (t *jsonTokens) readString() {
	t.lastString = append(t.lastString[:0], '"')
	for {
		part, err := t.source.ReadSlice('"')
		t.lastString = append(t.lastString, part...)
		if err == bufio.ErrBufferFull {
			continue
		}

		t.err = err
		beforeQuote := t.lastString[:len(t.lastString)-1]
		backslashes := len(beforeQuote) - len(bytes.TrimRight(beforeQuote, `\`))
		if err != nil || backslashes%2 == 0 {
			return
		}
	}
}

func (t *jsonTokens) stringValue() string { return gjson.ParseBytes(t.lastString).Str }

// skippedNumber returns the number between a key and the last token, or 0.
func (t *jsonTokens) skippedNumber() float64 {
	return gjson.ParseBytes(bytes.TrimPrefix(t.skipped, []byte(":"))).Num
}

// untilClosed yields the remaining tokens of the current list or object. The caller must read or skip any list or
// object that a token opens.
func (t *jsonTokens) untilClosed(yield func(token byte) bool) {
	for {
		token := t.next()
		if token == noToken || token == '}' || token == ']' || !yield(token) {
			return
		}
	}
}

// skipValue reads past the list or object that a token opens, if it opens one.
func (t *jsonTokens) skipValue(token byte) {
	for depth := 0; token != noToken; token = t.next() {
		switch token {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		if depth == 0 {
			return
		}
	}
}
