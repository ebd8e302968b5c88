package transform

import (
	"errors"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// A preamble is the system prompt and the tool definitions with which a prompt begins. All users of an
// agent send the same, so copies keep it. A trace has its text, but not its tokens: their number is
// estimated from the preamble's share of the call's bytes.
type preamble struct {
	id     uint64  // of its text
	share  float64 // the largest that it has of a call's bytes; that call gives the best estimate
	tokens int
	most   int // what its shortest prompt leaves for it
}

// ownTokens is the least that a prompt has after its preamble: a message, and the template around it.
const ownTokens = 8

func (p *preamble) length() int {
	if p == nil {
		return 0
	}
	return max(0, min(p.tokens, p.most))
}

// opening is the text with which a call begins.
type opening struct {
	system, tools string
	bytes         int // of the call's whole text; 0 if that continues another call's
}

// readOpening reads the field `messages` of a call. earlier holds the task's previous calls by id.
func readOpening(n *trace.Node, earlier map[string]opening) (o opening) {
	if n.Kind != trace.LLM || n.Details == nil || n.Details.Messages == nil {
		return o
	}
	text := gjson.ParseBytes(n.Details.Messages)
	messages := text
	if !text.IsArray() {
		messages = text.Get("messages")
	}
	o = earlier[text.Get("extends").Str]
	if system := text.Get("system"); system.Exists() {
		o.system = listed(system)
	}
	if tools := text.Get("tools"); tools.Exists() {
		o.tools = listed(tools)
	}
	o.bytes = 0
	if text.Get("keep").Int() > 0 || text.Get("previous").Str != "" {
		return o
	}
	o.bytes = len(o.system) + len(o.tools) + len(messages.Raw)
	if !text.Get("system").Exists() {
		if first := leadingSystem(messages); first != "" {
			o.bytes -= len(o.system)
			o.system = first
		}
	}
	return o
}

// listed returns the text of a list, or "" if it is empty.
func listed(list gjson.Result) string {
	if !list.Get("0").Exists() {
		return ""
	}
	return list.Raw
}

// leadingSystem returns the system messages at the start of a chat.
func leadingSystem(messages gjson.Result) (text string) {
	messages.ForEach(func(_, m gjson.Result) bool {
		role := m.Get("role").Str
		isSystem := role == "system" || role == "developer"
		if isSystem {
			text += m.Raw
		}
		return isSystem
	})
	return text
}

// preambles holds those of a trace by their text.
type preambles map[[2]string]*preamble

// of returns the preamble of each node of a task; nil for one that has none. Their lengths are final when
// all tasks have been seen.
func (all preambles) of(t *trace.Task) []*preamble {
	var found []*preamble
	var earlier map[string]opening
	for i := range t.Nodes {
		n := &t.Nodes[i]
		o := readOpening(n, earlier)
		if o.system == "" && o.tools == "" {
			continue
		}
		if found == nil {
			found = make([]*preamble, len(t.Nodes))
			earlier = map[string]opening{}
		}
		earlier[n.ID] = o
		key := [2]string{o.system, o.tools}
		if all[key] == nil {
			all[key] = &preamble{id: tasks.BlockID(token.Identity(o.system), token.Identity(o.tools)), most: int(n.InputTokens)}
		}
		found[i] = all[key]
		found[i].see(n, o)
	}
	return found
}

// see improves the estimate with a call that has the preamble.
func (p *preamble) see(n *trace.Node, o opening) {
	p.most = min(p.most, int(n.InputTokens)-ownTokens)
	if o.bytes == 0 {
		return
	}
	if share := float64(len(o.system)+len(o.tools)) / float64(o.bytes); share > p.share {
		p.share = share
		p.tokens = int(share * float64(n.InputTokens))
	}
}

// findPreambles finds the preamble of every call that has one.
func (p *Pool) findPreambles() {
	all := preambles{}
	p.preambles = map[*trace.Task][]*preamble{}
	for _, t := range p.tasks {
		if found := all.of(t); found != nil {
			p.preambles[t] = found
		}
	}
}

// keepPreambles counts each preamble as shared. Where another conversation shares about as much, that
// length is exact and stands.
func (p *Pool) keepPreambles() {
	const closeEnough = 0.9
	for t, found := range p.preambles {
		for node, pre := range found {
			length := pre.length()
			if p.blocks != nil {
				length -= length % p.blocks.Size
			}
			if float64(p.shared[t][node]) < closeEnough*float64(length) {
				p.shared[t][node] = length
			}
		}
	}
}

// GivePreamblesContent lets prompts that are known only by their length share their preamble too. A run
// can play the result, but no format can hold it.
func (p *Pool) GivePreamblesContent() {
	for t, found := range p.preambles {
		changed := false
		for node, pre := range found {
			n, length := &t.Nodes[node], pre.length()
			if length == 0 || n.Keep > 0 || !madeUp(n.Input) {
				continue
			}
			n.Input = token.Blocks([]uint64{pre.id}, length, length, 0).Extend(length, trace.PrivatePrompt(n.ID, int(n.InputTokens)-length))
			changed = true
		}
		if changed { // later prompts must begin with the new ones
			rewrite(t, sameName, func(_, _ int, l token.Leaf) token.Leaf { return l })
		}
	}
}

// madeUp reports whether a prompt that extends none is known only by its length.
func madeUp(prompt *token.Seq) bool {
	if prompt == nil {
		return true
	}
	parent, _ := prompt.Parent()
	return parent == nil && prompt.Leaf().Stream != 0
}

var errHasPreamble = errors.New("a call has a preamble")

// HidesPreambles reports whether a trace cannot show what different users share: it has one task, or
// block ids that hold only within a session, and no text of a system prompt or of tools.
func HidesPreambles(t trace.Trace) (bool, error) {
	h := t.Header()
	showsSharing := t.Report().Tasks > 1 && (h.Depth != trace.Blocks || h.IDs != trace.IDsSession)
	if showsSharing || h.Depth == trace.Lengths && !h.Extended && h.Source.Format != "record" {
		return false, nil
	}
	err := trace.Each(t, func(task *trace.Task) error {
		if (preambles{}).of(task) != nil {
			return errHasPreamble
		}
		return nil
	})
	if errors.Is(err, errHasPreamble) {
		return false, nil
	}
	return err == nil, err
}
