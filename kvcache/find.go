package kvcache

import "github.com/reprise-sim/reprise/internal/base/tier"

// Tier is a level of the KV cache.
type Tier = tier.Tier

// The tiers of a [Source].
const (
	HostTier   = tier.Host
	StoreTier  = tier.Store
	RemoteTier = tier.Remote
)

// Source is a place from which a run of blocks can be loaded.
type Source struct {
	Host   bool  // the instance's own host memory
	Store  bool  // the shared store that the instance uses
	Owner  int32 // the remote instance, if neither is set
	From   int32 // first block
	Blocks int32
}

// Tier returns the tier that holds the blocks.
func (s Source) Tier() Tier {
	switch {
	case s.Host:
		return HostTier
	case s.Store:
		return StoreTier
	}
	return RemoteTier
}

// Holder returns the instance that holds the blocks: the remote owner, or else finder, which looked for them.
func (s Source) Holder(finder int32) int32 {
	if s.Host || s.Store {
		return finder
	}
	return s.Owner
}

// piece is the part of a block sequence that lies on one node.
type piece struct{ node, lo, hi int32 }

// pieces returns the existing nodes along blocks [from, limit) of hashes, without splitting any. It appends to buf.
func (d *Directory) pieces(buf []piece, hashes []uint64, from, limit int32) []piece {
	at := root
	for b := int32(0); b < limit; {
		k, end := d.follow(at, hashes, limit)
		if k == 0 {
			break
		}
		nd := &d.nodes[k]
		if end > from {
			buf = append(buf, piece{k, max(b, from), end})
		}
		if end < nd.hi {
			break
		}
		b = end
		at = k
	}
	return buf
}

// Prefix stores in dst, by instance, how many leading blocks of hashes the meta store (the global index) lists at atMs,
// up to limit. It returns the length of the longest prefix in which every block has some owner.
func (d *Directory) Prefix(dst []int32, hashes []uint64, limit int32, atMs float64) (any int32) {
	clear(dst)
	at := root
	for b := int32(0); b < limit && any == b; { // any falls behind b at a node without a visible owner
		k, end := d.follow(at, hashes, limit)
		if k == 0 {
			break
		}
		nd := &d.nodes[k]
		for e := nd.first; e != none; e = d.entries[e].next {
			h := &d.entries[e].data
			if !d.visible(h, atMs) {
				continue
			}
			any = end
			if dst[h.instance] == b { // this instance has all blocks before the node
				dst[h.instance] = end
			}
		}
		if end < nd.hi {
			break
		}
		b = end
		at = k
	}
	return any
}

// Finder configures how an instance looks for blocks that are not on its device.
type Finder struct {
	Instance int32
	Host     bool // search its host memory
	Remote   bool // search other instances
	// With Remote, Usable reports whether an owner can serve a fetch, and Backlog returns the
	// duration of its pending transfers.
	Usable  func(owner int32) bool
	Backlog func(owner int32) float64
}

// Find lists the sources of blocks [from, limit) of hashes at atMs, up to the first block that has
// none. Local host memory comes first. Otherwise it picks the instance with the longest run from
// that block, then the least backlog, then the lowest id. A remote run ends before a block that is
// in local host memory (docs/design/buckets.md 6).
func (d *Directory) Find(dst []Source, f *Finder, hashes []uint64, from, limit int32, atMs float64) []Source {
	var stack [16]piece
	pieces := d.pieces(stack[:0], hashes, from, limit)
	for i := 0; i < len(pieces); {
		next := from
		if len(dst) > 0 {
			next = end(dst)
		}
		if pieces[i].lo != next { // a gap after the last source
			break
		}
		n := 0 // pieces of this source
		s := Source{From: pieces[i].lo}
		if d.inHost(pieces[i].node, f) {
			for s.Host = true; i+n < len(pieces) && d.inHost(pieces[i+n].node, f); n++ {
				s.Blocks = pieces[i+n].hi - s.From
			}
		} else if f.Remote {
			s.Owner, n = d.bestOwner(pieces[i:], f, atMs)
			if n > 0 {
				s.Blocks = pieces[i+n-1].hi - s.From
			}
		}
		if n == 0 {
			break
		}
		dst = append(dst, s)
		i += n
	}
	return dst
}

// end returns the block after the last source.
func end(found []Source) int32 {
	last := found[len(found)-1]
	return last.From + last.Blocks
}

// inHost reports whether a node is in the finder's own host memory.
func (d *Directory) inHost(n int32, f *Finder) bool {
	e := d.findEntry(n, f.Instance)
	return f.Host && e != none && d.entries[e].data.host
}

// bestOwner returns the best instance to fetch from and how many leading pieces it holds, 0 if none.
func (d *Directory) bestOwner(pieces []piece, f *Finder, atMs float64) (best int32, most int) {
	var backlog float64
	for e := d.nodes[pieces[0].node].first; e != none; e = d.entries[e].next {
		o := d.entries[e].data.instance
		if o == f.Instance || !f.Usable(o) {
			continue
		}
		n := d.piecesHeldBy(pieces, o, f, atMs)
		b := f.Backlog(o)
		winsTie := b < backlog || b == backlog && o < best
		ties := n > 0 && n == most
		if n > most || ties && winsTie {
			best = o
			most = n
			backlog = b
		}
	}
	return best, most
}

// piecesHeldBy counts the leading pieces that the meta store lists for an owner, up to one in the finder's host memory.
func (d *Directory) piecesHeldBy(pieces []piece, owner int32, f *Finder, atMs float64) int {
	for i, p := range pieces {
		e := d.findEntry(p.node, owner)
		if e == none || !d.visible(&d.entries[e].data, atMs) || d.inHost(p.node, f) {
			return i
		}
	}
	return len(pieces)
}

// Holds counts the leading blocks among [from, to) of hashes that an instance really holds, either
// fully computed on its device or in host memory.
func (d *Directory) Holds(instance int32, hashes []uint64, from, to int32) int32 {
	var stack [16]piece
	at := from
	for _, p := range d.pieces(stack[:0], hashes, from, to) {
		e := d.findEntry(p.node, instance)
		if p.lo != at || e == none || !d.entries[e].data.hasCopy() {
			break
		}
		at = p.hi
	}
	return at - from
}

// InHost counts the leading blocks among [from, to) of hashes that are in an instance's host memory.
func (d *Directory) InHost(instance int32, hashes []uint64, from, to int32) int32 {
	var stack [16]piece
	at := from
	f := Finder{Instance: instance, Host: true}
	for _, p := range d.pieces(stack[:0], hashes, from, to) {
		if p.lo != at || !d.inHost(p.node, &f) {
			break
		}
		at = p.hi
	}
	return at - from
}
