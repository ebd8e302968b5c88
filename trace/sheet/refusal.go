package sheet

import (
	"errors"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
)

// refusal lists only the first bad rows of a log, and always has a remedy.
type refusal struct{ all *trace.Refusal }

func (r refusal) Unwrap() error { return r.all }

func (r refusal) Error() string { return r.Message().Error() }

// Message returns the list and its remedies.
func (r refusal) Message() *usererr.Error {
	const mostRows = 6
	shown := min(len(r.all.Faults), mostRows)
	brief := trace.Refusal{Faults: r.all.Faults[:shown], More: r.all.More + len(r.all.Faults) - shown}
	message := brief.Message()

	switch {
	case message.Remedies() != nil:
		return message
	case shown == 1:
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
