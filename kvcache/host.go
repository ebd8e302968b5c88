package kvcache

import (
	"math"
	"slices"
)

// host is one instance's host memory, an LRU cache of blocks. Its content is the directory's entries of that instance
// that have holding.host set. Exactly those are in recent, and used counts their blocks and states.
type host struct {
	recent list
	used   int64 // a store can hold more blocks of one token than 32 bits count
	size   int64
}

func (h *host) init() { h.recent.init() }

// HostUsed returns the number of blocks in an instance's host memory.
func (d *Directory) HostUsed(instance int32) int32 { return int32(d.hosts[instance].used) }

// Keep copies blocks [from, to) of hashes from an instance's device to its host memory, last block
// first, and marks existing copies as recently used. It evicts the least recently used unpinned
// blocks to make room, and skips what still does not fit.
func (d *Directory) Keep(instance int32, hashes []uint64, from, to int32, atMs float64) {
	h := &d.hosts[instance]
	if h.size == 0 {
		return
	}
	for to > from {
		nodes := d.span(hashes, from, to, false) // look again each time, since eviction may split nodes
		n := nodes[len(nodes)-1]
		to = d.nodes[n].lo
		d.keep(instance, n, atMs)
	}
}

// Offer is [Directory.Keep] for the first n blocks of hashes, but skips those that the device does not have. It calls
// copied for each run that the host memory lacked.
func (d *Directory) Offer(instance int32, hashes []uint64, n int32, atMs float64, copied func(from, to int32)) {
	h := &d.hosts[instance]
	if h.size == 0 {
		return
	}
	var lacking [][2]int32
	for _, node := range slices.Backward(d.span(hashes, 0, n, false)) {
		switch e := d.findEntry(node, instance); {
		case e == none:
		case d.entries[e].data.host:
			d.refresh(h, e)
		case d.entries[e].data.device:
			lacking = append(lacking, [2]int32{d.nodes[node].lo, d.nodes[node].hi})
		}
	}
	for _, run := range lacking {
		d.Keep(instance, hashes, run[0], run[1], atMs)
		copied(run[0], run[1])
	}
	if lacking != nil { // restore the order, in which the end of a prefix is evicted first
		d.touch(instance, hashes, n)
	}
}

// keep copies the blocks of node n, on which the instance has an entry, to its host memory. It returns the node that
// has the copy, or none. If only the first blocks fit, they are split off as that node, and n keeps the rest.
func (d *Directory) keep(instance, n int32, atMs float64) (kept int32) {
	h := &d.hosts[instance]
	e := d.findEntry(n, instance)
	if d.entries[e].data.host {
		d.refresh(h, e)
		return n
	}
	blocks := int64(d.nodes[n].len())
	if over := h.used + blocks - h.size; over > 0 {
		d.evictFromHost(instance, int32(over), atMs)
	}
	room := h.size - h.used
	if room == 0 {
		return none
	}
	if room < blocks { // keep the first blocks, since LRU would evict the run's own end first
		n = d.cut(n, d.nodes[n].lo+int32(room))
		e = d.findEntry(n, instance)
	}
	d.entries[e].data.host = true
	h.used += min(room, blocks)
	d.push(&h.recent, e)
	return n
}

// Put is [Directory.Keep] for blocks that need not be on the device; those that are not get published. added counts the
// blocks that were new to the host memory. again counts those among them that had been evicted, but were still listed.
func (d *Directory) Put(instance int32, hashes []uint64, from, to int32, atMs float64) (added, again int32) {
	for to > from {
		nodes := d.span(hashes, from, to, true)
		n := nodes[len(nodes)-1]
		to = d.nodes[n].lo
		was := *d.ensureEntry(n, instance) // the state before the copy
		kept := d.keep(instance, n, atMs)
		if kept != none && !was.host {
			added += d.nodes[kept].len()
			if d.visible(&was, atMs) {
				again += d.nodes[kept].len()
			}
		}
		if kept != none && !was.device {
			h := d.ensureEntry(kept, instance)
			h.published = atMs
			h.withdrawn = math.Inf(1)
			d.notify(Change{AtMs: atMs, Instance: instance, Words: hashes, Lo: to, Hi: d.nodes[kept].hi, Publish: true})
		}
		if kept != n && !was.device && !d.visible(&was, atMs) { // the part that did not fit needs no entry
			d.forget(n, d.findEntry(n, instance))
		}
	}
	return added, again
}

// touch marks the host copies among the first n blocks of hashes as used, last block first.
func (d *Directory) touch(instance int32, hashes []uint64, n int32) {
	h := &d.hosts[instance]
	if h.used == 0 {
		return
	}
	nodes := d.span(hashes, 0, n, false)
	for i := len(nodes) - 1; i >= 0; i-- {
		if e := d.findEntry(nodes[i], instance); e != none && d.entries[e].data.host {
			d.refresh(h, e)
		}
	}
}

// refresh marks an entry as most recently used.
func (d *Directory) refresh(h *host, e int32) {
	d.unlink(&h.recent, e)
	d.push(&h.recent, e)
}

// evictFromHost evicts up to n unpinned blocks from an instance's host memory, least recently used
// first.
func (d *Directory) evictFromHost(instance, n int32, atMs float64) {
	h := &d.hosts[instance]
	for e := h.recent.oldest; e != none && n > 0; {
		next := d.entries[e].newer
		if d.entries[e].data.pins == 0 {
			nd := d.entries[e].node
			extra := d.entries[e].data.stateBlocks // windows and states leave with the node's last block
			if most := max(1, n-extra); d.nodes[nd].len() > most {
				d.cut(nd, d.nodes[nd].hi-most) // evict only the end of the run, which stays node nd with entry e
			}
			n -= d.nodes[nd].len() + extra
			h.used -= int64(d.nodes[nd].len() + extra)
			d.unlink(&h.recent, e)
			d.entries[e].data.host = false
			d.entries[e].data.stateBlocks = 0
			if !d.entries[e].data.device {
				d.withdrawEntry(nd, e, atMs)
			}
		}
		e = next
	}
}

// Pin protects the host copies among blocks [from, to) of hashes from eviction during a load.
func (d *Directory) Pin(instance int32, hashes []uint64, from, to int32) {
	d.pin(instance, hashes, from, to, 1)
}

// Unpin undoes a Pin.
func (d *Directory) Unpin(instance int32, hashes []uint64, from, to int32) {
	d.pin(instance, hashes, from, to, -1)
}

func (d *Directory) pin(instance int32, hashes []uint64, from, to, by int32) {
	for _, n := range d.span(hashes, from, to, false) {
		if e := d.findEntry(n, instance); e != none {
			d.entries[e].data.pins += by
		}
	}
}
