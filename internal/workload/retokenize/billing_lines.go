package retokenize

import (
	"bytes"

	"github.com/reprise-sim/reprise/internal/trace/tokenize/translate"
)

// billingLines is the set of the lines with which Claude Code has opened the system prompts of a trace.
type billingLines map[string]bool

// add looks for such a line in the JSON of a call's messages.
func (b billingLines) add(messages []byte) {
	start := bytes.Index(messages, []byte(translate.Billing))
	if start < 1 || messages[start-1] != '"' {
		return
	}

	line := messages[start:]
	if end := bytes.IndexAny(line, `"\`); end >= 0 {
		b[string(line[:end])] = true
	}
}

// changeOften reports whether there are more lines than a few versions of the client would explain.
func (b billingLines) changeOften(numCalls int) bool {
	const maxCallsPerLine = 20
	return len(b) > 1 && len(b)*maxCallsPerLine >= numCalls
}
