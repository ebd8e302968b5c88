package chathistory

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

const (
	maxExact        = 1 << 14 // responses kept for exact matching
	maxSubstrings   = 1 << 7  // responses kept for substring matching
	minExactLen     = 16      // bytes; shorter texts match by chance
	minPhraseLen    = 24      // the shortest response that counts as whole words inside other text
	minSubstringLen = 64      // the shortest that counts anywhere inside other text
	maxSubstringLen = 1 << 17 // longer responses only match exactly
)

// outputIndex holds recent responses, to find those that a later request quotes. It keeps many as digests, for a
// message that equals a response, and a few as text, for a message that contains one.
type outputIndex struct {
	exact   map[uint64]int64 // the latest call with a response, by text digest
	order   []uint64         // keys of exact, oldest first
	answers []answer         // oldest first; no two have the same text
}

// answer is a response in its [plain] form.
type answer struct {
	seq   int64
	text  string
	final bool // it calls no tool, so it may be a sub-agent's report
}

func newOutputIndex() outputIndex { return outputIndex{exact: map[uint64]int64{}} }

// add indexes a response. If the model copied it from its own prompt, it is excluded from substring matching, because
// every later request with those instructions would seem to quote it.
func (s *outputIndex) add(a answer, copied bool) {
	text := a.text
	if len(text) < minExactLen {
		return
	}
	digest := xxh3.HashString(text)
	if _, known := s.exact[digest]; !known {
		s.order = append(s.order, digest)
	}
	s.exact[digest] = a.seq
	if len(s.order) > maxExact {
		delete(s.exact, s.order[0])
		s.order = s.order[1:]
	}
	if copied || len(text) > maxSubstringLen {
		return
	}
	text = strings.TrimSpace(plain(text))
	if len(text) >= minPhraseLen {
		s.answers = slices.DeleteFunc(s.answers, func(old answer) bool { return old.text == text })
		s.answers = append(s.answers[max(0, len(s.answers)+1-maxSubstrings):], answer{a.seq, text, a.final})
	}
}

// quoted returns the call whose response equals a text, or else the calls whose responses the text contains. A tool
// result is searched for substrings only if some recent response could be a sub-agent's report.
func (s *outputIndex) quoted(heard wire.Heard) []int64 {
	if seq, known := s.exact[xxh3.HashString(wire.Visible(heard.Text))]; known {
		return []int64{seq}
	}
	if heard.Result != "" && !slices.ContainsFunc(s.answers, func(a answer) bool { return a.final }) {
		return nil
	}
	return s.inside(heard.Text)
}

// summaries finds earlier responses in a new system prompt, or in the first assistant message if no
// model wrote it. Agents put their summary there after a compaction.
func (s *outputIndex) summaries(q *wire.Request, newSystem bool) (all []journal.Quote) {
	var calls []int64
	for i := 0; newSystem && i < len(q.System); i++ {
		for _, heard := range q.System[i].Heard() {
			calls = append(calls, s.quoted(heard)...)
		}
	}
	if i := strings.IndexByte(q.Roles(), wire.Assistant); i >= 0 {
		text := wire.Visible(q.Messages[i].Text())
		if _, known := s.exact[xxh3.HashString(text)]; !known {
			calls = append(calls, s.inside(text)...)
		}
	}
	for _, seq := range calls {
		all = append(all, journal.Quote{Of: seq})
	}
	return all
}

// copied reports whether a response appears in its own instructions, as a classifier's labels do.
func copied(q *wire.Request, a *wire.Reply) bool {
	text := wire.Visible(a.Text())
	if len(text) < minPhraseLen || len(q.Messages) == 0 {
		return false
	}
	return mention(slices.Concat(q.System, q.Messages[:1], q.Messages[max(1, len(q.Messages)-1):]), text)
}

// mention reports whether a text stands in one of the messages, other than in a tool's result.
func mention(messages []wire.Message, text string) bool {
	return slices.ContainsFunc(messages, func(m wire.Message) bool {
		return m.Role != wire.Tool && slices.ContainsFunc(m.Heard(), func(h wire.Heard) bool { return strings.Contains(h.Text, text) })
	})
}

// inside returns one call for each occurrence of a recent response in text. It scans text once: a bitmap of hashes of
// the responses' first 16 bytes rules out nearly every position.
func (s *outputIndex) inside(text string) (calls []int64) {
	if len(s.answers) == 0 || len(text) < minPhraseLen {
		return nil
	}
	var starts [1 << 10]uint64
	for _, a := range s.answers {
		h := headHash(a.text)
		starts[h/64] |= 1 << (h % 64)
	}
	text = plain(text)
	for at := 0; at+minPhraseLen <= len(text) && len(calls) < maxSubstrings; at++ {
		h := headHash(text[at:])
		if starts[h/64]&(1<<(h%64)) == 0 {
			continue
		}
		longest := answer{}
		for _, a := range s.answers {
			if len(a.text) > len(longest.text) && standsAt(text, at, a.text) {
				longest = a
			}
		}
		if longest.text != "" {
			calls = append(calls, longest.seq)
			at += len(longest.text) - 1
		}
	}
	return calls
}

// headHash hashes the first 16 bytes of a text.
func headHash(text string) uint16 {
	const golden = 0x9e3779b97f4a7c15 // Fibonacci hashing
	head := []byte(text[:16])
	return uint16((binary.LittleEndian.Uint64(head)*golden + binary.LittleEndian.Uint64(head[8:])) * golden >> 48)
}

// standsAt reports whether text has answer at a position. A short answer must match at word boundaries.
func standsAt(text string, at int, answer string) bool {
	inWord := func(r rune, _ int) bool { // some scripts have no spaces between words
		return unicode.In(r, unicode.Letter, unicode.Digit) && !unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai)
	}
	rest, found := strings.CutPrefix(text[at:], answer)
	if !found || len(answer) >= minSubstringLen {
		return found
	}
	return !inWord(utf8.DecodeLastRuneInString(text[:at])) && !inWord(utf8.DecodeRuneInString(rest))
}
