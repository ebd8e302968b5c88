package trace

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// input writes a call's "input" field.
func (w *Writer) input(t *Task, n *Node) {
	w.line.Open("input", '{')
	if n.Extends >= 0 {
		w.line.Text("extends", t.Nodes[n.Extends].ID)
		w.line.Int("keep", int64(n.Keep))
	}
	own := n.InputTokens - n.Keep
	if n.Input != nil && n.Input.Len() != int(n.InputTokens) || own < 0 {
		w.line.Refuse("the input has %d tokens of content and keeps %d, but its length is %d", n.Input.Len(), n.Keep, n.InputTokens)
		return
	}
	if own > 0 || n.Extends < 0 {
		w.newTokens(t, n, int(own))
	}
	w.line.Shut('}')
}

// newTokens writes the new tokens of a prompt, which follow the kept ones.
func (w *Writer) newTokens(t *Task, n *Node, own int) {
	pieces, err := piecesOf(n.Input, int(n.Keep))
	if err != nil {
		w.line.Refuse("the input cannot be written, because %w", err)
	}
	blocks, hidden := token.Leaf{}, 0
	switch k := len(pieces); {
	case k > 0 && isPrivate(n, pieces[k-1]):
		hidden = pieces[k-1].Length
		if k == 2 {
			blocks = pieces[0]
		}
		if k > 2 || k == 2 && blocks.BlockIDs == nil {
			w.line.Refuse("the input has tokens of different kinds")
		}
	case k == 1 && pieces[0].BlockIDs != nil:
		blocks = pieces[0]
	case k > 0:
		w.tokenIDs(pieces)
		return
	}
	if blocks.BlockIDs != nil {
		where := n.Session
		if where == "" {
			where = t.ID
		}
		w.blocks(&blocks, hidden, where)
	}
	w.line.Int("length", int64(own))
}

// isPrivate reports whether a piece is unique to node n.
func isPrivate(n *Node, piece token.Leaf) bool {
	return piece.BlockIDs == nil && piece.Tokens == nil && piece.Stream == PrivatePrompt(n.ID, 0).Leaf().Stream
}

// tokenIDs writes token ids.
func (w *Writer) tokenIDs(pieces []token.Leaf) {
	ids := pieces[0].Tokens
	for _, p := range pieces[1:] {
		ids = slices.Concat(ids, p.Tokens)
	}
	if slices.ContainsFunc(pieces, func(p token.Leaf) bool { return p.Tokens == nil }) {
		w.line.Refuse("the input has tokens of different kinds or of another node")
	}
	jsonrow.List(&w.line, "tokens", ids)
}

// blocks writes block ids. hidden is the number of tokens after them that have no id.
func (w *Writer) blocks(l *token.Leaf, hidden int, where string) {
	h := &w.header
	switch {
	case l.BlockSize != h.BlockSize:
		w.line.Refuse("hash_ids stand for blocks of %d tokens, but the header says %d", l.BlockSize, h.BlockSize)
	case h.IDsCover == CoverFull && (l.Length%l.BlockSize != 0 || hidden >= l.BlockSize):
		w.line.Refuse("hash_ids must cover all full blocks, but cover %d tokens and leave out %d", l.Length, hidden)
	case h.IDsCover != CoverFull && hidden > 0:
		w.line.Refuse("hash_ids do not cover the last %d tokens", hidden)
	}
	jsonrow.List(&w.line, "hash_ids", w.scoped(l, where))
}

// scoped maps block ids into the scope that the header declares. Ids from the first source scope are
// unchanged. Others are hashed with their scope, so that equal ids from two source files do not read
// back as equal content.
func (w *Writer) scoped(l *token.Leaf, session string) []uint64 {
	switch w.header.IDs {
	case IDsFile:
		session = ""
	case IDsSession:
		if l.Scope == 0 {
			w.line.Refuse("hash_ids are valid in more than one session, but the header limits them to one")
		}
	default:
		if l.Scope != 0 {
			w.line.Refuse("hash_ids are valid in one file or session, but the header says that they are valid everywhere")
		}
		return l.BlockIDs
	}
	if first, ok := w.scopes[session]; !ok || first == l.Scope {
		w.scopes[session] = l.Scope
		return l.BlockIDs
	}
	ids := make([]uint64, len(l.BlockIDs))
	for i, id := range l.BlockIDs {
		ids[i] = uint64(token.Chain(token.Key(l.Scope), id)) >> 1
	}
	return ids
}

// output writes a call's "output" field.
func (w *Writer) output(n *Node, finish string) {
	w.line.Open("output", '{')
	var l token.Leaf
	if n.Output != nil {
		l = n.Output.Leaf()
	}
	switch {
	case n.Output != nil && n.Output.Len() != int(n.OutputTokens):
		w.line.Refuse("the output has %d tokens of content, but its length is %d", n.Output.Len(), n.OutputTokens)
	case l.Tokens != nil:
		jsonrow.List(&w.line, "tokens", l.Tokens)
	case len(l.BlockIDs) == 1 && l.Length == int(n.OutputTokens):
		w.line.Int("length", int64(n.OutputTokens))
		jsonrow.List(&w.line, "hash_ids", l.BlockIDs)
	case l.BlockIDs != nil || n.Output != nil && l.Stream != Generated(n.ID, 0).Leaf().Stream:
		w.line.Refuse("the output has tokens of another node")
	default:
		w.line.Int("length", int64(n.OutputTokens))
	}
	w.line.Optional("finish", finish)
	w.line.Shut('}')
}

// piecesOf lists the leaves of s after its first keep tokens, in order.
func piecesOf(s *token.Seq, keep int) ([]token.Leaf, error) {
	var pieces []token.Leaf
	for end := s.Len(); s != nil && end > keep; {
		parent, from := s.Parent()
		piece, err := cut(s.Leaf(), max(keep-from, 0), end-from)
		if err != nil {
			return nil, err
		}
		if piece.Length > 0 {
			pieces = append([]token.Leaf{piece}, pieces...)
		}
		s, end = parent, min(end, from)
	}
	return pieces, nil
}

// cut returns tokens [from, to) of a leaf.
func cut(l token.Leaf, from, to int) (token.Leaf, error) {
	l.Length = to - from
	switch {
	case from == to:
	case l.Tokens != nil:
		l.Tokens = l.Tokens[from:to]
	case l.BlockIDs != nil && from%l.BlockSize == 0:
		l.BlockIDs = l.BlockIDs[from/l.BlockSize : (to+l.BlockSize-1)/l.BlockSize]
	case from > 0:
		return l, fmt.Errorf("it begins %d tokens into content that cannot be split", from)
	}
	return l, nil
}
