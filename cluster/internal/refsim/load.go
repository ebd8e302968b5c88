package refsim

import (
	"cmp"
	"slices"
)

// load is a request that waits for blocks from a lower tier (docs/design/buckets.md 6.1).
type load struct {
	q       *request
	in      *instance
	hits    int      // leading blocks that were on the device
	names   []string // cache keys of all blocks through the last one to load
	runs    []*run
	usable  int // leading blocks available after the load
	stale   int // blocks that their owner had evicted
	beganMs float64
}

// run is the blocks [from, from+n) from one source.
type run struct {
	load    *load
	host    bool
	owner   int
	from, n int
	moved   int
	skipped int // leading blocks that had reached the device
	seq     int // order of submission
	askedMs float64
	startMs float64
	endMs   float64
	state   runState
}

type runState uint8

const (
	queued runState = iota
	moving
	over // finished or cancelled
)

func (s *Settings) hostMs(n int) float64 {
	return float64(n) * s.BlockBytes / (s.HostGBps * 1e6)
}

func (s *Settings) remoteMs(n int) float64 {
	return s.RemoteLatencyUs/1000 + float64(n)*s.BlockBytes/(s.RemoteGBps*1e6)
}

func (r *run) ms(n int) float64 {
	if r.host {
		return r.load.in.s.hostMs(n)
	}
	return r.load.in.s.remoteMs(n)
}

// lookFor finds the sources of the blocks after the hits, host memory first, up to the first block
// that has none.
func (in *instance) lookFor(hashes []string, from int) []*run {
	var runs []*run
	for at := from; at < len(hashes); {
		r := &run{host: in.s.hostOn(), from: at}
		if r.host {
			for at+r.n < len(hashes) && in.host.has(hashes[at+r.n]) {
				r.n++
			}
		}
		if r.n == 0 && in.s.remoteOn() {
			r.host = false
			r.owner, r.n = in.owner(hashes[at:])
		}
		if r.n == 0 || in.s.Cheaper && !in.cheaper(r) {
			break
		}
		runs = append(runs, r)
		at += r.n
	}
	return runs
}

// cheaper reports whether a run takes less time to load than to compute.
func (in *instance) cheaper(r *run) bool {
	ms := in.s.remoteMs(r.n)
	if r.host {
		ms = in.s.hostMs(r.n)
	}
	return ms < in.s.price(int64(r.n)*int64(in.s.Engine.BlockSize))
}

// owner picks the instance with the longest run of these blocks. Ties go to the least backlog, then
// the lowest id.
func (in *instance) owner(hashes []string) (owner, longest int) {
	b := in.bucket
	least := 0.0
	for _, o := range b.instances {
		if o == in {
			continue
		}
		n := 0
		for n < len(hashes) && b.store.visible(hashes[n], o.id, b.nowMs) && !(in.s.hostOn() && in.host.has(hashes[n])) {
			n++
		}
		backlog := b.backlog(o.id)
		winsTie := n == longest && n > 0 && backlog < least
		if n > longest || winsTie {
			owner = o.id
			longest = n
			least = backlog
		}
	}
	return owner, longest
}

// use renews the meta store entries of the hits that are computed. It also marks the host copies of the request's first
// found blocks as recently used, last block first.
func (in *instance) use(q *request, hits []*block, found int) {
	for _, b := range hits {
		if in.pool.ready[b.name] {
			in.bucket.store.publish(b.name, in.id, in.bucket.nowMs)
		}
	}
	for _, name := range slices.Backward(q.hashes[:found]) {
		in.host.touch(name)
	}
}

// owed counts the additional blocks that loading and loaded requests will need.
func (in *instance) owed() int {
	n := 0
	for _, l := range append(slices.Clone(in.loading), in.loaded...) {
		n += in.ceil(l.q.known()) - len(l.q.blocks)
	}
	return n
}

// beginLoad allocates the blocks that a request will load, queues its runs, and pins those in the host memory.
func (in *instance) beginLoad(q *request, hits []*block, runs []*run) {
	b := in.bucket
	last := runs[len(runs)-1]
	l := &load{q: q, in: in, hits: len(hits), runs: runs, usable: last.from + last.n, beganMs: b.nowMs}
	l.names = q.hashes[:l.usable]
	q.load = l
	in.use(q, hits, l.usable)
	in.pool.hit(hits)
	q.blocks = append(slices.Clone(hits), in.pool.take(l.usable-l.hits)...)
	for _, r := range runs {
		r.load = l
		r.seq = b.asked
		r.askedMs = b.nowMs
		b.asked++
		b.runs = append(b.runs, r)
		if r.host {
			for _, name := range q.hashes[r.from : r.from+r.n] {
				in.host.pins[name]++
			}
		}
	}
	in.loading = append(in.loading, l)
}

// loaded ends a load. Its blocks enter the prefix cache and the meta store, and blocks from other instances also enter
// the host memory. If another load has brought some blocks meanwhile, the request shares those and frees its own.
func (l *load) loaded() {
	in := l.in
	b := l.in.bucket
	in.due = true
	in.loading = slices.DeleteFunc(in.loading, func(o *load) bool { return o == l })
	for _, r := range l.runs {
		for _, name := range l.names[r.from : r.from+r.n] {
			if r.host {
				in.host.pins[name]--
			}
		}
	}
	shared := l.hits
	if slices.ContainsFunc(l.runs, func(r *run) bool { return r.skipped > 0 }) {
		in.pool.release(l.q.blocks)
		hits := in.pool.find(l.names[:l.usable])
		in.pool.hit(hits)
		shared = len(hits)
		l.q.blocks = append(hits, in.pool.take(len(l.q.blocks)-shared)...)
	}
	for i := l.hits; i < l.usable; i++ {
		blk := l.q.blocks[i]
		if i >= shared {
			in.pool.register(blk, l.names[i])
		}
		in.pool.ready[blk.name] = true
		b.store.publish(blk.name, in.id, b.nowMs)
	}
	for _, r := range slices.Backward(l.runs) {
		for i := min(r.from+r.n, l.usable) - 1; i >= r.from && !r.host && in.host.size > 0; i-- {
			in.host.keep(l.names[i])
		}
	}
	l.q.row.RemoteStale += l.stale
	l.q.row.LoadWaitMs += b.nowMs - l.beganMs
	in.loaded = append(in.loaded, l)
}

// backlog returns the remaining time of an owner's running and queued transfers.
func (b *bucket) backlog(owner int) float64 {
	ms := 0.0
	for _, r := range b.runs {
		switch {
		case r.host || r.owner != owner:
		case r.state == moving:
			ms += r.endMs - b.nowMs
		case r.state == queued:
			ms += r.ms(r.n)
		}
	}
	return ms
}

// startTransfers starts every transfer that may start, oldest first.
func (b *bucket) startTransfers() bool {
	changed := false
	for {
		at := slices.IndexFunc(b.runs, func(r *run) bool { return r.state == queued && b.mayStart(r) })
		if at < 0 {
			return changed
		}
		b.startTransfer(b.runs[at])
		changed = true
	}
}

// mayStart reports whether a run is first in its lane and its lanes are free.
func (b *bucket) mayStart(r *run) bool {
	for _, o := range b.runs {
		sameReceivingLane := o.host == r.host && o.load.in == r.load.in
		sameSendingLane := !o.host && !r.host && o.owner == r.owner
		switch {
		case o == r || o.state == over:
		case sameReceivingLane && (o.state == moving || o.seq < r.seq):
			return false
		case sameSendingLane && o.state == moving:
			return false
		}
	}
	return true
}

// reached counts the leading blocks of a run that have come to its instance's device since the load began.
func (b *bucket) reached(r *run) (n int) {
	l := r.load
	for _, name := range l.names[r.from : r.from+r.n] {
		if !l.in.pool.holds(name) || b.store.entries[name][l.in.id].published < l.beganMs {
			break
		}
		n++
	}
	return n
}

// startTransfer starts a run, without the blocks that have arrived meanwhile. If the owner has lost a block, the load
// ends before it.
func (b *bucket) startTransfer(r *run) {
	r.skipped = b.reached(r)
	from := r.from + r.skipped
	n := r.n - r.skipped
	r.state = moving
	r.startMs = b.nowMs
	r.endMs = b.nowMs
	r.moved = n
	if n == 0 {
		return
	}
	if !r.host {
		o := b.instances[r.owner]
		l := r.load
		r.moved = 0
		for r.moved < n && (o.pool.holds(l.names[from+r.moved]) || o.host.has(l.names[from+r.moved])) {
			r.moved++
		}
		if r.moved < n {
			l.stale += n - r.moved
			l.usable = min(l.usable, from+r.moved)
			for _, later := range l.runs {
				if later.from > r.from && later.state == queued {
					later.state = over
				}
			}
		}
	}
	r.endMs = r.startMs + r.ms(r.moved)
	b.Transfers = append(b.Transfers, Transfer{
		Row: r.load.q.call.Row, Instance: r.load.in.id, Host: r.host, Owner: r.owner, From: from, Blocks: n, Moved: r.moved,
		AskedMs: r.askedMs, StartMs: r.startMs, EndMs: r.endMs,
	})
}

// end ends a run, and its load with the last one.
func (r *run) end() {
	r.state = over
	if !slices.ContainsFunc(r.load.runs, func(o *run) bool { return o.state != over }) {
		r.load.loaded()
	}
}

// dropReached ends the queued runs behind one that has ended, as long as all their blocks have reached the device.
func (b *bucket) dropReached(ended *run) {
	for _, r := range b.runs {
		if r.state != queued || r.host != ended.host || r.load.in != ended.load.in {
			continue
		}
		if b.reached(r) < r.n {
			return
		}
		r.skipped = r.n
		r.end()
	}
}

// endTransfers completes the transfers that end now, by instance and submission order.
func (b *bucket) endTransfers() bool {
	var ending []*run
	for _, r := range b.runs {
		if r.state == moving && r.endMs <= b.nowMs {
			ending = append(ending, r)
		}
	}
	slices.SortFunc(ending, func(a, c *run) int {
		return cmp.Or(cmp.Compare(a.load.in.id, c.load.in.id), cmp.Compare(a.load.q.call.Row, c.load.q.call.Row), cmp.Compare(a.seq, c.seq))
	})
	for _, r := range ending {
		r.end()
	}
	for _, r := range ending {
		b.dropReached(r)
	}
	b.runs = slices.DeleteFunc(b.runs, func(r *run) bool { return r.state == over })
	return len(ending) > 0
}
