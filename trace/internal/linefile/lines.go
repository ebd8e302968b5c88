package linefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// maxLine is the maximum line length in bytes.
const maxLine = 1 << 28

// ErrLongLine is returned for a line above the length limit.
var ErrLongLine = fmt.Errorf("a line is longer than %d MiB", maxLine>>20)

// bom is the byte order mark of UTF-8.
var bom = []byte("\xef\xbb\xbf")

// Line is one line of a file.
type Line struct {
	Text   []byte // without the line ending
	Number int32  // 1-based, counting blank lines
	Offset int64  // byte offset in the decoded text
}

// Lines reads the non-blank lines of a file. It strips a leading byte order mark and a trailing
// carriage return from each.
type Lines struct {
	r      io.Reader
	buf    []byte
	from   int   // start of the unconsumed data
	to     int   // end of the buffered data
	seen   int   // the search for a newline resumes here
	offset int64 // position of buf[0] in the file
	number int32
	err    error // sticky read error

	records bool  // a quoted cell may span lines
	inner   int32 // line breaks inside the previous record
}

// NewLines reads the lines of r.
func NewLines(r io.Reader) *Lines {
	return &Lines{r: r, buf: *buffers.Get().(*[]byte)}
}

// buffers lets the files of a corpus reuse grown buffers.
var buffers = sync.Pool{New: func() any { return new(make([]byte, 1<<16)) }}

// Release returns the buffer to the pool. l must not be used afterwards.
func (l *Lines) Release() {
	if l.buf != nil {
		buffers.Put(new(l.buf))
		l.buf = nil
	}
}

// Next returns the next line, io.EOF after the last one. Its text is valid until
// the next call.
func (l *Lines) Next() (Line, error) {
	for {
		text, offset, err := l.next()
		if err == nil && l.number >= math.MaxInt32-l.inner {
			return Line{}, usererr.New("the file exceeds the limit of %s lines", human.Count(float64(l.number)))
		}
		l.number += 1 + l.inner
		if l.records {
			l.inner = int32(bytes.Count(text, []byte("\n")))
		}
		if err != nil {
			return Line{}, err
		}
		if bytes.HasPrefix(text, bom) { // concatenated files have several
			text, offset = text[len(bom):], offset+int64(len(bom))
		}
		text = trimEnd(text)
		if !Blank(text) {
			return Line{text, l.number, offset}, nil
		}
	}
}

// Number returns the number of the last line returned or, after an error, of the failing line.
func (l *Lines) Number() int32 { return l.number }

// next returns the bytes up to the next line end.
func (l *Lines) next() (text []byte, offset int64, err error) {
	for {
		if end := l.end(); end >= 0 {
			text, offset = l.buf[l.from:end], l.offset+int64(l.from)
			l.from, l.seen = end+1, end+1
			return text, offset, nil
		}
		l.seen = l.to
		if l.err != nil {
			if l.from < l.to && l.err == io.EOF {
				text, offset = l.buf[l.from:l.to], l.offset+int64(l.from)
				l.from = l.to
				return text, offset, nil
			}
			return nil, 0, l.err
		}
		if err := l.fill(); err != nil {
			return nil, 0, err
		}
	}
}

// end returns the position in buf of the next line end, or -1.
func (l *Lines) end() int {
	from, n := l.seen, bytes.IndexByte(l.buf[l.seen:l.to], '\n')
	if l.records && n >= 0 {
		from, n = l.from, table.RecordEnd(l.buf[l.from:l.to])
	}
	if n < 0 {
		return -1
	}
	return from + n
}

// fill reads more data into the buffer.
func (l *Lines) fill() error {
	if l.from > 0 {
		copy(l.buf, l.buf[l.from:l.to])
		l.offset += int64(l.from)
		l.to -= l.from
		l.seen -= l.from
		l.from = 0
	}
	if l.to == len(l.buf) {
		if len(l.buf) >= maxLine {
			return ErrLongLine
		}
		l.buf = append(l.buf, make([]byte, len(l.buf))...)
	}
	n, err := l.r.Read(l.buf[l.to:])
	l.to += n
	for l.records && err == nil && l.to < len(l.buf) { // a long record is searched again after each fill
		n, err = l.r.Read(l.buf[l.to:])
		l.to += n
	}
	l.err = err
	return nil
}

// trimEnd drops a carriage return at the end of a line.
func trimEnd(text []byte) []byte {
	return bytes.TrimSuffix(text, []byte("\r"))
}

// Blank reports whether a line holds no row: it has only spaces, a Markdown code
// fence or a // comment.
func Blank(text []byte) bool {
	onlySpaces := len(text) == 0 || text[0] <= ' ' && len(bytes.TrimSpace(text)) == 0
	return onlySpaces || textfile.IsFence(text) || bytes.HasPrefix(text, []byte("// "))
}

// Window reads single lines at known offsets. Its read-ahead grows while access is sequential.
type Window struct {
	Cut    Cut // where a row ends
	f      io.ReaderAt
	buf    []byte
	offset int64 // position of buf[0] in the file
	size   int   // size of the next read
}

// Bounds on a window's read size.
const (
	minWindow = 1 << 9
	maxWindow = 1 << 16
)

// Window returns a random-access reader. A compressed file must be unpacked first.
func (f *File) Window() *Window {
	switch {
	case f.unpacked != nil:
		return &Window{f: f.unpacked}
	case f.plain():
		return &Window{f: f.stored}
	}
	panic("linefile: a compressed file has no offsets before it is unpacked")
}

// Line returns the text of the line that starts at offset, valid until the next
// call.
func (w *Window) Line(offset int64) ([]byte, error) {
	if text, ok := w.loaded(offset); ok {
		return text, nil
	}
	w.size = min(2*w.size, maxWindow)
	if offset < w.offset && w.offset-offset <= int64(w.size) { // reading backwards, as in a log sorted newest first
		from := max(0, offset-int64(w.size))
		if _, err := w.load(from, int(w.offset-from)+minWindow); err != nil {
			return nil, err
		}
		if text, ok := w.loaded(offset); ok {
			return text, nil
		}
	}
	if end := w.offset + int64(len(w.buf)); offset < w.offset || offset > end {
		w.size = minWindow
	}
	for size := max(w.size, minWindow); ; size *= 2 {
		ended, err := w.load(offset, size)
		if err != nil {
			return nil, err
		}
		if text, ok := w.loaded(offset); ok {
			return text, nil
		}
		if ended {
			return trimEnd(w.buf), nil
		}
		if size > maxLine {
			return nil, ErrLongLine
		}
	}
}

// loaded returns the line at offset if it is fully buffered.
func (w *Window) loaded(offset int64) ([]byte, bool) {
	skip := offset - w.offset
	if skip < 0 || skip >= int64(len(w.buf)) {
		return nil, false
	}
	rest := w.buf[skip:]
	n := w.Cut.end(rest)
	if n < 0 {
		return nil, false
	}
	return trimEnd(rest[:n]), true
}

// load reads size bytes at offset, or up to the end of the file.
func (w *Window) load(offset int64, size int) (ended bool, err error) {
	if cap(w.buf) < size {
		w.buf = make([]byte, size)
	}
	n, err := w.f.ReadAt(w.buf[:size], offset)
	w.buf, w.offset = w.buf[:n], offset
	if n == 0 && err != nil {
		return true, errors.Join(errors.New("the file has changed since it was checked"), err)
	}
	if err == io.EOF {
		return true, nil
	}
	return false, err
}
