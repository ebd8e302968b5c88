package eventloop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/policy"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
	"github.com/reprise-sim/reprise/internal/workload"
)

// Observer receives a run's results, from one goroutine. It does not affect the run.
type Observer interface {
	// Row is called for each request that has ended, in order of arrival. The row
	// must not be kept.
	Row(n int32, r *metrics.Row) error
	// Gaps receives an instance's inter-token gaps since the last call.
	Gaps(in *cluster.Instance, g *metrics.Gaps) error
	// Sample is called in order of (time, bucket, instance).
	Sample(s metrics.Sample) error
}

// Loop is one run, and owns the virtual clock. The driver says when calls arrive, and the service says when they end.
// The ledger keeps a row for each call until the observer has seen that row.
//
// All fields but the optional ones must be set.
type Loop struct {
	Driver   *workload.Driver
	Service  cluster.Service
	Ledger   *metrics.Ledger
	Observer Observer

	CapMs    float64 // time limit: no instant after it is simulated; +Inf: no limit
	SampleMs float64 // sampling interval; 0: no samples
	Workers  int     // goroutines that advance instances; 0: GOMAXPROCS, unless the run is short
	// Output, if set, wraps each batch of calls to the observer, for example to time them.
	Output func(flush func() error) error
	// Review, if set, is called now and then with a time up to which all instances have advanced. The
	// ledger then holds the rows that the observer has not seen.
	Review func(nowMs float64, l *metrics.Ledger)
	// History, if set, is asked in order of arrival whether a call's [trace.History] was cached before the run.
	History func(*trace.Node) bool
	// Stepwise disables placing calls ahead of time.
	Stepwise bool
	// Scheduled says that a placement is a [routing.Scheduler], which releases requests on a timer. The run then fails
	// if that timer keeps firing without releasing a request while nothing else can happen.
	Scheduled bool

	serialUntil    time.Time // the wall time until which one goroutine advances the instances; see shortRun
	batchSize      int       // calls placed ahead of time per batch; 0: automatic
	nowMs          float64
	nextSample     int // the index of the next sample, counted from time 0
	releasedCalls  []workload.Call
	routingRequest routing.Request // the call that is being placed
	engineRequest  engine.Request
	aheadPlacer    *cluster.Ahead      // nil unless calls are placed ahead of time
	lastGaps       *metrics.Gaps       // the gaps that the observer got last; the next instance reuses their buffer
	progress       progressTracker     // the calls whose partial output something waits for
	fleet          *cluster.Fleet      // nil if the instances never change
	watchdog       policy.Watchdog     // detects a router whose timer alone keeps the run alive
	onEnded        func(cluster.Ended) // [Loop.reportEnd], which would otherwise be allocated at each instant
}

// End says how a run ended.
type End struct {
	// ClockMs is the time of the last event.
	ClockMs float64
	// Reason says why the run ended early. It is empty if all work was done.
	Reason metrics.Reason
}

// Run simulates until all work is done, the cap is reached, or ctx is cancelled. An error includes the simulated time.
// Requests that ended before the error still reach the observer.
func (l *Loop) Run(ctx context.Context) (End, error) {
	if l.Workers == 0 {
		l.Workers, l.serialUntil = runtime.GOMAXPROCS(0), time.Now().Add(shortRun)
	}
	l.fleet = cluster.FleetOf(l.Service)

	run := l.runStepwise
	// Calls can be placed ahead of time only if no call waits for the end of another.
	if l.Driver.Independent() && !l.Stepwise {
		l.aheadPlacer = cluster.PlaceAhead(l.Service)
	}
	if l.aheadPlacer != nil {
		run = l.runAhead
	}

	reason, err := run(ctx)
	if err == nil {
		err = l.Driver.Err()
	}
	if err != nil {
		if !errors.As(err, new(cluster.EngineCrash)) { // else the error already names its time
			err = fmt.Errorf("at %v ms: %w", l.nowMs, err)
		}
		if flushErr := l.flush(false); !errors.Is(err, flushErr) { // a failed observer would return the same error again
			err = errors.Join(err, flushErr)
		}
		return End{ClockMs: l.nowMs}, err
	}

	err = l.close(reason)
	return End{ClockMs: l.nowMs, Reason: reason}, err
}

// maxRounds limits the rounds of one instant, to detect an engine that makes no progress.
const maxRounds = 1 << 20

// runStepwise processes one instant at a time. In an open-loop workload nothing waits for a request to end. Unless
// Stepwise is set, the service is then relaxed: its instances may lag behind the clock until a
// router or a sample reads them.
func (l *Loop) runStepwise(ctx context.Context) (metrics.Reason, error) {
	rounds := 0    // at the current instant
	flushedAt := 0 // totalRounds at the last flush
	relaxed := l.Driver.Independent() && !l.Stepwise
	l.Service.Relax(relaxed)
	clock := eventClock{estimates: cluster.Estimate(l.Service)}

	for totalRounds := 1; ; totalRounds++ {
		l.CapMs = min(l.CapMs, l.Driver.DeadlineMs()) // a load profile's deadline may become known during the run
		nextMs, err := l.nextMs()
		if err != nil {
			return "", err
		}

		// Instances must not lag at the end of the run.
		if relaxed && (nextMs > l.CapMs || math.IsInf(l.Driver.Next(), 1)) {
			relaxed = false
			l.Service.Relax(false)
			nextMs = max(l.nowMs, min(l.Driver.Next(), l.Service.NextMs()))
		}

		nextMs, again, err := l.nextWithFleet(nextMs, l.CapMs)
		switch {
		case err != nil:
			return "", err
		case again && ctx.Err() != nil:
			return metrics.Interrupted, nil
		case again: // the fleet has changed the next event; that does not count as a round
			totalRounds--
			continue
		}

		if math.IsInf(nextMs, 1) {
			return l.endReason()
		}
		if nextMs > l.CapMs {
			l.nowMs = clock.recordInstant(l.nowMs)
			return metrics.TimeCap, l.takeSamples(l.CapMs)
		}

		rounds++
		if nextMs > l.nowMs {
			rounds = 0
		}
		if rounds > maxRounds {
			return "", noProgressError(rounds)
		}

		if err := l.takeSamples(math.Nextafter(nextMs, math.Inf(-1))); err != nil { // the samples strictly before nextMs
			return "", err
		}
		clock.recordInstant(l.nowMs)
		if err := l.runRound(nextMs); err != nil {
			return "", err
		}

		flushDue := totalRounds-flushedAt >= max(checkEvery, flushEvery*len(l.Service.Instances()))
		if flushDue || (totalRounds%checkEvery == 0 && ctx.Err() != nil) {
			flushedAt = totalRounds
			if err := l.gatherAndFlush(relaxed); err != nil {
				return "", err
			}
			l.review(nextMs)
			if ctx.Err() != nil {
				return metrics.Interrupted, nil
			}
		}
	}
}

// nextMs returns the time of the next event. It fails if only a router's timer has kept the run alive for too long.
func (l *Loop) nextMs() (float64, error) {
	arrivalMs, serviceMs := l.Driver.Next(), l.Service.NextMs()
	stalled := 0 // requests that the router holds while nothing runs or is still to arrive
	if l.Scheduled && math.IsInf(arrivalMs, 1) && !math.IsInf(serviceMs, 1) {
		stalled = l.Service.Kept()
	}
	if stalled > 0 &&
		slices.ContainsFunc(l.Service.Instances(), func(in *cluster.Instance) bool { return !in.Idle() }) {
		stalled = 0
	}
	return max(l.nowMs, min(arrivalMs, serviceMs)), l.watchdog.Check(stalled, l.nowMs)
}

// eventClock remembers the time of the last real event. The loop also stops at times that are only lower bounds for an
// event ([cluster.Estimates]), and the clock that a run reports must not depend on those stops.
type eventClock struct {
	estimates *cluster.Estimates
	eventMs   float64
}

// recordInstant records the instant that has just ended, unless it was only an estimate,
// and returns the time of the last event.
func (c *eventClock) recordInstant(nowMs float64) float64 {
	if !c.estimates.Visited(nowMs) {
		c.eventMs = nowMs
	}
	return c.eventMs
}

func (l *Loop) review(nowMs float64) {
	if l.Review != nil {
		l.Review(nowMs, l.Ledger)
	}
}

// flushEvery is the number of rounds between two flushes of results, per instance, because a flush visits every
// instance.
const flushEvery = 16

// checkEvery is the number of rounds between two checks for an interrupt. It is also the minimum number of rounds
// between two regular flushes.
const checkEvery = 256

// gatherAndFlush flushes the results. In a relaxed service, it first lets the lagging instances catch up.
func (l *Loop) gatherAndFlush(relaxed bool) error {
	if relaxed {
		if err := l.Service.Gather(l.nowMs); err != nil {
			return err
		}
	}
	return l.flush(false)
}

func (l *Loop) reportEnd(e cluster.Ended) {
	endMs := l.nowMs
	if l.Driver.Independent() { // in an open loop, a lagging instance may report an end late
		endMs = e.AtMs
	}

	outcome := workload.Outcome{Status: e.Status, OutputTokens: e.OutputTokens, OverflowsContext: e.OverflowsContext}
	l.Driver.Done(e.Row, outcome, endMs)
	l.progress.forget(e.Row)
}

// runRound moves the clock to nowMs, and runs one round of that instant.
func (l *Loop) runRound(nowMs float64) error {
	if l.onEnded == nil {
		l.onEnded = l.reportEnd
	}

	l.nowMs = nowMs
	err := l.Service.Settle(nowMs, l.onEnded)
	if err == nil {
		err = l.runFleetTimers(nowMs)
	}
	if err != nil {
		return err
	}

	l.reportProgress(nowMs) // before Release, because a call may wait for another's partial output
	l.releasedCalls = l.Driver.Release(nowMs, l.releasedCalls[:0])
	for i := range l.releasedCalls {
		l.trackProgress(l.releasedCalls[i].Row)
		if err := l.place(&l.releasedCalls[i], nowMs); err != nil {
			return err
		}
	}
	return l.Service.Start(nowMs)
}

// place opens the row of a call and lets the service place it. It clears call.Task, so that the list of released calls
// does not keep the tasks of a burst in memory.
func (l *Loop) place(call *workload.Call, nowMs float64) error {
	task := call.Task
	call.Task = nil

	node := &task.Nodes[call.Node]
	label := metrics.Label{
		Request: node.ID,
		Task:    task.ID,
		Session: node.Session,
		Turn:    node.Turn,
		Line:    node.Line,
		Class:   node.Class(),
		Adapter: node.Adapter(),
	}
	row := l.Ledger.Open(label, call.DueMs, node.InputTokens, node.OutputTokens)
	if row != call.Row {
		return fmt.Errorf("call %s is row %d of the driver and row %d of the ledger", node.ID, call.Row, row)
	}

	prompt := tasks.SaltedPrompt(node)
	l.routingRequest = routing.Request{
		Row:         row,
		ID:          node.ID,
		InputTokens: node.InputTokens,
		Prompt:      prompt,
		Rank:        -1,
		Priority:    node.Priority,
		Session:     cmp.Or(node.Session, task.ID), // by default a task is one session
		Task:        task.ID,
		LastOfTask:  call.Last,
		Adapter:     label.Adapter,

		LastOfSession: call.LastOfSession,
		CallsTool:     call.CallsTool,
		HasImages:     node.HasImages(),
	}
	if d := node.Details; d != nil {
		l.routingRequest.StrictPriority, l.routingRequest.Class = int32(min(d.StrictPriority, math.MaxInt32)), d.Class
		if d.DPRank != nil {
			l.routingRequest.Rank = *d.DPRank
		}
	}

	l.engineRequest = engine.Request{
		Row:         row,
		ID:          node.ID,
		Prompt:      prompt,
		Output:      node.Output,
		InputTokens: node.InputTokens,
		MaxTokens:   node.OutputTokens,
		Priority:    node.Priority,
		NoPriority:  node.NoPriority,
		Adapter:     label.Adapter,
		Arrival:     float64(row), // rows are in arrival order; ties follow the trace
	}
	if node.Details != nil {
		l.engineRequest.Accepted = node.Details.Accepted
		l.engineRequest.Images, l.engineRequest.ImageTokens = node.Images()
		if h := node.Details.History; h != nil && l.History != nil && l.History(node) {
			l.engineRequest.History = h.Tokens // these prompt tokens were cached before the run
		}
	}

	if err := l.Service.Place(&l.routingRequest, &l.engineRequest, nowMs); err != nil {
		return fmt.Errorf("call %s: %w", node.ID, err)
	}
	return nil
}

// checkDrained returns an error that lists the stuck requests, if any.
func (l *Loop) checkDrained() error {
	if l.Driver.Drained() {
		return nil
	}

	c := l.Driver.Counts()
	var deadEnd error = usererr.New("the run is at a dead end, because nothing more can happen to the %s in flight",
		human.Counted(c.InFlight, "request"))
	if numInRouter := l.Service.Kept(); numInRouter > 0 {
		deadEnd = policy.DeadEnd(numInRouter)
	}

	const maxListed = 6
	var stuckRequests []string
	l.Ledger.OpenRows(func(_ int32, r *metrics.Row) {
		switch {
		case len(stuckRequests) == maxListed:
		case r.Instance < 0:
			stuckRequests = append(stuckRequests, fmt.Sprintf("%s (arrived at %v ms)", r.Request, r.ArrivalMs))
		default:
			stuckRequests = append(stuckRequests,
				fmt.Sprintf("%s (on instance %d, arrived at %v ms)", r.Request, r.Instance, r.ArrivalMs))
		}
	})
	if len(stuckRequests) == 0 {
		return deadEnd
	}
	return usererr.Of(deadEnd).Remedy("The stuck requests include %s.", usererr.And(stuckRequests))
}

func noProgressError(rounds int) error {
	return usererr.New("the simulation makes no progress, because its clock has stood still for %s",
		human.Counted(rounds, "round"))
}

func (l *Loop) takeSamples(untilMs float64) error {
	for l.sampleDue(untilMs) {
		for _, in := range l.Service.Instances() {
			s, err := in.Sample(l.nextSampleMs())
			if err != nil {
				return err
			}
			if err := l.emitSample(in, s); err != nil {
				return err
			}
		}
		l.nextSample++
	}
	return nil
}

func (l *Loop) nextSampleMs() float64 { return float64(l.nextSample) * l.SampleMs }

func (l *Loop) sampleDue(untilMs float64) bool {
	return l.SampleMs > 0 && l.nextSampleMs() <= untilMs
}

// flush passes completed rows and gaps to the observer. final is set at the end of the run.
func (l *Loop) flush(final bool) error {
	if l.Output == nil {
		return l.flushResults(final)
	}
	return l.Output(func() error { return l.flushResults(final) })
}

// flushResults hands out the ended rows and each instance's token gaps, so that a long run need not keep them.
func (l *Loop) flushResults(final bool) error {
	if final {
		l.Ledger.EndHandoffs()
	}

	var err error
	l.Ledger.HandOut(func(n int32, r *metrics.Row) {
		// A run that places calls ahead never calls Settle, so the driver learns of the end here.
		if l.aheadPlacer != nil {
			l.Driver.Done(n, workload.Outcome{Status: r.Status, OutputTokens: r.OutputTokens}, r.EndMs)
		}
		if err == nil {
			err = l.Observer.Row(n, r)
		}
	})

	for _, in := range l.Service.Instances() {
		if err == nil {
			in.Use().Gaps.Inherit(l.lastGaps) // reuse the previous instance's buffer
			l.lastGaps = in.Fold(final)
			err = l.Observer.Gaps(in, l.lastGaps)
		}
	}
	if l.fleet != nil && err == nil {
		err = l.fleet.Collect(l.Observer.Gaps)
	}
	return err
}

// close ends the open requests and flushes the results.
func (l *Loop) close(reason metrics.Reason) error {
	if reason == "" {
		if err := l.takeSamples(l.nowMs); err != nil {
			return err
		}
		return l.flush(true)
	}

	l.Driver.Stop(reason)
	atMs := l.nowMs
	if reason == metrics.TimeCap {
		atMs = l.CapMs
	}
	return l.abandon(reason, atMs)
}

// abandon marks the requests open at atMs as unfinished and flushes the results.
func (l *Loop) abandon(reason metrics.Reason, atMs float64) error {
	profile := l.loadProfile()
	unsettled := int64(0) // cancelled calls that outlast a load profile's drain period
	for _, in := range l.Service.Instances() {
		if err := in.Finish(atMs); err != nil {
			return err
		}
		l.nowMs = max(l.nowMs, in.NowMs())
		if profile != nil {
			unsettled += unsettledCalls(in, atMs, profile.DrainEndMs)
		}
		in.Abandon(metrics.Unfinished, string(reason), atMs)
	}
	if profile != nil {
		profile.Unsettled = new(min(unsettled, profile.Cancelled))
	}

	// Some requests are still open, such as those that wait in a router.
	l.Ledger.OpenRows(func(_ int32, r *metrics.Row) {
		r.End(metrics.Unfinished, string(reason), atMs, nil, nil, false)
	})
	return l.flush(true)
}
