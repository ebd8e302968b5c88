package kvcache

// Routers and cache tiers know nothing of KV cache groups. So they are told of the blocks of one group only, the
// watched one: the first of full attention, or else the first of all. A group's block may span several of the request's
// hashes (its stride), so reports are converted to ranges of those hashes. They cover only the public hashes: those of
// the prompt, and of an output that others may look up.

// watcher is the state of a [Groups] that reports its blocks.
type watcher struct {
	evicted func(hashes []uint64, lo, hi int32, step int)
	news    []News
	blocks  []watchedBlock // what to report when a set is evicted; only in a model without full attention
}

// watchedBlock is the range hashes[lo:hi] that a set covers. It is zero for the sets of specs that are not watched.
type watchedBlock struct {
	hashes []uint64
	lo, hi int32
}

// News is a result of [Groups.Register]: hashes [Lo, Hi) are cached or, if Resumes is set, so are the
// windows and states with which a request can go on after them.
type News struct {
	Lo, Hi  int32
	Resumes bool
}

// Watch is like [Pool.Watch], and switches [Groups.News] on. It must precede the first request.
func (g *Groups) Watch(evicted func(hashes []uint64, lo, hi int32, step int)) {
	g.watcher.evicted = evicted
	if g.firstFull < 0 {
		g.pool.Watch(evicted) // the pool then evicts step by step
		return
	}
	stride := int32(g.specs[g.firstFull].stride)
	g.pool.Watch(func(ofGroup []uint64, lo, hi int32, step int) {
		hashes := ofGroup[len(ofGroup):cap(ofGroup)] // groupHashes has put the public hashes in the spare capacity
		lo = lo * stride
		hi = min(hi*stride, int32(len(hashes)))
		if lo < hi {
			evicted(hashes, lo, hi, step)
		}
	})
}

func (g *Groups) watched() bool { return g.watcher.evicted != nil }

// News returns what the last call of [Groups.Register] has cached, blocks first.
func (g *Groups) News() []News { return g.watcher.news }

// noteBlocks adds entries [lo, hi) of the watched spec to the news.
func (g *Groups) noteBlocks(spec *groupSpec, t *Table, lo, hi int) {
	w := &g.watcher
	n := News{Lo: int32(lo * spec.stride), Hi: int32(min(hi*spec.stride, t.public))}
	switch {
	case n.Lo >= n.Hi:
	case len(w.news) > 0 && w.news[0].Resumes: // blocks go before resume points
		w.news = append(w.news, w.news[0])
		w.news[0] = n
	case len(w.news) > 0 && w.news[len(w.news)-1].Hi == n.Lo: // it continues the last range
		w.news[len(w.news)-1].Hi = n.Hi
	default:
		w.news = append(w.news, n)
	}
}

// noteResumable notes that entry i of a window or state is cached as a set. resumes says that the entry is the last one
// that a resume point needs, so that the point can be reported.
func (g *Groups) noteResumable(specIndex int, t *Table, i int, set int32, resumes bool) {
	spec := &g.specs[specIndex]
	w := &g.watcher
	end := int32((i + 1) * spec.stride)
	switch {
	case specIndex != g.firstOther || int(end) > t.public: // not reported
	case g.firstFull < 0: // this spec is the watched one
		g.noteBlocks(spec, t, i, i+1)
		w.blocks = append(w.blocks, make([]watchedBlock, len(g.resume.sets)-len(w.blocks))...)
		w.blocks[set] = watchedBlock{t.hashes[:t.public], end - int32(spec.stride), end}
	case resumes:
		w.news = append(w.news, News{end - 1, end, true})
	}
}

// noteDropped reports the eviction of copy c, if it was the last copy of a watched block in the spec's first group.
func (g *Groups) noteDropped(c int32) {
	w := &g.watcher
	set := c >> g.resume.shift
	if int(set) >= len(w.blocks) || c != set<<g.resume.shift {
		return
	}
	if b := w.blocks[set]; b.hashes != nil && g.resume.oldest(g.resume.sets[set].key, 0) == none {
		w.evicted(b.hashes, b.lo, b.hi, g.pool.step)
	}
	w.blocks[set] = watchedBlock{}
}
