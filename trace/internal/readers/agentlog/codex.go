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

var codexUsageFields = []usageField{
	{"input_tokens", usage.FieldAt("input_tokens")},
	{"cached_input_tokens", usage.FieldAt("input_tokens_details.cached_tokens")},
	{"output_tokens", usage.FieldAt("output_tokens")},
	{"reasoning_output_tokens", usage.FieldAt("output_tokens_details.reasoning_tokens")},
	{"total_tokens", usage.FieldAt("total_tokens")},
}

// copyGapMs separates the history that a fork writes at once from its own rows: hardly any model answers sooner. A
// sub-agent that does not say that it is a fork usually has no such history, so it gets the shorter spawnGapMs.
const copyGapMs, spawnGapMs = 500, 100

// OpenCodex validates Codex's rollouts and returns their trace.
func OpenCodex(inputs []*trace.Input, _ readerkit.Options) (trace.Trace, error) {
	l := newLogReader(Codex)
	return l.readTrace(inputs, &codexParser{logReader: l, callsByAgent: map[*agent][]*codexCall{}})
}

type codexParser struct {
	*logReader
	callsByAgent map[*agent][]*codexCall
	threadState
}

// threadState is the state of the rollout that is being read.
type threadState struct {
	currentAgent    *agent
	model           string
	atStart         bool    // no time has passed since the rollout began
	copiesHistory   bool    // it says that it starts with another's history
	firstNewOrdinal int32   // the ordinal of the first row that is not inherited, if stated
	nowMs           float64 // time of the latest row
	totalUsage      usage.Tokens

	nextCall modelCall  // what is known of the next call; startMs is 0 before its input
	openCall *modelCall // has output items but no usage yet
	lastCall *codexCall // the latest call with usage
}

// codexCall is a call with the usage rows that stated it.
type codexCall struct {
	modelCall
	totalUsage     usage.Tokens // of its thread, including the call
	hasTokenCount  bool         // a token_count event stated its usage
	hasUsageRecord bool         // a token_usage_record stated its usage
	usageCameFirst bool         // no output item came before its usage
	isInherited    bool         // it is in the history that a fork starts with
}

func (c *codexParser) beginFile() { c.threadState = threadState{} }

func (c *codexParser) parseRow(kind string, v jsonrow.Value) bool {
	if !slices.Contains(CodexTypes, kind) {
		return false
	}

	ms, payload := v.Get("timestamp").Date(), expectObject(v.Get("payload"))

	// Copied history is written in one burst, so the start of the rollout ends with the first gap between rows.
	ordinal := v.Opt("ordinal")
	mayCopy := c.copiesHistory || kind == "session_meta" || (!ordinal.Exists() && ms < c.nowMs+spawnGapMs)
	c.atStart = c.atStart && mayCopy && ms < c.nowMs+copyGapMs

	if kind == "session_meta" {
		c.parseSessionMeta(payload, ms)
	} else if c.currentAgent == nil {
		c.currentAgent = c.agentNamed(string(trace.Place{File: c.place.File}.AppendTaskID(nil)))
	}
	c.nowMs = max(c.nowMs, ms)

	// The rows of that burst come from the parent, unless ordinals say exactly which rows do.
	inherited := c.atStart && c.currentAgent.parent != nil
	if ordinal.Exists() && c.firstNewOrdinal > 0 {
		inherited = ordinal.Count() < c.firstNewOrdinal
	}

	switch kind {
	case "turn_context":
		c.model, c.nextCall.startMs =
			cmp.Or(c.internName(payload.Opt("model")), c.model),
			ms
	case "compacted":
		c.nextCall.historyRewritten = true
		c.nextCall.startMs = ms
		c.openCall = nil
		if !inherited {
			c.numCompactions++
		}
	case "token_usage_record":
		if t := c.readTokenCounts(expectObject(payload.Opt("usage")), codexUsageFields); t.Prompt > 0 {
			checkLengths(payload.Opt("usage"), t)
			c.closeCall(t, ms, inherited, func(r *codexCall) bool { return r.hasUsageRecord }).hasUsageRecord = true
		}
	case "inter_agent_communication":
		c.noteAgentMessage(ms)
	case "event_msg":
		c.parseEvent(payload, ms, inherited)
	case "response_item":
		c.parseItem(payload, ms, inherited)
	}
	return true
}

// parseSessionMeta starts a thread. A fork repeats its parent's metadata after its own.
func (c *codexParser) parseSessionMeta(payload jsonrow.Value, ms float64) {
	a := c.agentNamed(payload.Get("id").Name())
	switch {
	case a == c.currentAgent:
	case c.atStart && (c.currentAgent.parent != nil || ms >= c.nowMs):
		// Another thread's metadata at the start of a rollout belongs to the parent whose history is copied.
		c.currentAgent.isFork = c.currentAgent.isFork || c.currentAgent.parent == nil
		c.currentAgent.parent = cmp.Or(c.currentAgent.parent, a)
		c.copiesHistory = true
	default:
		c.threadState = threadState{
			currentAgent:    a,
			atStart:         true,
			firstNewOrdinal: payload.Opt("subagent_history_start_ordinal").Count(),
			nextCall:        modelCall{startMs: ms},
		}

		// The parent's id is either at the top of the payload or in source.subagent.thread_spawn.
		spawn := payload
		for _, field := range []string{"source", "subagent", "thread_spawn"} {
			if spawn.IsObject() {
				spawn = spawn.Opt(field)
			}
		}
		spawnerID, forkedFromID := payload.Opt("parent_thread_id").Text(), payload.Opt("forked_from_id").Text()
		if spawnerID == "" && spawn.IsObject() {
			spawnerID = spawn.Opt("parent_thread_id").Text()
		}

		c.copiesHistory = forkedFromID != ""
		if parent := cmp.Or(spawnerID, forkedFromID); parent != "" {
			a.isFork = spawnerID == ""
			a.parent = c.agentNamed(parent)
		}
	}
}

func (c *codexParser) parseEvent(payload jsonrow.Value, ms float64, inherited bool) {
	switch payload.Opt("type").Text() {
	case "user_message":
		c.parseInput(payload.Opt("message"), ms, true)
	case "task_started", "turn_started", "turn_aborted":
		if c.openCall != nil {
			c.leaveOut("no token counts")
		}
		c.nextCall.startMs, c.openCall = ms, nil
	case "thread_rolled_back":
		c.nextCall.historyRewritten = true
	case "token_count":
		c.parseTokenCount(expectObject(payload.Opt("info")), ms, inherited)
	}
}

// parseTokenCount reads the thread's running total. Codex repeats it when a response begins, and after a
// compaction or a rollback.
func (c *codexParser) parseTokenCount(info jsonrow.Value, ms float64, inherited bool) {
	totalField, lastField := expectObject(info.Opt("total_token_usage")), expectObject(info.Opt("last_token_usage"))
	total, tokens := c.readTokenCounts(totalField, codexUsageFields), c.readTokenCounts(lastField, codexUsageFields)

	// Without the usage of the last call, take the growth of the total.
	if !lastField.Exists() {
		tokens = usage.Tokens{
			Prompt: total.Prompt - c.totalUsage.Prompt,
			Output: total.Output - c.totalUsage.Output,
			Cached: max(0, total.Cached-c.totalUsage.Cached),
		}
	}

	if tokens.Prompt > 0 && (total != c.totalUsage || !totalField.Exists()) {
		checkLengths(info, tokens)
		r := c.closeCall(tokens, ms, inherited, func(r *codexCall) bool { return r.hasTokenCount })
		r.hasTokenCount, r.totalUsage = true, total
	} else if c.openCall == nil {
		c.nextCall.startMs = cmp.Or(c.nextCall.startMs, ms)
	}

	if totalField.Exists() {
		c.totalUsage = total
	}
}

// parseItem reads an input or an output of the model.
func (c *codexParser) parseItem(payload jsonrow.Value, ms float64, inherited bool) {
	kind, id := payload.Opt("type").Text(),
		token.Identity(c.currentAgent.name+" "+payload.Opt("call_id").Text())
	switch role := payload.Opt("role").Text(); {
	case strings.HasSuffix(kind, "_output"):
		if t := c.endTool(id, ms); t != nil && t.name == "spawn_agent" && payload.Opt("output").IsText() {
			if child := gjson.Get(payload.Opt("output").Text(), "agent_id").Str; child != "" {
				t.recordSpawn(c.agentNamed(child))
			}
		}
		c.nextCall.startMs = ms
	case kind == "agent_message":
		c.noteAgentMessage(ms)
	case kind == "message" && role != "assistant":
		c.parseInput(payload.Opt("content"), ms, role == "user")
	case inherited: // the call belongs to the rollout that this one copies
	case kind != "message" && kind != "reasoning" && !strings.HasSuffix(kind, "_call"): // no output of the model
	default:
		producer := c.openCall
		if producer == nil && c.lastCall != nil && c.lastCall.usageCameFirst && c.nextCall.startMs == 0 {
			producer = &c.lastCall.modelCall // early versions log the usage first
		} else {
			producer = c.ensureOpenCall(ms)
			producer.endMs = max(producer.endMs, ms)
		}

		if payload.Opt("call_id").Exists() {
			c.startTool(producer, id, cmp.Or(c.internName(payload.Opt("name")), kind), ms)
		}
	}
}

// parseInput reads a message to the model. Codex writes the end of a sub-agent as one of the user's.
func (c *codexParser) parseInput(content jsonrow.Value, ms float64, fromUser bool) {
	const maxTagBytes = 100 // with the JSON around the text
	if text := content.Raw(); bytes.Contains(text[:min(len(text), maxTagBytes)], []byte("subagent_notification")) {
		c.noteAgentMessage(ms)
		return
	}
	c.nextCall.startMs = ms
	c.nextCall.afterPerson = c.nextCall.afterPerson || fromUser
}

// noteAgentMessage reads a message from another agent. The next call reads the answers of all sub-agents that have
// answered.
func (c *codexParser) noteAgentMessage(ms float64) {
	c.nextCall.startMs = ms
	c.nextCall.endedTaskIDs = []string{anyAgent}
}

// ensureOpenCall returns the call that is writing at ms, and starts one if there is none.
func (c *codexParser) ensureOpenCall(ms float64) *modelCall {
	if c.openCall == nil {
		call := c.nextCall
		call.agent = c.currentAgent
		call.model = c.model
		call.line = c.place.Line
		call.endMs = ms

		if c.lastCall != nil {
			call.prevCall, call.startMs = &c.lastCall.modelCall, cmp.Or(call.startMs, c.lastCall.endMs)
		}
		call.startMs = min(cmp.Or(call.startMs, ms), ms)
		c.openCall, c.nextCall = &call, modelCall{}
	}
	return c.openCall
}

// closeCall ends a call with its usage. Newer versions state that in two kinds of row; alreadySeen reports
// whether the current kind has already been seen for a call.
func (c *codexParser) closeCall(
	t usage.Tokens, ms float64, inherited bool, alreadySeen func(*codexCall) bool,
) *codexCall {
	if c.lastCall != nil &&
		c.lastCall.tokens.Prompt == t.Prompt &&
		c.lastCall.tokens.Output == t.Output &&
		!alreadySeen(c.lastCall) {
		return c.lastCall
	}

	call := &codexCall{usageCameFirst: c.openCall == nil, isInherited: inherited}
	call.modelCall = *c.ensureOpenCall(ms)
	for _, t := range call.tools {
		t.call = &call.modelCall
	}

	call.tokens = t
	c.openCall = nil
	c.lastCall = call
	c.currentAgent.calls, c.callsByAgent[c.currentAgent] =
		append(c.currentAgent.calls, &call.modelCall),
		append(c.callsByAgent[c.currentAgent], call)
	return call
}

// finish drops the calls that repeat a parent's or, in a second copy of a file, their own thread's.
// Codex gives copies new times, so their counts identify them.
func (c *codexParser) finish() {
	type callKey struct {
		thread      *agent
		total, last usage.Tokens
	}

	// Drop the repeats within each thread. Without a running total, the end times must match too.
	firstByKey, unmatchedSpawns := map[callKey]*codexCall{}, map[*agent]int{}
	for _, a := range c.agents {
		for _, call := range c.callsByAgent[a] {
			key := callKey{a, call.totalUsage, call.tokens}
			if other := firstByKey[key]; other != nil && (call.totalUsage.Prompt > 0 || call.endMs == other.endMs) {
				call.isDropped, call.prevCall = true, &other.modelCall
			} else {
				firstByKey[key] = call
			}
		}
	}

	// Drop the leading calls that a thread copied from its parent. Each spawn_agent of the other calls should have a
	// child thread.
	var numOrphans, numMissing int
	for _, a := range c.agents {
		inCopiedPrefix := true
		for _, call := range c.callsByAgent[a] {
			original := firstByKey[callKey{a.parent, call.totalUsage, call.tokens}]
			inCopiedPrefix = inCopiedPrefix && (original != nil || call.isInherited)
			switch {
			case call.isDropped:
			case inCopiedPrefix && original != nil:
				call.isDropped, call.prevCall = true, &original.modelCall
			case inCopiedPrefix:
				call.isDropped = true
				numOrphans++
			default:
				unmatchedSpawns[a] += len(slices.DeleteFunc(slices.Clone(call.tools), func(t *toolRun) bool {
					return t.name != "spawn_agent"
				}))
			}
		}
		unmatchedSpawns[a.parent]--
	}

	for _, n := range unmatchedSpawns {
		numMissing += max(0, n)
	}
	c.warn(numOrphans, "call", " left out that a fork copied from a session without a log: give the whole folder")
	c.warn(numMissing, "sub-agent", missingLogNote)
}
