package tokenize

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/dlclark/regexp2/v2"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// maxWord bounds the bytes of a word that is merged into tokens.
const maxWord = 1 << 20

// Encode tokenizes text. If special is set, it adds the post-processor's tokens, such as BOS. Bytes
// without a token are dropped, as in Hugging Face's tokenizers.
func (m *Model) Encode(text string, special bool) (ids []uint32, err error) {
	if !special {
		return m.appendIDs(nil, text, atStart)
	}
	ids, err = m.appendIDs(slices.Clone(m.before), text, atStart)
	if err != nil {
		return nil, err
	}
	return append(ids, m.after...), nil
}

// EncodeContinuation tokenizes text that follows other text, as an output does. Unlike [Model.Encode], it
// never begins with the space that the tokenizers of Llama 2 and Mistral put before a text.
func (m *Model) EncodeContinuation(text string) ([]uint32, error) {
	return m.appendIDs(nil, text, afterText)
}

func (m *Model) appendIDs(ids []uint32, text string, at place) ([]uint32, error) {
	e := encoder{Model: m, word: word{merges: m.merges}, ids: ids}
	for _, s := range m.literal.split(text) {
		segments := []segment{s}
		if s.token == nil {
			segments = m.normal.split(m.normalized(s.text, at))
		}
		for _, s := range segments {
			if s.token != nil {
				e.ids = append(e.ids, s.token.ID)
			} else if err := e.plain(m.metaspace.mark(s.text, at), m.splits); err != nil {
				return nil, err
			}
			at = afterToken
		}
	}
	return e.ids, nil
}

// encoder gathers the ids of a text.
type encoder struct {
	*Model
	word word
	ids  []uint32
}

// plain encodes text that has no added tokens, applying each split in turn.
func (e *encoder) plain(text string, splits []split) error {
	if len(splits) == 0 {
		return e.add(text)
	}
	var failed error
	at := 0 // runes consumed
	cut := func(end int, keep bool) {
		n := 0
		for ; at < end; at++ {
			_, size := utf8.DecodeRuneInString(text[n:])
			n += size
		}
		if keep && n > 0 && failed == nil {
			failed = e.plain(text[:n], splits[1:])
		}
		text = text[n:]
	}
	// A list of all matches would take a hundred times the memory of the text.
	runes := []rune(text)
	err := splits[0].FindRunesMatches(runes, 0, func(m regexp2.MatchView) bool {
		start, length, _ := m.GroupRange(0)
		cut(start, !splits[0].only)
		cut(start+length, true)
		return failed == nil
	})
	cut(len(runes), err == nil && !splits[0].only)
	return errors.Join(err, failed)
}

// add encodes one pre-tokenized word.
func (e *encoder) add(text string) error {
	if id, ok := e.entire[text]; ok {
		e.ids = append(e.ids, id)
		return nil
	}
	for len(text) > maxWord {
		end := e.lastBoundary(text)
		if end == 0 {
			return fmt.Errorf("a word of %d bytes exceeds the limit of %s", len(text), human.Count(maxWord))
		}
		e.merge(text[:end])
		text = text[end:]
	}
	e.merge(text)
	return nil
}

// merge appends the tokens that BPE makes of a text.
func (e *encoder) merge(text string) {
	if e.characters != nil {
		e.addCharacters(text)
	} else {
		e.addBytes(text)
	}
	e.ids = e.word.flush(e.ids)
}

func (e *encoder) addBytes(text string) {
	for i := range len(text) {
		if id := e.bytes[text[i]]; id >= 0 {
			e.word.add(uint32(id))
		}
	}
}
