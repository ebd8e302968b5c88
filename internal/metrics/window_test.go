package metrics

import (
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAMeasurementHoldsItsEndButNotItsStart(t *testing.T) {
	m := Measurement{Windowed: true, StartMs: 10, EndMs: 20}
	for ms, want := range map[float64]bool{10: false, 11: true, 20: true, 21: false} {
		expect.Equal(t, ms, m.Contains(ms), want)
	}
	expect.Equal(t, "without a window", new(Measurement).Contains(21), true)

	expect.Equal(t, "attainment without a good call", (&Measurement{Calls: 2}).Attainment(), 0)
	expect.Same(t, "attainment without an SLO", (&Measurement{Calls: 2, Good: -1}).Attainment(), "NaN")
}

func TestACallIsLostByWhenItArrivedAndEnded(t *testing.T) {
	// The window is from 1 to 3 s. The oldest call that outlasted the warm-up came at 0.5 s, and the longest took 0.4 s.
	for name, c := range map[string]struct {
		arrivalMs, endMs float64
		reason           Reason
		cutOffMs         float64 // of a timed run; 0: none
		lost             int64
	}{
		"it stalled in the warm-up, and is older than every call that outlasted it": {
			arrivalMs: 499, endMs: 1000, reason: Stalled, lost: 0,
		},
		"it stalled in the warm-up, although a call of its age outlasted it": {
			arrivalMs: 500, endMs: 1000, reason: Stalled, lost: 1,
		},
		"it stalled after the warm-up": {
			arrivalMs: 0, endMs: 1001, reason: Stalled, lost: 1,
		},
		"it arrived at the window's end": {
			arrivalMs: 3000, endMs: 3100, reason: Stalled, lost: 1,
		},
		"it arrived after the window": {
			arrivalMs: 3001, endMs: 3100, reason: Stalled, lost: 0,
		},
		"the window's end cut it off within the longest time": {
			arrivalMs: 2600, endMs: 3000, reason: TimeCap, lost: 0,
		},
		"the window's end cut it off after the longest time": {
			arrivalMs: 2599, endMs: 3000, reason: TimeCap, lost: 1,
		},
		"the time cap ended it before the window's end": {
			arrivalMs: 2900, endMs: 2999, reason: TimeCap, lost: 1,
		},
		"the run's planned end cut it off": {
			arrivalMs: 1900, endMs: 2000, reason: TimeCap, cutOffMs: 2000, lost: 0,
		},
		"the time cap ended it before the run's planned end": {
			arrivalMs: 1900, endMs: 1999, reason: TimeCap, cutOffMs: 2000, lost: 1,
		},
	} {
		window := newMeasureWindow(windowAfter(1.0, 2.0))
		tally := windowTally{window: &window, oldestArrivalMs: 500, slowest: SlowestCalls{E2EMs: 400}}
		if c.cutOffMs > 0 {
			tally.profile = &Profile{CutOffMs: c.cutOffMs}
		}

		tally.countIncomplete(&Row{ArrivalMs: c.arrivalMs, EndMs: c.endMs, Reason: c.reason})

		expect.Equal(t, name, tally.finish(&tally, nil).Lost, c.lost)
	}
}

func TestCallsBeyondATimeCapWereDueUnlessTheWindowHadEnded(t *testing.T) {
	for lastMs, want := range map[float64]int64{999: 4, 1000: 0} {
		window := Window{Seconds: new(1.0)}
		request := requestSpec{tokens: []float64{lastMs}}
		summary := summarizeInWindow(t, window, nil, map[Reason]int64{TimeCap: 4}, request)
		expect.Same(t, lastMs, summary.Measured.Lost, want)
	}

	accounting := Accounting{
		Offered:     10,
		Completed:   7,
		NotReleased: 15,
		Reasons:     map[string]map[Reason]int64{NotReleased: {Limit: 1, BeforeSnapshot: 2, TimeCap: 4}},
	}

	// Three offered calls are lost. Of the 15 unreleased ones, 3 were left out on purpose, and a timed run omits 4 more.
	expect.Equal(t, "lost in a whole run", accounting.WholeRun(0, 1, false).Lost, 3+12)
	expect.Equal(t, "calls of a timed run", accounting.WholeRun(0, 1, true).Calls, 7+3+8)
}

func TestATaskIsJudgedIfItStartsFromTheWindowsStartUntilItsEndOrTheOvertime(t *testing.T) {
	tasks := NewTasks(windowAfter(1.0, 2.0), nil)
	defer tasks.Close()

	for startMs, want := range map[float64]bool{999: false, 1000: true, 2999: true, 3000: false} {
		expect.Same(t, startMs, tasks.startsInside(&Task{StartMs: startMs}), want)
	}

	tasks.SetProfile(&Profile{CutOffMs: 2500, OvertimeMs: 500})
	for startMs, want := range map[float64]bool{
		1999.999:    true,
		2000 - 5e-6: true,
		2000 - 1e-7: false,
		2000:        false,
	} {
		expect.Same(t, startMs, tasks.startsInside(&Task{StartMs: startMs}), want)
	}
}

func TestATaskMeetsItsBoundsUpToRounding(t *testing.T) {
	for _, sla := range []*SLA{{MakespanMs: new(1000.0)}, {Slowdown: new(4.0)}} {
		var judged []bool
		tasks := NewTasks(Window{}, nil)
		defer tasks.Close()
		tasks.Judge(sla, func(string) float64 { return 250 })
		tasks.OnJudged = func(_ float64, good bool) { judged = append(judged, good) }

		for i, ms := range []float64{1000, 1000 + 1e-7, 1000 + 5e-6} {
			tasks.countAgainstSLO(&OpenTask{Task: Task{Status: Completed, EndMs: ms, Calls: 1 << i}})
		}

		// The tasks have 1, 2 and 4 calls.
		expect.Equal(t, sla, judged, []bool{true, true, false})
		expect.Equal(t, sla, tasks.summary.sloTaskCalls, 7)
		expect.Equal(t, sla, tasks.summary.missedTaskCalls, 4)
	}

	var findings Findings
	(&TaskTargets{Tasks: 1}).addFindings(&findings)
	new(TaskTargets).addFindings(&findings)
	expect.Equal(t, "findings", len(findings), 1)
	expect.Equal(t, "no task is judged", findings.Has("no_task_judged"), true)
}

func TestReuseIsGroupedByTurnWhereItIsKnown(t *testing.T) {
	summary := TaskSummary{Reuse: newTurnGroups(), EndMs: 1}
	for _, turn := range []int32{8, 9, 10, 19, 20, 49, 50} {
		summary.countCall(&callResult{turn: turn, inputTokens: 10, cachedTokens: 5})
		summary.countCall(&callResult{turn: turn, inputTokens: 10, cachedTokens: -1})
	}

	summary.finish(1, math.Inf(1), false)

	expect.Same(t, "groups", summary.Reuse, []TurnReuse{
		{Turns: "8", Calls: 1, InputTokens: 10, CachedTokens: 5, Ratio: 0.5},
		{Turns: "9", Calls: 1, InputTokens: 10, CachedTokens: 5, Ratio: 0.5},
		{Turns: "10-19", Calls: 2, InputTokens: 20, CachedTokens: 10, Ratio: 0.5},
		{Turns: "20-49", Calls: 2, InputTokens: 20, CachedTokens: 10, Ratio: 0.5},
		{Turns: "50+", Calls: 1, InputTokens: 10, CachedTokens: 5, Ratio: 0.5},
	})
}

func TestAssumedTrafficNamesItsImagesTurnsAndDrawnLengths(t *testing.T) {
	a := &Assumed{
		Input:       100,
		Output:      10,
		Images:      2,
		ImageTokens: 600,
		Cached:      0.5,
		FromTurns:   true,
		InputRange:  [2]int{5, 900},
		OutputRange: [2]int{1, 70},
	}
	expect.Same(t, "means", a.formatMeans(),
		"mean input 100 tokens (5 to 900), mean output 10 (1 to 70), plus 2 images of 300 tokens; 50 % of the input can be cached from earlier turns")

	for _, l := range []*Load{
		{Scale: 2, Speedup: 1},
		{Scale: 1, Speedup: 2},
	} {
		l.IdleCapS = new(1.0)
		l.WindowS = new(1.0)
		l.WarmUpS = new(1.0)
		l.Level = 1
		expect.Same(t, "without users", l.String(), l.formatRequested()+": 0 tasks started at once; not reached")
	}
}

func TestLostRequestsRankAfterAllOthers(t *testing.T) {
	// Of 10 requests, the percentiles are those of the ranks 5, 7, 8, 9 and 9.
	requests := []requestSpec{
		{end: 9, status: Failed, reason: Stalled},
		{end: 9, status: Failed, reason: Stalled},
	}
	for ms := range 8 {
		requests = append(requests, requestSpec{tokens: []float64{float64(ms + 1)}})
	}

	elapsed := mustTally(t, Setup{}, Run{}, requests...).Elapsed
	expect.Same(t, "TTFT", elapsed.TTFT, "[6 8 +Inf +Inf +Inf]")
	expect.Same(t, "no request had two tokens", elapsed.TPOT, "[NaN NaN NaN NaN NaN]")

	allLost := mustTally(t, Setup{}, Run{}, requests[:2]...).Elapsed
	expect.Same(t, "all are lost", allLost.TPOT, "[+Inf +Inf +Inf +Inf +Inf]")
}

func TestUnderBoundsForTasksTheMeasuredOnesAreThoseThatAreJudged(t *testing.T) {
	var measured []bool
	tasks := NewTasks(windowAfter(1.0, 2.0), func(task *Task) error {
		measured = append(measured, task.Measured)
		return nil
	})
	defer tasks.Close()
	tasks.Judge(&SLA{MakespanMs: new(1000.0)}, nil)

	tasks.End(tasks.Release("ends inside", 0, 0), 2000)
	tasks.End(tasks.Release("starts inside", 0, 2000), 9000)
	_, err := tasks.Summary(1)
	expect.NoError(t, err)

	expect.Same(t, "measured", fmt.Sprint(measured), "[false true]")
}
