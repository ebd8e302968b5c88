package policy

import (
	"math"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/routing"
)

// requestEvent is the first token or the end of a request.
type requestEvent struct {
	Kind     string  `json:"kind"`
	Row      int32   `json:"row"`
	Instance *int32  `json:"instance"` // nil: it was cancelled while it was held
	TimeMs   float64 `json:"time_ms"`

	Pool         string `json:"pool"`
	Task         string `json:"task"`
	Session      string `json:"session"`
	Class        string `json:"traffic_class"`
	InputTokens  int32  `json:"input_tokens"`
	CachedTokens *int32 `json:"cached_tokens"`
	OutputTokens int32  `json:"output_tokens"`
	TaskDone     bool   `json:"task_done"`
}

// eventLog collects the events of a pool until the program's next message. A nil log collects none.
type eventLog struct {
	pool          string
	requestsByRow map[int32]request
	tasks         map[string]openTask
	unsent        []requestEvent
}

// openTask is a task that has requests in the pool.
type openTask struct {
	numRequests     int
	lastCallArrived bool
}

func newEventLog(pool string) *eventLog {
	return &eventLog{
		pool:          pool,
		requestsByRow: map[int32]request{},
		tasks:         map[string]openTask{},
		unsent:        []requestEvent{},
	}
}

// addRequest remembers a request until its end.
func (g *eventLog) addRequest(r *routing.Request) {
	if g == nil {
		return
	}

	task := g.tasks[r.Task]
	if _, isKnown := g.requestsByRow[r.Row]; !isKnown {
		task.numRequests++
	}
	task.lastCallArrived = task.lastCallArrived || r.LastOfTask
	g.tasks[r.Task] = task
	g.requestsByRow[r.Row] = requestOf(r)
}

// add logs a notice. If atMs is NaN, the event gets the time of the message that carries it.
func (g *eventLog) add(n routing.Notice, atMs float64) {
	if g == nil {
		return
	}
	r, open := g.requestsByRow[n.Row]
	if !open {
		return
	}

	e := requestEvent{
		Kind:         "first_token",
		Row:          n.Row,
		Instance:     nilIfNegative(n.Target),
		TimeMs:       atMs,
		Pool:         g.pool,
		Task:         r.Task,
		Session:      r.Session,
		Class:        r.Class,
		InputTokens:  r.InputTokens,
		CachedTokens: nilIfNegative(n.CachedTokens),
		OutputTokens: n.OutputTokens,
	}
	if n.Kind != engine.First {
		e.Kind = "end"
		e.TaskDone = g.endRequest(r)
	}
	g.unsent = append(g.unsent, e)
}

// endRequest forgets a request, and reports whether its task is done.
func (g *eventLog) endRequest(r request) bool {
	delete(g.requestsByRow, r.Row)
	task := g.tasks[r.Task]
	task.numRequests--
	if task.numRequests > 0 {
		g.tasks[r.Task] = task
		return false
	}
	delete(g.tasks, r.Task)
	return task.lastCallArrived
}

// takeUnsent returns the events for a message. They are valid until the next is added.
func (g *eventLog) takeUnsent(nowMs float64) []requestEvent {
	if g == nil {
		return nil
	}

	events := g.unsent
	for i := range events {
		if math.IsNaN(events[i].TimeMs) {
			events[i].TimeMs = nowMs
		}
	}
	g.unsent = events[:0]
	return events
}

// nilIfNegative returns nil for a negative number.
func nilIfNegative(n int32) *int32 {
	if n < 0 {
		return nil
	}
	return &n
}
