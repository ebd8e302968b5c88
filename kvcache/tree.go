package kvcache

import (
	"slices"

	"github.com/reprise-sim/reprise/token"
)

// tree is a prefix tree in which each node is a run of blocks that follows its parent's. A node has
// entries, each covering all its blocks: physical copies in a [Pool], or holdings of instances in a
// [Directory]. An operation on part of a run splits the node and its entries.
//
// Nodes and entries are indexes into slices, so a pointer to one is valid only until the next is added. Of the
// two parts of a split run, low has the earlier blocks and is the parent of high.
type tree[E any] struct {
	nodes       []node
	freeNodes   []int32
	children    childTable
	entries     []entry[E]
	freeEntries []int32
	packed      bool // hashes are a [token.Packed]
	// trimmed: a node has a copy of only its own hashes, and so keeps no prompt in memory. Packed hashes
	// cannot be trimmed.
	trimmed bool
}

const (
	root int32 = 0  // the empty prefix
	none int32 = -1 // no node, no entry
)

// node is a run of blocks [lo, hi) of a chain of content, hashes[lo:hi]. Its ancestors are blocks
// [0, lo). Children and leases attach at its end.
type node struct {
	hashes    []uint64
	firstHash uint64 // content hash of block lo
	parent    int32
	lo, hi    int32
	first     int32 // first entry
	children  int32
	growing   int32 // leases that end here and register lazily
}

func (n *node) len() int32 { return n.hi - n.lo }

// entry holds data about all blocks of a node. A node's entries keep their insertion order. An
// entry may also be in a [list].
type entry[E any] struct {
	node         int32
	next         int32 // next entry of the node
	older, newer int32
	data         E
}

func (t *tree[E]) init() {
	t.nodes = []node{{first: none}}
	t.children.init()
}

func (t *tree[E]) blocksIn(hashes []uint64) int32 {
	if t.packed {
		return int32(token.Packed(hashes).Len())
	}
	return int32(len(hashes))
}

func (t *tree[E]) hashAt(hashes []uint64, block int32) uint64 {
	if t.packed {
		return token.Packed(hashes).At(int(block))
	}
	return hashes[block]
}

// follow returns the child of at with which hashes go on, or 0, and the end of their common blocks, at
// most limit.
func (t *tree[E]) follow(at int32, hashes []uint64, limit int32) (child, end int32) {
	b := t.nodes[at].hi
	child = t.find(at, t.hashAt(hashes, b))
	if child == 0 {
		return 0, b
	}
	nd := &t.nodes[child]
	limit = min(limit, nd.hi)
	switch {
	case t.trimmed:
		return child, b + common(nd.hashes[:limit-b], hashes[b:limit])
	case &nd.hashes[0] == &hashes[0]: // the same array, so the same request: no need to compare
		return child, limit
	case t.packed:
		return child, int32(token.Packed(nd.hashes).Mismatch(hashes, int(b), int(limit)))
	}
	return child, b + common(nd.hashes[b:limit], hashes[b:limit])
}

// addNode adds blocks [lo, hi) of hashes as a child of parent.
func (t *tree[E]) addNode(parent int32, hashes []uint64, lo, hi int32) int32 {
	n := t.newNode(node{hashes: hashes, firstHash: t.hashAt(hashes, lo), parent: parent, lo: lo, hi: hi, first: none})
	if t.trimmed {
		t.nodes[n].hashes = slices.Clone(hashes[lo:hi])
	}
	t.insert(n)
	t.nodes[parent].children++
	return n
}

// doubled doubles the capacity of a full slice. append grows a long one by a quarter, which
// copies each element four times.
func doubled[T any](s []T) []T {
	if len(s) < cap(s) {
		return s
	}
	return append(make([]T, 0, max(2*len(s), 8)), s...)
}

func (t *tree[E]) newNode(nd node) int32 {
	if k := len(t.freeNodes); k > 0 {
		n := t.freeNodes[k-1]
		t.freeNodes = t.freeNodes[:k-1]
		t.nodes[n] = nd
		return n
	}
	t.nodes = append(doubled(t.nodes), nd)
	return int32(len(t.nodes) - 1)
}

// split splits node n at block m and returns a new node for the part before m. n keeps the rest, so the leases and
// children at its end stay valid. Each entry is duplicated, and twin is called with the original and its duplicate.
func (t *tree[E]) split(n, m int32, twin func(high, low int32)) int32 {
	low := t.newNode(node{})
	high := &t.nodes[n]
	t.nodes[low] = node{hashes: high.hashes, firstHash: high.firstHash, parent: high.parent, lo: high.lo, hi: m, first: none, children: 1}
	t.rename(n, low) // low takes n's place in the table of children
	first := m       // where the rest begins in high.hashes
	if t.trimmed {
		t.nodes[low].hashes = high.hashes[:m-high.lo]
		high.hashes = high.hashes[m-high.lo:]
		first = 0
	}
	high.parent = low
	high.lo = m
	high.firstHash = t.hashAt(high.hashes, first)
	t.insert(n)
	last := none
	for c := high.first; c != none; c = t.entries[c].next {
		d := t.newEntry(low, t.entries[c].data)
		if last == none {
			t.nodes[low].first = d
		} else {
			t.entries[last].next = d
		}
		last = d
		twin(c, d)
	}
	return low
}

// join undoes a split: node n takes over the blocks of its parent, whose only child it must be. The parent is deleted
// with its entries, which must be in no list. Without joins, a long session would leave a node for each turn, and every
// later turn would visit them all.
func (t *tree[E]) join(n int32) {
	high := &t.nodes[n]
	p := high.parent
	low := t.nodes[p]
	t.remove(n)
	t.rename(p, n)
	high.parent = low.parent
	high.lo = low.lo
	high.firstHash = low.firstHash
	if t.trimmed {
		high.hashes = joined(low.hashes, high.hashes)
	}
	for c := low.first; c != none; c = t.entries[c].next {
		t.freeEntry(c)
	}
	t.nodes[p] = node{first: none}
	t.freeNodes = append(t.freeNodes, p)
}

// joined returns a followed by b, without a copy if they are neighbours in one array.
func joined(a, b []uint64) []uint64 {
	if n := len(a) + len(b); n <= cap(a) && &a[:n][len(a)] == &b[0] {
		return a[:n]
	}
	return slices.Concat(a, b)
}

// removeNode deletes a node that has neither entries nor children.
func (t *tree[E]) removeNode(n int32) {
	nd := &t.nodes[n]
	t.remove(n)
	t.nodes[nd.parent].children--
	*nd = node{first: none}
	t.freeNodes = append(t.freeNodes, n)
}

// addEntry appends an entry to a node.
func (t *tree[E]) addEntry(n int32, data E) int32 {
	c := t.newEntry(n, data)
	at := &t.nodes[n].first
	for *at != none {
		at = &t.entries[*at].next
	}
	*at = c
	return c
}

func (t *tree[E]) removeEntry(n, c int32) {
	at := &t.nodes[n].first
	for *at != c {
		at = &t.entries[*at].next
	}
	*at = t.entries[c].next
	t.freeEntry(c)
}

// newEntry allocates an entry without linking it to its node.
func (t *tree[E]) newEntry(n int32, data E) int32 {
	e := entry[E]{node: n, next: none, older: none, newer: none, data: data}
	if k := len(t.freeEntries); k > 0 {
		i := t.freeEntries[k-1]
		t.freeEntries = t.freeEntries[:k-1]
		t.entries[i] = e
		return i
	}
	t.entries = append(doubled(t.entries), e)
	return int32(len(t.entries) - 1)
}

func (t *tree[E]) freeEntry(c int32) { t.freeEntries = append(t.freeEntries, c) }

// list is an intrusive LRU list of entries.
type list struct {
	oldest, newest int32 // none if empty
}

func (l *list) init() {
	l.oldest = none
	l.newest = none
}

// push appends an entry as the most recently used.
func (t *tree[E]) push(l *list, c int32) {
	t.entries[c].older = l.newest
	t.entries[c].newer = none
	if l.newest == none {
		l.oldest = c
	} else {
		t.entries[l.newest].newer = c
	}
	l.newest = c
}

// pushFront inserts an entry as the least recently used.
func (t *tree[E]) pushFront(l *list, c int32) {
	if l.oldest == none {
		t.push(l, c)
		return
	}
	t.entries[c].older = none
	t.entries[c].newer = l.oldest
	t.entries[l.oldest].older = c
	l.oldest = c
}

// pushAfter inserts c directly after at.
func (t *tree[E]) pushAfter(l *list, at, c int32) {
	next := t.entries[at].newer
	t.entries[c].older = at
	t.entries[c].newer = next
	t.entries[at].newer = c
	if next == none {
		l.newest = c
	} else {
		t.entries[next].older = c
	}
}

// unlink removes an entry from the list.
func (t *tree[E]) unlink(l *list, c int32) {
	older := t.entries[c].older
	newer := t.entries[c].newer
	if older == none {
		l.oldest = newer
	} else {
		t.entries[older].newer = newer
	}
	if newer == none {
		l.newest = older
	} else {
		t.entries[newer].older = older
	}
}
