package cluster

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// Instances advance lazily, so the meta store lags behind them. A reader first brings up to date what its
// answer depends on:
//
//	syncBlocks        one instance
//	syncPromptBlocks  those that may have cached new blocks; evictions by the others may be missing
//	syncAllBlocks     those that may have cached or evicted any
//	syncSharedStores  those that may have written to a shared store, and then the stores

// blockFeed is an instance's side of the tiers: the source of its block events.
type blockFeed struct {
	ranks  []engine.Tiered // nil unless its blocks are watched
	events engine.Effects  // buffer of its own, because events are also collected during Schedule
	outbox outbox
}

// needsNoTiers reports whether [engine.Tiered.Secure] holds for all ranks.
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

// collectSince is collect if evictions are unreported since pass first, which was scheduled at firstMs. A
// block is cached when its pass ends, and evicted when the pass that needs its room is scheduled.
func (t *tiers) collectSince(in *Instance, first int, firstMs float64) {
	if t == nil {
		return
	}
	events := in.blocks.flush()
	merges := t.ignoresEvictionTimes()
	completed := in.timeline.scheduled - in.timeline.depth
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

// syncAllBlocks updates all instances' blocks to nowMs. asker is the instance that is scheduling, or nil.
// Instances before it have already made their decisions of that instant.
func (t *tiers) syncAllBlocks(nowMs float64, asker *Instance) {
	t.synced.update(nowMs, func(i int) float64 { return t.syncOne(i, nowMs, asker) })
}

// syncPromptBlocks is syncAllBlocks for the instances that may have stored blocks of prompts. The others only decode,
// and can at most have evicted some. So the meta store then lists all that it should, and perhaps more.
func (t *tiers) syncPromptBlocks(nowMs float64, asker *Instance) {
	t.promptsSynced.update(nowMs, func(i int) float64 {
		if !t.knownOutputs {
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

// syncOnePrompts is syncOne, but returns until when the instance only decodes.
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
	case asker:
		return math.Inf(-1)
	}
	t.err = cmp.Or(t.err, t.syncBlocks(in, nowMs, asker != nil && in.id < asker.id))
	t.pool.unpolled.add(i)
	if in.timeline.due { // a pass has just ended, so it must schedule in this round
		t.pool.touch(i)
	}
	untilMs = t.events.receiveAndPeek(in, nowMs)
	if t.knownOutputs || len(in.blocks.outbox.events) > 0 {
		return min(untilMs, in.unchangedUntilMs())
	}
	return in.sameBlocksUntilMs()
}

// syncBlocks collects an instance's block events up to nowMs, including those of its decisions at nowMs
// if decided is set. An instance that has already made them is not advanced, because a zero-length
// pass ends only in the instant's next round.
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

// longestPrefix returns what [view.Predicted] does, and updates only the instances on which that depends.
// prefix is scratch space.
func (t *tiers) longestPrefix(prefix []int32, hashes []uint64, limit int32, nowMs float64) int32 {
	t.syncPromptBlocks(nowMs, nil)
	all := t.dir.Prefix(prefix, hashes, limit, nowMs)
	if all == 0 {
		return 0
	}
	// Without fetches between instances, only the best holder counts. Syncing can only shorten the prefixes now, so
	// if the holder still has its own, the other instances need no sync.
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
