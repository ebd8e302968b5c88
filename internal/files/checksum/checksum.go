// Package checksum lets a reader notice that a file of JSON lines was cut or altered.
//
// The first line states the number of rows after it. The last row ends with a member that holds the
// CRC-32C of everything before that member, without line ends. So a writer needs a single pass, and
// other programs see one more field, but no other line.
package checksum

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"github.com/reprise-sim/reprise/internal/text/human"
)

const (
	member  = `,"file_crc32c":"`
	trailer = len(member) + 8 + len(`"}`)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Writer seals the lines of a file.
type Writer struct {
	Rows  int // as the first line states; 0: the file gets no seal
	lines int
	sum   uint32
}

// Line returns the next line as it must be written. line is a non-empty object and a newline, and
// its memory may be reused.
func (w *Writer) Line(line []byte) []byte {
	if w.Rows == 0 {
		return line
	}
	w.lines++
	if w.lines <= w.Rows {
		w.sum = crc32.Update(w.sum, castagnoli, line[:len(line)-1])
		return line
	}
	open := line[:len(line)-len("}\n")]
	return fmt.Appendf(open, "%s%08x\"}\n", member, crc32.Update(w.sum, castagnoli, open))
}

// Check verifies the lines of a file.
type Check struct {
	Rows           int // as the first line states; 0 if it does not
	lines          int
	sum            uint32
	sealed, intact bool // a line has a checksum; the latest line has the right one
}

// Add takes the next line, without its end.
func (c *Check) Add(line []byte) {
	c.lines++
	c.intact = false
	if end := len(line) - trailer; end > 0 && bytes.HasPrefix(line[end:], []byte(member)) {
		want := fmt.Sprintf("%s%08x\"}", member, crc32.Update(c.sum, castagnoli, line[:end]))
		c.sealed, c.intact = true, string(line[end:]) == want
	}
	c.sum = crc32.Update(c.sum, castagnoli, line)
}

// Cut reports whether rows are missing.
func (c *Check) Cut() bool { return c.lines-1 < c.Rows }

// Problem says how the file differs from what was written, or returns "". A file without a seal has
// no problem.
func (c *Check) Problem() string {
	switch rows := c.lines - 1; {
	case c.intact || c.Rows == 0 && !c.sealed:
		return ""
	case c.Cut():
		return fmt.Sprintf("has %d of the %s that were recorded", rows, human.Plural(c.Rows, "row"))
	case c.Rows > 0 && rows > c.Rows:
		return fmt.Sprintf("has %d rows, and %d were recorded", rows, c.Rows)
	}
	return "does not match its checksum: it was edited or damaged after the recording"
}
