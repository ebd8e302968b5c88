package arch

import (
	"fmt"
	"slices"
	"strings"
)

// nemotronH reads a stack of Mamba-2, attention, MLP and MoE blocks. A mixer and the following
// feed-forward block count as one layer. Mamba-2 has the shapes of a gated delta net with one key
// head per group.
func nemotronH(f *hfConfig, s *shape) {
	s.linear = &Linear{
		KeyHeads: f.number("n_groups"), KeyDim: f.number("ssm_state_size"),
		ValueHeads: f.number("mamba_num_heads"), ValueDim: f.number("mamba_head_dim"),
		Conv: f.optional(4, "conv_kernel"), BF16: f.text("mamba_ssm_cache_dtype") != "float32",
	}
	s.matrices, s.mlp = 2, f.number("intermediate_size")
	f.ignore("layer_types") // duplicates the block list
	ffns := 0
	for _, block := range f.blocks() {
		switch block {
		case "m", "mamba", "linear_attention":
			s.kinds = append(s.kinds, linear)
		case "*", "attention", "full_attention":
			s.kinds = append(s.kinds, full)
		case "-", "mlp":
			s.denseLayers++
			ffns++
		case "e", "moe":
			ffns++
		default:
			f.refuse("layers_block_type", "must list only mamba, attention, mlp or moe, but lists %q", block)
		}
	}
	s.layers, s.bare = len(s.kinds), len(s.kinds)-ffns
	experts := f.optional(0, "n_routed_experts")
	topK := f.optional(0, "num_experts_per_tok")
	width := f.optional(0, "moe_intermediate_size")
	shared, latent := f.optional(1, "n_shared_experts")*f.optional(0, "moe_shared_expert_intermediate_size"), f.optional(0, "moe_latent_size")
	if ffns > s.denseLayers {
		s.experts = experts
		s.topK = topK
		s.expertWidth = width
		s.sharedWidth = shared
		s.expertHidden = latent
	}
}

// blocks returns Nemotron-H's block types, which a config gives as words or letters.
func (f *hfConfig) blocks() (list []string) {
	if f.get("layers_block_type", &list, "a list of block types") {
		return list
	}
	return strings.Split(f.text("hybrid_override_pattern"), "")
}

// plamo2 reads Mamba layers with sliding-window attention in every mamba_step-th layer. Its Mamba
// block has the state of a Mamba-2 block with one group.
func plamo2(f *hfConfig, s *shape) {
	dense(f, s)
	s.linear = &Linear{
		KeyHeads: 1, KeyDim: f.number("mamba_d_state"), ValueHeads: f.number("mamba_num_heads"), ValueDim: s.headDim,
		Conv: f.optional(4, "mamba_d_conv"), BF16: true,
	}
	f.period(s, "mamba_step", 2, linear)
	window, global := f.optional(2048, "attention_window_size"), f.layerIndices(s, "full_attention_idx")
	s.override(func(i int, l *Layer) {
		if l.Attention.Linear == nil && !slices.Contains(global, i) {
			l.Attention.Window = window
		}
	})
}

// kimiLinear reads latent attention in some layers and Kimi Delta Attention in the others.
func kimiLinear(f *hfConfig, s *shape) {
	deepseek(f, s)
	if dsa := f.nested("dsa_config"); dsa != nil { // Kimi K3.1
		s.index = &Index{Heads: dsa.number("index_num_heads"), Dim: dsa.number("index_head_dim"), TopK: dsa.number("index_topk")}
		dsa.expect("index_topk_freq", 1, "an indexer in every attention layer")
		f.errs = append(f.errs, dsa.errs...)
	}
	c := struct {
		Layers []int `json:"kda_layers"` // 1-based
		Heads  int   `json:"num_heads"`
		Dim    int   `json:"head_dim"`
		Conv   int   `json:"short_conv_kernel_size"`
	}{nil, f.optional(0, "linear_num_heads"), f.optional(0, "linear_head_dim"), f.optional(4, "linear_conv_kernel_dim")}
	f.get("linear_attn_config", &c, "kda_layers, num_heads and head_dim")
	s.linear = &Linear{KeyHeads: c.Heads, ValueHeads: c.Heads, KeyDim: c.Dim, ValueDim: c.Dim, Conv: c.Conv}
	if f.has("layer_types") { // GLM-5.3-Flash, whose kda_layers are 0-based
		return
	}
	s.kinds = make([]kind, s.layers)
	for _, n := range c.Layers {
		if n < 1 || n > s.layers {
			f.refuse("linear_attn_config.kda_layers", "must list layers from 1 to %d, but lists %d", s.layers, n)
			return
		}
		s.kinds[n-1] = linear
	}
}

// qwenHybrid reads dense or MoE models with full attention in every n-th layer and linear attention
// in the rest.
func qwenHybrid(f *hfConfig, s *shape) {
	if f.has("n_routed_experts") {
		qwenExperts(f, s)
	} else {
		dense(f, s)
		f.read["mlp_only_layers"] = true // every layer is dense
	}
	s.gated = f.flag("attn_output_gate", true)
	s.linear = f.deltaNet()
	f.period(s, "full_attention_interval", 4, linear)
}

// deltaNet reads the sizes of a gated delta net.
func (f *hfConfig) deltaNet() *Linear {
	return &Linear{
		KeyHeads: f.number("linear_num_key_heads"), ValueHeads: f.number("linear_num_value_heads"),
		KeyDim: f.number("linear_key_head_dim"), ValueDim: f.number("linear_value_head_dim"), Conv: f.optional(4, "linear_conv_kernel_dim"),
		BF16: f.text("mamba_ssm_dtype") != "float32",
	}
}

// mobius reads Intern-S2-Mobius, a Qwen hybrid whose layers share num_blocks banks of experts.
func mobius(f *hfConfig, s *shape) {
	qwenHybrid(f, s)
	banks := f.optional(4, "num_blocks")
	if banks < 1 {
		f.fail("num_blocks", fmt.Sprint(banks), "at least 1")
	}
	s.override(func(i int, l *Layer) { l.TiedExperts = i >= banks })
}

// gigachat reads gated latent attention in the listed layers and gated delta nets in the rest.
func gigachat(f *hfConfig, s *shape) {
	deepseek(f, s)
	s.gated, s.linear = f.flag("gated_attention", true), f.deltaNet()
	s.kinds = f.listed(s, "full_attention_layers", full, linear)
}

// ling reads latent attention in every n-th layer. The others have lightning attention or
// Kimi Delta Attention, whose state has the shape of a gated delta net's.
func ling(f *hfConfig, s *shape) {
	deepseek(f, s)
	heads, dim := f.optional(s.heads, "linear_num_heads"), f.optional(s.headDim, "linear_head_dim")
	s.linear = &Linear{KeyHeads: heads, ValueHeads: heads, KeyDim: dim, ValueDim: dim, Conv: f.optional(0, "short_conv_kernel_size", "linear_conv_kernel_dim")}
	s.linear.FullDecay = s.linear.Conv > 0 && f.flag("no_kda_lora", true)
	if f.optional(0, "num_kv_heads_for_linear_attn") != 0 {
		f.expect("num_kv_heads_for_linear_attn", s.heads, "as many as query heads")
	}
	f.period(s, "layer_group_size", 0, linear)
}

// lfm2 reads gated short convolutions between attention layers, with or without experts.
func lfm2(f *hfConfig, s *shape) {
	dense(f, s)
	if f.has("n_routed_experts") {
		denseThenExperts(f, s)
	}
	if f.flag("block_auto_adjust_ff_dim", false) { // as Lfm2MLP in transformers computes it
		factor, unit := 1.0, max(1, f.optional(256, "block_multiple_of"))
		f.get("block_ffn_dim_multiplier", &factor, "a number")
		s.mlp = (int(factor*float64(2*s.mlp/3)) + unit - 1) / unit * unit
	}
	s.linear = &Linear{ValueHeads: s.heads, ValueDim: s.hidden / max(1, s.heads), Conv: f.optional(3, "conv_L_cache")}
	s.kinds = f.listed(s, "full_attn_idxs", full, linear)
	f.ignore("conv_dim_out")
}

// lfm3 reads LFM2's layers plus sliding-window layers. It omits their per-head scalar gate.
func lfm3(f *hfConfig, s *shape) {
	lfm2(f, s)
	s.window = f.number("sliding_window")
}
