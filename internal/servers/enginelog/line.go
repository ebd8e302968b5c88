package enginelog

import (
	"bufio"
	"bytes"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/textfile"
)

const (
	longestLine = 1 << 18  // the rest of a longer one is skipped
	dockerPart  = 16 << 10 // Docker splits longer lines (daemon/logger/copier.go)
)

// eachLine passes on the lines of a text as the engine wrote them: without colours, and out of their records.
func eachLine(text io.Reader, read func(string) error) error {
	buffered := bufio.NewReaderSize(text, longestLine)
	head, err := buffered.Peek(longestLine)
	if err != nil && err != io.EOF {
		return err
	}
	if isDownload(head) {
		return eachDownloadedLine(buffered, read)
	}
	var begun string
	for {
		stored, err := buffered.ReadSlice('\n')
		prefix, part := unwrap(string(stored))
		continues := bytes.HasPrefix(stored, []byte(`{"log"`)) && len(part) >= dockerPart && !strings.HasSuffix(part, "\n")
		for err == bufio.ErrBufferFull {
			_, err = buffered.ReadSlice('\n')
		}
		begun += part
		if continues && err == nil && len(begun) < longestLine {
			continue
		}
		if refusal := passOn(prefix, begun, read); refusal != nil || err == io.EOF {
			return refusal
		}
		if err != nil {
			return err
		}
		begun = ""
	}
}

func eachDownloadedLine(text io.Reader, read func(string) error) error {
	whole, err := textfile.ReadAll(text)
	for r := range recordsOf(whole) {
		prefix, lines := r.downloadedText()
		if refusal := passOn(prefix, lines, read); refusal != nil {
			return refusal
		}
	}
	return err
}

// passOn gives each line of a text its prefix.
func passOn(prefix, text string, read func(string) error) error {
	inner, message := unwrap(text) // a collector's record may hold one of the engine
	for part := range strings.Lines(message) {
		plain := strings.ReplaceAll(withoutColours(prefix+inner+part), "\u00a0", " ") // as pasted from a web page
		if err := read(strings.TrimLeft(strings.TrimRight(plain, " \t\r\n"), " \t")); err != nil {
			return err
		}
	}
	return nil
}

// unwrap returns the text in a JSON record, and what a plain log would have before each of its lines. It returns any
// other line as it is.
func unwrap(stored string) (prefix, text string) {
	at := strings.IndexByte(stored, '{')
	if at < 0 || !strings.HasPrefix(strings.TrimLeft(stored[at+1:], " "), `"`) {
		return "", stored
	}
	prefix, text = record{}.add("", gjson.Parse(stored[at:])).text()
	if text == "" {
		return "", stored
	}
	return stored[:at] + prefix, text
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
	text    string
	message *message
	at      int
}

// entryOf finds a line's message. One that is quoted belongs to a prompt or a traceback.
func entryOf(text string) entry {
	for i := range messages {
		if at := strings.Index(text, messages[i].mark); at >= 0 && !isQuoting(text[:at]) {
			return entry{text: text, message: &messages[i], at: at}
		}
	}
	return entry{text: text}
}

func (e entry) before() string { return e.text[:e.at] }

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
	hasQuote := strings.Contains(before, `"`) || strings.Count(before, "'") > strings.Count(before, "model's")
	return hasQuote || strings.HasPrefix(before, "# ")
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
