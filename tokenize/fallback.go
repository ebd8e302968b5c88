package tokenize

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Tokenizers that come from SentencePiece, such as those of Gemma, Mistral and Llama 2, merge characters
// instead of bytes. They write a space as a mark, and a character without a token as tokens of its bytes
// (Hugging Face tokenizers, models/bpe/model.rs and pre_tokenizers/metaspace.rs).

// spaceMark stands for a space in their vocabularies.
const spaceMark = "▁"

// readCharacters loads a vocabulary with byte fallback.
func (m *Model) readCharacters(vocab map[string]uint32) error {
	m.characters = map[string]uint32{}
	m.neighbours = map[[2]rune]bool{}
	for word, id := range vocab {
		runes := []rune(word)
		for i := 1; i < len(runes); i++ {
			m.neighbours[[2]rune{runes[i-1], runes[i]}] = true
		}
		m.pieces[id].bytes = strings.ReplaceAll(word, spaceMark, " ")
		if utf8.RuneCountInString(word) == 1 {
			m.characters[word] = id
		}
		if m.entire != nil {
			m.entire[word] = id
		}
	}
	for b := range m.bytes {
		name, text := fmt.Sprintf("<0x%02X>", b), string([]byte{byte(b)})
		id, known := vocab[name]
		if !known { // Gemma has the tab as a character only
			id, known = m.characters[text]
		}
		if !known {
			return usererr.New("byte_fallback needs a token for each byte, but the model lacks %s", name)
		}
		m.bytes[b] = int32(id)
		m.pieces[id].bytes = text
	}
	return nil
}

// addCharacters starts a word from its characters.
func (e *encoder) addCharacters(text string) {
	for text != "" {
		_, size := utf8.DecodeRuneInString(text)
		id, known := e.characters[text[:size]]
		if known {
			e.word.add(id)
		} else {
			e.addBytes(text[:size])
		}
		text = text[size:]
	}
}

// lastBoundary returns the last position within the first maxWord bytes of a longer text that no token can span,
// or 0. These tokenizers need not split a text into words, but both sides of such a position merge independently.
func (m *Model) lastBoundary(text string) int {
	for at := maxWord; at > 0; at-- {
		left, leftSize := utf8.DecodeLastRuneInString(text[:at])
		right, rightSize := utf8.DecodeRuneInString(text[at:])
		_, knowsLeft := m.characters[text[at-leftSize:at]]
		_, knowsRight := m.characters[text[at:at+rightSize]]
		if knowsLeft && knowsRight && !m.neighbours[[2]rune{left, right}] {
			return at
		}
	}
	return 0
}

// place says what comes before a text. Some tokenizers begin a text with a space that it does not have.
type place int

const (
	atStart    place = iota
	afterToken       // an added one
	afterText
)

// metaspace is the pre-tokenizer that writes spaces as marks. The zero value does nothing.
type metaspace struct {
	on     bool
	scheme string // where it puts a mark first: always, first or never
}

// readMetaspace reads that pre-tokenizer, and returns the expression for its words, if it cuts any.
func (m *Model) readMetaspace(p part) (pattern string) {
	m.metaspace = metaspace{true, cmp.Or(p.PrependScheme, "always")}
	if p.AddPrefixSpace != nil && !*p.AddPrefixSpace { // older files
		m.metaspace.scheme = "never"
	}
	if p.Split != nil && !*p.Split {
		return ""
	}
	return spaceMark + "[^" + spaceMark + "]*"
}

func (s metaspace) mark(text string, at place) string {
	if !s.on {
		return text
	}
	text = strings.ReplaceAll(text, " ", spaceMark)
	prepends := s.scheme == "always" && at != afterText || s.scheme == "first" && at == atStart
	if prepends && !strings.HasPrefix(text, spaceMark) {
		return spaceMark + text
	}
	return text
}
