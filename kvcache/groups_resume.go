package kvcache

import "slices"

// resumeBlocks is a hash table of the cached blocks of all sliding windows and Mamba states. A block's key is the hash
// of the prefix that it ends. A [groupSpec] registers a block in all its groups at once, as one set with a copy for
// each group. The copies are evicted one by one, and the set is removed with its last copy. Content that is computed
// twice has two sets, and a lookup takes each group's oldest copy.
type resumeBlocks struct {
	sets    []copySet
	shift   int     // copy i of set s has the number s<<shift + i
	uses    []int32 // by copy: its references; 0: evicted; below 0: evictable, see [evictableCopy]
	buckets []int32 // hash chains of sets, newest first; the length is a power of two
	unused  []int32 // free sets
}

// copySet is one registration of the block that ends a prefix.
type copySet struct {
	key        uint64
	prev, next int32 // neighbours in its bucket's chain; 0: none
	left       int32 // copies that are not evicted
	step       int   // the step that registered it; a state cannot be hit in that step
}

func (r *resumeBlocks) bucket(key uint64) *int32 { return &r.buckets[int(key>>32)&(len(r.buckets)-1)] }

// add registers a set, each of whose copies has one reference, and returns the number of its first copy.
func (r *resumeBlocks) add(key uint64, groups int) int32 {
	if len(r.unused) == 0 {
		r.grow()
	}
	s := r.unused[len(r.unused)-1]
	r.unused = r.unused[:len(r.unused)-1]
	r.sets[s] = copySet{key: key, left: int32(groups)}
	r.link(s)
	uses := r.uses[s<<r.shift:][:groups]
	for i := range uses {
		uses[i] = 1
	}
	return s << r.shift
}

// link makes a set the first of its bucket. Set 0 is a dummy that ends all chains, so link and unlink need not test for
// the end. Such a test would wait for the bucket, which is rarely in the processor's cache.
func (r *resumeBlocks) link(s int32) {
	set := &r.sets[s]
	head := r.bucket(set.key)
	set.prev = 0
	set.next = *head
	*head = s
	r.sets[set.next].prev = s
}

// unlink forgets a set whose copies are all evicted.
func (r *resumeBlocks) unlink(s int32) {
	set := &r.sets[s]
	r.sets[set.next].prev = set.prev
	if set.prev == 0 {
		*r.bucket(set.key) = set.next
	} else {
		r.sets[set.prev].next = set.next
	}
	r.unused = append(r.unused, s)
}

// grow doubles the room for sets.
func (r *resumeBlocks) grow() {
	had := len(r.sets)
	old := r.buckets
	more := max(had, 16)
	r.sets = append(r.sets, make([]copySet, more)...)
	r.uses = append(r.uses, make([]int32, more<<r.shift)...)
	r.unused = slices.Grow(r.unused, had+more)
	for s := had + more - 1; s >= max(had, 1); s-- {
		r.unused = append(r.unused, int32(s))
	}
	r.buckets = make([]int32, 2*len(r.sets))
	for _, s := range old { // rehash each chain from its end, which keeps sets of the same key in order
		for r.sets[s].next != 0 {
			s = r.sets[s].next
		}
		for s != 0 { // oldest first
			newer := r.sets[s].prev
			r.link(s)
			s = newer
		}
	}
}

// with yields the sets that have a key, newest first.
func (r *resumeBlocks) with(key uint64) func(func(int32) bool) {
	return func(yield func(int32) bool) {
		for s := *r.bucket(key); s != 0; s = r.sets[s].next {
			if r.sets[s].key == key && !yield(s) {
				return
			}
		}
	}
}

// oldest returns the oldest copy of a block in one group of its spec, or none.
func (r *resumeBlocks) oldest(key uint64, group int) int32 {
	found := none
	for s := range r.with(key) {
		if c := s<<r.shift + int32(group); r.uses[c] != 0 {
			found = c
		}
	}
	return found
}

// appendOldest appends the result of oldest for each group of a spec.
func (r *resumeBlocks) appendOldest(dst []int32, key uint64, groups int) []int32 {
	for range groups {
		dst = append(dst, none)
	}
	found := dst[len(dst)-groups:]
	for s := range r.with(key) {
		first := s << r.shift
		for group, uses := range r.uses[first:][:groups] {
			if uses != 0 {
				found[group] = first + int32(group)
			}
		}
	}
	return dst
}

// complete reports whether all groups of a spec have the block with the key.
func (r *resumeBlocks) complete(key uint64, groups int) bool {
	left := 0
	for s := range r.with(key) {
		if int(r.sets[s].left) == groups {
			return true
		}
		left += int(r.sets[s].left)
	}
	// No set is whole, but several together may still have a copy for each group.
	var stack [8]int32
	return left >= groups && !slices.Contains(r.appendOldest(stack[:0], key, groups), none)
}

// addSet registers the content of a table's entry i in all groups of a spec.
func (g *Groups) addSet(specIndex int, t *Table, i int) (set int32) {
	spec := &g.specs[specIndex]
	r := &t.rows[specIndex]
	key := spec.key(t, i)
	set = g.resume.add(key, spec.groups) >> g.resume.shift
	g.resume.sets[set].step = g.step
	if spec.state && !g.DetachedCheckpoints { // in vLLM 0.35, older copies cannot be hit in this step either
		for s := range g.resume.with(key) {
			g.resume.sets[s].step = g.step
		}
	}
	r.tip = max(r.tip, (i+1)*spec.size)
	return set
}

// cache registers entry i, which the table holds, and returns the new set.
func (g *Groups) cache(specIndex int, t *Table, i int) (set int32) {
	spec := &g.specs[specIndex]
	r := &t.rows[specIndex]
	set = g.addSet(specIndex, t, i)
	first := set << g.resume.shift
	r.cached = append(r.cached, i)
	for group := range int32(spec.groups) {
		r.copies = append(r.copies, first+group)
	}
	// Keep cached and copies in ascending order. A decode state is cached late, and can lie before a periodic one.
	for at := len(r.cached) - 1; at > 0 && r.cached[at-1] > i; at-- {
		r.cached[at] = r.cached[at-1]
		r.cached[at-1] = i
		for k := at * spec.groups; k < (at+1)*spec.groups; k++ {
			r.copies[k-spec.groups], r.copies[k] = r.copies[k], r.copies[k-spec.groups]
		}
	}
	return set
}

// refer adds a reference to a copy, and makes it active if it was evictable.
func (g *Groups) refer(c int32) {
	uses := &g.resume.uses[c]
	if *uses < 0 {
		*uses = 0
		g.pool.activate(1)
	}
	*uses++
}

// release frees the blocks of a row's entries before entry below. Cached ones become evictable, last block first.
func (g *Groups) release(spec *groupSpec, r *row, below int) {
	n := r.dropBelow(below)
	if n == 0 {
		return
	}
	cached := 0
	for cached < len(r.cached) && r.cached[cached] < below {
		cached++
	}
	g.pool.Shrink(int32(spec.groups * (n - cached))) // blocks that are not cached are free at once
	if cached == 0 {
		return
	}
	r.keepStorage()
	g.releaseCopies(r.copies[:cached*spec.groups], spec.groups)
	r.cached = r.cached[cached:]
	r.copies = r.copies[cached*spec.groups:]
}

// releaseCopies drops one reference to each of the copies, and queues those that become evictable.
func (g *Groups) releaseCopies(copies []int32, groups int) {
	evictable := g.evictable[released].release(copies, groups, g.resume.uses, g.newMark())
	g.pool.activate(int32(-evictable))
	g.queueForEviction(released, evictable)
}
