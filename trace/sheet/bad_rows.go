package sheet

import (
	"errors"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
)

// badRowsError lists only the first bad rows of a log, and always has a remedy.
type badRowsError struct{ cause *trace.Refusal }

func (r badRowsError) Unwrap() error { return r.cause }

func (r badRowsError) Error() string { return r.Message().Error() }

// Message returns as many bad rows as fit into eight lines together with their remedies.
func (r badRowsError) Message() *usererr.Error {
	const maxLines = 8
	numRows := min(len(r.cause.Faults), maxLines)
	for numRows > 1 && strings.Count(r.firstRows(numRows).Error(), "\n") >= maxLines {
		numRows--
	}
	return r.firstRows(numRows)
}

// firstRows lists some of the bad rows, and counts the others.
func (r badRowsError) firstRows(numRows int) *usererr.Error {
	brief := trace.Refusal{
		Faults: r.cause.Faults[:numRows],
		More:   r.cause.More + len(r.cause.Faults) - numRows,
	}
	message := brief.Message()

	switch {
	case message.Remedies() != nil:
		return message
	case len(r.cause.Faults) == 1:
		return message.Remedy("Correct or remove this row.")
	}
	return message.Remedy("Correct or remove these rows.")
}

// withRemedy returns err, as a [badRowsError] if it lists bad rows.
func withRemedy(err error) error {
	if refusal, ok := errors.AsType[*trace.Refusal](err); ok {
		return badRowsError{refusal}
	}
	return err
}
