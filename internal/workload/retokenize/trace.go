package retokenize

import (
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// maxCachedBytes is how much message text a [Result] keeps converted in memory. A larger trace
// is converted again on each pass.
var maxCachedBytes = 128 << 20

// Result is a trace in the target's tokens, with the token counts of each task.
type Result struct {
	Accounts []TaskStats `json:"tasks"`
	Total    TaskStats   `json:"total"` // over the kept tasks
	LeftOut  int         `json:"tasks_left_out"`

	source       trace.Trace
	target       *Target
	report       trace.Report
	cachedTasks  []*trace.Task
	messageBytes int
	billingLines billingLines
}

// Trace converts a trace. It returns an error that lists the rejected calls, unless target.Reject is
// set and at least one task remains.
func Trace(source trace.Trace, target *Target) (*Result, error) {
	target = new(*target)
	target.convertsLog = tasks.IsRequestLog(source.Header())

	result := &Result{source: source, target: target, report: *source.Report(), billingLines: billingLines{}}
	result.report.Assumptions = target.convertOpposites(result.report.Assumptions)
	result.report.Tasks = 0
	result.report.Untimed = 0
	result.report.FirstMs = 0
	result.report.LastMs = 0
	result.report.RetokenizedCalls = 0

	err := trace.Each(source, func(t *trace.Task) error {
		result.addTask(target.Task(t))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if result.LeftOut > 0 && (!target.Reject || result.report.Tasks == 0) {
		return nil, result.rejectedCallsError()
	}

	result.report.Calls = result.Total.Calls
	result.report.InputTokens = result.Total.TargetInput
	result.report.OutputTokens = result.Total.TargetOutput
	result.report.LacksBillingLines = result.billingLines.changeOften(result.Total.Calls)
	outdated := SharingNote(source)
	result.report.Notes = slices.DeleteFunc(slices.Concat(result.report.Notes, result.notes()), func(note string) bool {
		return note == outdated
	})
	return result, nil
}

// SharingNote returns a note if a trace's prefixes contradict its reported cached tokens. Otherwise, for a recording of
// several tasks without token ids, it says what they share as long as they are not retokenized.
// It is empty for other traces.
func SharingNote(source trace.Trace) string {
	h := source.Header()
	if note := hitRateNote(source); note != "" {
		return note
	}
	if h.Source.Format != "record" || h.Depth == trace.Tokens || source.Report().Tasks < 2 {
		return ""
	}

	sharing := "its tasks share no prefix"
	if h.Depth == trace.Blocks {
		sharing = "what its tasks share is estimated from the beginnings of their prompts and from cached tokens"
	}
	if hits := source.Report().RecordedHitRatio(); hits != nil && *hits == 0 {
		sharing += " (its server reported no cache hit at all)"
	}
	return "the recording has no token ids, so " + sharing + "; --tokenizer finds what their texts share"
}

// addTask counts a converted task, which is nil if it was rejected.
func (r *Result) addTask(task *trace.Task, stats TaskStats) {
	r.Accounts = append(r.Accounts, stats)
	if task == nil {
		r.LeftOut++
		return
	}

	sum := &r.Total
	sum.Calls = sum.Calls + stats.Calls
	sum.Later = sum.Later + stats.Later
	sum.Rewritten = sum.Rewritten + stats.Rewritten
	sum.SourceInput, sum.SourceOutput = sum.SourceInput+stats.SourceInput, sum.SourceOutput+stats.SourceOutput
	sum.TargetInput, sum.TargetOutput = sum.TargetInput+stats.TargetInput, sum.TargetOutput+stats.TargetOutput
	sum.hasToolCalls = sum.hasToolCalls || stats.hasToolCalls
	sum.changes.add(stats.changes)

	if math.IsNaN(task.ReleaseMs) {
		r.report.Untimed++
	} else {
		r.report.LastMs = task.ReleaseMs
		if r.report.Tasks == r.report.Untimed {
			r.report.FirstMs = task.ReleaseMs
		}
	}
	r.report.Tasks++

	// Cache the tasks only as long as all of them fit.
	for i := range task.Nodes {
		if d := task.Nodes[i].Details; d != nil {
			r.messageBytes += len(d.Messages)
			r.billingLines.add(d.Messages)
		}
	}
	r.cachedTasks = append(r.cachedTasks, task)
	if r.messageBytes > maxCachedBytes {
		r.cachedTasks = nil
	}
}

// rejectedCallsError names every call that exceeds the context, and the first 20 other rejected ones.
func (r *Result) rejectedCallsError() error {
	const maxShown = 20
	locationPrefix := "line "
	if files := r.report.Files; len(files) == 1 {
		locationPrefix = files[0].Path + ":"
	}

	var statements []error
	var remedies []string
	numRejected, numOthers := 0, 0
	for _, stats := range r.Accounts {
		for _, rejected := range stats.Refused {
			numRejected++
			if rejected.Reason != ReasonContext {
				numOthers++
			}
			if rejected.Reason == ReasonContext || numOthers <= maxShown {
				statement := usererr.New("call %s: %s",
					human.Printable(rejected.Call), human.Printable(rejected.message.Statement()))
				statements = append(statements, statement.At(fmt.Sprint(locationPrefix, rejected.Line)))
				remedies = lists.AppendMissing(remedies, rejected.message.Remedies()...)
			}
		}
	}

	if r.report.Tasks > 0 {
		remedies = append(remedies, "To leave such tasks out, run reprise trace retokenize with --on-refused reject.")
	}

	heading := fmt.Sprintf("%s in %s of %s cannot be tokenized",
		human.Counted(numRejected, "call"), human.Count(float64(r.LeftOut)), human.Counted(len(r.Accounts), "task"))
	if r.report.Tasks == 0 {
		heading += ", so no task is left"
	}

	message := usererr.New("%s", usererr.List(heading, statements, numRejected-len(statements)))
	for _, remedy := range remedies {
		message = message.Remedy("%s", remedy)
	}
	return message
}

func (r *Result) notes() (notes []string) {
	if r.LeftOut > 0 {
		notes = append(notes, fmt.Sprintf("%s of %s tasks left out: they have refused calls",
			human.Count(float64(r.LeftOut)), human.Count(float64(len(r.Accounts)))))
	}
	if r.Total.hasToolCalls && r.target.transcript.CallsAsText() {
		notes = append(notes, "the chat template does not write tool calls: they are written as <tool_call> text")
	}
	if note := r.Total.loggedLengthsNote(); r.target.convertsLog && note != "" {
		notes = append(notes, note)
	}
	return append(notes, r.Total.notes()...)
}

// Header implements [trace.Trace].
func (r *Result) Header() trace.Header {
	h, m := r.source.Header(), r.target.model
	h.Depth = trace.Tokens
	h.TextOnly = false
	h.Extended = r.Total.Later > 0
	h.Model = r.target.Name
	h.Tokenizer = m.Digest()
	h.Template = m.TemplateDigest()
	h.SaltDigest = ""
	h.BlockSize = 0
	h.IDs = ""
	h.IDsCover = ""
	h.Server = nil // it served another model
	return h
}

// Report implements [trace.Trace].
func (r *Result) Report() *trace.Report { return &r.report }

// Tasks implements [trace.Trace].
func (r *Result) Tasks() (trace.Source, error) {
	if remaining := r.cachedTasks; remaining != nil {
		return tasks.Func(func() (t *trace.Task, err error) {
			if len(remaining) == 0 {
				return nil, io.EOF
			}
			t, remaining = remaining[0], remaining[1:]
			return t.Clone(), nil
		}), nil
	}

	source, err := r.source.Tasks()
	return tasks.Map(source, func(t *trace.Task) bool {
		converted, _ := r.target.Task(t)
		if converted != nil {
			*t = *converted
		}
		return converted != nil
	}), err
}
