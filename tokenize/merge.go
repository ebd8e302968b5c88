package tokenize

import "github.com/reprise-sim/reprise/internal/base/minheap"

// pair is two adjacent tokens.
type pair [2]uint32

// product is the result of merging a pair. Earlier merges have lower ranks.
type product struct{ rank, id uint32 }

// word runs BPE on one word. Starting from bytes, it merges the lowest-ranked pair, leftmost first,
// until no merge applies.
type word struct {
	merges  map[pair]product
	symbols []symbol
	due     minheap.Of[merge]
}

// symbol is a node in a word's doubly linked list of tokens.
type symbol struct {
	id         uint32
	prev, next int // indexes, -1: none
	gone       bool
}

// add appends a token.
func (w *word) add(id uint32) {
	at := len(w.symbols)
	w.symbols = append(w.symbols, symbol{id: id, prev: at - 1, next: -1})
	if at > 0 {
		w.symbols[at-1].next = at
		w.enqueue(at - 1)
	}
}

// enqueue queues the merge of a symbol with its successor, if there is one.
func (w *word) enqueue(at int) {
	if p, ok := w.product(at); ok {
		w.due.Push(merge{p.rank, at})
	}
}

// product looks up the merge of a symbol with its successor.
func (w *word) product(at int) (p product, ok bool) {
	if at < 0 || w.symbols[at].gone || w.symbols[at].next < 0 {
		return p, false
	}
	s := &w.symbols[at]
	p, ok = w.merges[pair{s.id, w.symbols[s.next].id}]
	return p, ok
}

// flush applies all merges, appends the tokens to ids and resets w.
func (w *word) flush(ids []uint32) []uint32 {
	for len(w.due) > 0 {
		m := w.due.Pop()
		if p, ok := w.product(m.at); ok && p.rank == m.rank { // skip stale entries
			w.join(m.at, p.id)
		}
	}
	for _, s := range w.symbols {
		if !s.gone {
			ids = append(ids, s.id)
		}
	}
	w.symbols = w.symbols[:0]
	return ids
}

// join merges a symbol with its successor.
func (w *word) join(at int, id uint32) {
	s := &w.symbols[at]
	other := &w.symbols[s.next]
	other.gone = true
	s.id, s.next = id, other.next
	if s.next >= 0 {
		w.symbols[s.next].prev = at
	}
	w.enqueue(s.prev)
	w.enqueue(at)
}

// merge is a candidate merge at the index of its left symbol.
type merge struct {
	rank uint32
	at   int
}

func (a merge) Before(b merge) bool { return a.rank < b.rank || a.rank == b.rank && a.at < b.at }
