package kvcache

// A model with sliding windows or Mamba states can go on from a prefix only if its windows and states at the end of
// that prefix were stored too. vLLM 0.35's OffloadingConnector stores them at the same few positions as the GPU's cache
// (offloading/store_triggers/candidates.py).

// Resume records that an instance has stored the windows and states at the end of the first blocks of hashes. In host
// memory they take the room of size blocks, and are evicted together with the last block of that prefix.
func (d *Directory) Resume(instance int32, hashes []uint64, blocks, size int32, atMs float64) {
	d.resume(instance, hashes, blocks, size, atMs)
}

// resume is [Directory.Resume]. It returns the blocks of room that it took in host memory.
func (d *Directory) resume(instance int32, hashes []uint64, blocks, size int32, atMs float64) (added int32) {
	// last returns the instance's holding on the last of the blocks, or a blank one if it has none.
	last := func() *holding {
		if nodes := d.span(hashes, blocks-1, blocks, false); len(nodes) > 0 {
			if e := d.findEntry(nodes[0], instance); e != none {
				return &d.entries[e].data
			}
		}
		return new(holding)
	}
	memory := &d.hosts[instance]
	if h := last(); h.host && h.stateBlocks == 0 { // the block is in host memory, but its states are not yet
		d.evictFromHost(instance, int32(max(0, memory.used+int64(size)-memory.size)), atMs)
	}
	h := last() // eviction may have moved or dropped it
	if h.host && h.stateBlocks == 0 && memory.used+int64(size) <= memory.size {
		h.stateBlocks = size
		memory.used += int64(size)
		added = size
	}
	h.resumes = h.device
	return added
}

// Resumable shortens the result of [Directory.Find] so that it ends at a block after which the source has the windows
// and states. It searches from the back, and drops the sources that have no such block.
func (d *Directory) Resumable(found []Source, instance int32, hashes []uint64) []Source {
	var stack [16]piece
	for ; len(found) > 0; found = found[:len(found)-1] {
		s := &found[len(found)-1]
		holder := s.Holder(instance)
		pieces := d.pieces(stack[:0], hashes, s.From, s.From+s.Blocks)
		for i := len(pieces) - 1; i >= 0; i-- {
			p := pieces[i]
			h := &d.entries[d.findEntry(p.node, holder)].data
			hasStates := h.stateBlocks > 0 || !s.Host && h.resumes // in host memory, or on a remote device
			if p.hi == d.nodes[p.node].hi && hasStates {           // states lie only at the end of a node
				s.Blocks = p.hi - s.From
				return found
			}
		}
	}
	return found
}
