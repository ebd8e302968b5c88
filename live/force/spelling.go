package force

import (
	"strings"

	"github.com/reprise-sim/reprise/tokenize"
)

// Spelling turns a prompt into text for a server that takes no ids. Prompts with a common prefix of ids get texts with
// a common prefix.
type Spelling struct {
	Name      string
	words     []string        // the hash of an id selects its word
	tokenizer *tokenize.Model // if set, recorded ids are decoded instead
}

// Spellings lists the spellings that need no tokenizer. Both aim at one token per id: a subword tokenizer makes one
// token of each word, and a byte-level tokenizer makes one token of each letter.
var Spellings = []*Spelling{
	{Name: "made-up words", words: spacePrefixedWords(`the of and to in is that for it as with was on be at by this had not are but from or have an
		they which one you were all we can her has there been if more when will would who so no out up into do any your what
		some them time only new like then now over such our man me even most made after also did many before must through back
		years where much way well down should because each just those people how too little state good very make world still own
		see men work long get here between both life being under never day same another know while last might us great old year off
		come since against go came right used take three`)},
	{Name: "made-up letters", words: strings.Split("abcdefghijklmnopqrstuvwxyz", "")},
}

func spacePrefixedWords(text string) (words []string) {
	for word := range strings.FieldsSeq(text) {
		words = append(words, " "+word)
	}
	return words
}

// Decoded returns the spelling that restores the recorded text. It makes up words for made-up ids.
func Decoded(m *tokenize.Model) *Spelling {
	s := &Spelling{Name: "decoded text", tokenizer: m}
	for _, id := range m.Words() {
		s.words = append(s.words, string(m.AppendPiece(nil, id)))
	}
	if s.words == nil {
		s.words = Spellings[0].words
	}
	return s
}

func (s *Spelling) promptText(c *Call) string {
	text := make([]byte, 0, 5*len(c.Prompt))
	for _, id := range c.Prompt {
		if s.tokenizer != nil && !c.MadeUp && int(id) < s.tokenizer.Vocabulary() {
			text = s.tokenizer.AppendPiece(text, id)
		} else {
			text = append(text, s.words[mix64(uint64(id))%uint64(len(s.words))]...)
		}
	}
	return string(text)
}
