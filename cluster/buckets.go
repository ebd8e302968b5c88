package cluster

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/routing"
)

// Buckets is the bucketed service: a global router over clusters that share nothing. A bucket is a pool or a pair
// that is meant for a range of prompt lengths. A request stays in the bucket that it was routed to, even for a retry.
// A pool without buckets is a service with one bucket.
type Buckets struct {
	buckets   []*bucket
	views     []routing.BucketView
	declared  []routing.BucketView // the part of views that the router may read
	err       error                // the router has read something that it did not declare
	router    routing.GlobalRouter
	instances []*Instance
	ledger    *metrics.Ledger
	ended     []Ended // requests that no bucket accepted

	log      func(*routing.Decision) error // nil if decisions are not logged
	decision *routing.Decision
	modes    [2]string // names of the global and the local policy, for the log
	delayMs  float64   // age of the global router's view
	fleet    *Fleet    // nil: the instances never change
}

// bucket is a pool or a pair, with its range of input lengths.
type bucket struct {
	routing.Bucket
	*Cluster         // the pool that computes prompts
	service  Service // the bucket's single pool, or its prefill and decode pools
	pools    []*Cluster
	now      bucketView
	past     *pastView        // nil unless the global router's view is delayed
	windows  []*fleet.Traffic // the traffic since the last tick, for each scaling policy of the bucket
}

// ServiceSetup configures a bucketed service.
type ServiceSetup struct {
	Router routing.GlobalRouter
	Ledger *metrics.Ledger
	// ViewDelayMs is the age of the global router's view of the buckets.
	ViewDelayMs float64
	// Log, if set, receives every decision. It must not keep the record.
	Log       func(*routing.Decision) error
	Modes     [2]string // names of the global and the local policy, for the log
	LoadAlpha float64   // load weight of the local router, for the log
}

// NewBuckets returns a service over pools, given in order of bucket id. For a [Pair], pass its
// prefill pool.
func NewBuckets(ranges []routing.Bucket, pools []*Cluster, s ServiceSetup) *Buckets {
	b := &Buckets{router: s.Router, ledger: s.Ledger, log: s.Log, modes: s.Modes, delayMs: s.ViewDelayMs}
	for i, c := range pools {
		k := &bucket{Bucket: ranges[i], Cluster: c, service: c, pools: []*Cluster{c}}
		if c.pair != nil {
			k.service = c.pair
			k.pools = append(k.pools, c.pair.decode)
		}
		for _, pool := range k.pools {
			pool.decisions = b.newDecisionLog(pool, &s)
		}
		k.now = bucketView{b: k}
		b.buckets = append(b.buckets, k)
		b.instances = append(b.instances, k.service.Instances()...)
		var v routing.BucketView = &k.now
		if s.ViewDelayMs > 0 {
			k.past = newPastView(k, s.ViewDelayMs)
			v = k.past
		}
		b.views = append(b.views, v)
		b.declared = append(b.declared, &declaredBucket{v, s.Router.Needs(), &b.err})
	}
	return b
}

// newDecisionLog returns a pool's decision log, or nil if logging is off.
func (b *Buckets) newDecisionLog(c *Cluster, s *ServiceSetup) *decisionLog {
	if s.Log == nil {
		return nil
	}
	j := &decisionLog{write: s.Log, mode: s.Modes[1], loadAlpha: s.LoadAlpha}
	if c.router != nil {
		j.mode = c.router.Mode
		j.loadAlpha = c.router.LoadAlpha
	}
	return j
}

var _ Service = (*Buckets)(nil)

// Instances implements [Service].
func (b *Buckets) Instances() []*Instance { return b.instances }

// Blind implements [Service].
func (b *Buckets) Blind() bool {
	blind := b.routesStatelessly()
	for _, k := range b.buckets {
		blind = blind && k.service.Blind()
	}
	return blind
}

func (b *Buckets) routesStatelessly() bool {
	return b.router.Needs() == 0 && b.log == nil && b.delayMs == 0
}

// Relax implements [Service]. Delayed views are taken at every instant.
func (b *Buckets) Relax(on bool) {
	for _, k := range b.buckets {
		k.service.Relax(on && b.delayMs == 0)
	}
}

// Gather implements [Service].
func (b *Buckets) Gather(nowMs float64) error {
	for _, k := range b.buckets {
		if err := k.service.Gather(nowMs); err != nil {
			return err
		}
	}
	return nil
}

// Kept implements [Service].
func (b *Buckets) Kept() int {
	n := 0
	for _, k := range b.buckets {
		n += k.service.Kept()
	}
	return n
}

// Place implements [Service]. It calls the global router, then the bucket's local router.
func (b *Buckets) Place(r *routing.Request, e *engine.Request, nowMs float64) error {
	for _, k := range b.buckets {
		k.resetFor(r, nowMs)
	}
	d := b.beginDecision(r, e, nowMs)
	r.Decision = d
	d.SeeBuckets(r, b.views)
	home, err := routing.Home(r.InputTokens, b.views)
	if err != nil {
		return err
	}
	to, err := b.router.RouteBucket(r, b.declared)
	if err != nil || b.err != nil {
		return cmp.Or(b.err, err)
	}
	d.ChooseBucket(to, home)
	if to.Bucket < 0 {
		b.refuse(e.Row, to.Reason, nowMs)
		return b.logDecision(d)
	}
	if int(to.Bucket) >= len(b.buckets) {
		return fmt.Errorf("the global router chose bucket %d of %d", to.Bucket, len(b.buckets))
	}
	return b.placeIn(b.buckets[to.Bucket], home, r, e, nowMs)
}

// placeIn places a request in its chosen bucket. home is the bucket whose range holds its length, or −1.
func (b *Buckets) placeIn(k *bucket, home int32, r *routing.Request, e *engine.Request, nowMs float64) error {
	row := b.ledger.Row(e.Row)
	row.Bucket = k.ID
	for _, w := range k.windows {
		w.Offered++
		w.OfferedTokens += int64(r.InputTokens)
	}
	if home >= 0 {
		row.Tiers.LengthMatch = metrics.Strayed
		if home == k.ID {
			row.Tiers.LengthMatch = metrics.Matched
		}
	}
	if k.tiers != nil && !k.tiers.eventsOnly { // with eventsOnly, the meta store is not kept
		row.Tiers.PredictedPrefix = b.views[k.ID].Predicted()
	}
	if k.pair != nil {
		return k.pair.Place(r, e, nowMs)
	}
	return k.place(r, e, b.bestPrefix, nowMs)
}

// beginDecision starts the record of a decision, or returns nil if logging is off.
func (b *Buckets) beginDecision(r *routing.Request, e *engine.Request, nowMs float64) *routing.Decision {
	if b.log == nil {
		return nil
	}
	if b.decision == nil || b.decision.Queue != nil { // a request in a router's queue still owns the last record
		b.decision = new(routing.Decision)
	}
	d := b.decision
	d.Reset()
	d.TimeMs = nowMs
	d.RequestID = e.ID
	d.SessionID = r.Session
	d.InputLength = r.InputTokens
	d.GlobalMode = b.modes[0]
	d.LocalMode = b.modes[1]
	return d
}

func (b *Buckets) logDecision(d *routing.Decision) error {
	if d == nil {
		return nil
	}
	return b.log(d)
}

// bestPrefix returns the longest cached prefix on any instance of the service.
func (b *Buckets) bestPrefix() int32 {
	best := int32(0)
	for _, k := range b.buckets {
		if k.view.Predicted() > 0 {
			best = max(best, slices.Max(k.view.Prefix()))
		}
	}
	return best
}

// refuse rejects a request that no bucket accepts.
func (b *Buckets) refuse(row int32, reason string, nowMs float64) {
	b.ledger.Row(row).End(metrics.Rejected, reason, nowMs, nil, nil, false)
	b.ended = append(b.ended, Ended{Row: row, Status: metrics.Rejected, AtMs: nowMs})
}

// NextMs implements [Service].
func (b *Buckets) NextMs() float64 {
	if len(b.ended) > 0 {
		return b.ended[0].AtMs
	}
	next := math.Inf(1)
	for _, k := range b.buckets {
		next = min(next, k.service.NextMs())
	}
	return next
}

// Settle implements [Service].
func (b *Buckets) Settle(nowMs float64, ended func(Ended)) error {
	for _, e := range b.ended {
		ended(e)
	}
	b.ended = b.ended[:0]
	for _, k := range b.buckets {
		if err := k.service.Settle(nowMs, ended); err != nil {
			return err
		}
	}
	return nil
}

// Start implements [Service].
func (b *Buckets) Start(nowMs float64) error {
	for _, k := range b.buckets {
		if err := k.service.Start(nowMs); err != nil {
			return err
		}
	}
	if b.delayMs > 0 {
		for _, k := range b.buckets {
			k.past.saveState(nowMs)
		}
	}
	return nil
}
