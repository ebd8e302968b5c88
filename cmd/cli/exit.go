package cli

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/reprise-sim/reprise/internal/questions/logruns"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Exit codes.
const (
	succeeded   = 0
	failed      = 1   // the run failed
	refused     = 2   // bad command line, configuration or trace
	regressed   = 3   // a regression was found, or a condition of --fail-on holds
	interrupted = 130 // as shells report a SIGINT
)

// failure is an error with its own exit code. Other errors count as bad input.
type failure struct {
	code int
	err  error
}

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// fail marks an error as a failure of the run, as opposed to bad input.
func fail(err error) error {
	if err == nil {
		return nil
	}
	return &failure{failed, err}
}

// noFile is the message for a command that was interrupted before it had a result.
const noFile = "interrupted: no file was written"

// notReplaced is the error of a command whose result went beside the one that it was to replace.
func notReplaced(old, beside, why string) error {
	return fail(usererr.New("%s is unchanged, because the new result %s", old, why).Remedy("Find the new result in %s.", beside))
}

// also adds a later error to the first. It is printed last, and sets the exit code only if it is alone.
func also(first, later error) error {
	switch {
	case first == nil || later == nil:
		return cmp.Or(first, later)
	case errors.Is(first, errInterrupted):
		return &failure{interrupted, later}
	}
	return &failure{report(first, io.Discard), errors.New(messageOf(first) + "\n" + messageOf(later))}
}

// errInterrupted ends an interrupted command that has already printed its message.
var errInterrupted = &failure{interrupted, errors.New("interrupted")}

// report prints an error and returns the exit code.
func report(err error, w io.Writer) int {
	var f *failure
	switch {
	case err == nil:
		return succeeded
	case errors.Is(err, errInterrupted):
		return interrupted
	case errors.Is(err, context.Canceled):
		remark(w, noFile)
		return interrupted
	case errors.As(err, &f):
		printError(w, err)
		return f.code
	case errors.As(err, new(logruns.TempError)):
		printError(w, err)
		return failed
	}
	printError(w, err)
	return refused
}
