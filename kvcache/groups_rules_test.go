package kvcache

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAPrefillSavesAStateInsideAChunkThatBeginsAtABlock(t *testing.T) {
	for _, c := range []struct {
		retention int
		chunk     Chunk
		want      int
	}{
		{0, Chunk{0, 10, 10}, 8},
		{0, Chunk{0, 12, 12}, 8},
		{0, Chunk{0, 10, 20}, 0},
		{8, Chunk{0, 10, 20}, 8},
		{0, Chunk{8, 12, 12}, 0},
		{0, Chunk{8, 13, 13}, 12},
		{0, Chunk{2, 10, 10}, 0},
	} {
		g := groupsOf(9, GroupRules{Groups: withStates, Retention: c.retention})
		expect.Same(t, c, g.checkpointPosition(&g.specs[1], &Table{}, c.chunk), c.want)
	}
}

func TestAChunkStopsBeforeTheLastBlockUnlessACheckpointSavesIt(t *testing.T) {
	g := groupsOf(9, GroupRules{Groups: withStates})
	for _, c := range []struct {
		chunk       Chunk
		known, want int
	}{
		{Chunk{0, 6, 20}, 20, 4},
		{Chunk{16, 21, 21}, 21, 21},
		{Chunk{16, 20, 20}, 20, 20},
		{Chunk{0, 20, 21}, 20, 16},  // the prefill does not end in this chunk
		{Chunk{18, 27, 27}, 27, 20}, // nor does the chunk begin at a block
		{Chunk{16, 20, 20}, 21, 20},
	} {
		expect.Same(t, c, g.Cut(&Table{}, c.chunk, c.known, 99), c.want)
	}

	expect.Same(t, "a budget below a block still stops at its end", g.Cut(&Table{}, Chunk{3, 6, 20}, 20, 3), 4)
}

func TestPeriodicResumePointsRetainTheWindowBeforeThem(t *testing.T) {
	for retention, want := range map[int]string{0: "........", 16: "..rr..rr", 12: ".rr.rr.r", -1: "rrrrrrrr"} {
		g := groupsOf(9, GroupRules{Groups: withWindows, Retention: retention})

		got := ""
		for block := range 8 {
			got += map[bool]string{true: "r", false: "."}[g.periodicPointNeeds(&g.specs[1], block)]
		}

		expect.Same(t, retention, got, want)
	}
}

func TestAWatcherLearnsOfPeriodicResumePoints(t *testing.T) {
	g := groupsOf(99, GroupRules{Groups: withWindows, Retention: 12})
	g.Watch(func([]uint64, int32, int32, int) {})
	table, _ := admitRequest(g, branchHashes(1, 0), 30)

	computeChunks(g, table, 0, 30, 30)

	expect.Same(t, "every 3 blocks, and the prompt's last", g.News(), []News{
		{0, 7, false},
		{2, 3, true},
		{5, 6, true},
		{6, 7, true},
	})
}

func TestBlocksOfSeveralHashesAreFoundAndReportedWhole(t *testing.T) {
	// A block of the first group has two hashes, and one of the second has one.
	g := groupsOf(99, GroupRules{Groups: []Group{{BlockSize: 8}, {BlockSize: 4}}})
	var evicted []string
	g.Watch(func(_ []uint64, lo, hi int32, _ int) {
		evicted = append(evicted, fmt.Sprint(lo, "-", hi))
	})

	serveRequest(g, branchHashes(1, 5), 32, 0, 99)
	expect.Same(t, "idle", g.pool.Idle(), 4+8)
	expect.Same(t, "hits", []int{g.Resident(branchHashes(1, 5), 40), g.Resident(branchHashes(1, 5), 31), g.Resident(branchHashes(2, 5), 40)}, []int{32, 24, 16})
	expect.Same(t, "a short list of hashes", g.Resident(branchHashes(1, 5)[:3], 40), 8)

	forceEvictions(g, 1)
	expect.Same(t, "the last block of the first group", fmt.Sprint(evicted, g.Resident(branchHashes(1, 5), 40)), "[6-8] 24")
}

func TestADecodeMayLengthenAHitWhileItsOutputIsKnown(t *testing.T) {
	for _, c := range []struct {
		retention, shared int
		grows, want       bool
	}{
		{0, 10, true, true},
		{0, 10, false, false},
		{0, 1, true, false},
		{8, 1, true, true},
		{8, 1, false, false},
	} {
		g := groupsOf(99, GroupRules{Groups: withWindows, Retention: c.retention})
		decoding, probe := new(Table), new(Table)
		g.Open(decoding, branchHashes(1, c.shared), 0, 8, c.grows)
		g.Take(decoding, g.Find(decoding, 7).Tokens)
		computeChunks(g, decoding, 0, 8, 8)

		g.Open(probe, branchHashes(2, c.shared), 0, 40, false)
		expect.Same(t, c, g.Find(probe, 39).Growing, c.want)

		g.Release(decoding, 8, 8, true)
		expect.Same(t, "after its end", g.Find(probe, 39).Growing, false)
	}
}

func TestOnlyAStateOfKnownContentIsCachedWhenItsRequestLeaves(t *testing.T) {
	for hashable, want := range map[int]int{12: 12, 11: 4} {
		g := groupsOf(99, GroupRules{Groups: withStates})
		table, _ := admitRequest(g, branchHashes(1, 0), 6)
		computeChunks(g, table, 0, 14, 99)

		g.Release(table, 14, hashable, true)

		expect.Same(t, hashable, g.Resident(branchHashes(1, 0), 40), want)
	}
}

func TestADecodeStateIsCachedBesideALaterPeriodicOne(t *testing.T) {
	g := groupsOf(99, GroupRules{Groups: withStates, Retention: 16})
	table, _ := admitRequest(g, branchHashes(1, 0), 3)
	computeChunks(g, table, 0, 15, 99)
	g.Grow(table, Chunk{15, 16, 3})
	g.Register(table, 16, unbounded)

	g.Release(table, 15, unbounded, false)

	expect.Same(t, "both are cached", []int{g.Resident(branchHashes(1, 0), 15), g.Resident(branchHashes(1, 0), 16)}, []int{12, 16})
	row := &table.rows[1]
	expect.Same(t, "nothing is held", fmt.Sprint(row.cachedEntries, row.numBlocks(), g.pool.Active()), "[] 0 0")
}

func TestAStateInUseIsNotSuperseded(t *testing.T) {
	// Three turns leave states at 4, 8 and 12. The third would supersede the first.
	for name, c := range map[string]struct {
		between func(*Groups)
		want    int
	}{
		"superseded": {func(*Groups) {}, 0},
		"in use":     {func(g *Groups) { admitRequest(g, branchHashes(1, 2), 5) }, 4},
	} {
		g := groupsOf(99, GroupRules{Groups: withStates})
		serveRequest(g, branchHashes(2, 0), 5, 0, 99)
		serveRequest(g, branchHashes(1, 2), 5, 0, 99)
		serveRequest(g, branchHashes(1, 2), 9, 0, 99)
		c.between(g)

		serveRequest(g, branchHashes(1, 2), 13, 0, 99)
		forceEvictions(g, 2)

		expect.Same(t, name, g.Resident(branchHashes(1, 2), 4), c.want)
	}
}

func TestCopiesOfTwoComputationsTogetherMakeABlockComplete(t *testing.T) {
	r := resumeBlocks{groupBits: 1}
	r.grow()
	const key = 1
	older, newer := r.add(key, 2), r.add(key, 2)
	evict := func(c int32) {
		r.refs[c] = 0
		r.sets[c>>1].numCopies--
	}

	evict(older)
	evict(newer + 1)
	expect.Same(t, "one of each group", fmt.Sprint(r.inAllGroups(key, 2), r.appendOldest(nil, key, 2)), fmt.Sprint(true, []int32{newer, older + 1}))

	r.refs[newer+1] = 1
	r.refs[newer] = 0
	expect.Same(t, "two of one group", r.inAllGroups(key, 2), false)

	for other := range uint64(40) {
		r.add(other<<32+3, 2)
	}
	expect.Same(t, "the oldest stays so in a larger table", r.oldestCopy(key, 1), older+1)
}

func TestARowListsItsEntriesAsSpans(t *testing.T) {
	var r tableRow
	for _, s := range []entryRange{{1, 3}, {3, 4}, {5, 5}, {6, 9}} {
		r.addRange(s.lo, s.hi)
	}
	expect.Same(t, "added", r.heldRanges, []entryRange{{1, 4}, {6, 9}})
	expect.Same(t, "ends", []bool{r.hasBlock(0), r.hasBlock(1), r.hasBlock(3), r.hasBlock(4)}, []bool{false, true, true, false})

	expect.Same(t, "below 4", fmt.Sprint(r.dropBelow(4), r.heldRanges), "3 [{6 9}]")

	r.dropFrom(7)
	expect.Same(t, "from 7", r.heldRanges, []entryRange{{6, 7}})

	r.dropFrom(6)
	expect.Same(t, "from 6", r.heldRanges, "[]")
}

func TestPositionsBeyond32BitsAreDividedExactly(t *testing.T) {
	expect.Same(t, "quotients", []int{fastDiv(1<<32-1, 3), fastDiv(1<<32, 4), ceilDiv(1<<32+1, 4)}, []int{1431655765, 1 << 30, 1<<30 + 1})
}

func TestWithoutFullAttentionTheFirstWindowGivesTheJunction(t *testing.T) {
	g := groupsOf(99, GroupRules{Groups: []Group{
		{BlockSize: 4, Window: 64},
		{BlockSize: 4, Window: 4},
	}})
	serveRequest(g, branchHashes(1, 2), 30, 0, 99)

	table, hit := admitRequest(g, branchHashes(2, 2), 30)

	expect.Same(t, "hit and junction", []int{hit.Tokens, table.junction}, []int{0, 8})
}
