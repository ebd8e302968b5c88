package tasks

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// Trie is a radix tree of prompts. Each run of blocks that has so far always been used
// together carries one value. The zero Trie is empty.
type Trie[T any] struct {
	root run[T]
	more map[branch[T]]*run[T] // children other than the first
}

type run[T any] struct {
	words []uint64
	first *run[T]
	value T
}

type branch[T any] struct {
	parent *run[T]
	word   uint64
}

// Add inserts a prompt. It visits the matching runs in order, stores the rest of the prompt with the
// value fresh, and returns the number of matched blocks.
func (t *Trie[T]) Add(words []uint64, fresh T, visit func(blocks int, value *T)) (known int) {
	for parent := &t.root; known < len(words); {
		rest, r := words[known:], parent.first
		if r != nil && r.words[0] != rest[0] {
			r = t.more[branch[T]{parent, rest[0]}]
		}
		if r == nil {
			t.attach(parent, &run[T]{words: slices.Clone(rest), value: fresh})
			break
		}
		n := lists.CommonPrefixLen(r.words, rest)
		if n < len(r.words) { // the tail keeps its address, which is the map key of its children
			head := &run[T]{words: r.words[:n], first: r, value: r.value}
			t.attach(parent, head)
			r.words, r = r.words[n:], head
		}
		visit(n, &r.value)
		parent, known = r, known+n
	}
	return known
}

// attach adds a child, or replaces the one with the same first block.
func (t *Trie[T]) attach(parent, child *run[T]) {
	if parent.first == nil || parent.first.words[0] == child.words[0] {
		parent.first = child
		return
	}
	if t.more == nil {
		t.more = map[branch[T]]*run[T]{}
	}
	t.more[branch[T]{parent, child.words[0]}] = child
}
