package graph

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/trace"
)

// Task is a task whose nodes lack their tokens and text. [Task.Fill] adds them.
type Task struct {
	trace.Task
	items   []*pendingNode
	content *journalReader
}

// group sorts all items into tasks, in release order, and counts them.
func (b *builder) group() {
	r, byFamily := b.recording, map[*sessionTree][]*pendingNode{}
	var families []*sessionTree
	slices.SortStableFunc(b.items, func(a, b *pendingNode) int { return cmp.Or(cmp.Compare(a.start, b.start), byPlacement(a, b)) })
	for _, it := range b.items {
		if byFamily[it.family] == nil {
			families = append(families, it.family)
		}
		it.index = int32(len(byFamily[it.family]))
		byFamily[it.family] = append(byFamily[it.family], it)
	}
	if len(b.items) > 0 {
		r.origin = b.items[0].start
	}
	for _, f := range families {
		if len(f.calls) == 0 {
			b.note("task %s has marks and no calls: it is left out", f.task)
			continue
		}
		r.tasks = append(r.tasks, byFamily[f])
		r.Size.add(byFamily[f])
	}
}

// add counts a task.
func (s *Size) add(items []*pendingNode) {
	s.Tasks++
	s.Nodes += len(items)
	for _, it := range items {
		switch it.kind {
		case trace.LLM:
			s.Calls++
		case trace.Tool:
			s.Tools++
		}
		if it.prompt == hasIDs && it.hasOutput() {
			s.WithIDs++
		}
	}
}

// Tasks yields the tasks in order of release.
func (r *Recording) Tasks(yield func(*Task) bool) {
	for _, items := range r.tasks {
		if !yield(r.task(items)) {
			return
		}
	}
}

// task converts a family's items to a task.
func (r *Recording) task(items []*pendingNode) *Task {
	release := items[0].start
	t := &Task{
		Task:    trace.Task{ID: items[0].family.task, ReleaseMs: round(release - r.origin), Nodes: make([]trace.Node, len(items))},
		items:   items,
		content: r.content,
	}
	turns := map[string]int32{}
	for i, it := range items {
		n := &t.Nodes[i]
		*n = trace.Node{ID: it.id, Session: it.session, Name: it.name, Kind: it.kind, Extends: -1}
		for _, l := range it.after {
			n.After = append(n.After, trace.Edge{
				From: l.from.index, Trigger: l.trigger, AtOutput: l.atOutput, DelayMs: l.delayMs, Inferred: l.inferred,
			})
		}
		if len(it.after) == 0 {
			n.NotBeforeMs = round(it.start - release)
		}
		n.Details = &trace.Details{
			Attempt:  it.attempt,
			Recorded: &trace.Recorded{StartMs: round(it.start - r.origin), FirstTokenMs: math.NaN(), EndMs: round(it.end - r.origin)},
		}
		if it.kind != trace.LLM {
			n.DurationMs = round(it.end - it.start)
			continue
		}
		n.Turn = turns[it.session]
		turns[it.session]++
		r.describeCall(n, it)
	}
	return t
}

// describeCall sets the node fields that only calls have.
func (r *Recording) describeCall(n *trace.Node, it *pendingNode) {
	c, d := it.call, n.Details
	n.InputTokens, n.OutputTokens = it.inputTokens, it.outputTokens
	if it.extends != nil {
		n.Extends, n.Keep = it.extends.index, min(it.keep, n.InputTokens)
	}
	if r.Model == "" {
		d.Model = c.Model
	}
	if c.Images > 0 || c.ImageTokens > 0 {
		d.Images = max(0, c.Images)
		d.ImageTokens = c.ImageTokens
		if it.ids != nil {
			d.ImageTokens = cmp.Or(c.ImageTokens, it.ids.Placeholders) // without a reported count, use the placeholder ids
		}
		d.ImageTokens = min(max(0, d.ImageTokens), n.InputTokens)
	}
	d.Finish = c.Finish
	if c.Outcome == journal.Cancelled {
		d.Finish = journal.Cancelled
	}
	if c.FirstMs != nil {
		d.Recorded.FirstTokenMs = round(*c.FirstMs - r.origin)
	}
	if c.EndUnknown {
		d.Recorded.EndMs = math.NaN()
	}
	d.Recorded.CachedTokens = min(max(c.Cached, 0), n.InputTokens)
	d.Recorded.CacheMiss = c.Cached == 0 // Cached is -1 if the server reported nothing
	if c.Choices > 1 {
		d.Recorded.AllOutputTokens = max(c.Output, 0)
	}
	d.Recorded.IDs = sources(it.sources())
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
