package routing

import (
	"slices"

	"github.com/reprise-sim/reprise/token"
)

// dispatched indexes the prompts that a router has sent to each target. Production routers keep such an index instead
// of asking the engines' caches, so the index holds no outputs and does not learn of the engines' evictions.
//
// It is one radix tree for all targets. A node is a segment of tokens, and has a hold for each target that was sent
// those tokens. The holds also form LRU lists, by which the index is trimmed. Lengths are in tokens and are multiples
// of unit. A prompt costs one step per branch and trace block, not per token.
//
// A decision calls match, reads each target's share, and calls add for the chosen target. add relies on the path that
// match has left, so no other match or trim may come between.
type dispatched struct {
	unit     int  // tokens that are matched as one block
	together bool // all targets share one LRU list and size limit
	children map[branch]*segment
	lists    []*recency    // by target, or one for all
	sent     int64         // prompts so far
	runs     [2]token.Runs // scratch

	// The result of the last match.
	prompt *token.Seq
	length int
	path   []*segment // the segments that the prompt enters
	known  int        // leading tokens that are in the tree
	reach  []reach    // by target
}

// reach is how many leading tokens of a prompt a target holds. since is copied from the hold in which the match ends.
type reach struct {
	tokens int
	since  int64
}

// branch leads from a segment, nil for the root, to the child whose first unit of tokens has that hash.
type branch struct {
	parent *segment
	hash   uint64
}

// segment is a node: the tokens [from, to) of a prompt.
type segment struct {
	branch
	prompt   *token.Seq // the last prompt that was sent through the segment
	next     *segment   // the child in which that prompt continued; it may have been removed since
	from, to int
	holds    []*hold
}

// hold says that a target has a segment up to position to. The target then has all of the segment's ancestors too.
type hold struct {
	segment      *segment
	target       int32
	to           int
	since        int64 // the number of the prompt that created the hold
	older, newer *hold
}

// recency is an LRU ring of holds, with the sum of their tokens. A prompt's holds are renewed from its end to its
// beginning, so the oldest hold is always the end of a prefix.
type recency struct {
	ring   hold // ring.newer is the oldest
	tokens int
}

func newDispatched(unit int, together bool) *dispatched {
	return &dispatched{unit: unit, together: together, children: map[branch]*segment{}}
}

// match looks up a prompt, which may be nil, and sets the reach of the targets below n. It reads no more than most
// tokens. A partial last unit counts as a whole one, and matches only the same partial unit.
func (x *dispatched) match(prompt *token.Seq, most, n int) {
	x.prompt = prompt
	x.length = min((prompt.Len()+x.unit-1)/x.unit, most/x.unit) * x.unit // rounds the prompt up and the limit down
	x.reach = slices.Grow(x.reach[:0], n)[:n]
	clear(x.reach)
	x.path, x.known = x.path[:0], 0
	same := 0      // leading tokens that the prompt shares with s.prompt
	var s *segment // nil is the root
	// Descend for as long as the prompt goes on and has matched the whole of s.
	for x.known < x.length && (s == nil || x.known == s.to) {
		if x.known < same && s.leadsOn() { // the last comparison covers the child, as for a session's earlier turns
			s = s.next
		} else {
			s = x.children[x.branch(s, x.prompt, x.known)]
			if s == nil {
				return
			}
			x.runs[0].Set(prompt, 0)
			x.runs[1].Set(s.prompt, 0)
			same = x.runs[0].Mismatch(&x.runs[1], s.from+x.unit, x.length) / x.unit * x.unit
		}
		x.path = append(x.path, s)
		x.known = min(s.to, same)
		for _, h := range s.holds {
			x.reach[h.target] = reach{min(h.to, x.known), h.since}
		}
	}
}

// leadsOn reports whether s.next is still a child of s in the tree, and has the same prompt as s. A comparison with
// that prompt then holds for the child too.
func (s *segment) leadsOn() bool {
	return s.next != nil && s.next.parent == s && s.next.prompt == s.prompt && len(s.next.holds) > 0
}

// share returns the part of the matched prompt that a target holds.
func (x *dispatched) share(target int) float64 {
	return float64(x.reach[target].tokens) / float64(max(x.length, 1))
}

// branch returns the key of the child of parent that a prompt enters at position at.
func (x *dispatched) branch(parent *segment, prompt *token.Seq, at int) branch {
	x.runs[0].Set(prompt, 0)
	return branch{parent, x.runs[0].Hash(at, at+x.unit)}
}

// add records that the matched prompt was sent to a target.
func (x *dispatched) add(target int32) {
	x.sent++
	var last *segment
	if n := len(x.path); n > 0 {
		x.path[n-1] = x.split(x.path[n-1], x.known)
		last = x.path[n-1]
	}
	if x.known < x.length {
		s := &segment{branch: x.branch(last, x.prompt, x.known), from: x.known, to: x.length}
		x.children[s.branch] = s
		x.path = append(x.path, s)
	}
	// The target now holds the whole path. Renew its holds from the leaf to the root, so that the leaf is trimmed
	// first.
	list := x.list(target)
	var next *segment
	for _, s := range slices.Backward(x.path) {
		s.prompt = x.prompt
		s.next = next
		next = s
		at := slices.IndexFunc(s.holds, func(h *hold) bool { return h.target == target })
		if at < 0 {
			at = len(s.holds)
			s.holds = append(s.holds, &hold{segment: s, target: target, to: s.from, since: x.sent})
		} else {
			s.holds[at].unlink()
		}
		h := s.holds[at]
		list.tokens += s.to - h.to
		h.to = s.to
		h.linkAfter(list.ring.older)
	}
}

// split cuts s at position at and returns the first part, which becomes the parent. s keeps the rest.
func (x *dispatched) split(s *segment, at int) *segment {
	if at == s.to {
		return s
	}
	head := &segment{branch: s.branch, prompt: s.prompt, from: s.from, to: at}
	x.children[head.branch] = head
	// A hold that ends within the head moves there. A longer hold stays on s, and its target gets a new hold on the
	// head.
	s.holds = slices.DeleteFunc(s.holds, func(h *hold) bool {
		if h.to <= at {
			h.segment = head
			head.holds = append(head.holds, h)
			return true
		}
		first := &hold{segment: head, target: h.target, to: at, since: h.since}
		first.linkAfter(h)
		head.holds = append(head.holds, first)
		return false
	})
	if len(s.holds) > 0 {
		s.branch = x.branch(head, s.prompt, at)
		s.from = at
		x.children[s.branch] = s
	}
	return head
}

// list returns the recency list that holds a target's segments.
func (x *dispatched) list(target int32) *recency {
	if x.together {
		target = 0
	}
	for len(x.lists) <= int(target) {
		l := new(recency)
		l.ring.older, l.ring.newer = &l.ring, &l.ring
		x.lists = append(x.lists, l)
	}
	return x.lists[target]
}

// trim forgets the least recently used tokens of a list until at most the given number is left.
func (x *dispatched) trim(list *recency, tokens int) {
	for list.tokens > tokens {
		h := list.ring.newer
		x.shorten(list, h, max(h.segment.from, h.to-(list.tokens-tokens)))
	}
}

// forget drops the holds of a worker's targets, if the change says that the worker has left the pool.
func (x *dispatched) forget(c Change) {
	if c.State != Removed {
		return
	}
	for _, target := range c.Targets {
		list := x.list(target)
		for h := list.ring.newer; h != &list.ring; h = h.newer {
			if h.target == target {
				x.shorten(list, h, h.segment.from)
			}
		}
	}
}

// shorten lets a hold end at position to, and removes it if nothing is left.
func (x *dispatched) shorten(list *recency, h *hold, to int) {
	list.tokens -= h.to - to
	h.to = to
	s := h.segment
	if to > s.from {
		return
	}
	h.unlink()
	s.holds = slices.DeleteFunc(s.holds, func(o *hold) bool { return o == h })
	if len(s.holds) == 0 {
		delete(x.children, s.branch)
	}
}

// unlink takes a hold out of its ring. The hold keeps its own links, so a walk through the ring can go on from it.
func (h *hold) unlink() { h.older.newer, h.newer.older = h.newer, h.older }

func (h *hold) linkAfter(older *hold) {
	h.older, h.newer = older, older.newer
	older.newer, h.newer.older = h, h
}
