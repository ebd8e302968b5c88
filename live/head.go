package live

import "github.com/reprise-sim/reprise/trace"

// head is a trace limited to its first tasks.
type head struct {
	trace.Trace
	tasks  int
	report trace.Report
}

// newHead returns the first tasks of t. It reads them to count their calls; the rest of the report stays that of t.
func newHead(t trace.Trace, tasks int) (*head, error) {
	f := &head{t, tasks, *t.Report()}
	f.report.Calls = 0
	return f, trace.Each(f, func(task *trace.Task) error {
		f.report.Calls += task.Calls()
		return nil
	})
}

func (f *head) Report() *trace.Report { return &f.report }

func (f *head) Tasks() (trace.Source, error) {
	source, err := f.Trace.Tasks()
	if err != nil {
		return nil, err
	}
	return trace.Slice(source, 0, f.tasks), nil
}
