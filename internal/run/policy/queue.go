package policy

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/routing"
)

// release asks which of the held requests go now.
type release struct {
	Type  string `json:"type"`
	Queue struct {
		TimeMs float64 `json:"time_ms"`
		Pool   string  `json:"pool"`
		Events []event `json:"events"`
	} `json:"queue"`
	Instances []instance `json:"instances"`
}

// released is the answer to release.
type released struct {
	Release []struct {
		choice
		Row *int32 `json:"row"`
	} `json:"release"`
	WakeMs *float64 `json:"wake_ms"`
}

// Limits of the time until a program is woken.
const (
	minSleepMs = 1
	maxSleepMs = 24 * 3600 * 1000
)

// queue is the placement of a program that may hold requests. While it holds any, the program is asked what to
// release after each arrival, event and change of the pool, and at the time that it has named.
type queue struct {
	*placement
	held  map[int32]*routing.Decision // by row; nil without a routing log
	dueMs float64
	nowMs float64 // of the last message
}

func newQueue(l *placement) *queue {
	return &queue{placement: l, held: map[int32]*routing.Decision{}, dueMs: math.Inf(1)}
}

// Place implements [routing.Placement].
func (q *queue) Place(r *routing.Request, v routing.View, nowMs float64) (routing.Choice, bool, error) {
	q.nowMs = nowMs
	c, held, err := q.route(r, v, nowMs)
	if held {
		q.held[r.Row] = r.Decision
	}
	q.wake(nowMs)
	return c, held, err
}

// wake makes a release due by atMs, if there is anything to release.
func (q *queue) wake(atMs float64) {
	q.dueMs = min(q.dueMs, atMs)
	if len(q.held) == 0 {
		q.dueMs = math.Inf(1)
	}
}

// Tell implements [routing.Placement].
func (q *queue) Tell(n routing.Notice, nowMs float64, released []routing.Choice) []routing.Choice {
	q.wake(nowMs)
	return q.placement.Tell(n, nowMs, released)
}

// Settled implements [routing.Placement].
func (q *queue) Settled(nowMs float64, released []routing.Choice) []routing.Choice {
	q.wake(nowMs)
	return released
}

// Cancel implements [routing.Placement].
func (q *queue) Cancel(row int32) bool {
	_, held := q.held[row]
	if held {
		delete(q.held, row)
		q.events.add(routing.Notice{Kind: engine.Finished, Row: row, Target: -1, CachedTokens: -1}, math.NaN())
		q.wake(q.nowMs)
	}
	return held
}

// Pending implements [routing.Placement].
func (q *queue) Pending() int { return len(q.held) }

// NextMs implements [routing.Scheduler].
func (q *queue) NextMs() float64 { return q.dueMs }

// Release implements [routing.Scheduler].
func (q *queue) Release(v routing.View, nowMs float64) ([]routing.Choice, error) {
	q.nowMs = nowMs
	q.dueMs = math.Inf(1)
	q.offer(v, nil, nil)
	m := release{Type: "release", Instances: q.message.Instances}
	m.Queue.TimeMs = nowMs
	m.Queue.Pool = q.pool.Name
	m.Queue.Events = q.events.take(nowMs)
	var a released
	if err := q.process.call(&m, &a); err != nil {
		return nil, fmt.Errorf("releasing held requests: %w", err)
	}
	choices, err := q.carryOut(&a)
	if err != nil {
		return nil, fmt.Errorf("releasing held requests: %w", q.process.fail(err))
	}
	return choices, nil
}

// carryOut checks an answer, takes its requests from the queue and sets the timer.
func (q *queue) carryOut(a *released) (choices []routing.Choice, err error) {
	if a.Release == nil {
		return nil, usererr.New("gave no release").Remedy(`Set "release" to a list, which may be empty.`)
	}
	for _, one := range a.Release {
		if one.Row == nil {
			return nil, usererr.New("released no row").Remedy(`Set "row" in each release to that of a held request.`)
		}
		d, held := q.held[*one.Row]
		if !held {
			return nil, usererr.New("released row %d, which it does not hold in this pool", *one.Row)
		}
		c, err := q.accept(&one.choice, *one.Row, d)
		if err != nil {
			return nil, err
		}
		delete(q.held, c.Row)
		choices = append(choices, c)
	}
	if a.WakeMs == nil {
		return choices, nil
	}
	if *a.WakeMs > q.nowMs+maxSleepMs {
		return nil, usererr.New("gave wake_ms %v, which is more than a day ahead", *a.WakeMs).
			Remedy("Give a time on the clock of time_ms.")
	}
	q.wake(max(*a.WakeMs, q.nowMs+minSleepMs))
	return choices, nil
}

// DeadEnd is the error of a run in which only held requests are left, and no timer.
func DeadEnd(held int) error {
	return usererr.New("the run is at a dead end: the router holds %s, and nothing more can happen", human.Plural(held, "request")).
		Remedy("Let the router release them, or name a time to wake it.")
}

// Watchdog ends a run that only a router's timer keeps alive. The zero value is ready.
type Watchdog struct {
	stalled int
	sinceMs float64
}

// Check is called after the router has had its turn. stalled is the number of held requests if nothing else runs
// or is still to arrive, and otherwise 0.
func (w *Watchdog) Check(stalled int, nowMs float64) error {
	const patienceMs = 60_000
	if stalled != w.stalled {
		*w = Watchdog{stalled, nowMs}
	}
	if stalled == 0 || nowMs-w.sinceMs <= patienceMs {
		return nil
	}
	return errStalled(stalled)
}

func errStalled(held int) error {
	return usererr.New("the run is at a dead end: the router holds %s, and has been woken for a minute without releasing any",
		human.Plural(held, "request")).
		Remedy("Let the router name the time at which it will release one, because nothing else can happen.")
}
