package misses

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/reprise-sim/reprise/metrics"
)

// place identifies a pool.
type place struct {
	bucket int32
	role   metrics.Pool
}

// Limits are the settings of a pool's ranks that tell causes apart. Zero values are unknown.
type Limits struct {
	MaxSeqs, KVTokens int
	StoreMs           float64 // for which a pass waits to store each prompt token
	LoadMs            float64 // for which a pass may wait to load each block from the host memory
	NoPrefixCache     bool
}

// pool is what the ranks of one pool did.
type pool struct {
	place
	Limits
	ranks []*rank
	size  int // ranks, with those that got no call; 0 if the number changed
	idle  int // instances that the router left out, if they are a tenth of the pool or more
	open  spans

	giant    int32     // prompts above this length are unusually long
	arrivals []float64 // in order
	rate     float64   // mean arrivals per ms
}

// rank is what one scheduler with its KV cache did.
type rank struct {
	number        int // in the fleet
	pool          *pool
	open, running spans
	prompts       series[work] // by the time at which they were computed
}

// work sums up prompts.
type work struct {
	computed, evicted, elsewhere, giant float64 // tokens
	ms, loadMs                          float64 // in passes: in all, and waiting for loads
}

//lint:ignore U1000 a type parameter calls it, which staticcheck does not see
func (w work) plus(o work, sign float64) work {
	return work{w.computed + float64(sign*o.computed), w.evicted + float64(sign*o.evicted), w.elsewhere + float64(sign*o.elsewhere),
		w.giant + float64(sign*o.giant), w.ms + float64(sign*o.ms), w.loadMs + float64(sign*o.loadMs)}
}

// load sums up calls.
type load struct{ calls, tokens float64 }

func (l load) plus(o load, sign float64) load {
	return load{l.calls + float64(sign*o.calls), l.tokens + float64(sign*o.tokens)}
}

// series holds amounts by time. After accumulate, each is the sum up to it.
type series[T interface{ plus(T, float64) T }] []event[T]

type event[T any] struct {
	atMs   float64
	amount T
}

func (s series[T]) accumulate() {
	slices.SortStableFunc(s, func(a, b event[T]) int { return cmp.Compare(a.atMs, b.atMs) })
	for i := 1; i < len(s); i++ {
		s[i].amount = s[i].amount.plus(s[i-1].amount, 1)
	}
}

// through returns the sum up to and including a time.
func (s series[T]) through(atMs float64) (sum T) {
	if n := sort.Search(len(s), func(i int) bool { return s[i].atMs > atMs }); n > 0 {
		return s[n-1].amount
	}
	return sum
}

func (s series[T]) between(fromMs, toMs float64) T {
	return s.through(toMs).plus(s.through(justBefore(fromMs)), -1)
}

func justBefore(ms float64) float64 { return math.Nextafter(ms, math.Inf(-1)) }

// spans holds the periods for which calls were somewhere.
type spans struct{ starts, ends series[load] }

func (s *spans) add(fromMs, toMs float64, tokens int32) {
	one := load{1, float64(tokens)}
	s.starts = append(s.starts, event[load]{fromMs, one})
	s.ends = append(s.ends, event[load]{toMs, one})
}

func (s *spans) accumulate() {
	s.starts.accumulate()
	s.ends.accumulate()
}

// during sums the calls that were there at some time of a period.
func (s *spans) during(fromMs, toMs float64) load {
	return s.starts.through(toMs).plus(s.ends.through(fromMs), -1)
}

// before sums the calls that were there just before a time.
func (s *spans) before(atMs float64) load { return s.during(justBefore(atMs), justBefore(atMs)) }

// fleet holds the pools and ranks that served calls.
type fleet struct {
	pools []*pool
	ranks map[seat]*rank
}

type seat struct {
	place
	instance, rank int32
}

func (f *fleet) pool(at place) *pool {
	i := slices.IndexFunc(f.pools, func(p *pool) bool { return p.place == at })
	if i < 0 {
		i = len(f.pools)
		f.pools = append(f.pools, &pool{place: at})
	}
	return f.pools[i]
}

func (f *fleet) rank(at place, instance, number int32) *rank {
	key := seat{at, instance, number}
	if found := f.ranks[key]; found != nil {
		return found
	}
	if f.ranks == nil {
		f.ranks = map[seat]*rank{}
	}
	made := &rank{number: len(f.ranks), pool: f.pool(at)}
	made.pool.ranks = append(made.pool.ranks, made)
	f.ranks[key] = made
	return made
}

// SetLimits gives the limits of one pool.
func (r *Run) SetLimits(bucket int32, role metrics.Pool, l Limits) {
	p := r.fleet.pool(place{bucket, role})
	p.Limits = l
	for _, c := range r.calls {
		if l.LoadMs > 0 && c.prompter.pool == p && c.hostBlocks > 0 {
			c.loadInPass(l.LoadMs * float64(c.hostBlocks))
		}
	}
}

// survey sums up what each rank and pool did over time.
func (r *Run) survey() {
	lengths := map[*pool][]int32{}
	for _, c := range r.calls {
		p := c.prompter.pool
		lengths[p] = append(lengths[p], c.Input)
		p.arrivals = append(p.arrivals, c.arrivalMs)
	}
	window := r.measurement()
	for _, p := range r.fleet.pools {
		p.size, p.idle = r.sizeOf(p)
		if all := lengths[p]; all != nil {
			slices.Sort(all)
			p.giant = int32(min(giantFactor*int64(all[len(all)*9/10]), math.MaxInt32))
			p.measureRate(&window)
		}
	}
	for _, c := range r.calls {
		c.enter()
	}
	for _, p := range r.fleet.pools {
		p.open.accumulate()
		for _, k := range p.ranks {
			k.open.accumulate()
			k.running.accumulate()
			k.prompts.accumulate()
		}
	}
}

// enter adds the call to the records of its ranks.
func (c *Call) enter() {
	stay := func(k *rank, fromMs, admitMs, toMs float64) {
		k.pool.open.add(fromMs, toMs, c.Input)
		k.open.add(fromMs, toMs, c.Input)
		k.running.add(admitMs, toMs, c.Input+c.Output/2)
	}
	if c.handedOff() {
		stay(c.prompter, c.arrivalMs, c.admitMs, c.promptMs)
		stay(c.decoder, c.promptMs, c.decodeAdmitMs, c.endMs)
	} else {
		stay(c.decoder, c.arrivalMs, c.admitMs, c.endMs)
	}
	w := work{computed: c.computed(), evicted: float64(c.evicted), elsewhere: float64(c.elsewhere),
		ms: c.times[ownPrefill] + c.inPassMs, loadMs: c.inPassMs}
	if c.Input > c.prompter.pool.giant {
		w.giant = w.computed - w.evicted - w.elsewhere
	}
	c.prompter.prompts = append(c.prompter.prompts, event[work]{c.promptMs, w})
}

func (p *pool) measureRate(window *metrics.Measurement) {
	slices.Sort(p.arrivals)
	fromMs, toMs := p.arrivals[0], p.arrivals[len(p.arrivals)-1]
	if window.Windowed && max(fromMs, window.StartMs) < min(toMs, window.EndMs) {
		fromMs = max(fromMs, window.StartMs)
		toMs = min(toMs, window.EndMs)
	}
	p.rate = p.arrived(justBefore(fromMs), toMs) / max(1, toMs-fromMs)
}

// arrived counts the arrivals after one time and up to another.
func (p *pool) arrived(fromMs, toMs float64) float64 {
	through := func(ms float64) int {
		return sort.Search(len(p.arrivals), func(i int) bool { return p.arrivals[i] > ms })
	}
	return float64(through(toMs) - through(fromMs))
}

// sizeOf returns the ranks of a pool, and its idle instances: those with less than a tenth of the busiest one's
// requests. Both are 0 if instances came and went. None counts as idle if a fault may have kept it from serving.
func (r *Run) sizeOf(p *pool) (ranks, idle int) {
	s := &r.Summary
	if s.Scaling != nil && s.Scaling.Started+s.Scaling.Stopped > 0 {
		return 0, 0
	}
	var requests []int64
	var most int64
	for _, in := range s.PerInstance {
		if in.Bucket == r.bucketName(p.bucket) && cmp.Or(in.Pool, metrics.Aggregated.String()) == p.role.String() {
			requests = append(requests, in.Requests)
			most = max(most, in.Requests)
		}
	}
	for _, n := range requests {
		if 10*n < most && len(r.faults) == 0 {
			idle++
		}
	}
	if 10*idle < len(requests) {
		idle = 0
	}
	return max(len(requests), len(p.ranks)), idle
}

func (r *Run) bucketName(bucket int32) string {
	if int(bucket) >= len(r.Summary.PerBucket) {
		return ""
	}
	return r.Summary.PerBucket[bucket].Name
}

// peak returns the most ranks that the pool had.
func (p *pool) peak() (n int) {
	for _, k := range p.ranks {
		n = max(n, p.sizeAt(k.open.starts[0].atMs))
	}
	return n
}

// sizeAt returns the ranks of the pool at a time. If their number changed, a rank counts from its first call to its last.
func (p *pool) sizeAt(atMs float64) (n int) {
	if p.size > 0 {
		return p.size
	}
	for _, k := range p.ranks {
		if o := &k.open; o.starts[0].atMs <= atMs && atMs <= o.ends[len(o.ends)-1].atMs {
			n++
		}
	}
	return n
}
