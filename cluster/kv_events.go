package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/routing"
)

// eventIndex is a placement's index of GPU caches, built from KV events as in Dynamo's KV router. An instance sends a
// pass's events, including evictions, when the pass ends. The events reach the index lagMs later.
type eventIndex struct {
	dir      *kvcache.Directory // by target
	lagMs    float64
	overlap  []int32 // by target: the last result of Overlap
	withHost []int32 // the same for OverlapWithHost
}

// indexedAtMs is the time that the index records for every block. The real time is not needed, because entries never
// expire, and equal times let the directory join the chunks of a prompt into one node.
const indexedAtMs = 0

// outbox holds an instance's undelivered KV events in pass order.
type outbox struct {
	events []kvEvent
	sent   int // number of leading events whose pass has ended
}

type kvEvent struct {
	engine.BlockEvent
	dueMs float64 // delivery time, set when sent
}

// extendsEviction reports whether e evicts the blocks just ahead of those that the earlier event, before, has evicted.
// Decodes evict a cached prompt block by block from its end, and merging such events saves walks through an index.
func extendsEviction(e, before *engine.BlockEvent) bool {
	bothEvict := e.Kind == engine.Evicted && before.Kind == engine.Evicted
	adjacent := e.Rank == before.Rank && e.To == before.From && e.To > 0
	return bothEvict && adjacent && sameSlice(e.Words, before.Words)
}

// absorb merges the earlier event, before, into e if both store or both evict adjacent blocks of one sequence. It
// reports whether it has merged them.
func absorb(e, before *engine.BlockEvent) bool {
	bothStore := e.Kind == engine.Stored && before.Kind == engine.Stored
	follows := e.Rank == before.Rank && e.From == before.To && e.From > 0
	switch {
	case bothStore && follows && sameSlice(e.Words, before.Words):
		e.From = before.From
	case extendsEviction(e, before):
		e.To = before.To
	default:
		return false
	}
	return true
}

// sameSlice reports whether two lists of block hashes are the same slice in memory. They must not be empty.
func sameSlice(a, b []uint64) bool {
	return len(a) == len(b) && &a[0] == &b[0]
}

// newEventIndex returns nil unless the placement subscribes to KV events, or needs their overlap.
func newEventIndex(p routing.Placement) *eventIndex {
	var lagMs float64
	var subscribes bool
	if s, ok := p.(routing.Subscriber); ok {
		lagMs, subscribes = s.KVEvents()
	}
	if !subscribes && p.Needs()&routing.Overlap == 0 {
		return nil
	}
	return &eventIndex{
		dir:   kvcache.NewDirectory(0, 0, kvcache.Visibility{TTLMs: math.Inf(1)}),
		lagMs: lagMs,
	}
}

// post puts an event into the instance's outbox.
func (x *eventIndex) post(in *Instance, e *engine.BlockEvent) {
	if x == nil || e.Kind == engine.Used { // a cache hit changes nothing in this index
		return
	}
	o := &in.blocks.outbox
	at := len(o.events)
	for at > 0 && o.events[at-1].Pass > e.Pass {
		at--
	}
	o.events = slices.Insert(o.events, at, kvEvent{BlockEvent: *e})
	if at < o.sent { // its pass has already ended, because engines report the blocks of decodes lazily
		o.events[at].dueMs = in.timeline.log.End(e.Pass) + x.lagMs
		o.sent++
	}
}

// flush immediately sends the events of a change that was made between passes, such as a step of a hand-off.
func (x *eventIndex) flush(in *Instance, nowMs float64) {
	for o := &in.blocks.outbox; o.sent < len(o.events); o.sent++ {
		e := &o.events[o.sent]
		e.Pass = in.timeline.completed - 1
		e.dueMs = nowMs + x.lagMs
	}
}

// receive sends the events of an instance's completed passes, and applies those that have arrived by nowMs.
// Neighbouring events are merged first, which saves walks through the index.
func (x *eventIndex) receive(in *Instance, nowMs float64) {
	o := &in.blocks.outbox
	for ; o.sent < len(o.events) && o.events[o.sent].Pass < in.timeline.completed; o.sent++ {
		o.events[o.sent].dueMs = in.timeline.log.End(o.events[o.sent].Pass) + x.lagMs
	}
	n := 0
	for ; n < o.sent && o.events[n].dueMs <= nowMs; n++ {
		e := &o.events[n]
		if n+1 < o.sent && o.events[n+1].dueMs <= nowMs && absorb(&o.events[n+1].BlockEvent, &e.BlockEvent) {
			continue
		}
		if target := in.target(e.Rank); e.Kind == engine.Stored {
			x.dir.Store(target, e.Words, e.From, e.To, indexedAtMs)
		} else {
			x.dir.Evict(target, e.Words, e.From, e.To, e.dueMs)
		}
	}
	o.sent -= n
	if 2*n >= len(o.events) { // few are left: move them and keep the storage
		o.events = slices.Delete(o.events, 0, n)
	} else {
		o.events = o.events[n:]
	}
}

// receiveAndPeek calls receive, and returns when the next event that is already sent will arrive, or +Inf. x may be
// nil.
func (x *eventIndex) receiveAndPeek(in *Instance, nowMs float64) (nextMs float64) {
	if x != nil {
		x.receive(in, nowMs)
	}
	if in.blocks.outbox.sent == 0 {
		return math.Inf(1)
	}
	return in.blocks.outbox.events[0].dueMs
}

// Overlap implements [routing.Overlapping]. It is empty for a [routing.Subscriber] that has declined KV events.
func (v *view) Overlap() []int32 {
	t := v.c.tiers
	if t == nil || t.events == nil {
		if _, declined := v.c.placement.(routing.Subscriber); declined {
			return nil
		}
		undeclared(&v.err, "Overlapping.Overlap", "Overlap")
		return make([]int32, v.Len())
	}
	t.syncAllBlocks(v.nowMs, nil)
	v.err = cmp.Or(v.err, t.err)
	x := t.events
	x.overlap = slices.Grow(x.overlap[:0], v.Len())[:v.Len()]
	x.dir.Prefix(x.overlap, v.blockHashes(), v.blocks(), v.nowMs)
	return x.overlap
}

// OverlapWithHost implements [routing.Offloading]. Changes of the host memory are known at once.
func (v *view) OverlapWithHost() []int32 {
	t := v.c.tiers
	if t == nil || t.events == nil || t.HostBlocks == 0 {
		return nil
	}
	x := t.events
	x.withHost = slices.Grow(x.withHost[:0], v.Len())[:v.Len()]
	t.dir.ExtendInHost(x.overlap, x.withHost, v.blockHashes())
	return x.withHost
}
