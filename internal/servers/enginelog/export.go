package enginelog

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// A log's export is judged by its first lookAhead bytes. One that runs backwards is held whole.
const (
	lookAhead = 16 << 20
	mostHeld  = 1 << 30
)

// export is what only many lines together show of the way in which a log was written down.
type export struct {
	counters  []int        // the fields before a line that name no server, by their positions
	processes map[int]bool // the process ids of syslog that name servers; nil if none do
	// By a server's name: whether it stands for several, and else its logging interval if that is short.
	mixed   map[string]bool
	seconds map[string]float64
}

// readAll reads the lines of a text, the oldest first.
func (r *reader) readAll(text io.Reader) error {
	lines := lineOrder{reader: r}
	if err := eachLine(text, lines.add); err != nil {
		return err
	}
	return lines.finish()
}

// lineOrder hands lines to a reader, the oldest first. It holds them back until their order is known, and to the end
// if the newest come first.
type lineOrder struct {
	reader      *reader
	firstLines  []entry
	textBytes   int
	isStreaming bool
	reversed    *sorter[serverLine] // nil unless the newest come first
}

func (o *lineOrder) add(line serverLine) error {
	o.textBytes += len(line.Text)
	switch {
	case o.isStreaming:
		return o.reader.take(entryOf(line))
	case o.textBytes > mostHeld:
		return usererr.New("the log has its newest lines first, and exceeds the limit of %d MiB for that order", mostHeld>>20).
			Remedy("Export it with the oldest lines first, or export a shorter period.")
	case o.reversed != nil:
		o.holdReversed(line)
		return nil
	}

	o.firstLines = append(o.firstLines, entryOf(line))
	if o.textBytes+lineOverheadBytes*len(o.firstLines) > lookAhead {
		return o.decide()
	}
	return nil
}

func (o *lineOrder) holdReversed(line serverLine) {
	o.reversed.add(0, line, len(line.Server)+len(line.Text))
}

// decide finds the order from the first lines, and passes them on.
func (o *lineOrder) decide() error {
	firstLines := o.firstLines
	o.firstLines = nil

	if isReversed := o.reader.survey(firstLines); isReversed {
		o.reversed = &sorter[serverLine]{isReversed: true}
		for _, e := range firstLines {
			o.holdReversed(e.serverLine)
		}
		return nil
	}

	o.isStreaming = true
	return o.reader.readTwice(func(r *reader) error {
		for _, e := range firstLines {
			if err := r.take(e); err != nil {
				return err
			}
		}
		return nil
	})
}

// finish hands over the lines that are still held.
func (o *lineOrder) finish() error {
	var err error
	if o.firstLines != nil {
		err = o.decide()
	}
	if o.reversed == nil {
		return err
	}

	return o.reader.readTwice(func(r *reader) error {
		return o.reversed.each(func(line serverLine) error { return r.take(entryOf(line)) })
	})
}

// readTwice gives lines to a trial reader and then to r, since how a server's first lines count depends on the gaps
// between all.
func (r *reader) readTwice(giveLines func(*reader) error) error {
	trial := newReader("")
	trial.export = r.export
	if err := giveLines(trial); err != nil {
		return err
	}
	trial.finish()
	return giveLines(r)
}

// survey finds out what names the servers in some lines, and reports whether time mostly runs backwards in them.
func (r *reader) survey(held []entry) (isReversed bool) {
	held = lists.Filter(held, func(e entry) bool { return e.message != nil })
	r.counters = r.findCounters(held)
	latest := map[string]float64{}
	writer := map[string]int{} // of an engine's last periodic line
	known := map[int]bool{}
	var backward, returns int
	var c clock
	for _, e := range held {
		o := r.originOf(e.before())
		o.name = joinNames(e.Server, o.name)
		if at := c.read(o.own); at > 0 {
			backward += cmp.Compare(cmp.Or(latest[o.name], at), at)
			latest[o.name] = at
		}
		if e.message.mark == vllmPeriodic || e.message.mark == sglangPeriodic {
			engine := fmt.Sprint(o.name, " ", rankOf(e.before()))
			if known[o.pid] && writer[engine] != 0 && writer[engine] != o.pid {
				returns++
			}
			known[o.pid] = true
			writer[engine] = o.pid
		}
	}
	if returns > 0 && returns >= len(known) { // a restart changes the id too, but for good
		r.processes = map[int]bool{}
	}
	return backward > 0
}

// findCounters returns the positions of the fields that have a new value on most lines. So may the names of servers,
// if none had the time to log again, but only srun numbers them, and it starts at 0.
func (r *reader) findCounters(held []entry) (positions []int) {
	var columns [][]string
	var times []float64
	for _, e := range held {
		o := r.originOf(e.before())
		for i, value := range fieldsOf(o.name) {
			if i == len(columns) {
				columns = append(columns, nil)
			}
			columns[i] = append(columns[i], value)
		}
		if at := new(clock).read(o.own); at > 0 {
			times = append(times, at)
		}
	}
	isLong := len(times) > 2 && slices.Max(times)-slices.Min(times) > UsualSeconds
	for i, column := range columns {
		values := slices.Compact(slices.Sorted(slices.Values(column)))
		isNumber := values[0] != "0" && strings.Trim(strings.Join(values, ""), "0123456789") == ""
		mayBeID := isLong && len(values) > 2 && !strings.HasPrefix(values[0], "pod/") // of kubectl logs --prefix
		if 4*len(values) > 3*len(column) && (isNumber || mayBeID) {
			positions = append(positions, i)
		}
	}
	return positions
}

func fieldsOf(name string) []string {
	return strings.FieldsFunc(name, func(c rune) bool { return c == ' ' || c == ':' || c == ',' })
}

// withoutCounters returns a name without the fields that are none of it.
func (e *export) withoutCounters(name string) string {
	if e.counters == nil {
		return name
	}
	var kept []string
	for i, value := range fieldsOf(name) {
		if !slices.Contains(e.counters, i) {
			kept = append(kept, value)
		}
	}
	return strings.Join(kept, " ")
}

// serverProcess returns the id of the server that a process belongs to. vLLM's engines and workers are started after
// their API server, so its id is the nearest below theirs.
func (e *export) serverProcess(pid int, before string) int {
	nearest := 0
	if strings.Contains(before, "EngineCore") || strings.Contains(before, "Worker") {
		for other := range e.processes {
			if other <= pid {
				nearest = max(nearest, other)
			}
		}
	}
	pid = cmp.Or(nearest, pid)
	e.processes[pid] = true
	return pid
}
