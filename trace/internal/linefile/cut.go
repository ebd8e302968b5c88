package linefile

import (
	"bytes"
	"encoding/json"
	"io"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/usererr"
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

var errOpenList error = usererr.New("the file ends without the ] that closes its list").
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
	first, rest, _ := bytes.Cut(head, []byte("\n"))
	rest = bytes.TrimLeft(rest, spaces)
	if len(rest) == 0 || head[0] != '{' || new(nesting).end(first) >= 0 {
		return ByLines
	}
	if end := new(nesting).end(head); rest[0] == '"' || end >= 0 && json.Valid(head[:end]) {
		return ByValues
	}
	return ByLines
}

// nesting finds the end of a JSON value without checking the value.
type nesting struct {
	at, depth int
	quoted    bool
}

var structural = [256]bool{'"': true, '\\': true, '{': true, '}': true, '[': true, ']': true}

// end returns the length of the value that text starts with, or -1 if it needs more
// text. Called again with a longer text, it resumes where it stopped.
func (n *nesting) end(text []byte) int {
	if text[0] != '{' && text[0] != '[' { // not a row: pass it on for the reader to reject
		if end := bytes.IndexAny(text[1:], ",]\n"); end >= 0 {
			return end + 1
		}
		return -1
	}
	at := n.at
	for ; at < len(text); at++ {
		switch c := text[at]; {
		case !structural[c]:
		case c == '\\':
			at++
		case c == '"':
			n.quoted = !n.quoted
		case n.quoted:
		case c == '{' || c == '[':
			n.depth++
		default:
			n.depth--
			if n.depth == 0 {
				return at + 1
			}
		}
	}
	n.at = at
	return -1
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
		l.records = cut == ByRecords
		return l
	}
	return &values{Lines: NewLines(r), items: cut == ByItems, line: 1}
}

// values reads JSON values. A value has the number of the line on which it starts.
// Values that share a line are numbered consecutively, since rows are named by number.
type values struct {
	*Lines
	items, inList bool
	line          int32 // line number of buf[from]
}

func (v *values) Next() (Line, error) {
	err := v.skipSeparators()
	v.number = max(v.line, v.number+1)
	if err == io.EOF && v.inList {
		err = errOpenList
	}
	var n nesting
	for err == nil {
		text := v.buf[v.from:v.to]
		end := n.end(text)
		if end < 0 && v.err == io.EOF {
			end, v.inList = len(text), false
		}
		if end >= 0 {
			row := Line{text[:end], v.number, v.offset + int64(v.from)}
			v.line += int32(bytes.Count(row.Text, []byte("\n")))
			v.from += end
			return row, nil
		}
		err = v.more()
	}
	return Line{}, err
}

// skipSeparators moves to the start of the next value.
func (v *values) skipSeparators() error {
	for comment := false; ; {
		for ; v.from < v.to; v.from++ {
			switch c, at := v.buf[v.from], v.offset+int64(v.from); {
			case c == '\n':
				v.line, comment = v.line+1, false
			case comment, c == '/', c == '`': // a // comment or a code fence
				comment = true
			case c <= ' ', c == ',', at < int64(len(bom)) && c == bom[at]:
			case v.items && c == '[' && !v.inList, c == ']' && v.inList:
				v.inList = !v.inList
			default:
				return nil
			}
		}
		if err := v.more(); err != nil {
			return err
		}
	}
}

func (v *values) more() error {
	if v.err != nil {
		return v.err
	}
	v.seen = v.from
	return v.fill()
}

// end returns the length of the row that text starts with, or -1 if text is too short.
func (c Cut) end(text []byte) int {
	switch c {
	case ByLines:
		return bytes.IndexByte(text, '\n')
	case ByRecords:
		return table.RecordEnd(text)
	}
	return new(nesting).end(text)
}
