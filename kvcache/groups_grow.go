package kvcache

import "slices"

// For each pass of a request, the scheduler calls Trim to release the windows and states that are behind it, Grow to
// take blocks for its chunk, and Register to cache them. Full attention caches every block. Windows and states are
// cached only at the few positions at which a later request is likely to resume.

// Chunk is the tokens [Start, End) that a request computes in one pass. Its prefill ends at Last.
type Chunk struct{ Start, End, Last int }

// Cut returns where a chunk must end so that its Mamba states can be cached. A pass leaves only the state at the
// chunk's end and at most one checkpoint inside. So a chunk ends at a block boundary, and does not run past a point
// from which another request may resume. known is the request's length, and widest the largest chunk that the settings
// allow (vLLM 0.35 Scheduler._mamba_block_aligned_split; docs/design/hybrid.md 5).
func (g *Groups) Cut(t *Table, c Chunk, known, widest int) int {
	if !g.aligns || c.Start >= c.Last { // no states are cached, or the request only decodes
		return c.End
	}
	end := c.End
	canAlign := g.floor(end) > c.Start || g.unit <= widest // false if chunks are too small ever to span a block
	if end < c.Last && canAlign {
		end = g.floor(end)
	}
	stopAt := func(position int) {
		if position > c.Start {
			end = min(end, position)
		}
	}
	stopAt(t.junction)                     // where the request's hit in full attention ended
	stopAt(ceil(c.Start, g.unit) * g.unit) // the next boundary, if the chunk starts between two
	longEnough := g.DetachedCheckpoints || c.Last-c.Start > g.unit
	checkpointSavesLast := c.End >= c.Last && c.Start%g.unit == 0 && longEnough
	if !checkpointSavesLast {
		stopAt(g.floor(known - 1)) // the last boundary that a request with the same tokens could hit
	}
	return max(end, c.Start)
}

// demand returns how many new blocks a chunk takes in each group of a spec.
func (g *Groups) demand(spec *groupSpec, t *Table, r *row, c Chunk) int {
	if !spec.state {
		return max(0, ceil(min(c.End+g.Lookahead, g.MaxLen), spec.size)-r.length)
	}
	most := 1 + min(1, g.checkpoint(spec, t, c)) // the running state, and a checkpoint if there is one
	if !r.drafting {                             // the blocks for drafts are taken once, and then move along
		most += g.Drafts
	}
	return max(0, min(ceil(c.End, spec.size)+g.Drafts-r.length, most))
}

// Demand returns how many new blocks a chunk takes.
func (g *Groups) Demand(t *Table, c Chunk) (n int) {
	for i := range g.specs {
		n += g.specs[i].groups * g.demand(&g.specs[i], t, &t.rows[i], c)
	}
	return n
}

// WholeDemand returns the new blocks that admission asks for under scheduler_reserve_full_isl. c must be all that is
// left of the request's known tokens. A window asks for no more than its widest extent, and a state for one chunk.
func (g *Groups) WholeDemand(t *Table, c Chunk) (n int) {
	for i := range g.specs {
		switch spec, r := &g.specs[i], &t.rows[i]; {
		case spec.full:
			n += max(0, ceil(c.End, spec.size)-r.length)
		case spec.state:
			n += spec.groups * g.demand(spec, t, r, c)
		default:
			n += spec.groups * max(0, min(ceil(c.End, spec.size), g.widest(spec, g.MaxLen))-r.length)
		}
	}
	return n
}

// Grow takes the blocks of a chunk. It panics if too few are available.
func (g *Groups) Grow(t *Table, c Chunk) {
	total := 0
	for i := range g.specs {
		spec := &g.specs[i]
		r := &t.rows[i]
		n := g.demand(spec, t, r, c)
		total += spec.groups * n
		switch {
		case spec.full:
			r.length += n
		case spec.state:
			g.growState(spec, t, r, c)
		default:
			r.add(r.length, r.length+n)
			r.length += n
		}
	}
	g.pool.Grow(int32(total))
}

// growState adds a chunk's entries to the row of a state group: one for the state at the chunk's end, one before it if
// the request holds a checkpoint, and after it the draft blocks. The other entries that the chunk covers get no block.
func (g *Groups) growState(spec *groupSpec, t *Table, r *row, c Chunk) {
	r.checkpoint = g.checkpoint(spec, t, c)
	top := ceil(c.End, spec.size)
	if top+g.Drafts <= r.length {
		return
	}
	if r.drafting && g.Drafts > 0 { // move the draft blocks from their old entries to the new end
		r.length -= g.Drafts
		r.dropFrom(r.length)
	}
	first := top - 1
	if r.checkpoint > 0 && !g.DetachedCheckpoints {
		first--
	}
	r.add(max(first, r.length), top+g.Drafts)
	r.length = top + g.Drafts
	r.drafting = true
}

// decodeState returns the entry of the decode state, or -1 if there is none. That is the last state which decoding has
// completed within the settled tokens (see [Groups.Trim]). A request keeps it, and caches it when it leaves, for the
// conversation's next turn. With a negative Retention every state is cached anyway.
func (g *Groups) decodeState(spec *groupSpec, t *Table, settled int) int {
	if !spec.state || !g.aligns || g.Retention < 0 {
		return -1
	}
	if i := settled/spec.size - 1; i >= t.prompt/spec.size {
		return i
	}
	return -1
}

// Trim releases the blocks that a request no longer needs. settled counts its computed tokens that are
// not in flight (vLLM remove_skipped_blocks).
func (g *Groups) Trim(t *Table, settled int) {
	for i := range g.specs {
		spec := &g.specs[i]
		if spec.full {
			continue
		}
		r := &t.rows[i]
		below := g.decodeState(spec, t, settled) // entries before this one are released
		switch {
		case below < 0: // no decode state: keep only what the next token needs
			below, _ = spec.needed(settled)
		case !g.DetachedCheckpoints: // vLLM 0.35 releases all before the decode state
		case r.has(below): // vLLM 0.36 does so only if the request has a block for that state
			r.keepsFirst = true
		case r.keepsFirst: // it has none, so the older decode state stays (vLLM 0.36 _decode_resume_blocks)
			continue
		}
		g.release(spec, r, below)
	}
}

// Register caches blocks among a request's first tokens: all in full groups, and in the others those
// that a resume point needs. hashable counts the tokens whose blocks have a known identity.
func (g *Groups) Register(t *Table, tokens, hashable int) {
	g.watcher.news = g.watcher.news[:0]
	if !g.pool.caching {
		return
	}
	tokens = min(g.floor(tokens), hashable)
	for i := range g.specs {
		switch spec, r := &g.specs[i], &t.rows[i]; {
		case tokens < (r.considered+1)*spec.size: // no further block is full
		case spec.full:
			r.considered = quo(tokens, spec.size)
			if i == g.firstFull && g.watched() {
				g.noteBlocks(spec, t, int(r.lease.registered), r.considered)
			}
			g.pool.Register(&r.lease, int32(r.considered))
		default:
			g.registerResumable(i, t, quo(tokens, spec.size))
		}
	}
}

// registerResumable caches those new entries of a window or state, before entry upTo, that a later request needs in
// order to resume. The resume points are the last boundary before the prompt's end, the junction (where the hit in full
// attention ended), the last boundary up to the prompt's end, and each multiple of Retention (docs/design/hybrid.md 3).
func (g *Groups) registerResumable(specIndex int, t *Table, upTo int) {
	spec := &g.specs[specIndex]
	r := &t.rows[specIndex]
	from := r.considered
	r.considered = upTo
	if r.checkpoint > 0 && g.DetachedCheckpoints {
		g.cacheDetached(specIndex, t)
	}
	if g.Retention == 0 && from*spec.size >= max(t.prompt, t.junction) { // all points lie before the new entries
		return
	}
	var points [3]span // the entries that each of the first three points needs
	for i, position := range [...]int{t.prompt - 1, t.junction, t.prompt} {
		points[i].lo, points[i].hi = spec.needed(g.floor(position))
	}
	if spec.state && r.checkpoint == g.floor(t.prompt) { // the checkpoint of a preempted and resumed request does not count
		points[2] = span{}
	}
	if g.Retention == 0 { // skip the blocks of a long chunk that come before all points
		first := upTo
		for _, p := range points {
			if p.hi > from {
				first = min(first, p.lo)
			}
		}
		from = max(from, first)
	}
	for _, s := range r.held {
		for i := max(s.lo, from); i < min(s.hi, upTo); i++ {
			atPoint := slices.ContainsFunc(points[:], func(p span) bool { return p.lo <= i && i < p.hi })
			if !atPoint && !g.retained(spec, i) {
				continue
			}
			if set := g.cache(specIndex, t, i); g.watched() { // routers and tiers learn of a point with its last entry
				periodic := g.Retention != 0 && (i+1)*spec.size%max(g.Retention, g.unit) == 0
				endsPoint := periodic || slices.ContainsFunc(points[:], func(p span) bool { return p.hi == i+1 })
				g.noteResumable(specIndex, t, i, set, endsPoint)
			}
		}
	}
}

// retained reports whether a periodic resume point needs entry i.
func (g *Groups) retained(spec *groupSpec, i int) bool {
	if g.Retention == 0 {
		return false
	}
	every := max(g.Retention, g.unit)
	nextPoint := ceil((i+1)*spec.size, every) * every
	lo, hi := spec.needed(g.floor(nextPoint))
	return lo <= i && i < hi
}

// Release frees all blocks of a table, group by group and last block first. It first caches the decode state (see
// decodeState). If the request has finished normally, an older state of its conversation is marked for early eviction.
func (g *Groups) Release(t *Table, settled, hashable int, finished bool) {
	for i := range g.specs {
		spec := &g.specs[i]
		r := &t.rows[i]
		if spec.full {
			g.pool.Release(&r.lease, int32(r.length), 0)
			continue
		}
		last := g.decodeState(spec, t, settled)
		if r.has(last) && !slices.Contains(r.cached, last) && (last+1)*spec.size <= hashable {
			g.cache(i, t, last)
		}
		if finished && spec.state && g.aligns {
			g.supersede(spec, spec.keyAt(t, r.origin), spec.keyAt(t, r.tip), spec.keyAt(t, t.junction))
		}
		g.dropDetached(spec, t)
		g.release(spec, r, unbounded)
	}
	t.holds = false
	if t.grows {
		g.growing--
	}
}
