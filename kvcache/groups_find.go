package kvcache

// A lookup has two steps. The full-attention groups give the longest prefix that is in the pool's tree. That prefix is
// then shortened until every window and state group has the blocks that a request needs to go on from its end.

// GroupHit is the result of a lookup in [Groups].
type GroupHit struct {
	Tokens int
	Blocks int32 // over all groups
	Idle   int32 // evictable blocks among them
	// Loose counts the evictable blocks whose eviction can lower the request's demand.
	Loose int32
	// Growing means that a decoding request may lengthen the hit.
	Growing bool
	// Fresh means that the pass being scheduled has yet to compute one of its states.
	Fresh bool
}

// Find returns the longest prefix, of at most limit tokens, from which every group can go on. The table t must hold no
// blocks. [Groups.Demand] then counts from the hit, and [Groups.Take] takes the hit.
//
// If full attention alone reaches further, that position becomes the table's junction. The request will cache its
// windows and states there, for the next one with the same prefix.
func (g *Groups) Find(t *Table, limit int) GroupHit {
	longest, growing := g.longest(t, limit)
	if g.firstFull < 0 { // no full attention: the first spec's hit takes its place
		longest = g.resumable(t, longest, g.specs[:1])
	}
	hit := g.resumable(t, longest, g.specs)
	t.junction = 0
	if hit < longest {
		t.junction = longest
	}
	p := g.fullPrefix(t, hit)
	p.Growing = growing || g.Retention != 0 && g.growing > 0 // decodes also cache periodic resume points
	for i := range g.specs {
		spec := &g.specs[i]
		if spec.full {
			continue
		}
		lo, hi := spec.needed(hit)
		for ; lo < hi; lo++ {
			var stack [8]int32
			for _, c := range g.resume.appendOldest(stack[:0], spec.key(t, lo), spec.groups) {
				// A state that this step has registered is not computed yet.
				p.Fresh = p.Fresh || spec.state && g.resume.sets[c>>g.resume.shift].step == g.step
				p.Blocks++
				if g.resume.uses[c] < 0 { // evictable
					p.Idle++
					p.Loose++
				}
			}
		}
	}
	return p
}

// Branch raises the junction of a table after [Groups.Find]: the full groups reach that position with the
// help of a lower tier.
func (g *Groups) Branch(t *Table, position int) { t.junction = max(t.junction, g.floor(position)) }

// FindFull is like [Groups.Find] for a request whose windows and states come from elsewhere; see
// [Groups.Receive].
func (g *Groups) FindFull(t *Table, limit int) GroupHit {
	longest, _ := g.longest(t, limit)
	return g.fullPrefix(t, longest)
}

// Resident returns the tokens that [Groups.Find] would find for the hashes.
func (g *Groups) Resident(hashes []uint64, limit int) int {
	g.Open(&g.probe, hashes, 0, 0, false)
	longest, _ := g.longest(&g.probe, limit)
	return g.resumable(&g.probe, longest, g.specs)
}

// longest returns the longest hit of all full groups.
func (g *Groups) longest(t *Table, limit int) (tokens int, growing bool) {
	if !g.pool.caching {
		return 0, false
	}
	g.pool.evictDeferred()
	limit = min(limit, len(t.hashes)*g.WordSize)
	for i := range g.specs {
		if spec := &g.specs[i]; spec.full {
			h := g.pool.Match(t.rows[i].lease.Words, int32(limit/spec.size))
			limit = int(h.Blocks) * spec.size
			growing = growing || h.Growing
		}
	}
	return g.floor(limit), growing
}

// resumable returns the last position up to hit at which all windows and states among specs are cached.
func (g *Groups) resumable(t *Table, hit int, specs []groupSpec) int {
	for i := 0; i < len(specs); i++ {
		spec := &specs[i]
		if spec.full {
			continue
		}
		lo, hi := spec.needed(hit)
		for lo < hi && g.resume.complete(spec.key(t, lo), spec.groups) {
			lo++
		}
		if lo < hi { // block lo is missing, and every position between its end and hit needs it
			hit = g.floor(lo * spec.size)
			i = -1 // check all specs again at the shorter hit
		}
	}
	return hit
}

// fullPrefix resets the rows of a table to start at a hit, and counts the hit's blocks in the full groups.
func (g *Groups) fullPrefix(t *Table, hit int) GroupHit {
	p := GroupHit{Tokens: hit}
	pool := g.pool
	for i := range g.specs {
		spec := &g.specs[i]
		r := &t.rows[i]
		r.startAtHit(hit / spec.size)
		if !spec.full {
			continue
		}
		h := pool.Match(r.lease.Words, int32(r.length))
		p.Blocks = p.Blocks + h.Blocks
		p.Idle = p.Idle + h.Idle
		// Count the Loose blocks, which are evictable and have a second copy. If the first copy is evicted, the hit
		// moves to the second. Another request may already hold that one, in which case the hit costs no available
		// block.
		for n := h.node; n != root; n = pool.nodes[n].parent {
			if first := &pool.entries[pool.nodes[n].first]; first.data.refs == 0 && first.next != none {
				p.Loose += pool.nodes[n].len()
			}
		}
	}
	return p
}

// Take makes t hold the blocks of the hit that [Groups.Find] has just returned for it.
func (g *Groups) Take(t *Table, hit int) {
	g.takeFull(t)
	for i := range g.specs {
		spec := &g.specs[i]
		r := &t.rows[i]
		if spec.full {
			continue
		}
		lo, hi := spec.needed(hit)
		r.add(lo, hi)
		r.origin = hit
		for ; lo < hi; lo++ {
			r.cached = append(r.cached, lo)
			r.copies = g.resume.appendOldest(r.copies, spec.key(t, lo), spec.groups)
		}
		for _, c := range r.copies {
			g.refer(c)
		}
	}
}

// takeFull makes the table hold the blocks of its hit in the full groups.
func (g *Groups) takeFull(t *Table) {
	t.holds = true
	if t.grows {
		g.growing++
	}
	for i := range g.specs {
		if r := &t.rows[i]; g.specs[i].full {
			g.pool.Take(&r.lease, g.pool.Match(r.lease.Words, int32(r.length)), 0)
		}
	}
}

// received returns the entries [lo, hi) of a window or state that a request needs to compute tokens [from, to).
func (g *Groups) received(spec *groupSpec, from, to int) (lo, hi int) {
	lo, _ = spec.needed(from)
	if spec.state {
		return lo, ceil(to, spec.size) + g.Drafts
	}
	return lo, ceil(to, spec.size)
}

// Receiving returns how many blocks a table holds after [Groups.Receive].
func (g *Groups) Receiving(from, to int) (n int) {
	for i := range g.specs {
		if spec := &g.specs[i]; spec.full {
			n += ceil(to, spec.size)
		} else {
			lo, hi := g.received(spec, from, to)
			n += spec.groups * (hi - lo)
		}
	}
	return n
}

// Receive prepares a table for KV that a load or a transfer will deliver. It takes the hit of [Groups.FindFull], and
// new blocks for all else that the request needs to compute tokens [from, to). If less arrives, a second call, before
// anything is registered, moves the windows and states to the earlier position.
func (g *Groups) Receive(t *Table, from, to int) {
	if !t.holds {
		g.takeFull(t)
	}
	for i := range g.specs {
		spec := &g.specs[i]
		r := &t.rows[i]
		if spec.full {
			g.pool.Grow(int32(max(0, ceil(to, spec.size)-r.length)))
			r.length = max(r.length, ceil(to, spec.size))
			continue
		}
		g.release(spec, r, unbounded) // what a first call has taken
		lo, hi := g.received(spec, from, to)
		r.add(lo, hi)
		r.length = hi
		r.considered = lo
		r.drafting = true
		g.pool.Grow(int32(spec.groups * (hi - lo)))
	}
}
