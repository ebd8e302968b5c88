package telemetry

import (
	"cmp"
	"crypto/rand"
	"math"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/reprise-sim/reprise/internal/results/timeline"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// Spans turns each task into a trace with a span for each call and tool. Attributes follow
// OpenTelemetry's semantic conventions for generative AI.
type Spans struct {
	Exporter *Exporter
	Speedup  float64 // divides the recorded durations of tools
	Executes bool    // tools are executed, so one may end after the last call

	repetition
	open      map[*trace.Task]*openTask
	providers map[string]string // by target
}

type repetition struct {
	number  int
	model   string
	started time.Time
}

type openTask struct {
	repetition
	left     int // calls and executed tools that have not ended
	observed map[string]timeline.Observed
	calls    map[string]endedCall
	placed   timeline.Task
}

type endedCall struct {
	metrics.Row
	target, provider string
}

// Begin implements live.Observer.
func (s *Spans) Begin(number int, model string, started time.Time) {
	s.repetition, s.open = repetition{number, model, started}, map[*trace.Task]*openTask{}
}

// Provider implements live.ProviderObserver.
func (s *Spans) Provider(target, name string) {
	if s.providers == nil {
		s.providers = map[string]string{}
	}
	s.providers[target] = name
}

// Offered implements live.Observer.
func (s *Spans) Offered() {}

// Call implements live.Observer.
func (s *Spans) Call(task *trace.Task, row *metrics.Row, call *rundir.LiveCall) {
	s.task(task).calls[row.Request] = endedCall{*row, call.Target, cmp.Or(s.providers[call.Target], dialect.OpenAI.Provider)}
	s.ended(task, row.Request, timeline.Observe(row))
}

// Tool implements live.Observer.
func (s *Spans) Tool(task *trace.Task, id string, startMs, endMs float64) {
	s.ended(task, id, timeline.Observed{StartMs: startMs, FirstMs: math.NaN(), EndMs: endMs, Completed: true})
}

// End implements live.Observer. It sends the unfinished tasks.
func (s *Spans) End() {
	for task := range s.open {
		s.send(task)
	}
}

func (s *Spans) task(task *trace.Task) *openTask {
	t := s.open[task]
	if t == nil {
		t = &openTask{repetition: s.repetition, observed: map[string]timeline.Observed{}, calls: map[string]endedCall{}}
		for i := range task.Nodes {
			if kind := task.Nodes[i].Kind; kind == trace.LLM || kind == trace.Tool && s.Executes {
				t.left++
			}
		}
		s.open[task] = t
	}
	return t
}

func (s *Spans) ended(task *trace.Task, id string, o timeline.Observed) {
	t := s.task(task)
	t.observed[id] = o
	t.left--
	if t.left == 0 {
		s.send(task)
	}
}

func (s *Spans) send(task *trace.Task) {
	t := s.open[task]
	delete(s.open, task)
	t.placed = timeline.Place(task, s.Speedup, t.observed)
	if len(t.placed.Steps) > 0 {
		s.Exporter.enqueue(t)
	}
}

// appendTo appends the spans of a task that has ended.
func (t *openTask) appendTo(spans ptrace.SpanSlice) {
	var traceID pcommon.TraceID
	var root pcommon.SpanID
	rand.Read(traceID[:])
	add := func(operation, subject string, startMs, endMs float64) ptrace.Span {
		var id pcommon.SpanID
		rand.Read(id[:])
		span := spans.AppendEmpty()
		span.SetTraceID(traceID)
		span.SetSpanID(id)
		span.SetParentSpanID(root)
		span.SetKind(ptrace.SpanKindInternal)
		span.SetName(operation + " " + subject)
		span.SetStartTimestamp(pcommon.Timestamp(t.started.UnixNano() + metrics.Nanoseconds(startMs)))
		span.SetEndTimestamp(pcommon.Timestamp(t.started.UnixNano() + metrics.Nanoseconds(endMs)))
		span.Attributes().PutStr("gen_ai.operation.name", operation)
		return span
	}
	start, end := t.placed.Span()
	task := add("invoke_agent", "replay", start, end)
	task.Attributes().PutStr("reprise.task.id", t.placed.ID)
	task.Attributes().PutInt("reprise.repetition", int64(t.number))
	root = task.SpanID()
	for _, step := range t.placed.Steps {
		switch step.Kind {
		case trace.Tool:
			add("execute_tool", step.Name, step.StartMs, step.EndMs).Attributes().PutStr("gen_ai.tool.name", step.Name)
		case trace.LLM:
			call := t.calls[step.ID]
			call.describe(add("text_completion", t.model, step.StartMs, step.EndMs), t.model)
		}
	}
}

func (c *endedCall) describe(span ptrace.Span, model string) {
	span.SetKind(ptrace.SpanKindClient)
	a := span.Attributes()
	a.PutStr("reprise.request.id", c.Request)
	a.PutStr("reprise.target", c.target)
	a.PutStr("gen_ai.provider.name", c.provider)
	a.PutStr("gen_ai.request.model", model)
	a.PutInt("gen_ai.usage.input_tokens", int64(c.InputTokens))
	a.PutInt("gen_ai.usage.output_tokens", int64(c.OutputTokens))
	if c.Admissions > 0 {
		a.PutInt("gen_ai.usage.cache_read.input_tokens", int64(c.CachedTokens))
	}
	if ms := c.TTFTMs(); !math.IsNaN(ms) {
		a.PutDouble("gen_ai.response.time_to_first_chunk", ms/1000)
	}
	if c.Status != metrics.Completed {
		reason, _ := metrics.Code(c.Reason)
		a.PutStr("error.type", reason)
		span.Status().SetCode(ptrace.StatusCodeError)
	}
}
