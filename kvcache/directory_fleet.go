package kvcache

import "math"

// These methods follow the changes of a fleet: instances are added, lose their memory, or leave.

// Grow adds n instances, each with hostBlocks blocks of host memory.
func (d *Directory) Grow(n, hostBlocks int) {
	for range n {
		h := host{size: int64(hostBlocks)}
		h.init()
		d.hosts = append(d.hosts, h)
	}
}

// Wipe clears the device and host memory of instances [from, to), as in a crash. The other instances still see their
// entries until [Directory.Withdraw].
func (d *Directory) Wipe(from, to int32) {
	d.entriesOf(from, to, func(_, e int32) {
		h := &d.entries[e].data
		h.device = false
		h.host = false
		h.resumes = false
		h.pins = 0
		h.stateBlocks = 0
	})
	for i := from; i < to; i++ {
		d.hosts[i].used = 0
		d.hosts[i].init()
	}
}

// Withdraw removes all entries of instances [from, to), which must have no host copies.
func (d *Directory) Withdraw(from, to int32, atMs float64) {
	d.entriesOf(from, to, func(n, e int32) {
		d.entries[e].data.withdrawn = math.Inf(-1) // invisible at once, without the usual delay
		d.withdrawEntry(n, e, atMs)
	})
}

// entriesOf visits the entries of a range of instances; visit may forget its entry.
func (d *Directory) entriesOf(from, to int32, visit func(node, entry int32)) {
	for n := range d.nodes {
		for e := d.nodes[n].first; e != none; {
			next := d.entries[e].next
			if i := d.entries[e].data.instance; from <= i && i < to {
				visit(int32(n), e)
			}
			e = next
		}
	}
}
