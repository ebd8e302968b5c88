package kvcache

// ExtendInHost lengthens each instance's cached prefix of hashes by the blocks that follow it in the instance's host
// memory. prefix has the length on each instance's device, in blocks, and extended receives the results. If the first
// block after a prefix is still on the device, that length is merely out of date, and is not extended.
func (d *Directory) ExtendInHost(prefix, extended []int32, hashes []uint64) {
	copy(extended, prefix)
	var stack [16]piece
	for _, p := range d.pieces(stack[:0], hashes, 0, d.blocksIn(hashes)) { // a piece is the part [lo, hi) on one node
		for e := d.nodes[p.node].first; e != none; e = d.entries[e].next {
			h := &d.entries[e].data
			at := extended[h.instance]
			continues := h.host && p.lo <= at && at < p.hi
			if continues && (!h.device || at > prefix[h.instance]) { // the device matters only for the first added block
				extended[h.instance] = p.hi
			}
		}
	}
}

// Arrived counts the leading blocks of a source that an instance has stored or used on its device at or after sinceMs.
// If resumable is set, the count is cut back to the last block after which windows and states were stored too.
func (d *Directory) Arrived(instance int32, hashes []uint64, s Source, sinceMs float64, resumable bool) (blocks int32) {
	var stack [16]piece
	at := s.From
	for _, p := range d.pieces(stack[:0], hashes, s.From, s.From+s.Blocks) {
		e := d.findEntry(p.node, instance)
		if p.lo != at || e == none {
			break
		}
		h := &d.entries[e].data
		if !h.device || h.published < sinceMs {
			break
		}
		at = p.hi
		if !resumable || h.resumes && at == d.nodes[p.node].hi { // states lie only at the end of a node
			blocks = at - s.From
		}
	}
	return blocks
}
