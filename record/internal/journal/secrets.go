package journal

import (
	"bytes"
	"encoding/json"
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

// secrets are the texts to mask, the newest last.
type secrets []secret

// secret is a text and its JSON spellings. JSON can escape some characters in several ways, and
// messages are stored as agents wrote them.
type secret struct {
	text      string
	spellings [][]byte
}

// add remembers a secret. The oldest is forgotten if there are too many.
func (s *secrets) add(text string) {
	if len(text) < minSecretLen {
		return
	}
	known := func(one secret) bool { return one.text == text }
	if i := slices.IndexFunc(*s, known); i >= 0 {
		one := (*s)[i]
		*s = append(slices.Delete(*s, i, i+1), one)
		return
	}
	*s = append((*s)[max(0, len(*s)+1-maxSecrets):], secret{text, spellings(text)})
}

// spellings returns the common JSON encodings of text, without quotes.
func spellings(text string) (all [][]byte) {
	var plain bytes.Buffer
	e := json.NewEncoder(&plain)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // encoding a string cannot fail
	as := strings.Trim(strings.TrimSpace(plain.String()), `"`)
	for _, spelling := range []string{
		as, strings.ReplaceAll(as, "/", `\/`), strings.NewReplacer("<", `\u003c`, ">", `\u003e`, "&", `\u0026`).Replace(as),
	} {
		if b := []byte(spelling); !slices.ContainsFunc(all, func(one []byte) bool { return bytes.Equal(one, b) }) {
			all = append(all, b)
		}
	}
	return all
}

// hide overwrites secrets with asterisks. A numeric secret becomes ones instead, so that the line
// stays valid JSON wherever it occurs.
func (s secrets) hide(line []byte) {
	for _, one := range s {
		mask := byte('*')
		if strings.Trim(one.text, "0123456789") == "" {
			mask = '1'
		}
		for _, spelling := range one.spellings {
			for rest := line; ; {
				i := bytes.Index(rest, spelling)
				if i < 0 {
					break
				}
				for j := range spelling {
					rest[i+j] = mask
				}
				rest = rest[i+len(spelling):]
			}
		}
	}
}

// in reports whether a secret occurs in JSON text.
func (s secrets) in(text []byte) bool {
	return slices.ContainsFunc(s, func(one secret) bool {
		return slices.ContainsFunc(one.spellings, func(spelling []byte) bool { return bytes.Contains(text, spelling) })
	})
}

// onTape reports whether a call's response contains a secret. A secret cannot be masked on the tape, the response's
// copy in chunks, since it may span several chunks. The caller drops the tape instead.
func (s secrets) onTape(c *Call) bool {
	if len(s) == 0 || c == nil || c.Tape == nil {
		return false
	}
	for _, piece := range c.Tape.All {
		if s.in(piece) {
			return true
		}
	}
	return c.Talk != nil && s.in(c.Talk.Reply)
}

// Mask hides texts in JSON, in place, as a journal does.
func Mask(line []byte, texts []string) []byte {
	var s secrets
	for _, text := range texts {
		s.add(text)
	}
	s.hide(line)
	return line
}
