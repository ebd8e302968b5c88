package transform

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

func poolOf(t *testing.T, log trace.Trace) *Pool {
	t.Helper()
	p, err := Load(log)
	expect.NoError(t, err)
	return p
}

func TestCallsFormAConversationIfTheyContinueWhatFewHaveUsed(t *testing.T) {
	same := func(n int, ids ...uint64) [][]uint64 {
		return slices.Repeat([][]uint64{ids}, n)
	}
	forks := func(n int) (prompts [][]uint64) {
		for i := range uint64(n) {
			prompts = append(prompts, []uint64{1, 100 + i})
		}
		return prompts
	}

	for name, c := range map[string]struct {
		prompts [][]uint64
		want    int // conversations
	}{
		"unrelated":                       {[][]uint64{{1}, {2}}, 2},
		"three prompts leave one prefix":  {forks(4), 1},
		"four make it a system prompt":    {forks(5), 5},
		"four repeats make it common too": {same(5, 1), 5},
		// Nine growing turns have used the first block.
		"a longer prompt with half of the last": {append(growingPrompts(9), []uint64{1, 2, 3, 4, 5, 91, 92, 93, 94, 95, 96}), 1},
		"a short prompt after eight uses":       {append(growingPrompts(8), []uint64{1, 99}), 1},
		"after nine":                            {append(growingPrompts(9), []uint64{1, 99}), 2},
		"a longer one with little of the last":  {append(growingPrompts(9), []uint64{1, 91, 92, 93, 94, 95, 96, 97, 98, 99, 100}), 2},
		"exactly half of a much used prompt":    {append(append(growingPrompts(10), growingPrompts(20)[10:]...), append(growingPrompts(10)[9], slices.Repeat([]uint64{99}, 11)...)), 1},
	} {
		expect.Same(t, name, len(poolOf(t, blockTrace(4, c.prompts...)).groupConversations()), c.want)
	}
}

// growingPrompts returns the prompts [1], [1 2], and so on.
func growingPrompts(n int) (prompts [][]uint64) {
	var ids []uint64
	for i := range uint64(n) {
		ids = append(slices.Clone(ids), i+1)
		prompts = append(prompts, ids)
	}
	return prompts
}

func TestSessionsJoinOnlySingleCallsAndOverruleTheirPrompts(t *testing.T) {
	log := blockTrace(4, growingPrompts(5)...)
	all := mustReadTasks(log.Tasks())
	for i, session := range []string{"a", "b", "a", "a", ""} {
		all[i].Nodes[0].Session = session
	}
	all[3].Nodes = append(all[3].Nodes, trace.Node{ID: "tool", Kind: trace.Tool, Extends: -1})

	expect.Same(t, "conversations", poolOf(t, trace.Of(log.Header(), all...)).groupConversations(), "[[0 2 4] [1] [3]]")
}

func TestACopyChangesTheFirstTokenThatItsConversationOwns(t *testing.T) {
	all := logOf(0, 1, 2)
	for i, ids := range [][]uint32{
		{7, 1, 2},
		{7, 1, 2, 9},
		{7, 5},
	} {
		all[i].Nodes[0] = trace.Node{
			ID:          all[i].ID,
			Session:     []string{"a", "a", "b"}[i],
			Input:       token.IDs(ids),
			InputTokens: int32(len(ids)),
			Extends:     -1,
		}
	}

	p, err := LoadForCopies(trace.Of(trace.Header{Depth: trace.Tokens}, all...))
	expect.NoError(t, err)
	tokens := func(task, number int) []uint32 {
		return p.copyTask(task, p.copyMark, number).Nodes[0].Input.Leaf().Tokens
	}

	// The first conversation has the ids 1, 2, 7 and 9, so its fourth copy moves on by three of them.
	expect.Same(t, "both turns alike", fmt.Sprint(tokens(0, 4), tokens(1, 4), tokens(2, 2)), "[7 9 2] [7 9 2 9] [7 7]")

	ids := []uint32{0, 1, 2}
	expect.Same(t, "5 is 2 and a carry",
		stampCopyNumber([]uint32{0, 0, 0}, 1, 5, ids),
		[]uint32{0, 2, 1})
	expect.Same(t, "a carry from the piece before",
		stampCopyNumber([]uint32{0, 0}, -1, 5, ids),
		[]uint32{1, 0})
	expect.Same(t, "beyond the piece",
		stampCopyNumber([]uint32{0}, 1, 5, ids),
		[]uint32{0})
	expect.Same(t, "one id gets a partner", vocabulary(&trace.Task{Nodes: []trace.Node{{Input: token.IDs([]uint32{5, 5})}}}), []uint32{4, 5})
}

func TestRoundsAreNumberedAndDrawsKeepTheirOrder(t *testing.T) {
	p := poolOf(t, traceOf(logOf(10, 10)...))
	expect.Same(t, "names", []string{p.Repeated(1).ID, p.Repeated(2).ID, p.Repeated(5).ID}, []string{"r1", "r0" + tasks.RoundMark + "2", "r1" + tasks.RoundMark + "3"})

	draws := p.appendCopies(p.appendCopies(p.appendCopies(nil, conversation{1}, 1, 0), conversation{0}, 1, 0), conversation{0}, 2, -5)
	expect.Same(t, "by release, then as drawn", formatReleases(mustReadTasks(p.sourceOf(draws), nil)), "[r0~2@5 r1@10 r0@10]")
}

func TestACopyCostsItsNodesAndItsIDs(t *testing.T) {
	all := mustReadTasks(blockTrace(4, []uint64{1, 2, 3}, []uint64{4}).Tasks())
	all[1].Nodes[0].Output = token.IDs([]uint32{1, 2})
	p := &Pool{tasks: all}

	// The pool has two nodes, four block ids and two token ids.
	expect.Same(t, "bytes", p.CopyBytes(), 2*600+4*8+2*4)

	shared, err := LoadForRounds(Pooled(traceOf(logOf(0, 1)...)), nil)
	expect.NoError(t, err)
	expect.Same(t, "whole rounds within 128 MiB", len(shared.cachedRounds), 2*((128<<20)/1200))

	own, err := LoadForRounds(traceOf(logOf(0, 1)...), nil)
	expect.NoError(t, err)
	expect.Same(t, "a single run keeps none", len(own.cachedRounds), 0)
}

func TestAReportCountsTheCallsOfEveryCopy(t *testing.T) {
	task := &trace.Task{Nodes: []trace.Node{
		{InputTokens: 10, OutputTokens: 4, Details: &trace.Details{Class: "a", Images: 1}},
		{InputTokens: 1, Details: &trace.Details{}},
		{Kind: trace.Tool},
	}}

	var r trace.Report
	addToReport(&r, task, 0)
	expect.Same(t, "no copy, no class", r.Classes == nil, true)

	addToReport(&r, task, 3)
	expect.Same(t, "three", fmt.Sprint(r.Tasks, r.Calls, r.InputTokens, r.OutputTokens, r.ImageCalls, r.Classes), "3 6 33 12 3 map[a:3]")

	for want, log := range map[string]trace.Trace{"4 4 0": traceOf(logOf(math.NaN(), math.NaN())...), "4 2 7": traceOf(logOf(math.NaN(), 7)...)} {
		s, err := poolOf(t, log).Scale(2, 1, 0)
		expect.NoError(t, err)
		r := s.Report(log.Report())
		expect.Same(t, "tasks, untimed ones, the first release", fmt.Sprint(r.Tasks, r.Untimed, r.FirstMs), want)
	}

	thrice, err := EndToEnd(traceOf(logOf(7)...), 3)
	expect.NoError(t, err)
	expect.Same(t, "one task has no period", formatReleases(mustReadTasks(thrice.Tasks())), "[r0@7 r0~2@7 r0~3@7]")

	thrice, err = EndToEnd(traceOf(logOf(0, 10)...), 3)
	expect.NoError(t, err)
	expect.Same(t, "two have", fmt.Sprint(formatReleases(mustReadTasks(thrice.Tasks()))[4:], thrice.Report().LastMs), "[r0~3@40 r1~3@50] 50")
}

// evenlySpacedCalls returns single calls that are 1 ms apart.
func evenlySpacedCalls(n int) []*trace.Task {
	ms := make([]float64, n)
	for i := range ms {
		ms[i] = float64(i)
	}
	return logOf(ms...)
}

func TestAFactorIsAboveZeroAndKeepsSomeTasksButNotTooMany(t *testing.T) {
	p := poolOf(t, traceOf(evenlySpacedCalls(2)...))
	for factor, want := range map[float64]string{
		0:        "above 0",
		1e-9:     "keep one of the 2",
		10e6:     "",
		10e6 + 1: "at most 1e+07",
	} {
		_, err := p.Scale(factor, 1, 0)
		expect.Says(t, factor, err, want)

		_, err = p.Interleave(factor, 1, false)
		expect.Says(t, factor, err, want)
	}

	all := evenlySpacedCalls(3)
	all[1].Nodes[0].OutputTokens = 9
	all[2].Nodes[0].InputTokens = 15
	expect.Same(t, "ranks of 12, 19 and 17 tokens", (&Pool{tasks: all}).ranksByTokens([]conversation{{0}, {1}, {2}}), []int{2, 0, 1})
}

func TestInterleavedCopiesAreRotatedByTheGoldenRatio(t *testing.T) {
	s, err := poolOf(t, traceOf(evenlySpacedCalls(4)...)).Interleave(3, 1, true)
	expect.NoError(t, err)

	var order []string
	for next := s.Origins(); len(order) < 12; {
		task, number := next()
		order = append(order, fmt.Sprint(task, "/", number))
	}

	// In a span of 4 ms, the first copies move by 2.47 and the second ones by 0.94.
	expect.Same(t, "task and copy", order, "[0/0 2/1 0/2 1/0 3/1 1/2 2/0 0/1 2/2 3/0 1/1 3/2]")

	for _, c := range []struct {
		tasks      int
		keepsDrift bool
		stretches  int
	}{{399, true, 1}, {400, true, 2}, {400, false, 1}} {
		all := evenlySpacedCalls(c.tasks + 500)[500:]
		s, err := poolOf(t, traceOf(all...)).Interleave(2, 1, c.keepsDrift)
		expect.NoError(t, err)
		expect.Same(t, c, len(s.periods), c.stretches)
	}
}

func TestARotatedConversationStillEndsWithinTheSpan(t *testing.T) {
	s := &Scaled{pool: &Pool{tasks: logOf(110, 160)}, endMs: 200}
	both, in := conversation{0, 1}, &steadyPeriod{fromMs: 100, toMs: 200}

	// It lasts 50 ms, so it may start from 100 to 150.
	expect.Same(t, "turns of 0.5 and 0.9", []float64{s.shiftMs(in, both, 0.5), s.shiftMs(in, both, 0.9)}, []float64{25, -5})
	expect.Same(t, "a single call in a shorter stretch", s.shiftMs(&steadyPeriod{fromMs: 100, toMs: 140}, both[:1], 0.5), 20)

	s.endMs = 150
	expect.Same(t, "no room", s.shiftMs(in, both, 0.5), 0)
}

func TestCopiesOfATaskWithinAStretchComeInOrder(t *testing.T) {
	p := poolOf(t, traceOf(logOf(0, 0, 5000, 5000)...))
	s, err := p.Scale(1, 1, 0)
	expect.NoError(t, err)
	expect.Same(t, "originals stay", formatReleases(mustReadTasks(s.Source(), nil)), "[r0@0 r1@0 r2@5000 r3@5000]")

	l := p.newTimeline(p.groupConversations(), 2000)
	expect.Same(t, "a block without starts has no stretch", len(l.steadyPeriods(p, p.groupConversations())), 2)

	atMs, _ := steadyPeriod{toMs: 4000}.findCut([]float64{0, 100, 3000, 3900})
	expect.Same(t, "the largest gap, 2/4 − 1/40", atMs, 100.001)

	_, uneven := steadyPeriod{toMs: 4000}.findCut([]float64{4000, 4000, 4000, 4000})
	expect.Same(t, "no cut on its end", uneven, false)

	expect.Same(t, "both halves", steadyPeriod{0, 10_000, 0, 9}.divide([]float64{0, 1, 2, 3, 4, 5, 6, 7, 9000}, nil), "[{0 7.001 0 8} {7.001 10000 8 9}]")
}

func TestATimelineHasABlockForTenTasksUpToTwenty(t *testing.T) {
	for n, want := range map[int]int{29: 2, 30: 3, 300: 20} {
		p := poolOf(t, traceOf(evenlySpacedCalls(n)...))
		expect.Same(t, n, len(p.newTimeline(p.groupConversations(), 0).blocks), want)
	}

	p := poolOf(t, traceOf(logOf(5, 5)...))
	expect.Same(t, "no span", p.newTimeline(p.groupConversations(), 0).numUnplaced, 2)

	src, how := p.Resample(1, 0)
	expect.Same(t, "single draws", fmt.Sprint(len(mustReadTasks(src, nil)), how), "2 {0 false}")

	_, how = poolOf(t, traceOf(evenlySpacedCalls(30)...)).Resample(1, 5)
	expect.Same(t, "a chosen length", how, Resampled{Blocks: 6})
}

func TestALoadCurveIsResampledFromTwoNeighboursOnEachSide(t *testing.T) {
	ms := make([]float64, 400)
	for i := range ms {
		ms[i] = math.Round(10_000 * math.Sqrt(float64(i)))
	}

	// The length of a prompt identifies its original.
	all := logOf(ms...)
	for i, task := range all {
		task.Nodes[0].InputTokens = int32(i)
	}
	p := poolOf(t, traceOf(all...))
	blockMs := ms[399] * 400 / 399 / 40

	var moves []float64
	for seed := range uint64(3) {
		src, how := p.Resample(seed, 0)
		expect.Same(t, "a block for ten tasks", how, Resampled{Blocks: 40, Local: true})
		for _, task := range mustReadTasks(src, nil) {
			moves = append(moves, math.Round((task.ReleaseMs-ms[task.Nodes[0].InputTokens])/blockMs))
		}
	}
	expect.Same(t, "moves in blocks",
		slices.Compact(slices.Sorted(slices.Values(moves))),
		[]float64{-2, -1, 0, 1, 2})

	_, how := p.Resample(1, 2*blockMs)
	expect.Same(t, "a chosen length stays", how.Blocks, 20)
}
