package cluster

import (
	"slices"

	"github.com/reprise-sim/reprise/cluster/internal/fetch"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// With a host memory, a request's blocks move there from the store before the engine gets the request. So it
// holds no GPU blocks meanwhile, and others pass it, as in SGLang's HiCache (prefetch_from_storage) and vLLM's
// secondary tiers.

// prefetch starts that read for a request that has just been routed, and reports whether there is one. The
// request is submitted delayMs after its end.
func (t *tiers) prefetch(in *Instance, r *routing.Request, e *engine.Request, delayMs, nowMs float64) bool {
	prefetches := t != nil && t.stores != nil && t.HostBlocks > 0
	if !prefetches || in.faults.down {
		return false
	}
	delete(t.stores.prefetched, e.Row)
	v := &t.pool.view
	if v.r != r { // it has waited in the placement
		v = &view{c: t.pool, blockSize: v.blockSize, r: r}
	}
	if v.maxHit() == 0 {
		return false
	}
	t.syncSharedStores(nowMs, nil)
	t.synced.markFresh(int(in.id), t.syncOne(int(in.id), nowMs, nil))
	target := in.target(e.Rank)
	source := t.findPrefetch(target, v.blockHashes(), v.maxHit())
	if source.Blocks == 0 || in.refuse(e) != "" {
		t.stores.prefetched[e.Row] = kvcache.Source{From: source.From}
		return false
	}
	hashes := v.blockHashes()
	if !t.packed { // packed hashes are not one for each block, so they cannot be cut by index
		hashes = hashes[:source.From+source.Blocks]
	}
	l := &fetch.Load{
		Row: e.Row, Target: target, Hashes: slices.Clone(hashes), Prefetch: true,
		Sources: []kvcache.Source{source}, FromBlock: source.From, ToBlock: source.From + source.Blocks,
	}
	t.begin(l, nowMs)
	t.stores.askedMs = nowMs
	t.stores.reading[e.Row] = delayedRequest{dueMs: delayMs, instance: in.id, request: *e}
	return true
}

// findPrefetch returns what a target's store has after the blocks in its GPU and host memory, as far as the
// host memory can take it.
func (t *tiers) findPrefetch(target int32, hashes []uint64, limit int32) kvcache.Source {
	from := t.dir.Holds(target, hashes, 0, limit)
	source := t.findResumable(target, hashes, from, int32(min(int(limit), int(from)+t.HostBlocks)))
	if t.Cheaper && !t.beatsComputing(t.loadMs(source)+t.net.Ms(tier.Host, source.Blocks), source.Blocks) {
		source.Blocks = 0
	}
	return source
}

// prefetched completes a prefetch, and sends its request on.
func (t *tiers) prefetched(in *Instance, l *fetch.Load, nowMs float64) {
	s := t.stores
	t.collect(in)
	t.dir.Use(l.Target, l.Hashes, 0, l.FromBlock, nowMs) // the new blocks must not evict those before them
	moved, _ := l.Got(0)
	t.dir.Put(l.Target, l.Hashes, l.ToBlock-moved, l.ToBlock, nowMs)
	if moved > 0 && t.Wires.ResumeBlocks > 0 {
		t.dir.Resume(l.Target, l.Hashes, l.ToBlock, t.Wires.ResumeBlocks, nowMs)
	}
	row := t.ledger.Row(l.Row)
	waitMs := nowMs - l.BeganMs
	row.Tiers.LoadWaitMs += waitMs
	if row.Admissions > 0 {
		row.Tiers.ReloadWaitMs += waitMs
	} else {
		row.Tiers.PrefetchMs += waitMs
		s.prefetched[l.Row] = kvcache.Source{Store: true, From: l.ToBlock - moved, Blocks: moved}
	}
	if waitMs > prefetchTimeoutMs(int(l.ToBlock-l.FromBlock)*t.BlockSize) {
		s.uses[t.storeOf(l.Target)].SlowPrefetches++
	}
	u := s.reading[l.Row]
	delete(s.reading, l.Row)
	u.dueMs += nowMs
	t.pool.inTransit.push(u)
}

// prefetchTimeoutMs returns after what time SGLang 1.0's policy "timeout" stops a prefetch.
func prefetchTimeoutMs(tokens int) float64 { return 1000 + float64(float64(tokens)*250/1024) }

// cancelPrefetch drops the read of a request, and returns that request if there was one.
func (t *tiers) cancelPrefetch(row int32) (u delayedRequest, ok bool) {
	if t == nil || t.stores == nil {
		return u, false
	}
	u, ok = t.stores.reading[row]
	if ok {
		t.cancel(row)
	}
	return u, ok
}

// creditStore corrects the tier counts of a request at its first admission. Blocks that its own prefetch has read
// reach the GPU from the host memory, but are hits of the store. With nil counts it only forgets the prefetch.
func (t *tiers) creditStore(row int32, counts *metrics.Tiers) {
	if t == nil || t.stores == nil {
		return
	}
	read := t.stores.prefetched[row]
	delete(t.stores.prefetched, row)
	if counts == nil {
		return
	}
	// The host hits lie in blocks [L0, Found). Count those that the prefetch has read.
	n := min(counts.L1, min(read.From+read.Blocks, counts.Found())-max(read.From, counts.L0))
	if n > 0 {
		counts.L1 -= n
		counts.Storage += n
	}
}
