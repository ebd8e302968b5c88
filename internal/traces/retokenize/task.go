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
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/tokenize"
	"github.com/reprise-sim/reprise/trace"
)

// Reasons for refusing a call.
const (
	NoText      = "no_text"      // the trace lacks its messages
	Template    = "template"     // the chat template cannot render them
	Context     = "context"      // prompt and output exceed the target's context
	EmptyOutput = "empty_output" // it has neither a response nor an output length
)

// Refusal describes a call that cannot be converted.
type Refusal struct {
	Call   string `json:"call"`
	Line   int32  `json:"line"`
	Reason string `json:"reason"`
	Detail string `json:"detail"`

	message *usererr.Error // what Detail says on one line
}

// Account holds a task's token counts before and after conversion.
type Account struct {
	Task         string `json:"task,omitempty"`
	Calls        int    `json:"calls"`
	SourceInput  int64  `json:"source_input_tokens"`
	SourceOutput int64  `json:"source_output_tokens"`
	TargetInput  int64  `json:"target_input_tokens"`
	TargetOutput int64  `json:"target_output_tokens"`
	// Later counts calls that extend another; Rewritten counts those that lose the end of its context,
	// for example because the template drops old reasoning.
	Later     int       `json:"later_calls"`
	Rewritten int       `json:"rewritten_calls"`
	Refused   []Refusal `json:"refused,omitempty"`

	toolCalls bool // some response calls a tool
	changes   changes
}

// conversion is the state of converting one task.
type conversion struct {
	*Target
	task          *trace.Task
	account       Account
	conversations map[string]*conversation
	converted     map[string]int32 // node index of each converted call
	memo          tokenize.Memo
}

// Task returns a retokenized copy of source, or nil if the account has refusals.
func (t *Target) Task(source *trace.Task) (*trace.Task, Account) {
	c := &conversion{
		Target: t, task: source.Clone(), account: Account{Task: source.ID},
		conversations: map[string]*conversation{}, converted: map[string]int32{}, memo: tokenize.Memo{},
	}
	a := &c.account
	for i := range c.task.Nodes {
		n := &c.task.Nodes[i]
		c.moveEdges(n, source)
		if n.Kind != trace.LLM {
			continue
		}
		a.Calls++
		a.SourceInput += int64(n.InputTokens)
		a.SourceOutput += int64(n.OutputTokens)
		if reason, err := c.call(int32(i)); err != nil {
			message := usererr.Of(err)
			a.Refused = append(a.Refused, Refusal{Call: n.ID, Line: n.Line, Reason: reason, Detail: message.OneLine(), message: message})
		}
	}
	if a.Refused != nil {
		return nil, *a
	}
	return c.task, *a
}

// moveEdges rescales output triggers to the same fraction of the new output length.
func (c *conversion) moveEdges(n *trace.Node, source *trace.Task) {
	for k, e := range n.After {
		if e.Trigger == trace.Output {
			before, now := int64(max(e.AtOutput, source.Nodes[e.From].OutputTokens, 1)), int64(c.task.Nodes[e.From].OutputTokens)
			n.After[k].AtOutput = int32(max(1, (int64(e.AtOutput)*now+before-1)/before))
		}
	}
}

// call tokenizes node i. Prompt and output are tokenized separately, as on a server.
func (c *conversion) call(i int32) (reason string, err error) {
	n := &c.task.Nodes[i]
	talk, err := readConversation(n, c.conversations, c.gaps.system == refused)
	if err != nil {
		return NoText, err
	}
	c.conversations[n.ID] = talk
	recordedInput, recordedOutput := n.InputTokens, n.OutputTokens
	if err := cmp.Or(c.input(n, talk), c.output(n, talk)); errors.Is(err, tokenize.ErrNoTemplate) {
		return Template, usererr.New("the model has no chat template").
			Advise("", "Put its chat_template.jinja into its folder, or run reprise trace retokenize with --template FILE.")
	} else if err != nil {
		return Template, usererr.New("the chat template cannot render the call (%w)", err)
	}
	c.converted[n.ID] = i
	dropSource(n.Details, n.OutputTokens)
	c.account.TargetInput += int64(n.InputTokens)
	c.account.TargetOutput += int64(n.OutputTokens)
	c.account.changes.lostInput += int64(max(0, recordedInput-n.InputTokens))
	c.account.changes.lostOutput += int64(max(0, recordedOutput-n.OutputTokens))
	if n.OutputTokens == 0 {
		return EmptyOutput, usererr.New("the call has neither an output nor its length")
	}
	if all := int(n.InputTokens) + int(n.OutputTokens); c.Context > 0 && all > c.Context {
		return Context, usererr.New("its %d tokens (prompt %d, output %d) exceed the context length of %d",
			all, n.InputTokens, n.OutputTokens, c.Context)
	}
	return "", nil
}

// input sets the prompt of a call.
func (c *conversion) input(n *trace.Node, talk *conversation) error {
	ids, outputOf, err := c.prompt(talk)
	if err != nil {
		return err
	}
	name := cmp.Or(outputOf, talk.Previous, talk.Extends)
	if name == "" && n.Extends >= 0 {
		name = c.task.Nodes[n.Extends].ID
	}
	n.Extends = -1
	n.Keep = 0
	n.Input = token.IDs(ids)
	if at, ok := c.converted[name]; ok {
		from := &c.task.Nodes[at]
		context := tasks.Context(from, from.InputTokens+from.OutputTokens)
		keep := context.Len()
		if outputOf == "" {
			keep = commonPrefix(context, ids)
			ids = ids[keep:]
		}
		c.account.Later++
		if keep < context.Len() {
			c.account.Rewritten++
			c.account.changes.rewritten += int64(context.Len() - keep)
		}
		n.Extends = at
		n.Keep = int32(keep)
		n.Input = context.Extend(keep, token.IDs(slices.Clone(ids)))
	} else if outputOf != "" {
		return usererr.Invalid("output_of", outputOf, "an earlier call of the task")
	}
	n.InputTokens = int32(n.Input.Len())
	return nil
}

// placeholder replaces a response whose text is unknown. It uses private-use characters.
const placeholder = "\ue000output\ue001"

// prompt tokenizes a prompt. If the prompt contains responses known only by length, it returns the ids
// after the last one, and outputOf names the call that produced that response.
func (c *conversion) prompt(talk *conversation) (ids []uint32, outputOf string, err error) {
	if talk.Prompt != "" {
		ids, err = c.model.Encode(talk.Prompt, true)
		return ids, "", err
	}
	chat, functions, err := c.arrange(talk)
	if err != nil {
		return nil, "", err
	}
	for i, m := range chat {
		if of := gjson.GetBytes(m, "output_of").Str; of != "" {
			chat[i], outputOf = []byte(`{"role":"assistant","content":"`+placeholder+`"}`), of
		}
	}
	text, err := c.transcript.Prompt(list(chat), functions)
	if err != nil {
		return nil, "", err
	}
	if at := strings.LastIndex(text, placeholder); outputOf != "" && at >= 0 {
		text = text[at+len(placeholder):]
	} else {
		outputOf = ""
	}
	ids, err = c.model.EncodeAgain(text, c.memo)
	return ids, outputOf, err
}

// output sets the output of a call. Without a response the call keeps its length.
func (c *conversion) output(n *trace.Node, talk *conversation) (err error) {
	reply := gjson.ParseBytes(talk.Reply)
	n.Output = nil
	if reply.Type == gjson.Null {
		return nil
	}
	c.account.toolCalls = c.account.toolCalls || reply.Get("tool_calls.0").Exists()
	text := reply.Get("content").Str
	if talk.Prompt == "" {
		text, err = c.answer(n.ID, talk)
		if err != nil {
			return err
		}
		if endsAtLimit(n.Details) && text != c.endOfTurn {
			text = strings.TrimSuffix(text, c.endOfTurn)
		}
	}
	ids, err := c.model.EncodeContinuation(text)
	n.Output, n.OutputTokens = token.IDs(ids), int32(len(ids))
	return err
}

// endsAtLimit reports whether an output was cut before the model could generate an end token.
func endsAtLimit(d *trace.Details) bool {
	return slices.Contains([]string{"length", "max_tokens", "max_output_tokens"}, d.Finish)
}

// commonPrefix returns the length of the common prefix of s and ids.
func commonPrefix(s *token.Seq, ids []uint32) int {
	if s == nil {
		return 0
	}
	parent, n := s.Parent()
	if same := commonPrefix(parent, ids); same < n {
		return same
	}
	return n + lists.CommonPrefixLen(s.Leaf().Tokens, ids[n:])
}

// dropSource removes the details that hold for the source model only.
func dropSource(d *trace.Details, outputTokens int32) {
	d.Model = ""
	if !endsAtLimit(d) {
		d.Finish = ""
	}
	d.Accepted = nil
	d.Experts = nil
	if d.Recorded != nil {
		d.Recorded.IDs = ""
		d.Recorded.CachedTokens = 0
		d.Recorded.CacheMiss = false
		d.Recorded.AllOutputTokens = 0
	}
	var kept []string
	for key, v := range gjson.ParseBytes(d.Sampling).ForEach {
		switch key.Str {
		case "", "logit_bias", "stop_token_ids", "allowed_token_ids":
		case "max_tokens", "max_completion_tokens", "max_output_tokens":
			kept = append(kept, fmt.Sprintf("%s:%d", key.Raw, max(v.Int(), int64(outputTokens))))
		default:
			kept = append(kept, key.Raw+":"+v.Raw)
		}
	}
	d.Sampling = nil
	if kept != nil {
		d.Sampling = json.RawMessage("{" + strings.Join(kept, ",") + "}")
	}
}
