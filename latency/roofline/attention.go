package roofline

import (
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/kernel"
	"github.com/reprise-sim/reprise/latency/work"
)

// attention holds the precomputed coefficients that price attention for one group of layers. They
// are in ms and include the layer count and calibration factors.
type attention struct {
	window, heads     int
	keyBytes, perHead float64 // for grouped-query decodes: bytes of a key and value; 1 / KV heads
	context, decode   rate
	rereads           float64 // times that decodes read the cache in a mixed pass
	expand, absorb    product
	index, state      rate
	queryShards       int // see [work.Sums.IndexPairs]
}

// rate is a [work.Rate] with the costs from its law.
type rate struct {
	work.Rate
	law *kernel.Law
	// Cost of a launch, a FLOP and a byte in ms over all layers: calibrated, then at peak speed.
	launch, flop, byte   float64
	leastFLOP, leastByte float64
	unsplit              float64 // calibrated [kernel.Law.UnsplitMs] of a key, over all layers
}

// product prices a GEMM as a function of its row count.
type product struct {
	rest                      float64 // launch time, calibrated
	compute, weights, rows    float64 // compute per row; weight reads; memory time per row
	side                      float64 // per row, calibrated
	computeFactor, readFactor float64
	computeLimit, readLimit   float64 // efficiencies, which convert the terms to peak-speed times
	on                        bool
}

// compile precomputes the coefficients for a group of layers.
func (m *Model) compile(r *work.Rates) attention {
	a := attention{window: r.Window, heads: r.Heads, rereads: 1, queryShards: r.QueryShards}
	times := float64(r.Times)
	if r.State.Class == work.LinearState {
		a.state = m.compileRate(&r.State, times)
		return a
	}
	a.context = m.compileRate(&r.Context, times)
	a.decode = m.compileRate(&r.Decode, times)
	a.rereads = r.Rereads
	if r.Shards > 1 { // keyBytes is a share of a key, but each shard pays for whole tiles
		a.decode.law = new(*a.decode.law)
		a.decode.law.Ramp *= float64(r.Shards)
	}
	if r.Decode.Class == work.DecodeAttention {
		a.keyBytes, a.perHead = r.Decode.ReadBytes, 1/float64(r.KVHeads)
		headSize := a.keyBytes * a.perHead / (2 * r.Decode.Format.Bytes) // over the shards of the context
		a.decode.unsplit = times * m.factors[Decode] * a.decode.law.UnsplitMs * headSize
	}
	if r.Index.Class == work.IndexScore {
		a.index = m.compileRate(&r.Index, times)
	}
	if r.UpN > 0 {
		a.expand = m.compileProduct(r, times)
		a.absorb = a.expand
	}
	return a
}

func (m *Model) compileRate(r *work.Rate, times float64) rate {
	law := m.laws[lawKey{r.Class, r.Format.Name, r.Family}]
	factor := m.factors[groupOf[r.Class]]
	flop, read := times*1e3/m.gpu.Peak((&work.Op{Class: r.Class, Format: r.Format}).Unit()), times*1e3/m.gpu.Bandwidth
	return rate{
		Rate: *r, law: law, launch: times * m.factors[setupGroup(r.Class)] * law.LaunchMs, leastFLOP: flop, leastByte: read,
		flop: flop * factor * inverse(law.Compute), byte: read * factor * inverse(law.Memory),
	}
}

// inverse returns 1/v, or 0 for a disabled term.
func inverse(v float64) float64 {
	if v == 0 {
		return 0
	}
	return 1 / v
}

// ms prices the effective work (paidFLOPs, paidBytes). The actual work at peak speed is a lower bound.
func (r *rate) ms(flops, bytes, paidFLOPs, paidBytes float64) float64 {
	return max(r.launch+kernel.Overlap(r.flop*paidFLOPs, r.byte*paidBytes), r.leastFLOP*flops, r.leastByte*bytes)
}

// bytes returns the memory traffic for tokens that are read and for new tokens.
func (r *rate) bytes(reads, tokens float64) float64 {
	return float64((r.ReadBytes+r.ReadMoved)*reads) + float64(r.TokenBytes*tokens)
}

// compileProduct precomputes the up-projection of latent attention.
func (m *Model) compileProduct(r *work.Rates, times float64) product {
	law := m.laws[lawKey{work.GEMM, r.Up.Name, ""}]
	one, two := work.GEMMOp(r.Up, 32, r.UpN, r.UpK), work.GEMMOp(r.Up, 64, r.UpN, r.UpK)
	t, u := law.Terms(&one, &m.gpu), law.Terms(&two, &m.gpu)
	perRow := (u.Memory - t.Memory) / 32
	return product{
		on: true, rest: times * m.factors[Rest] * t.Launch, side: times * m.factors[Activations] * t.Side / 32,
		compute: times * t.Compute / 32, rows: times * perRow, weights: times * (t.Memory - float64(32*perRow)),
		computeFactor: m.factors[Compute], readFactor: m.factors[Memory], computeLimit: law.Compute, readLimit: law.Memory,
	}
}

// ms returns the price of the product with n rows.
func (p *product) ms(n float64) float64 {
	if !p.on || n <= 0 {
		return 0
	}
	rows := max(n, 16)
	c, b := p.compute*rows, p.weights+float64(p.rows*rows)
	both := kernel.Overlap(c, b)
	ms := p.rest + float64(p.side*n) + float64(p.computeFactor*(c*c/both)) + float64(p.readFactor*(b*b/both))
	return max(ms, p.computeLimit*c, p.readLimit*b)
}

// attentionMs returns the price of all operators that read the KV cache.
func (m *Model) attentionMs(s *work.Sums) float64 {
	ms := 0.0
	if s.Tokens() == 0 {
		return ms
	}
	if m.tables != nil {
		if measured, _, ok := m.measuredAttention(*s); ok {
			return measured
		}
	}
	for i := range m.attention {
		ms += m.attention[i].ms(s)
	}
	return ms
}

// measuredAttention returns the measured attention time over all layers, if available.
func (m *Model) measuredAttention(s work.Sums) (ms float64, from latency.Provenance, ok bool) {
	if m.d.Layout.DCP > 1 { // the tables time an undivided context
		return 0, from, false
	}
	ms, from, ok = m.tables.Attention(&s)
	return ms * float64(m.d.Model.Depth()), from, ok
}

// ms returns the price of a group of layers.
func (a *attention) ms(s *work.Sums) float64 {
	if r := &a.state; r.law != nil {
		flops, bytes := r.TokenFLOPs*s.Tokens(), r.SequenceBytes*s.States()
		return r.ms(flops, bytes, flops, bytes)
	}
	in, ms := s.Within(a.window), 0.0
	reads := in.Decode
	if r := &a.context; s.PrefillNew > 0 {
		bytes, paid := r.bytes(in.Prefill, s.PrefillNew), r.law.Pairs(in.Pairs, s.PrefillNew, s.Deepest(a.window), a.heads)
		ms += r.ms(r.PairFLOPs*in.Pairs, bytes, r.PairFLOPs*paid, bytes) + a.expand.ms(in.Prefill)
		reads *= a.rereads
	}
	if s.DecodeNew > 0 {
		ms += a.decodeMs(s, s.DecodePairs(in.Decode), in.Decode, reads, s.Longest(a.window)) + a.absorb.ms(s.DecodeNew)
	}
	if r := &a.index; r.law != nil {
		flops, bytes := r.PairFLOPs*s.IndexPairs(a.queryShards, a.window), r.bytes(s.PrefillBefore+s.PrefillNew+s.DecodeContext, 0)
		ms += r.ms(flops, bytes, flops, bytes)
	}
	return ms
}

// decodeMs returns the price of the kernel in which the decodes of s form so many pairs with so many keys,
// longest of them in one sequence. It reads some keys more than once if reads is larger. The contexts in s
// are ignored.
func (a *attention) decodeMs(s *work.Sums, pairs, keys, reads, longest float64) float64 {
	r := &a.decode
	flops, bytes := r.PairFLOPs*pairs, r.bytes(reads, s.DecodeNew)
	paid := bytes + float64(a.keyBytes*r.law.ExtraKeys(keys, s.DecodeSeqs, longest, a.perHead))
	ms := r.launch + kernel.Overlap(r.flop*flops, r.byte*paid)
	if r.leastFLOP*flops > ms || r.leastByte*bytes > ms { // rare, and a branch is faster than max
		ms = r.ms(flops, bytes, flops, paid)
	}
	return r.atLeastUnsplit(ms, s, longest)
}

// atLeastUnsplit raises the price of decodes that verify draft tokens to that of their longest sequence on one processor.
func (r *rate) atLeastUnsplit(ms float64, s *work.Sums, longest float64) float64 {
	if r.unsplit > 0 && s.DecodeNew > s.DecodeSeqs {
		return max(ms, r.launch+float64(r.unsplit*longest))
	}
	return ms
}
