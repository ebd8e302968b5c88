package kvcache

import "slices"

// Table holds the blocks of one request in all groups. Its storage can be reused through [Groups.Open].
type Table struct {
	hashes       []uint64
	public       int      // leading hashes that routers and cache tiers may learn of
	prefixHashes []uint64 // at i, the hash of hashes[:i+1]; filled on demand
	prompt       int      // tokens
	junction     int      // where the hit in full attention ended, if windows or states cut it shorter; otherwise 0
	grows        bool     // others may look up what it generates
	holds        bool     // it has taken its hit, and is not released yet
	rows         []row    // by spec
}

// row is a request's block table in the groups of one spec. Entry i stands for the tokens of block i. A full group has
// a block for every entry, held through lease. A window or state has blocks only for the entries in held; the others
// are gaps, which vLLM fills with its null block.
type row struct {
	length     int   // entries, including gaps
	considered int   // entries that Register has already cached or skipped
	lease      Lease // the blocks held in a full-attention group

	held   []span  // ascending
	cached []int   // the held entries that are in the cache, ascending
	copies []int32 // for each cached entry, the number of its copy in each group of the spec
	// cached and copies are cut at the front as a window slides. These two keep the whole arrays for reuse.
	allCached []int
	allCopies []int32

	drafting    bool // it has its draft blocks
	keepsFirst  bool // its first entry is a state saved in decode, which stays until a later one replaces it
	checkpoint  int  // position of the last chunk's checkpoint, or 0
	origin, tip int  // positions of the state that it hit and of the deepest that it registered
}

// span is the entries [lo, hi) of a table.
type span struct{ lo, hi int }

// Open prepares t, which holds nothing, for a request. With caching, hashes must cover all tokens that the request can
// reach. public, prompt and grows are as in [Table].
func (g *Groups) Open(t *Table, hashes []uint64, public, prompt int, grows bool) {
	*t = Table{hashes: hashes, public: public, prefixHashes: t.prefixHashes[:0], prompt: prompt, grows: grows, rows: t.rows}
	if t.rows == nil {
		t.rows = make([]row, len(g.specs))
	}
	for i := range t.rows {
		t.rows[i].lease = Lease{Grows: grows}
		if g.specs[i].full && g.pool.caching {
			t.rows[i].lease.Words = g.groupHashes(t, i)
		}
	}
}

// Retains reports whether the pool may refer to the hashes of a table after its request has left.
func (g *Groups) Retains() bool {
	// With one hash per block, the tree uses the table's own hashes; see groupHashes.
	return g.watched() || g.firstFull >= 0 && g.specs[g.firstFull].stride == 1
}

// groupHashes returns one hash for each block of a full group. All full groups share the pool's tree, so each adds its
// own salt. If evictions are watched, the first group's slice carries the request's public hashes in its spare
// capacity. The tree hands that slice back at an eviction, and [Groups.Watch] recovers the public hashes from it.
func (g *Groups) groupHashes(t *Table, specIndex int) []uint64 {
	size := g.specs[specIndex].size
	first := specIndex == g.firstFull
	var public []uint64
	switch {
	case first && g.watched() && t != &g.probe:
		public = t.hashes[:t.public]
	case first && size == g.WordSize:
		return t.hashes
	}
	n := len(t.hashes) * g.WordSize / size
	ofGroup := make([]uint64, n, n+len(public))
	copy(ofGroup[n:cap(ofGroup)], public)
	if first && size == g.WordSize {
		copy(ofGroup, t.hashes)
		return ofGroup
	}
	t.hashPrefixes(len(t.hashes))
	spec := &g.specs[specIndex]
	keys := t.prefixHashes
	for i := range ofGroup {
		ofGroup[i] = keys[(i+1)*spec.stride-1] + spec.salt
	}
	return ofGroup
}

// key identifies entry i of a spec by the prefix that ends with it. A key is odd, so even values can serve as markers.
func (spec *groupSpec) key(t *Table, i int) uint64 {
	n := (i + 1) * spec.stride
	if n > len(t.prefixHashes) {
		t.hashPrefixes(n)
	}
	return (t.prefixHashes[n-1] | 1) + spec.salt
}

// keyAt returns the key of the entry that ends at a position, or 0 for the empty prefix.
func (spec *groupSpec) keyAt(t *Table, position int) uint64 {
	if position == 0 {
		return 0
	}
	return spec.key(t, position/spec.size-1)
}

// hashPrefixes fills the first n prefix hashes.
func (t *Table) hashPrefixes(n int) {
	have := len(t.prefixHashes)
	h := uint64(0x9E3779B97F4A7C15)
	if have > 0 {
		h = t.prefixHashes[have-1]
	}
	t.prefixHashes = slices.Grow(t.prefixHashes, n-have)[:n]
	keys := t.prefixHashes[have:]
	for i, blockHash := range t.hashes[have:n] {
		h = (h ^ blockHash) * 0xD6E8FEB86659FD93
		h ^= h >> 29
		keys[i] = h
	}
}

// startAtHit resets the row for a request whose hit has the given number of entries. The row holds no block yet.
func (r *row) startAtHit(length int) {
	r.keepStorage()
	*r = row{length: length, considered: length, lease: r.lease, held: r.held[:0], cached: r.allCached[:0], copies: r.allCopies[:0]}
}

// keepStorage remembers the largest storage that the row has had.
func (r *row) keepStorage() {
	if cap(r.cached) > cap(r.allCached) {
		r.allCached = r.cached
	}
	if cap(r.copies) > cap(r.allCopies) {
		r.allCopies = r.copies
	}
}

// count returns the number of entries that have a block.
func (r *row) count() (n int) {
	for _, s := range r.held {
		n += s.hi - s.lo
	}
	return n
}

func (r *row) has(i int) bool {
	return slices.ContainsFunc(r.held, func(s span) bool { return s.lo <= i && i < s.hi })
}

// add appends the entries [lo, hi).
func (r *row) add(lo, hi int) {
	switch last := len(r.held) - 1; {
	case lo >= hi:
	case last >= 0 && r.held[last].hi == lo:
		r.held[last].hi = hi
	default:
		r.held = append(r.held, span{lo, hi})
	}
}

// dropBelow removes the entries before i and returns how many there were.
func (r *row) dropBelow(i int) (n int) {
	for len(r.held) > 0 && r.held[0].lo < i {
		s := &r.held[0]
		n += min(s.hi, i) - s.lo
		s.lo = i
		if s.hi <= i {
			r.held = slices.Delete(r.held, 0, 1)
		}
	}
	return n
}

// dropFrom removes the entries from i on, all of which are in the last span.
func (r *row) dropFrom(i int) {
	last := len(r.held) - 1
	r.held[last].hi = i
	if r.held[last].lo >= i {
		r.held = r.held[:last]
	}
}

// Held returns the number of blocks that a table refers to.
func (g *Groups) Held(t *Table) (n int) {
	for i := range g.specs {
		if spec := &g.specs[i]; spec.full {
			n += t.rows[i].length
		} else {
			n += spec.groups * t.rows[i].count()
		}
	}
	return n
}

// Spare returns the most blocks that a decoding request can give back, net, in later passes. It keeps at least one
// state in each state group. A window keeps its reach, the lag tokens that are in flight, and the new token.
func (g *Groups) Spare(t *Table, lag int) (n int) {
	for i := range g.specs {
		switch spec := &g.specs[i]; {
		case spec.state:
			n += spec.groups * max(0, t.rows[i].count()-1)
		case !spec.full:
			n += spec.groups * max(0, t.rows[i].count()-ceil(spec.reach+lag+1, spec.size))
		}
	}
	return n
}
