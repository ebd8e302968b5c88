package sheet

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/trace"
)

// Many logs stamp a request when it ends. Its arrival is then that time less its latency.

// endNames are the times that nginx (ngx_http_log_module) and Vertex AI write when the answer has ended.
var endNames = keys(`time_local time_iso8601 msec logging_time`)

// requestTime matches nginx's $request_time, which is a duration. Other logs have their arrivals under that name.
var requestTime = regexp.MustCompile(`^requesttime(in)?(s|sec|seconds|ms)?$`)

// namesEnd reports whether a column's key says that it holds the ends of the requests.
func namesEnd(key string) bool {
	what, rank, _ := measureOf(key)
	return rank >= 0 && what == end || slices.Contains(endNames, key)
}

// isWallClock reports whether a cell is a date or a Unix time.
func (c *columns) isWallClock(cell string, column int) bool {
	if number, ok := c.syntax(column).Number(cell); ok {
		return slices.ContainsFunc(unixUnits, func(u *unit) bool { return trace.IsUnixMs(number * u.ms) })
	}
	_, ok := table.Date(cell, table.DayFirst)
	_, okByMonth := table.Date(cell, table.MonthFirst)
	return ok || okByMonth
}

// findElapsed returns the column request_time if it holds durations, or else -1. It does if another column has
// the time of day, and its own numbers do not just count up from the start of the log.
func (c *columns) findElapsed(head []byte) int {
	column := slices.IndexFunc(c.Keys, requestTime.MatchString)
	if column < 0 || !c.options.guesses() || sameName(c.Names[column], c.options.Columns.Time) {
		return -1
	}
	hasClock := false
	for i, cell := range c.firstValues(head) {
		isStamp := c.rank(arrival, i) >= 0 || namesEnd(c.Keys[i]) || sameName(c.Names[i], c.options.Columns.Time)
		hasClock = hasClock || i != column && isStamp && c.isWallClock(cell, i)
	}
	var numbers []float64
	for cells := range c.rows(head, &splitter{all: true}) {
		if c.isWallClock(cells[column], column) {
			return -1
		}
		if number, ok := c.syntax(column).Number(cells[column]); ok {
			numbers = append(numbers, number)
		}
		if len(numbers) == maxJSONRows {
			break
		}
	}
	const fewestToTell = 10
	countsUp := len(numbers) >= fewestToTell && slices.IsSorted(numbers) && numbers[0] < numbers[len(numbers)-1]
	if !hasClock || numbers == nil || countsUp {
		return -1
	}
	return column
}

// endColumns returns the columns of ends, if the file has durations that turn them into arrivals.
func (c *columns) endColumns() []int {
	if !c.options.guesses() || !c.measureColumns().hasDuration() {
		return nil
	}
	return c.choose(roleWords[arrival], c.ranked(func(i int) int {
		if namesEnd(c.Keys[i]) {
			return 0
		}
		return -1
	}))
}

func (m *measuring) hasDuration() bool { return m.has(latency) || m.has(ttft) && m.has(tpot) }

// stampsEnds reports whether the columns of a file show that its times are ends: by the name of the time, by
// nginx's name of the duration, or by another column of starts or ends in the first rows.
func (f *fileLayout) stampsEnds(m *measuring, rows [][]string, ends []int) bool {
	key := f.Keys[f.at(arrival)]
	switch {
	case !m.hasDuration():
		return false
	case namesEnd(key):
		return true
	case namesStart.MatchString(key) || !m.has(latency):
		return false
	}
	// liesAt reports whether a column's times usually lie so many latencies after the stamps.
	liesAt := func(latencies float64) func(column int) bool {
		return func(column int) bool {
			return median(rows, func(cells []string) float64 {
				return math.Abs(f.sinceArrival(cells, column, f.sampleOrder())/m.duration(f, latency, cells) - latencies)
			}) < 0.5
		}
	}
	rivals := f.fits[arrival][1:]
	if slices.ContainsFunc(ends, liesAt(1)) {
		return false
	}
	isNginx := f.elapsed >= 0 || strings.HasPrefix(f.Keys[m.columns[latency][0]], "upstreamresponsetime")
	return isNginx || slices.ContainsFunc(ends, liesAt(0)) || slices.ContainsFunc(rivals, liesAt(-1))
}

// findStep returns the step of a wall clock that is written without fractions of a second, or 0.
func (f *fileLayout) findStep(rows [][]string) (stepMs float64) {
	isCoarse := (f.clock.date || f.clock.unix && f.clock.unit == seconds) && !fraction.MatchString(f.first)
	if !isCoarse {
		return 0
	}
	hasSeconds := func(cells []string) bool {
		ms, _, _ := f.number(f.timeText(cells))
		t, _ := table.Date(f.timeText(cells), f.sampleOrder())
		return t.Second() != 0 || math.Mod(ms, minuteMs) != 0
	}
	const fewestToTell = 10
	if len(rows) < fewestToTell || slices.ContainsFunc(rows, hasSeconds) {
		return secondMs
	}
	return minuteMs
}

// backdate moves a row from its end to its arrival. A coarse clock keeps its steps, so that the rows of each are
// spread over it as in any other log.
func (f *fileLayout) backdate(w *row, latencyMs float64) {
	m := f.measuring
	if !m.fromEnds || !(latencyMs > 0 && latencyMs < maxOffsetMs) {
		return
	}
	if m.stepMs > 0 {
		latencyMs = math.Round(latencyMs/m.stepMs) * m.stepMs
	}
	if !f.clock.date {
		w.timeMs = max(0, w.timeMs-latencyMs)
		return
	}
	by := time.Duration(math.Round(latencyMs * 1e6))
	w.date -= by
	w.timeMs = (math.Round(w.timeMs*1e6) - float64(by)) / 1e6
}

// learnEnds backdates the files whose measured times show that they are stamped at the end.
func (f *format) learnEnds(s stamps) {
	if !f.options.guesses() || !s.areEnds() {
		return
	}
	for _, one := range f.files {
		if m := one.measuring; m != nil && m.mayStampEnds {
			m.fromEnds = true
			f.reread = true
		}
	}
}

// noteEnds says how the arrivals follow from a column of ends.
func (f *fileLayout) noteEnds(report *trace.Report) {
	const subtracted = ", so each arrival is that time less the request's latency"
	switch m := f.measuring; {
	case m != nil && m.fromEnds && m.mayStampEnds:
		addNote(report, &report.OnArrivals, fmt.Sprintf("the measured times suggest that %s holds the ends of the requests%s: rename the column to start_time if it holds starts", f.name(arrival), subtracted))
	case m != nil && m.fromEnds:
		text := fmt.Sprintf("%s holds the ends of the requests%s %s", f.name(arrival), subtracted, keepTimes)
		report.AddNote(trace.Note{Text: text, Advice: keepTimes, Minor: true})
	case f.has(arrival) && f.options.guesses() && namesEnd(f.Keys[f.at(arrival)]):
		text := f.name(arrival) + " holds the ends of the requests, whose bursts differ from those of the arrivals: "
		report.AddNote(trace.Note{Text: text + nameDurations.Text, Advice: nameDurations, OnArrivals: true})
	}
}
