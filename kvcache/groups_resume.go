package kvcache

import (
	"maps"
	"slices"
)

// resumeBlocks are the cached blocks of a band of windows or states. Each copy is an entry of the
// pool, so that all groups share one eviction order. Such an entry has the node resumeNode; its
// blocks field is the band, and its lease field the place in first.
type resumeBlocks struct {
	index    map[uint64]int32 // from the key of a prefix to its content
	contents []content
	first    []int32 // for each content and group, the oldest copy
	unused   []int32 // contents
	// lineage maps, for each group, the key of a state to rootState, extendedState, or the key of its
	// predecessor.
	lineage []map[uint64]uint64
}

// content is the block that ends a prefix.
type content struct {
	key    uint64
	groups int // that have a copy
	step   int // of its last registration
}

const resumeNode int32 = -2

// These marks are even, unlike keys.
const (
	rootState     = 0
	extendedState = 2
)

// copies returns the oldest copy of a content in each group.
func (b *band) copies(c int32) []int32 { return b.first[int(c)*b.groups:][:b.groups] }

// complete reports whether all groups have the block with the key.
func (b *band) complete(key uint64) bool {
	c, ok := b.index[key]
	return ok && b.contents[c].groups == b.groups
}

// content returns the content with the key, which it adds if necessary.
func (b *band) content(key uint64) int32 {
	c, ok := b.index[key]
	if ok {
		return c
	}
	if n := len(b.unused); n > 0 {
		c, b.unused = b.unused[n-1], b.unused[:n-1]
	} else {
		c, b.contents = int32(len(b.contents)), append(b.contents, content{})
		for range b.groups {
			b.first = append(b.first, none)
		}
	}
	if b.index == nil {
		b.index = map[uint64]int32{}
	}
	b.index[key], b.contents[c] = c, content{key: key}
	return c
}

// cache registers entry i of a table in all groups of a band.
func (g *Groups) cache(band int, t *Table, i int) {
	p, b, r := g.pool, &g.bands[band], &t.rows[band]
	c := b.content(g.key(t, (i+1)*b.size))
	b.contents[c].step = g.step
	r.tip = max(r.tip, (i+1)*b.size)
	at := len(r.cached)
	for at > 0 && r.cached[at-1] > i { // a decode state can lie before a periodic one
		at--
	}
	r.cached = slices.Insert(r.cached, at, i)
	r.entries = append(r.entries, b.copies(c)...)
	copy(r.entries[(at+1)*b.groups:], r.entries[at*b.groups:])
	for group := range b.groups {
		place := int(c)*b.groups + group
		e := p.newEntry(resumeNode, blockCopy{refs: 1, lease: uint32(place), blocks: int32(band)})
		r.entries[at*b.groups+group] = e
		link := &b.first[place]
		if *link == none {
			b.contents[c].groups++
		}
		for *link != none {
			link = &p.entries[*link].next
		}
		*link = e
	}
}

// refer adds a reference to a copy.
func (g *Groups) refer(e int32) {
	data := &g.pool.entries[e].data
	if data.refs == 0 {
		g.unlist(e)
		g.pool.activate(1)
	}
	data.refs++
}

// unlist takes an idle copy out of the eviction order.
func (g *Groups) unlist(e int32) {
	if e == g.demoted {
		g.demoted = g.pool.entries[e].older
	}
	g.pool.unlink(&g.pool.unused, e)
}

// release frees the entries of a row before the given one, group by group and last block first.
func (g *Groups) release(b *band, r *row, below int) {
	n := r.dropBelow(below)
	if n == 0 {
		return
	}
	cached, _ := slices.BinarySearch(r.cached, below)
	p := g.pool
	p.Shrink(int32(b.groups * (n - cached)))
	for group := range b.groups {
		for i := cached - 1; i >= 0; i-- {
			e := r.entries[i*b.groups+group]
			p.entries[e].data.refs--
			if p.entries[e].data.refs == 0 {
				p.activate(-1)
				p.push(&p.unused, e)
			}
		}
	}
	r.cached, r.entries = slices.Delete(r.cached, 0, cached), slices.Delete(r.entries, 0, cached*b.groups)
}

// evict drops an idle copy.
func (g *Groups) evict(e int32) {
	p := g.pool
	b, place := &g.bands[p.entries[e].data.blocks], p.entries[e].data.lease
	g.unlist(e)
	link := &b.first[place]
	for *link != e {
		link = &p.entries[*link].next
	}
	*link = p.entries[e].next
	p.freeEntry(e)
	p.idle--
	if b.first[place] != none {
		return
	}
	c := place / uint32(b.groups)
	b.contents[c].groups--
	if b.contents[c].groups == 0 {
		delete(b.index, b.contents[c].key)
		b.unused = append(b.unused, int32(c))
	}
}

// oldest returns the oldest copy of a block in one group, or none.
func (b *band) oldest(key uint64, group int) int32 {
	if c, ok := b.index[key]; ok {
		return b.copies(c)[group]
	}
	return none
}

// supersede notes that a request went on from the state origin and left the state tip. The state
// before origin is then evicted first, unless it began the conversation or requests branch there.
func (g *Groups) supersede(b *band, origin, tip, junction uint64) {
	g.pool.settle()
	for len(b.lineage) < b.groups {
		b.lineage = append(b.lineage, map[uint64]uint64{})
	}
	for group, lineage := range b.lineage {
		delete(lineage, junction)
		if tip == 0 || tip == origin || tip == junction {
			continue
		}
		if older, known := lineage[origin]; !known || older == extendedState {
			delete(lineage, origin)
			lineage[tip] = rootState
		} else {
			lineage[origin], lineage[tip] = extendedState, origin
			if lineage[older] != rootState {
				g.demote(b.oldest(older, group))
			}
			delete(lineage, older)
		}
		if len(lineage) > int(g.pool.size)+1 { // vLLM counts its null block
			maps.DeleteFunc(lineage, func(key, _ uint64) bool { return b.oldest(key, group) == none })
		}
	}
}

// demote moves a copy, if it exists and is idle, before all blocks that have not been demoted.
func (g *Groups) demote(e int32) {
	p := g.pool
	if e == none || p.entries[e].data.refs > 0 {
		return
	}
	g.unlist(e)
	if g.demoted == none {
		p.pushFront(&p.unused, e)
	} else {
		p.pushAfter(&p.unused, g.demoted, e)
	}
	g.demoted = e
}
