package arch

import (
	"fmt"
	"strings"
)

// This file reads families with latent or sparse attention.

// deepseek reads latent attention, an optional indexer, and experts after some dense layers.
func deepseek(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	if !f.flag("use_mla", true) { // DeepSeek-OCR
		f.ignore("v_head_dim")
		return
	}
	s.latent = f.latent("")
	f.expect("qk_head_dim", s.latent.Nope+s.latent.Rope, "the sum of its parts")
	if f.optional(0, "index_topk") > 0 {
		s.index = f.index()
		f.indexers(s)
	}
}

func (f *hfConfig) latent(prefix string) *Latent {
	return &Latent{
		QueryRank: f.optional(0, prefix+"q_lora_rank"), KVRank: f.number(prefix + "kv_lora_rank"), Rope: f.number(prefix + "qk_rope_head_dim"),
		Nope: f.number(prefix + "qk_nope_head_dim"), Value: f.number(prefix + "v_head_dim"),
	}
}

// latentOverrides returns l with the sizes that are present replaced.
func (f *hfConfig) latentOverrides(prefix string, l Latent) *Latent {
	l.QueryRank, l.KVRank = f.optional(l.QueryRank, prefix+"q_lora_rank"), f.optional(l.KVRank, prefix+"kv_lora_rank")
	l.Nope, l.Rope = f.optional(l.Nope, prefix+"qk_nope_head_dim"), f.optional(l.Rope, prefix+"qk_rope_head_dim")
	l.Value = f.optional(l.Value, prefix+"v_head_dim")
	f.ignore(prefix + "qk_head_dim")
	return &l
}

func (f *hfConfig) index() *Index {
	return &Index{Heads: f.number("index_n_heads"), Dim: f.number("index_head_dim"), TopK: f.number("index_topk"), Pool: f.optional(0, "index_kpool")}
}

// indexers reads which layers run an indexer. The rest reuse the previous layer's selection.
func (f *hfConfig) indexers(s *shape) {
	if !f.has("indexer_types") {
		f.expect("index_topk_freq", 1, "other values need indexer_types")
	}
	reused := &Index{TopK: s.index.TopK}
	for i, t := range byLayer[string](f, s, "indexer_types") {
		switch {
		case t == "full":
			s.indexes = append(s.indexes, s.index)
		case t == "shared" && i > 0:
			s.indexes = append(s.indexes, reused)
		default:
			f.fail("indexer_types", fmt.Sprintf("%q in layer %d", t, i), "full, or shared after a full one")
			return
		}
	}
}

// dots3 reads sparse layers interleaved with sliding-window layers that have their own MLA sizes.
func dots3(f *hfConfig, s *shape) {
	deepseek(f, s)
	s.window = f.number("sliding_window_size", "sliding_window")
	if !f.has("per_layer_config") || f.has("swa_kv_lora_rank") {
		s.windowLatent(f.number("swa_num_attention_heads"), f.latent("swa_"))
	}
	f.ignore("swa_num_key_value_heads")
}

// windowLatent overrides the MLA sizes of sliding-window layers.
func (s *shape) windowLatent(heads int, latent *Latent) {
	s.override(func(_ int, l *Layer) {
		if a := &l.Attention; a.Window > 0 {
			a.Heads, a.Latent = heads, latent
		}
	})
}

// minimaxM3 reads grouped-query attention over the blocks that an indexer chooses.
func minimaxM3(f *hfConfig, s *shape) {
	denseThenExperts(f, s)
	c := struct {
		Heads  int   `json:"sparse_num_index_heads"`
		Dim    int   `json:"sparse_index_dim"`
		Blocks int   `json:"sparse_topk_blocks"`
		Block  int   `json:"sparse_block_size"`
		Layers []int `json:"sparse_attention_freq"`
	}{f.optional(0, "index_n_heads"), f.optional(0, "index_head_dim"), f.optional(0, "index_topk_blocks"), f.optional(0, "index_block_size"), nil}
	f.get("sparse_attention_config", &c, "the sizes of the indexer")
	index, types := &Index{Heads: c.Heads, Dim: c.Dim, TopK: c.Blocks * c.Block}, byLayer[string](f, s, "layer_types")
	s.override(func(i int, l *Layer) {
		isListed := i < len(c.Layers) && c.Layers[i] != 0
		if isListed || types != nil && types[i] != "full_attention" {
			l.Attention.Index = index
		}
	})
}

// qwenSparse reads a Qwen hybrid whose attention layers have an indexer. vLLM keeps its
// n-gram embeddings in host memory by default, so they are left out.
func qwenSparse(f *hfConfig, s *shape) {
	qwenHybrid(f, s)
	if budget := f.optional(0, "indexer_budget"); budget > 0 {
		s.index = &Index{Heads: f.number("indexer_n_heads"), Dim: f.number("indexer_head_dim"), TopK: budget, Pool: f.number("indexer_compress_ratio")}
		f.expect("indexer_kv_heads", 1, "one key for all heads")
	}
	f.ignore("heads_per_ngram", "ngram_vocab_size_base", "make_ngram_vocab_size_divisible_by", "ple_embed_dim", "ple_layer_ids")
}

// mistralLarge4 reads sparse latent attention in which some layers share an earlier KV cache.
// Layers without rotary embedding are counted with the full cache entry size.
func mistralLarge4(f *hfConfig, s *shape) {
	deepseek(f, s)
	if sources := byLayer[int](f, s, "kv_source_layers"); sources != nil {
		s.override(func(i int, l *Layer) { l.Attention.SharedKV = sources[i] != i })
	}
}

// hy4Flash reads sparse layers with pooled indexer keys, and sliding-window layers with their own
// head sizes.
func hy4Flash(f *hfConfig, s *shape) {
	s.window, s.index = f.number("sliding_window"), f.index()
	s.index.Pool = f.optional(s.index.Pool, "compressed_indexer_compress_ratio")
	denseThenExperts(f, s)
	s.latent = f.latent("")
	s.windowLatent(f.optional(s.heads, "swa_num_attention_heads"), f.latentOverrides("swa_", *s.latent))
	f.ignore("qk_head_dim", "window_size", "compressed_indexer_num_attention_heads", "compressed_indexer_head_dim")
	f.ignoreEngram()
}

// ignoreEngram accepts the fields of Engram n-gram tables. vLLM keeps the tables in host memory by
// default (EngramConfig.cpu_offload).
func (f *hfConfig) ignoreEngram() {
	for name := range f.values {
		if strings.HasPrefix(name, "engram_") {
			f.ignore(name)
		}
	}
}

// step5 reads Step 5, whose global layers attend to the blocks that an indexer selects.
func step5(f *hfConfig, s *shape) {
	step(f, s)
	if c := f.nested("sparse_config"); c != nil && c.flag("enabled", true) {
		block := c.number("region_block_size")
		s.index = &Index{Heads: c.number("sparse_indexer_num_heads"), Dim: c.number("proxy_dim"), TopK: block * c.number("topk"), Pool: block}
		f.errs = append(f.errs, c.errs...)
	}
}

// longcat reads LongCat. Each of its num_layers blocks has two attention layers, two MLPs and one
// MoE layer, and counts as two layers here.
func longcat(f *hfConfig, s *shape) {
	blocks := f.number("num_layers")
	if blocks < 0 || blocks > maxLayers/2 {
		f.fail("num_layers", fmt.Sprint(blocks), fmt.Sprint("a number from 1 to ", maxLayers/2))
		return
	}
	s.layers = 2 * blocks
	s.moeEvery = 2
	s.beside = true
	delete(f.values, "use_mla") // written as a number
	deepseek(f, s)
	// Zero-computation experts take a third of the top-k slots on average. This follows from the
	// published mean active parameters: 27 B for LongCat-Flash and 48 B for LongCat 2.0.
	if f.optional(0, "zero_expert_num") > 0 {
		s.topK -= s.topK / 3
	}
	var ratio float64 // rows of the n-gram tables per vocabulary entry
	f.get("ngram_vocab_size_ratio", &ratio, "a number")
	f.get("oe_vocab_size_ratio", &ratio, "a number")
	s.others = int64(ratio*float64(s.vocab)) * int64(s.hidden)
	if every := f.optional(1, "cli_factor"); every > 1 && s.index != nil {
		reused := &Index{TopK: s.index.TopK}
		s.override(func(i int, l *Layer) {
			if i%every != 0 {
				l.Attention.Index = reused
			}
		})
	}
}
