package kvcache

// ExtendInHost lengthens each instance's cached prefix of hashes by the blocks that follow it in the instance's host
// memory. prefix and extended are block counts by instance, and the result goes to extended. The first added block must
// have left the device: if it has not, the given prefix is merely out of date.
func (d *Directory) ExtendInHost(prefix, extended []int32, hashes []uint64) {
	copy(extended, prefix)
	var stack [16]piece
	for _, p := range d.pieces(stack[:0], hashes, 0, d.blocksIn(hashes)) {
		for e := d.nodes[p.node].first; e != none; e = d.entries[e].next {
			h := &d.entries[e].data
			at := extended[h.instance]
			continues := h.host && p.lo <= at && at < p.hi
			if continues && (!h.device || at > prefix[h.instance]) { // only the first added block must have left
				extended[h.instance] = p.hi
			}
		}
	}
}

// Arrived counts the leading blocks of a source that an instance has stored or used on its device at or
// after sinceMs. If resumable is set, the count ends where windows and states were stored too.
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
