package transform

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// A preamble is the system prompt and the tool definitions with which a prompt begins. Copies keep the part
// of it that the users of a trace have in common, and all of it if there is only one. A trace has its text, but
// not its tokens: their number is estimated from the preamble's share of the call's bytes.
type preamble struct {
	system, tools string
	share         float64 // the largest that it has of a call's bytes; that call gives the best estimate
	tokens        int
	most          int // what its shortest prompt leaves for it

	user   int    // the conversation that has it, or several
	common int    // its leading bytes that copies keep
	id     uint64 // identifies those common bytes
}

// several stands for more than one conversation.
const several = -1

// ownTokens is the least that a prompt has after its preamble: a message, and the template around it.
const ownTokens = 8

// whole returns its tokens.
func (p *preamble) whole() int { return max(0, min(p.tokens, p.most)) }

// length returns the tokens that copies keep.
func (p *preamble) length() int {
	if p == nil {
		return 0
	}
	return p.whole() * p.common / (len(p.system) + len(p.tools))
}

// commonBytes returns the length of the text with which two preambles begin. Chat templates differ in
// where they put the tools, so these count only after the same system prompt.
func commonBytes(a, b *preamble) int {
	x := a.system
	y := b.system
	n := 0
	if x == y {
		n = len(x)
		x = a.tools
		y = b.tools
	}
	for i := 0; i < min(len(x), len(y)) && x[i] == y[i]; i++ {
		n++
	}
	return n
}

// opening is the text with which a call begins.
type opening struct {
	system, tools string
	bytes         int // size of the call's whole text; 0 if that continues another call's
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
			all[key] = &preamble{system: o.system, tools: o.tools, most: int(n.InputTokens)}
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

// comparePreambles finds the part of each preamble that copies keep.
func (p *Pool) comparePreambles() {
	var all []*preamble
	seen := map[*preamble]bool{}
	for i, t := range p.tasks {
		for _, pre := range p.preambles[t] {
			switch {
			case pre == nil:
			case !seen[pre]:
				seen[pre] = true
				all = append(all, pre)
				pre.user = p.group[i]
			case pre.user != p.group[i]:
				pre.user = several
			}
		}
	}
	slices.SortFunc(all, func(a, b *preamble) int {
		return cmp.Or(strings.Compare(a.system, b.system), strings.Compare(a.tools, b.tools))
	})
	hasOneUser := p.hasOneUser()
	for i, pre := range all {
		pre.common = len(pre.system) + len(pre.tools)
		if pre.user != several && !hasOneUser {
			pre.common = max(commonWithOthers(all, i, -1), commonWithOthers(all, i, +1))
		}
		system := pre.system[:min(pre.common, len(pre.system))]
		pre.id = tasks.BlockID(token.Identity(system), token.Identity(pre.tools[:pre.common-len(system)]))
	}
}

// commonWithOthers compares one of the sorted preambles with the nearest in a direction that another user has.
func commonWithOthers(all []*preamble, i, step int) int {
	for k := i + step; k >= 0 && k < len(all); k += step {
		if all[k].user != all[i].user {
			return commonBytes(all[i], all[k])
		}
	}
	return 0
}

// hasOneUser reports whether all tasks are one conversation, so that nothing shows what users share.
func (p *Pool) hasOneUser() bool {
	return !slices.ContainsFunc(p.group, func(g int) bool { return g != p.group[0] })
}

// keepPreambles counts the common part of each preamble as shared. The token ids of several users need no such
// estimate. Where another conversation shares about as many blocks, that length is exact and stands.
func (p *Pool) keepPreambles() {
	const closeEnough = 0.9
	p.comparePreambles()
	isExact := p.blocks != nil && p.blocks.WithOutput && !p.hasOneUser()
	for t, found := range p.preambles {
		for node, pre := range found {
			if isExact && !madeUp(t.Nodes[node].Input) {
				continue
			}
			length := pre.length()
			if p.blocks != nil {
				length -= length % p.blocks.Size
			}
			if p.blocks == nil || float64(p.shared[t][node]) < closeEnough*float64(length) {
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
			n := &t.Nodes[node]
			if pre == nil || pre.whole() == 0 || n.Keep > 0 || !madeUp(n.Input) {
				continue
			}
			n.Input = pre.content().Extend(pre.whole(), trace.PrivatePrompt(n.ID, int(n.InputTokens)-pre.whole()))
			changed = true
		}
		if changed { // later prompts must begin with the new ones
			rewrite(t, sameName, p.sharedStreams, func(_, _ int, l token.Leaf) token.Leaf { return l })
		}
	}
}

// content returns a block for the part that copies keep, and one for the rest.
func (p *preamble) content() *token.Seq {
	block := func(id uint64, tokens int) *token.Seq { return token.Blocks([]uint64{id}, tokens, tokens, 0) }
	kept, rest := p.length(), p.whole()-p.length()
	own := tasks.BlockID(token.Identity(p.system), token.Identity(p.tools))
	if kept == 0 || rest == 0 {
		return block(own, p.whole())
	}
	return block(p.id, kept).Extend(kept, block(own, rest))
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
	isPlainLengths := h.Depth == trace.Lengths && !h.Extended && h.Source.Format != "record"
	if showsSharing || isPlainLengths {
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
