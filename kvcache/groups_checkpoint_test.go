package kvcache

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func detachedCheckpointGroups() *Groups {
	return groupsOf(99, GroupRules{Groups: withStates, DetachedCheckpoints: true})
}

func TestADetachedCheckpointIsEvictableOnceItsPassIsScheduled(t *testing.T) {
	g := detachedCheckpointGroups()
	g.Watch(func([]uint64, int32, int32, int) {})
	table, _ := admitRequest(g, branchHashes(1, 0), 10)

	computeChunks(g, table, 0, 10, 99)
	expect.Same(t, "news", g.News(), []News{{0, 2, false}, {1, 2, true}})
	expect.Same(t, "three blocks, a running state and a checkpoint", g.pool.Active(), 3+2+2)

	g.End()
	expect.Same(t, "held and idle", []int{g.Held(table), int(g.pool.Idle())}, []int{3 + 2, 2})
	expect.Same(t, "hit", g.Resident(branchHashes(1, 0), 9), 8)
}

func TestAPreemptedChunkLeavesNoDetachedCheckpoint(t *testing.T) {
	g := detachedCheckpointGroups()
	table, _ := admitRequest(g, branchHashes(1, 0), 10)
	computeChunks(g, table, 0, 10, 99)

	g.Release(table, 0, unbounded, false)
	g.End()

	expect.Same(t, "active blocks and hit", []int{int(g.pool.Active()), g.Resident(branchHashes(1, 0), 9)}, []int{0, 0})
}

func TestAResumedRequestSavesTheStateOfItsPrompt(t *testing.T) {
	g := detachedCheckpointGroups()

	for chunk, want := range map[Chunk]int{{0, 22, 21}: 8, {0, 12, 21}: 8, {0, 8, 21}: 0, {8, 22, 21}: 0} {
		expect.Same(t, chunk, g.checkpointPosition(&g.specs[1], &Table{promptTokens: 10}, chunk), want)
	}

	expect.Same(t, "its last chunk is not cut", g.Cut(&Table{}, Chunk{16, 21, 20}, 21, 99), 21)
}

func TestADecodeStateStaysUntilALaterOneExists(t *testing.T) {
	g := detachedCheckpointGroups()
	table, _ := admitRequest(g, branchHashes(1, 0), 3)

	var held []int
	for _, c := range []Chunk{
		{0, 8, 18},
		{8, 19, 18},
		{19, 20, 19},
	} {
		g.Grow(table, c)
		g.Trim(table, c.End)
		held = append(held, table.rows[1].numBlocks())
	}

	expect.Same(t, "the states after 8, after 8 and 19, and after 20 tokens", held, []int{1, 2, 1})
}

func TestAStateThatIsComputedAgainDelaysHitsOnlyBeforeVLLM036(t *testing.T) {
	for _, detached := range []bool{false, true} {
		g := groupsOf(99, GroupRules{Groups: withStates, DetachedCheckpoints: detached})
		serveRequest(g, branchHashes(1, 0), 4, 0, 99)
		serveRequest(g, branchHashes(1, 0), 4, 0, 99)

		var longer Table
		g.Open(&longer, branchHashes(1, 0), 0, 6, false)
		expect.Same(t, detached, g.Find(&longer, 5).Fresh, !detached)
	}
}
