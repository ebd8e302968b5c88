package transform

import (
	"io"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// EndToEnd returns copies of a trace that follow each other. Their period is the span of the tasks'
// starts, plus one mean gap. A copy keeps only the content that its conversation shares with others.
func EndToEnd(t trace.Trace, copies int) (trace.Trace, error) {
	pool, err := LoadForCopies(t)
	if err != nil {
		return nil, err
	}

	report := *t.Report()
	untimed, periodMs := report.Untimed, 0.0
	if timed := len(pool.tasks) - untimed; timed > 1 {
		periodMs = (report.LastMs - report.FirstMs) * float64(timed) / float64(timed-1)
	}

	total := trace.Report{}
	for _, task := range pool.tasks {
		addToReport(&total, task, copies)
	}
	report.Tasks = total.Tasks
	report.Calls = total.Calls
	report.InputTokens = total.InputTokens
	report.OutputTokens = total.OutputTokens
	report.Classes = total.Classes
	report.ImageCalls = total.ImageCalls
	report.Untimed *= copies
	report.LastMs = tasks.ShiftedMs(report.LastMs, float64(float64(copies-1)*periodMs))

	open := func() (trace.Source, error) {
		next := 0
		return tasks.Func(func() (*trace.Task, error) {
			if next == report.Tasks {
				return nil, io.EOF
			}

			// The tasks without a time come first, in all copies.
			first := 0
			numPerCopy := untimed
			offset := next
			if next >= report.Untimed {
				first = untimed
				numPerCopy = len(pool.tasks) - untimed
				offset = next - report.Untimed
			}
			next++

			task := pool.copyTask(first+offset%numPerCopy, pool.copyMark, offset/numPerCopy+1)
			tasks.ShiftTimes(task, float64(float64(offset/numPerCopy)*periodMs))
			tasks.ClearMeasurements(task)
			return task, nil
		}), nil
	}
	return repeatedTrace{&tasks.Derived{Head: t.Header(), Counts: report, Open: open}, copies}, nil
}

// repeatedTrace is the result of [EndToEnd]. [Pool.Scale] treats each of its repetitions as it does the trace itself.
type repeatedTrace struct {
	trace.Trace
	repetitions int
}

// repetitionsIn returns how often [EndToEnd] has repeated a trace, or 1.
func repetitionsIn(t trace.Trace) int {
	switch t := t.(type) {
	case *pooledTrace:
		return repetitionsIn(t.Trace)
	case repeatedTrace:
		return t.repetitions
	}
	return 1
}

// repetitionOf returns the repetition to which a task belongs, counted from 0.
func (p *Pool) repetitionOf(task int) int {
	untimed := p.numUntimed()
	if task < untimed {
		return task * p.repetitions / untimed
	}
	return (task - untimed) * p.repetitions / (len(p.tasks) - untimed)
}
