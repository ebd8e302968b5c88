package trace

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
)

// Fault describes an error in one row.
type Fault struct {
	File  string
	Line  int32  // 1-based
	Field string // "" for the row as a whole
	Value string // the value found
	Want  string // the expected value
}

func (f *Fault) Error() string {
	field := f.Field
	if field == "" {
		field = "row"
	}
	return fmt.Sprintf("%s:%d: %s: found %s, expected %s", f.File, f.Line, human.Printable(field), human.Printable(f.Value), f.Want)
}

// asFault converts err to a Fault, located at p unless it already has a location.
func asFault(err error, p Place) *Fault {
	if f, ok := errors.AsType[*Fault](err); ok {
		return f
	}
	return p.Fault("", err.Error(), "a task")
}

// maxFaults limits the bad rows listed in a Refusal.
const maxFaults = 20

// Refusal is the error for an invalid trace. It lists the first 20 bad rows.
type Refusal struct {
	Faults []*Fault
	More   int // number of bad rows not listed
}

func (r *Refusal) Error() string {
	var b strings.Builder
	if n := len(r.Faults) + r.More; n == 1 {
		b.WriteString("1 bad row:")
	} else {
		fmt.Fprintf(&b, "%d bad rows:", n)
	}
	for _, f := range r.Faults {
		b.WriteString("\n  ")
		b.WriteString(f.Error())
	}
	if r.More > 0 {
		fmt.Fprintf(&b, "\n  and %d more", r.More)
	}
	return b.String()
}

// add records a bad row.
func (r *Refusal) add(f *Fault) {
	if len(r.Faults) == maxFaults {
		r.More++
		return
	}
	r.Faults = append(r.Faults, f)
}

// orNil returns nil if no row was bad.
func (r *Refusal) orNil() error {
	if len(r.Faults) == 0 {
		return nil
	}
	return r
}

// ErrNoRequests is returned for a trace that has no rows.
var ErrNoRequests = errors.New("no requests")

// ErrNoRow is returned by [RowReader.Parse] for a line that is not data, such as a title or a comment.
// The line is not counted.
var ErrNoRow = errors.New("not a row")

// leaveOut carries the reason for skipping a row.
type leaveOut struct{ reason string }

func (l *leaveOut) Error() string { return "left out: " + l.reason }

// LeaveOut returns an error that [RowReader.Parse] can use to skip a row. The report counts skipped
// rows by reason.
func LeaveOut(reason string) error { return &leaveOut{reason} }
