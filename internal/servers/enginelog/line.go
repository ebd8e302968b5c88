package enginelog

import (
	"bufio"
	"bytes"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"
)

const (
	longestLine = 1 << 18  // the rest of a longer one is skipped
	dockerPart  = 16 << 10 // Docker splits longer lines (daemon/logger/copier.go)
)

// serverLine is a line with the name that its record gives the server, if any. The name stays out of the text, where
// it could pass for a quotation, a time, a rank or a message.
type serverLine struct{ Server, Text string }

// eachLine passes on the lines of a text as the engine wrote them: without colours, and out of their records.
func eachLine(text io.Reader, read func(serverLine) error) error {
	buffered := bufio.NewReaderSize(text, longestLine)
	head, err := buffered.Peek(longestLine)
	if err != nil && err != io.EOF {
		return err
	}
	if isDownload(head) {
		return eachDownloadedLine(head, buffered, read)
	}
	var begun string
	for {
		stored, err := buffered.ReadSlice('\n')
		part := unwrap(string(stored))
		continues := bytes.HasPrefix(stored, []byte(`{"log"`)) && len(part.lines) >= dockerPart && !strings.HasSuffix(part.lines, "\n")
		for err == bufio.ErrBufferFull {
			_, err = buffered.ReadSlice('\n')
		}
		begun += part.lines
		if continues && err == nil && len(begun) < longestLine {
			continue
		}
		part.lines = begun
		if refusal := part.passOn(read); refusal != nil || err == io.EOF {
			return refusal
		}
		if err != nil {
			return err
		}
		begun = ""
	}
}

// storedText is what a record holds, or a line that is in none.
type storedText struct {
	server string
	prefix string // what a plain log would have before each line; "" if there is no record
	lines  string
}

// passOn gives each line its server and its prefix.
func (s storedText) passOn(read func(serverLine) error) error {
	inner := unwrap(s.lines)                                   // a collector's record may hold one of the engine
	server := strings.Clone(joinNames(s.server, inner.server)) // so that a line does not keep its whole record in memory

	for part := range strings.Lines(inner.lines) {
		plain := strings.ReplaceAll(withoutColours(s.prefix+inner.prefix+part), "\u00a0", " ") // as pasted from a web page
		plain = strings.TrimLeft(strings.TrimRight(plain, " \t\r\n"), " \t")
		if err := read(serverLine{Server: server, Text: plain}); err != nil {
			return err
		}
	}
	return nil
}

// unwrap returns the text in a JSON record, and any other line as it is.
func unwrap(stored string) storedText {
	at := strings.IndexByte(stored, '{')
	if at < 0 || !strings.HasPrefix(strings.TrimLeft(stored[at+1:], " "), `"`) {
		return storedText{lines: stored}
	}

	r := record{}.add("", gjson.Parse(stored[at:]))
	prefix, lines := r.text()
	if lines == "" {
		return storedText{lines: stored}
	}
	return storedText{server: r.server(), prefix: stored[:at] + prefix, lines: lines}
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

// entry is a line, and the first message in it, if any.
type entry struct {
	serverLine
	message *message
	at      int
}

// entryOf finds a line's message. One that is quoted belongs to a prompt or a traceback.
func entryOf(l serverLine) entry {
	for i := range messages {
		if at := strings.Index(l.Text, messages[i].mark); at >= 0 && !isQuoting(l.Text[:at]) {
			return entry{serverLine: l, message: &messages[i], at: at}
		}
	}
	return entry{serverLine: l}
}

func (e entry) before() string { return e.Text[:e.at] }

// line is a line with a message. text begins with the message's mark, and rest follows that.
type line struct {
	server             *Server
	before, text, rest string
}

// isQuoting reports whether the start of a line opens a quotation or a comment. Labels, such as Loki's {pod="a"}, do not.
func isQuoting(before string) bool {
	if labels, rest, found := strings.Cut(before, `"} `); found && strings.Count(labels, `"`)+1 == 2*strings.Count(labels, `="`) {
		before = rest
	}
	hasQuote := strings.Contains(before, `"`) || hasSingleQuote(before)
	return hasQuote || strings.HasPrefix(before, "# ")
}

// openingQuote matches a single quote that is no apostrophe. It follows no word, other than Python's prefix of a string.
var openingQuote = regexp.MustCompile(`(?:^|[^\pL\pN])'|[ (=][bfr]'`)

// hasSingleQuote reports whether the start of a line has a single quote, other than an apostrophe in the server's name.
func hasSingleQuote(before string) bool {
	if !strings.Contains(before, "'") {
		return false
	}

	nameEnd := len(before)
	if start := ownLine.FindStringIndex(before); start != nil {
		nameEnd = start[0]
	}
	engineText := strings.ReplaceAll(before[nameEnd:], "model's", "")
	return strings.Contains(engineText, "'") || openingQuote.MatchString(before[:nameEnd])
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// field returns the number after the first of some names that a text has, or -1.
func field(text string, names ...string) float64 {
	const largest = 1e10
	for _, name := range names {
		_, rest, _ := strings.Cut(text, name)
		end := 0
		for end < len(rest) && (isDigit(rest[end]) || rest[end] == '.') {
			end++
		}
		if end == 0 {
			continue
		}
		if v, err := strconv.ParseFloat(strings.TrimSuffix(rest[:end], "."), 64); err == nil && v < largest {
			return v
		}
	}
	return -1
}

// clock counts seconds in lines that have no year.
type clock struct {
	last, yearBegan float64
	leapDay         float64 // its seconds, once this year has had one
}

// read returns the last time in a text, which is the engine's own, or 0.
func (c *clock) read(text string) float64 {
	const form, day, commonYear = "01-02 15:04:05", 86400, 1970
	for i := len(text) - len(form); i >= 0; i-- {
		t := text[i:]
		if t[11] != ':' || t[8] != ':' || t[2] != '-' || !isDigit(t[0]) {
			continue
		}
		part := func(at int) int { return int(t[at]-'0')*10 + int(t[at+1]-'0') }
		seconds := float64(time.Date(commonYear, time.Month(part(0)), part(3), part(6), part(9), part(12), 0, time.UTC).Unix())
		if c.yearBegan+seconds < c.last-183*day {
			c.yearBegan += 365*day + c.leapDay
			c.leapDay = 0
		}
		if strings.HasPrefix(t, "02-29") {
			c.leapDay = day
		} else if part(0) > 2 {
			seconds += c.leapDay
		}
		c.last = c.yearBegan + seconds
		return c.last
	}
	return 0
}
