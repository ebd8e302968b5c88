package kvcache

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// Both models have blocks of 4 tokens, one group of full attention, and two others.
var (
	withWindows = []Group{
		{BlockSize: 4},
		{BlockSize: 4, Window: 8},
		{BlockSize: 4, Window: 8},
	}
	withStates = []Group{
		{BlockSize: 4},
		{BlockSize: 4, State: true},
		{BlockSize: 4, State: true},
	}
)

func groupsOf(blocks int, r GroupRules) *Groups {
	r.WordSize = cmp.Or(r.WordSize, 4)
	return NewGroups(NewPool(blocks, true), r)
}

// branchHashes returns ten hashes, of which the first ones are the same in all branches.
func branchHashes(name uint64, shared int) (hashes []uint64) {
	for i := range uint64(10) {
		hashes = append(hashes, 1+i+100*name*uint64(min(1, max(0, int(i)+1-shared))))
	}
	return hashes
}

// admitRequest returns the table of a request that has taken its hit.
func admitRequest(g *Groups, hashes []uint64, prompt int) (*Table, GroupHit) {
	t := new(Table)
	g.Begin()
	g.Open(t, hashes, len(hashes), prompt, false)
	hit := g.Find(t, prompt-1)
	g.Take(t, hit.Tokens)
	return t, hit
}

// computeChunks runs the tokens [from, to) of a request in chunks of at most so many.
func computeChunks(g *Groups, t *Table, from, to, budget int) {
	for from < to {
		c := Chunk{from, min(from+budget, max(t.promptTokens, from+1)), t.promptTokens}
		c.End = g.Cut(t, c, max(t.promptTokens, from+1), budget)
		g.Trim(t, from)
		g.Grow(t, c)
		g.Register(t, c.End, unbounded)
		from = c.End
	}
}

// serveRequest computes a prompt and some more tokens, and returns its hit.
func serveRequest(g *Groups, hashes []uint64, prompt, more, budget int) int {
	t, hit := admitRequest(g, hashes, prompt)
	computeChunks(g, t, hit.Tokens, prompt+more, budget)
	g.Trim(t, prompt+more)
	g.Release(t, prompt+more, unbounded, true)
	return hit.Tokens
}

// forceEvictions evicts so many blocks.
func forceEvictions(g *Groups, n int32) {
	n += g.pool.Available() - g.pool.Idle()
	g.pool.Grow(n)
	g.pool.Shrink(n)
}

// A count such as 5+2*4 is 5 blocks of full attention and 4 of each other group.
func TestARequestHoldsAllOfFullAttentionButOnlyTheEndOfOtherGroups(t *testing.T) {
	windows := groupsOf(99, GroupRules{Groups: withWindows, InFlight: 6})
	expect.Same(t, "7 tokens of reach and 6 in flight, at any offset", windows.Most(20), 5+2*5)
	expect.Same(t, "a short request", windows.Most(6), 2+2*3)

	rules := GroupRules{Groups: withStates, WordSize: 4, Drafts: 1}
	expect.Same(t, "three states and a draft", groupsOf(99, rules).Most(20), 5+2*4)
	expect.Same(t, "without caching", NewGroups(NewPool(99, false), rules).Most(20), 5+2*2)

	mixed := groupsOf(99, GroupRules{
		Groups:   []Group{{BlockSize: 6}, {BlockSize: 4, Window: 8}},
		WordSize: 2,
	})
	expect.Same(t, "unit", mixed.Unit(), 12)
	expect.Same(t, "steady", fmt.Sprint(mixed.Steady()), "4 2")
	expect.Same(t, "retains hashes", fmt.Sprint(mixed.Retains(), windows.Retains()), "false true")

	table, _ := admitRequest(windows, branchHashes(1, 0), 30)
	expect.Same(t, "admission", windows.WholeDemand(table, Chunk{0, 30, 30}), 8+2*5)

	computeChunks(windows, table, 0, 20, 20)
	expect.Same(t, "what is left", windows.WholeDemand(table, Chunk{20, 30, 30}), 3)
	expect.Same(t, "held and spare", fmt.Sprint(windows.Held(table), windows.Spare(table, 0), windows.Spare(table, 1)), "15 6 4")

	windows.Trim(table, 20)
	expect.Same(t, "after the window has moved", windows.Held(table), 5+2*2)

	for maxLen, want := range map[int]int{0: 3 * 3, 8: 3 * 2} {
		g := groupsOf(99, GroupRules{Groups: withWindows, Lookahead: 2, MaxLen: maxLen})
		table, _ = admitRequest(g, branchHashes(1, 0), 7)
		expect.Same(t, "with slots for drafts", g.Demand(table, Chunk{0, 7, 7}), want)
	}
}

func TestStatesTakeACheckpointAndTheirDraftBlocks(t *testing.T) {
	g := groupsOf(99, GroupRules{Groups: withStates, Drafts: 2})
	table, _ := admitRequest(g, branchHashes(1, 0), 22)

	for _, step := range []struct {
		chunk        Chunk
		demand, held int
	}{
		{Chunk{0, 8, 22}, 2 + 2*3, 2 + 2*3},
		{Chunk{8, 22, 22}, 4 + 2*2, 6 + 2*5}, // the state at 8, a checkpoint at 20 and the running one
		{Chunk{22, 23, 22}, 0, 6 + 2*3},
		{Chunk{23, 25, 22}, 1 + 2*1, 7 + 2*4},
	} {
		g.Trim(table, step.chunk.Start)
		expect.Same(t, step, fmt.Sprint(g.Demand(table, step.chunk), g.WholeDemand(table, step.chunk)), fmt.Sprint(step.demand, step.demand))

		g.Grow(table, step.chunk)
		expect.Same(t, step, fmt.Sprint(g.Held(table), g.pool.Active()), fmt.Sprint(step.held, step.held))
	}

	expect.Same(t, "spare", g.Spare(table, 0), 2*3)
}

func TestAChunkEndsWhereAStateCanBeCached(t *testing.T) {
	g := groupsOf(99, GroupRules{Groups: withStates})
	for _, c := range []struct {
		chunk                         Chunk
		known, widest, junction, want int
	}{
		{Chunk{0, 10, 20}, 20, 10, 0, 8},
		{Chunk{0, 22, 22}, 22, 99, 0, 22}, // a checkpoint saves the last state
		{Chunk{2, 22, 22}, 22, 99, 0, 4},
		{Chunk{0, 22, 22}, 22, 99, 8, 8},
		{Chunk{8, 22, 22}, 22, 99, 8, 22},
		{Chunk{0, 3, 20}, 20, 3, 0, 3},
		{Chunk{0, 3, 20}, 20, 4, 0, 0},
		{Chunk{0, 28, 30}, 24, 99, 0, 20},
		{Chunk{21, 26, 21}, 22, 99, 0, 26},
	} {
		expect.Same(t, c, g.Cut(&Table{junction: c.junction}, c.chunk, c.known, c.widest), c.want)
	}

	expect.Same(t, "windows", groupsOf(99, GroupRules{Groups: withWindows}).Cut(&Table{}, Chunk{0, 10, 20}, 20, 10), 10)
}

func TestADecodeIsUnchangedUntilTheNextBorderOfABlock(t *testing.T) {
	full, window, state := Group{BlockSize: 16}, Group{BlockSize: 16, Window: 20}, Group{BlockSize: 16, State: true}

	for _, c := range []struct {
		group               Group
		computed, lag, want int
	}{
		{full, 40, 3, 8},
		{full, 33, 5, 3},
		{window, 34, 0, 1},
		{window, 36, 0, 11},
		{window, 36, 2, 1},
		{window, 17, 0, 2},
		{window, 1, 0, 2},
		{state, 34, 2, 0},
		{state, 35, 2, 0},
		{state, 36, 2, 12},
	} {
		expect.Same(t, c, groupsOf(9, GroupRules{Groups: []Group{c.group}}).Unchanged(c.computed, c.lag), c.want)
	}
}

func TestAHitEndsAtAResumePoint(t *testing.T) {
	for _, c := range []struct {
		groups            []Group
		retention, shared int // tokens
		want              int
	}{
		{withWindows, 0, 24, 24},
		{withWindows, 0, 20, 20},
		{withWindows, 0, 16, 0},
		{withWindows, -1, 12, 12},
		{withWindows, 16, 16, 16},
		{withWindows, 16, 12, 0},
		{withStates, 0, 24, 24},
		{withStates, 0, 20, 20},
		{withStates, 0, 16, 0},
		{withStates, -1, 12, 12},
		{withStates, 8, 12, 8},
	} {
		g := groupsOf(99, GroupRules{Groups: c.groups, Retention: c.retention})
		serveRequest(g, branchHashes(1, c.shared/4), 24, 0, 4)

		expect.Same(t, c, serveRequest(g, branchHashes(2, c.shared/4), 40, 0, 40), c.want)
		expect.Same(t, "a third request resumes at the junction", serveRequest(g, branchHashes(3, c.shared/4), 40, 0, 40), c.shared)
	}

	g := groupsOf(99, GroupRules{Groups: withStates})
	serveRequest(g, branchHashes(1, 0), 6, 12, 99)
	expect.Same(t, "after the prompt and after decoding", []int{g.Resident(branchHashes(1, 0), 15), g.Resident(branchHashes(1, 0), 40)}, []int{4, 16})

	table, _ := admitRequest(g, branchHashes(2, 0), 22)
	g.Branch(table, 11)
	computeChunks(g, table, 0, 22, 99)
	expect.Same(t, "a junction in a lower tier", g.Resident(branchHashes(2, 0), 19), 8)

	probe := new(Table)
	g.Open(probe, branchHashes(2, 0), 0, 40, false)
	expect.Same(t, "in the same pass", g.Find(probe, 39), GroupHit{Tokens: 20, Blocks: 7, Fresh: true})

	g.Begin()
	expect.Same(t, "in the next", g.Find(probe, 39).Fresh, false)
}

func TestWindowsAreEvictedInTheOrderOfTheirRelease(t *testing.T) {
	// Window block 2 is released first, as the window moves. Then come the full blocks, last first.
	for evicted, want := range []string{"16 20", "0 20", "0 20", "0 0"} {
		g := groupsOf(15, GroupRules{Groups: withWindows})
		serveRequest(g, branchHashes(1, 0), 20, 0, 20)
		expect.Same(t, "idle", g.pool.Idle(), 5+2*3)

		forceEvictions(g, int32(evicted))
		expect.Same(t, evicted, fmt.Sprint(g.Resident(branchHashes(1, 0), 19), g.Resident(branchHashes(1, 0), 20)), want)
	}

	g := groupsOf(15, GroupRules{Groups: withWindows})
	serveRequest(g, branchHashes(1, 0), 20, 0, 20)
	_, hit := admitRequest(g, branchHashes(1, 0), 20)
	expect.Same(t, "hit", hit, GroupHit{Tokens: 16, Blocks: 8, Idle: 8, Loose: 4})
}

func TestASupersededStateIsEvictedFirst(t *testing.T) {
	for turns, want := range map[int]string{2: "0 4", 3: "4 0"} {
		g := groupsOf(99, GroupRules{Groups: withStates})
		serveRequest(g, branchHashes(2, 0), 5, 0, 99)
		for turn := range turns {
			serveRequest(g, branchHashes(1, 0), 5+4*turn, 0, 99)
		}

		forceEvictions(g, 2)

		expect.Same(t, turns, fmt.Sprint(g.Resident(branchHashes(2, 0), 4), g.Resident(branchHashes(1, 0), 4)), want)
	}
}

func TestAReceiverTakesOnlyWhatItNeedsToGoOn(t *testing.T) {
	for _, c := range []struct {
		groups     []Group
		at20, at12 int
	}{
		{withWindows, 6 + 2*3, 6 + 2*5},
		{withStates, 6 + 2*3, 6 + 2*5},
	} {
		g := groupsOf(99, GroupRules{Groups: c.groups, Drafts: 1})
		serveRequest(g, branchHashes(1, 2), 9, 0, 99)

		table := new(Table)
		g.Open(table, branchHashes(2, 2), 0, 21, false)
		expect.Same(t, "the hit of full attention", g.FindFull(table, 20), GroupHit{Tokens: 8, Blocks: 2, Idle: 2})

		g.Receive(table, 20, 21)
		expect.Same(t, c, []int{g.Receiving(20, 21), g.Held(table), int(g.pool.Active())}, []int{c.at20, c.at20, c.at20})

		g.Receive(table, 12, 21)
		expect.Same(t, c, []int{g.Held(table), int(g.pool.Active())}, []int{c.at12, c.at12})
	}
}

func TestAWatcherLearnsOfPublicBlocksAndResumePoints(t *testing.T) {
	for _, c := range []struct {
		groups        []Group
		public        int
		news, evicted string
	}{
		{withWindows, 6, "[{0 6 false} {3 4 true} {5 6 true}]", "[0-6]"},
		{withWindows, 5, "[{0 5 false} {3 4 true}]", "[0-5]"},
		{[]Group{withWindows[1], withWindows[0]}, 4, "[{0 4 false} {3 4 true}]", "[0-4]"},
		{withWindows[1:], 5, "[{0 4 false}]", "[2-4 0-2]"},
		{withWindows, 0, "[]", "[]"},
	} {
		g := groupsOf(99, GroupRules{Groups: c.groups, WordSize: 2})
		hashes := branchHashes(1, 0)
		var evicted []string
		g.Watch(func(of []uint64, lo, hi int32, _ int) {
			expect.Same(t, "hashes", of, hashes[:c.public])
			evicted = append(evicted, fmt.Sprint(lo, "-", hi))
		})

		table := new(Table)
		g.Open(table, hashes, c.public, 12, false)
		g.Take(table, g.Find(table, 11).Tokens)
		computeChunks(g, table, 0, 12, 12)
		expect.Same(t, c, g.News(), c.news)

		g.Release(table, 12, 12, true)
		g.pool.Reset()
		expect.Same(t, c, evicted, c.evicted)
	}
}

// With a resume point at each block and enough room, a hit is the longest prefix that was computed before.
func TestGroupsCountEachBlockOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rules := GroupRules{Groups: rapid.SampledFrom([][]Group{withWindows, withStates, withWindows[1:], slices.Concat(withWindows, withStates)}).Draw(t, "groups"), InFlight: 4}
		roomy := rapid.Bool().Draw(t, "roomy")
		blocks := 9999
		rules.Retention = -1
		if !roomy {
			rules.Retention = rapid.SampledFrom([]int{0, 8}).Draw(t, "retention")
			blocks = 80
		}
		g := groupsOf(blocks, rules)

		computed := map[string]bool{}
		for range 12 {
			hashes := branchHashes(rapid.Uint64Range(1, 4).Draw(t, "branch"), rapid.IntRange(0, 6).Draw(t, "shared"))
			prompt := rapid.IntRange(1, 30).Draw(t, "prompt")
			want := 0
			for want+4 < prompt && computed[fmt.Sprint(hashes[:want/4+1])] {
				want += 4
			}

			resident := g.Resident(hashes, prompt-1)
			table, hit := admitRequest(g, hashes, prompt)
			if hit.Tokens != resident || hit.Tokens > want || roomy && hit.Tokens != want || hit.Blocks != hit.Idle || hit.Idle != g.pool.Active() {
				t.Fatalf("%+v with %d active blocks, want %d tokens", hit, g.pool.Active(), want)
			}

			end := prompt + rapid.IntRange(0, 9).Draw(t, "output")
			computeChunks(g, table, hit.Tokens, end, 4)
			if held := g.Held(table); held != int(g.pool.Active()) || held > g.Most(end) {
				t.Fatalf("it holds %d of %d active blocks, and may hold %d", held, g.pool.Active(), g.Most(end))
			}

			g.Release(table, end, unbounded, true)
			for n := range end / 4 {
				computed[fmt.Sprint(hashes[:n+1])] = true
			}
		}

		g.pool.Reset()
		if g.pool.Active() != 0 || g.pool.Idle() != 0 || slices.ContainsFunc(g.resumeCache.refs, func(n int32) bool { return n != 0 }) {
			t.Fatalf("%d blocks stay active, and copies have the uses %v", g.pool.Active(), g.resumeCache.refs)
		}
	})
}

func TestRepeatedHitsDoNotLengthenTheEvictionQueue(t *testing.T) {
	g := groupsOf(99, GroupRules{Groups: withStates})
	serveRequest(g, branchHashes(2, 0), 5, 0, 99)

	for range 200 {
		serveRequest(g, branchHashes(1, 0), 5, 0, 99)
	}
	if n := len(g.evictableQueues[releasedQueue].copies); n > 200 {
		t.Errorf("%d places for 4 copies", n)
	}

	forceEvictions(g, 3)
	expect.Same(t, "the older request goes first", fmt.Sprint(g.Resident(branchHashes(2, 0), 4), g.Resident(branchHashes(1, 0), 4), g.pool.Idle()), "0 4 3")
}
