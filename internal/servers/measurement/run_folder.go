package measurement

import (
	"cmp"
	"errors"
	"math"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/servers/streams"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// Load returns the rate and concurrency that the source states, or else the concurrency that its start times show.
func (s *Source) Load() runs.Load { return s.pace().Load() }

// WriteRun writes the source as the folder of a measured run. Its requests keep the ids that a simulation of the
// log gives them. A source without a Trace has only a summary.
func (s *Source) WriteRun(dir string, tool rundir.Tool) error {
	if s.Trace != nil && s.Trace.Report().Measured == 0 && !IsAgentLog(s.Trace.Header().Format) {
		return unmeasuredError(s.Trace.Report(),
			errUnmeasured.Remedy("Or give a benchmark's result, or the folder of a run."))
	}
	draft, err := rundir.Create(dir, false)
	if err != nil {
		return err
	}

	traceInfo := rundir.Trace{Path: filepath.Base(s.Name), Format: "summary", Digest: s.digest}
	var summary *metrics.Summary
	if s.Trace == nil {
		summary, err = s.summaryFromResult()
		traceInfo.Rows = int64(s.result.numCompleted + s.result.numFailed)
		traceInfo.Used = traceInfo.Rows
	} else {
		summary, err = writeRequests(draft, s.Trace)
		traceInfo = rundir.TraceOf(s.Trace)

		// The reader left out the failed requests, but those that it lists have been written as rows.
		if listed := int64(len(s.Trace.Report().Failed)); listed > 0 {
			traceInfo.LeftOut[tasks.FailedRequest] -= listed
			traceInfo.Used += listed
		}
	}
	if err == nil && (traceInfo.Recording || s.logsSessions()) {
		summary.Tasks, err = writeTasks(draft, s.Trace)
	}
	if err != nil {
		return errors.Join(err, draft.Abort())
	}

	summary.Findings.Join(s.Findings...)
	config := runs.LogConfig(s.Load(), !traceInfo.Recording && s.coversPeriod())
	return draft.Close(&rundir.Info{
		Kind: rundir.KindLive, Tool: tool, LatencyModel: metrics.Measured,
		Traces: []rundir.Trace{traceInfo}, Config: config,
	}, summary)
}

// IsAgentLog reports whether a format is that of a coding agent's own logs. Their timestamps show what the agent did,
// but do not count as measurements of a server.
func IsAgentLog(format string) bool { return format == "claude-code" || format == "codex" }

// logsSessions reports whether the source logs whole sessions, such as those of a coding agent.
func (s *Source) logsSessions() bool {
	return s.Trace != nil && !IsBenchmark(s.Trace) && !s.coversPeriod()
}

// coversPeriod reports whether the source covers a period of time, rather than a fixed amount of work.
func (s *Source) coversPeriod() bool {
	if s.Trace == nil || IsBenchmark(s.Trace) {
		return !s.result.hasFixedCount
	}
	return s.Trace.Report().Independent || slices.Contains(lengthFormats, s.Trace.Header().Format)
}

func (s *Source) summaryFromResult() (*metrics.Summary, error) {
	figures := s.Figures()
	hasTimes := figures.OutputRate > 0
	for _, metric := range figures.latencies() {
		hasTimes = hasTimes || metric.statistics.Median > 0 || metric.statistics.Mean > 0
	}

	// Only a result in which every request failed may lack times.
	if !hasTimes && (figures.Completed > 0 || figures.Failed == 0) {
		return nil, usererr.New("the result has no measured times").
			Remedy("Give a result with the median or the mean of TTFT, TPOT or E2E, or with its throughput.")
	}

	// Start from the summary of a run without requests, and fill in what the result states.
	tally := metrics.NewTally(metrics.Setup{Buckets: []string{"default"}})
	defer tally.Close()
	summary, err := tally.Summary(metrics.Run{LatencyModel: metrics.Measured, Uses: usesOf(1, nil)})
	if err != nil {
		return nil, err
	}
	summary.Outside([]int64{-1})
	summary.PerBucket = nil
	summary.PerInstance = nil
	summary.Elapsed = nil
	summary.Findings = figures.Findings()

	offered := int64(figures.Completed + figures.Failed)
	summary.Accounting = metrics.Accounting{
		InTrace:   offered,
		Offered:   offered,
		Completed: int64(figures.Completed),
		Failed:    int64(figures.Failed),
	}
	if figures.Failed > 0 {
		summary.Accounting.Reasons = map[string]map[metrics.Reason]int64{
			metrics.Failed.String(): {metrics.ServerError: int64(figures.Failed)},
		}
	}
	if figures.Completed > 0 {
		total := func(mean float64) int64 {
			return cmp.Or(int64(math.Round(min(mean, MaxCallTokens)*float64(figures.Completed))), -1)
		}
		summary.InputTokens = total(figures.InputTokens)
		summary.OutputTokens = total(figures.OutputTokens)
	}

	summary.Latencies = figures.Latencies
	summary.OutputRate = figures.OutputRate
	summary.RequestRate = figures.OutputRate / cmp.Or(figures.OutputTokens, math.NaN())
	summary.InputRate = float64(summary.RequestRate * figures.InputTokens)
	summary.TotalRate = summary.InputRate + summary.OutputRate
	summary.DurationMs = 1000 * float64(figures.Completed) / summary.RequestRate
	summary.Measured = summary.Accounting.WholeRun(-1, summary.DurationMs, false)
	summary.ReuseRatio = cmp.Or(min(s.result.reuse.cachedFraction, 1), math.NaN())
	summary.FirstReuse = summary.ReuseRatio
	summary.AcceptanceLength = s.result.drafts.AcceptanceLength
	return summary, nil
}

// logRows turns the calls of a log into rows, and keeps what the summary must say about them.
type logRows struct {
	originMs float64
	write    func(*metrics.Row) error

	loggedStreams loggedStreams
	streamCheck   streams.Check

	timeSample                      timeSet
	timingWarning                   TimingWarning // on timeSample, once all calls are added
	numCalls, numUntimed, numCutOff int64
	reportsCached                   bool // some server reported its cached tokens
	instanceByName                  map[string]int32
}

func (l *logRows) add(c timedCall) error {
	times, skipReason := timesOf(c.Node)
	if skipReason == reasonCutOff {
		l.numCutOff++
		return nil
	}
	if l.numCalls < sampleSize && !l.loggedStreams[c.ID].hidesTokenTimes() {
		l.timeSample.add(times, skipReason, c.OutputTokens)
	}
	l.numCalls++

	row := rowOf(c, c.startMs-l.originMs, times, skipReason)
	stream, isLogged := l.loggedStreams[c.ID]
	if isLogged && row.Status == metrics.Completed {
		stream.setTimes(&row)
	}
	if (isLogged || row.HiddenTokens > 0) && row.Status == metrics.Completed {
		l.streamCheck.Add(&row, stream.Timing)
	}
	if !times.hasTTFTOrE2E() && row.Status == metrics.Completed {
		l.numUntimed++
	}

	if name := instanceOf(c.Node); name != "" {
		if _, known := l.instanceByName[name]; !known {
			l.instanceByName[name] = int32(len(l.instanceByName))
		}
		row.Instance = l.instanceByName[name]
	}

	l.reportsCached = l.reportsCached || row.Admissions > 0
	return l.write(&row)
}

// addAll adds the calls of a log, and then the requests that failed without output.
func (l *logRows) addAll(t trace.Trace) error {
	l.timeSample.isRecording = t.Header().Date != ""
	failed := t.Report().Failed

	// Time 0 is the earliest start, which may be that of a failed request.
	l.originMs = t.Report().FirstMs
	for _, n := range failed {
		l.originMs = min(l.originMs, n.Details.Recorded.StartMs)
	}

	err := eachCall(t, l.add)
	for _, n := range failed {
		row := rowOf(
			timedCall{Node: &n, taskID: n.ID},
			n.Details.Recorded.StartMs-l.originMs,
			unknownTimes(),
			reasonFailed,
		)
		row.Instance = -1
		l.numCalls++
		err = cmp.Or(err, l.write(&row))
	}

	l.timingWarning = l.timeSample.warning()
	if err == nil && l.timingWarning.Impossible {
		return l.timingWarning.Message()
	}
	return err
}

// writeRequests writes per_request.csv, and returns the summary of its rows. A failed request without a known
// start has no row, but the summary counts it as lost.
func writeRequests(draft *rundir.Draft, t trace.Trace) (*metrics.Summary, error) {
	buckets := []string{"default"}
	report := t.Report()
	numUnlisted := numFailedRequests(report) - len(report.Failed)
	classes, err := rundir.ClassesOf(t, nil)
	if err != nil {
		return nil, err
	}
	if classes != nil {
		classes[""] += numUnlisted
		for _, n := range report.Failed {
			classes[n.Class()]++
		}
	}

	logged, err := readStreams(t)
	if err != nil {
		return nil, err
	}
	file, err := draft.Requests(rundir.Routing{Buckets: buckets, Classes: classes != nil, Streams: true})
	if err != nil {
		return nil, err
	}
	tally := metrics.NewTally(metrics.Setup{Buckets: buckets, Classes: classes, Streams: logged != nil})
	defer tally.Close()

	rows := logRows{
		loggedStreams:  logged,
		instanceByName: map[string]int32{},
		write:          func(r *metrics.Row) error { return cmp.Or(tally.Add(r), file.Add(r)) },
	}
	err = rows.addAll(t)
	for range numUnlisted {
		err = cmp.Or(err, tally.Add(&metrics.Row{
			Status:   metrics.Failed,
			Reason:   metrics.ServerError,
			Bucket:   -1,
			Instance: -1,
		}))
		rows.numCalls++
	}
	if err != nil {
		return nil, err
	}

	uses := usesOf(len(rows.instanceByName), report.GapsMs)
	summary, err := tally.Summary(metrics.Run{LatencyModel: metrics.Measured, InTrace: rows.numCalls, Uses: uses})
	if err != nil {
		return nil, err
	}
	summary.Outside(slices.Repeat([]int64{-1}, len(uses)))

	// A log does not say for how long a server existed.
	summary.Findings = slices.DeleteFunc(summary.Findings, func(f metrics.Finding) bool {
		return f.Code == "idle_instances"
	})
	if !rows.reportsCached { // logs write 0 for a count that their servers do not report
		summary.ReuseRatio = math.NaN()
		summary.FirstReuse = math.NaN()
	}

	summary.NotRead = report.NotRead
	summary.Findings.Join(rundir.TraceFindings(withoutFailures(t), false)...)
	summary.Findings.Join(rows.findings()...)
	rows.streamCheck.AddFindings(summary)
	if warning := tasks.DoubtWarning(t); warning != "" { // every figure per task rests on the guess
		summary.Findings.Add("tasks_in_doubt", "%s", warning)
	}
	return summary, nil
}

// withoutFailures returns a trace whose report does not list its failed requests as left out.
func withoutFailures(t trace.Trace) trace.Trace {
	r := *t.Report()
	r.LeftOut = slices.DeleteFunc(slices.Clone(r.LeftOut), func(l trace.LeftOut) bool {
		return l.Reason == tasks.FailedRequest
	})
	return &tasks.Derived{Head: t.Header(), Counts: r, Open: t.Tasks}
}

// usesOf returns a [metrics.Use] for each server, and at least one. The first has all gaps between tokens, since only
// benchmarks of one server record them.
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

// findings warns of implausible times in the log, and of the calls that have none.
func (l *logRows) findings() (findings metrics.Findings) {
	if l.timingWarning.Text != "" {
		findings.Add("times_in_doubt", "In the log, %s", l.timingWarning.Message().OneLine())
	}
	if l.numUntimed > 0 {
		findings.AddAtMost(metrics.WeightOfShare(l.numUntimed, l.numCalls), "untimed_requests",
			"%s of the log's %s requests have no measured time, so its latencies cover only the others.",
			human.Count(float64(l.numUntimed)), human.Count(float64(l.numCalls)))
	}
	if l.numCutOff > 0 {
		findings.AddAtMost(metrics.Note, "untimed_requests",
			"The benchmark's end cut off %s of its %s requests, which count neither as served nor as lost.",
			human.Count(float64(l.numCutOff)), human.Count(float64(l.numCalls+l.numCutOff)))
	}
	return findings
}

// rowOf returns the row of a call. arrivalMs counts from the start of the run.
func rowOf(c timedCall, arrivalMs float64, t Times, skipReason string) metrics.Row {
	nan := math.NaN()
	row := metrics.Row{
		Label: metrics.Label{
			Request: c.ID,
			Task:    c.taskID,
			Session: c.Session,
			Turn:    c.Turn,
			Line:    c.Line,
			Class:   c.Class(),
		},
		ArrivalMs:       arrivalMs,
		SubmitMs:        arrivalMs,
		AdmitMs:         nan,
		FirstMs:         arrivalMs + t.TTFTMs,
		SecondMs:        nan,
		LastMs:          arrivalMs + t.E2EMs,
		EndMs:           arrivalMs,
		InputTokens:     c.InputTokens,
		OutputTokens:    c.OutputTokens,
		RequestedTokens: c.OutputTokens,
		Status:          metrics.Completed,
		Tiers:           metrics.Tiers{PredictedPrefix: -1, L0: -1, L1: -1, Remote: -1, Miss: -1},
	}

	if t.TTFTMs > 0 {
		row.HiddenTokens = hiddenTokensOf(c.Node)
	}

	// The request ends at its latest known time. Unlike max, the comparison skips NaN.
	for _, ms := range []float64{row.FirstMs, row.LastMs} {
		if ms > row.EndMs {
			row.EndMs = ms
		}
	}

	if recorded := tasks.Recorded(c.Node); recorded != nil && (recorded.CachedTokens > 0 || recorded.CacheMiss) {
		row.CachedTokens = min(recorded.CachedTokens, c.InputTokens)
		row.CachedMax = row.CachedTokens
		row.Admissions = 1
	}

	switch skipReason {
	case reasonFailed:
		row.Status, row.Reason = metrics.Failed, metrics.ServerError
	case reasonCancelled:
		row.Status, row.Reason = metrics.Cancelled, metrics.ClientCancelled
	}
	return row
}

// RoutesAtRandom reports whether an MoE model on a replay's servers chose its experts as it does for random tokens.
func RoutesAtRandom(replay *rundir.Live) bool {
	routesAsText := slices.ContainsFunc(replay.Targets, func(t rundir.Target) bool { return t.RoutesAsText })
	return replay.MadeUpPrompts && !routesAsText
}
