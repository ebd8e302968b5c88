package measurement

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
)

// withFailures returns a log of four requests, a second apart from 1 s on, and of eight that failed without output. Two of those
// have a start.
func withFailures() trace.Trace {
	var calls []*trace.Task
	for i := range 4 {
		calls = append(calls, loggedCall(fmt.Sprint(i), 1000*float64(i+1), func(d *trace.Details) { d.Class = "chat" }))
	}
	log := trace.Of(trace.Header{Depth: trace.Lengths}, calls...)

	r := log.Report()
	r.Failed = []trace.Node{loggedCall("x", 400, nil).Nodes[0], loggedCall("y", 2000, nil).Nodes[0]}
	r.LeftOut = []trace.LeftOut{
		{Reason: tasks.FailedRequest, Rows: 8},
		{Reason: trace.Duplicate, Rows: 1},
	}
	r.Rows = 13
	return log
}

func TestFailedRequestsCountInTheRunOfALog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	expect.NoError(t, (&Source{Name: "log.csv", Trace: withFailures()}).WriteRun(dir, rundir.Tool{}))

	r, err := rundir.Open(dir)
	expect.NoError(t, err)

	a, about := r.Summary.Accounting, r.Info.Traces[0]
	expect.Same(t, "requests", []int64{a.InTrace, a.Completed, a.Failed}, []int64{12, 4, 8})
	expect.Same(t, "rows used, and failures left out", []int64{about.Used, about.LeftOut[tasks.FailedRequest]}, []int64{6, 6})
	expect.Near(t, "from the first failure", r.Summary.DurationMs, 4063-400)
	expect.Same(t, "no server reported hits", math.IsNaN(r.Summary.ReuseRatio), true)

	expect.Same(t, "left out", withoutFailures(withFailures()).Report().LeftOut, withFailures().Report().LeftOut[1:])
}

func TestFailuresCountForThePartOfALogThatWasSimulated(t *testing.T) {
	for want, simulated := range map[int][]string{
		4 + 2 + 6: {"0", "1", "2", "3"},
		2 + 1 + 3: {"0", "1"},
		3 + 1 + 4: {"1", "2", "3"},
		2 + 0 + 3: {"2", "3"},
	} {
		s, err := NewSample(withFailures(), &metrics.SLA{TTFTMs: new(100.0)})
		expect.NoError(t, err)
		for _, id := range simulated {
			s.Add(&metrics.Row{
				Label:           metrics.Label{Request: id},
				Status:          metrics.Completed,
				FirstMs:         21,
				LastMs:          63,
				EndMs:           63,
				OutputTokens:    3,
				RequestedTokens: 3,
			})
		}

		var summary metrics.Summary
		s.Describe(&summary, false)

		got := summary.Logged.Attainment
		expect.Same(t, simulated, fmt.Sprint(got.Requests, got.Measured, got.Simulated, got.Partial), fmt.Sprint(want, float64(len(simulated))/float64(want), 1, false))
	}
}

func TestAVerdictOnOneRequestFollowsItsRowAndItsBounds(t *testing.T) {
	nan := math.NaN()
	for i, c := range []struct {
		times Times
		row   metrics.Row
		want  missCounts
	}{
		{
			Times{nan, nan, 9},
			metrics.Row{Status: metrics.Completed, RequestedTokens: 1, OutputTokens: 1},
			missCounts{requests: 1},
		},
		{Times{nan, nan, 9}, metrics.Row{Status: metrics.Completed, RequestedTokens: 2}, missCounts{}},
		{
			Times{nan, 10, 9},
			metrics.Row{Status: metrics.Rejected, RequestedTokens: 2},
			missCounts{requests: 1, simulatedMisses: 1},
		},
		{
			Times{nan, 11, 9},
			metrics.Row{Status: metrics.Completed, RequestedTokens: 2, OutputTokens: 2, LastMs: 11},
			missCounts{requests: 1, loggedMisses: 1, simulatedMisses: 1},
		},
		{failedTimes, metrics.Row{Status: metrics.Completed, OutputTokens: 1, Reason: metrics.ContextClipped}, missCounts{requests: 1, loggedMisses: 1, simulatedMisses: 1, loggedFailures: 1}},
		{failedTimes, metrics.Row{Status: metrics.Unfinished}, missCounts{}},
	} {
		v := sloComparison{sla: &metrics.SLA{ITLMs: new(10.0)}, countsByClass: map[string]*missCounts{}}
		v.add(c.times, &c.row)
		expect.Same(t, i, *v.countsFor(""), c.want)
	}

	for n, want := range map[missCounts]string{
		{requests: 1000, loggedMisses: 10, partlyTimed: 500}:    "false*a cause that the simulation lacks",
		{requests: 1000, simulatedMisses: 10, partlyTimed: 501}: "true*too pessimistic",
	} {
		s := &metrics.Summary{Logged: &metrics.Logged{}}
		(&sloComparison{sla: &metrics.SLA{ITLMs: new(10.0)}, countsByClass: map[string]*missCounts{"": &n}}).addToSummary(s, true)
		expect.Says(t, n, fmt.Sprint(s.Logged.Attainment.Partial, s.Findings), want)
	}
}

func TestRowsThatCannotBeSimulatedAreNamedAboveFivePercent(t *testing.T) {
	for lost, want := range map[int]bool{5: false, 6: true} {
		left := []trace.LeftOut{{Reason: "no token counts", Rows: lost}, {Reason: trace.Duplicate, Rows: 50}}
		log := &tasks.Derived{Counts: trace.Report{Rows: 150, Calls: 100 - lost, LeftOut: left}}
		l := Load{LeftOut: map[string]int{}}

		l.applyTraceReport(log, Options{})

		expect.Same(t, lost, strings.Contains(fmt.Sprint(l.Findings), "6 % of the requests"), want)
		expect.Same(t, lost, l.Findings.Has("rows_left_out"), want)
	}

	for failed, want := range map[int]bool{1: false, 2: true} {
		loads, err := readLoadsFromText(t, fmt.Sprintf(`{"request_rate":1,"failed":%d,%s}`, failed, summaryFields), Options{})
		expect.NoError(t, err)
		expect.Same(t, "more than a tenth of a benchmark", loads[0].Findings.Has("rows_left_out"), want)
	}
}

func TestARunOfALogIsReadBackAsABenchmark(t *testing.T) {
	for format, doubted := range map[string]bool{"burstgpt": false, "mooncake": true} {
		dir := filepath.Join(t.TempDir(), "run")
		log := trace.Of(trace.Header{Depth: trace.Lengths, Format: format}, loggedCall("a", 0, nil), loggedCall("b", 937, nil))
		expect.NoError(t, (&Source{Trace: log}).WriteRun(dir, rundir.Tool{}))

		loads, err := Read(dir, Options{Open: func(path string, _ bool) (trace.Trace, error) { return formats.Open([]string{path}, formats.Options{}) }})
		expect.NoError(t, err)

		l := loads[0]
		expect.Same(t, format, fmt.Sprint(l.Benchmark, l.Shares, l.Findings.Has("reuse_differs"), l.Medians, l.Figures.Failed), fmt.Sprint(true, false, doubted, Times{21, 21, 63}, 0))
		expect.Same(t, "no cached tokens were reported", l.Cached, math.NaN())
		expect.Near(t, "six tokens in a second", l.Figures.OutputRate, 6)
	}
}
