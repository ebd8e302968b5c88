package retokenize

import (
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// heldBytes is how much message text a [Result] keeps converted in memory. A larger trace
// is converted again on each pass.
var heldBytes = 128 << 20

// Result is a trace in the target's tokens, with its accounts.
type Result struct {
	Accounts []Account `json:"tasks"`
	Total    Account   `json:"total"` // over the kept tasks
	LeftOut  int       `json:"tasks_left_out"`

	source trace.Trace
	target *Target
	report trace.Report
	held   []*trace.Task
	bytes  int
}

// Trace converts a trace. It returns an error that lists the refused calls, unless target.Reject is
// set and at least one task remains.
func Trace(source trace.Trace, target *Target) (*Result, error) {
	r := &Result{source: source, target: target, report: *source.Report()}
	r.report.Tasks = 0
	r.report.Untimed = 0
	r.report.FirstMs = 0
	r.report.LastMs = 0
	err := trace.Each(source, func(t *trace.Task) error {
		r.add(target.Task(t))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if r.LeftOut > 0 && (!target.Reject || r.report.Tasks == 0) {
		return nil, r.refusal()
	}
	r.report.Calls = r.Total.Calls
	r.report.InputTokens = r.Total.TargetInput
	r.report.OutputTokens = r.Total.TargetOutput
	outdated := SharingNote(source)
	r.report.Notes = slices.DeleteFunc(slices.Concat(r.report.Notes, r.notes()), func(note string) bool { return note == outdated })
	return r, nil
}

// SharingNote says what the tasks of a recording without token ids share until it is converted, or that a
// trace's prefixes contradict its cached tokens. It is empty for other traces.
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

// add counts a converted task, which is nil if it was refused.
func (r *Result) add(t *trace.Task, a Account) {
	r.Accounts = append(r.Accounts, a)
	if t == nil {
		r.LeftOut++
		return
	}
	sum := &r.Total
	sum.Calls = sum.Calls + a.Calls
	sum.Later = sum.Later + a.Later
	sum.Rewritten = sum.Rewritten + a.Rewritten
	sum.SourceInput, sum.SourceOutput = sum.SourceInput+a.SourceInput, sum.SourceOutput+a.SourceOutput
	sum.TargetInput, sum.TargetOutput = sum.TargetInput+a.TargetInput, sum.TargetOutput+a.TargetOutput
	sum.toolCalls = sum.toolCalls || a.toolCalls
	sum.changes.add(a.changes)
	if math.IsNaN(t.ReleaseMs) {
		r.report.Untimed++
	} else {
		r.report.LastMs = t.ReleaseMs
		if r.report.Tasks == r.report.Untimed {
			r.report.FirstMs = t.ReleaseMs
		}
	}
	r.report.Tasks++
	for i := range t.Nodes {
		if d := t.Nodes[i].Details; d != nil {
			r.bytes += len(d.Messages)
		}
	}
	r.held = append(r.held, t)
	if r.bytes > heldBytes {
		r.held = nil
	}
}

// refusal names every call that exceeds the context, and the first 20 other refused ones.
func (r *Result) refusal() error {
	const shown = 20
	place := "line "
	if files := r.report.Files; len(files) == 1 {
		place = files[0].Path + ":"
	}

	var statements []error
	var remedies []string
	all, others := 0, 0
	for _, a := range r.Accounts {
		for _, f := range a.Refused {
			all++
			if f.Reason != Context {
				others++
			}
			if f.Reason == Context || others <= shown {
				statement := usererr.New("call %s: %s", human.Printable(f.Call), human.Printable(f.message.Statement()))
				statements = append(statements, statement.At(fmt.Sprint(place, f.Line)))
				remedies = lists.AppendMissing(remedies, f.message.Remedies()...)
			}
		}
	}

	if r.report.Tasks > 0 {
		remedies = append(remedies, "To leave such tasks out, run reprise trace retokenize with --on-refused reject.")
	}

	heading := fmt.Sprintf("%s in %d of %s cannot be tokenized",
		human.Plural(all, "call"), r.LeftOut, human.Plural(len(r.Accounts), "task"))
	if r.report.Tasks == 0 {
		heading += ", so no task is left"
	}

	message := usererr.New("%s", usererr.List(heading, statements, all-len(statements)))
	for _, remedy := range remedies {
		message = message.Remedy("%s", remedy)
	}
	return message
}

func (r *Result) notes() (notes []string) {
	if r.LeftOut > 0 {
		notes = append(notes, fmt.Sprintf("%d of %d tasks left out: they have refused calls", r.LeftOut, len(r.Accounts)))
	}
	if r.Total.toolCalls && r.target.transcript.CallsAsText() {
		notes = append(notes, "the chat template does not write tool calls: they are written as <tool_call> text")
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
	if left := r.held; left != nil {
		return tasks.Func(func() (t *trace.Task, err error) {
			if len(left) == 0 {
				return nil, io.EOF
			}
			t, left = left[0], left[1:]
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
