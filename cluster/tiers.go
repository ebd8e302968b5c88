package cluster

import (
	"fmt"

	"github.com/reprise-sim/reprise/cluster/internal/fetch"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/tier"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/metrics"
)

// TierSettings configure a bucket's lower cache tiers and the lifetime of its meta store entries.
type TierSettings struct {
	BlockSize  int
	HostBlocks int // host memory of an instance; 0: none
	// Split is how many of these blocks fit into one that samples count; 0 means 1.
	Split  float64
	Wires  Wires
	Remote bool // instances fetch from one another
	// Cheaper loads a run only if that is faster than computing it.
	Cheaper    bool
	Visibility kvcache.Visibility
}

// on reports whether requests may wait for loads.
func (s *TierSettings) on() bool { return s.HostBlocks > 0 || s.Remote }

// tiers holds a bucket's shared cache state: the meta store, host memories and transfer lanes.
type tiers struct {
	TierSettings
	dir            *kvcache.Directory
	net            *fetch.Network
	pool           *Cluster
	ranks          int32 // per instance; the directory and the lanes are indexed by target
	ledger         *metrics.Ledger
	price          func(tokens int64) (float64, bool)
	loads          map[int32]*fetch.Load // by row
	blocks         BlockObserver         // may be nil
	events         *eventIndex           // nil unless the placement subscribes to KV events
	packed         bool                  // see pack
	others         []*kvcache.Directory  // see share
	synced, stored watch                 // see sync and syncStores
	err            error                 // of an instance that was synced
	delayedView    bool                  // the global router sees the meta store as it was
	outputs        bool                  // the content of some output is known, so decoding may store blocks of other prompts
	eventsOnly     bool                  // the meta store is unused; blocks are watched only for events
}

func newTiers(c *Cluster, s *Setup) (*tiers, error) {
	instances, ranks := c.live, c.ranks
	t := &tiers{
		TierSettings: *s.Tiers,
		dir:          kvcache.NewDirectory(len(instances)*ranks, s.Tiers.HostBlocks, s.Tiers.Visibility),
		pool:         c, ranks: int32(ranks), ledger: s.Ledger, price: s.Price, loads: map[int32]*fetch.Load{}, blocks: s.Blocks,
	}
	t.net = t.newNetwork(len(instances)*ranks, s.Transfers)
	for _, in := range instances {
		if err := t.attach(in); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// attach connects each rank of an instance.
func (t *tiers) attach(in *Instance) error {
	for i, r := range in.ranks {
		rank, ok := r.(engine.Tiered)
		if !ok {
			return fmt.Errorf("this engine has no tiers below its pool")
		}
		if p, ok := r.(engine.Packer); ok && t.blocks == nil { // an observer gets a word for each block
			p.Pack()
			t.pack()
		}
		in.tiers, in.tiered = t, append(in.tiered, rank)
		rank.Attach(&lower{t: t, in: in, finder: kvcache.Finder{
			Instance: in.target(int32(i)), Host: t.HostBlocks > 0, Remote: t.Remote,
			Usable:  func(owner int32) bool { return t.pool.isReady(int(owner / t.ranks)) },
			Backlog: func(owner int32) float64 { return t.net.Backlog(tier.Remote, owner, in.nowMs) },
		}})
	}
	return nil
}

// pack notes that words are a [token.Packed], before any directory has one.
func (t *tiers) pack() {
	t.packed = true
	t.dir.Pack()
	for _, d := range t.others {
		d.Pack()
	}
}

// share makes another directory take the same kind of words as the meta store.
func (t *tiers) share(d *kvcache.Directory) {
	t.others = append(t.others, d)
	if t.packed {
		d.Pack()
	}
}

// secure reports whether [engine.Tiered.Secure] holds for all ranks.
func (in *Instance) secure() bool {
	for _, rank := range in.tiered {
		if !rank.Secure() {
			return false
		}
	}
	return true
}

// holds counts the blocks that an owner still has when a transfer starts, which is after all
// scheduling of that instant.
func (t *tiers) holds(owner int32, words []uint64, from, to int32, nowMs float64) int32 {
	if in := t.pool.instances[owner/t.ranks]; in != nil {
		in.syncBlocks(nowMs, true) // the instance keeps the error
		t.pool.unpolled.add(int(in.id))
	}
	return t.dir.Holds(owner, words, from, to)
}

// timeless reports whether nobody can tell in which of the completed passes a block was evicted.
func (t *tiers) timeless() bool {
	return t.blocks == nil && !t.delayedView && t.Visibility.WithdrawMs == 0 && (t.events == nil || t.events.lagMs == 0)
}

// applyEvent applies a block event of an instance.
func (t *tiers) applyEvent(in *Instance, e *engine.BlockEvent, atMs float64) {
	if e.Kind == engine.Resumable {
		t.resume(in.target(e.Rank), e.Words, e.To, atMs)
		return
	}
	if t.blocks != nil {
		t.blocks(in, e, atMs)
	}
	if t.events.post(in, e); t.eventsOnly {
		return
	}
	switch target := in.target(e.Rank); e.Kind {
	case engine.Stored:
		t.dir.Store(target, e.Words, e.From, e.To, atMs)
		t.dir.Keep(target, e.Words, e.From, min(e.To, e.Prompt), atMs)
	case engine.Evicted:
		t.dir.Evict(target, e.Words, e.From, e.To, atMs)
	case engine.Used:
		t.dir.Use(target, e.Words, e.To, e.Found, atMs)
	}
}

// resume notes that a target has the windows and states after the leading blocks of words.
func (t *tiers) resume(target int32, words []uint64, blocks int32, atMs float64) {
	if t.Wires.ResumeBlocks > 0 && t.on() && blocks > 0 {
		t.dir.Resume(target, words, blocks, t.Wires.ResumeBlocks, atMs)
	}
}

// loaded completes a load. The blocks enter the instance's pool, and remote blocks also enter its
// host memory.
func (t *tiers) loaded(l *fetch.Load, nowMs float64) {
	if l.Cancelled {
		return
	}
	in, rank := t.pool.instances[l.Target/t.ranks], l.Target%t.ranks
	in.AdvanceTo(nowMs) // the instance keeps the error
	delete(t.loads, l.Row)
	t.unpin(l)
	in.tiered[rank].Loaded(l.Row, l.Usable)
	in.plan.drop()
	t.dir.Store(l.Target, l.Words, l.Hits, l.Usable, nowMs)
	t.events.post(in, &engine.BlockEvent{Kind: engine.Stored, Words: l.Words, From: l.Hits, To: l.Usable, Pass: in.decided, Rank: rank})
	for i := len(l.Sources) - 1; i >= 0; i-- {
		if s := l.Sources[i]; s.Tier() > tier.Host {
			t.dir.Keep(l.Target, l.Words, s.From, min(s.From+s.Blocks, l.Usable), nowMs)
		}
	}
	t.resume(l.Target, l.Words, l.Usable, nowMs)
	row := t.ledger.Row(l.Row)
	row.Tiers.RemoteStale += l.Stale
	row.Tiers.LoadWaitMs += nowMs - l.BeganMs
	if row.Admissions > 0 {
		row.Tiers.ReloadWaitMs += nowMs - l.BeganMs
	} else {
		countFound(&row.Tiers, l.Hits)
		for _, s := range l.Sources {
			*row.Tiers.From(s.Tier()) += max(0, min(s.From+s.Blocks, l.Usable)-s.From)
		}
	}
	in.wake(nowMs)
}

func (t *tiers) pin(l *fetch.Load) {
	for _, s := range l.Sources {
		if s.Tier() == tier.Host {
			t.dir.Pin(l.Target, l.Words, s.From, s.From+s.Blocks)
		}
	}
}

func (t *tiers) unpin(l *fetch.Load) {
	for _, s := range l.Sources {
		if s.Tier() == tier.Host {
			t.dir.Unpin(l.Target, l.Words, s.From, s.From+s.Blocks)
		}
	}
}

// lower implements [engine.Lower] for one rank.
type lower struct {
	t           *tiers
	in          *Instance
	finder      kvcache.Finder
	sources     []kvcache.Source
	found       *fetch.Load
	unresumable int32
}

// Find implements [engine.Lower].
func (l *lower) Find(row int32, words []uint64, from, limit int32) int32 {
	if !l.t.on() {
		return 0
	}
	l.in.collectBlockEvents(l.in.decided, l.in.nowMs)
	if l.t.Remote { // otherwise only its own blocks matter
		l.t.syncStores(l.in.nowMs, l.in)
	}
	l.sources = l.t.dir.Find(l.sources[:0], &l.finder, words, from, limit, l.in.nowMs)
	if l.t.Remote && len(l.sources) > 0 {
		l.t.sync(l.in.nowMs, l.in)
		l.sources = l.t.dir.Find(l.sources[:0], &l.finder, words, from, limit, l.in.nowMs)
	}
	if l.t.err != nil {
		l.in.err = l.t.err
		return 0
	}
	if all := endOf(l.sources); l.t.Wires.ResumeBlocks > 0 {
		l.sources, l.unresumable = l.t.dir.Resumable(l.sources, l.finder.Instance, words), 0
		if all > endOf(l.sources) {
			l.unresumable = all
		}
	}
	if l.t.Cheaper {
		l.sources = l.sources[:l.cheaperRuns()]
		if l.t.Wires.ResumeBlocks > 0 {
			l.sources = l.t.dir.Resumable(l.sources, l.finder.Instance, words)
		}
	}
	if len(l.sources) == 0 {
		return 0
	}
	l.found = &fetch.Load{Row: row, Target: l.finder.Instance, Words: words, Hits: from, Usable: endOf(l.sources)}
	return l.found.Usable - from
}

// endOf returns the block after the last source, or 0.
func endOf(sources []kvcache.Source) int32 {
	if len(sources) == 0 {
		return 0
	}
	return sources[len(sources)-1].From + sources[len(sources)-1].Blocks
}

// Unresumable implements [engine.Brancher].
func (l *lower) Unresumable() int32 { return l.unresumable }

// cheaperRuns counts the leading runs that are faster to load than to compute.
func (l *lower) cheaperRuns() int {
	for i, s := range l.sources {
		ms := l.t.net.Ms(s.Tier(), s.Blocks)
		if compute, ok := l.t.price(int64(s.Blocks) * int64(l.t.BlockSize)); ok && ms >= compute {
			return i
		}
	}
	return len(l.sources)
}

// Begin implements [engine.Lower].
func (l *lower) Begin(row int32) {
	f := l.found
	f.Sources = append(f.Sources, l.sources...)
	l.t.loads[row] = f
	l.t.pin(f)
	l.t.net.Enqueue(f, l.in.nowMs)
}

// Forget implements [engine.Lower].
func (l *lower) Forget(row int32) {
	f := l.t.loads[row]
	delete(l.t.loads, row)
	l.t.net.CancelQueued(f)
	l.t.unpin(f)
	f.Cancelled = true
}
