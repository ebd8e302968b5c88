package manifest

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// splice replaces a range of the source.
type splice struct {
	from, to int
	text     string
}

// apply returns the text with some splices. ok is false if they contradict each other.
func (s *source) apply(splices []splice) (text string, ok bool) {
	slices.SortStableFunc(splices, func(a, b splice) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	var b strings.Builder
	var made []splice // commands that share words make the same splices
	done := 0
	for _, p := range splices {
		switch {
		case slices.Contains(made, p):
			continue
		case p.from >= done:
			b.WriteString(s.text[done:p.from])
		case p.text != "" || made[len(made)-1].text != "": // only removals may overlap
			return "", false
		}
		b.WriteString(p.text)
		made = append(made, p)
		done = max(done, p.to)
	}
	return b.String() + s.text[done:], true
}

// replacement returns the splice that gives a word another value: where that stands, which may be in a
// variable, or else where the word is used.
func (s *source) replacement(w script.Word, value string, atUse bool) (p splice, ok bool) {
	at := w.Written()
	if atUse || at.To == 0 {
		at = w.Used()
	}
	if s.strings[at] && notAString.MatchString(value) {
		value = strconv.Quote(value)
	}
	return splice{int(at.From), int(at.To), value}, at.To > 0
}

var (
	notAString = regexp.MustCompile(`^(?i:[-+.\d]+|true|false)$`)
	// blockItem matches what precedes an item of a block list in its line.
	blockItem = regexp.MustCompile(`^ *- +$`)
	// separatorAfter matches what stands between the words of a script, with the backslash that continues a line.
	separatorAfter  = regexp.MustCompile(`^(?:\s|\\\n)*`)
	commaAfter      = regexp.MustCompile(`^\s*,\s*`)
	restOfLineEmpty = regexp.MustCompile(`^[ \t]*\\?$`)
)

// insertion returns the splice that puts a word, which needs no quotes, before or after a neighbour.
// It gets a line of its own if the neighbour has one.
func (s *source) insertion(word string, neighbour script.Word, after bool) splice {
	from, to := int(neighbour.Home.From), int(neighbour.Home.To)
	lineFrom, _ := s.lineOf(from)
	lead := s.text[lineFrom:from]
	ownLine := strings.TrimSpace(lead) == ""
	gap := " "
	switch {
	case ownLine && strings.HasSuffix(s.text[:lineFrom], "\\\n"):
		gap = " \\\n" + lead
	case ownLine:
		gap = "\n" + lead
	}
	if !neighbour.Spaced {
		if quote := s.text[from : from+1]; quote == `"` || quote == "'" {
			word = quote + word + quote
		}
		gap = "," + gap
	}
	switch _, lineTo := s.lineOf(to); {
	case !neighbour.Spaced && blockItem.MatchString(lead) && after:
		return splice{lineTo, lineTo, "\n" + lead + word}
	case !neighbour.Spaced && blockItem.MatchString(lead):
		return splice{lineFrom, lineFrom, lead + word + "\n"}
	case after:
		return splice{to, to, gap + word}
	}
	return splice{from, from, word + gap}
}

// removal returns the splice that removes a word with its separator, and its line if it has one.
func (s *source) removal(w script.Word) splice {
	from, to := int(w.Home.From), int(w.Home.To)
	lineFrom, _ := s.lineOf(from)
	if !w.Spaced && blockItem.MatchString(s.text[lineFrom:from]) {
		_, lineTo := s.lineOf(to)
		return splice{from: max(0, lineFrom-1), to: lineTo}
	}
	if comma := commaAfter.FindString(s.text[to:]); !w.Spaced && comma != "" {
		return splice{from: from, to: to + len(comma)}
	}
	if !w.Spaced {
		return splice{from: len(strings.TrimSuffix(strings.TrimRight(s.text[:from], " \t\n"), ",")), to: to}
	}
	return s.spacedRemoval(from, to)
}

// spacedRemoval removes words of a script with the separator before them, or else with the one after.
func (s *source) spacedRemoval(from, to int) splice {
	before := strings.TrimRight(s.text[:from], " \t")
	_, lineTo := s.lineOf(to)
	beginsLine := strings.HasSuffix(before, "\n")
	// After a key, a dash or an opening quote, the space is not a separator.
	beginsText := len(before) == from || strings.HasSuffix(before, ":") || strings.HasSuffix(before, " -")
	switch endsLine := restOfLineEmpty.MatchString(s.text[to:lineTo]); {
	case beginsLine && endsLine && to == lineTo: // the line before becomes the last, and needs no backslash
		before = strings.TrimRight(strings.TrimSuffix(strings.TrimSuffix(before, "\n"), `\`), " \t")
	case beginsLine && endsLine:
		return splice{from: len(before) - 1, to: lineTo}
	case beginsLine, beginsText:
		return splice{from: from, to: to + len(separatorAfter.FindString(s.text[to:lineTo]))}
	}
	return splice{from: len(before), to: to}
}

// removals removes the words of a flag.
func (s *source) removals(words []script.Word) (splices []splice) {
	first, last := words[0], words[len(words)-1]
	between := ""
	if len(words) == 2 && first.Home.To <= last.Home.From {
		between = s.text[first.Home.To:last.Home.From]
	}
	if first.Spaced && between != "" && separatorAfter.FindString(between) == between {
		return []splice{s.spacedRemoval(int(first.Home.From), int(last.Home.To))}
	}
	for _, w := range words {
		splices = append(splices, s.removal(w))
	}
	return splices
}
