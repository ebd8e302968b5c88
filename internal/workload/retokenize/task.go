package retokenize

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/trace/token"
	"github.com/reprise-sim/reprise/internal/trace/tokenize"
)

// Reasons for rejecting a call.
const (
	ReasonNoText      = "no_text"      // the trace lacks its messages
	ReasonTemplate    = "template"     // the chat template cannot render its messages
	ReasonContext     = "context"      // prompt and output exceed the target's context
	ReasonEmptyOutput = "empty_output" // it has neither a response nor an output length
)

// RejectedCall describes a call that cannot be converted.
type RejectedCall struct {
	Call   string `json:"call"`
	Line   int32  `json:"line"`
	Reason string `json:"reason"`
	Detail string `json:"detail"`

	message *usererr.Error // the error of which Detail is the one-line form
}

// TaskStats holds a task's token counts before and after conversion.
type TaskStats struct {
	Task         string `json:"task,omitempty"`
	Calls        int    `json:"calls"`
	SourceInput  int64  `json:"source_input_tokens"`
	SourceOutput int64  `json:"source_output_tokens"`
	TargetInput  int64  `json:"target_input_tokens"`
	TargetOutput int64  `json:"target_output_tokens"`
	// Later counts calls that extend another; Rewritten counts those that lose the end of its context,
	// for example because the template drops old reasoning.
	Later     int            `json:"later_calls"`
	Rewritten int            `json:"rewritten_calls"`
	Refused   []RejectedCall `json:"refused,omitempty"`

	hasToolCalls bool // some response calls a tool
	changes      changeSummary
}

type taskConverter struct {
	*Target
	task              *trace.Task
	stats             TaskStats
	conversationsByID map[string]*conversation
	nodeIndexByID     map[string]int32 // of the calls converted so far
}

// Task returns a retokenized copy of source, or nil if any of its calls is rejected.
func (t *Target) Task(source *trace.Task) (*trace.Task, TaskStats) {
	converter := &taskConverter{
		Target: t, task: source.Clone(), stats: TaskStats{Task: source.ID},
		conversationsByID: map[string]*conversation{}, nodeIndexByID: map[string]int32{},
	}

	stats := &converter.stats
	for i := range converter.task.Nodes {
		n := &converter.task.Nodes[i]
		converter.rescaleEdges(n, source)
		if n.Kind != trace.LLM {
			continue
		}

		stats.Calls++
		stats.SourceInput += int64(n.InputTokens)
		stats.SourceOutput += int64(n.OutputTokens)
		if reason, err := converter.convertCall(int32(i)); err != nil {
			message := usererr.Of(err)
			stats.Refused = append(stats.Refused, RejectedCall{
				Call:    n.ID,
				Line:    n.Line,
				Reason:  reason,
				Detail:  message.OneLine(),
				message: message,
			})
		}
	}

	if stats.Refused != nil {
		return nil, *stats
	}
	return converter.task, *stats
}

// rescaleEdges rescales output triggers to the same fraction of the new output length.
func (c *taskConverter) rescaleEdges(n *trace.Node, source *trace.Task) {
	for k, e := range n.After {
		if e.Trigger == trace.Output {
			oldTokens, newTokens :=
				int64(max(e.AtOutput, source.Nodes[e.From].OutputTokens, 1)), int64(c.task.Nodes[e.From].OutputTokens)
			n.After[k].AtOutput = int32(max(1, (int64(e.AtOutput)*newTokens+oldTokens-1)/oldTokens))
		}
	}
}

// convertCall tokenizes node i. Prompt and output are tokenized separately, as on a server.
func (c *taskConverter) convertCall(i int32) (reason string, err error) {
	node := &c.task.Nodes[i]
	conv, err := readConversation(node, c.conversationsByID, c.templateGaps.laterSystem == rejectedByTemplate)
	if err != nil {
		return ReasonNoText, err
	}
	c.conversationsByID[node.ID] = conv

	recordedInput, recordedOutput := node.InputTokens, node.OutputTokens
	if err := cmp.Or(c.setInput(node, conv), c.setOutput(node, conv)); errors.Is(err, tokenize.ErrNoTemplate) {
		return ReasonTemplate, usererr.New("the model has no chat template").
			Advise("",
				"Put its chat_template.jinja into its folder, or run reprise trace retokenize with --template FILE.")
	} else if err != nil {
		return ReasonTemplate, usererr.New("the chat template cannot render the call (%w)", err)
	}

	c.nodeIndexByID[node.ID] = i
	c.stats.TargetInput += int64(node.InputTokens)
	c.stats.TargetOutput += int64(node.OutputTokens)
	if c.convertsLog {
		keepLoggedOutcome(node)
	} else {
		dropSourceDetails(node.Details, node.OutputTokens)
		c.stats.changes.lostInput += int64(max(0, recordedInput-node.InputTokens))
		c.stats.changes.lostOutput += int64(max(0, recordedOutput-node.OutputTokens))
	}

	if node.OutputTokens == 0 {
		return ReasonEmptyOutput, usererr.New("the call has neither an output nor its length")
	}
	if totalTokens := int(node.InputTokens) + int(node.OutputTokens); c.Context > 0 && totalTokens > c.Context {
		return ReasonContext, usererr.New("its %s tokens (prompt %s, output %s) exceed the context length of %s",
			human.Count(float64(totalTokens)), human.Count(float64(node.InputTokens)),
			human.Count(float64(node.OutputTokens)), human.Count(float64(c.Context)))
	}
	return "", nil
}

// setInput tokenizes the prompt of a call, and links the call to the earlier one whose context it extends, if any.
func (c *taskConverter) setInput(node *trace.Node, conv *conversation) error {
	ids, outputOf, err := c.tokenizePrompt(conv)
	if err != nil {
		return err
	}

	parentID := cmp.Or(outputOf, conv.Previous, conv.Extends)
	if parentID == "" && node.Extends >= 0 {
		parentID = c.task.Nodes[node.Extends].ID
	}

	node.Extends = -1
	node.Keep = 0
	node.Input = token.IDs(ids)
	if parentIndex, ok := c.nodeIndexByID[parentID]; ok {
		parent := &c.task.Nodes[parentIndex]
		context := tasks.Context(parent, parent.InputTokens+parent.OutputTokens)

		// After an output that is known only by its length, ids already lacks the parent's context.
		keep := context.Len()
		if outputOf == "" {
			keep = commonPrefixLen(context, ids)
			ids = ids[keep:]
		}

		c.stats.Later++
		if keep < context.Len() {
			c.stats.Rewritten++
			c.stats.changes.rewrittenTokens += int64(context.Len() - keep)
		}

		node.Extends = parentIndex
		node.Keep = int32(keep)
		node.Input = context.Extend(keep, token.IDs(slices.Clone(ids)))
	} else if outputOf != "" {
		return usererr.Invalid("output_of", outputOf, "an earlier call of the task")
	}

	node.InputTokens = int32(node.Input.Len())
	return nil
}

// outputPlaceholder replaces a response whose text is unknown. It uses private-use characters.
const outputPlaceholder = "\ue000output\ue001"

// tokenizePrompt tokenizes a prompt. If the prompt contains responses known only by length, it returns the ids
// after the last one, and outputOf names the call that produced that response.
func (c *taskConverter) tokenizePrompt(conv *conversation) (ids []uint32, outputOf string, err error) {
	if conv.Prompt != "" {
		ids, err = c.model.Encode(conv.Prompt, true)
		return ids, "", err
	}

	chat, functions, err := c.arrangePrompt(conv)
	if err != nil {
		return nil, "", err
	}
	for i, m := range chat {
		if callID := gjson.GetBytes(m, "output_of").Str; callID != "" {
			chat[i], outputOf = []byte(`{"role":"assistant","content":"`+outputPlaceholder+`"}`), callID
		}
	}

	text, err := c.transcript.Prompt(jsonArray(chat), functions)
	if err != nil {
		return nil, "", err
	}
	if offset := strings.LastIndex(text, outputPlaceholder); outputOf != "" && offset >= 0 {
		text = text[offset+len(outputPlaceholder):]
	} else {
		outputOf = ""
	}

	ids, err = c.model.EncodeAgain(text, c.memo)
	return ids, outputOf, err
}

// setOutput tokenizes the reply of a call. A call without a reply keeps its recorded output length.
func (c *taskConverter) setOutput(node *trace.Node, conv *conversation) (err error) {
	reply := gjson.ParseBytes(conv.Reply)
	node.Output = nil
	if reply.Type == gjson.Null {
		return nil
	}

	c.stats.hasToolCalls = c.stats.hasToolCalls || reply.Get("tool_calls.0").Exists()
	text := reply.Get("content").Str
	if conv.Prompt == "" {
		text, err = c.renderOutput(node.ID, conv)
		if err != nil {
			return err
		}
		if endsAtLimit(node.Details) && text != c.endOfTurn {
			text = strings.TrimSuffix(text, c.endOfTurn)
		}
	}

	ids, err := c.model.EncodeContinuation(text)
	node.Output, node.OutputTokens = token.IDs(ids), int32(len(ids))
	return err
}

// endsAtLimit reports whether an output was cut before the model could generate an end token.
func endsAtLimit(d *trace.Details) bool {
	return slices.Contains([]string{"length", "max_tokens", "max_output_tokens"}, d.Finish)
}

func commonPrefixLen(s *token.Seq, ids []uint32) int {
	if s == nil {
		return 0
	}
	parent, n := s.Parent()
	if same := commonPrefixLen(parent, ids); same < n {
		return same
	}
	return n + lists.CommonPrefixLen(s.Leaf().Tokens, ids[n:])
}

// dropSourceDetails removes the details that hold for the source model only.
func dropSourceDetails(details *trace.Details, outputTokens int32) {
	details.Model = ""
	if !endsAtLimit(details) {
		details.Finish = ""
	}
	details.Accepted = nil
	details.Experts = nil
	details.RetokenizedOutput = nil
	if details.Recorded != nil {
		details.Recorded.IDs = ""
		details.Recorded.CachedTokens = 0
		details.Recorded.CacheMiss = false
		details.Recorded.AllOutputTokens = 0
	}

	// Drop the sampling settings that name token ids, and raise the limits to fit the new output.
	var fields []string
	for key, v := range gjson.ParseBytes(details.Sampling).ForEach {
		switch key.Str {
		case "", "logit_bias", "stop_token_ids", "allowed_token_ids":
		case "max_tokens", "max_completion_tokens", "max_output_tokens":
			fields = append(fields, fmt.Sprintf("%s:%d", key.Raw, max(v.Int(), int64(outputTokens))))
		default:
			fields = append(fields, key.Raw+":"+v.Raw)
		}
	}

	details.Sampling = nil
	if fields != nil {
		details.Sampling = json.RawMessage("{" + strings.Join(fields, ",") + "}")
	}
}
