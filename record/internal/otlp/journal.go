package otlp

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/record/internal/chathistory"
	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/record/internal/wire"
)

// salt can be constant: digests are only compared within one journal, which is never saved.
const salt = 0

// Journal converts spans to a recorder's journal, without text if redacted. Times count from the
// first inference, tool run or agent. The last entry counts unrelated spans.
func Journal(t *Telemetry, redacted bool) *journal.Journal {
	t.attachLogs()
	all := t.Spans
	mine, others := sorted(all)
	j := &journal.Journal{Start: journal.Start{Schema: journal.Schema, Version: journal.Version, Redacted: redacted}}
	if len(mine) == 0 {
		j.Entries = []journal.Entry{{End: &journal.End{Unrecorded: others}}}
		return j
	}
	w := writer{forest: newForest(all), originNs: mine[0].StartNs, redacted: redacted, journal: j,
		askedBy: map[string]string{}, talks: chathistory.New(redacted), begun: map[string]bool{}, inside: map[*Span]bool{}}
	j.FromSpans = true
	j.Start.Started = time.Unix(0, int64(min(w.originNs, math.MaxInt64))).UTC().Format(time.RFC3339Nano)
	endMs := w.ms(mine[len(mine)-1].EndNs)
	mine, j.Notes = w.repair(mine)
	j.BareTraces = w.bareTraces(mine)
	for _, s := range mine {
		if s.isCall() {
			if agent := w.agentAbove(s, true); agent != nil {
				w.markSubagents(agent)
			}
		}
	}
	for _, s := range mine {
		switch {
		case s.isCall():
			w.call(s)
		case s.isTool() && !w.inside[s]:
			w.tool(s)
		}
	}
	j.Entries = append(j.Entries, journal.Entry{End: &journal.End{Ms: endMs, Unrecorded: others}})
	return j
}

// sorted returns the inference, tool and agent spans by start time, and the number of other spans.
func sorted(all []Span) (mine []*Span, others int) {
	seen := map[string]*Span{}
	for i := range all {
		s := &all[i]
		switch key := s.Trace + s.ID; {
		case !s.isCall() && !s.isTool() && !s.isAgent():
			others++
		case seen[key] != nil: // exporters write a span twice on a retry, or at its start and its end
			seen[key].adopt(s)
		default:
			seen[key] = s
			mine = append(mine, s)
		}
	}
	slices.SortStableFunc(mine, func(a, b *Span) int {
		return cmp.Or(cmp.Compare(a.StartNs, b.StartNs), cmp.Compare(b.EndNs, a.EndNs))
	})
	return mine, others
}

// writer holds the state of Journal.
type writer struct {
	forest
	journal  *journal.Journal
	originNs uint64
	redacted bool
	seq      int64
	askedBy  map[string]string // tool call id → the call that requested it
	talks    *chathistory.HistoryIndex
	begun    map[string]bool // sessions of sub-agents
	inside   map[*Span]bool  // tool runs in which models are called

	cacheSalts tasks.SaltAliases
}

// ms converts a Unix time in ns to ms since the start.
func (w *writer) ms(ns uint64) float64 {
	return float64(ns-min(ns, w.originNs)) / 1e6
}

// markSubagents notes the tool runs among a span and its ancestors. A model is called inside them, so they are
// sub-agents and are not written as tool runs.
func (w *writer) markSubagents(s *Span) {
	for depth := len(w.forest); s != nil && depth > 0; depth-- {
		if s.isTool() {
			w.inside[s] = true
		}
		s = w.agentAbove(s, true)
	}
}

// spawn writes the mark that begins a sub-agent's session, once for each session.
func (w *writer) spawn(p place) {
	if p.sub == nil || w.begun[p.session] {
		return
	}
	w.begun[p.session] = true
	w.add(journal.Entry{Mark: &journal.Mark{Kind: journal.Spawn, Ms: w.ms(p.sub.StartNs), Session: p.session, Parent: p.parent}})
}

func (w *writer) add(e journal.Entry) { w.journal.Entries = append(w.journal.Entries, e) }

// call writes an inference.
func (w *writer) call(s *Span) {
	p := w.place(s)
	w.spawn(p)
	w.seq++
	q, a := s.request(salt), s.reply(w.ms(s.EndNs))
	c := &journal.Call{
		Seq: w.seq, API: string(wire.Chat), Model: cmp.Or(q.Model, a.Model), Stream: q.Stream,
		Who:     journal.Who{Task: p.task, Session: p.session, Parent: p.parent, From: p.from},
		StartMs: w.ms(s.StartNs), EndMs: w.ms(s.EndNs), Outcome: journal.Done, Response: cmp.Or(a.ID, s.ID), Finish: a.Finish,
		Input: a.PromptTokens, Output: a.OutputTokens, Cached: a.Cached,
		Sampling: q.Sampling, Corrected: a.Corrected, EndUnknown: s.endless,
	}
	c.Images = int32(len(q.Images))
	if q.Choices != 1 {
		c.Choices = q.Choices
	}
	if first := s.number("gen_ai.response.time_to_first_chunk"); first >= 0 {
		ms := min(c.StartMs+float64(first*1000), c.EndMs)
		c.FirstMs = &ms
	}
	if a.Failure != "" && a.Finish != journal.Cancelled { // in a span, it is the client that cancels
		c.Outcome = journal.Failed
		c.Reason = a.Failure
	}
	if why := s.text("error.type"); s.Failed || why != "" {
		c.Outcome, c.Reason = journal.Failed, cmp.Or(why, "status")
	}
	if w.redacted {
		c.Sampling = wire.RedactSampling(q.Sampling, &w.cacheSalts)
	}
	c.Talk = w.talks.Entry(q, a)
	if c.Talk != nil {
		c.Body = q.Digest
		w.talks.Learn(w.seq, c.Talk, a)
	}
	for _, tool := range a.Tools {
		w.askedBy[p.task+"\n"+tool.ID] = c.Response
	}
	w.add(journal.Entry{Call: c})
}

// tool writes a tool run as the marks of its start and its end.
func (w *writer) tool(s *Span) {
	p := w.place(s)
	w.spawn(p)
	id := cmp.Or(s.text("gen_ai.tool.call.id"), s.ID)
	start := &journal.Mark{Kind: journal.ToolStart, Ms: w.ms(s.StartNs), Tool: id, Name: s.text("gen_ai.tool.name"), Task: p.task, Session: p.session}
	if call := w.askedBy[p.task+"\n"+id]; call != "" {
		start.After = []string{call}
	}
	end := &journal.Mark{Kind: journal.ToolEnd, Ms: w.ms(s.EndNs), Tool: id}
	if !w.redacted {
		start.Args, end.Result = chathistory.JSON(s.text("gen_ai.tool.call.arguments")), chathistory.JSON(s.text("gen_ai.tool.call.result"))
	}
	w.add(journal.Entry{Mark: start})
	w.add(journal.Entry{Mark: end})
}
