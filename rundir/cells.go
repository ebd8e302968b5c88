package rundir

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/metrics"
)

// optional is an integer for which -1 means undefined.
type optional int32

// cells builds CSV lines. Floats use the shortest text that round-trips; undefined values are empty.
type cells struct {
	text     []byte
	last     float64 // last float written on this line
	from, to int     // its range in text; from is -1 if there is none
}

// append appends the cell of a field and a comma.
func (c *cells) append(field any) {
	switch v := field.(type) {
	case *float64:
		c.float(*v)
	case *int32:
		c.text = appendInt(c.text, int64(*v))
	case *optional:
		if *v >= 0 {
			c.text = appendInt(c.text, int64(*v))
		}
	case *string:
		c.string(table.EscapeFormula(*v))
	case *metrics.Status:
		c.text = append(c.text, v.String()...)
	case *metrics.Pool:
		c.text = append(c.text, v.String()...)
	case *metrics.Match:
		c.text = append(c.text, matchNames[*v]...)
	case *Verdict:
		c.text = append(c.text, verdictNames[*v]...)
	}
	c.text = append(c.text, ',')
}

// matchNames are the cells of metrics.Match.
var matchNames = [...]string{metrics.NoHome: "", metrics.Matched: "true", metrics.Strayed: "false"}

// begin starts a line.
func (c *cells) begin() { c.from = -1 }

// end replaces the trailing comma with a newline.
func (c *cells) end() { c.text[len(c.text)-1] = '\n' }

// float appends a number. Adjacent values are often equal (submit = arrival, end = last token), so it
// reuses the previous text when it can.
func (c *cells) float(v float64) {
	switch {
	case c.from >= 0 && v == c.last && v != 0:
		from := len(c.text)
		c.text = append(c.text, c.text[c.from:c.to]...)
		c.from, c.to = from, len(c.text)
		return
	case math.IsNaN(v) || math.IsInf(v, 0):
		return
	}
	c.last, c.from = v, len(c.text)
	c.text = appendFloat(c.text, v)
	c.to = len(c.text)
}

// appendFloat appends the shortest decimal that round-trips. Like encoding/json, it uses no exponent
// in [1e-6, 1e21).
func appendFloat(b []byte, v float64) []byte {
	if i := int64(v); math.Float64bits(float64(i)) == math.Float64bits(v) && -1<<53 < i && i < 1<<53 {
		return appendInt(b, i)
	}
	// Many times are whole nanoseconds. No two decimals of up to 15 digits are the same float64.
	if ns := int64(float64(v*1e6) + 0.5); v > 0 && v < 1e9 && float64(ns)/1e6 == v {
		return appendMillionths(b, uint64(ns))
	}
	if abs := math.Abs(v); abs < 1e-6 && v != 0 || abs >= 1e21 {
		return strconv.AppendFloat(b, v, 'e', -1, 64)
	}
	return strconv.AppendFloat(b, v, 'f', -1, 64)
}

// appendInt is [strconv.AppendInt] with a fast path for one digit, which most cells have.
func appendInt(b []byte, i int64) []byte {
	if uint64(i) < 10 {
		return append(b, '0'+byte(i))
	}
	return strconv.AppendInt(b, i, 10)
}

// appendMillionths appends n / 10^6, which is not a whole number.
func appendMillionths(b []byte, n uint64) []byte {
	b = append(appendInt(b, int64(n/1e6)), '.')
	for rest := uint32(n % 1e6); rest > 0; rest = rest % 1e5 * 10 {
		b = append(b, '0'+byte(rest/1e5))
	}
	return b
}

// needsQuotes is several times faster than [strings.ContainsAny] on short texts.
func needsQuotes(s string) bool {
	for i := range len(s) {
		if c := s[i]; c <= ',' && (c == '"' || c == ',' || c == '\r' || c == '\n') {
			return true
		}
	}
	return false
}

// string appends text, quoted if necessary (RFC 4180).
func (c *cells) string(s string) {
	if !needsQuotes(s) {
		c.text = append(c.text, s...)
		return
	}
	c.text = append(c.text, '"')
	c.text = append(c.text, strings.ReplaceAll(s, `"`, `""`)...)
	c.text = append(c.text, '"')
}

// appendJSONString appends s as a JSON string.
func appendJSONString(b []byte, s string) []byte {
	quoted, err := json.Marshal(s)
	if err != nil {
		panic(err) // marshalling a string cannot fail
	}
	return append(b, quoted...)
}
