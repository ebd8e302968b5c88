package cassette

import (
	"bytes"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/journal"
)

// An agent's ids and paths differ from run to run, so tolerant playback ignores these volatile words when it matches a
// request. The recorded response may repeat them, as in a path to read. So each changed word is paired with its
// recorded counterpart, as an alias, and the response gets the new word.

// wordPattern matches a word, an id, a date or a path. None of its bytes needs an escape in JSON.
var wordPattern = lazyregexp.New(`[\w./-]*\w`)

// isVolatile reports whether a word may change from run to run.
func isVolatile(word string) bool { return strings.ContainsAny(word, "0123456789/") }

// calendarName matches the name of a weekday or a month, whole or in three letters.
var calendarName = lazyregexp.New(`^((Mon|Fri|Sun)(day)?|Tue(sday)?|Wed(nesday)?|Thu(rsday)?|Sat(urday)?|` +
	`Jan(uary)?|Feb(ruary)?|Mar(ch)?|Apr(il)?|May|June?|July?|Aug(ust)?|Sep(tember)?|Oct(ober)?|(Nov|Dec)(ember)?)$`)

// stableDigest hashes a text without its volatile words and its dates.
func stableDigest(text string) uint64 {
	return xxh3.HashString(wordPattern.ReplaceAllStringFunc(text, func(w string) string {
		if isVolatile(w) || calendarName.MatchString(w) {
			return "0"
		}
		return w
	}))
}

// nameAlias is an id or a path that has changed since the recording.
type nameAlias struct{ oldName, newName string }

// volatileNames returns the ids and paths in a text, grouped by the last non-volatile word before each. words lists the
// keys of namesByWord in the text's order.
func volatileNames(text string) (namesByWord map[string][]string, words []string) {
	const minNameLen, minIDLen = 8, 4
	namesByWord = map[string][]string{}
	lastWord := ""

	for _, w := range wordPattern.FindAllString(text, -1) {
		if !isVolatile(w) {
			lastWord = w
			continue
		}

		// A short word or a number counts only as the first name after a label that ends in "id".
		isNumber := strings.Trim(w, "0123456789.-") == ""
		followsIDLabel := strings.HasSuffix(strings.ToLower(lastWord), "id") && len(namesByWord[lastWord]) == 0
		looksLikeName := len(w) >= minNameLen && !isNumber
		isLabelledID := len(w) >= minIDLen && followsIDLabel
		if looksLikeName || isLabelledID {
			if namesByWord[lastWord] == nil {
				words = append(words, lastWord)
			}
			namesByWord[lastWord] = append(namesByWord[lastWord], w)
		}
	}
	return namesByWord, words
}

// findAliases pairs each recorded id or path with the one that follows the same word in the request, and returns the
// longest names first. A recorded name that the request still has gets no alias,
// because only its place in a list may have changed.
func findAliases(differences []requestDiff) (aliases []nameAlias) {
	known := map[string]bool{}
	for _, d := range differences {
		got, recorded := d.messageTexts()
		newNames, _ := volatileNames(got)
		oldNames, words := volatileNames(recorded)
		for _, list := range newNames {
			for _, name := range list {
				known[name] = true
			}
		}

		// Names are paired by their order, so both texts must have equally many after the word.
		for _, word := range words {
			for i, name := range oldNames[word] {
				if !known[name] && len(newNames[word]) == len(oldNames[word]) {
					known[name] = true
					aliases = append(aliases, nameAlias{name, newNames[word][i]})
				}
			}
		}
	}

	slices.SortStableFunc(aliases, func(a, b nameAlias) int { return len(b.oldName) - len(a.oldName) })
	return aliases
}

// deltaPaths are the places at which the APIs stream a text or a tool call's arguments in pieces.
var deltaPaths = []string{
	"delta.partial_json",
	"delta.text",
	"delta",
	"choices.0.delta.tool_calls.0.function.arguments",
	"choices.0.delta.content",
	"choices.0.text",
}

// responsePiece is a part of a response. For a stream event with a delta, text is the delta, still escaped, and head
// and tail are the rest of the event.
type responsePiece struct {
	ms               float64
	head, text, tail string
	isDelta          bool
}

// splitPiece splits a stream event around its delta. Any other data stays whole, in text.
func splitPiece(ms float64, data []byte) responsePiece {
	text := string(data)
	dataStart := bytes.Index(data, []byte("data: ")) + len("data: ")
	if isEvent := bytes.HasPrefix(data, []byte("data: ")) || bytes.HasPrefix(data, []byte("event: ")); isEvent {
		for _, path := range deltaPaths {
			if v := laxjson.Get(text[dataStart:], path); v.Str != "" && v.Index > 0 && len(v.Raw) > 2 {
				from, to := dataStart+v.Index+1, dataStart+v.Index+len(v.Raw)-1
				return responsePiece{ms, text[:from], text[from:to], text[to:], true}
			}
		}
	}
	return responsePiece{ms: ms, text: text}
}

// applyAliases returns a response in which the recorded names are replaced by the new ones, and the aliases that it
// used. The model's recorded answer may name a sub-agent or a folder that the agent now knows by another name.
func applyAliases(tape *journal.Tape, aliases []nameAlias) (*journal.Tape, []nameAlias) {
	if len(aliases) == 0 {
		return tape, nil
	}

	var pieces []responsePiece
	for ms, data := range tape.All {
		pieces = append(pieces, splitPiece(ms, data))
	}

	// A name may be split over several deltas, so all deltas are treated as one text.
	var deltas []*string
	r := aliasReplacer{aliases: aliases}
	for i := range pieces {
		if p := &pieces[i]; p.isDelta {
			deltas = append(deltas, &p.text)
		} else {
			r.replace([]*string{&p.text})
		}
	}
	r.replace(deltas)

	changed := &journal.Tape{Type: tape.Type, Retry: tape.Retry}
	for _, p := range pieces {
		changed.Add(p.ms, []byte(p.head+p.text+p.tail))
	}
	return changed, r.usedAliases
}

// aliasReplacer applies aliases, and remembers which of them it has used.
type aliasReplacer struct{ aliases, usedAliases []nameAlias }

// replace applies the aliases to the text that the fragments make up together. If a recorded name spans several
// fragments, the first of them gets the whole new name.
func (r *aliasReplacer) replace(fragments []*string) {
	var joined strings.Builder
	for _, f := range fragments {
		joined.WriteString(*f)
	}

	text := joined.String()
	present := slices.DeleteFunc(slices.Clone(r.aliases), func(a nameAlias) bool {
		return !strings.Contains(text, a.oldName)
	})
	if len(present) == 0 {
		return
	}

	offset, fragmentEnd := 0, 0
	for _, f := range fragments {
		var out strings.Builder
		for fragmentEnd += len(*f); offset < fragmentEnd; {
			i := slices.IndexFunc(present, func(a nameAlias) bool { return hasNameAt(text, offset, a.oldName) })
			if i < 0 {
				out.WriteByte(text[offset])
				offset++
				continue
			}

			out.WriteString(present[i].newName)
			offset += len(present[i].oldName)
			if !slices.Contains(r.usedAliases, present[i]) {
				r.usedAliases = append(r.usedAliases, present[i])
			}
		}
		*f = out.String()
	}
}

// hasNameAt reports whether JSON text has a name at a position, not as part of a longer word.
func hasNameAt(text string, offset int, name string) bool {
	inWord := func(i int) bool {
		if i < 0 || i >= len(text) {
			return false
		}
		c, lower := text[i], text[i]|0x20
		return ('0' <= c && c <= '9') || ('a' <= lower && lower <= 'z')
	}

	if !strings.HasPrefix(text[offset:], name) {
		return false
	}
	afterEscape := offset >= 2 && text[offset-2] == '\\' // the n of \n is not a letter of a word
	startsWord := afterEscape || !inWord(offset-1)
	return startsWord && !inWord(offset+len(name))
}
