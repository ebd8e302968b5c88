package routing

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// Request is a call as a router sees it. It deliberately omits the output length.
type Request struct {
	Row         int32
	ID          string // in the trace, for messages
	InputTokens int32
	Session     string     // conversation id; defaults to the task
	Prompt      *token.Seq // nil if the content is unknown
	Rank        int32      // preferred rank inside an instance, −1: none

	// Decision is where routers record their scores, or nil if there is no routing log. A placement
	// that queues the request may keep the pointer until it releases the request.
	Decision *Decision

	// Priority and StrictPriority order the queue of a placement: larger goes first.
	Priority, StrictPriority int32
	Class                    string // traffic class; "": none
	Adapter                  string // LoRA adapter; "" for the base model
	HasImages                bool

	Task       string // id of its task
	LastOfTask bool   // all other calls of its task have arrived

	// A simulation sets these for a placement that needs [Sessions].
	LastOfSession bool // all other calls of its session have arrived
	CallsTool     bool // a tool waits for its output
}

// Choice is a routing result.
type Choice struct {
	Row     int32
	Target  int32
	Reason  string
	DelayMs float64 // between the decision and the submission
	// Rejected ends the request instead of placing it; Reason is then a metrics.Reason.
	Rejected bool
	// Priority, unless nil, is what the engine gets in place of the trace's priority.
	Priority *int32
	// Keep, unless nil, points to the value of the request's blocks in the target's GPU cache. Blocks without a value,
	// for which NaN stands, are evicted first, and then those with the lowest (docs/design/policy-protocol.md 8).
	// The value is read when [Placement.Tell] has returned from the request's end, so Tell may still change it.
	// If that fails, a method Err() error of the placement can end the run.
	// The placement must need [Ends], and not [Lazily]. Replays and hybrid models refuse a choice with Keep.
	Keep *float64
}

// Needs declares what a router reads and which events a placement must receive as they happen. A
// router that needs nothing can be called ahead of time.
type Needs uint16

const (
	Views      Needs = 1 << iota // loads of instances, counts of buckets
	Ends                         // call Tell when a request ends
	FirstToken                   // call Tell at a request's first token
	Admission                    // call Tell when a request is admitted
	Keys                         // block keys of the prompt
	Prefixes                     // cached prefixes according to the meta store
	Probes                       // actual cached prefixes
	Prices                       // prefill time estimates
	Gauges                       // queue lengths and KV usage as servers report them; see [Reported]
	// Lazily says that notices may wait until the next decision, which is faster. Tell then gets the time
	// of that decision, and must release nothing.
	Lazily
	// Overlap is the cached prefixes according to KV events, which take effect at the end of their pass. The
	// view is then [Overlapping].
	Overlap
	// Sessions is what follows a call: the fields LastOfSession and CallsTool of its [Request].
	Sessions

	// Content groups the needs that depend on the content of prompts.
	Content = Keys | Prefixes | Probes | Overlap
)

// describe puts the unmet needs n into words for an error message. missing is everything that the run lacks. If missing
// includes Keys, the trace has no prompt content; otherwise the run only cannot see into the caches.
func (n Needs) describe(missing Needs) string {
	var phrases []string
	switch {
	case n&Content == 0:
	case missing&Keys != 0:
		phrases = append(phrases, "the content of prompts")
	default:
		phrases = append(phrases, "access to the caches")
	}
	if n&Prices != 0 {
		phrases = append(phrases, "prefill time estimates")
	}
	if n&Gauges != 0 {
		phrases = append(phrases, "the servers' queues and KV usage")
	}
	return strings.Join(phrases, " and ")
}

// Notice is a request event for a placement. The kinds are Admitted, First and Finished.
// Finished is sent however the request ends.
type Notice struct {
	Kind   engine.Kind
	Row    int32
	Target int32
	Last   bool // with First: the request ends with this token, and Finished follows
	// CachedTokens is the request's hit in the prefix cache, or −1 if that is not known. OutputTokens counts the tokens
	// that the request has generated so far.
	CachedTokens, OutputTokens int32
}

// State is the state of a worker (an instance with its ranks) in the topology.
type State uint8

const (
	Ready    State = iota // accepts requests
	Draining              // accepts no new requests
	Removed               // has left the pool
)

// Change is a topology update for one worker.
type Change struct {
	State   State
	Worker  int32
	Targets []int32 // the worker's targets, by rank
}

// Placement is the full interface of a routing policy. Calls arrive in time order and never
// concurrently. Methods append their choices for previously queued requests to released.
type Placement interface {
	Needs() Needs
	// Place decides where r goes. If queued is true, the placement keeps r and releases it from a
	// later call.
	Place(r *Request, v View, nowMs float64) (c Choice, queued bool, err error)
	// Tell reports an event of a request, of the kinds that Needs declares.
	Tell(n Notice, nowMs float64, released []Choice) []Choice
	// Topology reports a change. Settled is called once after each group of changes.
	Topology(c Change, nowMs float64, released []Choice) []Choice
	Settled(nowMs float64, released []Choice) []Choice
	// Cancel removes a queued request and reports whether it was there.
	Cancel(row int32) bool
	// Pending returns the number of queued requests.
	Pending() int
}

// Scheduler is a [Placement] that releases queued requests at times of its own, with a view of the targets.
type Scheduler interface {
	// NextMs returns when Release is due, or +Inf. Any call of the placement's methods may change that time.
	NextMs() float64
	// Release is called after the request ends and arrivals at nowMs have been handled, provided that some target takes
	// requests. The view has no prompt.
	Release(v View, nowMs float64) ([]Choice, error)
}

// LocalRouter is a policy that decides immediately and keeps no per-request state. It chooses among
// [Candidates], and returns an error if there are none.
type LocalRouter interface {
	RouteInstance(r *Request, v View, nowMs float64) (Choice, error)
}

// Follower is a [LocalRouter] that receives topology changes. Other routers learn from the view
// which targets take requests.
type Follower interface {
	Worker(c Change)
}

// Immediate adapts a LocalRouter with the given needs to a [Placement].
func Immediate(r LocalRouter, needs Needs) Placement { return &immediatePlacement{r, needs} }

type immediatePlacement struct {
	router LocalRouter
	needs  Needs
}

func (p *immediatePlacement) Needs() Needs { return p.needs }

func (p *immediatePlacement) Place(r *Request, v View, nowMs float64) (Choice, bool, error) {
	c, err := p.router.RouteInstance(r, v, nowMs)
	return c, false, err
}

func (p *immediatePlacement) Topology(c Change, _ float64, released []Choice) []Choice {
	if f, ok := p.router.(Follower); ok {
		f.Worker(c)
	}
	return released
}

func (p *immediatePlacement) Tell(_ Notice, _ float64, released []Choice) []Choice { return released }
func (p *immediatePlacement) Settled(_ float64, released []Choice) []Choice        { return released }
func (p *immediatePlacement) Cancel(int32) bool                                    { return false }
func (p *immediatePlacement) Pending() int                                         { return 0 }
