package tokenize

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// finder indexes added tokens by first byte, longest first.
type finder [256][]*added

func (f *finder) add(a *added) {
	group := &f[a.Content[0]]
	at, _ := slices.BinarySearchFunc(*group, a, func(x, y *added) int { return len(y.Content) - len(x.Content) })
	*group = slices.Insert(*group, at, a)
}

// segment is an added token or the text between two of them.
type segment struct {
	text  string
	token *added // nil for plain text
}

// split splits text at its added tokens, preferring the longest match. It honours their lstrip,
// rstrip and single_word flags.
func (f *finder) split(text string) (list []segment) {
	begun := 0 // start of the text not yet in list
	for at := 0; at < len(text); {
		a := f.at(text[at:])
		if a == nil {
			at++
			continue
		}
		from, to := at, at+len(a.Content)
		at = to
		if a.SingleWord && (endsInWord(text[:from]) || beginsWithWord(text[to:])) {
			continue
		}
		if a.LStrip {
			from = max(begun, len(strings.TrimRightFunc(text[:from], unicode.IsSpace)))
		}
		if a.RStrip {
			to = len(text) - len(strings.TrimLeftFunc(text[to:], unicode.IsSpace))
		}
		if begun < from {
			list = append(list, segment{text: text[begun:from]})
		}
		list = append(list, segment{text[from:to], a})
		begun = to
	}
	if begun < len(text) {
		list = append(list, segment{text: text[begun:]})
	}
	return list
}

// at returns the added token at the start of text, or nil.
func (f *finder) at(text string) *added {
	for _, a := range f[text[0]] {
		if strings.HasPrefix(text, a.Content) {
			return a
		}
	}
	return nil
}

func endsInWord(text string) bool {
	r, n := utf8.DecodeLastRuneInString(text)
	return n > 0 && isWordRune(r)
}

func beginsWithWord(text string) bool {
	r, n := utf8.DecodeRuneInString(text)
	return n > 0 && isWordRune(r)
}

// isWordRune reports whether r matches Unicode \w.
func isWordRune(r rune) bool {
	return r == '_' ||
		unicode.In(r, unicode.L, unicode.M, unicode.Nd, unicode.Nl, unicode.Pc, unicode.Other_Alphabetic, unicode.Join_Control)
}
