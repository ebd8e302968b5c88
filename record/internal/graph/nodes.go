package graph

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
)

// tasks groups all items into tasks, in release order.
func (b *builder) tasks() []*trace.Task {
	byFamily := map[*family][]*item{}
	var families []*family
	slices.SortFunc(b.items, func(a, b *item) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.placed, b.placed)) })
	for _, it := range b.items {
		if byFamily[it.family] == nil {
			families = append(families, it.family)
		}
		byFamily[it.family] = append(byFamily[it.family], it)
	}
	if len(b.items) == 0 {
		return nil
	}
	origin := b.items[0].start
	var tasks []*trace.Task
	for _, f := range families {
		if len(f.calls) == 0 {
			b.note("task %s has marks and no calls: it is left out", f.task)
			continue
		}
		tasks = append(tasks, b.task(f, byFamily[f], origin))
	}
	return tasks
}

// task converts a family's items to a task. Times are relative to origin.
func (b *builder) task(f *family, items []*item, origin float64) *trace.Task {
	t := &trace.Task{ID: f.task, Nodes: make([]trace.Node, len(items))}
	release := items[0].start
	t.ReleaseMs = round(release - origin)
	turns := map[string]int32{}
	for i, it := range items {
		it.index = int32(i)
		n := &t.Nodes[i]
		*n = trace.Node{ID: it.id, Session: it.session, Name: it.name, Kind: it.kind, Extends: -1}
		for _, l := range it.after {
			n.After = append(n.After, trace.Edge{From: l.from.index, Trigger: l.trigger, AtOutput: l.atOutput, DelayMs: l.delayMs, Inferred: l.inferred})
		}
		if len(it.after) == 0 {
			n.NotBeforeMs = round(it.start - release)
		}
		n.Details = &trace.Details{
			Attempt: it.attempt, Args: it.args, Result: it.result,
			Recorded: &trace.Recorded{StartMs: round(it.start - origin), FirstTokenMs: math.NaN(), EndMs: round(it.end - origin)},
		}
		if it.kind != trace.LLM {
			n.DurationMs = round(it.end - it.start)
			continue
		}
		n.Turn = turns[it.session]
		turns[it.session]++
		b.fill(n, it, origin)
	}
	return t
}

// fill sets the node fields that only calls have.
func (b *builder) fill(n *trace.Node, it *item, origin float64) {
	c, d := it.call, n.Details
	n.Input, n.Output, n.InputTokens, n.OutputTokens = it.input, it.output, it.inputTokens, it.outputTokens
	if it.extends != nil {
		n.Extends, n.Keep = it.extends.index, it.keep
	}
	if it.input == nil {
		n.Keep = min(n.Keep, n.InputTokens)
	}
	if b.recording.Model == "" {
		d.Model = c.Model
	}
	d.Sampling = c.Sampling
	n.Priority = int32(min(max(gjson.GetBytes(c.Sampling, "priority").Int(), math.MinInt32), math.MaxInt32))
	d.Finish = c.Finish
	if c.Outcome == journal.Cancelled {
		d.Finish = journal.Cancelled
	}
	if c.FirstMs != nil {
		d.Recorded.FirstTokenMs = round(*c.FirstMs - origin)
	}
	if c.EndUnknown {
		d.Recorded.EndMs = math.NaN()
	}
	d.Recorded.IDs = sources(b.from(it))
	d.Messages = b.text(it)
}

// sources combines the sources of input and output ids into one label.
func sources(input, output string) string {
	switch {
	case input == output || output == "":
		return input
	case input == "":
		return output
	}
	return input + "+" + output
}

func inFlight(calls int) string {
	if calls == 1 {
		return "1 call was in flight at its end"
	}
	return fmt.Sprintf("%d calls were in flight at its end", calls)
}

// Incomplete returns one line for each way in which the recording is incomplete.
func (r *Recording) Incomplete() (why []string) {
	if r.LostCalls > 0 {
		why = append(why, fmt.Sprintf("%s could not be written: %s", human.Plural(r.LostCalls, "call"), r.Why))
	} else if r.Lost > 0 {
		why = append(why, fmt.Sprintf("%d entries could not be written: %s", r.Lost, r.Why))
	}
	if r.Running {
		why = append(why, "the journal is still being written")
	} else if !r.Ended {
		why = append(why, "the recorder was stopped before it could end")
	}
	if r.InFlight > 0 {
		why = append(why, inFlight(r.InFlight))
	}
	if len(r.Damage.Lines) > 0 {
		why = append(why, r.Damage.String())
	}
	return why
}
