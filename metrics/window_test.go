package metrics

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAMeasurementHoldsItsEndButNotItsStart(t *testing.T) {
	m := Measurement{Windowed: true, StartMs: 10, EndMs: 20}
	expect.Same(t, "inside", []bool{m.Contains(10), m.Contains(11), m.Contains(20), m.Contains(21), new(Measurement).Contains(21)}, "[false true true false true]")
	expect.Same(t, "attainments", fmt.Sprint((&Measurement{Calls: 2}).Attainment(), (&Measurement{Calls: 2, Good: -1}).Attainment()), "0 NaN")
}

func TestACallIsLostByWhenItArrivedAndEnded(t *testing.T) {
	// The window is from 1 to 3 s. The oldest call that outlasted the warm-up came at 0.5 s, and the longest took 0.4 s.
	for _, c := range []struct {
		arrivalMs, endMs float64
		reason           Reason
		cutOffMs         float64 // of a timed run; 0: none
		lost             int64
	}{
		{499, 1000, Stalled, 0, 0},
		{500, 1000, Stalled, 0, 1},
		{0, 1001, Stalled, 0, 1},
		{3000, 3100, Stalled, 0, 1},
		{3001, 3100, Stalled, 0, 0},
		{2600, 3000, TimeCap, 0, 0},
		{2599, 3000, TimeCap, 0, 1},
		{2900, 2999, TimeCap, 0, 1},
		{1900, 2000, TimeCap, 2000, 0},
		{1900, 1999, TimeCap, 2000, 1},
	} {
		m := windowTally{window: new(newMeasureWindow(Window{&WarmUp{Seconds: new(1.0)}, new(2.0)})), oldestArrivalMs: 500, maxE2EMs: 400}
		if c.cutOffMs > 0 {
			m.profile = &Profile{CutOffMs: c.cutOffMs}
		}

		m.countIncomplete(&Row{ArrivalMs: c.arrivalMs, EndMs: c.endMs, Reason: c.reason})

		expect.Same(t, c, m.finish(&m, nil).Lost, c.lost)
	}
}

func TestCallsBeyondATimeCapWereDueUnlessTheWindowHadEnded(t *testing.T) {
	for lastMs, want := range map[float64]int64{999: 4, 1000: 0} {
		s := summarizeInWindow(t, Window{Seconds: new(1.0)}, nil, map[Reason]int64{TimeCap: 4}, requestSpec{tokens: []float64{lastMs}})
		expect.Same(t, lastMs, s.Measured.Lost, want)
	}

	a := Accounting{
		Offered:     10,
		Completed:   7,
		NotReleased: 15,
		Reasons:     map[string]map[Reason]int64{notReleased: {Limit: 1, BeforeSnapshot: 2, TimeCap: 4}},
	}
	expect.Same(t, "whole runs", []int64{a.WholeRun(0, 1, false).Lost, a.WholeRun(0, 1, true).Calls}, []int64{3 + 12, 7 + 3 + 8})
}

func TestATaskIsJudgedIfItStartsFromTheWindowsStartUntilItsEndOrTheOvertime(t *testing.T) {
	tasks := NewTasks(Window{&WarmUp{Seconds: new(1.0)}, new(2.0)}, nil)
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

		expect.Same(t, sla, fmt.Sprint(judged, tasks.summary.sloTaskCalls, tasks.summary.missedTaskCalls), "[true true false] 7 4")
	}

	var found Findings
	(&TaskTargets{Tasks: 1}).addFindings(&found)
	new(TaskTargets).addFindings(&found)
	expect.Same(t, "findings", fmt.Sprint(len(found), found.Has("no_task_judged")), "1 true")
}

func TestTheLinesOnTasksGiveSecondsAndOnlyWhatWasMeasured(t *testing.T) {
	s := &TaskSummary{
		Windowed: true,
		StartMs:  2000,
		EndMs:    5000,
		Moved:    Distribution{N: 1},
		Reuse:    []TurnReuse{{}},
		Profile:  &Profile{},
	}

	var labels []string
	for _, f := range s.tableRows(nil, false) {
		labels = append(labels, f[0])
	}
	expect.Same(t, "labels", labels, "[tasks profile window]")
	expect.Says(t, "window", formatFacts(s.tableRows(nil, false)), "2.000 to 5.000 s")
	expect.Same(t, "nothing moved", len(new(TaskSummary).tableRows(nil, false)), 1)
}

func TestReuseIsGroupedByTurnWhereItIsKnown(t *testing.T) {
	s := TaskSummary{Reuse: newTurnGroups(), EndMs: 1}
	for _, turn := range []int32{8, 9, 10, 19, 20, 49, 50} {
		s.countCall(&callResult{turn: turn, inputTokens: 10, cachedTokens: 5})
		s.countCall(&callResult{turn: turn, inputTokens: 10, cachedTokens: -1})
	}

	s.finish(1, math.Inf(1), false)

	expect.Same(t, "groups", s.Reuse, []TurnReuse{
		{"8", 1, 10, 5, 0.5},
		{"9", 1, 10, 5, 0.5},
		{"10-19", 2, 20, 10, 0.5},
		{"20-49", 2, 20, 10, 0.5},
		{"50+", 1, 10, 5, 0.5},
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
		"100 tokens in, 10 out, plus 2 images of 300 tokens, 50 % cached from each conversation's earlier turns; sampled: 5 to 900 in, 1 to 70 out")

	for _, l := range []*Load{
		{Scale: 2, Speedup: 1},
		{Scale: 1, Speedup: 2},
	} {
		l.IdleCapS, l.WindowS, l.WarmUpS, l.Level = new(1.0), new(1.0), new(1.0), 1
		expect.Same(t, "without users", l.String(), l.formatRequested()+": 0 tasks started at once; not reached")
	}
}

func TestRatesCoverTheElapsedTimeIfRequestsHung(t *testing.T) {
	summary := func(a Accounting) *Summary {
		return &Summary{
			Accounting:  a,
			DurationMs:  1000,
			RequestRate: 8,
			Goodput:     &Goodput{RequestRate: 4, OutputRate: 40},
			Elapsed:     &Elapsed{Ms: 4000, RequestRate: 2},
		}
	}

	for want, a := range map[string]Accounting{
		"8.000 requests/s*over 1.000 s|goodput: 4.000 requests/s, 40.00 output tok/s|": {},
		"2.000 requests/s*over 4.000 s|goodput: 1.000 requests/s, 10.00 output tok/s|": {Failed: 1, Unfinished: 1},
	} {
		facts := summaryView{Summary: summary(a)}.rateRows()
		expect.Says(t, "lines", formatFacts(facts), want)
		expect.Same(t, "none is lost", len(facts), 2)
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

	e := mustTally(t, Setup{}, Run{}, requests...).Elapsed
	expect.Same(t, "TTFT", e.TTFT, "[6 8 +Inf +Inf +Inf]")
	expect.Same(t, "no request had two tokens", e.TPOT, "[NaN NaN NaN NaN NaN]")

	expect.Same(t, "all are lost", mustTally(t, Setup{}, Run{}, requests[:2]...).Elapsed.TPOT, "[+Inf +Inf +Inf +Inf +Inf]")
}

func TestOnlyAServerShowsAllRowsWithoutVerbose(t *testing.T) {
	simulation := func() *Summary {
		return &Summary{
			Scaling:  &Scaling{},
			Load:     &Load{Scale: 1, Speedup: 1},
			Goodput:  &Goodput{SLA: SLA{E2EMs: new(1.0)}},
			Measured: Measurement{Calls: 1},
			Findings: Findings{{Code: "a", Text: "x", Weight: Note}},
		}
	}

	replay, noSLO := simulation(), simulation()
	replay.Scaling = nil
	served := simulation()
	served.Load = nil
	noSLO.Goodput = nil
	noSLO.Measured.Good = -1

	for i, c := range []struct {
		summary *Summary
		verbose bool
		want    string // whether it counts samples, lists the requests, and has notes as a row
	}{{simulation(), false, "false false true"}, {simulation(), true, "true true false"}, {replay, false, "false false true"}, {noSLO, false, "false false true"}, {served, false, "true true false"}} {
		var text strings.Builder
		expect.NoError(t, WriteTableWith(&text, c.summary, nil, c.verbose))

		has := func(part string) bool { return strings.Contains(text.String(), part) }
		expect.Same(t, i, fmt.Sprint(has("samples"), has("in the trace"), has("\nnotes") && !has("\n\nnotes")), c.want)
	}
}

func TestUnderBoundsForTasksTheMeasuredOnesAreThoseThatAreJudged(t *testing.T) {
	var measured []bool
	tasks := NewTasks(Window{&WarmUp{Seconds: new(1.0)}, new(2.0)}, func(task *Task) error {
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
