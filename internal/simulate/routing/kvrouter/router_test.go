package kvrouter

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/simulate/routing/routingtest"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// routerRig is a router with blocks and passes of 64 tokens, where a prefill takes 10 s.
type routerRig struct {
	*router
	ranks int32
	nowMs float64
	log   *routing.Decision // of the last arrival
}

const (
	rejected = -1
	queued   = -2
)

func newRig(workers, ranks int32, change func(*routing.Settings)) *routerRig {
	s := routing.Defaults()
	s.Mode = Mode
	s.Ties = "lowest_id"
	if change != nil {
		change(&s)
	}

	g := &routerRig{router: routing.New(s, 42).(*router), ranks: ranks}
	g.Prepare(routing.Environment{
		BlockSize:   64,
		BatchTokens: 64,
		PrefillMs:   func(_, _ int64) (float64, bool) { return 10_000, true },
	})
	for w := range workers {
		g.addWorker(w)
	}
	return g
}

func withQueue(policy string, classes ...routing.Class) func(*routing.Settings) {
	return func(s *routing.Settings) {
		s.QueueThreshold = new(0.5)
		s.QueuePolicy = policy
		s.PolicyClasses = &classes
	}
}

func (g *routerRig) addWorker(worker int32) {
	c := routing.Change{Worker: worker}
	for rank := range g.ranks {
		c.Targets = append(c.Targets, worker*g.ranks+rank)
	}
	g.Topology(c, g.nowMs, nil)
}

// placeRequest returns the target, rejected or queued.
func (g *routerRig) placeRequest(r routing.Request, overlap ...int32) int32 {
	g.log = &routing.Decision{}
	r.Rank = -1
	r.Decision = g.log

	c, kept, err := g.Place(&r, &routingtest.View{Prefixes: overlap}, g.nowMs)
	if err != nil {
		panic(err)
	}
	if kept {
		return queued
	}
	return c.Target
}

func (g *routerRig) placeRow(row, tokens int32, overlap ...int32) int32 {
	return g.placeRequest(routing.Request{Row: row, InputTokens: tokens}, overlap...)
}

func (g *routerRig) sendNotice(kind engine.Kind, row int32) (released []int32) {
	for _, c := range g.Tell(routing.Notice{Kind: kind, Row: row}, g.nowMs, nil) {
		released = append(released, c.Row)
	}
	return released
}

// drainInReleaseOrder finishes row and then each released request, and returns the release order.
func (g *routerRig) drainInReleaseOrder(row int32) []int32 {
	rows := g.sendNotice(engine.Finished, row)
	for i := 0; i < len(rows); i++ {
		rows = append(rows, g.sendNotice(engine.Finished, rows[i])...)
	}
	return rows
}

func expectElements[T comparable](t *testing.T, got []T, want ...T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The rig estimates 10 s for every prefill. So an oldest prefill of 64 tokens means a progress of 6.4 tokens a second.
func TestAPrefillIsCreditedOnlyWithItsOwnProgress(t *testing.T) {
	type event struct {
		atMs         float64
		row          int32
		promptTokens int32 // 0: the row's first token
	}
	for _, c := range []struct {
		name   string
		events []event
		want   int64 // the load after the last event
	}{
		{
			// Of 192 tokens of progress, 128 came while the rank had nothing left to do.
			name:   "an arrival behind an overdue prefill",
			events: []event{{0, 1, 64}, {30_000, 2, 256}},
			want:   256,
		},
		{
			// Row 2 took the whole 5 s, so row 1 has not begun.
			name:   "a later prefill ends first",
			events: []event{{0, 1, 64}, {0, 2, 64}, {5000, 2, 0}},
			want:   64,
		},
		{
			// Of 320 tokens of progress, 64 served row 1 and 256 row 2. None is left for row 3.
			name:   "a later prefill ends after much progress",
			events: []event{{0, 1, 64}, {0, 2, 640}, {0, 3, 128}, {50_000, 2, 0}},
			want:   128,
		},
		{
			name:   "the oldest prefill ends",
			events: []event{{0, 1, 64}, {30_000, 2, 256}, {30_000, 1, 0}},
			want:   256,
		},
	} {
		g := newRig(1, 1, func(s *routing.Settings) { s.PrefillLoadModel = "latency" })

		for _, e := range c.events {
			g.nowMs = e.atMs
			if e.promptTokens > 0 {
				g.placeRow(e.row, e.promptTokens)
			} else {
				g.sendNotice(engine.First, e.row)
			}
		}

		expect.Equal(t, c.name, g.readyRanks[0].prefillTokensAt(g.nowMs), c.want)
	}
}

func TestCostVectors(t *testing.T) {
	t.Run("prefill load decays", func(t *testing.T) {
		g := newRig(1, 1, func(s *routing.Settings) { s.PrefillLoadModel = "latency" })
		g.placeRow(1, 64)
		at := g.readyRanks[0].prefillTokensAt
		expectElements(t, []int64{at(0), at(5000), at(10_000)}, 64, 32, 0)

		g.placeRow(2, 128)
		expectElements(t, []int64{at(15_000)}, 96)

		g.nowMs = 15_000
		g.sendNotice(engine.First, 1)
		expectElements(t, []int64{at(15_000), at(20_000), at(1e18)}, 128, 64, 0)
	})

	t.Run("overlap picks the rank", func(t *testing.T) {
		g := newRig(1, 2, nil)
		expect.Equal(t, "target", g.placeRow(1, 64, 0, 1), 1)
		expect.Equal(t, "best available", g.log.BestAvailable, 1)
		expect.Equal(t, "regret", *g.log.Regret, 0)
	})

	t.Run("a new worker has no load", func(t *testing.T) {
		g := newRig(1, 2, nil)
		expect.Equal(t, "row 1", g.placeRow(1, 64), 0)
		expect.Equal(t, "row 2", g.placeRow(2, 64), 1)

		g.addWorker(2)
		expect.Equal(t, "row 3", g.placeRow(3, 64), 4) // the first rank of worker 2
	})

	t.Run("the example of the router guide", func(t *testing.T) {
		// The first target has 8 + 10 - 6 * credit blocks to prefill and 30 + 6 to decode, and the second 10 and 20 + 10.
		for _, c := range []struct{ scale, credit, first, second float64 }{
			{scale: 1, credit: 1, first: 48, second: 40},
			{scale: 0, credit: 1, first: 36, second: 30},
			{scale: 1, credit: 0, first: 54, second: 40},
		} {
			g := newRig(2, 1, nil)
			long := token.Stream(1, 30*64)
			g.placeRequest(routing.Request{Row: 1, InputTokens: 30 * 64, Prompt: long}, 22, 0)
			g.placeRow(2, 20*64, 0, 20)
			g.PrefillLoadScale = c.scale
			g.OverlapScoreCredit = c.credit
			prompt := long.Extend(4*64, token.Stream(2, 6*64))

			target := g.placeRequest(routing.Request{Row: 3, InputTokens: 640, Prompt: prompt}, 6, 0)

			expect.Equal(t, "the first score", *g.log.Instances[0].Score, c.first)
			expect.Equal(t, "the second score", *g.log.Instances[1].Score, c.second)
			expect.Equal(t, "target", target, 1)
			expect.Equal(t, "regret", *g.log.Regret, 6)
			expect.Equal(t, "prefill tokens", g.readyRanks[1].prefillTokens, 640)
			expect.Equal(t, "active blocks", g.readyRanks[1].activeBlocks, 30)
		}
	})
}

func TestQueueVectors(t *testing.T) {
	t.Run("a busy rank queues", func(t *testing.T) {
		oneRank := newRig(1, 1, withQueue("fcfs"))
		expect.Equal(t, "one rank, row 1", oneRank.placeRow(1, 64), 0)
		expect.Equal(t, "one rank, row 2", oneRank.placeRow(2, 64), queued)

		twoRanks := newRig(1, 2, withQueue("fcfs"))
		expect.Equal(t, "two ranks, row 1", twoRanks.placeRow(1, 64), 0)
		expect.Equal(t, "two ranks, row 2", twoRanks.placeRow(2, 64), 1)
	})

	for _, c := range []struct {
		id, policy    string
		second, third routing.Request
		first         int32 // which of rows 2 and 3 is released first
	}{
		{id: "fcfs", policy: "fcfs", first: 2},
		{id: "lcfs", policy: "lcfs", first: 3},
		{id: "wspt", policy: "wspt", first: 3},
		{
			id: "strict priority", policy: "fcfs", first: 3,
			second: routing.Request{Priority: 1_000_000},
			third:  routing.Request{StrictPriority: 1},
		},
		{id: "priority", policy: "fcfs", first: 3, third: routing.Request{Priority: 1000}},
		{id: "negative priority", policy: "fcfs", first: 2, second: routing.Request{Priority: -5}},
	} {
		t.Run(c.id, func(t *testing.T) {
			g := newRig(1, 1, withQueue(c.policy))
			c.second.Row = 2
			c.second.InputTokens = 64
			c.third.Row = 3
			c.third.InputTokens = 1

			g.placeRow(1, 64)
			g.placeRequest(c.second)
			g.nowMs = 100
			g.placeRequest(c.third)

			expectElements(t, g.drainInReleaseOrder(1), c.first, 5-c.first)
		})
	}

	t.Run("wspt counts uncached tokens", func(t *testing.T) {
		g := newRig(1, 1, withQueue("wspt"))
		g.env.BlockSize = 16
		g.placeRow(0, 64)

		for overlap, score := range map[int32]float64{60: 1. / 64, 1: 1. / 1008, 64: 1} {
			g.placeRow(overlap, 1024, overlap)
			expectElements(t, []float64{g.requestsByRow[overlap].score}, score)
		}
	})
}

func TestClassesShareByTheirQuanta(t *testing.T) {
	for _, unit := range []int{1, 64} { // far below a request's cost, and equal to it
		goldClass := routing.Class{Name: "gold", Quantum: new(3 * unit)}
		defaultClass := routing.Class{Name: "default", Quantum: new(unit)}
		g := newRig(1, 1, withQueue("fcfs", goldClass, defaultClass))
		g.placeRow(1000, 64)
		for row := range int32(200) {
			g.placeRequest(routing.Request{
				Row:         row,
				InputTokens: 64,
				Class:       []string{"gold", "other"}[row%2],
			})
		}

		released := g.drainInReleaseOrder(1000)[:100]

		// The even rows are gold, and should get three of every four turns.
		gold := len(slices.DeleteFunc(released, func(row int32) bool { return row%2 == 1 }))
		if gold < 74 || gold > 76 || g.Pending() != 0 {
			t.Errorf("quanta %d and %d: gold has %d of the first 100, %d are left", 3*unit, unit, gold, g.Pending())
		}
	}
}

func TestAClassHasItsOwnThreshold(t *testing.T) {
	g := newRig(1, 1, withQueue("fcfs", routing.Class{Name: "gold", BusyTokens: new(64)}))
	gold := func(row int32) int32 {
		return g.placeRequest(routing.Request{Row: row, InputTokens: 64, Class: "gold"})
	}

	expect.Equal(t, "row 1", g.placeRow(1, 64), 0)
	expect.Equal(t, "row 2", g.placeRow(2, 64), queued)
	expect.Equal(t, "gold row 3", gold(3), 0)
	expect.Equal(t, "gold row 4", gold(4), queued)
	expectElements(t, g.sendNotice(engine.First, 1), 4)
}

func TestLimitsRejectUntilThereIsRoom(t *testing.T) {
	for _, c := range []routing.Class{
		{RequestLimit: new(1)},
		{TokenLimit: new(100)},
		{CachedTokenLimit: new(64)},
	} {
		c.Name = routing.DefaultClass
		g := newRig(2, 1, withQueue("fcfs", c))

		expect.Equal(t, "row 1", g.placeRow(1, 64), 0)
		expect.Equal(t, "row 2", g.placeRow(2, 64), 1)
		expect.Equal(t, "row 3", g.placeRow(3, 128, 1), queued)
		expect.Equal(t, "row 4", g.placeRow(4, 128, 1), queued)
		expect.Equal(t, "row 5", g.placeRow(5, 128, 1), rejected)

		expect.Equal(t, "cancelling a queued row", g.Cancel(3), true)
		expect.Equal(t, "cancelling it again", g.Cancel(3), false)
		expect.Equal(t, "cancelling a placed row", g.Cancel(1), false)

		expect.Equal(t, "row 6", g.placeRow(6, 128), queued)
		expectElements(t, g.drainInReleaseOrder(1), 4, 6)
	}
}

func TestTemperatureSamplesASoftmax(t *testing.T) {
	g := newRig(2, 1, func(s *routing.Settings) { s.Temperature = 0.5 })

	costlier := 0.0
	for range 4000 {
		costlier += float64(g.placeRow(1, 640, 5, 0)) / 4000
	}

	if p := 1 / (1 + math.Exp(2)); math.Abs(costlier-p) > 0.02 {
		t.Errorf("the costlier target gets %.3f of the requests, want %.3f", costlier, p)
	}
}

func TestDecodeBlocksAreTheDistinctBlocksOfActivePrompts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := newRig(3, 1, nil)
		active := [3]map[int32]*token.Seq{{}, {}, {}}

		rows := rapid.SliceOfN(rapid.Int32Range(0, 9), 1, 40).Draw(t, "rows")
		for _, row := range rows {
			g.sendNotice(engine.Finished, row)
			ids := rapid.SliceOfN(rapid.Uint64Range(1, 2), 1, 6).Draw(t, "prompt")
			prompt := token.Blocks(ids, 64, 64*len(ids), 0)
			to := g.placeRequest(routing.Request{Row: row, InputTokens: int32(prompt.Len()), Prompt: prompt})

			for i, prompts := range active {
				delete(prompts, row)
				keys := prompt.Keys(nil, 64)
				for _, p := range prompts {
					keys = append(keys, p.Keys(nil, 64)...)
				}
				slices.Sort(keys)
				want := len(slices.Compact(keys))
				if got := g.log.Instances[i].Terms.DecodeBlocks; got != int64(want) {
					t.Fatalf("target %d: %d blocks, want %d", i, got, want)
				}
			}
			active[to][row] = prompt
		}

		for row := range int32(10) {
			g.sendNotice(engine.Finished, row)
		}
		if n := len(g.blockTree.children) + len(g.requestsByRow); n != 0 {
			t.Fatalf("%d runs and requests are left", n)
		}
	})
}
