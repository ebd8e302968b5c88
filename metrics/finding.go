package metrics

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/human"
)

// Finding names something that decides a result although the user may not know of it. A healthy
// run has none. docs/findings.md lists the codes.
type Finding struct {
	Code string `json:"code"` // stable, for programs
	Text string `json:"text"` // one sentence with the figure and what to do
}

// NoEffect returns the finding that a setting changes nothing in this run.
func NoEffect(setting, why string) Finding {
	return Finding{Code: "no_effect", Text: fmt.Sprintf("%s has no effect, because %s: leave it out.", setting, why)}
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

// Lines formats the findings for a terminal: each is wrapped to [TableWidth] and ends with its code.
func (f Findings) Lines() []string { return f.Wrap(TableWidth) }

// Wrap is [Findings.Lines] for a terminal that may be narrower.
func (f Findings) Wrap(width int) (lines []string) {
	for _, one := range f {
		lines = append(lines, human.Hang("! ", textfile.EscapeControls(one.Text+" ["+one.Code+"]"), min(width, TableWidth))...)
	}
	return lines
}
