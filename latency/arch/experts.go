package arch

import (
	"fmt"
	"slices"
)

// routed reads the expert count and top-k, and the expert width from the first width field present.
func (f *hfConfig) routed(s *shape, width ...string) {
	s.experts = f.number("n_routed_experts")
	s.topK = f.number("num_experts_per_tok")
	s.expertWidth = f.number(width...)
}

// localExperts reads Mixtral-style models: every layer has experts of intermediate_size.
func localExperts(f *hfConfig, s *shape) {
	f.routed(s, "intermediate_size")
	f.expect("shared_intermediate_size", 0, "this family has no shared expert")
	var types []int
	if f.get("attn_type_list", &types, "a list of attention types") && slices.ContainsFunc(types, func(t int) bool { return t != 1 }) {
		f.fail("attn_type_list", fmt.Sprint(types), "1 (full attention) for each layer")
	}
}

// qwenExperts reads the experts of the Qwen families.
func qwenExperts(f *hfConfig, s *shape) {
	f.routed(s, "moe_intermediate_size")
	s.sharedWidth = f.optional(0, "shared_expert_intermediate_size")
	f.optional(0, "intermediate_size") // applies only to dense layers, which are rejected below
	f.expect("decoder_sparse_step", 1, "experts in every layer")
	var without []int
	if f.get("mlp_only_layers", &without, "a list of layers") && len(without) > 0 {
		f.fail("mlp_only_layers", fmt.Sprint(without), "empty")
	}
}

// denseThenExperts reads leading dense layers followed by layers of routed and shared experts.
func denseThenExperts(f *hfConfig, s *shape) {
	if f.has("dense_intermediate_size") {
		s.mlp = f.number("dense_intermediate_size")
		f.routed(s, "moe_intermediate_size", "intermediate_size")
	} else {
		dense(f, s)
		f.routed(s, "moe_intermediate_size")
	}
	shared := f.optional(0, "n_shared_experts") * f.optional(s.expertWidth, "moe_shared_expert_intermediate_size")
	s.sharedWidth = f.optional(shared, "shared_expert_intermediate_size", "shared_experts_intermediate_size", "shared_intermediate_size",
		"share_expert_dim", "share_expert_dims")
	var denseLayers []int
	f.get("mlp_only_layers", &denseLayers, "a list of layers")
	s.denseLayers, s.expertHidden = f.optional(len(denseLayers), "first_k_dense_replace"), f.optional(0, "moe_latent_size")
	f.expect("decoder_sparse_step", 1, "experts in every layer after the dense ones")
	leadingDense(f, s, "mlp_layer_types", "dense")
	if f.isList("moe_layer_freq") {
		leadingDense(f, s, "moe_layer_freq", 0)
	} else {
		f.expect("moe_layer_freq", 1, "experts in every layer after the dense ones")
	}
}

// leadingDense counts the dense layers in an optional per-layer list. They must come first.
func leadingDense[T comparable](f *hfConfig, s *shape, field string, dense T) {
	list := byLayer[T](f, s, field)
	if list == nil {
		return
	}
	for s.denseLayers = 0; len(list) > 0 && list[0] == dense; list = list[1:] {
		s.denseLayers++
	}
	if i := slices.Index(list, dense); i >= 0 {
		f.refuse(field, "must have only sparse layers after the first %d, but layer %d is dense", s.denseLayers, s.denseLayers+i)
	}
}

// ernie reads ERNIE 4.5, whose config gives the first and last MoE layer.
func ernie(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	f.expect("moe_layer_interval", 1, "experts in every layer after the dense ones")
	if f.optional(-1, "moe_layer_end_index") != -1 {
		f.expect("moe_layer_end_index", s.layers-1, "the last layer")
	}
	f.ignore("moe_capacity")
}

// hunyuan reads Hunyuan, whose shared expert has the width of a dense MLP.
func hunyuan(f *hfConfig, s *shape) {
	f.routed(s, "moe_intermediate_size", "intermediate_size")
	s.sharedWidth = f.number("n_shared_experts") * f.number("intermediate_size")
	f.hunyuanCommon()
}

// hunyuanDense reads Hunyuan's dense models, such as Hy-MT.
func hunyuanDense(f *hfConfig, s *shape) {
	dense(f, s)
	f.hunyuanCommon()
}

// hunyuanCommon refuses cross-layer attention, under which layers share their KV cache.
func (f *hfConfig) hunyuanCommon() {
	f.ignore("org_vocab_size")
	if f.flag("use_cla", false) {
		f.fail("use_cla", "true", "false")
	}
}

// cohereExperts reads Cohere's MoE models, whose experts have intermediate_size.
func cohereExperts(f *hfConfig, s *shape) {
	if !f.has("dense_intermediate_size") && f.has("intermediate_size") {
		f.values["dense_intermediate_size"] = f.values["intermediate_size"]
	}
	denseThenExperts(f, s)
}

// k2Horizon reads K2 Horizon and Jais 3: dense, MoE, or MoE with routed value projections.
func k2Horizon(f *hfConfig, s *shape) {
	s.gated = f.text("attention_gate_func") != ""
	if f.optional(0, "n_routed_experts") == 0 {
		dense(f, s)
		f.ignore("mlp_only_layers", "moe_intermediate_size")
		return
	}
	denseThenExperts(f, s)
	experts, topK := f.optional(0, "mova_num_experts"), f.optional(0, "mova_num_experts_per_tok")
	s.override(func(_ int, l *Layer) {
		if l.FFN.Experts > 0 {
			l.Attention.ValueExperts, l.Attention.ValueTopK = experts, topK
		}
	})
}
