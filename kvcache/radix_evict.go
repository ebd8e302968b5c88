package kvcache

import "container/heap"

// Eviction is the order in which a [Radix] evicts unlocked leaves. Ties go to the least recently
// used (SGLang 1.0 evict_policy.py).
type Eviction uint8

const (
	LRU        Eviction = iota
	LFU                 // fewest requests inserted through the node
	SLRU                // nodes inserted by one request, before all others
	ByPriority          // lowest priority; a node has the highest priority inserted through it
)

func (e Eviction) rank(n *Prefix) int {
	switch e {
	case LFU:
		return n.hits
	case SLRU:
		return min(n.hits/2, 1)
	case ByPriority:
		return n.priority
	}
	return 0
}

// Watch makes the tree report the tokens that it evicts.
func (t *Radix) Watch(evicted func(c *Content, from, to int)) { t.evicted = evicted }

// MakeRoom evicts until the given number of tokens is free, also among the windows. If that is
// impossible, it evicts all it can and returns false.
func (t *Radix) MakeRoom(tokens int) bool {
	fits := t.makePageRoom(tokens)
	return (!t.windows || t.makeSideRoom(tokens)) && fits
}

func (t *Radix) makePageRoom(tokens int) bool {
	for t.free < tokens && t.evictable > 0 {
		n := t.leaves.nodes[0]
		from := n.from
		if t.Trims {
			from = max(from, n.to-t.Up(tokens-t.free))
		}
		t.evict(n, from)
	}
	return t.free >= tokens
}

// evict frees the tokens of an unlocked leaf from a position on.
func (t *Radix) evict(n *Prefix, from int) {
	if t.evicted != nil {
		t.evicted(n.content, from, n.to)
	}
	if t.side != nil {
		t.side.drop(n)
	}
	t.free += n.to - from
	t.evictable -= n.to - from
	if n.to = from; n.to == n.from {
		t.removeLeaf(n)
	}
}

func (t *Radix) removeLeaf(n *Prefix) {
	heap.Remove(&t.leaves, int(n.heapPos-1))
	delete(t.children, n.key)
	if n.parent.children--; n.parent != &t.root {
		t.leaves.update(n.parent)
	}
	*n = Prefix{parent: t.spare}
	t.spare = n
}

// leaves is a heap of the unlocked leaves, the next victim first.
type leaves struct {
	order Eviction
	nodes []*Prefix
}

// update adds, moves or removes a node that has changed.
func (h *leaves) update(n *Prefix) {
	switch belongs := n.locks == 0 && n.children == 0; {
	case belongs && n.heapPos > 0:
		heap.Fix(h, int(n.heapPos-1))
	case belongs:
		heap.Push(h, n)
	case n.heapPos > 0:
		heap.Remove(h, int(n.heapPos-1))
	}
}

func (h *leaves) Len() int { return len(h.nodes) }

func (h *leaves) Less(i, j int) bool {
	a, b := h.nodes[i], h.nodes[j]
	if x, y := h.order.rank(a), h.order.rank(b); x != y {
		return x < y
	}
	return a.used < b.used
}

func (h *leaves) Swap(i, j int) {
	h.nodes[i], h.nodes[j] = h.nodes[j], h.nodes[i]
	h.nodes[i].heapPos, h.nodes[j].heapPos = int32(i+1), int32(j+1)
}

func (h *leaves) Push(x any) {
	n := x.(*Prefix)
	h.nodes = append(h.nodes, n)
	n.heapPos = int32(len(h.nodes))
}

func (h *leaves) Pop() any {
	last := len(h.nodes) - 1
	n := h.nodes[last]
	h.nodes, n.heapPos = h.nodes[:last], 0
	return n
}
