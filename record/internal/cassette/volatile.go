package cassette

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/record/internal/journal"
)

// An agent's ids and paths differ from run to run, so tolerant playback ignores these volatile words when it matches a
// request. The recorded response may repeat them, as in a path to read. So each changed word is paired with its
// recorded counterpart, as an alias, and the response gets the new word.

// word matches a word, an id, a date or a path. None of its bytes needs an escape in JSON.
var word = regexp.MustCompile(`[\w./-]*\w`)

// volatile reports whether a word may change from run to run.
func volatile(word string) bool { return strings.ContainsAny(word, "0123456789/") }

// calendarName matches the name of a weekday or a month, whole or in three letters.
var calendarName = regexp.MustCompile(`^((Mon|Fri|Sun)(day)?|Tue(sday)?|Wed(nesday)?|Thu(rsday)?|Sat(urday)?|` +
	`Jan(uary)?|Feb(ruary)?|Mar(ch)?|Apr(il)?|May|June?|July?|Aug(ust)?|Sep(tember)?|Oct(ober)?|(Nov|Dec)(ember)?)$`)

// gist hashes a text without its volatile words and its dates.
func gist(text string) uint64 {
	return xxh3.HashString(word.ReplaceAllStringFunc(text, func(w string) string {
		if volatile(w) || calendarName.MatchString(w) {
			return "0"
		}
		return w
	}))
}

// alias is an id or a path that has changed since the recording.
type alias struct{ recorded, now string }

// names returns the ids and paths in a text, grouped by the last ordinary word before each, and those words in order.
func names(text string) (after map[string][]string, order []string) {
	const shortest, shortestID = 8, 4
	after = map[string][]string{}
	before := ""
	for _, w := range word.FindAllString(text, -1) {
		if !volatile(w) {
			before = w
			continue
		}
		number := strings.Trim(w, "0123456789.-") == ""
		labelled := strings.HasSuffix(strings.ToLower(before), "id") && len(after[before]) == 0
		looksLikeName := len(w) >= shortest && !number
		isLabelledID := len(w) >= shortestID && labelled
		if looksLikeName || isLabelledID {
			if after[before] == nil {
				order = append(order, before)
			}
			after[before] = append(after[before], w)
		}
	}
	return after, order
}

// aliases pairs the recorded ids and paths with those that follow the same word in the request, the longest first. A
// recorded name that the request still has is no alias, because only its place in a list may have changed.
func aliases(differences []difference) (all []alias) {
	known := map[string]bool{}
	for _, d := range differences {
		got, recorded := d.texts()
		now, _ := names(got)
		then, order := names(recorded)
		for _, list := range now {
			for _, name := range list {
				known[name] = true
			}
		}
		for _, before := range order {
			for i, name := range then[before] {
				if !known[name] && len(now[before]) == len(then[before]) {
					known[name] = true
					all = append(all, alias{name, now[before][i]})
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b alias) int { return len(b.recorded) - len(a.recorded) })
	return all
}

// deltaPaths are the places at which the APIs stream a text or a tool call's arguments in pieces.
var deltaPaths = []string{
	"delta.partial_json", "delta.text", "delta", "choices.0.delta.tool_calls.0.function.arguments", "choices.0.delta.content", "choices.0.text",
}

// piece is a part of a response. For a stream event with a delta, text is the delta, still escaped, and head and tail
// are the rest of the event.
type piece struct {
	ms               float64
	head, text, tail string
	delta            bool
}

// newPiece splits a stream event around its delta. Any other data stays whole, in text.
func newPiece(ms float64, data []byte) piece {
	text := string(data)
	at := bytes.Index(data, []byte("data: ")) + len("data: ")
	if isEvent := bytes.HasPrefix(data, []byte("data: ")) || bytes.HasPrefix(data, []byte("event: ")); isEvent {
		for _, path := range deltaPaths {
			if v := gjson.Get(text[at:], path); v.Str != "" && v.Index > 0 && len(v.Raw) > 2 {
				from, to := at+v.Index+1, at+v.Index+len(v.Raw)-1
				return piece{ms, text[:from], text[from:to], text[to:], true}
			}
		}
	}
	return piece{ms: ms, text: text}
}

// substitute returns a response in which the recorded names are replaced by the new ones, and the aliases that it used.
// The model's recorded answer may name a sub-agent or a folder that the agent now knows by another name.
func substitute(tape *journal.Tape, all []alias) (*journal.Tape, []alias) {
	if len(all) == 0 {
		return tape, nil
	}
	var pieces []piece
	for ms, data := range tape.All {
		pieces = append(pieces, newPiece(ms, data))
	}
	var deltas []*string
	r := replacer{all: all}
	for i := range pieces {
		if p := &pieces[i]; p.delta {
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
	return changed, r.used
}

// replacer applies aliases, and remembers which of them it has used.
type replacer struct{ all, used []alias }

// replace replaces the aliases in the text that the fragments make up together. If a recorded name spans several
// fragments, the first of them gets the whole new name.
func (r *replacer) replace(fragments []*string) {
	var joined strings.Builder
	for _, f := range fragments {
		joined.WriteString(*f)
	}
	text := joined.String()
	present := slices.DeleteFunc(slices.Clone(r.all), func(a alias) bool { return !strings.Contains(text, a.recorded) })
	if len(present) == 0 {
		return
	}
	at, end := 0, 0
	for _, f := range fragments {
		var out strings.Builder
		for end += len(*f); at < end; {
			i := slices.IndexFunc(present, func(a alias) bool { return standsAt(text, at, a.recorded) })
			if i < 0 {
				out.WriteByte(text[at])
				at++
				continue
			}
			out.WriteString(present[i].now)
			at += len(present[i].recorded)
			if !slices.Contains(r.used, present[i]) {
				r.used = append(r.used, present[i])
			}
		}
		*f = out.String()
	}
}

// standsAt reports whether JSON text has a name at a position, not as part of a longer word.
func standsAt(text string, at int, name string) bool {
	inWord := func(i int) bool {
		if i < 0 || i >= len(text) {
			return false
		}
		c, lower := text[i], text[i]|0x20
		return '0' <= c && c <= '9' || 'a' <= lower && lower <= 'z'
	}
	if !strings.HasPrefix(text[at:], name) {
		return false
	}
	afterEscape := at >= 2 && text[at-2] == '\\' // the n of \n is no letter of a word
	startsWord := afterEscape || !inWord(at-1)
	return startsWord && !inWord(at+len(name))
}
