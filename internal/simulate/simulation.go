package simulate

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/results/slo"
	"github.com/reprise-sim/reprise/internal/simulate/eventloop"
	"github.com/reprise-sim/reprise/internal/simulate/output"
	"github.com/reprise-sim/reprise/internal/simulate/work"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/adapters"
)

// Simulation is a plan, ready to run on a trace. The caller must call Run once, or Close.
type Simulation struct {
	*service
	trace             trace.Trace // with drawn arrivals and copies, if the plan has some
	work              *work.Prepared
	logPart           *metrics.LogPart // nil for a whole trace
	driver            *workload.Driver
	unloadedMakespans workload.Makespans // by task; filled before the run if the slowdown has a bound
	original          simulationInputs
}

type simulationInputs struct {
	plan  *Plan
	trace trace.Trace
}

// New builds a simulation. An error means that the plan or the trace is invalid.
func New(p *Plan, t trace.Trace, o Options) (*Simulation, error) {
	return NewContext(context.Background(), p, t, o)
}

// NewContext is [New] with a context, which can cut short a pilot run.
func NewContext(ctx context.Context, p *Plan, t trace.Trace, o Options) (*Simulation, error) {
	p, err := p.WithInitialSize(ctx, t, o)
	if err != nil {
		return nil, err
	}

	original := simulationInputs{p, t}
	p, err = p.withReplicas(t)
	if err != nil {
		return nil, err
	}
	service, err := newService(p, o)
	if err != nil {
		return nil, err
	}

	if !p.PredictsReplay { // the servers of a replay have had no earlier traffic
		service.fleet.joinRunningPools()
	}

	s := &Simulation{service: service, original: original}
	if err := s.prepare(ctx, t); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// Rows runs a plan only to feed the observers in o. It writes no files and builds no summary.
func Rows(ctx context.Context, p *Plan, t trace.Trace, o Options) (eventloop.End, error) {
	o.Draft, o.rowsOnly = nil, true
	s, err := NewContext(ctx, p, t, o)
	if err != nil {
		return eventloop.End{}, err
	}

	s.AbandonWith(ctx)
	var end eventloop.End
	err = cmp.Or(s.measureAlone(ctx), s.measureHistories(ctx))
	if err == nil {
		end, err = s.newLoop().Run(ctx)
	}
	if tasks := s.observer.tasks; tasks != nil && err == nil {
		_, err = tasks.Summary(0) // it checks the last tasks against their bounds
	}
	return end, errors.Join(err, s.close())
}

// prepare builds all components, running cheap checks first.
func (s *Simulation) prepare(ctx context.Context, t trace.Trace) (err error) {
	plan := s.plan

	// prepareWork may fill in the window, so first note whether the user has left its length open.
	derivesWindow := plan.Window.Seconds == nil
	if err := s.prepareWork(ctx, t); err != nil {
		return err
	}
	s.fleet.countTimesFrom(s.PartStartMs())

	t = s.work.Timed
	if err := s.countExperts(s.work.Source); err != nil {
		return err
	}
	classes, err := rundir.ClassesOf(s.trace, plan.SLA)
	if err != nil {
		return err
	}

	tasks, err := s.newTasks(derivesWindow)
	if err != nil {
		return err
	}
	s.driver, err = s.newDriver(tasks)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.driver.Close)
	if plan.SLA.BoundsTasks() {
		tasks.Judge(plan.SLA, s.driver.Unloaded(s.unloadedMakespans))
	}

	if s.options.Variation.Continued { // this variation has added content to the calls
		t = s.trace
	}
	if err := checkTrace(plan, t); err != nil { // what holds for a call holds for its copies
		return err
	}
	if !s.options.rowsOnly {
		s.logPart, err = s.work.LogPart()
		if err != nil {
			return err
		}
		coldPart, err := s.work.ColdPartFindings()
		if err != nil {
			return err
		}
		s.findings.Join(coldPart...)
		s.findings.Join(s.work.DurationFindings()...)
		s.findings.Join(s.work.Adapters.Findings(s.work.Source.Report())...)
		for i := range plan.Pools {
			s.findings.Join(plan.Pools[i].HostAdapterFindings(len(s.work.Adapters.Names))...)
		}
		t = s.work.Adapters.WithoutModelNote(t)
		if err := cmp.Or(checkAcceptance(plan, t, &s.findings), traceFindings(plan, t, &s.findings)); err != nil {
			return err
		}
	}

	if err := s.start(output.Setup{Trace: s.trace, Played: s.driver.Trace()}, tasks, classes); err != nil {
		return err
	}
	s.observer.pressure = newLoadPressure(plan)
	s.observer.pressure.tracksBacklogs = s.options.CapacityCheck == IfBusy
	s.observer.expectedCalls = min(s.driver.Counts().InTrace, *cmp.Or(plan.Limits.Requests, new(math.MaxInt)))

	if plan.Arrival.Mode != workload.ModeTrace {
		return nil
	}
	return checkSamples(s.ArrivalSpanMs(), s.observer.files.SampleMs(), len(s.buckets.Instances()))
}

// prepareWork makes the tasks of the run, and updates the arrivals and the window in the run's
// copy of the plan to match.
func (s *Simulation) prepareWork(ctx context.Context, t trace.Trace) (err error) {
	plan := s.plan
	if plan.Assumed != nil {
		plan.Assumed = new(*plan.Assumed)
		plan.Assumed.Draws = s.options.Draws
		plan.Assumed.OmitsUnsharedContent = !s.readsUnsharedPrompts()
		plan.applyPilot(s.measureTurn(ctx))
	}

	spec := plan.Work(t)
	spec.Scale = func(t trace.Trace, a workload.Settings) (trace.Trace, error) {
		plan.Arrival = a
		t, err := s.options.Variation.scaleAndApply(t, plan)
		if err != nil {
			return nil, err
		}
		return t, checkMemory(plan, t, s.options.Memory)
	}
	s.work, err = work.Prepare(spec)
	if err != nil {
		return err
	}

	// Runs that repeat this one with other settings must get the same part of the log.
	if from := s.work.Repeatable().Arrival.FromS; from != nil {
		s.original.plan = new(*s.original.plan)
		s.original.plan.Arrival.FromS = from
		s.original.plan.KeepsColdStart = !spec.MeasuresWholePart()
	}

	// They must also get the same repeats of a short log.
	if s.original.plan.Arrival.Repeat && plan.Assumed == nil {
		s.original = simulationInputs{plan: new(*s.original.plan), trace: s.work.Source}
		s.original.plan.Arrival.Repeat = false
	}

	s.trace = s.work.Played
	plan.Info.ClientRepeats = s.work.RepeatsForClients()
	plan.Assumed = s.work.Generated
	plan.Arrival = s.work.Arrival
	plan.Window = s.work.Window
	return nil
}

// Work returns the workload of a plan on a trace.
func (p *Plan) Work(t trace.Trace) work.Spec {
	return work.Spec{
		Trace: t, Generated: p.Assumed,
		Arrival: p.Arrival, Limits: p.Limits, Window: p.Window, SLA: p.SLA, Seed: p.Seed,
		Adapters:     p.AdapterSettings(),
		DurationFlag: p.DurationFlag,

		KeepsColdStart: p.keepsColdStart(),
	}
}

// AdapterSettings returns what the plan says of LoRA adapters.
func (p *Plan) AdapterSettings() adapters.Settings {
	var modelNames []string
	for i := range p.Pools {
		modelNames = append(modelNames, p.Pools[i].Latency.ModelName)
		if model := p.Pools[i].Checkpoint(); model != nil {
			modelNames = append(modelNames, model.Name)
		}
	}

	return adapters.Settings{
		BaseModel:   p.ServedModel,
		BaseAliases: modelNames,
		Enabled:     p.HasAdapterSlots(),
		IsLeftOut:   p.Adapters && !p.HasAdapterSlots(),
		Listed:      p.ListedAdapters,
		Count:       p.NumAdapters,
	}
}

// AdaptersOf returns the LoRA adapters that a run of the plan gives the calls of a trace.
func (p *Plan) AdaptersOf(t trace.Trace) (*adapters.Assignment, error) {
	return p.AdapterSettings().Assign(t, p.Seed)
}

func (s *Simulation) newDriver(tasks *metrics.Tasks) (*workload.Driver, error) {
	load := s.work.DriverArrival
	if s.options.Variation.Copies > 1 { // the duration of an open loop is that of one copy
		load = s.work.Arrival
	}

	options := append(s.work.DriverOptions, workload.ReportTasks(tasks))
	if s.plan.PredictsReplay {
		options = append(options, workload.RecordedWorkers())
	}
	if s.options.aloneOption != nil {
		options = append(options, s.options.aloneOption)
	}
	if s.plan.followsSessions() {
		options = append(options, workload.FollowSessions())
	}

	return workload.New(s.trace, load, s.plan.Limits, options...)
}

// newTasks starts the task metrics, or returns nil if the run has none.
func (s *Simulation) newTasks(derivesWindow bool) (*metrics.Tasks, error) {
	p := s.plan
	hasTasks := !s.trace.Report().Independent ||
		p.Window != metrics.Window{} ||
		p.Arrival.SnapshotSeed != nil ||
		p.Arrival.Profile != nil
	if !p.SLA.BoundsTasks() && (s.options.rowsOnly || !p.Tasks.Is(hasTasks)) {
		return nil, nil
	}

	write, err := output.Tasks(s.options.Draft)
	if err != nil {
		return nil, err
	}
	tasks := metrics.NewTasks(p.Window, write)
	s.unloadedMakespans = workload.Makespans{}
	tasks.DerivedWindow = derivesWindow
	tasks.DropWarmUpAtLimit(s.work.WarmUpLimit())
	tasks.OnJudged = s.options.Task
	s.closers = append(s.closers, tasks.Close)
	return tasks, nil
}

// Plan returns the plan as it runs, in which independent ranks are instances. It must not be changed.
func (s *Simulation) Plan() *Plan { return s.plan }

// Calls returns the number of calls in the trace, including copies.
func (s *Simulation) Calls() int { return s.trace.Report().Calls }

// OutputTokens returns the output tokens of those calls.
func (s *Simulation) OutputTokens() int64 { return s.trace.Report().OutputTokens }

// ArrivalSpanMs returns the time over which the tasks of an open loop arrive.
func (s *Simulation) ArrivalSpanMs() float64 {
	r := s.trace.Report()
	return min((r.LastMs-r.FirstMs)/s.plan.Arrival.Speedup, s.plan.timeLimitMs())
}

// PartStartMs returns the time of the run at which the part of a log begins that the user has asked for. It is 0 unless
// a warm-up plays the traffic before that part.
func (s *Simulation) PartStartMs() float64 { return s.work.PartStartMs() }

func (s *Simulation) newLoop() *eventloop.Loop {
	return &eventloop.Loop{
		Driver:    s.driver,
		Service:   s.buckets,
		Ledger:    s.ledger,
		Observer:  s.observer,
		Review:    s.options.Review,
		History:   s.options.isHistoryCached,
		CapMs:     s.plan.timeLimitMs(),
		SampleMs:  cmp.Or(s.options.SampleMs, s.observer.files.SampleMs()),
		Workers:   s.options.Workers,
		Stepwise:  s.options.Stepwise,
		Scheduled: s.hasScheduler,
	}
}

// Run runs the simulation to its end. If ctx is cancelled first, open requests are unfinished.
func (s *Simulation) Run(ctx context.Context) (result *Result, err error) {
	defer func() { err = errors.Join(err, s.close()) }()
	if err := cmp.Or(s.measureAlone(ctx), s.measureHistories(ctx)); err != nil {
		return nil, err
	}

	// The wall time of the output is reported apart from that of the loop.
	var outputTime time.Duration
	loop := s.newLoop()
	loop.Output = func(write func() error) error {
		began := time.Now()
		defer func() { outputTime += time.Since(began) }()
		return write()
	}

	began := time.Now()
	end, err := loop.Run(ctx)
	if err != nil {
		return nil, err
	}
	if end.Reason == metrics.Interrupted && s.options.NoPartialSummary && !s.fleet.hasScalingOrFaults() {
		return &Result{Info: &rundir.Info{Interrupted: true}, ClockMs: end.ClockMs}, nil
	}

	wall := rundir.Wall{LoopMs: milliseconds(time.Since(began) - outputTime), OutputMs: milliseconds(outputTime)}
	released := metrics.Run{
		InTrace:     int64(s.driver.Counts().InTrace),
		NotReleased: s.driver.NotReleased(),
	}
	result, err = s.buildResult(end, s.trace, s.driver.Counts().Tasks, released, wall)
	if result != nil {
		s.driver.Describe(result.Summary)
		s.observer.tally.DescribeStart(result.Summary)
		s.work.DescribeCommonStart(result.Summary.Load)
		s.work.DescribeGenerated(s.driver, result.Summary, result.Info.Interrupted)
		s.work.DescribePart(s.logPart, result.Summary)
		if s.options.Variation == (Variation{}) { // otherwise the tasks are not those of the log
			s.work.DescribeStartOfLog(result.Summary)
		}
		result.Summary.Load.DrawnAdapters = s.work.Adapters.NumDrawn()
		priceSteadyLoad(result.Summary, result.ClockMs)
		if s.options.RangeCheck && !result.Info.Interrupted {
			s.measureInStep(ctx, result.Summary)
		}

		hasVerdict := !result.Info.Interrupted
		if hasVerdict && s.hasLastingRate() {
			if checkErr := s.checkCapacity(ctx, result); checkErr != nil && ctx.Err() != nil {
				hasVerdict = false // the metrics of the finished run are kept
			} else {
				err = cmp.Or(err, checkErr)
			}
		}

		s.addExpectedRanges(ctx, result)
		if hasVerdict {
			slo.Record(result.Summary)
		}
	}
	return result, err
}

// AbandonWith is for a caller that wants no result once ctx ends. The run then fails at once, and does not
// wait for an answer of its policy program.
func (s *Simulation) AbandonWith(ctx context.Context) {
	if s.program != nil {
		s.program.KillWith(ctx)
	}
}

// Close releases a simulation that will not run.
func (s *Simulation) Close() error { return s.close() }
