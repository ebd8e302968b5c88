package cluster

import (
	"slices"

	"github.com/reprise-sim/reprise/cluster/internal/fetch"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/base/tier"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/metrics"
)

// A load brings cached blocks from a lower tier into a rank's GPU memory while its request waits outside the batch.
// A request's row counts its blocks by where they were found: L0 is the GPU memory, and L1 the host memory.

// begin queues a load. The blocks that it reads from the host memory are pinned until it ends, and those from a store
// are marked as recently used.
func (t *tiers) begin(l *fetch.Load, nowMs float64) {
	t.loads[l.Row] = l
	t.pin(l)
	for _, s := range slices.Backward(l.Sources) {
		if s.Store {
			t.stores.blocks.Read(t.storeOf(l.Target), l.Hashes, s)
		}
	}
	t.net.Enqueue(l, nowMs)
}

// cancel drops the load of a request.
func (t *tiers) cancel(row int32) {
	l := t.loads[row]
	delete(t.loads, row)
	if l.Prefetch {
		delete(t.stores.reading, row)
	}
	t.net.CancelQueued(l)
	l.Cancelled = true
}

// sharer is a rank in which a loading request can free the blocks that it has allocated, and share copies that have
// reached the GPU meanwhile.
type sharer interface{ Share(row, blocks int32) }

// loaded completes a load whose last transfer has ended, as vLLM's Scheduler._update_waiting_for_remote_kv
// does. The next scheduling step can admit its request.
func (t *tiers) loaded(l *fetch.Load, nowMs float64) {
	if l.Cancelled {
		return
	}
	in := t.pool.instances[l.Target/t.ranks]
	in.AdvanceTo(nowMs) // the instance keeps the error
	delete(t.loads, l.Row)
	if l.Prefetch { // a prefetch only fills the host memory, and the engine does not have the request yet
		t.prefetched(in, l, nowMs)
		return
	}
	t.unpin(l)
	rank := in.blocks.ranks[l.Target%t.ranks]
	if r, ok := rank.(sharer); ok && l.Skipped != nil { // some blocks were not moved, because the GPU had got them
		r.Share(l.Row, l.ToBlock)
	}
	rank.Loaded(l.Row, l.ToBlock)
	in.plan.drop()
	t.publishLoaded(in, l, nowMs)
	t.recordLoad(l, nowMs-l.BeganMs)
	in.timeline.wake(nowMs)
}

// publishLoaded records that the blocks of a load are in an instance's GPU memory. Blocks from a store or another
// instance also enter the host memory, and blocks from another instance also enter the store.
func (t *tiers) publishLoaded(in *Instance, l *fetch.Load, nowMs float64) {
	t.dir.Store(l.Target, l.Hashes, l.FromBlock, l.ToBlock, nowMs)
	t.events.post(in, &engine.BlockEvent{
		Kind: engine.Stored, Words: l.Hashes, From: l.FromBlock, To: l.ToBlock,
		Pass: in.timeline.scheduled, Rank: l.Target % t.ranks,
	})
	for _, s := range slices.Backward(l.Sources) {
		to := min(s.From+s.Blocks, l.ToBlock)
		if s.Tier() > tier.Host { // the tiers are ordered Device, Host, Store, Remote
			t.dir.Keep(l.Target, l.Hashes, s.From, to, nowMs)
		}
		if s.Tier() > tier.Store {
			t.offload(l.Target, write{atMs: nowMs, hashes: l.Hashes, from: s.From, to: to})
		}
	}
	t.markResumable(l.Target, l.Hashes, l.ToBlock, nowMs)
}

// recordLoad records a load, for which its request has waited outside the batch, in the request's row.
func (t *tiers) recordLoad(l *fetch.Load, waitMs float64) {
	row := t.ledger.Row(l.Row)
	row.Tiers.RemoteStale += l.Stale
	row.Tiers.LoadWaitMs += waitMs
	if row.Admissions > 0 { // a reload; the block counts describe only the first admission
		row.Tiers.ReloadWaitMs += waitMs
		return
	}
	countFound(&row.Tiers, l.FromBlock)
	for i, s := range l.Sources {
		loaded, skipped := l.Got(i)
		row.Tiers.L0 += skipped
		*row.Tiers.From(s.Tier()) += loaded
	}
}

// recordAdmission records, at a request's first admission, which tiers its blocks came from. t may be nil.
func (t *tiers) recordAdmission(n int32, row *metrics.Row, blockSize int32) {
	counts := &row.Tiers
	if row.Admissions > 1 {
		t.creditStore(n, nil)
		return
	}
	if counts.L0 < 0 { // recordLoad has not set the counts, so all hits were on the GPU
		countFound(counts, row.CachedTokens/blockSize)
	}
	t.creditStore(n, counts)
	counts.Miss = row.InputTokens/blockSize - counts.Found()
}

// countFound starts the counts of a row with the blocks that were in device memory.
func countFound(t *metrics.Tiers, hits int32) {
	for source := range tier.Count {
		*t.From(source) = 0
	}
	t.L0 = hits
}

// alreadyArrived counts the leading blocks of a source that need no transfer, because they have reached the target's
// GPU since the load began. For a prefetch, the host memory counts too. decided says that the instances have scheduled
// at nowMs.
func (t *tiers) alreadyArrived(l *fetch.Load, s kvcache.Source, nowMs float64, decided bool) int32 {
	if t.Wires.SeparateLoads {
		return 0
	}
	in := t.pool.instances[l.Target/t.ranks]
	t.syncBlocks(in, nowMs, decided) // the instance keeps the error
	t.pool.unpolled.add(int(in.id))
	if l.Prefetch {
		return t.dir.Holds(l.Target, l.Hashes, s.From, s.From+s.Blocks)
	}
	return t.dir.Arrived(l.Target, l.Hashes, s, l.BeganMs, t.Wires.ResumeBlocks > 0)
}

// pin keeps the host memory from evicting the blocks that a load reads from it.
func (t *tiers) pin(l *fetch.Load) {
	for _, s := range l.Sources {
		if s.Tier() == tier.Host {
			t.dir.Pin(l.Target, l.Hashes, s.From, s.From+s.Blocks)
		}
	}
}

func (t *tiers) unpin(l *fetch.Load) {
	for _, s := range l.Sources {
		if s.Tier() == tier.Host {
			t.dir.Unpin(l.Target, l.Hashes, s.From, s.From+s.Blocks)
		}
	}
}
