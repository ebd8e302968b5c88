package cluster

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/routing"
)

// resetFor resets the bucket's views for a new decision.
func (k *bucket) resetFor(r *routing.Request, nowMs float64) {
	k.view.resetFor(r, nowMs)
	k.now.counted = false
	if k.past != nil {
		k.past.resetFor(nowMs)
	}
}

// bucketView is the current state of a bucket, as the global router sees it.
type bucketView struct {
	b       *bucket
	counted bool // counts and tokens have been summed for the current decision
	counts  routing.Counts
	tokens  int64 // prefill tokens left to compute
}

// Bucket implements [routing.BucketView].
func (v *bucketView) Bucket() *routing.Bucket { return &v.b.Bucket }

// Counts implements [routing.BucketView].
func (v *bucketView) Counts() routing.Counts {
	v.count()
	return v.counts
}

// Predicted implements [routing.BucketView].
func (v *bucketView) Predicted() int32 { return v.b.view.Predicted() }

// DrainMs implements [routing.BucketView].
func (v *bucketView) DrainMs() (float64, bool) {
	v.count()
	return v.b.drainMs(v.tokens)
}

// AgeMs implements [routing.BucketView].
func (v *bucketView) AgeMs() float64 { return 0 }

// count sums the loads of the bucket's instances, once per decision.
func (v *bucketView) count() {
	if v.counted {
		return
	}
	v.counted = true
	v.counts = routing.Counts{}
	v.tokens = 0
	for _, c := range v.b.pools {
		v.add(c)
	}
	if p := v.b.pair; p != nil { // add the requests that the pair has accepted, but not yet given to a pool
		v.counts.QueueSum += int32(len(p.arrivals))
		v.counts.Active += int32(len(p.arrivals))
	}
}

// add adds the instances of a pool.
func (v *bucketView) add(c *Cluster) {
	c.view.nowMs = v.b.view.nowMs
	v.counts.Instances += int32(len(c.ready) / c.ranks)
	v.counts.QueueSum += int32(c.Kept()) // requests that still wait in the router
	v.counts.Active += int32(c.Kept())
	s := c.view.loadTotals()
	v.counts.QueueSum += int32(s.sum.Waiting)
	v.counts.QueueMax = max(v.counts.QueueMax, s.longestQueue())
	v.counts.Active += int32(s.sum.Waiting + s.sum.Running)
	v.counts.BlocksUsed += int64(s.sum.BlocksUsed)
	v.counts.BlocksTotal += int64(s.sum.BlocksTotal)
	v.tokens += int64(s.sum.PrefillTokens)
}

// drainMs estimates how long a bucket needs for so many prefill tokens, if its ready ranks share them equally.
func (k *bucket) drainMs(tokens int64) (float64, bool) {
	n := int64(max(len(k.ready), 1))
	return k.view.price((tokens + n - 1) / n)
}

// pastView is a bucket as it was delayMs ago, for a global router with view_delay_ms. The counts are saved after each
// instant, and a copy of the meta store gets the real one's changes with the same delay.
type pastView struct {
	b          *bucket
	delayMs    float64
	atMs       float64            // the past time that the view shows
	history    []pastState        // oldest first
	store      *kvcache.Directory // the delayed copy of the meta store
	changes    []kvcache.Change   // not applied yet, in time order
	prefix     []int32            // scratch
	hasLongest bool
	longest    int32 // the result of Predicted for this decision, if hasLongest
}

// pastState is a bucket at the end of the instant ms.
type pastState struct {
	ms     float64
	counts routing.Counts
	tokens int64
}

func newPastView(b *bucket, delayMs float64) *pastView {
	p := &pastView{b: b, delayMs: delayMs}
	for _, in := range b.service.Instances() {
		in.stopsEachPass = true // the counts change with every pass, and must be saved each time
	}
	if t := b.tiers; t != nil {
		p.store = kvcache.NewDirectory(b.view.Len(), 0, t.Visibility)
		t.share(p.store)
		t.dir.Watch(p.change)
		t.delayedView = true
	}
	return p
}

// change queues a change of the meta store. Lagging instances report late, so the change is inserted by its time.
func (p *pastView) change(c kvcache.Change) {
	at := len(p.changes)
	for at > 0 && p.changes[at-1].AtMs > c.AtMs {
		at--
	}
	p.changes = slices.Insert(p.changes, at, c)
}

// saveState saves the state at the end of an instant.
func (p *pastView) saveState(nowMs float64) {
	v := &p.b.now
	p.b.view.nowMs = nowMs
	v.counted = false
	v.count()
	if n := len(p.history); n > 0 && p.history[n-1].ms == nowMs {
		p.history = p.history[:n-1]
	}
	p.history = append(p.history, pastState{nowMs, v.counts, v.tokens})
}

// resetFor moves the view to nowMs − delayMs.
func (p *pastView) resetFor(nowMs float64) {
	p.atMs = nowMs - p.delayMs
	p.hasLongest = false
	drop := 0
	for drop+1 < len(p.history) && p.history[drop+1].ms <= p.atMs {
		drop++
	}
	p.history = p.history[drop:]
}

// state returns the counts at atMs. Before the first instant the bucket is empty.
func (p *pastView) state() pastState {
	if len(p.history) > 0 && p.history[0].ms <= p.atMs {
		return p.history[0]
	}
	empty := pastState{ms: math.Inf(-1)}
	for _, in := range p.b.service.Instances() {
		empty.counts.Instances++
		empty.counts.BlocksTotal += int64(in.rank.Load().BlocksTotal)
	}
	return empty
}

// Bucket implements [routing.BucketView].
func (p *pastView) Bucket() *routing.Bucket { return &p.b.Bucket }

// Counts implements [routing.BucketView].
func (p *pastView) Counts() routing.Counts { return p.state().counts }

// DrainMs implements [routing.BucketView].
func (p *pastView) DrainMs() (float64, bool) { return p.b.drainMs(p.state().tokens) }

// AgeMs implements [routing.BucketView].
func (p *pastView) AgeMs() float64 { return p.delayMs }

// Predicted implements [routing.BucketView].
func (p *pastView) Predicted() int32 {
	if p.store == nil {
		return 0
	}
	if p.hasLongest {
		return p.longest
	}
	p.hasLongest = true
	n := 0
	for n < len(p.changes) && p.changes[n].AtMs <= p.atMs {
		p.store.Apply(p.changes[n])
		n++
	}
	p.changes = p.changes[n:]
	v := &p.b.view
	p.prefix = slices.Grow(p.prefix[:0], v.Len())[:v.Len()]
	all := p.store.Prefix(p.prefix, v.blockHashes(), v.maxHit(), p.atMs) // the blocks may be on different instances
	p.longest = all
	if !p.b.tiers.Remote { // without fetches between instances, one of them must hold the whole prefix
		p.longest = slices.Max(p.prefix)
	}
	return p.longest
}
