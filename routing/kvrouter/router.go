// Package kvrouter implements kv_router, which reproduces the KV router of NVIDIA Dynamo 1.6.
// Import it to register the mode.
//
// The router never queries instances. It learns what they cache from KV events
// ([routing.Overlapping]) and keeps its own account of the load it has sent them. It picks the rank
// with the lowest cost, or queues the request while all ranks are busy.
package kvrouter

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
	"github.com/reprise-sim/reprise/token"
)

// Mode is the value of cluster.router.mode that selects this router.
const Mode = "kv_router"

func init() {
	routing.Register(routing.LocalPolicy{
		Mode: Mode,
		Doc:  "Dynamo's KV router: the lowest sum of uncached prefill blocks and decode blocks, with an optional queue",
		Keys: []string{
			"overlap_score_credit", "host_cache_hit_weight", "overlap_score_credit_decay", "prefill_load_scale", "decode_active_request_weight", "temperature", "ties",
			"track_prefill_tokens", "track_active_blocks", "assume_kv_reuse", "prefill_load_model", "kv_event_lag_ms",
			"queue_threshold", "queue_policy", "policy_classes",
		},
		New: func(s routing.Settings, draws *arrival.Rand) routing.Placement {
			k := &router{KVSettings: s.KVSettings, draws: wyrand{seed: draws}, requests: map[int32]*request{}, blocks: newBlockTree()}
			k.Prepare(routing.Environment{})
			return k
		},
	})
}

// router is the placement of kv_router. It owns a record of each request from Place until its end, and an account of
// the load on each rank. A request is either in the queue or booked on one account, and an account is the sum of its
// bookings.
type router struct {
	routing.KVSettings
	env   routing.Environment
	draws wyrand

	ready    []*rankLoad // ranks that take requests, by ascending target
	blocks   blockTree
	queue    queue
	requests map[int32]*request // queued and active ones, by row

	spare       []*request
	scratch     token.Scratch
	blockHashes token.Packed // scratch: the block hashes of the prompt that is being admitted
	eligible    []*rankLoad  // scratch space for candidates
	costs       []float64    // scratch space for choose
}

// request is a request from its arrival at the router to its end.
type request struct {
	row, rank int32
	tokens    int64
	prompt    *token.Seq
	overlap   []int32 // by target: the prompt's leading blocks in its GPU cache, at arrival
	withHost  []int32 // the same with the blocks that follow in host memory; empty without it
	decision  *routing.Decision
	ticket    // while it is queued
	booking   // once it is placed
}

// overlapOn returns the request's cached blocks on a target, or 0 if the target started after the request arrived.
func (q *request) overlapOn(a *rankLoad) int32 {
	if int(a.target) < len(q.overlap) {
		return q.overlap[a.target]
	}
	return 0
}

// hostOverlapOn returns the blocks that follow the overlap in a target's host memory.
func (q *request) hostOverlapOn(a *rankLoad) int32 {
	if int(a.target) < len(q.withHost) {
		return q.withHost[a.target] - q.overlap[a.target]
	}
	return 0
}

// cachedTokens estimates how many prompt tokens a target saves. Blocks in host memory count in part
// (Dynamo's cache_hit_estimates_from_tiered_matches).
func (k *router) cachedTokens(q *request, a *rankLoad) int64 {
	blocks := float64(q.overlapOn(a)) + float64(k.HostCacheHitWeight*float64(q.hostOverlapOn(a)))
	return int64(math.Round(blocks * float64(k.env.BlockSize)))
}

// Needs implements [routing.Placement].
func (k *router) Needs() routing.Needs {
	needs := routing.Ends
	if k.TrackPrefillTokens {
		needs |= routing.FirstToken | routing.Keys | routing.Probes
	}
	if k.sharesBlocks() {
		needs |= routing.Keys
	}
	if k.decays() {
		needs |= routing.Prices
	}
	return needs
}

// sharesBlocks reports whether a block that several active requests share counts once.
func (k *router) sharesBlocks() bool { return k.TrackActiveBlocks && k.AssumeKVReuse }
func (k *router) decays() bool       { return k.PrefillLoadModel == "latency" }

// KVEvents implements [routing.Subscriber].
func (k *router) KVEvents() (float64, bool) {
	return k.KVEventLagMs, k.TrackPrefillTokens || k.OverlapScoreCredit > 0
}

// Prepare implements [routing.Prepared].
func (k *router) Prepare(env routing.Environment) {
	const unknownBudget = 10_000_000 // Dynamo's DEFAULT_MAX_BATCHED_TOKENS
	k.env = env
	k.queue = queue{classes: newClasses(&k.KVSettings, cmp.Or(env.BatchTokens, unknownBudget))}
}

// Place implements [routing.Placement]. Placing a row again replaces its booking.
func (k *router) Place(r *routing.Request, v routing.View, nowMs float64) (routing.Choice, bool, error) {
	if old := k.requests[r.Row]; old != nil {
		k.forget(old, nowMs)
	}
	if len(k.candidates(r.Rank)) == 0 {
		return routing.Choice{}, false, fmt.Errorf("request %d: no instance takes requests", r.Row)
	}
	q := k.open(r, v)
	c := k.queue.class(r.Class)
	if k.PolicyClasses != nil {
		r.Decision.Classify(c.Name)
	}
	switch {
	case len(c.waiting) == 0 && k.hasRoom(c, q, nowMs): // an arrival must not overtake its class's queue
		return k.admit(q, nowMs), false, nil
	case c.full(len(k.ready)):
		k.forget(q, nowMs)
		return routing.Choice{Row: r.Row, Target: -1, Reason: metrics.QueueFull, Rejected: true}, false, nil
	}
	cached := int64(0)
	for _, a := range k.candidates(q.rank) {
		cached = max(cached, k.cachedTokens(q, a))
	}
	k.queue.push(c, q, r, cached, nowMs)
	return routing.Choice{}, true, nil
}

// open records an arriving request with its overlap on each target. The overlap is not refreshed while the request
// waits.
func (k *router) open(r *routing.Request, v routing.View) *request {
	if k.env.BlockSize == 0 {
		k.env.BlockSize = max(v.BlockSize(), 1)
	}
	q := reuse(&k.spare)
	q.row = r.Row
	q.rank = r.Rank
	q.tokens = int64(r.InputTokens)
	q.prompt = r.Prompt
	q.decision = r.Decision
	if o, ok := v.(routing.Overlapping); ok {
		q.overlap = append(q.overlap, o.Overlap()...)
	}
	if o, ok := v.(routing.Offloading); ok && k.HostCacheHitWeight > 0 {
		q.withHost = append(q.withHost, o.OverlapWithHost()...)
	}
	k.requests[q.row] = q
	return q
}

// reuse pops a value from a free list, or allocates one.
func reuse[T any](spare *[]*T) *T {
	n := len(*spare)
	if n == 0 {
		return new(T)
	}
	v := (*spare)[n-1]
	*spare = (*spare)[:n-1]
	return v
}

// forget removes a request from the queue or from its account.
func (k *router) forget(q *request, nowMs float64) {
	if q.class != nil {
		k.queue.remove(q)
	}
	if q.account != nil {
		k.unbook(q, nowMs)
	}
	delete(k.requests, q.row)
	*q = request{overlap: q.overlap[:0], withHost: q.withHost[:0]}
	k.spare = append(k.spare, q)
}

// candidates returns the ready targets with the given rank, or all of them if rank is −1.
func (k *router) candidates(rank int32) []*rankLoad {
	if rank < 0 {
		return k.ready
	}
	k.eligible = k.eligible[:0]
	for _, a := range k.ready {
		if a.rank == rank {
			k.eligible = append(k.eligible, a)
		}
	}
	return k.eligible
}

func (k *router) bestOverlap(q *request) (best int32) {
	for _, a := range k.candidates(q.rank) {
		best = max(best, q.overlapOn(a))
	}
	return best
}

// hasRoom reports whether some candidate is not busy for the class.
func (k *router) hasRoom(c *class, q *request, nowMs float64) bool {
	return slices.ContainsFunc(k.candidates(q.rank), func(a *rankLoad) bool { return float64(a.prefillTokens(nowMs)) <= c.busyAbove })
}

// admit chooses the target of a request and books its load there.
func (k *router) admit(q *request, nowMs float64) routing.Choice {
	k.blockHashes = k.blockHashes[:0]
	if k.sharesBlocks() && q.prompt != nil {
		k.blockHashes = q.prompt.Pack(&k.scratch, k.blockHashes, k.env.BlockSize)
	}
	a, reason := k.choose(q, nowMs)
	if q.decision != nil {
		q.decision.Overlaps(q.overlapOn(a), k.bestOverlap(q))
	}
	k.addLoad(q, a, nowMs)
	return routing.Choice{Row: q.row, Target: a.target, Reason: reason}
}

// Tell implements [routing.Placement]. A first token or an end lowers a rank's load, which may release queued
// requests.
func (k *router) Tell(n routing.Notice, nowMs float64, released []routing.Choice) []routing.Choice {
	switch q := k.requests[n.Row]; {
	case q == nil || q.account == nil:
		return released
	case n.Kind == engine.Finished:
		k.forget(q, nowMs)
	case n.Kind == engine.First && !n.Last: // after a last token, wait for the Finished that follows
		q.account.endPrefill(q, nowMs)
	default:
		return released
	}
	return k.Settled(nowMs, released)
}

// Topology implements [routing.Placement].
func (k *router) Topology(c routing.Change, _ float64, released []routing.Choice) []routing.Choice {
	if c.State != routing.Ready {
		k.ready = slices.DeleteFunc(k.ready, func(a *rankLoad) bool { return a.worker == c.Worker })
		return released
	}
	for rank, target := range c.Targets {
		at, known := slices.BinarySearchFunc(k.ready, target, func(a *rankLoad, t int32) int { return cmp.Compare(a.target, t) })
		if !known {
			k.ready = slices.Insert(k.ready, at, k.accountOf(c.Worker, int32(rank), target))
		}
	}
	return released
}

// accountOf returns a new account, or the existing one if the target rejoins with active requests.
func (k *router) accountOf(worker, rank, target int32) *rankLoad {
	for _, q := range k.requests {
		if q.account != nil && q.account.target == target {
			return q.account
		}
	}
	return &rankLoad{worker: worker, rank: rank, target: target}
}

// Settled implements [routing.Placement]: it admits queued requests while there is room.
func (k *router) Settled(nowMs float64, released []routing.Choice) []routing.Choice {
	for k.queue.n > 0 {
		q := k.queue.pop(func(c *class) bool { return k.hasRoom(c, c.waiting[0], nowMs) })
		if q == nil {
			break
		}
		released = append(released, k.admit(q, nowMs))
	}
	return released
}

// Cancel implements [routing.Placement].
func (k *router) Cancel(row int32) bool {
	q := k.requests[row]
	if q == nil || q.class == nil {
		return false
	}
	k.forget(q, 0)
	return true
}

// Pending implements [routing.Placement].
func (k *router) Pending() int { return k.queue.n }
