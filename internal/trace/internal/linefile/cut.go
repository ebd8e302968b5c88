package linefile

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// Cut selects how a file is split into rows.
type Cut uint8

const (
	ByLines   Cut = iota // one row per line
	ByValues             // JSON values, which may span lines
	ByItems              // the elements of a JSON array
	ByRecords            // lines of a table, whose quoted cells may hold line breaks
)

const spaces = " \t\r\n"

var errUnclosedList error = usererr.New("the file ends without the ] that closes its list").
	Remedy("Check that the file is complete, or add the ].")

// CutOf detects the layout of a file from its beginning. JSON Lines with a malformed first row are
// still split by line, so that the other rows get validated.
func CutOf(head []byte) Cut {
	if rest, ok := bytes.CutPrefix(head, []byte("[")); ok {
		rest = bytes.TrimLeft(rest, spaces)
		if len(rest) > 0 && bytes.IndexByte([]byte("{[]"), rest[0]) >= 0 {
			return ByItems
		}
	}

	// A single line, text that is not an object, and an object that closes on its first line are all split by line.
	firstLine, rest, _ := bytes.Cut(head, []byte("\n"))
	rest = bytes.TrimLeft(rest, spaces)
	if len(rest) == 0 || head[0] != '{' || new(valueSplitter).valueEnd(firstLine) >= 0 {
		return ByLines
	}

	// The first object is still open at the end of its line. It is pretty-printed if a key follows or if it ends as
	// valid JSON, and is otherwise a broken row.
	if end := new(valueSplitter).valueEnd(head); rest[0] == '"' || (end >= 0 && json.Valid(head[:end])) {
		return ByValues
	}
	return ByLines
}

// valueSplitter finds the end of a JSON value without checking the value.
type valueSplitter struct {
	pos, depth int
	inString   bool
}

var isStructural = [256]bool{
	'"':  true,
	'\\': true,
	'{':  true,
	'}':  true,
	'[':  true,
	']':  true,
}

// valueEnd returns the length of the value that text starts with, or -1 if it needs more
// text. Called again with a longer text, it resumes where it stopped.
func (s *valueSplitter) valueEnd(text []byte) int {
	// A scalar is not a valid row, but is passed on for the reader to reject.
	if text[0] != '{' && text[0] != '[' {
		if end := bytes.IndexAny(text[1:], ",]\n"); end >= 0 {
			return end + 1
		}
		return -1
	}

	pos := s.pos
	for ; pos < len(text); pos++ {
		switch c := text[pos]; {
		case !isStructural[c]:
		case c == '\\':
			pos++
		case c == '"':
			s.inString = !s.inString
		case s.inString:
		case c == '{' || c == '[':
			s.depth++
		default:
			s.depth--
			if s.depth == 0 {
				return pos + 1
			}
		}
	}

	s.pos = pos
	return -1
}

// IsClosed reports whether a JSON value that is an object or an array has its end.
func IsClosed(value []byte) bool {
	return len(value) == 0 || (value[0] != '{' && value[0] != '[') || new(valueSplitter).valueEnd(value) >= 0
}

// Rows reads the rows of a file, like [Lines].
type Rows interface {
	Next() (Line, error)
	Number() int32
	Release()
}

// NewRows reads the rows of r.
func NewRows(r io.Reader, cut Cut) Rows {
	if cut == ByLines || cut == ByRecords {
		l := NewLines(r)
		l.splitsRecords = cut == ByRecords
		return l
	}
	return &valueRows{Lines: NewLines(r), splitsList: cut == ByItems, currentLine: 1}
}

// valueRows reads JSON values. A value has the number of the line on which it starts.
// Values that share a line are numbered consecutively, since rows are named by number.
type valueRows struct {
	*Lines
	splitsList, inList bool
	currentLine        int32 // line number of buf[readPos]
}

func (v *valueRows) Next() (Line, error) {
	err := v.skipSeparators()
	v.lineNumber = max(v.currentLine, v.lineNumber+1)
	if err == io.EOF && v.inList {
		err = errUnclosedList
	}

	var splitter valueSplitter
	for err == nil {
		text := v.buf[v.readPos:v.writePos]
		end := splitter.valueEnd(text)

		// A value that the end of the file cuts off is passed on for the reader to reject.
		if end < 0 && v.err == io.EOF {
			end, v.inList = len(text), false
		}
		if end >= 0 {
			row := Line{text[:end], v.lineNumber, v.offset + int64(v.readPos)}
			v.currentLine += int32(bytes.Count(row.Text, []byte("\n")))
			v.readPos += end
			return row, nil
		}
		err = v.readMore()
	}
	return Line{}, err
}

// skipSeparators moves to the start of the next value.
func (v *valueRows) skipSeparators() error {
	for inComment := false; ; {
		for ; v.readPos < v.writePos; v.readPos++ {
			switch c, offset := v.buf[v.readPos], v.offset+int64(v.readPos); {
			case c == '\n':
				v.currentLine, inComment = v.currentLine+1, false
			case inComment, c == '/', c == '`': // a // comment or a code fence
				inComment = true
			case c <= ' ', c == ',', offset < int64(len(bom)) && c == bom[offset]:
			case v.splitsList && c == '[' && !v.inList, c == ']' && v.inList:
				v.inList = !v.inList
			default:
				return nil
			}
		}
		if err := v.readMore(); err != nil {
			return err
		}
	}
}

func (v *valueRows) readMore() error {
	if v.err != nil {
		return v.err
	}
	v.searchPos = v.readPos
	return v.fill()
}

// rowEnd returns the length of the row that text starts with, or -1 if text is too short.
func (c Cut) rowEnd(text []byte) int {
	switch c {
	case ByLines:
		return bytes.IndexByte(text, '\n')
	case ByRecords:
		return table.RecordEnd(text)
	}
	return new(valueSplitter).valueEnd(text)
}
