package kvrouter

import (
	"slices"

	"github.com/reprise-sim/reprise/token"
)

// blockTree holds the prompts of active requests on all ranks as one radix tree, so that a prompt costs one node per
// branch, not a map entry per block. The tree tells how many of a prompt's blocks a rank already uses for other
// requests. Words are the hashes of a prompt's blocks; see [token.Packed].
//
// An account counts a block once, however many of its requests share it. A run leaves the tree with its last holder.
type blockTree struct {
	children map[edge]*run
	spare    []*run
}

// edge leads from a run, nil for the root, to the child that begins with a word.
type edge struct {
	parent *run
	word   uint64
}

// run is a node: consecutive blocks that the same requests hold.
type run struct {
	parent  *run
	lo, hi  int // it covers blocks [lo, hi) of the prompts
	words   token.Packed
	holders []holder
}

// holder counts the requests of one account whose prompts contain a run.
type holder struct {
	account  *rankLoad
	requests int32
}

func newBlockTree() blockTree { return blockTree{children: map[edge]*run{}} }

// child returns the child of parent in which a prompt continues at the given block, or nil, and the first block that
// does not match that child.
func (t *blockTree) child(parent *run, words token.Packed, block int) (r *run, end int) {
	r = t.children[edge{parent, words.At(block)}]
	if r == nil {
		return nil, block
	}
	return r, words.Mismatch(r.words, block, min(words.Len(), r.hi))
}

// match sets account.shared to the number of the prompt's leading blocks that the account holds, unless it holds none.
func (t *blockTree) match(words token.Packed) {
	var at *run
	for depth := 0; depth < words.Len(); {
		at, depth = t.child(at, words, depth)
		if at == nil {
			return
		}
		for _, h := range at.holders {
			h.account.shared = int64(depth)
		}
		if depth < at.hi {
			return
		}
	}
}

// hold adds a prompt to an account and returns the run in which it ends.
func (t *blockTree) hold(words token.Packed, a *rankLoad) (at *run) {
	for depth := 0; depth < words.Len(); depth = at.hi {
		r, end := t.child(at, words, depth)
		if r == nil {
			r = t.add(at, words, depth, words.Len())
		} else if end < r.hi {
			r = t.split(r, end)
		}
		if i := r.holder(a); i >= 0 {
			r.holders[i].requests++
		} else {
			r.holders = append(r.holders, holder{a, 1})
			a.blocks += int64(r.hi - r.lo)
		}
		at = r
	}
	return at
}

// release undoes the call of hold that returned r, from that run up to the root.
func (t *blockTree) release(r *run, a *rankLoad) {
	for ; r != nil; r = r.parent {
		i := r.holder(a)
		r.holders[i].requests--
		if r.holders[i].requests > 0 {
			continue
		}
		a.blocks -= int64(r.hi - r.lo)
		r.holders = slices.Delete(r.holders, i, i+1)
		if len(r.holders) == 0 {
			delete(t.children, edge{r.parent, r.words.At(r.lo)})
			t.spare = append(t.spare, r)
		}
	}
}

// add stores blocks [lo, hi) of words as a child of parent.
func (t *blockTree) add(parent *run, words token.Packed, lo, hi int) *run {
	r := reuse(&t.spare)
	r.parent = parent
	r.lo = lo
	r.hi = hi
	r.words = append(r.words[:0], words.Runs(lo, hi)...)
	t.children[edge{parent, words.At(lo)}] = r
	return r
}

// split moves the blocks of r before the given one into a new parent, which it returns. Requests and
// children that refer to the end of r stay valid.
func (t *blockTree) split(r *run, block int) *run {
	head := t.add(r.parent, r.words, r.lo, block)
	head.holders = append(head.holders, r.holders...)
	r.parent, r.lo = head, block
	t.children[edge{head, r.words.At(block)}] = r
	return head
}

func (r *run) holder(a *rankLoad) int {
	return slices.IndexFunc(r.holders, func(h holder) bool { return h.account == a })
}
