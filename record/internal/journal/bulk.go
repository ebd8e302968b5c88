package journal

import (
	"bytes"
	"iter"
	"unicode"

	"github.com/reprise-sim/reprise/internal/files/jsondepth"
)

// bulk holds the members of a line that make up nearly all of its bytes, as slices of the line.
// They are cut out before the rest is decoded, because encoding/json would take ten times as long.
type bulk struct {
	own, output, messages, tape, chunkMs located
}

// located is a JSON value and its offset in its line.
type located struct {
	text []byte
	at   int
}

// strip appends object to dst, and moves its bulk into b instead. in says what the object is: "call", "ids", "talk", or
// "" for the whole line.
func (b *bulk) strip(dst []byte, object located, in string) []byte {
	dst = append(dst, '{')
	mayNest := in == "" || in == "call"
	for key, value := range elements(object) {
		var part *located
		inner := "" // what the value is, if it may have bulk of its own
		switch name := string(key); {
		case name == `"own"` && in == "ids":
			part = &b.own
		case name == `"output"` && in == "ids":
			part = &b.output
		case name == `"messages"` && in == "talk":
			part = &b.messages
		case name == `"tape"` && in == "call":
			part = &b.tape
		case name == `"chunk_ms"` && in == "call":
			part = &b.chunkMs
		case name == `"call"` || name == `"spare"`:
			inner = "call"
		case name == `"ids"` || name == `"tokens"`:
			inner = "ids"
		case name == `"talk"`:
			inner = "talk"
		}
		if part != nil {
			*part = value
			continue
		}
		if dst[len(dst)-1] != '{' {
			dst = append(dst, ',')
		}
		dst = append(append(dst, key...), ':')
		if inner != "" && mayNest && value.text[0] == '{' {
			dst = b.strip(dst, value, inner)
		} else {
			dst = append(dst, value.text...)
		}
	}
	return append(dst, '}')
}

// elements yields the members of a JSON object with their quoted names, or the items of an array
// without names. It does not validate the text.
func elements(of located) iter.Seq2[[]byte, located] {
	text := of.text
	return func(yield func(key []byte, value located) bool) {
		var key []byte
		depth, from := 0, 0
		for i := 0; i < len(text); i++ {
			switch c := text[i]; c {
			case '"':
				i = jsondepth.ClosingQuote(text, i)
			case '{', '[':
				depth++
				if depth == 1 {
					from = i + 1
				}
			case ':':
				if depth == 1 {
					key, from = bytes.TrimSpace(text[from:i]), i+1
				}
			case ',', '}', ']':
				if depth == 1 {
					rest := bytes.TrimLeftFunc(text[from:i], unicode.IsSpace)
					value := located{text: bytes.TrimSpace(rest), at: of.at + i - len(rest)}
					if len(value.text) > 0 && !yield(key, value) {
						return
					}
					from = i + 1
				}
				if c != ',' {
					depth--
				}
			}
		}
	}
}
