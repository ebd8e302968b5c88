package misses

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// completedRow returns a completed request of three tokens that arrived at 0.
func completedRow(firstMs, lastMs float64) metrics.Row {
	return metrics.Row{
		Status:       metrics.Completed,
		Bucket:       -1,
		FirstMs:      firstMs,
		LastMs:       lastMs,
		EndMs:        optional.IfNaN(lastMs, 0),
		InputTokens:  10,
		OutputTokens: 3,
	}
}

// writeRunDir writes a run folder. Unless the summary has its own count, it offered the rows.
func writeRunDir(t *testing.T, info rundir.Info, s metrics.Summary, rows ...metrics.Row) string {
	t.Helper()
	draft, err := rundir.Create(t.TempDir(), false)
	expect.NoError(t, err)

	requests, err := draft.Requests(rundir.Routing{})
	expect.NoError(t, err)
	for i := range rows {
		expect.NoError(t, requests.Add(&rows[i]))
	}

	if s.Accounting.Offered == 0 {
		s.Accounting = metrics.Accounting{Offered: int64(len(rows)), Completed: int64(len(rows))}
	}
	expect.NoError(t, draft.Close(&info, &s))
	return draft.Dir()
}

func TestTheTargetIsTheCallersOrTheRuns(t *testing.T) {
	withSLO := metrics.Summary{Goodput: &metrics.Goodput{SLA: metrics.SLA{TTFTMs: new(250.0)}}}
	for name, c := range map[string]struct {
		given   *metrics.SLA
		summary metrics.Summary
		missed  int64
		hasSLO  bool
	}{
		"the caller's": {
			given:   &metrics.SLA{TTFTMs: new(150.0)},
			summary: withSLO,
			missed:  3,
			hasSLO:  true,
		},
		"the run's": {summary: withSLO, missed: 2, hasSLO: true},
		"none":      {},
	} {
		dir := writeRunDir(t, rundir.Info{}, c.summary,
			completedRow(100, 500), completedRow(200, 500), completedRow(300, 500), completedRow(400, 500))

		r, err := Read(dir, c.given)

		expect.NoError(t, err)
		expect.Same(t, name, r.countCalls(), missCounts{total: 4, numMissed: c.missed})
		expect.Equal(t, name, r.HasSLO(), c.hasSLO)
	}
}

func TestEveryOfferedRequestHasARowUnlessALogLeftItOut(t *testing.T) {
	three := metrics.Summary{Accounting: metrics.Accounting{Offered: 3, Completed: 1}}
	three.Measured = three.Accounting.WholeRun(-1, 0, false)
	failed := completedRow(1, 2)
	failed.Status = metrics.Failed
	dir := writeRunDir(t, rundir.Info{}, three, completedRow(1, 2), failed)

	_, err := Read(dir, nil)
	expect.Says(t, "a simulation", err, "2 requests, but summary.json counts 3")

	log := rundir.Info{
		Kind:   rundir.KindLive,
		Traces: []rundir.Trace{{LeftOut: map[string]int64{tasks.FailedRequest: 1}}},
	}
	r, err := Read(writeRunDir(t, log, three, completedRow(1, 2), failed), nil)
	expect.NoError(t, err)
	expect.Same(t, "a log", r.countCalls(), missCounts{total: 3, numMissed: 2, numLost: 2})

	expect.NoError(t, os.Remove(filepath.Join(dir, rundir.RequestsFile)))
	_, err = Read(dir, nil)
	expect.Says(t, "no rows", err, "--set output.per_request=true")
}

func TestALogsRowIsJudgedByTheTimesThatItHas(t *testing.T) {
	none := math.NaN()
	target := &metrics.SLA{TTFTMs: new(100.0), E2EMs: new(1000.0)}
	for name, c := range map[string]struct {
		row       metrics.Row
		want      missCounts
		unchecked int
	}{
		"both":           {completedRow(200, 500), missCounts{total: 1, numMissed: 1}, 0},
		"only the last":  {completedRow(none, 500), missCounts{total: 1}, 1},
		"only the first": {completedRow(200, none), missCounts{total: 1, numMissed: 1}, 1},
		"neither":        {completedRow(none, none), missCounts{}, 1},
	} {
		dir := writeRunDir(t, rundir.Info{Kind: rundir.KindLive}, metrics.Summary{}, c.row)

		r, err := Read(dir, target)

		expect.NoError(t, err)
		expect.Equal(t, name, r.countCalls(), c.want)
		expect.Equal(t, name+": unchecked", r.NumUnchecked(), c.unchecked)
	}

	dir := writeRunDir(t, rundir.Info{}, metrics.Summary{}, completedRow(none, none))
	r, err := Read(dir, target)
	expect.NoError(t, err)
	expect.Equal(t, "a simulation's counts", r.countCalls(), missCounts{total: 1, numMissed: 1})
	expect.Equal(t, "a simulation knows all times", r.NumUnchecked(), 0)
}

func TestACallKeepsWhatItsRowSaysOfFaultsAndCaches(t *testing.T) {
	plain, lost := simulatedRecord(1000, 0, 0), simulatedRecord(1000, 0, 0)
	plain.Bucket = 2
	lost.Bucket = -1
	lost.Admissions = 0
	lost.Loss = &metrics.Loss{}

	c := newRun().newCall(plain)
	expect.Equal(t, "bucket", c.Bucket, 2)
	expect.Equal(t, "cached tokens", c.cachedTokens, 0)
	expect.Equal(t, "interrupted", c.lostInstance, false)

	c = newRun().newCall(lost)
	expect.Equal(t, "no bucket", c.Bucket, 0)
	expect.Equal(t, "cached tokens without an admission", c.cachedTokens, -1)
	expect.Equal(t, "interrupted by a loss", c.lostInstance, true)
}

// The window lasts from 1 s to 3 s. The rows arrive at 0, so all of them miss a TTFT of 100 ms.
func TestAnOlderWindowKeepsItsAttainmentUnderItsOwnSLO(t *testing.T) {
	ownSLO := metrics.SLA{TTFTMs: new(100.0)}
	for name, c := range map[string]struct {
		isOlder             bool
		target              *metrics.SLA
		numCalls, numMissed int64
	}{
		"today's run":         {numCalls: 2, numMissed: 2},
		"an older run":        {isOlder: true, numCalls: 3, numMissed: 1},
		"the same, as a flag": {isOlder: true, target: &ownSLO, numCalls: 3, numMissed: 1},
		"under another --slo": {isOlder: true, target: &metrics.SLA{TTFTMs: new(200.0)}, numCalls: 2, numMissed: 2},
	} {
		summary := metrics.Summary{Goodput: &metrics.Goodput{SLA: ownSLO}}
		summary.Measured = metrics.Measurement{Windowed: true, StartMs: 1000, EndMs: 3000, CountsByEnd: c.isOlder}
		dir := writeRunDir(t, rundir.Info{}, summary,
			completedRow(500, 2000), completedRow(600, 2000), completedRow(1500, 2500), completedRow(2500, 3500))

		run, err := Read(dir, c.target)

		expect.NoError(t, err)
		expect.Equal(t, name, run.countCalls(), missCounts{total: c.numCalls, numMissed: c.numMissed})
	}
}

// One request completes after 2 s. Another is cut off after 1.5 s, so only an E2E limit below that loses it.
func TestTheTargetDecidesWhetherACutOffCallIsLost(t *testing.T) {
	tight, loose := metrics.SLA{E2EMs: new(1000.0)}, metrics.SLA{E2EMs: new(9000.0)}
	cutOff := metrics.Row{
		Status: metrics.Unfinished, Reason: metrics.TimeCap, Bucket: -1,
		ArrivalMs: 1500, FirstMs: 1600, LastMs: 3000, EndMs: 3000, InputTokens: 10, OutputTokens: 3,
	}

	for name, c := range map[string]struct {
		own, target          metrics.SLA
		storedLost, wantLost int64
	}{
		"a tighter limit": {own: loose, target: tight, wantLost: 1},
		"a looser limit":  {own: tight, target: loose, storedLost: 1},
		"the same limit":  {own: tight, target: tight, storedLost: 1, wantLost: 1},
	} {
		summary := metrics.Summary{Goodput: &metrics.Goodput{SLA: c.own}}
		summary.Tasks = &metrics.TaskSummary{Profile: &metrics.Profile{CutOffMs: 3000}}
		summary.Measured = metrics.Measurement{Windowed: true, StartMs: 1000, EndMs: 3000, Lost: c.storedLost}
		dir := writeRunDir(t, rundir.Info{}, summary, completedRow(1100, 2000), cutOff)

		run, err := Read(dir, &c.target)

		expect.NoError(t, err)
		expect.Equal(t, name, run.countCalls().numLost, c.wantLost)
	}
}

func TestACallOverItsE2ELimitMissesNoObjectiveOnTTFT(t *testing.T) {
	cutOff := metrics.Row{
		Status: metrics.Unfinished, Reason: metrics.TimeCap, Bucket: -1,
		ArrivalMs: 1500, FirstMs: 1600, LastMs: 3000, EndMs: 3000, InputTokens: 10, OutputTokens: 3,
	}
	summary := metrics.Summary{Tasks: &metrics.TaskSummary{Profile: &metrics.Profile{CutOffMs: 3000}}}
	summary.Measured = metrics.Measurement{Windowed: true, StartMs: 1000, EndMs: 3000}
	target := &metrics.SLA{E2EMs: new(1000.0), Objectives: &[]metrics.Objective{
		{Metric: "ttft", Statistic: "p99", LimitMs: 5000},
		{Metric: "e2e", Statistic: "p99", LimitMs: 5000},
	}}

	run, err := Read(writeRunDir(t, rundir.Info{}, summary, completedRow(1100, 2000), cutOff), target)

	expect.NoError(t, err)
	expect.Equal(t, "objectives", len(run.Summary.Objectives), 2)
	for _, result := range run.Summary.Objectives {
		expect.Equal(t, result.Name(), result.Missed(), result.Metric == "e2e")
	}
}

// The cut-off call has taken longer than the completed one, so it is lost under any SLO.
func TestACallThatWasCutOffAfterItsFirstTokenKeepsItsTTFT(t *testing.T) {
	cutOff := metrics.Row{
		Status: metrics.Unfinished, Reason: metrics.TimeCap, Bucket: -1,
		ArrivalMs: 1500, FirstMs: 1600, LastMs: 3000, EndMs: 3000, InputTokens: 10, OutputTokens: 3,
	}
	summary := metrics.Summary{Tasks: &metrics.TaskSummary{Profile: &metrics.Profile{CutOffMs: 3000}}}
	summary.Measured = metrics.Measurement{Windowed: true, StartMs: 1000, EndMs: 3000, Calls: 2, Lost: 1}
	target := &metrics.SLA{Objectives: &[]metrics.Objective{
		{Metric: "ttft", Statistic: "p99", LimitMs: 5000},
		{Metric: "e2e", Statistic: "p99", LimitMs: 5000},
	}}

	run, err := Read(writeRunDir(t, rundir.Info{}, summary, completedRow(1100, 500), cutOff), target)

	expect.NoError(t, err)
	expect.Equal(t, "objectives", len(run.Summary.Objectives), 2)
	for _, result := range run.Summary.Objectives {
		expect.Equal(t, result.Name(), result.Missed(), result.Metric == "e2e")
	}
}

// The time limit has spared the 99 calls that were not due yet, and has lost one that was over its E2E limit.
func TestACutOffCallIsNotSaidToBeUnsent(t *testing.T) {
	cutOff := metrics.Row{
		Status: metrics.Unfinished, Reason: metrics.TimeCap, Bucket: -1,
		ArrivalMs: 1500, FirstMs: 1600, LastMs: 3000, EndMs: 3000, InputTokens: 10, OutputTokens: 3,
	}
	summary := metrics.Summary{Goodput: &metrics.Goodput{SLA: metrics.SLA{E2EMs: new(1000.0)}}}
	summary.Tasks = &metrics.TaskSummary{Profile: &metrics.Profile{CutOffMs: 3000}}
	summary.Measured = metrics.Measurement{Windowed: true, StartMs: 1000, EndMs: 3000, Lost: 1}
	run, err := Read(writeRunDir(t, rundir.Info{}, summary, completedRow(1100, 2000), cutOff), nil)
	expect.NoError(t, err)

	run.Summary.Accounting.Reasons = map[string]map[metrics.Reason]int64{
		metrics.NotReleased: {metrics.TimeCap: 99},
		"unfinished":        {metrics.TimeCap: 1},
	}
	diag := diagnosis{Run: run}
	diag.numLost = 1

	expect.Same(t, "the cause", diag.whyLost(), "a request did not finish (time_cap)")
}
