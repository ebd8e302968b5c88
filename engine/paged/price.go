package paged

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// price describes a pass to the latency model (docs/design/schedulers.md 9).
func (r *Rank) price(st *step, p *engine.Pass) {
	c := &p.Cost
	r.decodePass(st.decoded, c)
	p.Index, p.Continued, p.Tokens = r.pass, st.decoded, st.decoded
	for i := range st.wasted {
		r.addPrefill(&st.wasted[i], c)
	}
	for i := range st.chunks {
		k := &st.chunks[i]
		q := r.requests[k.slot]
		p.Tokens += int(k.n)
		yields := q.yields()
		if yields {
			c.Sampled++
		}
		prefills := r.addPrefill(k, c)
		decodes := yields && (!prefills || q.outputs > 0)
		if r.recomputeIsPrefill {
			decodes = !prefills && (yields || k.n > 0)
		}
		if decodes || yields && r.bursts {
			c.AddVerify(int64(1+k.drafts), int64(k.before+k.n))
		}
	}
}

// addPrefill adds the part of a chunk that costs prefill time, and reports whether there is one.
func (r *Rank) addPrefill(k *chunk, c *latency.Pass) bool {
	q := r.requests[k.slot]
	n := k.n
	switch {
	case !r.recomputeIsPrefill:
		n = k.promptTokens(q)
	case q.pastPrefill, r.verifies && k.drafts > 0, n == 1 && k.before >= q.prompt:
		n = 0
	}
	if n > 0 {
		c.AddPrefill(int64(n), int64(k.before))
	}
	return n > 0
}

// decodePass describes a pass in which n requests decode and nothing else happens.
func (r *Rank) decodePass(n int, c *latency.Pass) {
	*c = latency.Pass{}
	c.DecodeSeqs, c.DecodeNew, c.Sampled = int64(n), int64(n), int64(n)
	c.DecodeContext, c.DecodeLongest = r.dec.context, r.dec.longest()
	c.PoolTokens = int64(r.kv.size()+r.nullBlocks) * int64(r.blockSize)
}
