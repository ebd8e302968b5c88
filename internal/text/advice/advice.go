// Package advice marks the words of a finding that only a command line can follow, such as "raise --limit". A front
// end without flags leaves them out, and offers its own control for their key.
package advice

import (
	"fmt"
	"strings"
)

// Advice is a part of a message. Pass it as an argument of the message's format, which prints its text.
type Advice struct {
	Text  string `json:"text"`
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

// Among returns the advice among the arguments of a format, or none.
func Among(args ...any) Advice {
	for _, arg := range args {
		if a, ok := arg.(Advice); ok {
			return a
		}
	}
	return Advice{}
}

// RemoveFrom returns a message without the advice and the punctuation that leads to it.
func (a Advice) RemoveFrom(message string) string {
	before, after, found := strings.Cut(message, a.Text)
	if !found || a.Text == "" {
		return message
	}
	if strings.HasSuffix(a.Text, ".") {
		after = "." + after
	}
	return strings.TrimRight(before, " .,:;") + after
}
