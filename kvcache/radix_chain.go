package kvcache

import "slices"

// chain is a downward path in a [Radix]: each of its nodes is a child of the one before. Every node lies on exactly one
// chain. A long session adds a node with each turn, and all of them lengthen the same chain. So finding or locking its
// prefix takes one step per chain instead of one per node.
type chain struct {
	above *Prefix // parent of its first node
	tail  *Prefix
	// locks are the positions at which locks end, ascending. A lock is that of a claim, or of a chain that branches
	// off.
	locks []lockEnd
}

// lockEnd counts the locks that end at one position of a chain.
type lockEnd struct{ at, count int }

// lockedTo returns the end of the chain's locked nodes, or its start if there are none.
func (s *chain) lockedTo() int {
	if len(s.locks) == 0 {
		return s.above.to
	}
	return s.locks[len(s.locks)-1].at
}

// addLock counts one more or one fewer lock up to a position.
func (s *chain) addLock(at, by int) {
	i := len(s.locks)
	for i > 0 && s.locks[i-1].at >= at {
		i--
	}
	switch {
	case i == len(s.locks) || s.locks[i].at != at:
		s.locks = slices.Insert(s.locks, i, lockEnd{at, by})
	case s.locks[i].count+by == 0:
		s.locks = slices.Delete(s.locks, i, i+1)
	default:
		s.locks[i].count += by
	}
}

// addLock adds (1) or removes (−1) the lock of a claim whose path ends in n.
func (t *Radix) addLock(n *Prefix, by int) {
	if n == nil || n == &t.root {
		return
	}
	n.claims += int32(by)
	t.leaves.update(n)
	for {
		s := n.chain
		was := s.lockedTo()
		start := s.above.to
		s.addLock(n.to, by)
		now := s.lockedTo()
		t.locked += now - was
		t.evictable -= now - was
		// A chain with any lock holds one lock on the path above it. A chain is unlocked if lockedTo is its start. So
		// go up only if the chain has just got its first lock or lost its last.
		if (was == start) == (now == start) || s.above == &t.root {
			return
		}
		n = s.above
	}
}

// lockedAbove returns the end of the locked part of the path to n.
func (t *Radix) lockedAbove(n *Prefix) int {
	for n != &t.root && len(n.chain.locks) == 0 {
		n = n.chain.above
	}
	if n == &t.root {
		return 0
	}
	return min(n.to, n.chain.lockedTo())
}

// maxDisplaced is how many nodes a new leaf may push off a chain, such as an output that the next
// turn does not repeat.
const maxDisplaced = 4

// joinChain puts a new leaf on the chain of its parent if at most maxDisplaced nodes follow the parent there, all
// unlocked. Those move to a chain of their own. Otherwise the leaf starts a new chain.
func (t *Radix) joinChain(leaf *Prefix) {
	parent := leaf.parent
	s := leaf.parent.chain
	free := s != nil && s.lockedTo() <= parent.to // s is nil if the parent is the root
	if free {
		n := s.tail
		for i := 0; i < maxDisplaced && n != parent; i++ {
			n = n.parent
		}
		free = n == parent
	}
	if !free {
		t.newChain(parent, leaf)
		return
	}
	if s.tail != parent {
		t.newChain(parent, s.tail)
	}
	leaf.chain = s
	s.tail = leaf
}

// newChain makes a new chain of the nodes between above and tail, which are unlocked.
func (t *Radix) newChain(above, tail *Prefix) {
	var s *chain
	if n := len(t.spareChains); n > 0 {
		s = t.spareChains[n-1]
		t.spareChains = t.spareChains[:n-1]
	} else {
		s = new(chain)
	}
	s.above = above
	s.tail = tail
	for n := tail; n != above; n = n.parent {
		n.chain = s
	}
}

// leaveChain takes an evicted leaf off its chain.
func (t *Radix) leaveChain(leaf *Prefix) {
	s := leaf.chain
	s.tail = leaf.parent
	if s.tail == s.above {
		t.spareChains = append(t.spareChains, s)
	}
}

// followChain matches c further down the chain of node n, which c matches in full. The content of a chain's tail has
// the tokens of all its nodes, so one comparison finds the end of the match. The node there is found by climbing from
// the tail. If the match ends nearer to n, followChain returns n itself, and the caller descends node by node.
func (t *Radix) followChain(n *Prefix, c *Content, limit int) (last *Prefix, end int) {
	last = n.chain.tail
	end = t.Down(c.Mismatch(&last.content.Runs, n.to, min(last.to, limit)))
	if end-n.to <= last.to-end {
		return n, n.to
	}
	for last.from >= end {
		last = last.parent
	}
	return last, end
}
