package kvcache

import "slices"

// A checkpoint is a Mamba state that the kernel saves inside a chunk. In vLLM 0.35 it is an entry of the request's
// table. Since 0.36 it is detached: its blocks are in no table, and become evictable as soon as the pass is
// scheduled (MambaManager.prepare_prefill_checkpoint).

// detachedCheckpoint is a checkpoint of the pass being scheduled.
type detachedCheckpoint struct {
	owner *Table
	set   int32 // its copies in [resumeBlocks]
}

// checkpoint returns the position of a chunk's checkpoint, or 0 if it has none. Only a chunk that starts at a block
// boundary can have one. The position is the last boundary inside the chunk or, under vLLM 0.36 without a retention
// interval, the last boundary inside the prompt (docs/design/hybrid.md 4).
func (g *Groups) checkpoint(spec *groupSpec, t *Table, c Chunk) int {
	at := (c.End - 1) / spec.size * spec.size
	wanted := c.End >= c.Last || g.Retention != 0 // 0.35: the last chunk of a prefill, or any under a retention interval
	if g.DetachedCheckpoints {                    // MambaManager._select_prefill_checkpoint
		if g.Retention == 0 {
			at = (t.prompt - 1) / spec.size * spec.size
		}
		wanted = at < c.End && c.Start+1 < c.Last // the chunk covers it, and more than one token is left to prefill
	}
	if wanted && at > c.Start && c.Start%spec.size == 0 {
		return at
	}
	return 0
}

// cacheDetached registers the checkpoint for which [Groups.Grow] has taken blocks.
func (g *Groups) cacheDetached(specIndex int, t *Table) {
	spec := &g.specs[specIndex]
	r := &t.rows[specIndex]
	i := r.checkpoint/spec.size - 1
	r.checkpoint = 0
	set := g.addSet(specIndex, t, i)
	spec.detached = append(spec.detached, detachedCheckpoint{t, set})
	if g.watched() {
		g.noteResumable(specIndex, t, i, set, true)
	}
}

// dropDetached frees the checkpoint of a request that is preempted from the pass that would compute it.
func (g *Groups) dropDetached(spec *groupSpec, t *Table) {
	i := slices.IndexFunc(spec.detached, func(d detachedCheckpoint) bool { return d.owner == t })
	if i < 0 {
		return
	}
	set := spec.detached[i].set
	spec.detached = slices.Delete(spec.detached, i, i+1)
	first := set << g.resume.shift // the number of the set's first copy
	clear(g.resume.uses[first:][:spec.groups])
	g.resume.unlink(set)
	g.noteDropped(first)
	g.pool.Shrink(int32(spec.groups))
}

// End ends the scheduling of a pass. It releases the detached checkpoints, group by group.
func (g *Groups) End() {
	for i := range g.specs {
		spec := &g.specs[i]
		if len(spec.detached) == 0 {
			continue
		}
		for group := range int32(spec.groups) {
			for _, d := range spec.detached {
				g.releaseCopies([]int32{d.set<<g.resume.shift + group}, 1)
			}
		}
		spec.detached = spec.detached[:0]
	}
}
