package linefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

const maxLineBytes = 1 << 28

// ErrLongLine is returned for a line above the length limit.
var ErrLongLine = fmt.Errorf("a line is longer than %d MiB", maxLineBytes>>20)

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
	r          io.Reader
	buf        []byte
	readPos    int   // start of the unconsumed data
	writePos   int   // end of the buffered data
	searchPos  int   // the search for a newline resumes here
	offset     int64 // position of buf[0] in the file
	lineNumber int32
	err        error // sticky read error

	splitsRecords bool  // a quoted cell may span lines
	innerBreaks   int32 // line breaks inside the previous record
}

// NewLines reads the lines of r.
func NewLines(r io.Reader) *Lines {
	return &Lines{r: r, buf: *bufferPool.Get().(*[]byte)}
}

// bufferPool lets the files of a corpus reuse grown buffers.
var bufferPool = sync.Pool{New: func() any { return new(make([]byte, 1<<16)) }}

// Release returns the buffer to the pool. l must not be used afterwards.
func (l *Lines) Release() {
	if l.buf != nil {
		bufferPool.Put(new(l.buf))
		l.buf = nil
	}
}

// Next returns the next line, io.EOF after the last one. Its text is valid until
// the next call.
func (l *Lines) Next() (Line, error) {
	for {
		text, offset, err := l.nextRawLine()
		if err == nil && l.lineNumber >= math.MaxInt32-l.innerBreaks {
			return Line{}, usererr.New("the file exceeds the limit of %s lines", human.Count(float64(l.lineNumber)))
		}

		// The number advances even on an error, so that Number names the failing line.
		l.lineNumber += 1 + l.innerBreaks
		if l.splitsRecords {
			l.innerBreaks = int32(bytes.Count(text, []byte("\n")))
		}
		if err != nil {
			return Line{}, err
		}

		if bytes.HasPrefix(text, bom) { // concatenated files have several
			text, offset = text[len(bom):], offset+int64(len(bom))
		}
		text = trimCR(text)
		if !IsBlank(text) {
			return Line{text, l.lineNumber, offset}, nil
		}
	}
}

// Number returns the number of the last line returned or, after an error, of the failing line.
func (l *Lines) Number() int32 { return l.lineNumber }

// nextRawLine returns the bytes up to the next line end.
func (l *Lines) nextRawLine() (text []byte, offset int64, err error) {
	for {
		if end := l.findLineEnd(); end >= 0 {
			text, offset = l.buf[l.readPos:end], l.offset+int64(l.readPos)
			l.readPos, l.searchPos = end+1, end+1
			return text, offset, nil
		}

		l.searchPos = l.writePos
		if l.err != nil {
			// The last line of a file may lack its newline.
			if l.readPos < l.writePos && l.err == io.EOF {
				text, offset = l.buf[l.readPos:l.writePos], l.offset+int64(l.readPos)
				l.readPos = l.writePos
				return text, offset, nil
			}
			return nil, 0, l.err
		}
		if err := l.fill(); err != nil {
			return nil, 0, err
		}
	}
}

// findLineEnd returns the position in buf of the next line end, or -1.
func (l *Lines) findLineEnd() int {
	from, n := l.searchPos, bytes.IndexByte(l.buf[l.searchPos:l.writePos], '\n')
	if l.splitsRecords && n >= 0 {
		from, n = l.readPos, table.RecordEnd(l.buf[l.readPos:l.writePos])
	}
	if n < 0 {
		return -1
	}
	return from + n
}

func (l *Lines) fill() error {
	// Move the unconsumed data to the front, and double the buffer if that frees no room.
	if l.readPos > 0 {
		copy(l.buf, l.buf[l.readPos:l.writePos])
		l.offset += int64(l.readPos)
		l.writePos -= l.readPos
		l.searchPos -= l.readPos
		l.readPos = 0
	}
	if l.writePos == len(l.buf) {
		if len(l.buf) >= maxLineBytes {
			return ErrLongLine
		}
		l.buf = append(l.buf, make([]byte, len(l.buf))...)
	}

	n, err := l.r.Read(l.buf[l.writePos:])
	l.writePos += n

	// Fill the buffer completely, because a long record is searched again from its start after each fill.
	for l.splitsRecords && err == nil && l.writePos < len(l.buf) {
		n, err = l.r.Read(l.buf[l.writePos:])
		l.writePos += n
	}
	l.err = err
	return nil
}

func trimCR(text []byte) []byte {
	return bytes.TrimSuffix(text, []byte("\r"))
}

// IsBlank reports whether a line holds no row: it has only spaces, a Markdown code
// fence or a // comment.
func IsBlank(text []byte) bool {
	onlySpaces := len(text) == 0 || (text[0] <= ' ' && len(bytes.TrimSpace(text)) == 0)
	return onlySpaces || textfile.IsFence(text) || bytes.HasPrefix(text, []byte("// "))
}

// Window reads single lines at known offsets. Its read-ahead grows while access is sequential.
type Window struct {
	Cut      Cut // where a row ends
	f        io.ReaderAt
	buf      []byte
	offset   int64 // position of buf[0] in the file
	readSize int   // of the next read, in bytes
}

// Bounds on a window's read size.
const (
	minWindow = 1 << 9
	maxWindow = 1 << 16
)

// Window returns a random-access reader. A compressed file must be unpacked first.
func (f *File) Window() *Window {
	switch {
	case f.unpackedFile != nil:
		return &Window{f: f.unpackedFile}
	case f.isPlain():
		return &Window{f: io.NewSectionReader(f.rawFile, f.offset, f.size)}
	}
	panic("linefile: a compressed file has no offsets before it is unpacked")
}

// Line returns the text of the line that starts at offset, valid until the next
// call.
func (w *Window) Line(offset int64) ([]byte, error) {
	if text, ok := w.bufferedLine(offset); ok {
		return text, nil
	}

	w.readSize = min(2*w.readSize, maxWindow)

	// When rows are read backwards, as in a log sorted newest first, load the bytes before the offset too.
	if offset < w.offset && w.offset-offset <= int64(w.readSize) {
		from := max(0, offset-int64(w.readSize))
		if _, err := w.load(from, int(w.offset-from)+minWindow); err != nil {
			return nil, err
		}
		if text, ok := w.bufferedLine(offset); ok {
			return text, nil
		}
	}

	// A jump out of the buffer ends sequential access, so the read-ahead starts small again.
	if end := w.offset + int64(len(w.buf)); offset < w.offset || offset > end {
		w.readSize = minWindow
	}

	// Double the read until it holds the whole line.
	for size := max(w.readSize, minWindow); ; size *= 2 {
		atEOF, err := w.load(offset, size)
		if err != nil {
			return nil, err
		}
		if text, ok := w.bufferedLine(offset); ok {
			return text, nil
		}
		if atEOF {
			return trimCR(w.buf), nil
		}
		if size > maxLineBytes {
			return nil, ErrLongLine
		}
	}
}

// bufferedLine returns the line at offset if it is fully buffered.
func (w *Window) bufferedLine(offset int64) ([]byte, bool) {
	skip := offset - w.offset
	if skip < 0 || skip >= int64(len(w.buf)) {
		return nil, false
	}

	rest := w.buf[skip:]
	n := w.Cut.rowEnd(rest)
	if n < 0 {
		return nil, false
	}
	return trimCR(rest[:n]), true
}

// load reads size bytes at offset, or up to the end of the file.
func (w *Window) load(offset int64, size int) (atEOF bool, err error) {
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
