package transform

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/trace"
)

func cycleOf(t *testing.T, log trace.Trace) *Cycle {
	t.Helper()
	c, err := NewCycle(log)
	expect.NoError(t, err)
	return c
}

func TestACacheIsWarmWhenItIsFullOrNearlyAllReuseIsInReach(t *testing.T) {
	// The last prompt repeats the first, three calls earlier. So 4 × 6 of the tokens of four calls are new.
	c := cycleOf(t, blockTrace(4, []uint64{1, 2}, []uint64{3, 4}, []uint64{5, 6}, []uint64{1, 2}))
	expect.Same(t, "new tokens of a call, and the reach", fmt.Sprint(c.meanNewTokens, c.reuseDistance), "6 3")
	expect.Same(t, "calls", []int{c.Warming(6), c.Warming(7), c.Warming(999)}, []int{1, 2, 3})
	expect.Same(t, "content stays", c.pool.tasks[0].Nodes[0].Input != nil, true)

	c = cycleOf(t, blockTrace(4, []uint64{1}, []uint64{2}))
	expect.Same(t, "without reuse it is dropped", fmt.Sprint(c.reuseDistance, c.pool.tasks[0].Nodes[0].Input == nil), "0 true")
}

func TestAConversationJoinsTheOneFromWhichItHasOverHalfOfItsPrompt(t *testing.T) {
	for _, c := range []struct{ calls, reused, bundles int }{{2, 5, 2}, {2, 6, 1}, {32, 6, 1}, {33, 6, 2}} { // of 10 tokens
		cycle := &Cycle{pool: poolOf(t, traceOf(evenlySpacedCalls(c.calls)...)), reuseDistance: 1}
		reuses := make([]promptReuse, c.calls)
		for i := range reuses[1:] {
			reuses[i+1] = promptReuse{c.reused, i}
		}

		expect.Same(t, c, len(cycle.bundleCalls(reuses, make([]demandVector, c.calls))), c.bundles)
	}
}

func TestTheCallsOfAConversationKeepTheirDistanceAndTheirCopyAcrossRounds(t *testing.T) {
	c := cycleOf(t, blockTrace(4, []uint64{7, 8, 9, 10, 11, 12}, []uint64{1}, []uint64{2}, []uint64{3}, []uint64{4}, []uint64{1, 5}))

	all := mustReadTasks(c.Stretch(1, 7, 18).Tasks())

	at := map[string]int{}
	for i, task := range all {
		at[task.ID] = i
	}
	expect.Same(t, "every call is a copy of its own", len(at), 26)

	pairs := 0
	for number := range 9 {
		first, hasFirst := at[fmt.Sprint("r1~", number)]
		second, hasSecond := at[fmt.Sprint("r5~", number)]
		if hasFirst && hasSecond {
			pairs++
			expect.Same(t, "four apart, give or take a call that shares a place", second-first >= 3 && second-first <= 5, true)
		}
	}
	expect.Same(t, "whole conversations in four rounds", pairs >= 3, true)
}

func TestTheWarmUpPrecedesTheSameMeasuredCalls(t *testing.T) {
	all := evenlySpacedCalls(7)
	for i, task := range all {
		task.Nodes[0].InputTokens = int32(1 + i*i)
		task.Nodes[0].OutputTokens = int32(50 - i)
	}
	c := cycleOf(t, traceOf(all...))

	lengths := func(warmUp int) (list [][2]int32) {
		for _, task := range mustReadTasks(c.Stretch(2, warmUp, 3).Tasks()) {
			list = append(list, [2]int32{task.Nodes[0].InputTokens, task.Nodes[0].OutputTokens})
		}
		return slices.Delete(list, 2, 2+warmUp)
	}

	for _, warmUp := range []int{1, 3, 9} {
		expect.Same(t, warmUp, lengths(warmUp), lengths(0))
	}
}

func TestSlotsHaveWrittenSharesThatFollowTheRootOfTwo(t *testing.T) {
	all := evenlySpacedCalls(1)
	all[0].Nodes[0].OutputTokens = 100

	expect.Same(t, "of 1.41, 2.82 and 4.24", cycleOf(t, traceOf(all...)).inFlightCalls(3, 0, 1), []inFlightCall{{0, 41}, {0, 82}, {0, 24}})
}

func bundlesOf(deviations ...float64) (all []*taskBundle) {
	for _, d := range deviations {
		all = append(all, &taskBundle{deviation: demandVector{d}})
	}
	return all
}

func TestASampleExchangesMembersUntilItsDeviationsCancel(t *testing.T) {
	for size, deviations := range map[int][]float64{
		1: {5, -9, 0, 4},
		2: {11, -7, 3, -3, -9, 5},
	} {
		sum := 0.0
		kept := mostTypicalBundles(bundlesOf(deviations...), size)
		for _, b := range kept {
			sum += b.deviation[0]
		}

		expect.Same(t, "members and their sum", fmt.Sprint(len(kept), sum), fmt.Sprint(size, 0))
	}

	expect.Same(t, "of equal stretches the first", mostTypicalRange([]demandVector{{0}, {1}, {0}, {1}}, 2), 0)
	expect.Same(t, "attention grows with products", demandOf(3, 2, 5), demandVector{3, 2, 5, 9, 15})

	calls := []demandVector{{1}, {3}}
	convertToDeviations(calls)
	expect.Same(t, "what no call has does not deviate", calls, []demandVector{{-0.5}, {0.5}})
}

func TestATraceOfTwiceTheSampleStaysWhole(t *testing.T) {
	for calls, want := range map[int]string{4: "[r0@0 r1@1 r2@2 r3@3]", 5: "~2"} {
		sample, err := Sample(traceOf(evenlySpacedCalls(calls)...), 2)
		expect.NoError(t, err)
		expect.Says(t, calls, formatReleases(mustReadTasks(sample.Tasks())), want)
	}

	all := evenlySpacedCalls(5)
	all[0].Nodes[0].Session, all[4].Nodes[0].Session = "s", "s"
	sample, err := Sample(traceOf(all...), 2)
	expect.NoError(t, err)
	expect.Same(t, "sessions count once", fmt.Sprint(formatReleases(mustReadTasks(sample.Tasks())), sample.Report().Calls), "[r0@0 r1@1 r2@2 r3@3] 5")

	all[1].Nodes = []trace.Node{{Kind: trace.Tool}}
	expect.Same(t, "a task without calls has no bundle", len(taskBundles(all[:2])), 1)
}

func TestAJoinedCallWaitsForTheAnswerUnlessTheyOverlapped(t *testing.T) {
	for gapMs, want := range map[float64][]trace.Edge{
		0:   {{Trigger: trace.Dispatch, Inferred: true}, {Inferred: true}},
		99:  {{Trigger: trace.Dispatch, DelayMs: 99, Inferred: true}},
		100: {{Inferred: true}},
	} {
		task := &trace.Task{Nodes: []trace.Node{{Details: &trace.Details{Recorded: &trace.Recorded{EndMs: 100}}}}}

		appendTurn(task, trace.Node{}, gapMs)

		expect.Same(t, gapMs, task.Nodes[1].After, want)
	}

	expect.Same(t, "a tool has no session to join", sessionOf(&trace.Task{Nodes: []trace.Node{{Kind: trace.Tool, Session: "s"}}}), "")
}
