package enginelog

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

const (
	maxLineBytes    = 1 << 18  // the rest of a longer line is skipped
	dockerPartBytes = 16 << 10 // Docker splits longer lines (daemon/logger/copier.go)
)

// serverLine is a line with the name that its record gives the server, if any. The name stays out of the text, where
// it could pass for a quotation, a time, a rank or a message.
type serverLine struct{ Server, Text string }

// eachLine calls read for each line of a text as the engine wrote it, without colour codes or a collector's record.
func eachLine(text io.Reader, read func(serverLine) error) error {
	buffered := bufio.NewReaderSize(text, maxLineBytes)
	head, err := buffered.Peek(maxLineBytes)
	if err != nil && err != io.EOF {
		return err
	}
	if isDownload(head) {
		return eachDownloadedLine(head, buffered, read)
	}

	var joinedParts string
	for {
		stored, err := buffered.ReadSlice('\n')
		part := unwrapRecord(string(stored))
		continues := bytes.HasPrefix(stored, []byte(`{"log"`)) &&
			len(part.lines) >= dockerPartBytes &&
			!strings.HasSuffix(part.lines, "\n")

		// Skip the rest of a line that is too long.
		for err == bufio.ErrBufferFull {
			_, err = buffered.ReadSlice('\n')
		}

		// Join the parts of a line that Docker has split into several records.
		joinedParts += part.lines
		if continues && err == nil && len(joinedParts) < maxLineBytes {
			continue
		}

		part.lines = joinedParts
		if emitErr := part.emitLines(read); emitErr != nil || err == io.EOF {
			return emitErr
		}
		if err != nil {
			return err
		}
		joinedParts = ""
	}
}

// storedText is the content of a collector's record, or a plain line.
type storedText struct {
	server string
	prefix string // what a plain log would have before each line; "" if there is no record
	lines  string
}

// emitLines calls read for each line, with the prefix added, and without colour codes or surrounding space.
func (s storedText) emitLines(read func(serverLine) error) error {
	inner := unwrapRecord(s.lines) // a collector's record may wrap a JSON record of the engine

	// Clone the name, so that a line does not keep its whole record in memory.
	server := strings.Clone(joinNames(s.server, inner.server))

	for part := range strings.Lines(inner.lines) {
		// Text that is pasted from a web page has non-breaking spaces.
		plain := strings.ReplaceAll(withoutColours(s.prefix+inner.prefix+part), "\u00a0", " ")
		plain = strings.TrimLeft(strings.TrimRight(plain, " \t\r\n"), " \t")
		if err := read(serverLine{Server: server, Text: plain}); err != nil {
			return err
		}
	}
	return nil
}

// unwrapRecord returns the text in a JSON record, and any other line as it is.
func unwrapRecord(stored string) storedText {
	braceOffset := strings.IndexByte(stored, '{')
	if braceOffset < 0 || !strings.HasPrefix(strings.TrimLeft(stored[braceOffset+1:], " "), `"`) {
		return storedText{lines: stored}
	}

	r := logRecord{}.addObject("", laxjson.Parse(stored[braceOffset:]))
	prefix, lines := r.text()
	if lines == "" {
		return storedText{lines: stored}
	}
	return storedText{server: r.serverName(), prefix: stored[:braceOffset] + prefix, lines: lines}
}

// withoutColours is many times as fast as a regular expression, which would take most of the time of reading.
func withoutColours(text string) string {
	var plain strings.Builder
	for {
		before, code, found := strings.Cut(text, "\x1b[")
		if !found {
			return plain.String() + text
		}
		plain.WriteString(before)
		code = strings.TrimLeft(code, "0123456789;")
		text = code[min(1, len(code)):]
	}
}

// scannedLine is a line with the kind of its message, which is nil if the line has no known message.
type scannedLine struct {
	serverLine
	message      *messageKind
	markerOffset int
}

// findMessage finds the first of messageKinds whose marker is in a line. It skips a quoted marker, which belongs to a
// prompt or a traceback.
func findMessage(l serverLine) scannedLine {
	for i := range messageKinds {
		if offset := strings.Index(l.Text, messageKinds[i].marker); offset >= 0 && !isQuoting(l.Text[:offset]) {
			return scannedLine{serverLine: l, message: &messageKinds[i], markerOffset: offset}
		}
	}
	return scannedLine{serverLine: l}
}

func (l scannedLine) prefix() string { return l.Text[:l.markerOffset] }

// messageLine is a line that is split at its message. text begins with the marker, and afterMarker is text without it.
type messageLine struct {
	server                    *Server
	prefix, text, afterMarker string
}

// isQuoting reports whether the start of a line opens a quotation or a comment. Labels, such as Loki's {pod="a"}, do not.
func isQuoting(prefix string) bool {
	if labels, rest, found := strings.Cut(prefix, `"} `); found &&
		strings.Count(labels, `"`)+1 == 2*strings.Count(labels, `="`) {
		prefix = rest
	}
	hasQuote := strings.Contains(prefix, `"`) || hasSingleQuote(prefix)
	return hasQuote || strings.HasPrefix(prefix, "# ")
}

// openingQuote matches a single quote that is not an apostrophe: it follows no word, except a Python string prefix.
var openingQuote = lazyregexp.New(`(?:^|[^\pL\pN])'|[ (=][bfr]'`)

// hasSingleQuote reports whether the start of a line has a single quote, other than an apostrophe in the server's name.
func hasSingleQuote(prefix string) bool {
	if !strings.Contains(prefix, "'") {
		return false
	}

	nameEnd := len(prefix)
	if start := engineLine.FindStringIndex(prefix); start != nil {
		nameEnd = start[0]
	}
	engineText := strings.ReplaceAll(prefix[nameEnd:], "model's", "")
	return strings.Contains(engineText, "'") || openingQuote.MatchString(prefix[:nameEnd])
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// numberAfter returns the number after the first of the labels that is followed by one, or -1. The label "" matches at
// the start of the text.
func numberAfter(text string, labels ...string) float64 {
	const maxValue = 1e10
	for _, label := range labels {
		_, rest, _ := strings.Cut(text, label)
		end := 0
		for end < len(rest) && (isDigit(rest[end]) || rest[end] == '.') {
			end++
		}

		if end == 0 {
			continue
		}
		if v, err := strconv.ParseFloat(strings.TrimSuffix(rest[:end], "."), 64); err == nil && v < maxValue {
			return v
		}
	}
	return -1
}

// numberOrZero is [numberAfter] for a number that counts as 0 if it is missing.
func numberOrZero(text string, labels ...string) float64 {
	return max(0, numberAfter(text, labels...))
}

// logClock converts a log's timestamps, which have no year, to seconds.
type logClock struct {
	lastSeconds, yearStartSeconds float64
	leapDaySeconds                float64 // 0 until the log shows a leap day in this year
}

// parseSeconds advances the clock to the last timestamp in a text, which is the engine's own, and returns it in
// seconds. It returns 0 if there is none.
func (c *logClock) parseSeconds(text string) float64 {
	const layout, day, commonYear = "01-02 15:04:05", 86400, 1970
	for i := len(text) - len(layout); i >= 0; i-- {
		stamp := text[i:]
		if stamp[11] != ':' || stamp[8] != ':' || stamp[2] != '-' || !isDigit(stamp[0]) {
			continue
		}

		twoDigits := func(offset int) int {
			return int(stamp[offset]-'0')*10 + int(stamp[offset+1]-'0')
		}
		seconds := float64(time.Date(commonYear, time.Month(twoDigits(0)), twoDigits(3),
			twoDigits(6), twoDigits(9), twoDigits(12), 0, time.UTC).Unix())

		// A jump back by more than half a year means that a new year has begun.
		if c.yearStartSeconds+seconds < c.lastSeconds-183*day {
			c.yearStartSeconds += 365*day + c.leapDaySeconds
			c.leapDaySeconds = 0
		}

		// A common year has no 29 February, so the dates after a logged one move by a day.
		if strings.HasPrefix(stamp, "02-29") {
			c.leapDaySeconds = day
		} else if twoDigits(0) > 2 {
			seconds += c.leapDaySeconds
		}

		c.lastSeconds = c.yearStartSeconds + seconds
		return c.lastSeconds
	}
	return 0
}
