package measurement

import (
	"cmp"
	"errors"
	"math"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace"
)

// Load returns the load that the source states or shows.
func (s *Source) Load() runs.Load { return s.pace().Load() }

// WriteRun writes the source as the folder of a measured run. Its requests keep the ids that a simulation of the
// log gives them. A source without a Trace has only a summary.
func (s *Source) WriteRun(dir string, tool rundir.Tool) error {
	if s.Trace != nil && s.Trace.Report().Measured == 0 {
		return whyUnmeasured(s.Trace.Report(), errUnmeasured.Remedy("Or give a benchmark's result, or the folder of a run."))
	}
	draft, err := rundir.Create(dir, false)
	if err != nil {
		return err
	}
	about := rundir.Trace{Path: filepath.Base(s.Name), Format: "summary", Digest: s.digest}
	var summary *metrics.Summary
	if s.Trace == nil {
		summary, err = s.statedSummary()
		about.Rows = int64(s.summary.completed + s.summary.failed)
		about.Used = about.Rows
	} else {
		summary, err = writeRequests(draft, s.Trace)
		about = rundir.TraceOf(s.Trace)
		if listed := int64(len(s.Trace.Report().Failed)); listed > 0 {
			about.LeftOut[tasks.FailedRequest] -= listed
			about.Used += listed
		}
	}
	if err == nil && about.Recording {
		summary.Tasks, err = writeTasks(draft, s.Trace)
	}
	if err != nil {
		return errors.Join(err, draft.Abort())
	}
	config := runs.LogConfig(s.Load(), !about.Recording && s.coversPeriod())
	return draft.Close(&rundir.Info{
		Kind: rundir.KindLive, Tool: tool, LatencyModel: metrics.Measured,
		Traces: []rundir.Trace{about}, Config: config,
	}, summary)
}

// coversPeriod reports whether the source holds whatever came in some time, and not a fixed amount of work.
func (s *Source) coversPeriod() bool {
	if s.Trace == nil || IsBenchmark(s.Trace) {
		return !s.summary.counted
	}
	return s.Trace.Report().Independent || slices.Contains(lengthFormats, s.Trace.Header().Format)
}

// statedSummary returns the summary of a source without a Trace.
func (s *Source) statedSummary() (*metrics.Summary, error) {
	f := s.Figures()
	timed := f.TTFT.Median > 0 || f.TPOT.Median > 0 || f.E2E.Median > 0 || f.OutputRate > 0
	// Only a result in which every request failed may lack times.
	if !timed && (f.Completed > 0 || f.Failed == 0) {
		return nil, usererr.New("the result has no measured times").
			Remedy("Give a result with the median of TTFT, TPOT or E2E, or with its throughput.")
	}
	tally := metrics.NewTally(metrics.Setup{Buckets: []string{"default"}})
	defer tally.Close()
	sum, err := tally.Summary(metrics.Run{LatencyModel: metrics.Measured, Uses: usesOf(1, nil)})
	if err != nil {
		return nil, err
	}
	sum.Outside([]int64{-1})
	sum.PerBucket = nil
	sum.PerInstance = nil
	sum.Elapsed = nil
	sum.Findings = f.Findings()
	offered := int64(f.Completed + f.Failed)
	sum.Accounting = metrics.Accounting{InTrace: offered, Offered: offered, Completed: int64(f.Completed), Failed: int64(f.Failed)}
	if f.Failed > 0 {
		sum.Accounting.Reasons = map[string]map[metrics.Reason]int64{metrics.Failed.String(): {metrics.ServerError: int64(f.Failed)}}
	}
	if f.Completed > 0 {
		total := func(mean float64) int64 {
			return cmp.Or(int64(math.Round(min(mean, longestCall)*float64(f.Completed))), -1)
		}
		sum.InputTokens = total(f.InputTokens)
		sum.OutputTokens = total(f.OutputTokens)
	}
	sum.Latencies = f.Latencies
	sum.OutputRate = f.OutputRate
	sum.RequestRate = f.OutputRate / cmp.Or(f.OutputTokens, math.NaN())
	sum.InputRate = float64(sum.RequestRate * f.InputTokens)
	sum.TotalRate = sum.InputRate + sum.OutputRate
	sum.DurationMs = 1000 * float64(f.Completed) / sum.RequestRate
	sum.Measured = sum.Accounting.WholeRun(-1, sum.DurationMs, false)
	sum.ReuseRatio = cmp.Or(min(s.summary.reuse.cached, 1), math.NaN())
	sum.FirstReuse = sum.ReuseRatio
	sum.AcceptanceLength = s.summary.drafts.AcceptanceLength
	return sum, nil
}

// logRows turns the calls of a log into rows, and keeps what the summary must say about them.
type logRows struct {
	originMs float64
	write    func(*metrics.Row) error

	units                  timeSet
	calls, untimed, cutOff int64
	cached                 bool             // some server reported its cached tokens
	servers                map[string]int32 // their numbers, by the names that the log gives them
}

func (l *logRows) add(c call) error {
	times, unusable := timesOf(c.Node)
	if unusable == reasonCutOff {
		l.cutOff++
		return nil
	}
	if l.calls < sampleSize {
		l.units.add(times, unusable, c.OutputTokens)
	}
	l.calls++
	row := rowOf(c, c.startMs-l.originMs, times, unusable)
	if !times.known() && row.Status == metrics.Completed {
		l.untimed++
	}
	if name := instanceOf(c.Node); name != "" {
		if _, known := l.servers[name]; !known {
			l.servers[name] = int32(len(l.servers))
		}
		row.Instance = l.servers[name]
	}
	l.cached = l.cached || row.Admissions > 0
	return l.write(&row)
}

// addAll adds the calls of a log, and then the requests that failed without output.
func (l *logRows) addAll(t trace.Trace) error {
	l.units.recorded = t.Header().Date != ""
	failed := t.Report().Failed
	l.originMs = t.Report().FirstMs
	for _, n := range failed {
		l.originMs = min(l.originMs, n.Details.Recorded.StartMs)
	}
	err := eachCall(t, l.add)
	for _, n := range failed {
		row := rowOf(call{Node: &n, task: n.ID}, n.Details.Recorded.StartMs-l.originMs, unknown(), reasonFailed)
		row.Instance = -1
		l.calls++
		err = cmp.Or(err, l.write(&row))
	}
	if doubt := l.units.doubt(); err == nil && doubt.Impossible {
		return doubt.Message()
	}
	return err
}

// writeRequests writes per_request.csv, and returns the summary of its rows. A failed request without a known
// start has no row, but the summary counts it as lost.
func writeRequests(draft *rundir.Draft, t trace.Trace) (*metrics.Summary, error) {
	buckets := []string{"default"}
	report := t.Report()
	unlisted := failures(report) - len(report.Failed)
	classes, err := rundir.ClassesOf(t, nil)
	if err != nil {
		return nil, err
	}
	if classes != nil {
		classes[""] += unlisted
		for _, n := range report.Failed {
			classes[n.Class()]++
		}
	}
	file, err := draft.Requests(rundir.Routing{Buckets: buckets, Classes: classes != nil})
	if err != nil {
		return nil, err
	}
	tally := metrics.NewTally(metrics.Setup{Buckets: buckets, Classes: classes})
	defer tally.Close()
	rows := logRows{servers: map[string]int32{}, write: func(r *metrics.Row) error { return cmp.Or(tally.Add(r), file.Add(r)) }}
	err = rows.addAll(t)
	for range unlisted {
		err = cmp.Or(err, tally.Add(&metrics.Row{Status: metrics.Failed, Reason: metrics.ServerError, Bucket: -1, Instance: -1}))
		rows.calls++
	}
	if err != nil {
		return nil, err
	}
	uses := usesOf(len(rows.servers), report.GapsMs)
	summary, err := tally.Summary(metrics.Run{LatencyModel: metrics.Measured, InTrace: rows.calls, Uses: uses})
	if err != nil {
		return nil, err
	}
	summary.Outside(slices.Repeat([]int64{-1}, len(uses)))
	// A log does not say for how long a server existed.
	summary.Findings = slices.DeleteFunc(summary.Findings, func(f metrics.Finding) bool { return f.Code == "idle_instances" })
	if !rows.cached { // logs write 0 for a count that their servers do not report
		summary.ReuseRatio = math.NaN()
		summary.FirstReuse = math.NaN()
	}
	summary.NotRead = report.NotRead
	summary.Findings.Join(rundir.TraceFindings(withoutFailures(t), false)...)
	summary.Findings.Join(rows.findings()...)
	return summary, nil
}

// withoutFailures returns a trace whose report does not list its failed requests as left out.
func withoutFailures(t trace.Trace) trace.Trace {
	r := *t.Report()
	r.LeftOut = slices.DeleteFunc(slices.Clone(r.LeftOut), func(l trace.LeftOut) bool { return l.Reason == tasks.FailedRequest })
	return &tasks.Derived{Head: t.Header(), Counts: r, Open: t.Tasks}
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

// findings names a doubt about the log's times, and the calls that have none.
func (l *logRows) findings() (found metrics.Findings) {
	if doubt := l.units.doubt(); doubt.Text != "" {
		found.Add("times_in_doubt", "In the log, %s", doubt.Message().OneLine())
	}
	if l.untimed > 0 {
		found.AddAtMost(metrics.WeightOfShare(l.untimed, l.calls), "untimed_requests", "%d of the log's %d requests have no measured time, so its latencies cover only the others.", l.untimed, l.calls)
	}
	if l.cutOff > 0 {
		found.AddAtMost(metrics.Note, "untimed_requests", "The benchmark's end cut off %d of its %d requests, which count neither as served nor as lost.", l.cutOff, l.calls+l.cutOff)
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
	if recorded := tasks.Recorded(c.Node); recorded != nil && (recorded.CachedTokens > 0 || recorded.CacheMiss) {
		r.CachedTokens = min(recorded.CachedTokens, c.InputTokens)
		r.CachedMax = r.CachedTokens
		r.Admissions = 1
	}
	switch unusable {
	case reasonFailed:
		r.Status, r.Reason = metrics.Failed, metrics.ServerError
	case reasonCancelled:
		r.Status, r.Reason = metrics.Cancelled, metrics.ClientCancelled
	}
	return r
}
