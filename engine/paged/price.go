package paged

import (
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/latency"
)

// price describes a pass to the latency model (docs/design/schedulers.md 9). The decode set comes from its sums. Each
// chunk then counts as a prefill, as a decode, or under AISimulate's rules as both.
func (b *batch) price(st *step, p *engine.Pass) {
	c := &p.Cost
	b.decodePass(st.decoded, c)
	p.Index = b.pass
	p.Continued = st.decoded
	p.Tokens = st.decoded
	for i := range st.wasted { // chunks of requests that were then preempted to make room for drafts
		b.addPrefill(&st.wasted[i], c)
	}
	for i := range st.chunks {
		k := &st.chunks[i]
		q := b.requests[k.slot]
		p.Tokens += int(k.n)
		yields := q.yields() // the chunk samples an output token
		if yields {
			c.Sampled++
		}
		prefills := b.addPrefill(k, c)
		// Under AISimulate's rules, a chunk that samples is a decode, unless it is the prefill that yields the first
		// token. Under vLLM's rules (recomputeIsPrefill), any work that is not a prefill is a decode.
		decodes := yields && (!prefills || q.outputs > 0)
		if b.recomputeIsPrefill {
			decodes = !prefills && (yields || k.n > 0)
		}
		// AISimulate's speculation verifies drafts even in the pass that ends a prefill.
		if decodes || yields && b.tokensOnSchedule {
			c.AddVerify(int64(1+k.drafts), int64(k.before+k.n))
		}
	}
}

// addPrefill adds the part of a chunk that costs prefill time, and reports whether there is one.
func (b *batch) addPrefill(k *chunk, c *latency.Pass) bool {
	q := b.requests[k.slot]
	n := k.n
	verifiesDrafts := b.tokensOnCompletion && k.drafts > 0
	oneOutputToken := n == 1 && k.before >= q.prompt
	switch {
	case !b.recomputeIsPrefill: // AISimulate charges only prompt tokens, and recomputes output for free
		n = k.promptTokens(q)
	case q.pastPrefill, verifiesDrafts, oneOutputToken: // these are decodes that were scheduled as chunks
		n = 0
	}
	if n > 0 {
		c.AddPrefill(int64(n), int64(k.before))
		c.AddImages(int64(n), int64(k.before), q.images, q.imageTokens, q.prompt)
	}
	return n > 0
}

// decodePass describes a pass in which n requests decode and nothing else happens. It returns for how many passes
// [latency.Pass.Advance] can extrapolate that description: until the next request fills its sliding window.
func (b *batch) decodePass(n int, c *latency.Pass) (passes int) {
	*c = latency.Pass{Window: b.pricedWindow}
	c.DecodeSeqs = int64(n)
	c.DecodeNew = int64(n)
	c.Sampled = int64(n)
	c.DecodeContext = b.decodes.context
	c.DecodeLongest = b.decodes.longest()
	c.PoolTokens = b.kv.poolTokens()
	return b.decodes.sumWindows(c)
}
