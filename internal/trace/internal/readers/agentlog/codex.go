package agentlog

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/internal/trace/token"
	"github.com/reprise-sim/reprise/internal/trace/usage"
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

// A fork writes its copied history in one burst. A gap of copyGapMs between rows ends the burst, since hardly any model
// answers sooner. A sub-agent that does not declare itself a fork usually has no copied history,
// so it gets the shorter spawnGapMs.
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
	atStart         bool    // still in the burst of rows with which the rollout began
	copiesHistory   bool    // the rollout declares that it starts with another thread's history
	firstNewOrdinal int32   // the ordinal of the first row that is not inherited, if stated
	nowMs           float64 // time of the latest row
	totalUsage      usage.Tokens

	nextCall modelCall  // what is known of the next call; startMs is 0 before its input
	openCall *modelCall // has output items but no usage yet
	lastCall *codexCall // the latest call with usage
}

// codexCall is a call, with what is needed to recognise repeated usage rows and copied calls.
type codexCall struct {
	modelCall
	totalUsage     usage.Tokens // of its thread, including the call
	hasTokenCount  bool         // a token_count event stated its usage
	hasUsageRecord bool         // a token_usage_record stated its usage
	usageCameFirst bool         // no output item came before its usage
	isInherited    bool         // it is in the history that a fork starts with
}

func (p *codexParser) beginFile() { p.threadState = threadState{} }

func (p *codexParser) parseRow(kind string, v jsonrow.Value) bool {
	if !slices.Contains(CodexTypes, kind) {
		return false
	}

	ms, payload := v.Get("timestamp").Date(), expectObject(v.Get("payload"))

	// Copied history is written in one burst, so the start of the rollout ends with the first gap between rows.
	ordinal := v.Opt("ordinal")
	mayCopy := p.copiesHistory || kind == "session_meta" || (!ordinal.Exists() && ms < p.nowMs+spawnGapMs)
	p.atStart = p.atStart && mayCopy && ms < p.nowMs+copyGapMs

	if kind == "session_meta" {
		p.parseSessionMeta(payload, ms)
	} else if p.currentAgent == nil {
		p.currentAgent = p.agentNamed(string(trace.Place{File: p.place.File}.AppendTaskID(nil)))
	}
	p.nowMs = max(p.nowMs, ms)

	// The rows of that burst come from the parent, unless ordinals say exactly which rows do.
	inherited := p.atStart && p.currentAgent.parent != nil
	if ordinal.Exists() && p.firstNewOrdinal > 0 {
		inherited = ordinal.Count() < p.firstNewOrdinal
	}

	switch kind {
	case "turn_context":
		p.model, p.nextCall.startMs = cmp.Or(p.internName(payload.Opt("model")), p.model), ms
	case "compacted":
		p.nextCall.historyRewritten = true
		p.nextCall.startMs = ms
		p.openCall = nil
		if !inherited {
			p.numCompactions++
		}
	case "token_usage_record":
		if t := p.readTokenCounts(expectObject(payload.Opt("usage")), codexUsageFields); t.Prompt > 0 {
			checkLengths(payload.Opt("usage"), t)
			p.closeCall(t, ms, inherited, func(call *codexCall) bool { return call.hasUsageRecord }).hasUsageRecord = true
		}
	case "inter_agent_communication":
		p.noteAgentMessage(ms)
	case "event_msg":
		p.parseEvent(payload, ms, inherited)
	case "response_item":
		p.parseItem(payload, ms, inherited)
	}
	return true
}

// parseSessionMeta starts a thread. A fork repeats its parent's metadata after its own.
func (p *codexParser) parseSessionMeta(payload jsonrow.Value, ms float64) {
	thread := p.agentNamed(payload.Get("id").Name())
	switch {
	case thread == p.currentAgent:
	case p.atStart && (p.currentAgent.parent != nil || ms >= p.nowMs):
		// Another thread's metadata at the start of a rollout belongs to the parent whose history is copied.
		p.currentAgent.isFork = p.currentAgent.isFork || p.currentAgent.parent == nil
		p.currentAgent.parent = cmp.Or(p.currentAgent.parent, thread)
		p.copiesHistory = true
	default:
		p.threadState = threadState{
			currentAgent:    thread,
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

		p.copiesHistory = forkedFromID != ""
		if parent := cmp.Or(spawnerID, forkedFromID); parent != "" {
			thread.isFork = spawnerID == ""
			thread.parent = p.agentNamed(parent)
		}
	}
}

func (p *codexParser) parseEvent(payload jsonrow.Value, ms float64, inherited bool) {
	switch payload.Opt("type").Text() {
	case "user_message":
		p.parseInput(payload.Opt("message"), ms, true)
	case "task_started", "turn_started", "turn_aborted":
		if p.openCall != nil {
			p.leaveOut("no token counts")
		}
		p.nextCall.startMs, p.openCall = ms, nil
	case "thread_rolled_back":
		p.nextCall.historyRewritten = true
	case "token_count":
		p.parseTokenCount(expectObject(payload.Opt("info")), ms, inherited)
	}
}

// parseTokenCount reads the thread's running total. Codex repeats it when a response begins, and after a
// compaction or a rollback.
func (p *codexParser) parseTokenCount(info jsonrow.Value, ms float64, inherited bool) {
	totalField, lastField := expectObject(info.Opt("total_token_usage")), expectObject(info.Opt("last_token_usage"))
	total, tokens := p.readTokenCounts(totalField, codexUsageFields), p.readTokenCounts(lastField, codexUsageFields)

	// Without the usage of the last call, take the growth of the total.
	if !lastField.Exists() {
		tokens = usage.Tokens{
			Prompt: total.Prompt - p.totalUsage.Prompt,
			Output: total.Output - p.totalUsage.Output,
			Cached: max(0, total.Cached-p.totalUsage.Cached),
		}
	}

	if tokens.Prompt > 0 && (total != p.totalUsage || !totalField.Exists()) {
		checkLengths(info, tokens)
		call := p.closeCall(tokens, ms, inherited, func(call *codexCall) bool { return call.hasTokenCount })
		call.hasTokenCount, call.totalUsage = true, total
	} else if p.openCall == nil {
		p.nextCall.startMs = cmp.Or(p.nextCall.startMs, ms)
	}

	if totalField.Exists() {
		p.totalUsage = total
	}
}

// parseItem reads an input or an output of the model.
func (p *codexParser) parseItem(payload jsonrow.Value, ms float64, inherited bool) {
	kind, id := payload.Opt("type").Text(), token.Identity(p.currentAgent.name+" "+payload.Opt("call_id").Text())
	switch role := payload.Opt("role").Text(); {
	case strings.HasSuffix(kind, "_output"):
		if t := p.endTool(id, ms); t != nil && t.name == "spawn_agent" && payload.Opt("output").IsText() {
			if child := laxjson.Get(payload.Opt("output").Text(), "agent_id").Str; child != "" {
				t.recordSpawn(p.agentNamed(child))
			}
		}
		p.nextCall.startMs = ms
	case kind == "agent_message":
		p.noteAgentMessage(ms)
	case kind == "message" && role != "assistant":
		p.parseInput(payload.Opt("content"), ms, role == "user")
	case inherited: // the call belongs to the rollout that this one copies
	case kind != "message" && kind != "reasoning" && !strings.HasSuffix(kind, "_call"): // not an output of the model
	default:
		producer := p.openCall
		if producer == nil && p.lastCall != nil && p.lastCall.usageCameFirst && p.nextCall.startMs == 0 {
			producer = &p.lastCall.modelCall // early versions log the usage first
		} else {
			producer = p.ensureOpenCall(ms)
			producer.endMs = max(producer.endMs, ms)
		}

		if payload.Opt("call_id").Exists() {
			p.startTool(producer, id, cmp.Or(p.internName(payload.Opt("name")), kind), ms)
		}
	}
}

// parseInput reads a message to the model. Codex logs the end of a sub-agent as a user message too.
func (p *codexParser) parseInput(content jsonrow.Value, ms float64, fromUser bool) {
	const maxTagBytes = 100 // with the JSON around the text
	if text := content.Raw(); bytes.Contains(text[:min(len(text), maxTagBytes)], []byte("subagent_notification")) {
		p.noteAgentMessage(ms)
		return
	}
	p.nextCall.startMs = ms
	p.nextCall.afterPerson = p.nextCall.afterPerson || fromUser
}

// noteAgentMessage records that a message from another agent arrived at ms. The next call is then taken to read the
// answers of all sub-agents that have answered.
func (p *codexParser) noteAgentMessage(ms float64) {
	p.nextCall.startMs = ms
	p.nextCall.endedTaskIDs = []string{anyAgent}
}

// ensureOpenCall returns the call that is writing at ms, and starts one if there is none.
func (p *codexParser) ensureOpenCall(ms float64) *modelCall {
	if p.openCall == nil {
		call := p.nextCall
		call.agent = p.currentAgent
		call.model = p.model
		call.line = p.place.Line
		call.endMs = ms

		if p.lastCall != nil {
			call.prevCall, call.startMs = &p.lastCall.modelCall, cmp.Or(call.startMs, p.lastCall.endMs)
		}
		call.startMs = min(cmp.Or(call.startMs, ms), ms)
		p.openCall, p.nextCall = &call, modelCall{}
	}
	return p.openCall
}

// closeCall ends the open call with its usage, and returns the call. Newer versions log each usage in two kinds of row.
// If the previous call has the same counts, and alreadySeen says that it has had no row of the current kind, closeCall
// returns the previous call instead.
func (p *codexParser) closeCall(
	tokens usage.Tokens, ms float64, inherited bool, alreadySeen func(*codexCall) bool,
) *codexCall {
	if p.lastCall != nil &&
		p.lastCall.tokens.Prompt == tokens.Prompt &&
		p.lastCall.tokens.Output == tokens.Output &&
		!alreadySeen(p.lastCall) {
		return p.lastCall
	}

	call := &codexCall{usageCameFirst: p.openCall == nil, isInherited: inherited}
	call.modelCall = *p.ensureOpenCall(ms)
	for _, tool := range call.tools {
		tool.call = &call.modelCall
	}

	call.tokens = tokens
	p.openCall = nil
	p.lastCall = call
	p.currentAgent.calls = append(p.currentAgent.calls, &call.modelCall)
	p.callsByAgent[p.currentAgent] = append(p.callsByAgent[p.currentAgent], call)
	return call
}

// finish drops the calls that a fork copied from its parent, and the calls that a duplicate file repeats. Codex gives
// copies new times, so they are recognised by their token counts.
func (p *codexParser) finish() {
	type callKey struct {
		thread      *agent
		total, last usage.Tokens
	}

	// Drop the repeats within each thread. Without a running total, the end times must match too.
	firstByKey, unmatchedSpawns := map[callKey]*codexCall{}, map[*agent]int{}
	for _, a := range p.agents {
		for _, call := range p.callsByAgent[a] {
			key := callKey{a, call.totalUsage, call.tokens}
			if other := firstByKey[key]; other != nil && (call.totalUsage.Prompt > 0 || call.endMs == other.endMs) {
				call.isDropped, call.prevCall = true, &other.modelCall
			} else {
				firstByKey[key] = call
			}
		}
	}

	// Drop the leading calls that a thread copied from its parent.
	// Each spawn_agent of the other calls should have a child thread.
	var numOrphans, numMissing int
	for _, a := range p.agents {
		inCopiedPrefix := true
		for _, call := range p.callsByAgent[a] {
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
	p.warn(numOrphans, "call", " left out that a fork copied from a session without a log: give the whole folder")
	p.warn(numMissing, "sub-agent", missingLogNote)
}
