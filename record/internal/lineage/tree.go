package lineage

// Tree is a radix tree of call contexts, each of which is a prompt followed by its output. A run of tokens is never
// split: a context that diverges inside a run starts a branch at that position. A Tree is not safe for concurrent use.
type Tree struct {
	branches map[branch]*run
	ends     map[int64]position // end of each call's context
	store    store
}

// run is a sequence of tokens that call seq added to the tree.
type run struct {
	seq    int64
	from   int      // position of the first token in the context
	tokens []uint32 // nil while they are not in memory
	length int
	offset int64 // position of the tokens in the spill file; -1 if they are not there
}

// position is a point in the tree. The next token either continues the run or starts a branch. The
// zero value is the root.
type position struct {
	in *run
	at int // the number of tokens from the root
}

// branch identifies a run by its starting position and first token.
type branch struct {
	position
	first uint32
}

// New returns an empty tree that keeps about limit tokens in memory, and the others in spill. If
// spill fails, matches get shorter, but never wrong.
func New(limit int, spill Spill) *Tree {
	return &Tree{branches: map[branch]*run{}, ends: map[int64]position{}, store: store{limit: limit, spill: spill}}
}

// Len returns the length of a call's context.
func (t *Tree) Len(seq int64) int { return t.ends[seq].at }

// Longest returns the call that shares the longest prefix with ids and that prefix's length, or 0, 0.
func (t *Tree) Longest(ids []uint32) (base int64, keep int) {
	end := t.walk(position{}, ids)
	if end.in == nil {
		return 0, 0
	}
	return end.in.seq, end.at
}

// walk follows ids from p as far as they match.
func (t *Tree) walk(p position, ids []uint32) position {
	for {
		if p.in != nil && len(ids) > 0 && p.at < p.in.from+p.in.length {
			tokens := t.store.tokens(p.in)
			n := common(ids, tokens[min(p.at-p.in.from, len(tokens)):])
			p.at, ids = p.at+n, ids[n:]
		}
		if len(ids) == 0 {
			return p
		}
		next := t.branches[branch{p, ids[0]}]
		if next == nil {
			return p
		}
		p, ids = position{next, p.at + 1}, ids[1:]
	}
}

// common returns the length of the common prefix.
func common(a, b []uint32) int {
	n, end := 0, min(len(a), len(b))
	for n+16 <= end && [16]uint32(a[n:]) == [16]uint32(b[n:]) { // many at a time
		n += 16
	}
	for n < end && a[n] == b[n] {
		n++
	}
	return n
}

// Add appends tokens to a call's context, which starts empty.
func (t *Tree) Add(seq int64, more []uint32) {
	end := t.walk(t.ends[seq], more)
	if known := end.at - t.ends[seq].at; known < len(more) {
		added := t.store.add(seq, end.at, more[known:])
		t.branches[branch{end, more[known]}] = added
		end = position{added, end.at + added.length}
	}
	t.ends[seq] = end
}
