package formats

import (
	"bytes"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// leadingFields holds the field names at the start of a JSON file. One pass collects them for all formats. It
// tolerates malformed and truncated rows.
type leadingFields struct {
	top    map[string]string // top-level fields with their first string value; any other context mode replaces WholeTurns
	nested map[string]string // nested fields
	head   []byte
}

func signsOf(head []byte) *leadingFields {
	s := &leadingFields{map[string]string{}, map[string]string{}, head}
	if !bytes.Contains(head, []byte("{")) {
		return s
	}
	var shape, last []byte
	for row := range trace.HeadRows(head) {
		last, shape = shape, withoutNumbers(last[:0], row)
		if bytes.Equal(shape, last) {
			continue // same fields as the previous row
		}
		row = bytes.TrimSpace(row)
		if len(row) > 0 && (row[0] == '{' || row[0] == '[') {
			s.scan(row)
		}
	}
	return s
}

// withoutNumbers appends a row without its digits, points, commas and blanks.
func withoutNumbers(dst, row []byte) []byte {
	n := len(dst)
	dst = slices.Grow(dst, len(row))[:n+len(row)]
	for _, c := range row { // without a branch, which digits would defeat
		dst[n] = c
		n += int(outsideNumbers[c])
	}
	return dst[:n]
}

// outsideNumbers is 1 for the bytes that withoutNumbers keeps.
var outsideNumbers = func() (keeps [256]uint8) {
	for c := range keeps {
		if c > '9' || c == '"' {
			keeps[c] = 1
		}
	}
	return keeps
}()

func (s *leadingFields) scan(row []byte) {
	for depth := 0; ; {
		at := bytes.IndexAny(row, `"{}[]`)
		if at < 0 {
			return
		}
		switch c := row[at]; c {
		case '{', '[':
			depth, row = depth+1, row[at+1:]
		case '}', ']':
			depth, row = depth-1, row[at+1:]
		default:
			var key []byte
			key, row = cutText(row[at:])
			fields := s.nested
			if depth == 1 {
				fields = s.top
			}
			value, isKey := bytes.CutPrefix(bytes.TrimSpace(row), []byte(":"))
			// A field keeps its first value that is not null, except that any later one replaces readerkit.WholeTurns.
			earlier, seen := fields[string(key)]
			isOpen := !seen || earlier == readerkit.WholeTurns
			if isKey && isOpen && !bytes.HasPrefix(bytes.TrimSpace(value), []byte("null")) {
				text, _ := cutText(bytes.TrimSpace(value))
				fields[string(key)] = string(text)
			}
		}
	}
}

// cutText splits off the JSON string that b starts with.
func cutText(b []byte) (text, rest []byte) {
	for at := 1; at < len(b) && b[0] == '"'; at++ {
		switch b[at] {
		case '\\':
			at++
		case '"':
			return b[1:at], b[at+1:]
		}
	}
	return nil, nil
}

// has reports whether all fields occur. "a|b" matches either name, and ".a" a nested field.
func (s *leadingFields) has(fields ...string) bool { return len(s.lacks(fields)) == 0 }

func (s *leadingFields) lacks(fields []string) []string {
	return slices.DeleteFunc(slices.Clone(fields), func(field string) bool {
		return slices.ContainsFunc(strings.Split(field, "|"), func(name string) bool {
			_, ok := s.top[name]
			if nested, is := strings.CutPrefix(name, "."); is {
				_, ok = s.nested[nested]
			}
			return ok
		})
	})
}
