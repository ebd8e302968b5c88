package agentlog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/usage"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/trace/internal/readerkit"
)

// Claude is the name of Claude Code's format: the transcripts in ~/.claude/projects. Each row names
// its parent row, and each content block of a response is a row with the Messages API's id and usage.
const Claude = "claude-code"

// ClaudeBookkeeping lists the row types of Claude Code that are no part of a conversation.
var ClaudeBookkeeping = strings.Fields(`summary file-history-snapshot queue-operation permission-mode last-prompt
	ai-title custom-title agent-name agent-color agent-setting tag mode pr-link worktree-state
	api-request api-request-blob api-request-route api-request-shape atis-latch tools-used cost-state`)

var claudeCounts = []count{
	{"input_tokens", usage.Named("input_tokens")}, {"output_tokens", usage.Named("output_tokens")},
	{"cache_read_input_tokens", usage.Named("cache_read_input_tokens")}, {"cache_creation_input_tokens", usage.Named("cache_creation_input_tokens")},
}

// OpenClaude validates Claude Code's transcripts and returns their trace.
func OpenClaude(inputs []*trace.Input, _ readerkit.Options) (trace.Trace, error) {
	l := newLog(Claude)
	return l.read(inputs, &claude{log: l, messages: map[uint64]*message{}, failed: map[uint64]bool{}, launched: map[*agent]bool{}})
}

type claude struct {
	*log
	messages map[uint64]*message // by id, in all files
	failed   map[uint64]bool     // rows that report an API error
	launched map[*agent]bool     // sub-agents that a tool result names

	rows   map[uint64]history // by uuid, in this file
	latest map[*agent]history // in this file, for rows whose parent is absent
	sent   map[uint64]float64 // the times of this file's api-request rows, by id
}

// message is a call and what its rows have shown so far.
type message struct {
	call
	file     *trace.Input
	bytes    int32       // size of its text and tool arguments
	finished bool        // its last row has a stop reason
	runs     []usage.Run // nil unless it holds several
}

// history is the state of a conversation at a row.
type history struct {
	agent                  *agent
	last                   *call
	ms                     float64  // time of the latest row; 0 before the first
	answers                []string // as in [call]
	afterPerson, rewritten bool
}

func (c *claude) begin() {
	c.rows = map[uint64]history{}
	c.latest = map[*agent]history{}
	c.sent = map[uint64]float64{}
}

func (c *claude) row(kind string, v jsonrow.Value) bool {
	known := slices.Contains([]string{"user", "assistant", "system", "attachment", "progress"}, kind)
	if !known { // it may still be another row's parent
		if id, parent := v.Opt("uuid"), v.Opt("parentUuid"); id.IsText() && parent.IsText() {
			c.rows[token.Identity(id.Text())] = c.rows[token.Identity(parent.Text())]
		}
		if kind == "api-request" && v.Opt("id").IsText() && v.Opt("timestamp").IsText() {
			c.sent[token.Identity(v.Opt("id").Text())] = v.Opt("timestamp").Date()
		}
		return slices.Contains(ClaudeBookkeeping, kind)
	}
	h, id := c.historyBefore(v), token.Identity(v.Opt("uuid").Text())
	switch kind {
	case "assistant":
		c.response(v, &h, id)
	case "user":
		c.input(v, &h)
	case "attachment": // how a notification reaches an agent in the middle of its turn
		if a := v.Opt("attachment"); a.IsObject() && h.notify(a.Opt("prompt")) {
			h.ms = max(h.ms, readerkit.Known(v.Opt("timestamp").Date(), 0))
		}
	case "system":
		h.ms = max(h.ms, readerkit.Known(v.Opt("timestamp").Date(), 0))
		if v.Opt("subtype").Text() == "compact_boundary" {
			h.rewritten = true
		}
	}
	c.rows[id], c.latest[h.agent] = h, h
	return true
}

// historyBefore returns the conversation that a row continues. A sub-agent's rows carry the id of
// its session; early versions give it no id of its own, so its first row names it.
func (c *claude) historyBefore(v jsonrow.Value) history {
	parent := cmp.Or(v.Opt("parentUuid").Text(), v.Opt("logicalParentUuid").Text())
	h := c.rows[token.Identity(parent)]
	linked := parent != "" && h.agent != nil
	a := c.agent(cmp.Or(v.Opt("sessionId").Text(), string(trace.Place{File: c.at.File}.AppendTaskID(nil))))
	if v.Opt("isSidechain").Bool() {
		switch id := v.Opt("agentId").Text(); {
		case id == "" && linked && h.agent != a:
			a = h.agent
		default:
			session := a
			a = c.agent(session.name + "/" + cmp.Or(id, v.Opt("uuid").Text()))
			a.parent = cmp.Or(a.parent, session)
		}
	}
	if !linked {
		h = c.latest[a]
	}
	h.agent = a
	return h
}

// blocks returns the content blocks of a message.
func blocks(m jsonrow.Value) []jsonrow.Value {
	content := m.Opt("content")
	if !content.IsList() {
		return nil
	}
	return slices.DeleteFunc(content.List(), func(b jsonrow.Value) bool { return !b.IsObject() })
}

// A notification tells an agent that tasks in the background have ended: sub-agents or commands.
var (
	notification = regexp.MustCompile(`^"(\s|\\n)*(<|\\u003c)task-notification`)
	taskID       = regexp.MustCompile(`task-id(?:>|\\u003e)([\w.@:-]+)`)
)

// notify reports whether a text is a notification, and notes the tasks that it names.
func (h *history) notify(text jsonrow.Value) bool {
	const tagWithin = 64 // bytes
	if start := text.Raw(); !text.IsText() || !notification.Match(start[:min(len(start), tagWithin)]) {
		return false
	}
	h.noteTasks(text)
	return true
}

func (h *history) noteTasks(text jsonrow.Value) {
	for _, m := range taskID.FindAllSubmatch(text.Raw(), -1) {
		h.answers = append(slices.Clip(h.answers), string(m[1]))
	}
}

// input reads a person's message, a notification or tool results.
func (c *claude) input(v jsonrow.Value, h *history) {
	ms, m := v.Get("timestamp").Date(), object(v.Opt("message"))
	person := !v.Opt("isMeta").Bool() && !v.Opt("isCompactSummary").Bool() && !v.Opt("isSidechain").Bool()
	if origin := v.Opt("origin"); origin.IsObject() && origin.Opt("kind").Text() == "task-notification" {
		h.noteTasks(m.Opt("content"))
		person = false
	} else if h.notify(m.Opt("content")) {
		person = false
	}
	var ended *tool
	for _, b := range blocks(m) {
		if b.Opt("type").Text() == "tool_result" {
			person = false
			ended = c.endTool(token.Identity(b.Opt("tool_use_id").Text()), ms)
		} else if h.notify(b.Opt("text")) {
			person = false
		}
	}
	if result := v.Opt("toolUseResult"); result.IsObject() && result.Opt("agentId").IsText() && h.last != nil {
		child := c.agent(v.Opt("sessionId").Text() + "/" + result.Opt("agentId").Text())
		child.parent, c.launched[child] = h.last.agent, true
		ended.spawn(child)
	}
	h.ms, h.afterPerson = max(h.ms, ms), h.afterPerson || person
}

// response reads one row of a model's response.
func (c *claude) response(v jsonrow.Value, h *history, row uint64) {
	ms, m := v.Get("timestamp").Date(), object(v.Get("message"))
	model := c.word(m.Opt("model"))
	if failed := v.Opt("isApiErrorMessage").Bool(); failed || model == "<synthetic>" { // written by the program itself
		if failed && !c.failed[row] {
			c.failed[row] = true
			c.leaveOut("failed request")
		}
		return
	}
	id := token.Identity(m.Get("id").Name())
	one := c.messages[id]
	if one == nil {
		one = &message{call: c.newCall(h, ms), file: c.at.File}
		one.model, c.messages[id] = model, one
		if ref := v.Opt("requestRef"); ref.IsText() {
			one.startMs = min(max(one.startMs, c.sent[token.Identity(ref.Text())]), ms)
		}
		h.agent.calls = append(h.agent.calls, &one.call)
	}
	// A fork's copy of a row adds nothing, and may have another time or no counts.
	t, runs := c.usage(object(m.Opt("usage")))
	own := one.file == c.at.File && ms >= one.endMs || t.Output > one.tokens.Output
	if own && t.Prompt > 0 {
		one.tokens = t
		one.finished = m.Opt("stop_reason").Exists()
		one.endMs = max(one.endMs, ms)
		one.runs = runs
	}
	for _, b := range blocks(m) {
		if own {
			one.bytes += int32(len(b.Opt("text").Raw()) + len(b.Opt("thinking").Raw()) + len(b.Opt("input").Raw()))
		}
		if b.Opt("type").Text() == "tool_use" {
			c.startTool(&one.call, token.Identity(b.Opt("id").Text()), c.word(b.Opt("name")), ms)
		}
	}
	*h = history{agent: h.agent, last: &one.call, ms: one.endMs}
}

// usage reads the usage of a response, and its runs if it has several.
func (c *claude) usage(v jsonrow.Value) (usage.Tokens, []usage.Run) {
	t, runs := c.tokens(v, claudeCounts), usage.Runs(gjson.ParseBytes(v.Opt("iterations").Raw()))
	if runs == nil {
		checkLengths(v, t)
	}
	for _, run := range runs {
		checkLengths(v, run.Tokens)
	}
	return t, runs
}

// newCall returns a call whose first row has the time ms. It started with its latest input.
func (c *claude) newCall(h *history, ms float64) call {
	startMs := cmp.Or(h.ms, ms)
	if h.last != nil {
		for _, t := range h.last.tools { // the results of parallel tools are siblings, not ancestors
			if t.endMs > startMs && t.endMs <= ms {
				startMs = t.endMs
			}
		}
		if a := h.agent; a.parent == nil && len(a.calls) == 0 && h.last.agent != a {
			a.parent = h.last.agent
			a.fork = true
		}
	}
	if h.rewritten {
		c.compactions++
	}
	return call{agent: h.agent, previous: h.last, startMs: min(startMs, ms), endMs: ms, line: c.at.Line,
		answers: h.answers, afterPerson: h.afterPerson, rewritten: h.rewritten}
}

// Text has about usualBytes per token, and hardly ever mostBytes.
const usualBytes, mostBytes = 4, 12

// finish reports what the logs lack. Some versions log the usage of the stream's first event, whose
// output count is a placeholder.
func (c *claude) finish() {
	var early, logged, likely, missing int
	for _, m := range c.messages {
		if out := int(m.tokens.Output); !m.finished && out > 0 && int(m.bytes) > mostBytes*out {
			early = early + 1
			logged = logged + out
			likely = likely + int(m.bytes)/usualBytes
		}
	}
	c.warn(early, "call", fmt.Sprintf(" logged before the final output count: the run generates %s where the text suggests %d, so decoding is understated",
		human.Plural(logged, "token"), likely))
	// A fork repeats the tool result under its own session, so sub-agents are matched by their own id.
	found := map[string]bool{}
	idOf := func(a *agent) string { return a.name[strings.LastIndexByte(a.name, '/')+1:] }
	for _, a := range c.agents {
		found[idOf(a)] = found[idOf(a)] || len(a.calls) > 0
	}
	for a := range c.launched {
		if !found[idOf(a)] {
			found[idOf(a)] = true
			missing++
		}
	}
	c.warn(missing, "sub-agent", missingLog)
	c.splitRuns()
}

// splitRuns makes a call of each run of a model.
func (c *claude) splitRuns() {
	runs := map[*call][]usage.Run{}
	for _, m := range c.messages {
		if m.runs != nil {
			runs[&m.call] = m.runs
		}
	}
	for _, a := range c.agents {
		var calls []*call
		for _, one := range a.calls {
			if runs[one] != nil {
				calls = append(calls, one.split(runs[one])...)
			}
			calls = append(calls, one)
		}
		a.calls = calls
	}
	c.remark(len(runs), "response", " with several runs of a model: each run is a call")
}
