package replay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/base/text/shell"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/replay/force"
	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/workload/frommetrics"
)

// Result is the outcome of a live run.
type Result struct {
	Repetitions []*Repetition
	Interrupted bool
	// Unchanged is the output folder if this run did not finish and so did not overwrite the earlier run there. Beside
	// is then the folder that holds this run, or "" if this run has no files.
	Unchanged, Beside string `json:"-"`
}

// Repetition is one pass over the trace.
type Repetition struct {
	Summary  *metrics.Summary
	Info     *rundir.Info
	Fidelity Fidelity
	Failures Failures
	Tools    ToolRuns
	Lag      Lag
	Tasks    []*Task
	Astray   []string // forcing failures that belong to no single call
	Dir      string   // output folder; "" if no files were written
	Warm     WarmCache
	Client   Client
	Drafts   *draftreuse.Run // nil if no server has counted drafts
	Notes    []string        // how the run was recovered, and the texts of the findings that no other field shows

	coldFlag string // the flag that a server needs for a cold cache, if any
}

// ForcingLevel returns the level at which the calls were forced. It is the highest if the repetition does not say.
func (r *Repetition) ForcingLevel() force.Level {
	if r.Info == nil || r.Info.Live == nil {
		return force.Experts
	}
	return force.Level(r.Info.Live.Level)
}

// Faithful reports whether every offered call matched the trace, whose ids may be [Fidelity].Retokenized. It leaves out
// the calls that a policy has rejected, because they are a result of the system under test, and no fault of the
// replay.
func (r *Repetition) Faithful() bool {
	counts := &r.Summary.Accounting
	return r.Fidelity.Unfaithful == 0 &&
		len(r.Astray) == 0 &&
		r.Failures.Calls == 0 &&
		counts.Rejected == counts.Reasons[metrics.Rejected.String()][metrics.ByPolicy]
}

// Faithful reports whether all repetitions were faithful.
func (r *Result) Faithful() bool {
	for _, rep := range r.Repetitions {
		if !rep.Faithful() {
			return false
		}
	}
	return true
}

// Run runs the warm-up, if any, and all repetitions. If ctx is cancelled, open calls count as
// unfinished and the current repetition's files are completed; later repetitions leave no files.
// After an error, Run also returns any results measured before it.
func (r *Replay) Run(ctx context.Context) (*Result, error) {
	defer r.close()
	result := &Result{}
	err := r.runUnmeasuredPasses(ctx)
	for i := 1; err == nil && i <= r.settings.Repetitions && ctx.Err() == nil; i++ {
		var rep *Repetition
		rep, err = r.runRepetition(ctx, i)
		if rep != nil {
			result.Repetitions = append(result.Repetitions, rep)
		}
	}

	if ctx.Err() != nil {
		result.Interrupted = true
	}

	// Abort also cleans up after a successful run: it deletes only incomplete files and leftover route tables.
	err = errors.Join(err, r.Abort())
	err = errors.Join(err, r.folders.replaceOldRun(result, err == nil && result.isFinished(r.settings.Repetitions)))
	if err != nil && len(result.Repetitions) == 0 && result.Unchanged == "" {
		return nil, err
	}
	return result, err
}

// runUnmeasuredPasses runs the warm-up and measures the tasks alone,
// unless --resume has found all repetitions complete.
func (r *Replay) runUnmeasuredPasses(ctx context.Context) error {
	if len(r.folders.savedRepetitions) == r.settings.Repetitions {
		return nil
	}
	if err := r.warmUp(ctx); err != nil {
		return err
	}
	return r.measureAlone(ctx)
}

// warmUp replays the first tasks under a separate salt and discards the results.
func (r *Replay) warmUp(ctx context.Context) error {
	if r.settings.WarmupTasks == 0 {
		return nil
	}
	tasks, err := newTraceHead(r.trace, r.settings.WarmupTasks)
	if err != nil {
		return err
	}
	l, err := r.newLoop(tasks, 0, nil)
	if err != nil {
		return err
	}
	return r.runUnmeasured(ctx, l, "the warm-up")
}

// runRepetition runs repetition i, from 1. If only writing fails, it returns the results with the error.
func (r *Replay) runRepetition(ctx context.Context, i int) (rep *Repetition, err error) {
	// Later repetitions compare their accepted drafts with those of the first.
	defer func() {
		if i == 1 && rep != nil && rep.Drafts != nil {
			r.earlierDrafts = append(r.earlierDrafts, draftreuse.EarlierPass{
				In:    "the first repetition",
				Count: rep.Drafts.Count,
			})
		}
	}()
	if saved := r.folders.savedRepetitions[i]; saved != nil {
		return saved, nil
	}

	draft, err := r.folders.beginRepetition(i)
	if err != nil {
		return nil, err
	}

	loop, err := r.newLoop(r.trace, i, draft)
	if err != nil {
		return nil, err
	}
	defer func() {
		err = errors.Join(err, loop.close())
		loop.collector.journal.close()
	}()

	plan, err := r.newPlan(loop)
	if err == nil && draft != nil {
		loop.collector.journal, err = newJournal(r.folders.repetitionDir(i))
	}
	if err != nil {
		return nil, err
	}

	rep, counters, err := r.measure(ctx, loop, plan, draft)
	err = cmp.Or(err, loop.collector.err)
	if draft == nil {
		return rep, err
	}

	if err == nil {
		// A trace that was rebuilt from metrics is saved with the run, because its source will change.
		err = frommetrics.SaveWithRun(r.source, draft)
	}
	if err == nil {
		err = rep.writeFiles(draft, r.folders.repetitionDir(i), plan, r.pluginCounts(counters))
	}
	if err != nil {
		return rep, usererr.Of(err).
			Remedy("To make the files from the journal, run: reprise replay finish %s", shell.Quote(r.folders.dir))
	}
	return rep, nil
}

// measure runs a loop and computes its results. Write errors stay in the collector.
func (r *Replay) measure(
	ctx context.Context, loop *eventLoop, plan repetitionPlan, draft *rundir.Draft,
) (rep *Repetition, counters serverCounters, err error) {
	loop.encodeFirst()
	collector := loop.collector
	before := r.readCounters(ctx)
	started := time.Now()
	cpu := cpuTime()
	r.clock.restart()

	plan.Info.Wall.Started = started.UTC()
	collector.fidelity = plan.Planned
	collector.observers = r.options.Observers
	collector.onRow = r.options.Origin.Row
	collector.journal.begin(plan, collector.tasks)
	collector.observers.begin(loop.repetition, r.servers, started)
	defer collector.observers.end()

	scraper, err := r.startScraper(ctx, draft)
	if err != nil {
		return nil, counters, err
	}
	err = loop.run(ctx)
	collector.setErr(scraper.end())
	r.client.Close() // frees file descriptors; every repetition starts without connections
	if err != nil {
		return nil, counters, err
	}

	plan.Info.Wall.LoopMs = r.clock.nowMs()
	plan.Info.Wall.TotalMs = r.clock.nowMs()
	cpu = cpuTime() - cpu
	r.endProfile(ctx, loop)

	// The servers' counters are read even if the run was interrupted.
	ctx = context.WithoutCancel(ctx)
	counters = r.countersSince(ctx, before, collector)
	collector.setErr(scraper.writeSamples(counters.isPartial))

	// If some failures are not the client's own, a server may be gone.
	if collector.failures.Calls > collector.failures.Kinds[metrics.ClientLimit] {
		collector.failures.Gone = r.unreachableServers(ctx)
	}

	plan.Info.Interrupted = loop.stopReason == metrics.Interrupted
	plan.InTrace = int64(loop.driver.Counts().InTrace)
	plan.Astray = slices.Concat(plan.Astray, r.forcingFailures(counters))
	preemptions := counters.preemptions
	if r.workers != nil { // the counts are by worker and not by target; addCounts adds their total
		preemptions = slices.Repeat([]int64{-1}, len(r.servers))
	}
	rep, err = plan.summarize(collector, &r.settings, loop.driver.NotReleased(), preemptions)
	if err != nil {
		return nil, counters, err
	}

	if r.options.Dial == nil { // with a custom dialer, the server may share this process and its CPU time
		rep.Client = clientOf(cpu, plan.Info.Wall.LoopMs)
	}
	if loop.program != nil {
		rep.Lag.PolicyMs = loop.routingMs
	}

	r.addCounts(rep.Summary, counters)
	rep.Drafts = plan.draftsOf(collector, counters)
	scraper.addFindings(&rep.Summary.Findings)
	rep.addFindings()

	// The driver's findings cannot be rebuilt from the other events, so the journal gets them as well.
	earlierFindings := slices.Clone(rep.Summary.Findings)
	loop.driver.Describe(rep.Summary)
	loop.describeLostAnswers(&rep.Summary.Findings)
	collector.tally.DescribeStart(rep.Summary)
	r.work.DescribeGenerated(loop.driver, rep.Summary, plan.Info.Interrupted)
	r.work.DescribeCommonStart(rep.Summary.Load)
	r.work.DescribePart(r.logPart, rep.Summary)
	r.work.DescribeStartOfLog(rep.Summary)
	rep.Summary.Load.DrawnAdapters = r.work.Adapters.NumDrawn()
	recordSLOResult(rep.Summary)
	loadFindings := slices.DeleteFunc(slices.Clone(rep.Summary.Findings), func(f metrics.Finding) bool {
		return slices.Contains(earlierFindings, f)
	})
	collector.journal.add(journalEntry{Load: &loadReport{rep.Summary.Load, loadFindings}})
	return rep, counters, nil
}

// Info returns what the run.json of each repetition will say of the settings, the trace and the servers.
func (r *Replay) Info() (*rundir.Info, error) { return r.runInfo(0) }

// runInfo returns the contents of run.json.
func (r *Replay) runInfo(repetition int) (*rundir.Info, error) {
	s := &r.settings
	configJSON, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}

	liveInfo := &rundir.Live{
		Run:         s.Run,
		Force:       r.modeNames(),
		Level:       int(r.guaranteedLevel()),
		Experts:     s.Experts,
		Repetition:  repetition,
		Repetitions: s.Repetitions,
		WarmupTasks: s.WarmupTasks,
		PromptSalt:  r.salts.idScope,
		Reading:     r.options.Reading,
		Models:      r.sentModels(),
	}
	liveInfo.MadeUpPrompts = r.makesUpPrompts()
	liveInfo.SendsText = r.sendsText()
	liveInfo.Workload, err = r.storedWorkload(repetition)
	if err != nil {
		return nil, err
	}
	for _, c := range r.servers {
		liveInfo.Targets = append(liveInfo.Targets, rundir.Target{
			URL:          c.URL,
			Server:       c.Server,
			Model:        c.Model,
			MaxModelLen:  c.MaxModelLen,
			RoutesAsText: c.RoutesAsText,
		})
	}

	return &rundir.Info{
		Kind:         rundir.KindLive,
		Tool:         r.options.Tool,
		Seed:         s.Seed,
		LatencyModel: metrics.Measured,
		Live:         liveInfo,
		Policy:       r.policy,
		Traces:       []rundir.Trace{rundir.TraceOf(r.source)},
		Config:       configJSON,

		ClientRepeats: r.work.RepeatsForClients(),
	}, nil
}
