package kvcache

import (
	"maps"
	"math"
)

// Window and state blocks share the pool's eviction order with the blocks of full attention, but are not in its tree.
// Their evictable copies wait in two queues of their own. In the pool's order, one placeholder entry stands for each
// run of consecutive places of a queue. A placeholder has the node resumeNode, and reuses the fields of [blockCopy]:
// lease says which queue it stands for, and blocks for how many places.

const resumeNode int32 = -2

const (
	released      = iota // in order of release, among the pool's other blocks
	deprioritized        // before all else, oldest first
)

// evictableCopy is a place in a queue. A release writes a fresh negative mark both here and into resumeBlocks.uses of
// the copy. A hit overwrites the mark in uses. The two then differ, which voids the place without a search of the
// queue.
type evictableCopy struct{ copy, mark int32 }

// evictableQueue is a first-in, first-out queue. The places before head have been passed.
type evictableQueue struct {
	copies []evictableCopy
	head   int
}

// release drops one reference to each of the copies, which are listed entry by entry with one for each group. It goes
// group by group, last entry first. It queues the copies that lose their last reference, and returns their number.
func (q *evictableQueue) release(copies []int32, groups int, uses []int32, mark int32) (n int) {
	if cap(q.copies)-len(q.copies) < len(copies) {
		q.makeRoom(len(copies))
	}
	room := q.copies[len(q.copies):][:len(copies)]
	for last := len(copies) - groups; last < len(copies); last++ {
		for i := last; i >= 0; i -= groups {
			c := copies[i]
			uses[c]--
			if uses[c] == 0 {
				uses[c] = mark
				room[n] = evictableCopy{c, mark}
				n++
			}
		}
	}
	q.copies = q.copies[:len(q.copies)+n]
	return n
}

// makeRoom drops the places before the head. It leaves room for n new places, plus half as many as remain.
func (q *evictableQueue) makeRoom(n int) {
	left := q.copies[q.head:]
	to := q.copies[:0]
	if cap(to) < len(left)+len(left)/2+n {
		to = make([]evictableCopy, 0, 2*(len(left)+n))
	}
	q.copies = append(to, left...)
	q.head = 0
}

// newMark returns a negative number that no place in a queue has.
func (g *Groups) newMark() int32 {
	g.marks = g.marks%math.MaxInt32 + 1
	return -g.marks
}

// queueForEviction puts the newest n items of a queue into the pool's eviction order.
func (g *Groups) queueForEviction(queue uint32, n int) {
	p := g.pool
	e := g.pool.evictionQueue.newest
	if queue == deprioritized {
		e = p.evictionQueue.oldest
	}
	switch {
	case n == 0:
	case e != none && p.entries[e].node == resumeNode && p.entries[e].data.lease == queue:
		// The entry at that end of the order stands for this queue already.
		p.entries[e].data.blocks += int32(n)
	case queue == deprioritized:
		p.pushFront(&p.evictionQueue, p.newEntry(resumeNode, blockCopy{lease: queue, blocks: int32(n)}))
	default:
		p.push(&p.evictionQueue, p.newEntry(resumeNode, blockCopy{lease: queue, blocks: int32(n)}))
	}
	// A copy has at most one valid place. So once the queue is over twice as long as there are copies, most are void.
	if q := &g.evictable[queue]; len(q.copies)-q.head > 2*len(g.resume.uses)+len(p.entries)/2 {
		g.compact(queue)
	}
}

// evict drops at most n of the copies for which e, a placeholder at the front of the pool's eviction order, stands.
func (g *Groups) evict(e, n int32) {
	p := g.pool
	data := &g.pool.entries[e].data
	q := &g.evictable[data.lease]
	places := q.copies[q.head:][:data.blocks]
	r := &g.resume
	uses := r.uses
	sets := r.sets
	shift := r.shift & 31 // the mask spares the loop a check for oversized shifts
	watched := len(g.watcher.blocks) > 0
	passed := 0
	left := n
	for ; left > 0 && passed < len(places); passed++ {
		c := places[passed]
		if uses[c.copy] != c.mark { // a void place
			continue
		}
		uses[c.copy] = 0
		left--
		set := &sets[c.copy>>shift]
		set.left--
		if set.left == 0 {
			r.unlink(c.copy >> shift)
		}
		if watched {
			g.noteDropped(c.copy)
		}
	}
	p.evictable = p.evictable - (n - left)
	q.head = q.head + passed
	data.blocks = data.blocks - int32(passed)
	if data.blocks == 0 {
		p.unlink(&p.evictionQueue, e)
		p.freeEntry(e)
	}
}

// compact removes the void places of a queue, which pile up while nothing is evicted.
func (g *Groups) compact(queue uint32) {
	p := g.pool
	q := &g.evictable[queue]
	kept := q.copies[:0]
	for e, next := p.evictionQueue.oldest, none; e != none; e = next {
		next = p.entries[e].newer
		data := &p.entries[e].data
		had := len(kept)
		if p.entries[e].node != resumeNode || data.lease != queue {
			continue
		}
		for _, c := range q.copies[q.head:][:data.blocks] {
			if g.resume.uses[c.copy] == c.mark {
				kept = append(kept, c)
			}
		}
		q.head = q.head + int(data.blocks)
		data.blocks = int32(len(kept) - had)
		if data.blocks == 0 {
			p.unlink(&p.evictionQueue, e)
			p.freeEntry(e)
		}
	}
	q.copies = kept
	q.head = 0
}

// A lineage links the states of a conversation, each to the one before it (see groupSpec.lineage). These values
// stand in for such a link. They are even, unlike keys.
const (
	rootState     = 0 // the state begins a conversation or a branch
	extendedState = 2 // a request has already gone on from the state
)

// supersede notes that a request went on from the state origin and left the state tip; all three arguments are keys.
// The conversation is unlikely to return to the state before origin, so that state is evicted first. It is spared if it
// is a junction or if requests have branched there (vLLM 0.35 _deprioritize_superseded_state).
func (g *Groups) supersede(spec *groupSpec, origin, tip, junction uint64) {
	g.pool.evictDeferred()
	for len(spec.lineage) < spec.groups {
		spec.lineage = append(spec.lineage, map[uint64]uint64{})
	}
	for group, lineage := range spec.lineage {
		if junction != 0 {
			delete(lineage, junction)
		}
		if tip == 0 || tip == origin || tip == junction {
			continue
		}
		if older, known := lineage[origin]; !known || older == extendedState { // a new conversation, or a branch
			delete(lineage, origin)
			lineage[tip] = rootState
		} else {
			lineage[origin] = extendedState
			lineage[tip] = origin
			if lineage[older] != rootState { // a spared state has been deleted from the map, and so reads as rootState
				g.deprioritize(g.resume.oldest(older, group))
			}
			delete(lineage, older)
		}
		if len(lineage) > int(g.pool.size)+1 { // forget evicted states; the 1 is vLLM's null block
			maps.DeleteFunc(lineage, func(key, _ uint64) bool { return g.resume.oldest(key, group) == none })
		}
	}
}

// deprioritize moves a copy, if it exists and is evictable, before all blocks that have not been deprioritized.
func (g *Groups) deprioritize(c int32) {
	if c == none || g.resume.uses[c] > 0 {
		return
	}
	g.resume.uses[c] = 1 // take a reference, and release it into the other queue
	g.queueForEviction(deprioritized, g.evictable[deprioritized].release([]int32{c}, 1, g.resume.uses, g.newMark()))
}
