package textfile

import (
	"bytes"
	"io"
	"slices"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// HeadSize is how many bytes [EncodingOf] should see.
const HeadSize = 1 << 16

// Encoding is how a file stores characters and line ends. The zero value is UTF-8
// with LF or CRLF, which needs no decoding.
type Encoding struct {
	wide   encoding.Encoding // UTF-16 or UTF-32
	crOnly bool              // lines end in CR alone
}

// wideEncodings lists the UTF-32 and UTF-16 encodings. A file without a byte order mark that starts with
// ASCII is recognized by the zeros among its first four bytes (RFC 4627, section 3).
var wideEncodings = []struct {
	mark        string
	zeroOffsets []int
	encoding    encoding.Encoding
}{
	{"\xff\xfe\x00\x00", []int{1, 2, 3}, utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", []int{0, 1, 2}, utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", []int{1, 3}, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", []int{0, 2}, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// EncodingOf recognizes the encoding from the start of an uncompressed file.
func EncodingOf(head []byte) (e Encoding) {
	var zeroOffsets []int
	for i, b := range head[:min(len(head), 4)] {
		if b == 0 {
			zeroOffsets = append(zeroOffsets, i)
		}
	}

	for _, w := range wideEncodings {
		if bytes.HasPrefix(head, []byte(w.mark)) || slices.Equal(zeroOffsets, w.zeroOffsets) {
			e.wide = w.encoding
			head, _ = e.wide.NewDecoder().Bytes(head) // these decoders replace invalid input
			break
		}
	}

	// The first line end after any leading LFs shows whether lines end in CR alone.
	head = bytes.TrimLeft(head, "\n")
	if i := bytes.IndexAny(head, "\r\n"); i >= 0 && head[i] == '\r' {
		rest := bytes.TrimLeft(head[i:], "\r") // Python's csv module writes CR CR LF on Windows
		e.crOnly = len(rest) > 0 && rest[0] != '\n'
	}
	return e
}

// Reader decodes r to UTF-8. A byte order mark stays, as U+FEFF.
func (e Encoding) Reader(r io.Reader) io.Reader {
	if e.wide != nil {
		r = e.wide.NewDecoder().Reader(r)
	}
	if e.crOnly {
		r = &lineEndReader{r: r}
	}
	return r
}

// lineEndReader turns CR and CRLF into LF.
type lineEndReader struct {
	r    io.Reader
	last byte
}

func (l *lineEndReader) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	out := p[:0]
	for _, b := range p[:n] {
		switch {
		case b == '\r':
			out = append(out, '\n')
		case b != '\n' || l.last != '\r':
			out = append(out, b)
		}
		l.last = b
	}
	return len(out), err
}
