package live

import (
	"cmp"
	"maps"
	"math"
	"net/http"
	"strings"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/live/probe"
	"github.com/reprise-sim/reprise/live/wire"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// target is a server, as its client sees it.
type target struct {
	url        string
	running    int // open calls
	unanswered int // open calls that have no first token yet
	prefill    int // prompt tokens of calls without a first token
}

// targets holds the servers and their router, and is that router's [routing.View]. The load of a server is what this
// client has sent it and not yet got back. Server-side state, such as KV blocks and cache contents, is unknown.
type targets struct {
	list      []*target
	placement routing.Placement
	scheduler routing.Scheduler // the placement, if it can hold calls and release them later; otherwise nil
	prompt    *token.Seq        // prompt of the call being routed
	keys      []token.Key
	misread   error // set if the router has read an input that it did not declare, see [targets.Overlap]

	mode      string // router mode
	loadAlpha float64
	log       func(*routing.Decision) error // nil if decisions are not logged
}

// unobservable lists the routing inputs that a client cannot observe.
const unobservable = routing.Prefixes | routing.Probes | routing.Prices | routing.Gauges | routing.Overlap

func newTargets(about []*probe.Capabilities, s routing.Settings, p routing.Placement) *targets {
	t := &targets{placement: p, mode: s.Mode, loadAlpha: s.LoadAlpha}
	t.scheduler, _ = p.(routing.Scheduler)
	for i, a := range about {
		t.list = append(t.list, &target{url: a.URL})
		t.placement.Topology(routing.Change{State: routing.Ready, Worker: int32(i), Targets: []int32{int32(i)}}, 0, nil)
	}
	t.placement.Settled(0, nil)
	return t
}

// place asks the router about a call. Only a [routing.Scheduler] may hold it.
func (t *targets) place(f *activeCall, nowMs float64) (c routing.Choice, held bool, err error) {
	n := f.n
	t.prompt, t.keys = tasks.SaltedPrompt(n), nil
	if t.prompt == nil { // the server gets made-up tokens, which no other prompt has
		t.prompt = trace.PrivatePrompt(n.ID, int(n.InputTokens))
	}
	r := &routing.Request{Row: f.row, ID: n.ID, InputTokens: n.InputTokens, Session: sessionOf(f.Task, n), Prompt: t.prompt, Rank: -1,
		Priority: n.Priority, Class: n.Class(), Task: f.Task.ID, LastOfTask: f.Last}
	if n.Details != nil {
		r.StrictPriority = int32(min(n.Details.StrictPriority, math.MaxInt32))
	}
	r.Decision = t.record(r, n.ID, nowMs)
	f.decision = r.Decision
	c, held, err = t.placement.Place(r, t, nowMs)
	err = cmp.Or(t.misread, err)
	if err == nil && held && t.scheduler == nil {
		err = usererr.New("the router keeps call %s, but cannot release it later", n.ID).
			Remedy("Use a router that places calls at once, or implement routing.Scheduler.")
	}
	return c, held, err
}

// assign adds a call to the load of the chosen target, and logs the decision.
func (t *targets) assign(f *activeCall, c routing.Choice) error {
	f.at = c.Target
	to := t.list[c.Target]
	to.running++
	to.unanswered++
	to.prefill += int(f.n.InputTokens)
	d := f.decision
	if d == nil {
		return nil
	}
	f.decision = nil
	d.ChooseInstance(c, 0)
	d.Regret = nil // the other servers' caches are unknown
	return t.log(d)
}

// record starts the record of a decision, in which all servers form one bucket. It returns nil if
// logging is off.
func (t *targets) record(r *routing.Request, id string, nowMs float64) *routing.Decision {
	if t.log == nil {
		return nil
	}
	d := new(routing.Decision)
	d.Outside = true
	d.TimeMs = nowMs
	d.RequestID = id
	d.SessionID = r.Session
	d.InputLength = r.InputTokens
	d.LocalMode = t.mode
	in := routing.BucketCandidate{Name: bucket, Instances: int32(len(t.list)), Load: math.NaN(), Miss: math.NaN()}
	for _, one := range t.list {
		in.Active += int32(one.running)
	}
	d.Buckets = append(d.Buckets, in)
	d.ChooseBucket(routing.BucketChoice{}, -1)
	d.SeeInstances(t, t.loadAlpha)
	for i := range d.Instances { // a client cannot see queues, so the log shows all open calls as running
		d.Instances[i].Running = int32(t.list[i].running)
	}
	return d
}

// answer removes a call from its target's prefill load.
func (t *targets) answer(f *activeCall) {
	f.begun = true
	t.list[f.at].unanswered--
	t.list[f.at].prefill -= int(f.n.InputTokens)
}

// firstToken notifies the router of a call's first token. Servers report cached tokens only at the end.
func (t *targets) firstToken(f *activeCall, nowMs float64) {
	t.answer(f)
	if t.placement.Needs()&routing.FirstToken != 0 {
		t.placement.Tell(routing.Notice{Kind: engine.First, Row: f.row, Target: f.at, CachedTokens: -1, OutputTokens: 1}, nowMs, nil)
	}
}

// end removes a call from its target's load and notifies the router.
func (t *targets) end(f *activeCall, a *wire.Answer) {
	switch {
	case f.begun:
	case a.Tokens() == 0 && t.mode == routing.Program: // a policy program hears of a first token only if one came
		t.answer(f)
	default:
		t.firstToken(f, a.LastByteMs)
	}
	t.list[f.at].running--
	n := routing.Notice{Kind: engine.Finished, Row: f.row, Target: f.at, CachedTokens: -1, OutputTokens: a.Tokens()}
	if cached, known := a.Usage.Cached(); known {
		n.CachedTokens = cached
	}
	t.placement.Tell(n, a.LastByteMs, nil)
}

// sessionOf returns a call's session id, which defaults to its task id.
func sessionOf(t *trace.Task, n *trace.Node) string {
	if n.Session == "" {
		return t.ID
	}
	return n.Session
}

// Len and the following methods implement [routing.View].
func (t *targets) Len() int { return len(t.list) }

func (t *targets) Draining(int) bool { return false }

func (t *targets) Load(i int) engine.Load {
	l := engine.Load{Running: t.list[i].running, PrefillTokens: t.list[i].prefill}
	if t.mode == routing.Program { // calls without a first token are a client's best guess of the queue
		l.Waiting = t.list[i].unanswered
		l.Running -= l.Waiting
	}
	return l
}

// BlockSize returns vLLM's block size on GPUs. It is only used to hash prompts for routing.
func (t *targets) BlockSize() int { return 16 }

func (t *targets) Keys(most int) []token.Key {
	if len(t.keys) < most && t.prompt != nil {
		t.keys = t.prompt.FirstKeys(nil, t.BlockSize(), most)
	}
	return t.keys[:min(most, len(t.keys))]
}

// Overlap implements [routing.Overlapping]. A client cannot see the servers' caches, and a router that declares this
// need is refused before the replay. So a call here is an undeclared read, which fails the run, unless the router is a
// [routing.Subscriber].
func (t *targets) Overlap() []int32 {
	if _, subscribes := t.placement.(routing.Subscriber); subscribes {
		return nil
	}
	t.misread = usererr.New("the router calls Overlapping.Overlap, which a client cannot observe").
		Remedy("Use a router that does not need routing.Overlap.")
	return make([]int32, len(t.list))
}

// Prefix and the following methods would tell of the servers' state. A router that needs it is refused before the
// replay; see [unobservable].
func (t *targets) Prefix() []int32                 { return make([]int32, len(t.list)) }
func (t *targets) Predicted() int32                { return 0 }
func (t *targets) Resident(int, *token.Seq) int    { return 0 }
func (t *targets) PrefillMs(int64) (float64, bool) { return 0, false }
func (t *targets) Remote() bool                    { return false }
func (t *targets) RemoteMs(int32) float64          { return 0 }

// header returns the headers sent with every request.
func header(extra http.Header, key string) http.Header {
	h := http.Header{"Accept": {"text/event-stream, application/json"}, "User-Agent": {"reprise"}}
	if key != "" {
		h.Set("Authorization", "Bearer "+key)
	}
	maps.Copy(h, extra)
	return h
}

// secrets returns the user-supplied header values, any of which may be a credential.
func secrets(extra http.Header, key string) []string {
	all := []string{key}
	for _, values := range extra {
		for _, v := range values {
			all = append(all, v)
			if _, token, ok := strings.Cut(v, " "); ok { // strip the auth scheme
				all = append(all, token)
			}
		}
	}
	return all
}
