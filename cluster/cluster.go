package cluster

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/cluster/internal/fetch"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// Service is the simulated system that an event loop drives. It accepts requests and reports the
// time of its next event.
type Service interface {
	// Place routes a request that arrives at nowMs and submits or queues it.
	Place(r *routing.Request, e *engine.Request, nowMs float64) error
	// NextMs returns when Settle must be called next, or +Inf if no event is pending.
	NextMs() float64
	// Settle completes everything that ends at nowMs and reports the ended requests.
	Settle(nowMs float64, ended func(Ended)) error
	// Start runs the schedulers at nowMs.
	Start(nowMs float64) error
	// Cancel ends an open request, wherever it is. Call it between Settle and Start of nowMs.
	Cancel(row int32, status metrics.Status, reason string, nowMs float64) error
	// Kept returns the number of requests that wait in the router, and so have no instance yet.
	Kept() int

	// Relax(true) declares that nothing waits for requests to end, so instances may lag behind the clock until they are
	// read. Gather brings all instances to the end of the instant nowMs.
	Relax(on bool)
	Gather(nowMs float64) error

	// Blind reports whether Place may be called ahead of time, because routing is stateless: it reads no
	// state and needs no events.
	Blind() bool
	// Instances returns all instances, ordered by (bucket, pool, instance).
	Instances() []*Instance
}

// Cluster is a pool of identical instances behind one placement. A bucket holds one pool or a
// [Pair].
//
// It owns the instances and the requests that have not reached one yet. It caches each instance's next event and loads,
// so that an event costs time only for the instances that it concerns. Whoever changes an instance must therefore call
// touch. An instance's id is never reused.
type Cluster struct {
	instances []*Instance // by id; nil after removal
	live      []*Instance // the non-nil instances
	ready     []int32     // targets that the placement may choose, ascending
	role      metrics.Pool
	ranks     int               // per instance
	pair      *Pair             // set for a prefill pool
	router    *routing.Settings // see [Setup]
	placement routing.Placement
	scheduler routing.Scheduler // the placement, if it releases queued requests on timers of its own
	submitted int               // requests that this scheduler has sent to instances
	tiers     *tiers            // nil if cached blocks are not tracked

	// Which instances need a visit, and what is cached about them.
	nextMs       timeTree // cached next event of each instance
	stale        idSet    // instances whose entry in nextMs must be recomputed
	touched      idSet    // instances that may need scheduling or have events to report
	unpolled     idSet    // instances that may have ends or hand-off events for the pool's pair
	leastLoaded  leastLoaded
	totals       loadTotals
	rounds       instantRounds
	loads        []engine.Load // cached, by target
	loadsUntilMs []float64     // by instance: when the cached loads expire

	relaxed   bool       // instances may lag; see [Service].Relax
	estimates *Estimates // if set, NextMs may return a lower bound instead of an event's time
	startedMs float64    // time of the last Start

	// Routing, and the way from the router to an instance.
	view             view
	declared         routing.View     // the part of view that the placement may read
	queued           map[int32]queued // requests queued in the placement
	released         []routing.Choice // buffer for the placement's answers
	inTransit        transitQueue
	ahead            bool            // requests are placed before the instances reach their time; see [PlaceAhead]
	front            *latency.Front  // the front end (HTTP, tokenizing), if its time varies by request
	frontMs          float64         // otherwise, its fixed time
	images           *latency.Images // nil: images count as text
	defaultPriority  *int32
	ledger           *metrics.Ledger
	decisions        *decisionLog // nil: decisions are not logged
	ended            []Ended      // requests that ended before reaching an instance
	parked           []queued     // requests that found no instance, oldest first
	keepsRetryCopies bool         // instances may crash, so requests are copied for retries
}

var _ Service = (*Cluster)(nil)

// Setup configures a cluster.
type Setup struct {
	Placement routing.Placement
	BlockSize int // tokens in a KV block
	// Tiers is nil if cached blocks need not be tracked.
	Tiers  *TierSettings
	Ledger *metrics.Ledger
	// Price returns the time of a prefill. It is nil if the latency model cannot give one.
	Price func(tokens int64) (float64, bool)
	// FrontMs is the time of the front end (HTTP, tokenizing): the delay of every request between routing and its
	// instance, on top of the router's own delay.
	FrontMs float64
	// Blocks, if set, receives the instances' block events. It needs Tiers, which may be empty.
	Blocks BlockObserver
	// Transfers, if set, is called when a transfer between tiers starts.
	Transfers func(*Transfer)
	// Environment is for a [routing.Prepared] placement; see [Environment].
	Environment routing.Environment
	// Router describes the placement in the log. If nil, [ServiceSetup] does.
	Router *routing.Settings
	// Front, if set, replaces FrontMs by a per-request time.
	Front *latency.Front
	// Images gives the host time of images. If nil, they take none.
	Images *latency.Images
	// DefaultPriority, if set, is given to the requests that have none.
	DefaultPriority *int32
}

// New returns a cluster of idle instances without cache tiers; see [NewBucket].
func New(instances []*Instance, p routing.Placement) *Cluster {
	c, err := NewBucket(instances, Setup{Placement: p})
	if err != nil {
		panic(err) // only tiers can fail
	}
	return c
}

// NewBucket returns a cluster of idle instances and announces them to the placement in order.
func NewBucket(instances []*Instance, s Setup) (*Cluster, error) {
	n := len(instances)
	c := &Cluster{
		placement: s.Placement, defaultPriority: s.DefaultPriority,
		frontMs: s.FrontMs, front: s.Front, images: s.Images, router: s.Router,
		queued: map[int32]queued{}, startedMs: math.Inf(-1), ranks: 1,
	}
	if s.Price == nil {
		s.Price = func(int64) (float64, bool) { return 0, false }
	}
	if n > 0 {
		c.ledger = instances[0].ledger
		c.role = instances[0].role
		c.ranks = len(instances[0].ranks)
	}
	c.scheduler, _ = s.Placement.(routing.Scheduler)
	c.view = view{c: c, blockSize: s.BlockSize, price: s.Price}
	c.declared = c.view.declaredBy(s.Placement.Needs())
	for _, in := range instances {
		c.addInstance(in)
		c.ready = append(c.ready, in.targets()...)
	}
	events := newEventIndex(s.Placement)
	withoutTiers := s.Tiers == nil
	if events != nil && withoutTiers { // KV events come through the tiers, so empty ones are needed
		s.Tiers = &TierSettings{BlockSize: s.BlockSize}
	}
	if s.Tiers != nil {
		t, err := newTiers(c, &s)
		if err != nil {
			return nil, err
		}
		c.tiers = t
		t.events = events
		t.eventsOnly = withoutTiers
		if events != nil {
			t.share(events.dir) // both indexes must use the same form of block hashes
		}
	}
	p := s.Placement
	if prepared, ok := p.(routing.Prepared); ok {
		prepared.Prepare(s.Environment)
	}
	for i := range instances {
		instances[i].subscribed = p.Needs()
		instances[i].life.known = true
		p.Topology(routing.Change{State: routing.Ready, Worker: int32(i), Targets: instances[i].targets()}, 0, nil)
	}
	p.Settled(0, nil)
	return c, nil
}

// Instances implements [Service].
func (c *Cluster) Instances() []*Instance { return c.live }

// Blind implements [Service]. A pool with a front-end delay is not blind, because each delayed submission is an event.
// [PlaceAhead] handles that case.
func (c *Cluster) Blind() bool {
	return c.routesStatelessly() && c.frontMs == 0 && c.front == nil && c.images == nil
}

func (c *Cluster) routesStatelessly() bool {
	return c.placement.Needs() == 0 && c.scheduler == nil && c.tiers == nil
}

// Kept implements [Service].
func (c *Cluster) Kept() int { return len(c.queued) + len(c.parked) }

// checkChoice returns an error if the chosen target does not exist or is not ready.
func (c *Cluster) checkChoice(choice routing.Choice) error {
	if choice.Target >= 0 && int(choice.Target) < c.view.Len() && c.isReady(int(choice.Target)/c.ranks) {
		return nil
	}
	return fmt.Errorf("request row %d: the placement of bucket %d chose target %d of %d",
		choice.Row, max(c.ledger.Row(choice.Row).Bucket, 0), choice.Target, c.view.Len())
}

// isReady reports whether the placement may choose an instance.
func (c *Cluster) isReady(id int) bool {
	return c.instances[id] != nil && !c.instances[id].life.draining
}

// submit hands a placed request to its instance. The router's probes, the front end, image preprocessing or a prefetch
// from the shared store may delay the request. It is then in transit, and already counts as waiting on the instance.
func (c *Cluster) submit(choice routing.Choice, r *routing.Request, e *engine.Request, nowMs float64) {
	i := choice.Target / int32(c.ranks)
	e.Rank = choice.Target % int32(c.ranks)
	in := c.instances[i]
	if c.keepsRetryCopies && c.role == metrics.Aggregated { // a pair keeps its own copy until the hand-off ends
		in.life.pool.keepForRetry(in, r, e)
	}
	priority := choice.Priority
	if priority == nil && e.NoPriority {
		priority = c.defaultPriority
	}
	if priority != nil {
		e.Priority = *priority
		e.NoPriority = false
	}
	if c.scheduler != nil { // the router may have reordered requests, and an engine breaks ties by when it got them
		e.Arrival = float64(c.submitted)
		c.submitted++
	}
	if e.Output != nil && c.tiers != nil {
		c.tiers.knownOutputs = true // later prompts may hit generated blocks
	}
	frontMs := c.frontMs
	if c.front != nil {
		frontMs = c.front.For(e.Tokenized).At(e.Row, in.inbound.burst.join(e.InputTokens, nowMs))
	}
	delayMs := choice.DelayMs + frontMs + c.preprocess(in, e, nowMs+choice.DelayMs)
	prefetches := c.tiers.prefetch(in, r, e, delayMs, nowMs)
	if prefetches || delayMs > 0 {
		if !prefetches { // otherwise the end of the prefetch sends it on
			c.inTransit.push(delayedRequest{dueMs: nowMs + delayMs, instance: i, request: *e})
		}
		in.assign(e)
		if c.ahead { // no router reads the load; only samples need to know when the request was in transit
			in.inbound.transitTimes.add(nowMs, nowMs+delayMs, in.timeline.nowMs)
			return
		}
		in.inbound.expect(e, 1)
		c.loadsUntilMs[i] = math.Inf(-1)
		c.revisit(int(i))
		return
	}
	in.Submit(e, nowMs)
	c.touch(int(i))
}

// arrive submits the in-transit requests that are due by nowMs. It returns the time of the last submission, or −Inf.
func (c *Cluster) arrive(nowMs float64) (lastMs float64) {
	lastMs = math.Inf(-1)
	for len(c.inTransit) > 0 && c.inTransit.nextMs() <= nowMs {
		u := c.inTransit.pop()
		if !c.ahead {
			c.instances[u.instance].inbound.expect(&u.request, -1)
		}
		c.instances[u.instance].Submit(&u.request, u.dueMs)
		c.touch(int(u.instance))
		lastMs = u.dueMs
	}
	return lastMs
}

// touch records that an instance has changed. Its cached loads and next event become invalid, and the next Settle and
// Start visit it.
func (c *Cluster) touch(i int) {
	if c.instances[i] == nil { // it has left
		return
	}
	c.loadsUntilMs[i] = math.Inf(-1)
	c.touched.add(i)
	c.stale.add(i)
	c.revisit(i)
}

// revisit makes the pair, the routers' indexes of loads and the tiers read an instance again. Unlike touch, revisit
// does not make Settle or Start visit the instance.
func (c *Cluster) revisit(i int) {
	c.unpolled.add(i)
	c.leastLoaded.changed.add(i)
	c.totals.changed.add(i)
	if c.tiers != nil {
		c.tiers.revisit(i)
	}
}

// refresh brings the next events of all instances up to date.
func (c *Cluster) refresh() {
	for i := c.stale.from(0); i >= 0; i = c.stale.from(i + 1) {
		c.next(i)
	}
}

// next returns when instance i needs its next visit, from the cache unless that is stale. An instance that was removed
// or may lag needs no visit.
func (c *Cluster) next(i int) (ms float64) {
	if !c.stale.has(i) {
		return c.nextMs.at(i)
	}
	switch in := c.instances[i]; {
	case in == nil, c.relaxed && c.independent(in):
		ms = math.Inf(1)
	case len(in.ended) > 0 && !c.relaxed: // the instance has ended requests to report
		ms = in.timeline.nowMs
	case c.estimates != nil:
		ms = in.nextVisitMs()
	default:
		ms = in.NextMs()
	}
	c.stale.remove(i)
	c.nextMs.set(i, ms)
	return ms
}

// independent reports whether an instance can lag behind the clock until its next submission, without a change in any
// result. With cache tiers, it must not look up blocks meanwhile: no request waits, and none can be preempted.
func (c *Cluster) independent(in *Instance) bool {
	if !in.queriesTiers() {
		return true
	}
	return in.inbound.inbox.len() == 0 && in.blocks.needsNoTiers() && !in.timeline.zeroLengthPass()
}

// Relax implements [Service]. Instances must not lag if the placement needs their notices on time.
func (c *Cluster) Relax(on bool) {
	needs := c.placement.Needs()
	needsTimelyNotices := needs&(routing.Ends|routing.FirstToken|routing.Admission) != 0 && needs&routing.Lazily == 0
	c.relaxed = on && !needsTimelyNotices
	for _, in := range c.live {
		c.stale.add(int(in.id))
	}
}

// Gather implements [Service].
func (c *Cluster) Gather(nowMs float64) error {
	for _, in := range c.live {
		i := int(in.id)
		if err := in.AdvanceTo(nowMs); err != nil {
			return err
		}
		c.touch(i)
	}
	return nil
}

// NextMs implements [Service].
func (c *Cluster) NextMs() float64 {
	if len(c.ended) > 0 {
		return c.ended[0].AtMs
	}
	next := min(c.inTransit.nextMs(), c.releaseMs())
	if c.tiers != nil {
		next = min(next, c.tiers.nextMs())
	}
	c.refresh()
	return min(next, c.nextMs.earliest())
}

// Settle implements [Service]. It visits the instances that are due or were touched, then ends the transfers between
// tiers, and last submits the requests whose transit is over.
func (c *Cluster) Settle(nowMs float64, ended func(Ended)) error {
	for _, e := range c.ended {
		ended(e)
	}
	c.ended = c.ended[:0]
	if c.startedMs == nowMs { // another round of the same instant; see [Instance.catchUp]
		c.rounds = instantRounds{nowMs, c.rounds.n + 1}
	}
	c.refresh()
	c.nextMs.collect(nowMs, &c.touched)
	for i := c.touched.from(0); i >= 0; i = c.touched.from(i + 1) {
		in := c.instances[i]
		if c.next(i) <= nowMs {
			c.estimates.visit(in, nowMs)
			if err := in.AdvanceTo(nowMs); err != nil {
				return err
			}
			c.touch(i)
		}
		in.Ended(ended)
		if err := c.deliverNotices(i, nowMs); err != nil {
			return err
		}
	}
	if c.tiers != nil {
		c.tiers.net.Finish(nowMs, func(l *fetch.Load) {
			c.tiers.loaded(l, nowMs)
			c.touch(int(l.Target) / c.ranks)
		})
	}
	c.arrive(nowMs)
	return nil
}

// Start implements [Service]. First the placement releases the queued requests that are due. Then the touched instances
// schedule, in the order of their ids. Last, the transfers that those instances have queued start.
func (c *Cluster) Start(nowMs float64) error {
	if c.releaseMs() <= nowMs {
		if err := c.releaseDue(nowMs); err != nil {
			return err
		}
	}
	c.startedMs = nowMs
	for i := c.touched.from(0); i >= 0; i = c.touched.from(i + 1) {
		in := c.instances[i]
		if err := in.AdvanceTo(nowMs); err != nil {
			return err
		}
		if err := in.Start(nowMs); err != nil {
			return err
		}
		if err := c.deliverNotices(i, nowMs); err != nil {
			return err
		}
		c.stale.add(i)
		if len(in.ended) == 0 { // else it stays touched, so that the next Settle reports the ended requests
			c.touched.remove(i)
		}
		if in.timeline.nowMs == nowMs { // it may have scheduled
			c.revisit(i)
		}
	}
	if c.tiers != nil {
		c.tiers.start(nowMs)
	}
	return nil
}
