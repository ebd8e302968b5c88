package arch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file reads families that mix sliding-window and full attention.

// llama4 reads routed and shared experts in every n-th layer. Three layers in four use chunked
// attention, which is modelled as a sliding window of the chunk size.
func llama4(f *hfConfig, s *shape) {
	f.routed(s, "intermediate_size")
	s.sharedWidth = s.expertWidth
	s.moeEvery, s.denseMLP = f.optional(1, "interleave_moe_layer_step"), f.optional(0, "intermediate_size_mlp")
	s.window = f.optional(0, "attention_chunk_size")
	if s.window > 0 {
		f.period(s, "no_rope_layer_interval", f.optional(4, "nope_layer_interval"), windowed)
	}
}

// gemma4 reads separate head sizes for global layers, optional experts in parallel with the MLP, and
// trailing layers that share an earlier KV cache.
func gemma4(f *hfConfig, s *shape) {
	dense(f, s)
	s.globalKVHeads, s.globalHeadDim = f.optional(0, "num_global_key_value_heads"), f.optional(0, "global_head_dim")
	s.beside = f.flag("enable_moe_block", false)
	if s.beside {
		f.routed(s, "moe_intermediate_size", "expert_intermediate_size")
	}
	// Per-layer embeddings add a lookup table, which only uses memory, and three matrices per layer,
	// which are modelled as extra MLP width.
	embedding := f.optional(0, "hidden_size_per_layer_input")
	s.others = int64(s.layers) * int64(embedding) * int64(f.optional(s.vocab, "vocab_size_per_layer_input"))
	own, double := s.layers-f.optional(0, "num_kv_shared_layers"), f.flag("use_double_wide_mlp", false)
	s.override(func(i int, l *Layer) {
		l.Attention.SharedKV = i >= own
		if double && i >= own {
			l.FFN.Width *= 2
		}
		l.FFN.Width += embedding
	})
}

// windowHeads overrides the head sizes of sliding-window layers. 0 leaves a size unchanged.
func (s *shape) windowHeads(heads, kvHeads, dim int) {
	s.override(func(_ int, l *Layer) {
		if l.Attention.Window > 0 {
			l.Attention.setHeads(heads, kvHeads, dim)
		}
	})
}

func (a *Attention) setHeads(heads, kvHeads, dim int) {
	a.Heads = cmp.Or(heads, a.Heads)
	a.KVHeads = cmp.Or(kvHeads, a.KVHeads)
	a.HeadDim = cmp.Or(dim, a.HeadDim)
}

// trinity reads Arcee's gated attention, which is global in every n-th layer.
func trinity(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	s.gated, s.window = true, f.number("sliding_window")
	f.period(s, "global_attn_every_n_layers", 4, windowed)
}

// step reads Step 3.5 and 3.7, omitting their per-head scalar gate.
func step(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	var sparse []int
	if raw := f.values["moe_layers_enum"]; len(raw) > 0 && raw[0] == '"' {
		s.denseLayers = s.layers - 1 - strings.Count(f.text("moe_layers_enum"), ",")
	} else if f.get("moe_layers_enum", &sparse, "a list of layers") || f.get("moe_layer_list", &sparse, "a list of layers") {
		s.denseLayers = s.layers - len(sparse)
	}
	f.ignore("moe_layer_list")
	f.expect("moe_every_n_layer", 1, "experts in every layer after the dense ones")
	var other struct {
		Heads   looseInt `json:"num_attention_heads"`
		KVHeads looseInt `json:"num_attention_groups"`
		Dim     looseInt `json:"head_dim"`
	}
	f.get("attention_other_setting", &other, "the heads of sliding-window layers")
	s.windowHeads(f.optional(int(other.Heads), "num_sliding_attention_heads", "swa_num_attention_heads"), int(other.KVHeads), int(other.Dim))
}

// laguna reads per-layer query head counts. It omits a per-head scalar gate.
func laguna(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	s.gated = string(f.values["gating"]) == `"per-element"`
	if heads := byLayer[int](f, s, "num_attention_heads_per_layer"); heads != nil {
		s.override(func(i int, l *Layer) { l.Attention.Heads = heads[i] })
	}
}

// inkling reads Inkling, which has no rotary embedding. Its relative position bias and
// short convolutions are left out.
func inkling(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	inklingAttention(f, s)
}

func inklingAttention(f *hfConfig, s *shape) {
	s.window, s.positions = f.number("sliding_window_size"), 0
	s.kinds = f.listed(s, "local_layer_ids", windowed, full)
	s.windowHeads(f.optional(0, "swa_num_attention_heads"), f.optional(0, "swa_num_key_value_heads"), f.optional(0, "swa_head_dim"))
	f.ignore("unpadded_vocab_size")
}

// inkling2 reads Inkling 2, which has gated attention and may loop over its middle layers.
func inkling2(f *hfConfig, s *shape) {
	const maxPasses = 64
	f.routed(s, "moe_intermediate_size", "intermediate_size")
	inklingAttention(f, s)
	s.gated = true
	s.loop = loop{f.optional(0, "loop_layer_index_start"), f.optional(0, "loop_layer_index_end"), f.optional(1, "loop_num_passes")}
	f.get("loop_config", &s.loop, "an object with core_start, core_end and num_passes")
	if l := s.loop; l.Start < 0 || l.End < l.Start || l.End > s.layers || l.Passes < 1 || l.Passes > maxPasses {
		f.fail("loop_config", fmt.Sprintf("%d passes over layers %d to %d", l.Passes, l.Start, l.End),
			fmt.Sprintf("1 to %d passes within %d layers", maxPasses, s.layers))
	}
}

// iquest reads IQuest Q1, which gives its layer types as a prefix, a repeated block and a suffix.
func iquest(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	var first, block, last []string
	f.get("first_layers_types", &first, "a list of layer types")
	f.get("hybrid_layers_types_block", &block, "a list of layer types")
	f.get("last_layers_types", &last, "a list of layer types")
	n := f.number("num_hybrid_layers_block")
	if n < 0 || n > s.layers || len(first)+n*len(block)+len(last) != s.layers {
		f.fail("num_hybrid_layers_block", fmt.Sprint(n), fmt.Sprintf("a number of blocks that gives %d layers in all", s.layers))
		return
	}
	s.window = f.number("sliding_window")
	f.setKinds(s, slices.Concat(first, slices.Repeat(block, n), last))
}

// plamo3 reads PLaMo 3, whose config may list a window for each layer (null for full attention).
func plamo3(f *hfConfig, s *shape) {
	dense(f, s)
	s.window = f.optional(0, "window_size")
	for _, field := range []string{"interleaved_sliding_window", "sliding_window"} {
		if !f.isList(field) {
			continue
		}
		s.kinds = make([]kind, s.layers)
		for i, window := range byLayer[int](f, s, field) {
			if window > 0 {
				s.kinds[i], s.window = windowed, window
			}
		}
		delete(f.values, field)
	}
	if s.kinds == nil && s.window > 0 {
		f.period(s, "sliding_window_pattern", 0, windowed)
	}
}

// mimo reads MiMo V2. Its keys are wider than its values; heads of their mean size have
// the same parameters, FLOPs and cache.
func mimo(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	key, value := s.headDim, f.optional(s.headDim, "v_head_dim")
	s.headDim, s.window = (key+value)/2, f.number("sliding_window", "sliding_window_size")
	s.kinds = make([]kind, s.layers)
	for i, sliding := range byLayer[int](f, s, "hybrid_layer_pattern") {
		if sliding != 0 {
			s.kinds[i] = windowed
		}
	}
	dim := (f.optional(key, "swa_head_dim") + f.optional(value, "swa_v_head_dim")) / 2
	s.windowHeads(f.optional(0, "swa_num_attention_heads"), f.optional(2*s.kvHeads, "swa_num_key_value_heads"), dim)
}
