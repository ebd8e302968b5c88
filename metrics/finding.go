package metrics

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/internal/files/textfile"
)

// Finding names something that decides a result although the user may not know of it. A healthy
// run has none. docs/findings.md lists the codes.
type Finding struct {
	Code string `json:"code"` // stable, for programs
	Text string `json:"text"` // one sentence with the figure and what to do
}

// Findings is a list of findings without repeats. It is never null in JSON.
type Findings []Finding

// Add appends a finding, unless the list has it already.
func (f *Findings) Add(code, format string, args ...any) {
	f.Join(Finding{Code: code, Text: fmt.Sprintf(format, args...)})
}

// Join appends the findings that the list lacks.
func (f *Findings) Join(more ...Finding) {
	for _, one := range more {
		if !slices.Contains(*f, one) {
			*f = append(*f, one)
		}
	}
}

// Has reports whether a finding has the code.
func (f Findings) Has(code string) bool {
	return slices.ContainsFunc(f, func(one Finding) bool { return one.Code == code })
}

// MarshalJSON implements [json.Marshaler].
func (f Findings) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]Finding{}, f...))
}

// UnmarshalJSON implements [json.Unmarshaler]. An empty list becomes nil.
func (f *Findings) UnmarshalJSON(b []byte) error {
	var list []Finding
	err := json.Unmarshal(b, &list)
	*f = append(Findings(nil), list...)
	return err
}

// Lines formats the findings for a terminal: each is wrapped to 80 columns and ends with its code.
func (f Findings) Lines() (lines []string) {
	for _, one := range f {
		lines = append(lines, wrap("! ", "  ", textfile.EscapeControls(one.Text+" ["+one.Code+"]"))...)
	}
	return lines
}

// screenWidth is the width of a plain terminal, in columns.
const screenWidth = 80

// wrap breaks text between words so that it fits the screen. The first line begins with first and
// the others with rest. A word that is too long keeps a line of its own.
func wrap(first, rest, text string) (lines []string) {
	line, empty := first, true
	for word := range strings.FieldsSeq(text) {
		if !empty && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > screenWidth {
			lines, line, empty = append(lines, line), rest, true
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	return append(lines, line)
}
