package sheet

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/trace"
)

// unit is a unit of time.
type unit struct {
	words []string // name, symbol, other spellings
	ms    float64
	power int // log10 of ms, for seconds and smaller units
}

var (
	seconds      = &unit{[]string{"seconds", "s", "sec", "secs"}, 1e3, 3}
	milliseconds = &unit{[]string{"milliseconds", "ms", "msec", "millis", "milli"}, 1, 0}
	microseconds = &unit{[]string{"microseconds", "us", "usec", "micros", "micro"}, 1e-3, -3}
	nanoseconds  = &unit{[]string{"nanoseconds", "ns", "nsec", "nanos", "nano"}, 1e-6, -6}
	unixUnits    = []*unit{seconds, milliseconds, microseconds, nanoseconds}
	units        = append([]*unit{
		{[]string{"minutes", "min"}, 60e3, 0}, {[]string{"hours", "h"}, 3600e3, 0}, {[]string{"days", "d"}, 86400e3, 0},
	}, unixUnits...)
)

func unitNamed(word string) *unit {
	for _, u := range units {
		if slices.Contains(u.words, word) {
			return u
		}
	}
	return nil
}

// inMs converts a plain number with a single rounding. It is NaN for other text.
func (u *unit) inMs(text string) float64 {
	v, ok := shortDecimal(text, u.power)
	if !ok {
		digits, exponent, scientific := strings.Cut(strings.ToLower(text), "e")
		power, err := strconv.ParseInt(exponent, 10, 16)
		if scientific && err != nil {
			return math.NaN()
		}
		v, err = strconv.ParseFloat(digits+"e"+strconv.Itoa(int(power)+u.power), 64)
		if err != nil {
			return math.NaN()
		}
	}
	if u.ms > seconds.ms { // a fraction of a day is not exact below a millisecond
		return math.Round(v * u.ms)
	}
	return v + 0 // no negative zero
}

// shortDecimal returns text × 10^power if it has at most 15 digits. Both factors are
// then exact in a float64, so the result is correctly rounded.
func shortDecimal(text string, power int) (float64, bool) {
	n, digits := int64(0), 0
	for i := range len(text) {
		switch c := text[i]; {
		case c-'0' <= 9 && digits < 15:
			n, digits = 10*n+int64(c-'0'), digits+1
		case c == '.' && i == digits:
			power -= len(text) - 1 - i
		default:
			return 0, false
		}
	}
	if power < 0 {
		return float64(n) / math.Pow10(-power), digits > 0
	}
	return float64(n) * math.Pow10(power), digits > 0
}

// clock is a time representation. All rows of a file must use the same one.
type clock struct {
	date bool
	unix bool  // numbers count from 1970
	unit *unit // the unit of numeric times
}

func (k clock) String() string {
	switch {
	case k.date:
		return "a date"
	case k.unix:
		return "Unix time in " + k.unit.words[0]
	}
	return k.unit.words[0] + " from the start"
}

// wantTime describes a valid arrival, for error messages.
const wantTime = "0 or more seconds (ms if the column's name ends in ms) or a time like 2024-03-01 23:59:59.9"

// maxOffsetMs is ten years. A larger number without a unit is not in seconds.
const maxOffsetMs = 3.2e11

// timeText returns a row's arrival, joined with its date if that has its own column.
func (c *columns) timeText(cells []string) string {
	text := cells[c.at(arrival)]
	if c.day >= 0 && strings.Contains(text[:min(3, len(text))], ":") {
		return cells[c.day] + " " + text
	}
	return text
}

// number parses a numeric arrival into ms. An unstated unit is inferred from the magnitude.
func (c *columns) number(text string) (ms float64, k clock, ok bool) {
	if strings.Contains(text, ":") {
		return 0, k, false
	}
	text, k.unit = c.syntax(c.at(arrival)).Plain(text), cmp.Or(c.stated, seconds)
	ms = k.unit.inMs(text)
	if c.stated == nil && ms > maxOffsetMs {
		i := slices.IndexFunc(unixUnits, func(u *unit) bool { return trace.IsUnixMs(ms / seconds.ms * u.ms) })
		if i < 0 {
			return 0, k, false
		}
		k.unit = unixUnits[i]
		if k.unit != seconds {
			ms = k.unit.inMs(text)
		}
	}
	k.unix = trace.IsUnixMs(ms)
	if !k.unix && c.stated == nil && c.guessed != seconds {
		k.unit, ms = c.guessed, c.guessed.inMs(text)
	}
	return ms, k, ms >= 0 && ms <= trace.MaxMs
}

// times describes the arrivals sampled from the start of a file.
type times struct {
	clock      clock  // majority clock; zero if no row has a time
	first      string // the first time on that clock
	order      table.DateOrder
	needsOrder bool
	serial     bool   // the numbers may be a spreadsheet's days since 1900
	ambiguous  string // a number like 1.250 whose mark may separate thousands
}

// maxSample is the number of rows sampled to detect the clock.
const maxSample = 1000

// detectClock samples a file's arrivals.
func (c *columns) detectClock(head []byte) (t times) {
	votes := map[clock]int{}
	firsts := map[clock]string{}
	rows := 0
	low := math.Inf(1)
	high := 0.0
	fine := false
	for cells := range c.sample(head) {
		text := c.timeText(cells)
		ms, k, ok := c.number(text)
		if ok {
			low = min(low, ms)
			high = max(high, ms)
			fine = fine || len(text) >= len("45352.41668")
		} else {
			order, needed := table.OrderOf(text)
			if _, ok := table.Date(text, cmp.Or(order, table.DayFirst)); !ok {
				continue
			}
			k = clock{date: true}
			t.order = cmp.Or(t.order, order)
			t.needsOrder = t.needsOrder || needed
		}
		if c.syntax(c.at(arrival)).Ambiguous(text, c.at(arrival)) {
			t.ambiguous = text
		}
		firsts[k] = cmp.Or(firsts[k], text)
		votes[k]++
		if votes[k] > votes[t.clock] {
			t.clock, t.first = k, firsts[k]
		}
		rows++
		if rows == maxSample {
			break
		}
	}
	// Days 43000 to 50000 are the years 2017 to 2036.
	t.serial = c.stated == nil && !t.clock.date && fine && low > 43000e3 && high < 50000e3 && high-low < 400e3
	return t
}

// span formats a duration for a note.
func span(ms float64) string {
	if days := ms / 86400e3; days >= 2 {
		return strconv.FormatFloat(days, 'f', 1, 64) + " days"
	}
	return (time.Duration(math.Round(ms)) * time.Millisecond).String()
}
