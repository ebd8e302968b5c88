package arch

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// period reads an interval n. Every n-th layer gets full attention and the rest get kind k.
func (f *hfConfig) period(s *shape, field string, fallback int, k kind) {
	n := f.optional(fallback, field)
	if n <= 0 || n > max(1, s.layers) {
		f.fail(field, fmt.Sprint(n), fmt.Sprintf("a number from 1 to the layer count, %d", s.layers))
		return
	}
	s.kinds = everyNth(s.layers, n, k)
}

// byLayer reads a per-layer list, or returns nil if it is absent or invalid. It drops trailing
// entries for multi-token prediction layers.
func byLayer[T any](f *hfConfig, s *shape, field string) (list []T) {
	if !f.get(field, &list, "a list with an entry for each layer") {
		return nil
	}
	if len(list) < s.layers || len(list) > s.layers && f.optional(0, "num_nextn_predict_layers") == 0 {
		f.refuse(field, "must have an entry for each of the %d layers, but has %d", s.layers, len(list))
		return nil
	}
	return list[:s.layers]
}

// listed reads a list of layer indices and assigns one kind to those layers and another to the rest.
// It returns nil if the field is absent.
func (f *hfConfig) listed(s *shape, field string, these, others kind) []kind {
	layers := f.layerIndices(s, field)
	if layers == nil {
		return nil
	}
	kinds := slices.Repeat([]kind{others}, s.layers)
	for _, i := range layers {
		kinds[i] = these
	}
	return kinds
}

// layerIndices reads a list of 0-based layer indices, or returns nil if it is absent or invalid.
func (f *hfConfig) layerIndices(s *shape, field string) (layers []int) {
	if !f.get(field, &layers, "a list of layers") {
		return nil
	}
	for _, i := range layers {
		if i < 0 || i >= s.layers {
			f.refuse(field, "must list layers from 0 to %d, but lists %d", s.layers-1, i)
			return nil
		}
	}
	return layers
}

// windows reads the sliding-window layers, unless the family's reader already has.
func (f *hfConfig) windows(s *shape) {
	width, firstWindowed := f.optional(0, "sliding_window"), f.optional(0, "max_window_layers")
	if f.flag("use_sliding_window", true) && s.linear == nil && s.latent == nil && s.window == 0 && width > 0 {
		s.window, s.kinds = width, slices.Repeat([]kind{windowed}, s.layers)
		clear(s.kinds[:min(max(firstWindowed, 0), s.layers)])
		if f.has("sliding_window_pattern") && !f.has("layer_types") {
			f.period(s, "sliding_window_pattern", 1, windowed)
		}
	}
	if !f.read["layer_types"] {
		f.setKinds(s, byLayer[string](f, s, "layer_types"))
	}
}

// kindNames maps the values of layer_types to attention kinds.
var kindNames = map[string]kind{
	"full_attention": full, "sliding_attention": windowed, "chunked_attention": windowed, "linear_attention": linear,
	"conv": linear, "hybrid": full, "hybrid_sliding": windowed,
}

// setKinds sets each layer's attention kind from its name, unless types is nil.
func (f *hfConfig) setKinds(s *shape, types []string) {
	if types == nil {
		return
	}
	s.kinds = make([]kind, len(types))
	for i, t := range types {
		k, ok := kindNames[t]
		if t == "deepseek_sparse_attention" || t == "indexed_attention" {
			ok = s.index != nil
		}
		isUndescribed := k == windowed && s.window == 0 || k == linear && s.linear == nil
		if !ok || isUndescribed {
			f.refuse("layer_types", "lists %q, which is neither full_attention nor a kind of layer that the file describes", t)
			return
		}
		s.kinds[i] = k
	}
}

// layerConfigs reads per_layer_config, where transformers 5 stores per-layer head overrides.
func (f *hfConfig) layerConfigs(s *shape) {
	const field = "per_layer_config"
	var configs map[string]map[string]json.RawMessage
	f.get(field, &configs, "an object keyed by layer index")
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		layer, err := strconv.Atoi(key)
		if err != nil || layer < 0 || layer >= s.layers {
			f.refuse(field, "must list layers from 0 to %d, but lists %q", s.layers-1, key)
			return
		}
		own := hfConfig{file: f.file + ": " + field + "." + key, values: configs[key], read: map[string]bool{}}
		heads := own.optional(0, "num_attention_heads")
		kvHeads := own.optional(0, "num_key_value_heads")
		dim := own.optional(0, "head_dim")
		var latent *Latent
		if s.latent != nil {
			latent = own.latentOverrides("", *s.latent)
			kvHeads = 0
			dim = 0
		}
		own.refuseUnknown()
		f.errs = append(f.errs, own.errs...)
		s.override(func(i int, l *Layer) {
			if i == layer {
				l.Attention.setHeads(heads, kvHeads, dim)
				if l.Attention.Latent != nil {
					l.Attention.Latent = latent
				}
			}
		})
	}
}
