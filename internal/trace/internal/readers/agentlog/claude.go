package agentlog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/internal/trace/token"
	"github.com/reprise-sim/reprise/internal/trace/usage"
)

// Claude is the name of Claude Code's format: the transcripts in ~/.claude/projects. Each row names
// its parent row, and each content block of a response is a row with the Messages API's id and usage.
const Claude = "claude-code"

// ClaudeBookkeeping lists the row types of Claude Code that are not part of a conversation.
var ClaudeBookkeeping = strings.Fields(`summary file-history-snapshot queue-operation permission-mode last-prompt
	ai-title custom-title agent-name agent-color agent-setting tag mode pr-link worktree-state
	api-request api-request-blob api-request-route api-request-shape atis-latch tools-used cost-state`)

var claudeUsageFields = []usageField{
	{"input_tokens", usage.FieldAt("input_tokens")},
	{"output_tokens", usage.FieldAt("output_tokens")},
	{"cache_read_input_tokens", usage.FieldAt("cache_read_input_tokens")},
	{"cache_creation_input_tokens", usage.FieldAt("cache_creation_input_tokens")},
}

// OpenClaude validates Claude Code's transcripts and returns their trace.
func OpenClaude(inputs []*trace.Input, _ readerkit.Options) (trace.Trace, error) {
	l := newLogReader(Claude)
	return l.readTrace(inputs, &claudeParser{
		logReader:      l,
		responses:      map[uint64]*claudeResponse{},
		failedRows:     map[uint64]bool{},
		launchedAgents: map[*agent]bool{},
	})
}

type claudeParser struct {
	*logReader
	responses      map[uint64]*claudeResponse // by id, in all files
	failedRows     map[uint64]bool            // rows that report an API error
	launchedAgents map[*agent]bool            // sub-agents that a tool result names

	historyByRow   map[uint64]rowHistory // by uuid, in this file
	historyByAgent map[*agent]rowHistory // in this file, for rows whose parent is absent
	requestTimesMs map[uint64]float64    // the times of this file's api-request rows, by id
}

// claudeResponse is a call and what its rows have shown so far.
type claudeResponse struct {
	modelCall
	file          *trace.Input
	textBytes     int32       // size of its text and tool arguments
	hasStopReason bool        // in its last row
	runs          []usage.Run // nil unless the response ran a model several times
}

// rowHistory is the state of a conversation at a row.
type rowHistory struct {
	agent                         *agent
	lastCall                      *modelCall
	lastRowMs                     float64  // time of the latest row; 0 before the first
	endedTaskIDs                  []string // as in [modelCall]
	afterPerson, historyRewritten bool
}

func (p *claudeParser) beginFile() {
	p.historyByRow = map[uint64]rowHistory{}
	p.historyByAgent = map[*agent]rowHistory{}
	p.requestTimesMs = map[uint64]float64{}
}

func (p *claudeParser) parseRow(kind string, v jsonrow.Value) bool {
	isConversation := slices.Contains([]string{"user", "assistant", "system", "attachment", "progress"}, kind)

	// A row outside the conversation may still be another row's parent, so it inherits its own parent's history.
	if !isConversation {
		if id, parent := v.Opt("uuid"), v.Opt("parentUuid"); id.IsText() && parent.IsText() {
			p.historyByRow[token.Identity(id.Text())] = p.historyByRow[token.Identity(parent.Text())]
		}
		if kind == "api-request" && v.Opt("id").IsText() && v.Opt("timestamp").IsText() {
			p.requestTimesMs[token.Identity(v.Opt("id").Text())] = v.Opt("timestamp").Date()
		}
		return slices.Contains(ClaudeBookkeeping, kind)
	}

	history, id := p.historyBefore(v), token.Identity(v.Opt("uuid").Text())
	switch kind {
	case "assistant":
		p.parseResponse(v, &history, id)
	case "user":
		p.parseUserRow(v, &history)
	case "attachment": // how a notification reaches an agent in the middle of its turn
		if a := v.Opt("attachment"); a.IsObject() && history.parseNotification(a.Opt("prompt")) {
			history.lastRowMs = max(history.lastRowMs, readerkit.FirstKnown(v.Opt("timestamp").Date(), 0))
		}
	case "system":
		history.lastRowMs = max(history.lastRowMs, readerkit.FirstKnown(v.Opt("timestamp").Date(), 0))
		if v.Opt("subtype").Text() == "compact_boundary" {
			history.historyRewritten = true
		}
	}

	p.historyByRow[id], p.historyByAgent[history.agent] = history, history
	return true
}

// historyBefore returns the conversation that a row continues. A sub-agent's rows carry the id of the main session.
// Early versions log no agentId, so the sub-agent is named after the uuid of its first row.
func (p *claudeParser) historyBefore(v jsonrow.Value) rowHistory {
	parent := cmp.Or(v.Opt("parentUuid").Text(), v.Opt("logicalParentUuid").Text())
	history := p.historyByRow[token.Identity(parent)]
	linked := parent != "" && history.agent != nil

	// A row without a session id belongs to a session that is named after the file's position.
	rowAgent := p.agentNamed(cmp.Or(
		v.Opt("sessionId").Text(),
		string(trace.Place{File: p.place.File}.AppendTaskID(nil)),
	))
	if v.Opt("isSidechain").Bool() {
		switch id := v.Opt("agentId").Text(); {
		case id == "" && linked && history.agent != rowAgent:
			rowAgent = history.agent
		default:
			session := rowAgent
			rowAgent = p.agentNamed(session.name + "/" + cmp.Or(id, v.Opt("uuid").Text()))
			rowAgent.parent = cmp.Or(rowAgent.parent, session)
		}
	}

	if !linked {
		history = p.historyByAgent[rowAgent]
	}
	history.agent = rowAgent
	return history
}

// contentBlocks returns the objects in a message's content, or nil if the content is not a list.
func contentBlocks(m jsonrow.Value) []jsonrow.Value {
	content := m.Opt("content")
	if !content.IsList() {
		return nil
	}
	return slices.DeleteFunc(content.List(), func(b jsonrow.Value) bool { return !b.IsObject() })
}

// A notification tells an agent that tasks in the background have ended: sub-agents or commands.
var (
	notificationPattern = lazyregexp.New(`^"(\s|\\n)*(<|\\u003c)task-notification`)
	taskIDPattern       = lazyregexp.New(`task-id(?:>|\\u003e)([\w.@:-]+)`)
)

// parseNotification adds the tasks that a notification names to endedTaskIDs.
// It returns false if text is not a notification.
func (h *rowHistory) parseNotification(text jsonrow.Value) bool {
	const maxTagBytes = 64
	if raw := text.Raw(); !text.IsText() || !notificationPattern.Match(raw[:min(len(raw), maxTagBytes)]) {
		return false
	}
	h.noteEndedTasks(text)
	return true
}

func (h *rowHistory) noteEndedTasks(text jsonrow.Value) {
	for _, m := range taskIDPattern.FindAllSubmatch(text.Raw(), -1) {
		h.endedTaskIDs = append(slices.Clip(h.endedTaskIDs), string(m[1]))
	}
}

// parseUserRow reads a person's message, a notification or tool results.
func (p *claudeParser) parseUserRow(v jsonrow.Value, history *rowHistory) {
	ms, message := v.Get("timestamp").Date(), expectObject(v.Opt("message"))
	fromPerson := !v.Opt("isMeta").Bool() && !v.Opt("isCompactSummary").Bool() && !v.Opt("isSidechain").Bool()
	if origin := v.Opt("origin"); origin.IsObject() && origin.Opt("kind").Text() == "task-notification" {
		history.noteEndedTasks(message.Opt("content"))
		fromPerson = false
	} else if history.parseNotification(message.Opt("content")) {
		fromPerson = false
	}

	var endedTool *toolRun
	for _, b := range contentBlocks(message) {
		if b.Opt("type").Text() == "tool_result" {
			fromPerson = false
			endedTool = p.endTool(token.Identity(b.Opt("tool_use_id").Text()), ms)
		} else if history.parseNotification(b.Opt("text")) {
			fromPerson = false
		}
	}

	// A tool result with an agentId links that sub-agent to the agent and the tool that started it.
	if result := v.Opt("toolUseResult"); result.IsObject() && result.Opt("agentId").IsText() && history.lastCall != nil {
		child := p.agentNamed(v.Opt("sessionId").Text() + "/" + result.Opt("agentId").Text())
		child.parent, p.launchedAgents[child] = history.lastCall.agent, true
		endedTool.recordSpawn(child)
	}

	history.lastRowMs, history.afterPerson = max(history.lastRowMs, ms), history.afterPerson || fromPerson
}

// parseResponse reads one row of a model's response.
func (p *claudeParser) parseResponse(v jsonrow.Value, history *rowHistory, rowID uint64) {
	ms, message := v.Get("timestamp").Date(), expectObject(v.Get("message"))
	model := p.internName(message.Opt("model"))

	// Claude Code writes these messages itself, so they are not model calls.
	if failed := v.Opt("isApiErrorMessage").Bool(); failed || model == "<synthetic>" {
		if failed && !p.failedRows[rowID] {
			p.failedRows[rowID] = true
			p.leaveOut("failed request")
		}
		return
	}

	id := token.Identity(message.Get("id").Name())
	response := p.responses[id]
	if response == nil {
		response = &claudeResponse{modelCall: p.newCall(history, ms), file: p.place.File}
		response.model, p.responses[id] = model, response

		// The api-request row, if there is one, tells when the call was sent.
		if ref := v.Opt("requestRef"); ref.IsText() {
			response.startMs = min(max(response.startMs, p.requestTimesMs[token.Identity(ref.Text())]), ms)
		}
		history.agent.calls = append(history.agent.calls, &response.modelCall)
	}

	// A fork's copy of a row adds nothing, and may have another time or no counts.
	tokens, runs := p.parseUsage(expectObject(message.Opt("usage")))
	isOriginal := (response.file == p.place.File && ms >= response.endMs) || tokens.Output > response.tokens.Output
	if isOriginal && tokens.Prompt > 0 {
		response.tokens = tokens
		response.hasStopReason = message.Opt("stop_reason").Exists()
		response.endMs = max(response.endMs, ms)
		response.runs = runs
	}

	for _, b := range contentBlocks(message) {
		if isOriginal {
			response.textBytes += int32(
				len(b.Opt("text").Raw()) + len(b.Opt("thinking").Raw()) + len(b.Opt("input").Raw()))
		}
		if b.Opt("type").Text() == "tool_use" {
			p.startTool(&response.modelCall, token.Identity(b.Opt("id").Text()), p.internName(b.Opt("name")), ms)
		}
	}

	*history = rowHistory{agent: history.agent, lastCall: &response.modelCall, lastRowMs: response.endMs}
}

// parseUsage reads the usage of a response, and its runs if it has several.
func (p *claudeParser) parseUsage(v jsonrow.Value) (usage.Tokens, []usage.Run) {
	t, runs := p.readTokenCounts(v, claudeUsageFields), usage.Runs(laxjson.Parse(v.Opt("iterations").Raw()))
	if runs == nil {
		checkLengths(v, t)
	}
	for _, run := range runs {
		checkLengths(v, run.Tokens)
	}
	return t, runs
}

// newCall returns a call whose first row has the time ms. The call starts at the time of its latest input.
func (p *claudeParser) newCall(history *rowHistory, ms float64) modelCall {
	startMs := cmp.Or(history.lastRowMs, ms)
	if history.lastCall != nil {
		// The results of parallel tools are sibling rows, not ancestors, so the history may lack the latest one.
		for _, t := range history.lastCall.tools {
			if t.endMs > startMs && t.endMs <= ms {
				startMs = t.endMs
			}
		}

		// An agent whose first call continues another agent's call is a fork of that agent.
		if a := history.agent; a.parent == nil && len(a.calls) == 0 && history.lastCall.agent != a {
			a.parent = history.lastCall.agent
			a.isFork = true
		}
	}

	if history.historyRewritten {
		p.numCompactions++
	}
	return modelCall{
		agent:            history.agent,
		prevCall:         history.lastCall,
		startMs:          min(startMs, ms),
		endMs:            ms,
		line:             p.place.Line,
		endedTaskIDs:     history.endedTaskIDs,
		afterPerson:      history.afterPerson,
		historyRewritten: history.historyRewritten,
	}
}

// Bytes of text per token. The maximum is hardly ever reached.
const typicalBytesPerToken, maxBytesPerToken = 4, 12

// finish warns of what the logs lack, and splits the responses that have several runs. Some versions log the usage of
// the stream's first event, whose output count is a placeholder.
func (p *claudeParser) finish() {
	var numUndercounted, loggedTokens, estimatedTokens, numMissing int
	for _, response := range p.responses {
		if out := int(response.tokens.Output); !response.hasStopReason &&
			out > 0 && int(response.textBytes) > maxBytesPerToken*out {
			numUndercounted = numUndercounted + 1
			loggedTokens = loggedTokens + out
			estimatedTokens = estimatedTokens + int(response.textBytes)/typicalBytesPerToken
		}
	}
	p.warn(numUndercounted, "call",
		fmt.Sprintf(" logged before the final output count: the run generates %s where the text suggests %s, so decoding is understated",
			human.Counted(loggedTokens, "token"), human.Count(float64(estimatedTokens))))

	// A fork repeats the tool result under its own session, so sub-agents are matched by their own id.
	isAccountedFor := map[string]bool{}
	idOf := func(a *agent) string { return a.name[strings.LastIndexByte(a.name, '/')+1:] }
	for _, a := range p.agents {
		isAccountedFor[idOf(a)] = isAccountedFor[idOf(a)] || len(a.calls) > 0
	}
	for a := range p.launchedAgents {
		if !isAccountedFor[idOf(a)] {
			isAccountedFor[idOf(a)] = true
			numMissing++
		}
	}
	p.warn(numMissing, "sub-agent", missingLogNote)

	p.splitRuns()
}

// splitRuns replaces each response that ran a model several times by one call per run.
func (p *claudeParser) splitRuns() {
	runsByCall := map[*modelCall][]usage.Run{}
	for _, response := range p.responses {
		if response.runs != nil {
			runsByCall[&response.modelCall] = response.runs
		}
	}

	for _, a := range p.agents {
		var calls []*modelCall
		for _, call := range a.calls {
			if runsByCall[call] != nil {
				calls = append(calls, call.splitRuns(runsByCall[call])...)
			}
			calls = append(calls, call)
		}
		a.calls = calls
	}
	p.noteMinor(len(runsByCall), "response", " with several runs of a model: each run is a call")
}
