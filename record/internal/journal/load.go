package journal

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Loader reads what a [Journal] leaves on the disk. The journal's entries are outlines, which lack token ids and text,
// except for entries that exist only in memory. After an error a Loader returns outlines and zeros, and Err reports the
// first error. Each goroutine needs its own Loader.
type Loader struct {
	file      io.ReaderAt
	decoder   decoder
	text, ids []byte
	err       error
}

// NewLoader returns a loader for the journal's entries.
func (j *Journal) NewLoader() *Loader { return &Loader{file: j.file} }

// Err returns the first error.
func (l *Loader) Err() error { return l.err }

var errChanged = errors.New("it has changed")

// check remembers the first error, and reports whether err is nil.
func (l *Loader) check(err error) bool {
	if err != nil && l.err == nil {
		l.err = usererr.New("the journal cannot be read a second time: %w", err)
	}
	return err == nil
}

// read returns bytes of the journal, valid until the next read.
func (l *Loader) read(at int64, size int32) ([]byte, bool) {
	l.text = slices.Grow(l.text[:0], int(size))[:size]
	_, err := l.file.ReadAt(l.text, at)
	return l.text, l.check(err)
}

func (l *Loader) entry(s span) (e Entry, b bulk, ok bool) {
	line, ok := l.read(s.at, s.size)
	if ok {
		e, b, ok = l.decoder.decode(line)
	}
	if !ok {
		l.check(errChanged)
	}
	return e, b, ok
}

// Text returns a call with its text and sampling, but without ids, chunk times and tape.
func (l *Loader) Text(c *Call) *Call {
	whole, b := l.call(c)
	b.addMessages(whole, bytes.Clone)
	return whole
}

// Whole returns a call with everything but its ids, and its tape as JSON, or nil. The messages and
// the tape are valid until the loader is used again.
func (l *Loader) Whole(c *Call) (whole *Call, tape json.RawMessage) {
	whole, b := l.call(c)
	b.addMessages(whole, slices.Clip)
	if b.chunkMs.text != nil {
		l.check(json.Unmarshal(b.chunkMs.text, &whole.ChunkMs))
	}
	return whole, validUTF8(b.tape.text)
}

// call reads the line of an outline again. It returns the decoded call and, still undecoded, the line's large members.
// It returns c itself if c was never in a file, or if the line has changed.
func (l *Loader) call(c *Call) (*Call, bulk) {
	if c.line.size == 0 {
		return c, bulk{}
	}
	e, b, _ := l.entry(c.line)
	whole := e.Call
	if e.Spare != nil {
		whole = e.Spare.call()
	}
	if whole == nil || whole.Seq != c.Seq || (whole.Talk == nil) != (c.Talk == nil) {
		l.check(errChanged)
		return c, bulk{}
	}
	if t := whole.Talk; t != nil {
		t.Base, t.Keep = c.Talk.Base, c.Talk.Keep // 0 if the base is missing
	}
	return whole, b
}

// addMessages gives a call its messages. keep decides whether they are a copy or refer to the loader's buffer.
func (b *bulk) addMessages(c *Call, keep func([]byte) []byte) {
	for _, m := range elements(located{text: keep(validUTF8(b.messages.text))}) {
		c.Talk.Messages = append(c.Talk.Messages, m.text)
	}
}

// Mark returns a mark with its arguments and result.
func (l *Loader) Mark(m *Mark) *Mark {
	if m.line.size == 0 {
		return m
	}
	e, _, _ := l.entry(m.line)
	return cmp.Or(e.Mark, m)
}

// Lengths returns the numbers of ids in Own and in Output.
func (i *IDs) Lengths() (own, output int32) {
	return i.own.tokens + int32(len(i.Own)/4), i.output.tokens + int32(len(i.Output)/4)
}

// Own fills dst with a prompt's own ids, those after the Keep tokens of its base, from a position on. They must exist.
func (l *Loader) Own(dst []uint32, i *IDs, from int) { l.unpack(dst, i.Own, i.own, from) }

// Output is like [Loader.Own] for the output.
func (l *Loader) Output(dst []uint32, i *IDs, from int) { l.unpack(dst, i.Output, i.output, from) }

// unpack fills dst with token ids from position from on. The ids are in the file at p, or, if p is empty, in the slice
// ids. Only the part of the base64 text that covers the wanted ids is read.
func (l *Loader) unpack(dst []uint32, ids []byte, p packed, from int) {
	if len(dst) == 0 {
		return
	}
	if p.size > 0 {
		const ids3, letters = 3, 16 // three ids take 16 letters of base64
		first, end := from/ids3*letters, min((from+len(dst)+ids3-1)/ids3*letters, int(p.size))
		text, _ := l.read(p.at+int64(first), int32(end-first))
		var err error
		l.ids, err = base64.StdEncoding.AppendDecode(l.ids[:0], text)
		l.check(err)
		ids, from = l.ids, from%ids3
	}
	if len(ids) < 4*(from+len(dst)) {
		l.check(errChanged)
		clear(dst)
		return
	}
	for k := range dst {
		dst[k] = binary.LittleEndian.Uint32(ids[4*(from+k):])
	}
}
