package live

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/run/policy"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/workload"
)

// route asks the router about a call that is due. The call is sent at once, unless the router holds it: it then
// waits in the client until [loop.releaseHeld].
func (l *loop) route(f *activeCall) {
	if l.ended != "" && l.program != nil {
		l.abandon(f)
		return
	}
	askedMs := l.clock.now()
	c, held, err := l.targets.place(f, askedMs)
	l.routingMs += l.clock.now() - askedMs
	switch {
	case err != nil:
		l.routerFailed(err)
		l.abandon(f)
	case held:
		f.heldSinceMs = l.clock.now()
		l.heldCalls[f.row] = f
	default:
		l.dispatch(f, c)
	}
}

// releaseMs returns when the router wants to release calls, or +Inf.
func (l *loop) releaseMs() float64 {
	if len(l.heldCalls) == 0 {
		return math.Inf(1)
	}
	return l.targets.scheduler.NextMs()
}

// releaseHeld sends the held calls that the router lets go. The hold of a call ends at the time for which the router
// had set its timer, so the time that the router takes to answer counts as the client's lag.
func (l *loop) releaseHeld() {
	dueMs, askedMs := l.releaseMs(), l.clock.now()
	if dueMs > askedMs {
		return
	}
	choices, err := l.targets.scheduler.Release(l.targets, askedMs)
	l.routingMs += l.clock.now() - askedMs
	for _, c := range choices {
		f := l.heldCalls[c.Row]
		delete(l.heldCalls, c.Row)
		f.heldMs = max(0, dueMs-f.heldSinceMs)
		if f.decision != nil {
			f.decision.Queue = &routing.Wait{EnteredMs: f.heldSinceMs, ReleasedMs: f.heldSinceMs + f.heldMs}
		}
		l.dispatch(f, c)
	}
	if err := cmp.Or(err, l.watchdog.Check(l.stalled(), askedMs)); err != nil {
		l.routerFailed(err)
	}
}

// stalled returns the number of held calls if nothing else is open or still to come, and otherwise 0.
func (l *loop) stalled() int {
	if len(l.heldCalls) < l.open || !math.IsInf(l.driver.Next(), 1) {
		return 0
	}
	return len(l.heldCalls)
}

// checkDeadEnd stops a run that can never go on: only held calls are left, and the router has set no timer.
func (l *loop) checkDeadEnd() {
	if len(l.heldCalls) > 0 && l.stalled() > 0 && math.IsInf(l.releaseMs(), 1) {
		l.routerFailed(policy.DeadEnd(len(l.heldCalls)))
	}
}

// dispatch carries out the router's choice.
func (l *loop) dispatch(f *activeCall, c routing.Choice) {
	l.collector.setErr(l.targets.assign(f, c))
	f.wants.Store(l.wanted(f))
	// The encoded body has a priority only if it is the trace's and is not 0. The others are added here: the one that a
	// policy program has chosen, and an explicit 0, because SGLang serves a request without a priority last
	// (Scheduler._set_or_validate_priority).
	hasPriority := c.Priority != nil || !f.n.NoPriority
	notYetInBody := l.prioritizes || f.n.Priority == 0
	if l.Priority && hasPriority && notYetInBody {
		priority := *cmp.Or(c.Priority, &f.n.Priority)
		f.added = append(f.added, dialect.Member{Name: "priority", Value: strconv.Itoa(int(priority))})
	}
	l.coldStart(f)
	if c.DelayMs == 0 || l.program == nil { // a built-in router's delay models its own work, which is real here
		l.launch(f)
		return
	}
	f.heldMs += c.DelayMs
	l.timers.add(l.clock.now()+c.DelayMs, func() { l.launch(f) })
}

// routerFailed stops the run. After the failure of a policy program, the run keeps its results so far.
func (l *loop) routerFailed(err error) {
	if l.program != nil {
		l.programErr = cmp.Or(l.programErr, err)
	} else {
		l.err = cmp.Or(l.err, err)
	}
	if l.ended == "" {
		l.interrupt(workload.Interrupted)
	}
}

// abandonHeld ends the held calls of a run that has been stopped.
func (l *loop) abandonHeld() {
	for _, row := range slices.Sorted(maps.Keys(l.heldCalls)) {
		f := l.heldCalls[row]
		f.heldMs = l.clock.now() - f.heldSinceMs
		l.abandon(f)
	}
	clear(l.heldCalls)
}

// abandon ends a call that was never sent, as unfinished.
func (l *loop) abandon(f *activeCall) {
	l.open--
	now := l.clock.now()
	e := unanswered(f.release, metrics.Unfinished, l.ended, "it had not been sent", now)
	e.HeldMs = f.heldMs
	l.collector.end(f.Task, e)
	l.driver.Done(f.Row, workload.Outcome{Status: metrics.Unfinished}, now)
}

// closeProgram lets a policy program exit, and returns why it has failed, if it has.
func (l *loop) closeProgram() error {
	if l.program == nil {
		return nil
	}
	return cmp.Or(l.programErr, l.program.Close())
}
