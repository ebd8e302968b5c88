package journal

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"slices"
	"strings"
)

const (
	// minSecretLen is the length of the shortest value that is masked. Shorter ones are
	// placeholders such as "EMPTY", for servers without keys.
	minSecretLen = 8
	// maxSecrets limits the list, since every line is searched for each secret.
	maxSecrets = 256
)

// secretList holds the texts to mask, the newest last.
type secretList []secret

// secret is a text and its JSON encodings. JSON can escape some characters in several ways, and
// messages are stored as agents wrote them.
type secret struct {
	text      string
	encodings [][]byte
}

// add remembers a secret. The oldest is forgotten if there are too many.
func (s *secretList) add(text string) {
	if len(text) < minSecretLen {
		return
	}

	// A known secret moves to the end, so that it is forgotten last.
	hasText := func(sec secret) bool { return sec.text == text }
	if i := slices.IndexFunc(*s, hasText); i >= 0 {
		sec := (*s)[i]
		*s = append(slices.Delete(*s, i, i+1), sec)
		return
	}

	*s = append((*s)[max(0, len(*s)+1-maxSecrets):], secret{text, jsonEncodings(text)})
}

// jsonEncodings returns the common JSON encodings of text, without quotes.
func jsonEncodings(text string) (encodings [][]byte) {
	quoted, _ := jsonv2.Marshal(text, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false)) // encoding a string cannot fail
	encoded := strings.Trim(string(quoted), `"`)

	for _, variant := range []string{
		encoded,
		strings.ReplaceAll(encoded, "/", `\/`),
		strings.NewReplacer("<", `\u003c`, ">", `\u003e`, "&", `\u0026`).Replace(encoded),
	} {
		if b := []byte(variant); !slices.ContainsFunc(encodings, func(other []byte) bool {
			return bytes.Equal(other, b)
		}) {
			encodings = append(encodings, b)
		}
	}
	return encodings
}

// mask overwrites secrets with asterisks. A numeric secret becomes ones instead, so that the line
// stays valid JSON wherever it occurs.
func (s secretList) mask(line []byte) {
	for _, sec := range s {
		mask := byte('*')
		if strings.Trim(sec.text, "0123456789") == "" {
			mask = '1'
		}

		for _, encoded := range sec.encodings {
			for rest := line; ; {
				i := bytes.Index(rest, encoded)
				if i < 0 {
					break
				}
				for j := range encoded {
					rest[i+j] = mask
				}
				rest = rest[i+len(encoded):]
			}
		}
	}
}

func (s secretList) occursIn(text []byte) bool {
	return slices.ContainsFunc(s, func(sec secret) bool {
		return slices.ContainsFunc(sec.encodings, func(encoded []byte) bool { return bytes.Contains(text, encoded) })
	})
}

// occursOnTape reports whether a call's response contains a secret. A secret cannot be masked on the tape, the
// response's copy in chunks, since it may span several chunks. The caller drops the tape instead.
func (s secretList) occursOnTape(c *Call) bool {
	if len(s) == 0 || c == nil || c.Tape == nil {
		return false
	}

	for _, piece := range c.Tape.All {
		if s.occursIn(piece) {
			return true
		}
	}
	return c.Talk != nil && s.occursIn(c.Talk.Reply)
}

// Mask overwrites the secret texts in a line of JSON, in place, as a [Writer] does.
func Mask(line []byte, texts []string) []byte {
	var s secretList
	for _, text := range texts {
		s.add(text)
	}
	s.mask(line)
	return line
}
