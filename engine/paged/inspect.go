package paged

import (
	"slices"

	"github.com/reprise-sim/reprise/engine"
)

// Shares implements [engine.Inspector]. Call it directly after Schedule.
func (b *batch) Shares(dst []engine.Share) []engine.Share {
	p := b.pass - 1
	if b.oneByOne() { // there is no decode set, so the chunks are the whole pass
		return b.Chunks(dst)
	}
	for s := b.running.head; s != none; s = b.requests[s].next {
		q := b.requests[s]
		i := slices.IndexFunc(b.step.chunks, func(k chunk) bool { return k.slot == s })
		switch {
		case i >= 0: // it got a chunk
			dst = append(dst, b.share(b.step.chunks[i]))
		case q.state == decoding && q.joinPass <= p, q.state == finishing && q.lastToken == p:
			// It decoded in pass p as part of the decode set, perhaps for the last time.
			dst = append(dst, engine.Share{Row: q.row, New: 1, Before: q.computedAt(p+1) - 1, Yields: true})
		}
	}
	return dst
}

// Chunks implements [engine.ChunkLister]. Call it directly after Schedule.
func (b *batch) Chunks(dst []engine.Share) []engine.Share {
	for _, k := range b.step.chunks {
		dst = append(dst, b.share(k))
	}
	return dst
}

func (b *batch) share(k chunk) engine.Share {
	q := b.requests[k.slot]
	return engine.Share{Row: q.row, New: k.n, Before: k.before, Yields: q.lastToken == b.pass-1, Drafts: k.drafts}
}
