// Package trajectory reads the trajectories of SWE-agent and mini-SWE-agent. An assistant
// message is a call, and the message after it is the result of its tool.
package trajectory

import (
	"cmp"
	"math"
	"path/filepath"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/internal/chatcalls"
	"github.com/reprise-sim/reprise/internal/trace/internal/jsonrow"
	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
	"github.com/reprise-sim/reprise/internal/trace/internal/readerkit"
	"github.com/reprise-sim/reprise/internal/trace/internal/taskgraph"
)

// The names of the formats.
const (
	SWEAgent     = "swe-agent"
	MiniSWEAgent = "mini-swe-agent"
)

// agentStep is a call and its tool.
type agentStep struct {
	prompt         []*chatcalls.Message
	answer, result *chatcalls.Message // result is nil if no tool ran
	toolName       string             // used if the answer has no tool call
	toolMs         float64
}

// OpenSWEAgent validates SWE-agent's .traj files and returns their trace.
func OpenSWEAgent(inputs []*trace.Input, o readerkit.Options) (trace.Trace, error) {
	return newFormat(SWEAgent, sweSteps).Open(inputs, o)
}

// OpenMiniSWEAgent validates mini-SWE-agent's .traj.json files and returns their trace.
func OpenMiniSWEAgent(inputs []*trace.Input, o readerkit.Options) (trace.Trace, error) {
	f := newFormat(MiniSWEAgent, miniSteps)
	f.Header.Reading.Unit = "none"
	f.Cut = func([]byte) linefile.Cut { return linefile.ByValues } // a list is one trajectory
	return f.Open(inputs, o)
}

var extension = lazyregexp.New(`(?i)(\.traj)?(\.jsonl?)?(\.gz|\.zst)?$`)

func stem(in *trace.Input) string { return extension.ReplaceAllString(filepath.Base(in.Path()), "") }

// newFormat returns a format that names a task after its file, and after its row too if that name is taken.
func newFormat(name string, readSteps func(*readerkit.Pass, jsonrow.Value) []agentStep) *readerkit.Format[trace.Task] {
	names := readerkit.UniqueNames{}
	return readerkit.TaskPerRow(chatcalls.Header(name, "s", trace.PromptsWhole), func(
		p *readerkit.Pass, v jsonrow.Value, t *trace.Task,
	) error {
		steps := readSteps(p, v)
		if len(steps) == 0 {
			return trace.LeaveOut("no answer")
		}

		agent := taskgraph.Start(p, t, names.Unique(p, stem(p.At.File)), trace.Untimed())
		var thread chatcalls.Thread
		for _, s := range steps {
			thread.Add(p, agent.Call(p.Call("", 0, 0), taskgraph.Unknown), s.prompt, nil, s.answer)
			if s.result != nil {
				tool, args := s.answer.ToolCall(s.result.ToolCallID)
				d := p.Details(agent.Run(taskgraph.Tool, cmp.Or(tool, s.toolName), math.NaN(), s.toolMs))
				d.Args, d.Result = args, s.result.Content
			}
		}
		return nil
	})
}

// stepsOf finds the calls in a history. A demonstration is part of the prompt, not a call. A call whose answer was
// rejected runs no tool.
func stepsOf(p *readerkit.Pass, history []jsonrow.Value) (steps []agentStep) {
	messages := make([]*chatcalls.Message, len(history))
	awaitsResult := false
	for i, v := range history {
		messages[i] = chatcalls.Read(v)

		var answer *chatcalls.Message
		isAnswer := messages[i].Role == chatcalls.Assistant && !v.Opt("is_demo").Bool()
		switch {
		case isAnswer:
			answer = messages[i]
		case awaitsResult:
			steps[len(steps)-1].result = messages[i]
		default:
			answer = rejectedAnswer(p, v.Opt("extra"))
		}

		if answer != nil {
			steps = append(steps, agentStep{prompt: messages[:i], answer: answer, toolMs: math.NaN()})
		}
		awaitsResult = isAnswer
	}

	if len(steps) > 0 {
		p.Entries(len(history))
	}
	return steps
}

// sweSteps prefers a step's query to the history: history processors shorten what the model sees.
func sweSteps(p *readerkit.Pass, v jsonrow.Value) []agentStep {
	history := v.Opt("history").List()
	steps := stepsOf(p, history)
	for i, s := range v.Opt("trajectory").List() {
		// Without a history, the steps come from the trajectory, and each must have a query.
		if len(history) == 0 {
			s.Get("query").List()
			steps = append(steps, agentStep{
				answer: chatcalls.TextMessage(chatcalls.Assistant, s.Get("response").Text()),
				result: chatcalls.TextMessage(chatcalls.User, s.Opt("observation").Text()),
			})
		}
		if i == len(steps) {
			break
		}

		steps[i].toolMs = s.Opt("execution_time").Seconds()
		if query := s.Opt("query").List(); len(query) > 0 && query[0].Opt("role").Exists() { // [{}] without a call
			steps[i].prompt = chatcalls.ReadAll(s.Opt("query"))
		}
	}
	return steps
}

// miniSteps times a tool from the answer's extra.timestamp to that of its last result.
func miniSteps(p *readerkit.Pass, v jsonrow.Value) []agentStep {
	if !v.IsList() {
		v = v.Get("messages")
	}
	history := slices.DeleteFunc(v.List(), func(m jsonrow.Value) bool {
		return m.Opt("role").Text() == "exit"
	})

	// The results of a step end before the next step's answer, so the steps are visited backwards.
	steps, end := stepsOf(p, history), len(history)
	for i := range slices.Backward(steps) {
		answerIndex := len(steps[i].prompt)
		steps[i].toolName = "bash"
		steps[i].toolMs = lastTimestampMs(history[answerIndex+1:end]) - timestampMs(history[answerIndex])
		end = answerIndex
		if !math.IsNaN(steps[i].toolMs) {
			p.Header.Reading.Unit = "s"
		}
	}
	return steps
}

func timestampMs(message jsonrow.Value) float64 {
	return readerkit.FirstKnown(message.Opt("extra").Opt("timestamp").Seconds(), message.Opt("timestamp").Seconds())
}

// lastTimestampMs returns the last time that some messages have, or NaN. What a user types between two calls has none.
func lastTimestampMs(messages []jsonrow.Value) float64 {
	for _, message := range slices.Backward(messages) {
		if ms := timestampMs(message); !math.IsNaN(ms) {
			return ms
		}
	}
	return math.NaN()
}

// rejectedAnswer returns the answer in whose place a message with these extra fields stands, or nil. If an answer has no
// valid command, mini-SWE-agent keeps it out of the history, and adds a complaint: see FormatError in its
// models/litellm_model.py and models/utils/actions_text.py.
func rejectedAnswer(p *readerkit.Pass, extra jsonrow.Value) *chatcalls.Message {
	// These fields hold whatever a model's client returned, so no shape of them is a fault of the file.
	fields := laxjson.Parse(extra.Raw())
	if fields.Get("interrupt_type").Str != "FormatError" {
		return nil
	}

	message := fields.Get("response.choices.0.message")
	if answer := assistantMessage(message); answer != nil {
		return answer
	}

	text := fields.Get("model_response")
	if text.Type == gjson.Null {
		text = message
	}
	switch text.Type {
	case gjson.String:
		return chatcalls.TextMessage(chatcalls.Assistant, text.Str)
	case gjson.Null:
		p.Note("rejected answers whose text is missing, taken as empty")
	default:
		p.Note("rejected answers of an unknown shape, whose JSON is taken as their text")
	}
	return chatcalls.TextMessage(chatcalls.Assistant, laxjson.Original(text.String()))
}

// assistantMessage reads the message of a chat response, whatever its role. It returns nil for another shape.
func assistantMessage(message gjson.Result) *chatcalls.Message {
	isListOrNull := func(v gjson.Result) bool {
		return v.Type == gjson.Null || (v.IsArray() && gjson.Valid(laxjson.Original(v.Raw)))
	}
	content, toolCalls := message.Get("content"), message.Get("tool_calls")
	hasContent := content.Type == gjson.String || isListOrNull(content)
	if (!content.Exists() && !toolCalls.Exists()) || !hasContent || !isListOrNull(toolCalls) {
		return nil
	}

	answer := &chatcalls.Message{
		Role:      chatcalls.Assistant,
		Name:      message.Get("name").Str,
		Reasoning: cmp.Or(message.Get("reasoning_content").Str, message.Get("reasoning").Str),
	}
	if content.Exists() {
		answer.Content = []byte(content.Raw)
	}
	if toolCalls.Get("0").Exists() {
		answer.ToolCalls = []byte(toolCalls.Raw)
	}
	return answer
}
