package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// Instances advance lazily, so the meta store lags behind the clock. A reader first syncs the instances that its answer
// depends on: it advances them and applies their block events. Each method syncs these instances:
//
//	syncBlocks        one instance
//	syncPromptBlocks  those that may have cached new blocks; evictions by the others may be missing
//	syncAllBlocks     those that may have cached or evicted any
//	syncSharedStores  those that may have written to a shared store, and then the stores

// blockFeed is an instance's side of the tiers: the source of its block events.
type blockFeed struct {
	ranks  []engine.Tiered // nil unless its blocks are watched
	events engine.Effects  // buffer of its own, because events are also collected during Schedule
	outbox outbox          // KV events on their way to the router's index
}

// needsNoTiers reports whether no rank will look up blocks before the next submission; see [engine.Tiered.Secure].
func (f *blockFeed) needsNoTiers() bool {
	for _, rank := range f.ranks {
		if !rank.Secure() {
			return false
		}
	}
	return true
}

// flush returns the pending block events of all ranks. They are valid until the next call.
func (f *blockFeed) flush() []engine.BlockEvent {
	f.events.Reset()
	for i, rank := range f.ranks {
		from := len(f.events.Blocks)
		rank.Look(&f.events)
		f.events.MarkRank(from, i)
	}
	return f.events.Blocks
}

// collect applies the pending block events of an instance. t may be nil.
func (t *tiers) collect(in *Instance) {
	if t != nil {
		t.collectSince(in, in.timeline.scheduled, in.timeline.nowMs)
	}
}

// collectSince applies the pending block events of an instance, and gives each its time. A block is cached when its
// pass ends, and evicted when the pass that needs its room is scheduled. first is the earliest pass whose evictions may
// be pending, and firstMs is when that pass was scheduled.
func (t *tiers) collectSince(in *Instance, first int, firstMs float64) {
	if t == nil {
		return
	}
	events := in.blocks.flush()
	merges := t.ignoresEvictionTimes()
	completed := in.timeline.scheduled - in.timeline.depth // the passes before this one have ended
	for i := range events {
		e := &events[i]
		if merges && i+1 < len(events) {
			next := &events[i+1]
			if next.Pass < completed && extendsEviction(next, e) {
				next.To = e.To
				continue
			}
		}
		atMs := firstMs
		switch {
		case e.Kind == engine.Stored:
			atMs = in.timeline.log.End(e.Pass)
		case e.Pass > first:
			atMs = in.timeline.scheduledAtMs(e.Pass)
		}
		t.applyEvent(in, e, atMs)
	}
}

// syncAllBlocks updates all instances' blocks to nowMs. asker is the instance that is scheduling, or nil. Instances
// schedule in the order of their ids, so those with a lower id than asker have already scheduled at nowMs.
func (t *tiers) syncAllBlocks(nowMs float64, asker *Instance) {
	t.synced.update(nowMs, func(i int) float64 { return t.syncOne(i, nowMs, asker) })
}

// syncPromptBlocks is syncAllBlocks for the instances that may have cached blocks that a prompt can hit. The other
// instances only decode, which at most evicts such blocks. Afterwards the meta store lacks no block, but may still list
// evicted ones.
func (t *tiers) syncPromptBlocks(nowMs float64, asker *Instance) {
	t.promptsSynced.update(nowMs, func(i int) float64 {
		if !t.knownOutputs { // otherwise a prompt can hit generated blocks too, and no instance may be skipped
			return t.syncOnePrompts(i, nowMs, asker)
		}
		untilMs := t.syncOne(i, nowMs, asker)
		t.synced.markFresh(i, untilMs)
		return untilMs
	})
}

// revisit makes the next sync of any kind look at an instance.
func (t *tiers) revisit(i int) {
	t.synced.changed.add(i)
	t.promptsSynced.changed.add(i)
	if t.stores != nil {
		t.stores.written.changed.add(i)
	}
}

// syncOnePrompts is syncOne, but returns a later time if the instance only decodes: when its batch may next change.
func (t *tiers) syncOnePrompts(i int, nowMs float64, asker *Instance) (untilMs float64) {
	untilMs = t.syncOne(i, nowMs, asker)
	t.synced.markFresh(i, untilMs)
	if in := t.pool.instances[i]; in != nil && in != asker {
		return in.sameBatchUntilMs()
	}
	return untilMs
}

// syncOne updates the blocks and KV events of an instance, and returns until when they stay as they are.
func (t *tiers) syncOne(i int, nowMs float64, asker *Instance) (untilMs float64) {
	in := t.pool.instances[i]
	switch in {
	case nil:
		return math.Inf(1)
	case asker: // the asker is in mid scheduling, and must be read again next time
		return math.Inf(-1)
	}
	t.err = cmp.Or(t.err, t.syncBlocks(in, nowMs, asker != nil && in.id < asker.id))
	t.pool.unpolled.add(i)
	if in.timeline.due { // a pass has just ended, so it must schedule in this round
		t.pool.touch(i)
	}
	untilMs = t.events.receiveAndPeek(in, nowMs)
	// Any pass may change an index if prompts can hit generated blocks, or if KV events are pending. Otherwise only a
	// pass that takes another block can.
	if t.knownOutputs || len(in.blocks.outbox.events) > 0 {
		return min(untilMs, in.unchangedUntilMs())
	}
	return in.sameBlocksUntilMs()
}

// syncBlocks advances an instance to nowMs and collects its block events. If decided is set, it also lets the instance
// schedule at nowMs. An instance that has already scheduled at nowMs is not advanced again: that would complete a pass
// of zero length, which must end only in the instant's next round.
func (t *tiers) syncBlocks(in *Instance, nowMs float64, decided bool) error {
	var err error
	if in.timeline.nowMs < nowMs || in.timeline.due {
		err = in.AdvanceTo(nowMs)
		if err == nil && decided {
			err = in.Start(nowMs)
		}
	}
	t.collect(in)
	return err
}

// longestPrefix returns how many leading blocks of a prompt the pool can supply from its caches, and syncs only the
// instances that this depends on. prefix is scratch space for each target's own prefix.
func (t *tiers) longestPrefix(prefix []int32, hashes []uint64, limit int32, nowMs float64) int32 {
	t.syncPromptBlocks(nowMs, nil)
	all := t.dir.Prefix(prefix, hashes, limit, nowMs) // these blocks may be on different instances
	if all == 0 {
		return 0
	}
	// Without fetches between instances, only the target with the longest prefix counts. A further sync can only reveal
	// evictions and shorten prefixes. So if that target keeps its length, the other instances need no sync.
	if !t.Remote {
		longest := slices.Max(prefix)
		holder := slices.Index(prefix, longest)
		i := holder / int(t.ranks)
		if t.synced.isFresh(i, nowMs) {
			return longest
		}
		t.synced.markFresh(i, t.syncOne(i, nowMs, nil))
		t.dir.Prefix(prefix, hashes, limit, nowMs)
		if prefix[holder] == longest {
			return longest
		}
	}
	t.syncAllBlocks(nowMs, nil)
	all = t.dir.Prefix(prefix, hashes, limit, nowMs)
	if t.Remote {
		return all
	}
	return slices.Max(prefix)
}
