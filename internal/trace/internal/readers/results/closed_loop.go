package results

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// concurrencyLimits holds the distinct limits on concurrent requests that a result file states.
type concurrencyLimits []int

func (l *concurrencyLimits) add(n int32) {
	if n > 0 && !slices.Contains(*l, int(n)) {
		*l = append(*l, int(n))
	}
}

// addStrategy reads a guidellm benchmark's scheduling strategy (SynchronousStrategy,
// ConcurrentStrategy and ThroughputStrategy in its source). Older versions store it under args.
func (l *concurrencyLimits) addStrategy(benchmark jsonrow.Value) {
	strategy := benchmark.Opt("config").Opt("strategy")
	if !strategy.Exists() {
		strategy = benchmark.Opt("args").Opt("strategy")
	}
	switch strategy.Opt("type_").Text() {
	case "synchronous":
		l.add(1)
	case "concurrent":
		l.add(strategy.Opt("streams").Count())
	case "throughput":
		l.add(strategy.Opt("max_concurrency").Count())
	}
}

// noteClosedLoop applies [tasks.Spans.NoteClosedLoop] to a trace that has just been opened.
func (l *concurrencyLimits) noteClosedLoop(t trace.Trace, err error) (trace.Trace, error) {
	if err != nil {
		return nil, err
	}

	spans, err := tasks.SpansOf(t)
	spans.NoteClosedLoop(t.Report(), *l...)
	return t, err
}
