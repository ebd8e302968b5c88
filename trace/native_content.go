package trace

import (
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

// content is the parsed input or output of a row.
type content struct {
	kind   Depth
	length int32
	ids    []uint64
	tokens []uint32
}

var (
	inputFields  = []string{"extends", "keep", "tokens", "hash_ids", "length"}
	outputFields = []string{"tokens", "length", "finish", "hash_ids"}
)

// input parses a call's "input" field.
func (r *nativeReader) input(w *nativeRow, slab *Slab) {
	s, c := &r.scan, &w.input
	m := jsonrow.Members{Names: inputFields}
	for s.Open(); s.Member(&m); {
		switch m.Name {
		case "extends":
			w.extends = r.name(slab)
		case "keep":
			w.node.Keep = s.Count(wantCount)
		default:
			r.content(m.Name, c, slab)
		}
	}
	switch {
	case m.Has("tokens") && m.Has("hash_ids"):
		s.Refuse("hash_ids", "both tokens and hash_ids", "one of the two", idsBesideTokens())
	case m.Has("hash_ids") && !m.Has("length"):
		s.Missing("length", "the number of tokens that hash_ids stand for")
	case m.Has("keep") && !m.Has("extends"):
		s.Missing("extends", "the node whose tokens are kept")
	}
	r.resolveLength(c, &m, m.Has("extends"))
	r.checkBlockCount(w)
}

// output parses a call's "output" field.
func (r *nativeReader) output(w *nativeRow, slab *Slab) {
	s := &r.scan
	m := jsonrow.Members{Names: outputFields}
	for s.Open(); s.Member(&m); {
		if m.Name != "finish" {
			r.content(m.Name, &w.output, slab)
			continue
		}
		if w.node.Details == nil {
			w.node.Details = slab.Details()
		}
		w.node.Details.Finish = slab.Text(s.Text(wantText))
	}
	if m.Has("hash_ids") && (len(w.output.ids) != 1 || m.Has("tokens")) {
		numIDs := human.Plural(len(w.output.ids), "id")
		message := usererr.New("%s has %s, but needs one for the whole output", usererr.This, numIDs)
		if m.Has("tokens") {
			message = idsBesideTokens()
		}
		s.Refuse("hash_ids", numIDs, "one id for the whole output, and no tokens", message)
	}
	r.resolveLength(&w.output, &m, false)
}

// content parses the "tokens", "hash_ids" or "length" field.
func (r *nativeReader) content(name string, c *content, slab *Slab) {
	switch name {
	case "tokens":
		r.tokens = r.scan.Uint32s(r.tokens[:0], wantTokenID)
		c.tokens, c.kind = slab.Tokens(r.tokens), Tokens
	case "hash_ids":
		r.ids = r.scan.Uint64s(r.ids[:0], wantBlockID)
		c.ids, c.kind = slab.IDs(r.ids), Blocks
	case "length":
		c.length = r.scan.Count(wantCount)
	}
}

// resolveLength derives the content's length, or checks it if the row states one.
func (r *nativeReader) resolveLength(c *content, m *jsonrow.Members, optional bool) {
	switch listed := len(c.tokens); {
	case c.kind != Tokens:
		if !optional && !m.Has("length") {
			r.scan.Missing("length", "the number of tokens, unless tokens lists their ids")
		}
	case m.Has("length") && int(c.length) != listed:
		message := jsonrow.WrongLength(listed, "id", int(c.length), "as length says")
		r.scan.Refuse("tokens", human.Plural(listed, "id"), human.Plural(c.length, "id"), message)
	default:
		c.length = int32(listed)
	}
}

// checkBlockCount checks that there is one block id per block.
func (r *nativeReader) checkBlockCount(w *nativeRow) {
	if w.input.kind != Blocks || r.scan.Fault() != nil {
		return
	}
	h := r.format.heads[w.at.File]
	size := int64(h.BlockSize)
	if size == 0 {
		message := usererr.Needs(usererr.This, "a block_size in the header")
		r.scan.Refuse("hash_ids", human.Plural(len(w.input.ids), "id"), "none without a block size", message)
		return
	}
	blocks, which := (int64(w.input.length)+size-1)/size, "started"
	if h.IDsCover == CoverFull {
		blocks, which = int64(w.input.length)/size, "full"
	}
	if int64(len(w.input.ids)) != blocks {
		message := jsonrow.WrongBlockCount(len(w.input.ids), w.input.length, blocks, which, size)
		r.scan.Refuse("hash_ids", human.Plural(len(w.input.ids), "id"), human.Plural(blocks, "id"), message)
	}
}

// idsBesideTokens words content that is given in both ways.
func idsBesideTokens() *usererr.Error {
	return usererr.Conflict(usererr.This, "tokens").Remedy("Remove either hash_ids or tokens.")
}
