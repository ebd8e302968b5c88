package graph

import (
	"encoding/json"
	"math"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/record/internal/journal"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// journalReader reads the tokens and the text of items from the journal. They are not kept in memory while the graph is
// built.
type journalReader struct {
	loader        *journal.Loader
	bySeq         map[int64]*pendingNode
	holders       map[uint64]*journal.Call   // the call that stores a system prompt or tool list, by digest
	recent        map[uint64]json.RawMessage // a small cache of those texts
	input, output []uint32                   // buffers
}

func newContent(j *journal.Journal) *journalReader {
	return &journalReader{
		loader: j.NewLoader(), bySeq: map[int64]*pendingNode{},
		holders: map[uint64]*journal.Call{}, recent: map[uint64]json.RawMessage{},
	}
}

// Fill adds the tokens and the text to n, a copy of node i. The tokens are valid until Fill is called again. The first
// n.Keep tokens of a prompt are placeholders, because the trace takes them from the earlier call that the node extends.
func (t *Task) Fill(i int, n *trace.Node) (err error) {
	c := t.content
	it := t.items[i]
	d := *n.Details
	n.Details = &d
	switch {
	case it.call != nil:
		err = c.fillCall(n, it)
	case it.inferred != nil:
		d.Args, d.Result = c.toolUse(it.inferred)
	case it.mark != nil:
		d.Args = c.loader.Mark(it.mark).Args
		if it.endMark != nil {
			d.Result = c.loader.Mark(it.endMark).Result
		}
	}
	if err != nil {
		return err
	}
	return c.loader.Err()
}

// fillCall adds the prompt, the output, the sampling parameters and the messages of a model call to its node.
func (c *journalReader) fillCall(n *trace.Node, it *pendingNode) (err error) {
	if it.prompt == hasIDs {
		c.input = it.context(c.input, n.Keep, n.InputTokens)
		n.Input = token.Stream(1, int(n.Keep)).Extend(int(n.Keep), token.IDs(c.input))
	}
	if it.opening != nil { // the prompt has block ids in place of token ids
		n.Input = it.opening.blocks(n.ID)
	}
	if it.hasOutput() {
		c.output = append(c.output[:0], make([]uint32, n.OutputTokens+1)...)[:n.OutputTokens] // never nil
		c.loader.Output(c.output, it.ids, 0)
		n.Output = token.IDs(c.output)
	}
	call := c.loader.Text(it.call)
	n.Details.Sampling = call.Sampling
	priority := gjson.GetBytes(call.Sampling, "priority")
	n.NoPriority = priority.Type == gjson.Null
	n.Priority = int32(min(max(priority.Int(), math.MinInt32), math.MaxInt32))
	n.Details.Messages, err = c.text(it, call)
	return err
}

// toolUse returns the arguments and the result of a tool call. The journal stores each message only once, so a result
// that is not among the request's new messages is sought in earlier ones: first in those after the asker's request.
func (c *journalReader) toolUse(u *toolUse) (args, result json.RawMessage) {
	tools := c.loader.Text(u.asker.call).Talk.Tools
	if u.index >= len(tools) { // the loader has failed
		return nil, nil
	}
	tool, user := tools[u.index], c.loader.Text(u.user.call)
	result = resultOf(user.Talk.Messages, tool.ID)
	for _, from := range []int{u.asker.call.Talk.Len(), 0} {
		if result == nil && from < user.Talk.Keep { // the first Keep messages are stored with earlier calls
			result = resultOf(c.messages(u.user, user, from), tool.ID)
		}
	}
	return tool.Args, result
}

// share notes that a call's line in the journal has the text of its system prompt or tool list. Later calls with the
// same text store only its digest.
func (c *journalReader) share(call *journal.Call) {
	for _, s := range []journal.Shared{call.Talk.System, call.Talk.Offered} {
		if s.Text != nil {
			c.holders[s.Digest] = call
		}
	}
}

// shared returns the text with a digest, or nil.
func (c *journalReader) shared(digest uint64) json.RawMessage {
	const remembered = 16
	text, holder := c.recent[digest], c.holders[digest]
	if text != nil || holder == nil {
		return text
	}
	t := c.loader.Text(holder).Talk
	text = t.Offered.Text
	if t.System.Digest == digest && t.System.Text != nil {
		text = t.System.Text
	}
	if len(c.recent) == remembered {
		clear(c.recent)
	}
	c.recent[digest] = text
	return text
}
