package arch

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/latency/precision"
)

// This file reads families with a compressed KV cache. Their hyper-connections are omitted.

// compressedAttention reads a sliding window in every layer, plus a compressed cache in layers
// with a non-zero ratio. The engines keep both in fp8 by default.
func compressedAttention(f *hfConfig, s *shape) {
	var rotated float64
	f.get("partial_rotary_factor", &rotated, "a number")
	rope := f.optional(int(math.Round(rotated*float64(s.headDim))), "qk_rope_head_dim")
	s.latent = &Latent{
		QueryRank: f.number("q_lora_rank"), KVRank: s.headDim - rope, Rope: rope, Nope: s.headDim - rope, Value: s.headDim,
		OutGroups: f.number("o_groups"), OutRank: f.number("o_lora_rank"),
	}
	s.window, s.cache = f.number("sliding_window"), precision.FP8
	ratios := f.compressRatios(s)
	s.override(func(i int, l *Layer) {
		if ratios[i] == 0 {
			l.Attention.Window = s.window
		} else {
			l.Attention.Compression = Compression{Ratio: ratios[i], Recent: s.window}
		}
	})
}

// compressRatios reads each layer's ratio. Checkpoints store a list; transformers stores one ratio
// per layer type.
func (f *hfConfig) compressRatios(s *shape) (ratios []int) {
	var rates map[string]int
	f.get("compress_rates", &rates, "a ratio for each layer type")
	types := byLayer[string](f, s, "layer_types")
	if f.has("compress_ratios") {
		return byLayer[int](f, s, "compress_ratios")
	}
	if types == nil || rates == nil {
		f.fail("compress_ratios", "missing", "a list with a ratio for each layer")
	}
	for _, t := range types {
		ratios = append(ratios, rates[t])
	}
	return ratios
}

func deepseekV4Experts(f *hfConfig, s *shape) {
	f.routed(s, "moe_intermediate_size")
	s.sharedWidth = s.expertWidth * f.optional(0, "n_shared_experts")
	f.ignore("num_hash_layers", "mlp_layer_types") // these affect only routing
}

// deepseekV4 reads DeepSeek V4, whose layers of ratio 4 have an indexer.
func deepseekV4(f *hfConfig, s *shape) {
	deepseekV4Experts(f, s)
	compressedAttention(f, s)
	index := f.index()
	index.Pool = 4
	s.override(func(_ int, l *Layer) {
		if l.Attention.Compression.Ratio == index.Pool {
			l.Attention.Index = index
		}
	})
}

// deepseekV41 reads DeepSeek V4.1. A few source layers write the compressed cache or run an
// indexer, and the following layers reuse the result. Every indexer is priced over the whole
// context, although the last ones need only a candidate subset.
func deepseekV41(f *hfConfig, s *shape) {
	deepseekV4Experts(f, s)
	compressedAttention(f, s)
	f.ignoreEngram()
	f.ignore("candidate_source_layer_id")
	writers, indexers := f.sourceLayers(s, "kv_source_layer_ids"), f.sourceLayers(s, "index_source_layer_ids")
	index := f.index()
	reused := &Index{TopK: index.TopK}
	s.override(func(i int, l *Layer) {
		a, ratio := &l.Attention, l.Attention.Compression.Ratio
		if ratio == 0 {
			return
		}
		a.SharedKV = !slices.Contains(writers, i)
		a.Compression.Replay = i > slices.Max(writers)
		a.Index = reused
		if slices.Contains(indexers, i) {
			a.Index = &Index{Heads: index.Heads, Dim: index.Dim, TopK: index.TopK, Pool: ratio}
		}
	})
}

// sourceLayers reads a required, non-empty list of layer indices.
func (f *hfConfig) sourceLayers(s *shape, field string) []int {
	layers := f.layerIndices(s, field)
	if len(layers) == 0 {
		f.refuse(field, "must list at least one valid layer")
	}
	return layers
}

// ernie55 reads ERNIE 5.5, where a ratio of -2 marks a layer with sparse latent attention. The
// low-rank output gates are omitted.
func ernie55(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	compressedAttention(f, s)
	mla := Attention{Heads: f.number("hybrid_mla_num_attention_heads"), Latent: f.latent("hybrid_mla_"), Index: f.index()}
	f.ignore("kv_lora_rank", "hybrid_mla_num_key_value_heads")
	s.override(func(_ int, l *Layer) {
		if l.Attention.Compression.Ratio == -2 {
			l.Attention = mla
		}
	})
}
