package agentlog

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Codex is the name of Codex's format: the rollouts in ~/.codex/sessions (RolloutLine, SessionMeta and
// TokenCountEvent in openai/codex, codex-rs/protocol). A call's items come first and its usage last.
const Codex = "codex"

// CodexTypes lists the row types of Codex.
var CodexTypes = strings.Fields(`session_meta response_item event_msg turn_context compacted token_usage_record
	world_state inter_agent_communication inter_agent_communication_metadata`)

var codexCounts = []count{
	{"input_tokens", usage.Named("input_tokens")}, {"cached_input_tokens", usage.Named("input_tokens_details.cached_tokens")},
	{"output_tokens", usage.Named("output_tokens")}, {"reasoning_output_tokens", usage.Named("output_tokens_details.reasoning_tokens")},
	{"total_tokens", usage.Named("total_tokens")},
}

// copyGapMs separates the history that a fork writes at once from its own rows: hardly a model answers
// sooner. A sub-agent that does not say that it is a fork has mostly none, so it gets a shorter gap.
const copyGapMs, spawnGapMs = 500, 100

// OpenCodex validates Codex's rollouts and returns their trace.
func OpenCodex(inputs []*trace.Input, _ readerkit.Options) (trace.Trace, error) {
	l := newLog(Codex)
	return l.read(inputs, &codex{log: l, reports: map[*agent][]*report{}})
}

type codex struct {
	*log
	reports map[*agent][]*report
	thread
}

// thread is the state of the rollout that is being read.
type thread struct {
	self    *agent
	model   string
	opening bool    // no time has passed since the rollout began
	copies  bool    // it says that it starts with another's history
	ownFrom int32   // the ordinal of the first row that is not inherited, if stated
	nowMs   float64 // time of the latest row
	total   usage.Tokens

	next call    // what is known of the next call; startMs is 0 before its input
	open *call   // has output items but no usage yet
	last *report // the latest call with usage
}

// report is a call with the usage rows that stated it.
type report struct {
	call
	total     usage.Tokens // total usage of its thread, including the call
	counted   bool         // by a token_count event
	recorded  bool         // by a token_usage_record
	bare      bool         // no output item came before its usage
	inherited bool         // it is in the history that a fork starts with
}

func (c *codex) begin() { c.thread = thread{} }

func (c *codex) row(kind string, v jsonrow.Value) bool {
	if !slices.Contains(CodexTypes, kind) {
		return false
	}
	ms, p := v.Get("timestamp").Date(), object(v.Get("payload"))
	ordinal := v.Opt("ordinal")
	mayCopy := c.copies || kind == "session_meta" || !ordinal.Exists() && ms < c.nowMs+spawnGapMs
	c.opening = c.opening && mayCopy && ms < c.nowMs+copyGapMs
	if kind == "session_meta" {
		c.meta(p, ms)
	} else if c.self == nil {
		c.self = c.agent(string(trace.Place{File: c.at.File}.AppendTaskID(nil)))
	}
	c.nowMs = max(c.nowMs, ms)
	inherited := c.opening && c.self.parent != nil
	if ordinal.Exists() && c.ownFrom > 0 {
		inherited = ordinal.Count() < c.ownFrom
	}
	switch kind {
	case "turn_context":
		c.model, c.next.startMs = cmp.Or(c.word(p.Opt("model")), c.model), ms
	case "compacted":
		c.next.rewritten = true
		c.next.startMs = ms
		c.open = nil
		if !inherited {
			c.compactions++
		}
	case "token_usage_record":
		if t := c.tokens(object(p.Opt("usage")), codexCounts); t.Prompt > 0 {
			checkLengths(p.Opt("usage"), t)
			c.close(t, ms, inherited, func(r *report) bool { return r.recorded }).recorded = true
		}
	case "inter_agent_communication":
		c.notify(ms)
	case "event_msg":
		c.event(p, ms, inherited)
	case "response_item":
		c.item(p, ms, inherited)
	}
	return true
}

// meta starts a thread. A fork repeats its parent's metadata after its own.
func (c *codex) meta(p jsonrow.Value, ms float64) {
	a := c.agent(p.Get("id").Name())
	switch {
	case a == c.self:
	case c.opening && (c.self.parent != nil || ms >= c.nowMs):
		c.self.fork = c.self.fork || c.self.parent == nil
		c.self.parent = cmp.Or(c.self.parent, a)
		c.copies = true
	default:
		c.thread = thread{self: a, opening: true, ownFrom: p.Opt("subagent_history_start_ordinal").Count(), next: call{startMs: ms}}
		spawn := p
		for _, field := range []string{"source", "subagent", "thread_spawn"} {
			if spawn.IsObject() {
				spawn = spawn.Opt(field)
			}
		}
		spawner, origin := p.Opt("parent_thread_id").Text(), p.Opt("forked_from_id").Text()
		if spawner == "" && spawn.IsObject() {
			spawner = spawn.Opt("parent_thread_id").Text()
		}
		c.copies = origin != ""
		if parent := cmp.Or(spawner, origin); parent != "" {
			a.fork = spawner == ""
			a.parent = c.agent(parent)
		}
	}
}

func (c *codex) event(p jsonrow.Value, ms float64, inherited bool) {
	switch p.Opt("type").Text() {
	case "user_message":
		c.input(p.Opt("message"), ms, true)
	case "task_started", "turn_started", "turn_aborted":
		if c.open != nil {
			c.leaveOut("no token counts")
		}
		c.next.startMs, c.open = ms, nil
	case "thread_rolled_back":
		c.next.rewritten = true
	case "token_count":
		c.tokenCount(object(p.Opt("info")), ms, inherited)
	}
}

// tokenCount reads the thread's running total. Codex repeats it when a response begins, and after a
// compaction or a rollback.
func (c *codex) tokenCount(info jsonrow.Value, ms float64, inherited bool) {
	sum, last := object(info.Opt("total_token_usage")), object(info.Opt("last_token_usage"))
	total, t := c.tokens(sum, codexCounts), c.tokens(last, codexCounts)
	if !last.Exists() {
		t = usage.Tokens{Prompt: total.Prompt - c.total.Prompt, Output: total.Output - c.total.Output, Cached: max(0, total.Cached-c.total.Cached)}
	}
	if t.Prompt > 0 && (total != c.total || !sum.Exists()) {
		checkLengths(info, t)
		r := c.close(t, ms, inherited, func(r *report) bool { return r.counted })
		r.counted, r.total = true, total
	} else if c.open == nil {
		c.next.startMs = cmp.Or(c.next.startMs, ms)
	}
	if sum.Exists() {
		c.total = total
	}
}

// item reads an input or an output of the model.
func (c *codex) item(p jsonrow.Value, ms float64, inherited bool) {
	kind, id := p.Opt("type").Text(), token.Identity(c.self.name+" "+p.Opt("call_id").Text())
	switch role := p.Opt("role").Text(); {
	case strings.HasSuffix(kind, "_output"):
		if t := c.endTool(id, ms); t != nil && t.name == "spawn_agent" && p.Opt("output").IsText() {
			if child := gjson.Get(p.Opt("output").Text(), "agent_id").Str; child != "" {
				t.spawn(c.agent(child))
			}
		}
		c.next.startMs = ms
	case kind == "agent_message":
		c.notify(ms)
	case kind == "message" && role != "assistant":
		c.input(p.Opt("content"), ms, role == "user")
	case inherited: // the call belongs to the rollout that this one copies
	case kind != "message" && kind != "reasoning" && !strings.HasSuffix(kind, "_call"): // no output of the model
	default:
		writer := c.open
		if writer == nil && c.last != nil && c.last.bare && c.next.startMs == 0 {
			writer = &c.last.call // early versions log the usage first
		} else {
			writer = c.opened(ms)
			writer.endMs = max(writer.endMs, ms)
		}
		if p.Opt("call_id").Exists() {
			c.startTool(writer, id, cmp.Or(c.word(p.Opt("name")), kind), ms)
		}
	}
}

// input reads a message to the model. Codex writes the end of a sub-agent as one of the user's.
func (c *codex) input(content jsonrow.Value, ms float64, ofUser bool) {
	const tagWithin = 100 // bytes, with the JSON around the text
	if text := content.Raw(); bytes.Contains(text[:min(len(text), tagWithin)], []byte("subagent_notification")) {
		c.notify(ms)
		return
	}
	c.next.startMs = ms
	c.next.afterPerson = c.next.afterPerson || ofUser
}

// notify reads a message from another agent. The next call gets those of all that have answered.
func (c *codex) notify(ms float64) {
	c.next.startMs = ms
	c.next.answers = []string{anyAgent}
}

// opened returns the call that is writing at ms.
func (c *codex) opened(ms float64) *call {
	if c.open == nil {
		one := c.next
		one.agent = c.self
		one.model = c.model
		one.line = c.at.Line
		one.endMs = ms
		if c.last != nil {
			one.previous, one.startMs = &c.last.call, cmp.Or(one.startMs, c.last.endMs)
		}
		one.startMs = min(cmp.Or(one.startMs, ms), ms)
		c.open, c.next = &one, call{}
	}
	return c.open
}

// close ends a call with its usage. Newer versions state that in two kinds of row; stated reports
// whether the current kind has already been seen for a call.
func (c *codex) close(t usage.Tokens, ms float64, inherited bool, stated func(*report) bool) *report {
	if c.last != nil && c.last.tokens.Prompt == t.Prompt && c.last.tokens.Output == t.Output && !stated(c.last) {
		return c.last
	}
	r := &report{bare: c.open == nil, inherited: inherited}
	r.call = *c.opened(ms)
	for _, t := range r.tools {
		t.call = &r.call
	}
	r.tokens = t
	c.open = nil
	c.last = r
	c.self.calls, c.reports[c.self] = append(c.self.calls, &r.call), append(c.reports[c.self], r)
	return r
}

// finish drops the calls that repeat a parent's or, in a second copy of a file, their own thread's.
// Codex gives copies new times, so their counts identify them.
func (c *codex) finish() {
	type identity struct {
		thread      *agent
		total, last usage.Tokens
	}
	first, spawned := map[identity]*report{}, map[*agent]int{}
	for _, a := range c.agents {
		for _, r := range c.reports[a] {
			id := identity{a, r.total, r.tokens}
			if other := first[id]; other != nil && (r.total.Prompt > 0 || r.endMs == other.endMs) {
				r.dropped, r.previous = true, &other.call
			} else {
				first[id] = r
			}
		}
	}
	var orphans, missing int
	for _, a := range c.agents {
		leading := true
		for _, r := range c.reports[a] {
			original := first[identity{a.parent, r.total, r.tokens}]
			leading = leading && (original != nil || r.inherited)
			switch {
			case r.dropped:
			case leading && original != nil:
				r.dropped, r.previous = true, &original.call
			case leading:
				r.dropped = true
				orphans++
			default:
				spawned[a] += len(slices.DeleteFunc(slices.Clone(r.tools), func(t *tool) bool { return t.name != "spawn_agent" }))
			}
		}
		spawned[a.parent]--
	}
	for _, n := range spawned {
		missing += max(0, n)
	}
	c.warn(orphans, "call", " left out that a fork copied from a session without a log: give the whole folder")
	c.warn(missing, "sub-agent", missingLog)
}
