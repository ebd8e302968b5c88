package kvcache

// In a hybrid model, a node has side data in the [Side] pool beside its pages: the sliding-window KV of its tokens, or
// the Mamba state at its end. A claim owns its windows and states privately until an insert hands them to the nodes. To
// retire windows is to free those that have slid out of a request's reach.

// AddWindows gives an empty tree a [Side] pool of poolTokens tokens, for layers with a sliding window of windowTokens
// tokens. Every new page then takes a page of that pool too.
func (t *Radix) AddWindows(windowTokens, poolTokens int) {
	poolTokens = t.Down(poolTokens)
	t.sidePool = &Side{windowTokens: windowTokens, size: poolTokens, free: poolTokens}
	t.hasWindows = true
}

// AddStates gives an empty tree a [Side] pool of recurrent states.
func (t *Radix) AddStates(states int) { t.sidePool = &Side{size: states, free: states} }

// Retired returns the position before which c has given up its windows.
func (c *Claim) Retired() int { return c.side.retiredTokens }

// Retire frees the private window pages of c that end at or before a position. If c has no pages
// there yet, it will take them without windows.
func (t *Radix) Retire(c *Claim, before int) {
	// Return all that c owns, and take back what it still owns afterwards.
	t.sidePool.free += t.sidePool.Owned(c)
	c.side.retiredTokens = max(c.side.retiredTokens, c.Shared(), t.Down(max(0, before)))
	t.sidePool.free -= t.sidePool.Owned(c)
}

// missingWindows returns the window tokens that [Radix.Grow] would take.
func (t *Radix) missingWindows(c *Claim, tokens int) int {
	return max(0, t.Up(tokens)-max(c.heldTokens, c.side.retiredTokens))
}

// HoldStates sets the number of states that c owns to n, and evicts to make room.
// It returns false if eviction cannot free enough.
func (t *Radix) HoldStates(c *Claim, n int) bool {
	missing := n - c.side.numStates
	if !t.makeSideRoom(missing) {
		return false
	}
	t.sidePool.free -= missing
	c.side.numStates = n
	return true
}

// insertSideData gives the nodes of an insert their data in the [Side] pool. The path of c ended at oldEnd before the
// insert, and the first new page is at firstNew. With windows, each node takes over the claim's window tokens. With
// states, the last node takes one of the claim's states. A node that already has its side data keeps it.
func (t *Radix) insertSideData(c *Claim, oldEnd, firstNew int) {
	switch tip := c.tip; {
	case t.hasWindows:
		t.insertWindows(c, oldEnd, firstNew)
	case tip != &t.root && !tip.side.isPresent:
		c.side.numStates--
		t.sidePool.allocateData(tip, t.clock)
		switch t.StatesPerPath {
		case OneState:
			t.dropEarlierStates(tip)
		case TwoStates:
			t.dropExcessStates(tip)
		}
	}

	t.touchSideData(c.tip)
	t.lockSideData(c, c.tip)
}

// insertWindows gives window tokens to the nodes from where the claim's own windows begin, and splits a node there. It
// also splits the last window off a new leaf, so that the claim's lock covers no more than that window.
//
// split returns the upper part, with the earlier tokens. SGLang counts the insert as a hit (for LFU and SLRU) only on
// the lowest part, so each upper part gives one hit back.
func (t *Radix) insertWindows(c *Claim, oldEnd, firstNew int) {
	from := max(oldEnd, c.side.retiredTokens)
	now := t.clock
	for n := c.tip; n.to > from; n = n.parent {
		if n.side.isPresent {
			continue
		}
		if n.from < from {
			t.split(n, from).hits--
		}
		t.sidePool.allocateData(n, now)
	}

	if lastWindowStart := c.tip.to - t.Up(t.sidePool.windowTokens); lastWindowStart > max(from, firstNew) {
		t.split(c.tip, lastWindowStart).hits--
	}
}

// dropEarlierStates frees the states of tip's ancestors, except locked ones and those at forks (SGLang 1.0.1
// MambaComponent._evict_excess_path_states).
func (t *Radix) dropEarlierStates(tip *Prefix) {
	for n := tip.parent; n != &t.root; n = n.parent {
		if n.side.locks == 0 && n.numChildren == 1 {
			t.sidePool.freeData(n)
		}
	}
}

// dropExcessStates frees the states of tip's ancestors, from the root on, until its path has two. It spares locked
// states, and the last state at or before each fork (SGLang 1.0.2 MambaComponent._evict_excess_path_states).
func (t *Radix) dropExcessStates(tip *Prefix) {
	droppable := make([]*Prefix, 0, 8) // the deepest first
	numStates := 1
	servesFork := false
	for n := tip.parent; n != &t.root; n = n.parent {
		servesFork = servesFork || n.numChildren > 1
		if !n.side.isPresent {
			continue
		}

		numStates++
		if n.side.locks == 0 && !servesFork {
			droppable = append(droppable, n)
		}
		servesFork = false
	}

	for i := len(droppable) - 1; i >= 0 && numStates > 2; i-- {
		t.sidePool.freeData(droppable[i])
		numStates--
	}
}
