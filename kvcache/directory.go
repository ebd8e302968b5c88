package kvcache

import "math"

// Directory tracks which instance of a bucket holds which blocks. It is both the meta store, a global
// index of blocks, and each instance's host memory (L1); see docs/design/buckets.md 6. As in a [Pool],
// content is a tree of runs of blocks, and one entry covers a whole run.
//
// A block is visible to other instances until its entry expires or is withdrawn. Callers report stores,
// uses and evictions with their times, which must not decrease for any one instance.
type Directory struct {
	tree[holding]
	hosts   []host // by instance
	rules   Visibility
	scratch []int32
	swept   int // live nodes after the last sweep
	changes func(Change)
	// tails is a shortcut to recently added nodes, by the hash of their last block. A request stores its output block
	// by block, each with its own time and thus in its own node. Without tails, each store would walk all those nodes.
	tails [tailSlots]int32
}

const tailSlots = 4093 // a prime

// Visibility sets how long other instances see a block.
type Visibility struct {
	TTLMs      float64 // lifetime after the last publication; +Inf: forever
	WithdrawMs float64 // delay after its owner evicts it; +Inf: until it expires
}

// holding is one instance's state for a run of blocks. The fields device and host say what the instance really has. The
// times published and withdrawn say what other instances see, so an entry can outlive its last copy.
type holding struct {
	instance    int32
	device      bool    // a fully computed copy on the GPU (L0)
	host        bool    // a copy in host memory (L1)
	resumes     bool    // the device has stored the sliding windows and Mamba states after the last block
	stateBlocks int32   // blocks that those windows and states take in L1
	pins        int32   // loads that pin the host copy
	published   float64 // time of the last publication; -Inf: never
	withdrawn   float64 // time of withdrawal; +Inf: not withdrawn
}

func (h *holding) hasCopy() bool { return h.device || h.host }

// NewDirectory returns a directory of instances 0 to instances-1, each with hostBlocks blocks of
// host memory.
func NewDirectory(instances, hostBlocks int, v Visibility) *Directory {
	d := &Directory{hosts: make([]host, instances), rules: v}
	d.tree.init()
	for i := range d.hosts {
		d.hosts[i].init()
		d.hosts[i].size = int64(hostBlocks)
	}
	return d
}

// Pack makes an empty directory take all hashes as a [token.Packed].
func (d *Directory) Pack() { d.packed = true }

// Change is one update of the meta store. Applying a directory's changes to another directory
// reproduces its past state.
type Change struct {
	AtMs     float64
	Instance int32
	Words    []uint64
	Lo, Hi   int32
	Publish  bool    // true: published at AtMs; false: withdrawn at GoneMs
	GoneMs   float64 // time of withdrawal
}

// Watch makes the directory report its changes.
func (d *Directory) Watch(changes func(Change)) { d.changes = changes }

// Apply applies a change from another directory.
func (d *Directory) Apply(c Change) {
	for _, n := range d.span(c.Words, c.Lo, c.Hi, c.Publish) {
		if c.Publish {
			h := d.ensureEntry(n, c.Instance)
			h.published = c.AtMs
			h.withdrawn = math.Inf(1)
		} else if e := d.findEntry(n, c.Instance); e != none {
			h := &d.entries[e].data
			h.withdrawn = min(h.withdrawn, c.GoneMs)
		}
	}
	d.sweep(c.AtMs)
}

// Store records that an instance has blocks [from, to) of hashes on its device, computed or loaded at
// atMs, and publishes them. It has nothing to do with [Stores]; [Directory.Keep] adds blocks to the host.
func (d *Directory) Store(instance int32, hashes []uint64, from, to int32, atMs float64) {
	for _, n := range d.span(hashes, from, to, true) {
		h := d.ensureEntry(n, instance)
		h.device = true
		h.published = atMs
		h.withdrawn = math.Inf(1)
	}
	d.notify(Change{AtMs: atMs, Instance: instance, Words: hashes, Lo: from, Hi: to, Publish: true})
	d.sweep(atMs)
}

// Use records a lookup at atMs. The first hits blocks of hashes were on the device, which renews
// their entries. The first found blocks were on the device or in host memory, which marks their
// host copies as recently used. Blocks whose pass is still running are not renewed.
func (d *Directory) Use(instance int32, hashes []uint64, hits, found int32, atMs float64) {
	for _, n := range d.span(hashes, 0, hits, false) {
		if e := d.findEntry(n, instance); e != none && d.entries[e].data.device {
			h := &d.entries[e].data
			h.published = atMs
			h.withdrawn = math.Inf(1)
			d.notify(Change{AtMs: atMs, Instance: instance, Words: hashes, Lo: d.nodes[n].lo, Hi: d.nodes[n].hi, Publish: true})
		}
	}
	d.touch(instance, hashes, found)
}

// Evict records that an instance evicted its last device copy of blocks [lo, hi) of hashes at atMs.
func (d *Directory) Evict(instance int32, hashes []uint64, lo, hi int32, atMs float64) {
	nodes := d.span(hashes, lo, hi, false)
	for i := len(nodes) - 1; i >= 0; i-- {
		e := d.findEntry(nodes[i], instance)
		if e == none {
			continue
		}
		d.entries[e].data.device = false
		d.entries[e].data.resumes = false
		if !d.entries[e].data.host {
			d.withdrawEntry(nodes[i], e, atMs)
		}
	}
}

// withdrawEntry withdraws an entry whose last copy was evicted at atMs.
func (d *Directory) withdrawEntry(n, e int32, atMs float64) {
	h := &d.entries[e].data
	h.withdrawn = min(h.withdrawn, atMs+d.rules.WithdrawMs)
	nd := &d.nodes[n]
	d.notify(Change{AtMs: atMs, Instance: h.instance, Words: nd.hashes, Lo: nd.lo, Hi: nd.hi, GoneMs: h.withdrawn})
	if !d.visible(h, atMs) {
		d.forget(n, e)
	}
}

// forget drops entry e of node n. It then removes the node and its ancestors as far as they are left empty.
func (d *Directory) forget(n, e int32) {
	d.removeEntry(n, e)
	for n != root && d.nodes[n].first == none && d.nodes[n].children == 0 {
		parent := d.nodes[n].parent
		d.removeNode(n)
		n = parent
	}
}

func (d *Directory) notify(c Change) {
	if d.changes != nil && c.Lo < c.Hi {
		d.changes(c)
	}
}

// visible reports whether other instances see an entry at atMs. The expiry time is exclusive.
func (d *Directory) visible(h *holding, atMs float64) bool {
	return atMs < h.published+d.rules.TTLMs && atMs < h.withdrawn
}

// findEntry returns an instance's entry on a node, or none.
func (d *Directory) findEntry(n, instance int32) int32 {
	for e := d.nodes[n].first; e != none; e = d.entries[e].next {
		if d.entries[e].data.instance == instance {
			return e
		}
	}
	return none
}

// ensureEntry returns an instance's holding on a node, adding it if needed.
func (d *Directory) ensureEntry(n, instance int32) *holding {
	e := d.findEntry(n, instance)
	if e == none {
		e = d.addEntry(n, holding{instance: instance, published: math.Inf(-1), withdrawn: math.Inf(1)})
	}
	return &d.entries[e].data
}

// span returns the nodes that cover exactly blocks [from, to) of hashes, splitting nodes at both ends. It creates
// missing nodes if create is set, and otherwise stops at the first gap. On its way it merges nodes that no longer
// differ, which keeps paths short.
func (d *Directory) span(hashes []uint64, from, to int32, create bool) []int32 {
	nodes := d.scratch[:0]
	at := d.tailAt(hashes, from)
	for b := d.nodes[at].hi; b < to; b = d.nodes[at].hi { // each step goes on from node at, which ends before block b
		end := to
		if b < from { // stop at from first, so that a node begins there
			end = from
		}
		k, same := d.follow(at, hashes, end) // the child k, or 0, matches the hashes up to block same
		switch {
		case k != 0:
			mayMerge := b != from && at != root && d.nodes[at].children == 1 // the boundary at from must stay
			if mayMerge && d.merge(at, k) && b > from {                      // node at has become part of node k
				nodes = nodes[:len(nodes)-1]
			}
			if same < d.nodes[k].hi {
				k = d.cut(k, same)
			}
		case create:
			k = d.addNode(at, hashes, b, end)
			*d.tailSlot(hashes, end) = k
		default:
			d.scratch = nodes
			return nodes
		}
		if b >= from {
			nodes = append(nodes, k)
		}
		at = k
	}
	d.scratch = nodes
	return nodes
}

// tailSlot returns the place in tails for a node that ends after so many blocks. Collisions overwrite it.
func (d *Directory) tailSlot(hashes []uint64, blocks int32) *int32 {
	return &d.tails[d.hashAt(hashes, blocks-1)%tailSlots]
}

// tailAt returns the node from which a walk to the given block can start. That is the node that ends there, if the same
// request has just added it as a single block. Otherwise it is the root.
func (d *Directory) tailAt(hashes []uint64, blocks int32) int32 {
	if blocks == 0 || d.trimmed {
		return root
	}
	n := *d.tailSlot(hashes, blocks)
	nd := &d.nodes[n]
	isLastBlock := nd.hi == blocks && nd.len() == 1 && nd.children == 0
	// The same backing array means the same request, so no hashes need to be compared.
	if isLastBlock && &nd.hashes[0] == &hashes[0] {
		return n
	}
	return root
}

// cut splits node n at block m, and returns the new node for the blocks before m. Windows and states stay with the
// later part. The earlier part counts as more recently used, so that the end of a run is evicted before its beginning.
func (d *Directory) cut(n, m int32) int32 {
	return d.split(n, m, func(high, low int32) {
		d.entries[low].data.resumes = false
		d.entries[low].data.stateBlocks = 0
		if h := &d.entries[high].data; h.host {
			d.pushAfter(&d.hosts[h.instance].recent, high, low)
		}
	})
}

// merge joins a node and its only child if [Directory.cut] would give exactly these two again.
func (d *Directory) merge(parent, child int32) bool {
	low := d.nodes[parent].first
	high := d.nodes[child].first
	for ; low != none && high != none; low, high = d.entries[low].next, d.entries[high].next {
		h := d.entries[high].data
		h.resumes = false
		h.stateBlocks = 0
		// The entries must be equal, and host copies must be neighbours in the LRU order.
		if h != d.entries[low].data || h.host && d.entries[high].newer != low {
			return false
		}
	}
	if low != high { // one node has more entries
		return false
	}
	for e := d.nodes[parent].first; e != none; e = d.entries[e].next {
		if h := &d.entries[e].data; h.host {
			d.unlink(&d.hosts[h.instance].recent, e)
		}
	}
	d.join(child)
	return true
}

// sweep drops expired and withdrawn entries whenever the tree has doubled since the last sweep.
func (d *Directory) sweep(atMs float64) {
	if live := len(d.nodes) - len(d.freeNodes); live < 2*d.swept+1024 { // a small tree is not worth a sweep
		return
	}
	for n := range d.nodes {
		for e := d.nodes[n].first; e != none; {
			next := d.entries[e].next
			if h := &d.entries[e].data; !h.hasCopy() && !d.visible(h, atMs) {
				d.forget(int32(n), e)
			}
			e = next
		}
	}
	d.swept = len(d.nodes) - len(d.freeNodes)
}
