// Package advice marks the words of a message that only a command line can follow, such as "raise --limit". A front
// end without flags leaves them out, and offers its own control for their key.
package advice

import (
	"fmt"
	"slices"
	"strings"
)

// Advice is a part of a message. Pass it as an argument of the message's format, which prints its text.
type Advice struct {
	Text  string `json:"text"`            // has a line for each part, if there are several
	Key   string `json:"key,omitempty"`   // the configuration key to change, if there is one
	Value string `json:"value,omitempty"` // the value to give it, if that is known
}

// On returns advice on a key, which may be "".
func On(key, format string, args ...any) Advice {
	return Advice{Key: key, Text: fmt.Sprintf(format, args...)}
}

// To returns the advice with a value for its key.
func (a Advice) To(value any) Advice {
	a.Value = fmt.Sprint(value)
	return a
}

func (a Advice) String() string { return a.Text }

// FromArgs returns the advice among the arguments of a format, or none.
func FromArgs(args ...any) Advice {
	for _, arg := range args {
		if a, ok := arg.(Advice); ok {
			return a
		}
	}
	return Advice{}
}

// And returns advice that covers both, with the first key that either has.
func (a Advice) And(other Advice) Advice {
	parts := a.parts()
	for _, part := range other.parts() {
		if !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}

	if a.Key == "" {
		a = other
	}
	a.Text = strings.Join(parts, "\n")
	return a
}

func (a Advice) parts() (parts []string) {
	for line := range strings.Lines(a.Text) {
		parts = append(parts, strings.TrimSpace(line))
	}
	return parts
}

// RemoveFrom returns a message without the advice and the punctuation or line break that leads to each part of it.
func (a Advice) RemoveFrom(message string) string {
	for _, part := range a.parts() {
		message = withoutPart(message, part)
	}
	return message
}

func withoutPart(message, part string) string {
	before, after, found := strings.Cut(message, part)
	if !found || part == "" {
		return message
	}

	before = strings.TrimRight(before, " ")
	if earlierLines, beginsLine := strings.CutSuffix(before, "\n"); beginsLine {
		return earlierLines + after
	}

	if strings.HasSuffix(part, ".") {
		after = "." + after
	}
	return strings.TrimRight(before, " .,:;") + after
}
