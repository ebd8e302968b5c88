package sheet

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/reprise-sim/reprise/internal/files/table"
)

// tornLine is the reason for leaving out the end of a log that was copied while it was written.
const tornLine = "the last line is cut off"

// isTorn reports whether a malformed line is the beginning of a row.
func (f *fileLayout) isTorn(line []byte) bool {
	if f.root != nil {
		return errors.Is(json.NewDecoder(bytes.NewReader(line)).Decode(new(json.RawMessage)), io.ErrUnexpectedEOF)
	}
	cells, closed := table.Split(line, f.Separator, nil)
	holdsOtherRows := !closed && bytes.Contains(bytes.TrimSpace(line), []byte("\n"))
	endsEarly := len(cells) < len(f.ownFields) || !closed && len(cells) == len(f.ownFields)
	return !holdsOtherRows && endsEarly
}

// endsInTornDate reports whether a row whose date cannot be read ends with the beginning of one.
func (f *fileLayout) endsInTornDate(cells []string) bool {
	text := cells[f.at(arrival)]
	isLast := f.at(arrival) == len(f.ownFields)-1
	return isLast && f.clock.date && len(text) < len(f.first) && (text == "" || text[0]-'0' <= 9)
}

// noteEnd notes whether the file would end in a torn line if it ended here.
func (r *reader) noteEnd(isTorn bool) {
	switch {
	case !r.isFirstPass:
	case isTorn:
		r.file.suspectLine = r.line
	default:
		r.file.suspectLine = 0
		r.file.hasRows = true
	}
}

// dropTornLines leaves out the torn lines that validation found no row after. It reports whether there are new ones.
func (f *format) dropTornLines() (found bool) {
	for _, one := range f.files {
		if one.suspectLine > 0 && one.hasRows && f.options.guesses() {
			found = found || one.tornLine != one.suspectLine
			one.tornLine = one.suspectLine
		}
	}
	return found
}
