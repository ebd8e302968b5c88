package main

import (
	"cmp"
	"math"
	"strconv"

	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// attention parses a row of grouped-query attention. Zero KV heads means one per query head.
func attention(r *table.Row, class work.Class) benchmarkRow {
	s := work.Shape{
		Heads: r.Int("num_heads"), KVHeads: cmp.Or(r.Int("num_key_value_heads"), r.Int("num_heads")), HeadDim: r.Int("head_dim"),
		Window: max(0, r.OptionalInt("window_size")), Seqs: r.Number("batch_size"), New: r.Number("isl"), Before: r.Number("step"),
	}
	if class == work.DecodeAttention {
		s.New, s.Before = 1, s.New+s.Before-1
	}
	cache := precision.BF16
	if r.Text("kv_cache_dtype") == "fp8" {
		cache = precision.FP8
	}
	o := work.AttentionOp(class, cache, s)
	return benchmarkRow{op: o, family: o.Family(), backend: r.Text("kernel_source"), ms: r.Number("latency")}
}

// powerLaw returns the expected number of distinct experts if expert i is chosen with a probability
// proportional to i^-alpha, capped at 1.
func powerLaw(experts, topK int, exponent string, tokens float64) float64 {
	alpha, err := strconv.ParseFloat(exponent, 64)
	if err != nil {
		panic(err)
	}
	capped, rest := 0, 0.0
	weight := func(i int) float64 { return math.Pow(float64(i+1), -alpha) }
	for i := range experts {
		rest += weight(i)
	}
	for capped < topK && float64(topK-capped)*weight(capped)/rest > 1 {
		rest -= weight(capped)
		capped++
	}
	distinct := float64(capped)
	for i := capped; i < experts; i++ {
		distinct += 1 - math.Pow(1-float64(topK-capped)*weight(i)/rest, tokens)
	}
	return distinct
}

// Dimensions of DeepSeek-V3's latent attention and of the projections that module benchmarks include.
const (
	latentHidden, queryRank, latentRank     = 7168, 1536, 512
	ropeDim, nopeDim, valueDim              = 64, 128, 128
	latentVector                            = latentRank + ropeDim
	bytesOfVector                           = 2 * latentVector
	keyAndValue, wideHead, headOfLatentVect = nopeDim + valueDim, nopeDim + ropeDim + valueDim, 2*latentRank + ropeDim
)

// projections returns the GEMMs around latent attention for t tokens.
func projections(heads, t float64) []work.Op {
	f := precision.BF16
	return []work.Op{
		work.GEMMOp(f, t, queryRank+latentVector, latentHidden),
		work.GEMMOp(f, t, heads*(nopeDim+ropeDim), queryRank),
		work.GEMMOp(f, t, latentHidden, heads*valueDim),
	}
}

// unquantized reports whether weights and cache are bf16. Other formats add quantisation kernels.
func unquantized(r *table.Row) bool {
	return r.Text("gemm_type") == "bfloat16" && r.Text("kv_cache_dtype") == "bfloat16"
}

// latentDecodeRow parses a decode row of an MLA module benchmark.
func latentDecodeRow(r *table.Row) (benchmarkRow, bool) {
	n, h := r.Number("batch_size"), r.Number("num_heads")
	length := r.Number("isl") + r.Number("step")
	if !unquantized(r) || length < 256 {
		return benchmarkRow{}, false
	}
	return benchmarkRow{
		op: work.Op{
			Class: work.LatentDecode, Format: precision.BF16,
			FLOPs: 2 * h * headOfLatentVect * n * length, Cache: bytesOfVector * n * length, Moved: 4 * h * latentRank * n,
		},
		ms: r.Number("latency"), beside: append(projections(h, n), work.GEMMOp(precision.BF16, n, h*keyAndValue, latentRank)),
	}, true
}

// latentContextRow parses a prefill row. It skips short prompts, which run the decode kernel.
func latentContextRow(r *table.Row) (benchmarkRow, bool) {
	n := r.Number("batch_size")
	q := r.Number("isl")
	x := r.Number("step")
	h := r.Number("num_heads")
	if !unquantized(r) || q < 256 {
		return benchmarkRow{}, false
	}
	return benchmarkRow{
		op: work.Op{
			Class: work.LatentContext, Format: precision.BF16,
			FLOPs: 2 * h * wideHead * n * (q*x + q*(q+1)/2), Cache: bytesOfVector * n * (q + x), Moved: 2 * h * wideHead * n * (2*q + x),
			Shape: work.Shape{Heads: int(h), Seqs: n, New: q, Pairs: n * (q*x + q*(q+1)/2), Deepest: x + q},
		},
		ms: r.Number("latency"), beside: append(projections(h, n*q), work.GEMMOp(precision.BF16, n*(q+x), h*keyAndValue, latentRank)),
	}, true
}
