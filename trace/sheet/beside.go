package sheet

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// WithTimes adds the measured times in the rows of inputs to t, which the Mooncake reader has made of
// them. The requests stay as they are. It returns t itself if the rows have no such times, or if turns
// wait for each other, because their ends would move the turns.
func WithTimes(t trace.Trace, inputs []*trace.Input, o Options) (trace.Trace, error) {
	named := o.Columns != Columns{}
	if named && !t.Report().Independent {
		message := usererr.New("%s does not apply", usererr.This).
			Because("the measured times of Mooncake's sessions are not read").Remedy("Remove it.")
		return nil, invalid.Setting("column", o.Columns, message)
	}
	if !t.Report().Independent || !named && !slices.ContainsFunc(inputs, o.findsTimesIn) {
		return t, nil
	}
	o.Sharing = SharingNone
	o.Milliseconds = true
	o.besideBlockIDs = true
	timed := &tasks.Derived{Head: t.Header(), Counts: *t.Report()}
	times, err := readTimes(inputs, o, &timed.Counts)
	if err != nil {
		if named {
			return nil, err
		}
		reason := strings.TrimSuffix(usererr.Of(err).OneLine(), ".")
		addNote(t.Report(), &t.Report().Minor, "the measured times are not read: "+reason)
		return t, nil
	}
	timed.Open = func() (trace.Source, error) {
		src, err := t.Tasks()
		if err != nil {
			return nil, err
		}
		return tasks.Map(src, func(task *trace.Task) bool {
			times.attach(task, len(inputs) > 1)
			return true
		}), nil
	}
	return timed, nil
}

// findsTimesIn reports whether the first rows of an input have measured times.
func (o Options) findsTimesIn(in *trace.Input) bool {
	const firstRows = 16 // all of the head would slow down the opening of every Mooncake trace
	head, _ := in.Head() // the other reader has reported any error
	lines := bytes.SplitAfterN(head, []byte("\n"), firstRows+1)
	if len(lines) > firstRows {
		head = head[:len(head)-len(lines[firstRows])]
	}
	c := findColumns(head, &o, nil)
	return c != nil && c.namesMeasuredTimes()
}

// timedRow is how the request of a line was served.
type timedRow struct {
	line, cached int32
	startMs      float64
	served
}

// timedRows are sorted by line.
type timedRows []timedRow

// readTimes reads the inputs as a request log, and tells the report what they have measured.
func readTimes(inputs []*trace.Input, o Options, report *trace.Report) (rows timedRows, err error) {
	f, err := newFormat(inputs, o)
	if err != nil {
		return nil, err
	}
	log, err := f.open(f.order)
	if err != nil {
		return nil, err
	}
	rows = make(timedRows, 0, log.Report().Calls)
	err = trace.Each(log, func(task *trace.Task) error {
		n := &task.Nodes[0]
		if r := tasks.Recorded(n); r != nil {
			times := served{r.FirstTokenMs - r.StartMs, r.EndMs - r.StartMs, r.Instance, n.Details.Finish}
			rows = append(rows, timedRow{n.Line, r.CachedTokens, r.StartMs, times})
		}
		return nil
	})
	slices.SortStableFunc(rows, func(a, b timedRow) int { return cmp.Compare(a.line, b.line) })
	report.Measured = log.Report().Measured
	for _, in := range inputs {
		if one := f.files[in]; one != nil {
			one.noteMeasures(report)
		}
	}
	return rows, err
}

// attach gives a request the times of its line. Among several files, its start tells which is its own.
func (rows timedRows) attach(task *trace.Task, several bool) {
	n := &task.Nodes[0]
	i, _ := slices.BinarySearchFunc(rows, n.Line, func(r timedRow, line int32) int { return cmp.Compare(r.line, line) })
	for ; i < len(rows) && rows[i].line == n.Line; i++ {
		r, startMs := &rows[i], task.ReleaseMs
		if several && math.Abs(r.startMs-startMs) > 0.01 {
			continue
		}
		if n.Details == nil {
			n.Details = &trace.Details{}
		}
		n.Details.Recorded = &trace.Recorded{
			StartMs: startMs, FirstTokenMs: startMs + r.ttftMs, EndMs: startMs + r.latencyMs,
			Instance: r.instance, CachedTokens: r.cached,
		}
		n.Details.Finish = r.finish
		return
	}
}
