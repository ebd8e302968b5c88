package record

import (
	"bufio"
	"bytes"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/replay/record/internal/wire"
)

// maxEditedLineBytes limits the part of a line that an eventFilter holds. The rest of a longer line passes unedited.
const maxEditedLineBytes = 1 << 20

// eventEditor returns an event's data, or its line, without what only the recorder asked for. If that is the whole
// event, it returns nil and false. It must get the events of one stream once each, in order.
type eventEditor func(text []byte) (edited []byte, isVisible bool)

func (c *call) newEventEditor() eventEditor {
	usageFilter := wire.UsageFilter{IsVLLM: c.recorder.serverSurvey.foundVLLM.Load()}
	if c.addedUsage != nil {
		usageFilter.NumChoices = int(laxjson.Get(c.forwardedBody, "n").Int())
	}

	return func(text []byte) (edited []byte, isVisible bool) {
		switch {
		case c.hidesIDEvent && c.isIDEvent(text):
			return nil, false
		case c.addedUsage != nil:
			return usageFilter.ForClient(text)
		}
		return text, true
	}
}

// eventFilter removes from a stream what only the recorder asked for. The events with ids and with usage have no
// choices, and a client that expects a choice in every event would fail.
type eventFilter struct {
	in         *bufio.Reader
	forClient  eventEditor
	line       []byte // not yet returned
	err        error
	inLongLine bool // the last read ended inside a long line
	dropping   bool // lines are dropped, up to the empty line that ends the event
}

// Read returns the whole lines that have arrived, and waits only if there are none.
func (f *eventFilter) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(f.line) == 0 {
			if buffered, _ := f.in.Peek(f.in.Buffered()); f.err != nil ||
				(n > 0 && !bytes.ContainsRune(buffered, '\n')) {
				break
			}
			f.readLine()
		}
		copied := copy(p[n:], f.line)
		n, f.line = n+copied, f.line[copied:]
	}

	if len(f.line) > 0 {
		return n, nil
	}
	return n, f.err
}

// readUpToLimit is like [bufio.Reader.ReadSlice] for a line, but with a buffer of maxEditedLineBytes.
func (f *eventFilter) readUpToLimit() (line []byte, err error) {
	line, err = f.in.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		line = slices.Clone(line) // the next read overwrites it
	}

	for err == bufio.ErrBufferFull && len(line) < maxEditedLineBytes {
		var piece []byte
		piece, err = f.in.ReadSlice('\n')
		line = append(line, piece...)
	}
	return line, err
}

// readLine reads a line, or a piece of a long one.
func (f *eventFilter) readLine() {
	line, err := f.readUpToLimit()
	atLineStart := !f.inLongLine
	f.inLongLine = err == bufio.ErrBufferFull
	if !f.inLongLine {
		f.err = err
	}

	switch {
	case f.dropping:
		f.dropping = !atLineStart || len(bytes.TrimSpace(line)) > 0
	case atLineStart:
		var isVisible bool
		f.line, isVisible = f.forClient(line)
		f.dropping = !isVisible
	default:
		f.line = line
	}
}
