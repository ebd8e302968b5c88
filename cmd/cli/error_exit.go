package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/plan/logruns"
)

// Exit codes.
const (
	exitOK          = 0
	exitFailed      = 1   // the run failed
	exitBadInput    = 2   // bad command line, configuration or trace
	exitRegression  = 3   // a regression was found, or a condition of --fail-on holds
	exitInterrupted = 130 // as shells report a SIGINT
)

// exitError is an error with its own exit code. [exitCode] treats most other errors as bad input.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// asRunFailure marks an error as a failure of the run, as opposed to bad input. It returns nil for nil.
func asRunFailure(err error) error {
	if err == nil {
		return nil
	}
	return &exitError{exitFailed, err}
}

// asRunFailureIfUnwritten marks an error as a failure of the run if the disk did not take a file's content.
func asRunFailureIfUnwritten(err error) error {
	pathErr, ok := errors.AsType[*fs.PathError](err)
	if ok && (pathErr.Op == "write" || errors.Is(err, syscall.ENOSPC)) {
		return asRunFailure(err)
	}
	return err
}

// noFileMessage is the message for a command that was interrupted before it had a result.
const noFileMessage = "interrupted: no file was written"

// notReplacedError reports that a command kept the result at oldPath, and saved its new result at newPath instead.
func notReplacedError(oldPath, newPath, reason string) error {
	return asRunFailure(usererr.New("%s is unchanged, because the new result %s", oldPath, reason).
		Remedy("Find the new result in %s.", newPath))
}

// appendError combines two errors, either of which may be nil. The later error is printed last, and sets the exit code
// only if the first is nil.
func appendError(first, later error) error {
	switch {
	case first == nil || later == nil:
		return cmp.Or(first, later)
	case errors.Is(first, errInterrupted):
		return &exitError{exitInterrupted, later}
	}
	return &exitError{exitCode(first), errors.New(messageOf(first) + "\n" + messageOf(later))}
}

// errInterrupted ends an interrupted command that has already printed its message.
var errInterrupted = &exitError{exitInterrupted, errors.New("interrupted")}

// errShownFailure ends a command whose screen has already said that it found no answer.
var errShownFailure = &exitError{exitRegression, errors.New("there is no answer")}

// reportError prints an error and returns the exit code.
func reportError(err error, w io.Writer) int {
	switch {
	case err == nil, errors.Is(err, errInterrupted), errors.Is(err, errShownFailure): // nothing is left to say
	case errors.Is(err, context.Canceled):
		printRemark(w, noFileMessage)
	default:
		printError(w, err)
	}
	return exitCode(err)
}

func exitCode(err error) int {
	exitErr, hasCode := errors.AsType[*exitError](err)
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errInterrupted), errors.Is(err, context.Canceled):
		return exitInterrupted
	case hasCode:
		return exitErr.code
	case errors.As(err, new(logruns.TempError)):
		return exitFailed
	}
	return exitBadInput
}
