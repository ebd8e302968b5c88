package sheet

import (
	"errors"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
)

// refusal lists only the first bad rows of a log, and always has a remedy.
type refusal struct{ all *trace.Refusal }

func (r refusal) Unwrap() error { return r.all }

func (r refusal) Error() string { return r.Message().Error() }

// Message returns as many bad rows as fit into eight lines together with their remedies.
func (r refusal) Message() *usererr.Error {
	const maxLines = 8
	numRows := min(len(r.all.Faults), maxLines)
	for numRows > 1 && strings.Count(r.firstRows(numRows).Error(), "\n") >= maxLines {
		numRows--
	}
	return r.firstRows(numRows)
}

// firstRows lists some of the bad rows, and counts the others.
func (r refusal) firstRows(numRows int) *usererr.Error {
	brief := trace.Refusal{Faults: r.all.Faults[:numRows], More: r.all.More + len(r.all.Faults) - numRows}
	message := brief.Message()

	switch {
	case message.Remedies() != nil:
		return message
	case len(r.all.Faults) == 1:
		return message.Remedy("Correct or remove this row.")
	}
	return message.Remedy("Correct or remove these rows.")
}

// withRemedy returns err, as a [refusal] if it lists bad rows.
func withRemedy(err error) error {
	if all, ok := errors.AsType[*trace.Refusal](err); ok {
		return refusal{all}
	}
	return err
}
