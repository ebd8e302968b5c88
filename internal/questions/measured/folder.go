package measured

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// WriteRun writes the requests of a log as the folder of a measured run. They keep the ids that a
// simulation of the log gives them.
func WriteRun(dir string, t trace.Trace, tool rundir.Tool) error {
	if t.Report().Measured == 0 {
		return errors.New("no measured times: want the folder of a run, or a log with the time of each request's arrival and a column such as ttft_ms or latency_ms. " +
			"For a benchmark's result without the start of each request, reprise fit --requests shows the error of the prediction")
	}
	draft, err := rundir.Create(dir, false)
	if err != nil {
		return err
	}
	summary, err := writeRequests(draft, withoutFailures(t))
	if err != nil {
		return errors.Join(err, draft.Abort())
	}
	config := json.RawMessage(`{"arrival":{"mode":"trace","speedup":1}}`)
	return draft.Close(&rundir.Info{Kind: rundir.KindLive, Tool: tool, LatencyModel: metrics.Measured, Traces: []rundir.Trace{rundir.TraceOf(t)}, Config: config}, summary)
}

// answered is a trace whose report does not list its failed requests as left out.
type answered struct {
	trace.Trace
	report trace.Report
	failed int
}

func (a *answered) Report() *trace.Report { return &a.report }

func withoutFailures(t trace.Trace) *answered {
	a := &answered{Trace: t, report: *t.Report()}
	a.report.LeftOut = nil
	for _, left := range t.Report().LeftOut {
		if left.Reason == tasks.FailedRequest {
			a.failed += left.Rows
		} else {
			a.report.LeftOut = append(a.report.LeftOut, left)
		}
	}
	return a
}

// writeRequests writes per_request.csv, and returns the summary of its rows. Requests that failed without an
// answer have no row, because the readers keep only their number, but the summary counts them as lost.
func writeRequests(draft *rundir.Draft, t *answered) (*metrics.Summary, error) {
	buckets := []string{"default"}
	classes, err := rundir.ClassesOf(t, nil)
	if err != nil {
		return nil, err
	}
	if classes != nil {
		classes[""] += t.failed
	}
	file, err := draft.Requests(rundir.Routing{Buckets: buckets, Classes: classes != nil})
	if err != nil {
		return nil, err
	}
	tally := metrics.NewTally(metrics.Setup{Buckets: buckets, Classes: classes})
	defer tally.Close()
	var units timeSet
	calls, untimed := int64(0), int64(0)
	cached := false
	servers := map[string]int32{} // their numbers, by the names that the log gives them
	err = eachCall(t, func(c call) error {
		times, unusable := timesOf(c.Node)
		if calls < sampleSize {
			units.add(times, unusable, c.OutputTokens)
		}
		calls++
		if !times.known() && unusable != reasonFailed && unusable != reasonCancelled {
			untimed++
		}
		row := rowOf(c, c.startMs-t.Report().FirstMs, times, unusable)
		if r := tasks.Recorded(c.Node); r != nil && r.Instance != "" {
			if _, known := servers[r.Instance]; !known {
				servers[r.Instance] = int32(len(servers))
			}
			row.Instance = servers[r.Instance]
		}
		cached = cached || row.CachedTokens > 0
		return cmp.Or(tally.Add(&row), file.Add(&row))
	})
	for range t.failed {
		err = cmp.Or(err, tally.Add(&metrics.Row{Status: metrics.Failed, Reason: metrics.ServerError, Bucket: -1, Instance: -1}))
		calls++
	}
	doubt := units.doubt()
	if err == nil && doubt.Impossible {
		err = errors.New(doubt.Text)
	}
	if err != nil {
		return nil, err
	}
	uses := usesOf(len(servers), t.Report().GapsMs)
	summary, err := tally.Summary(metrics.Run{LatencyModel: metrics.Measured, InTrace: calls, Uses: uses})
	if err != nil {
		return nil, err
	}
	summary.Outside(slices.Repeat([]int64{-1}, len(uses)))
	// A log does not say for how long a server existed.
	summary.Findings = slices.DeleteFunc(summary.Findings, func(f metrics.Finding) bool { return f.Code == "idle_instances" })
	if !cached { // logs write 0 for a count that their servers do not report
		summary.ReuseRatio, summary.FirstReuse = math.NaN(), math.NaN()
	}
	summary.NotRead = t.Report().NotRead
	summary.Findings.Join(rundir.TraceFindings(t, false)...)
	summary.Findings.Join(timeFindings(doubt.Text, untimed, calls)...)
	return summary, nil
}

// usesOf returns at least one server. The first has all gaps between tokens, since only benchmarks of one server
// record them.
func usesOf(servers int, gapsMs []float64) []metrics.Use {
	uses := make([]metrics.Use, max(1, servers))
	for i := range uses {
		uses[i] = metrics.Use{Instance: int32(i), BusyMs: math.NaN()}
	}
	uses[0].Gaps = &metrics.Gaps{}
	for _, ms := range gapsMs {
		uses[0].Gaps.Add(ms)
	}
	return uses
}

// timeFindings names a doubt about a log's times, which may be "", and the calls that have none.
func timeFindings(doubt string, untimed, calls int64) (found metrics.Findings) {
	if doubt != "" {
		found.Add("times_in_doubt", "In the log, %s.", doubt)
	}
	if untimed > 0 {
		found.AddAtMost(metrics.WeightOfShare(untimed, calls), "untimed_requests", "%d of the log's %d requests have no measured time, so its latencies cover only the others.", untimed, calls)
	}
	return found
}

// rowOf returns the row of a call that arrived at a time of the run.
func rowOf(c call, atMs float64, t Times, unusable string) metrics.Row {
	nan := math.NaN()
	r := metrics.Row{
		Label:     metrics.Label{Request: c.ID, Task: c.task, Session: c.Session, Turn: c.Turn, Line: c.Line, Class: c.Class()},
		ArrivalMs: atMs, SubmitMs: atMs, AdmitMs: nan, FirstMs: atMs + t.TTFTMs, SecondMs: nan, LastMs: atMs + t.E2EMs, EndMs: atMs,
		InputTokens: c.InputTokens, OutputTokens: c.OutputTokens, RequestedTokens: c.OutputTokens,
		Status: metrics.Completed, Tiers: metrics.Tiers{PredictedPrefix: -1, L0: -1, L1: -1, Remote: -1, Miss: -1},
	}
	for _, ms := range []float64{r.FirstMs, r.LastMs} {
		if ms > r.EndMs {
			r.EndMs = ms
		}
	}
	if c.Details != nil && c.Details.Recorded != nil && c.Details.Recorded.CachedTokens > 0 {
		r.CachedTokens = c.Details.Recorded.CachedTokens
		r.CachedMax, r.Admissions = r.CachedTokens, 1
	}
	switch unusable {
	case reasonFailed:
		r.Status, r.Reason = metrics.Failed, metrics.ServerError
	case reasonCancelled:
		r.Status, r.Reason = metrics.Cancelled, metrics.ClientCancelled
	}
	return r
}
