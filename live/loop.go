package live

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/run/policy"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/live/wire"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// loop is the event loop of one repetition. The goroutine that calls run owns its state, including
// the driver. Goroutines that send calls or run tools post closures to events.
//
// Every call or tool that the driver releases counts in open until it is reported with [workload.Driver.Done], exactly
// once. Stopping the run cancels the open calls and tools but still waits for them, so each gets its result.
type loop struct {
	*Settings
	header     http.Header
	client     *wire.Client
	clock      *clock
	repetition int                       // from 1; 0 is the warm-up
	refused    map[string]*force.Refusal // by id: calls that cannot be sent as recorded (check.go)
	routes     *routeTables              // nil: experts are not forced
	salt       string                    // prefix of every cache salt
	foreignIDs bool                      // the trace's ids come from another tokenizer
	sent       sentPrefixes              // the prompts sent so far, to detect a warm cache (warm.go)
	salted     map[saltUse]bool          // the salts that each server has seen, see [loop.coldStart]

	driver    *workload.Driver
	timers    timerQueue
	events    chan func()
	encoder   *encoder
	targets   *targets
	collector *collector
	stalls    *stallWatch
	tick      func(Progress)

	program     *policy.Process       // nil unless a policy program routes
	programErr  error                 // the program's failure, which has stopped the run
	prioritizes bool                  // the program sets the calls' priorities
	heldCalls   map[int32]*activeCall // calls that the router holds back in the client, by row
	watchdog    policy.Watchdog       // ends a run that only the router's timer keeps alive
	routingMs   float64               // time spent in the router

	sending context.Context // shared by all calls; cancelled when the run is stopped
	stop    context.CancelFunc
	ended   workload.Reason // why the run was stopped; "" while it is running
	open    int             // calls and tools that have been released and have not ended
	lookMs  float64         // when to ask the driver again for upcoming calls to encode
	err     error
	calls   []workload.Call // buffer for the driver's releases
}

// encodeFirst encodes the first request bodies before the clock starts.
func (l *loop) encodeFirst() {
	l.lookAhead(0)
	l.encoder.pending.Wait()
}

// tickEvery is the interval of progress reports.
const tickEvery = 200 * time.Millisecond

// run returns when the trace is done, or when ctx is cancelled and all open calls have ended.
func (l *loop) run(ctx context.Context) error {
	l.sending, l.stop = context.WithCancel(context.Background())
	defer l.stop()
	watching, stopWatching := context.WithCancel(context.Background())
	defer stopWatching()
	l.stalls = watchStalls(watching, l.clock)
	timer := time.NewTimer(0)
	defer timer.Stop()
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	cancelled := ctx.Done()
	for {
		l.step()
		if l.open == 0 && (l.driver.Drained() || l.err != nil) {
			l.tick(l.snapshot())
			return errors.Join(l.err, l.driver.Err())
		}
		timer.Reset(duration(l.waitMs()))
		select {
		case event := <-l.events:
			event()
			l.drain()
		case <-timer.C:
		case <-ticker.C:
			l.collector.journal.alive(l.clock.now())
			l.tick(l.snapshot())
		case <-cancelled:
			cancelled = nil // a closed channel would be selected again and again
			if l.ended == "" {
				l.interrupt(workload.Interrupted)
			}
		}
	}
}

// step fires due timers, starts due calls and flushes finished rows.
func (l *loop) step() {
	now := l.clock.now()
	l.timers.run(now)
	if now >= l.capMs() && l.ended == "" {
		l.interrupt(workload.TimeCap)
	}
	l.calls = l.driver.Release(now, l.calls[:0])
	for _, c := range l.calls {
		l.start(c)
	}
	l.releaseHeld()
	l.checkDeadEnd()
	if l.driver.Err() != nil && l.ended == "" {
		l.interrupt(workload.Interrupted)
	}
	l.lookAhead(now)
	l.collector.flush()
	l.collector.setErr(l.collector.journal.failure())
	if l.collector.err != nil && l.ended == "" { // further results could not be saved
		l.interrupt(workload.Interrupted)
	}
}

// lookAhead schedules encoding for the calls that are due soon.
func (l *loop) lookAhead(nowMs float64) {
	if nowMs >= l.lookMs {
		l.lookMs = l.driver.LookAhead(nowMs+leadMs+batchMs) - leadMs
	}
}

// waitMs returns the time until the next deadline.
func (l *loop) waitMs() float64 {
	next := min(l.driver.Next(), l.timers.nextMs(), l.lookMs, l.releaseMs())
	if l.ended == "" {
		next = min(next, l.capMs())
	}
	const tickMs = 1.5e-6 // a shorter wait rounds to 0 ns, and a test's fake clock would never reach the deadline
	if ms := next - l.clock.now(); ms > 0 {
		return max(ms, tickMs)
	}
	return 0
}

// capMs returns the run's time limit, or +Inf.
func (l *loop) capMs() float64 {
	if l.Limits.MaxSimTimeMs == nil {
		return l.driver.DeadlineMs()
	}
	return min(*l.Limits.MaxSimTimeMs, l.driver.DeadlineMs())
}

// drain handles all pending events.
func (l *loop) drain() {
	for {
		select {
		case event := <-l.events:
			event()
		default:
			return
		}
	}
}

// interrupt stops releasing calls and cancels the open ones.
func (l *loop) interrupt(why workload.Reason) {
	l.ended = why
	l.driver.Stop(why)
	l.stop()
	l.abandonHeld()
	l.timers.run(math.Inf(1)) // pending retries end immediately
}

// fail aborts the run on a client-side error. f is the call that could not be sent.
func (l *loop) fail(err error, f *activeCall) {
	l.err = errors.Join(l.err, err)
	if l.ended == "" {
		l.interrupt(workload.Interrupted)
	}
	now := l.clock.now()
	l.end(f, &wire.Answer{SendMs: math.NaN(), WrittenMs: math.NaN(), FirstByteMs: math.NaN(), LastByteMs: now,
		Failure: &wire.Failure{Kind: metrics.Interrupted, Detail: wire.Line(usererr.Of(err).Statement())}})
}

// start starts a released call or tool. A call that cannot be sent as recorded ends at once, as rejected.
func (l *loop) start(c workload.Call) {
	n := &c.Task.Nodes[c.Node]
	l.open++
	if n.Kind != trace.LLM {
		l.runTool(c, n)
		return
	}
	f := &activeCall{Call: c, n: n, sentMs: math.NaN()}
	f.release = &release{
		Label: metrics.Label{Request: n.ID, Task: c.Task.ID, Session: n.Session, Turn: n.Turn, Line: n.Line, Class: n.Class()},
		DueMs: c.ReadyMs, Input: n.InputTokens, Output: n.OutputTokens, RecordedCached: recordedCached(n),
	}
	l.collector.arrive(f.release)
	f.row = f.release.Row
	if refusal := l.refusalOf(n); refusal != nil {
		l.open--
		now := max(c.ReadyMs, 0)
		e := unanswered(f.release, metrics.Rejected, refusal.Reason, refusal.Detail, math.NaN())
		if n.Details != nil {
			e.Line.Recorded = n.Details.Attempt
		}
		l.collector.end(c.Task, e)
		l.driver.Done(c.Row, workload.Outcome{Status: metrics.Rejected}, now)
		l.encoder.take(nodeRef{c.Task, c.Node})
		return
	}
	f.payload = l.encoder.take(nodeRef{c.Task, c.Node})
	l.route(f)
}

// refusalOf returns why a call cannot be sent, or nil. A copy from a later round and a priming call have the id of a
// trace's call with a suffix, and share that call's refusal.
func (l *loop) refusalOf(n *trace.Node) *force.Refusal {
	if refusal := l.refused[tasks.Original(n.ID)]; refusal != nil {
		return refusal
	}
	primed, _, _ := strings.Cut(n.ID, tasks.PrimeMark)
	return l.refused[primed]
}

// end reports a call's outcome to the router, the collector and the driver.
func (l *loop) end(f *activeCall, a *wire.Answer) {
	l.open--
	l.targets.end(f, a)
	status := l.collector.end(f.Task, l.outcomeOf(f, a))
	if l.routes != nil {
		l.collector.setErr(l.routes.clear(l.routes.name(l.repetition, f.n)))
	}
	l.driver.Done(f.Row, workload.Outcome{Status: status, OutputTokens: a.Tokens()}, a.LastByteMs)
	if status != metrics.Completed && l.OnFailure == Stop {
		l.encoder.drop(f.Task)
	}
	f.payload = nil
}

// scheduleEncoding arranges for a call's body to be encoded shortly before dueMs.
func (l *loop) scheduleEncoding(t *trace.Task, node int32, dueMs float64) {
	n := &t.Nodes[node]
	if n.Kind != trace.LLM || l.refusalOf(n) != nil {
		return
	}
	p := nodeRef{t, node}
	// Round down to a multiple of batchMs, so that one wake-up serves many calls.
	beginMs := math.Floor((dueMs-leadMs)/batchMs) * batchMs
	if beginMs <= l.clock.now() {
		l.encoder.offer(p)
		return
	}
	l.timers.add(beginMs, func() {
		if l.ended == "" {
			l.encoder.offer(p)
		}
	})
}

// Progress is a snapshot of a running repetition.
type Progress struct {
	Repetition, Repetitions int // from 1; 0: warming up
	Ended, Calls, InFlight  int // numbers of calls; Calls is the expected total
	Faithful, Unfaithful    int
	Failed                  int
	TokensPerS              float64 // output, since the last report
	LagMs                   float64 // largest since the last report
}

// snapshot returns the current progress.
func (l *loop) snapshot() Progress {
	c := l.driver.Counts()
	p := l.collector.snapshot(l.clock.now())
	p.Repetition, p.Repetitions = l.repetition, l.Repetitions
	p.Calls, p.InFlight = c.InTrace-c.Skipped, c.InFlight
	if most := l.Limits.Requests; most != nil {
		p.Calls = min(p.Calls, *most)
	}
	return p
}
