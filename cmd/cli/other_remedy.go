package cli

import (
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// otherRemedyError is an error with one problem, whose usual remedy does not suit the command that has met it.
// Programs still see the key and the flag of its cause.
type otherRemedyError struct {
	cause   error
	message *usererr.Error
}

func (e *otherRemedyError) Error() string { return e.message.Error() }

func (e *otherRemedyError) Unwrap() error { return e.cause }

// Message returns the error as a statement and its remedy.
func (e *otherRemedyError) Message() *usererr.Error { return e.message }

// withRemedy replaces the remedies of an error. If one of them was advice, so is the new one.
func withRemedy(err error, format string, args ...any) error {
	usual := usererr.Of(err)
	statement := usererr.New("%s", usual.Statement()).OfFlag(usual.Flag())
	if advised := usual.Advice(); advised.Text != "" {
		return &otherRemedyError{err, statement.Advise(advised.Key, format, args...)}
	}
	return &otherRemedyError{err, statement.Remedy(format, args...)}
}

// soleProblem returns the problem of an error that has exactly one, and otherwise an empty one.
func soleProblem(err error) study.Problem {
	if problems := problemsOf(err); len(problems) == 1 {
		return problems[0]
	}
	return study.Problem{}
}
